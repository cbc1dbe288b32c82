/**
 * The messages that one run sends or gives up, which count once it returns.
 *
 * An `onRefused` that throws is repeated like a timer. While the receiver has no server, a message waits, and
 * `onError` is told.
 */
import { checkOptions } from "../../../client/calls/check-options.ts";
import { nameText } from "../../../client/calls/name-text.ts";
import { KvorumError } from "../../../core/errors.ts";
import { decodeValue } from "../../classes/encoding.ts";
import { RECEIVER, type Receiver } from "../../classes/receiver.ts";
import { errorOf, refusal } from "../../state/errors.ts";
import { type Drafting } from "../timers/draft.ts";
import { timerOfRefused, type TimerTable } from "../timers/table.ts";
import type { Refused, SentMessages, Unsent } from "./sent.ts";

/** The parts of an object's schedule that a draft reads. */
interface Schedule {
  readonly sent: SentMessages;
  readonly timers: TimerTable;
}

export interface SendOptions {
  /**
   * The sender's method that runs, with the message's arguments, if the receiver throws or lacks the method.
   * Default: the message is reported to `onError`, and kept in `servedContext().refused`.
   */
  readonly onRefused?: string;
}

/** A message that its receiver has refused. It has changed nothing there. */
export interface MessageRefusal {
  readonly keyspace: string;
  /** The name of the receiver. */
  readonly name: string;
  readonly method: string;
  readonly args: readonly unknown[];
  readonly error: Error;
}

export interface RefusedMessage extends MessageRefusal {
  /** Sends it again, after all that were sent since. */
  resend(): void;
  discard(): void;
}

const MAX_MESSAGES = 10_000;
const MAX_ARGUMENTS_LENGTH = 8 * 2 ** 20;

const badRequest = (problem: string): KvorumError => new KvorumError("bad-request", problem);

const receiverIn = (handle: unknown): Receiver | undefined =>
  (handle as { readonly [RECEIVER]?: Receiver } | null | undefined)?.[RECEIVER];

/** Throws unless the client has declared the keyspace. */
export function receiverOf(handles: ReadonlyMap<string, object>, keyspace: string): Receiver {
  const receiver = findReceiver(handles, keyspace);
  if (receiver !== undefined) return receiver;
  throw badRequest(`The client that serves the sender delivers its messages. Declare "${keyspace}" there.`);
}

export function findReceiver(handles: ReadonlyMap<string, object>, keyspace: string): Receiver | undefined {
  for (const handle of handles.values()) {
    const receiver = receiverIn(handle);
    if (receiver?.keyspace === keyspace) return receiver;
  }
  return undefined;
}

export class MessageDraft {
  readonly unsent: Unsent[] = [];
  /** The ids of refused messages. */
  readonly discarded = new Set<number>();
  readonly #run: Drafting;
  readonly #schedule: Schedule | null;
  readonly #handles: ReadonlyMap<string, object>;
  #count = 0;
  #length = 0;

  constructor(run: Drafting, schedule: Schedule | null, handles: ReadonlyMap<string, object>) {
    this.#run = run;
    this.#schedule = schedule;
    this.#handles = handles;
    this.reset();
  }

  /** The number of waiting and refused messages, with those of this run. */
  get count(): number {
    return this.#count;
  }

  /** Starts from the stored messages. */
  reset(): void {
    this.unsent.length = 0;
    this.discarded.clear();
    this.#count = this.#schedule?.sent.count ?? 0;
    this.#length = this.#schedule?.sent.length ?? 0;
  }

  /** An object whose methods send. */
  to(handle: unknown, name: string, options: SendOptions = {}): object {
    const { definition } = this.#run;
    const keyspace = receiverIn(handle)?.keyspace;
    if (keyspace === undefined)
      throw badRequest('send takes a keyspace of objects and a name: send(db.accounts, "bob").deposit(5).');
    const receiver = receiverOf(this.#handles, keyspace);
    const object = nameText(name, "An object's name");
    checkOptions(options, { onRefused: "onError onFailure" });
    const { onRefused } = options;
    if (onRefused !== undefined && !definition.has(onRefused))
      throw badRequest(`onRefused is the name of a method of ${definition.name}, such as "refund".`);
    if (onRefused !== undefined && definition.isStream(onRefused))
      throw badRequest(`${onRefused}() streams, and a refusal has nobody to read that.`);
    const send = (method: string, given: readonly unknown[]): void => {
      this.#run.check("send");
      const { args, signature } = receiver.encode(object, method, given);
      // `onRefused` gets them too, and has its own classes, limit and schema.
      if (onRefused !== undefined) definition.checkArguments(onRefused, args);
      this.#add({ keyspace, object, method, args, signature, onRefused, onBehalfOf: this.#run.onBehalfOf });
    };
    return new Proxy(
      {},
      {
        get: (_target, method) =>
          typeof method === "symbol" || method === "then" || method === "toJSON" || method in Object.prototype
            ? undefined
            : (...given: unknown[]) => send(method, given),
      },
    );
  }

  /** Without those whose `onRefused` has yet to be tried. */
  refused(): RefusedMessage[] {
    const list: RefusedMessage[] = [];
    for (const [id, refused] of this.#schedule?.sent.refused ?? []) {
      if (this.discarded.has(id) || this.#schedule!.timers.get(timerOfRefused(id))?.failures === 0) continue;
      const discard = (): void => this.discard(refused);
      const resend = (): void => {
        discard();
        this.#add(refused.message);
      };
      list.push({ ...this.describe(refused), discard, resend });
    }
    return list;
  }

  describe({ message: { keyspace, object, method, args }, error }: Refused): MessageRefusal {
    const decoded = decodeValue(args, this.#run.definition.classes) as unknown[];
    return { keyspace, name: object, method, args: decoded, error: errorOf(error) };
  }

  discard(refused: Refused): void {
    const { id, args } = refused.message;
    this.#run.check("refused");
    // A generator may have held it while other calls ran.
    if (this.discarded.has(id) || this.#schedule!.sent.refused.get(id) !== refused)
      throw badRequest("This message was already resent or discarded.");
    this.discarded.add(id);
    this.#count--;
    this.#length -= args.length;
  }

  #add(message: Unsent): void {
    if (this.#count >= MAX_MESSAGES || this.#length + message.args.length > MAX_ARGUMENTS_LENGTH) {
      const problem = `An object keeps at most ${MAX_MESSAGES} waiting or refused messages, with 8 MiB of arguments.`;
      const hint = "See that their receivers are served, and resend or discard servedContext().refused.";
      throw refusal(new KvorumError("overloaded", `${problem} ${hint}`));
    }
    this.#count++;
    this.#length += message.args.length;
    this.unsent.push(message);
  }
}
