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
import { tableOfRows } from "../../classes/listed.ts";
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
   * Default: the message is reported to `onError`, and repeated like a timer. Later messages to that receiver wait.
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
  /** Sends it again at once, before the messages that it holds up. */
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
  /** The ids of those that hold up their channels, and keep their places. */
  readonly resent = new Set<number>();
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
    this.resent.clear();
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

  /** Without the rows for lists, and those whose `onRefused` has yet to be tried. */
  refused(): RefusedMessage[] {
    if (this.#schedule === null) return [];
    const { sent, timers } = this.#schedule;
    const ids = [...sent.refused.keys(), ...sent.held.keys()].sort((a, b) => a - b);
    return ids.flatMap((id) => {
      const refused = this.#refusalOf(id);
      if (refused === undefined || timers.get(timerOfRefused(id))?.failures === 0) return [];
      if (tableOfRows(refused.message.method) !== null) return [];
      return {
        ...this.describe(refused),
        discard: () => this.discard(refused),
        resend: () => this.#resend(refused),
      };
    });
  }

  describe({ message: { keyspace, object, method, args }, error }: Refused): MessageRefusal {
    const decoded = decodeValue(args, this.#run.definition.classes) as unknown[];
    return { keyspace, name: object, method, args: decoded, error: errorOf(error) };
  }

  discard(refused: Refused): void {
    const { id, args } = refused.message;
    this.#checkOpen(refused);
    this.discarded.add(id);
    this.#count--;
    this.#length -= args.length;
  }

  #resend(refused: Refused): void {
    const { message } = refused;
    this.#checkOpen(refused);
    if (this.#schedule!.sent.held.has(message.id)) return void this.resent.add(message.id);
    this.discard(refused);
    this.#add(message);
  }

  #refusalOf(id: number): Refused | undefined {
    return this.discarded.has(id) || this.resent.has(id) ? undefined : this.#schedule!.sent.refusalOf(id);
  }

  #checkOpen({ message, error }: Refused): void {
    this.#run.check("refused");
    // A generator may have held it while other calls ran.
    if (this.#refusalOf(message.id)?.error !== error)
      throw badRequest("This message was already resent or discarded.");
  }

  #add(message: Unsent): void {
    const sent = this.#schedule?.sent;
    const channel = sent?.channelTo(message);
    // Held channels may have used up the limits, so the others get as much again.
    const share = channel?.hold === undefined && sent !== undefined && sent.held.size > 0 ? 2 : 1;
    if (
      this.#count >= share * MAX_MESSAGES ||
      this.#length + message.args.length > share * MAX_ARGUMENTS_LENGTH
    ) {
      const problem = `An object keeps at most ${MAX_MESSAGES} waiting or refused messages, with 8 MiB of arguments.`;
      const cause =
        channel?.hold === undefined
          ? "See that their receivers are served."
          : `Those to ${JSON.stringify(message.object)} wait behind one that was refused: ${channel.hold.error.message}`;
      throw refusal(
        new KvorumError("overloaded", `${problem} ${cause}`, "`kvorum object waiting` lists them."),
      );
    }
    this.#count++;
    this.#length += message.args.length;
    this.unsent.push(message);
  }
}
