/** The unanswered calls of a page. Each is sent, in order, on one connection after another until it settles. */
import { type Call, type GatewayMessage, STREAM_WINDOW } from "../protocol/messages.ts";
import { fromWire, toWire, type Wire } from "../protocol/values.ts";
import type { GatewayLink } from "./connection.ts";
import { definite, isOutdated, PageError } from "./errors.ts";
import type { Frames } from "./frames.ts";
import type { KeptViews } from "./kept/views.ts";
import { loginChanged, type Owner } from "./logins.ts";
import type { Timer } from "./options.ts";
import type { Predict, Prediction } from "./predictions.ts";
import type { RemoteObject } from "./remote-object.ts";
import type { Runtime } from "./runtime.ts";

export interface MadeCall {
  readonly method: string;
  readonly args: readonly unknown[];
  /** As in `ids.forEach(call.remove)`, which passes arguments that nobody means. */
  readonly callback: boolean;
  /** What the `Keeper` has stored, if an earlier page has made the call. */
  readonly restored?: unknown;
}

export interface OpenCall extends MadeCall {
  readonly sequence: number;
  readonly object: RemoteObject;
  readonly reply: Reply;
  args: readonly Wire[];
  /** No other visitor may send it. */
  readonly owner: Owner;
  prediction?: Prediction;
  /** Set when it is first sent. From then on it may take effect. */
  stamp?: number;
  timer?: Timer;
}

/** Keeps calls beyond the page's life (`kept/`). Only pages with the option `persist` bundle one. */
export interface Keeper {
  /** It is looking for the visitor's earlier calls, which nothing may overtake. */
  readonly isLoading: boolean;
  /** Whether a later page would find all unanswered calls. */
  readonly hasAll: boolean;
  readonly views: KeptViews | undefined;
  add(call: OpenCall): void;
  /** The calls that may be sent now, each with what replaces fields of its message. */
  ready(): ReadonlyMap<OpenCall, Partial<Call>>;
  onItem(call: OpenCall): void;
  /** `stays`: the call has failed only because this page cannot send it. `finish` gets the error to report. */
  settle(
    call: OpenCall,
    error: PageError | null,
    stays: boolean,
    finish: (error: PageError | null) => void,
  ): void;
  onMessage(message: GatewayMessage): void;
  onChange(): void;
  clear(): Promise<void>;
}

export const DEFAULT_MAX_PENDING = 10_000;

interface Reader {
  /** It has consumed so many further items. */
  more(count: number): void;
  cancel(): void;
}

/** A stream waits a little longer at its server. */
const RESUME_MS = 10_000;
const streamLost = (): PageError => definite("unreachable", "The streamed reply lost its connection.");

const CREDIT = STREAM_WINDOW / 2;

/** The reply to a call. A page does not know which methods stream, so it is a promise and an iterator. */
class Reply {
  declare readonly promise: Promise<unknown> & AsyncIterableIterator<unknown>;
  /** Received and not yet consumed. */
  readonly items: unknown[] = [];
  received = 0;
  #settle!: (error: Error | null, value: unknown) => void;
  #isSettled = false;
  readonly #waiting: (() => void)[] = [];

  constructor(reader: Reader) {
    const outcome = new Promise((resolve, reject) => {
      this.#settle = (error, value) => (error ? reject(error) : resolve(value));
    });
    let consumed = 0;
    const iterator: AsyncIterableIterator<unknown> = {
      [Symbol.asyncIterator]: () => iterator,
      next: async () => {
        while (this.items.length === 0) {
          if (this.#isSettled) return { done: true, value: await outcome };
          await new Promise<void>((wake) => void this.#waiting.push(wake));
        }
        if (++consumed % CREDIT === 0 && !this.#isSettled) reader.more(CREDIT);
        return { done: false, value: this.items.shift() };
      },
      return: async () => {
        this.items.length = 0;
        if (!this.#isSettled) reader.cancel();
        return { done: true, value: undefined };
      },
    };
    this.promise = Object.assign(outcome, iterator);
  }

  push(item: unknown): void {
    // The iterator throws the error after the items, so it is not unhandled meanwhile.
    if (this.received++ === 0) this.promise.catch(() => undefined);
    this.items.push(item);
    this.#waiting.shift()?.();
  }

  settle(error: Error | null, value?: unknown): void {
    this.#isSettled = true;
    this.#settle(error, value);
    for (const wake of this.#waiting.splice(0)) wake();
  }
}

export class OutgoingCalls {
  readonly #runtime: Runtime;
  readonly #connection: GatewayLink;
  readonly #keeper: Keeper | undefined;
  readonly #onChange: () => void;
  readonly #open = new Map<number, OpenCall>();
  /** Those that were not sent on this connection, in order. */
  #unsent = new Set<OpenCall>();
  #sequence = 0;

  /** `onChange`: a call has settled by something else than a message. */
  constructor(runtime: Runtime, connection: GatewayLink, keeper: Keeper | undefined, onChange: () => void) {
    this.#runtime = runtime;
    this.#connection = connection;
    this.#keeper = keeper;
    this.#onChange = onChange;
  }

  get size(): number {
    return this.#open.size;
  }

  /** How many were sent on this connection, and wait for their answers. */
  get underWay(): number {
    return this.size - this.#unsent.size;
  }

  add(object: RemoteObject, made: MadeCall, owner: Owner, predict?: Predict): Reply {
    const { method, args } = made;
    const { clock } = this.#runtime;
    const maxPending = this.#runtime.maxPending ?? DEFAULT_MAX_PENDING;
    const timeout = this.#runtime.timeout ?? Infinity;
    const sequence = ++this.#sequence;
    const reply = new Reply({
      more: (count) => this.#connection.send({ type: "more", sequence, count }),
      cancel: () => this.#cancel(call, null),
    });
    const call: OpenCall = { ...made, sequence, object, reply, owner, args: [] };
    try {
      call.args = args.map(toWire);
    } catch (cause) {
      reply.settle(definite("invalid-value", `The arguments of ${method} cannot be sent: ${String(cause)}`));
      return reply;
    }
    if (this.size >= maxPending) {
      reply.settle(definite("overloaded", `${maxPending} calls are waiting (maxPending). Try again later.`));
      return reply;
    }
    this.#open.set(sequence, call);
    this.#unsent.add(call);
    object.calls.add(sequence);
    if (predict) call.prediction = object.predictions.add(predict);
    if (timeout < Infinity)
      call.timer = clock.setTimer(timeout, () =>
        this.#cancel(call, definite("unreachable", `${method} had no answer within ${timeout} ms.`)),
      );
    this.#connection.flushSoon();
    this.#keeper?.add(call);
    return reply;
  }

  write(frames: Frames): void {
    const { openCalls, frameBytes } = frames.welcome.limits;
    const ready = this.#keeper?.ready();
    for (const call of this.#unsent) {
      if (ready?.has(call) === false) continue;
      if (this.underWay >= 2 * openCalls || !frames.hasRoom("requests")) return;
      const { sequence, object, method, args, prediction, stamp = this.#connection.time } = call;
      const [acknowledged = sequence] = object.calls;
      // The calls of a slow object must not hold up those of the others.
      if (this.underWay >= openCalls && acknowledged !== sequence) continue;
      const { received } = call.reply;
      const message: Call = {
        type: "call",
        ...object.address,
        method,
        args,
        sequence,
        acknowledged,
        stamp,
        repeated: call.stamp !== undefined || undefined,
        received: received || undefined,
        predicted: prediction && true,
        callback: call.callback || undefined,
        ...ready?.get(call),
      };
      if (frames.add(message, "requests")) {
        call.stamp = stamp;
        if (received) call.timer?.cancel();
        this.#unsent.delete(call);
      } else
        this.#cancel(
          call,
          definite("too-large", `The call exceeds the gateway's frameBytes (${frameBytes}).`),
        );
    }
  }

  onMessage(message: Extract<GatewayMessage, { sequence: number }>): void {
    const call = this.#open.get(message.sequence);
    if (!call) return;
    const { type } = message;
    if (type === "result") this.#settle(call, null, fromWire(message.value));
    else if (type === "failed") this.#settle(call, new PageError(message.error));
    else if (call.prediction) call.object.predictions.settle(call.prediction, true);
    if (type === "item") {
      this.#keeper?.onItem(call);
      call.timer?.cancel();
      call.reply.push(fromWire(message.value));
    }
  }

  onWelcome(): void {
    for (const call of this.#open.values())
      if (!this.#runtime.logins.claim(call.owner)) this.#giveUp(call, loginChanged(), true);
  }

  onLost(): void {
    for (const call of this.#open.values()) {
      if (call.prediction) call.prediction.isInDoubt = (call.stamp ?? call.restored) !== undefined;
      // Unless it is only offline, the login has ended.
      const isOffline = this.#connection.status === "offline";
      if (!isOffline) call.reply.items.length = 0;
      if (!call.reply.received) continue;
      if (!isOffline) this.#giveUp(call, streamLost());
      else if (!this.#unsent.has(call))
        call.timer = this.#runtime.clock.setTimer(RESUME_MS, () => this.#cancel(call, streamLost()));
    }
    this.#unsent = new Set(this.#open.values());
  }

  failAll(error: PageError): void {
    this.#open.forEach((call) => this.#giveUp(call, error, true));
  }

  #cancel(call: OpenCall, error: PageError | null): void {
    if (!this.#unsent.has(call)) this.#connection.send({ type: "cancel", sequence: call.sequence });
    if (error) this.#giveUp(call, error);
    else this.#settle(call, null);
    this.#onChange();
  }

  /** `cause` is the error of a call that was never sent. */
  #giveUp(call: OpenCall, cause: PageError, stays?: boolean): void {
    const message = `${cause.message} The call may have taken effect.`;
    const wasSent = call.stamp !== undefined;
    this.#settle(
      call,
      wasSent ? new PageError({ code: "unknown", message, definite: false }, { cause }) : cause,
      undefined,
      stays,
    );
  }

  #settle(call: OpenCall, error: PageError | null, value?: unknown, stays = false): void {
    this.#open.delete(call.sequence);
    this.#unsent.delete(call);
    call.timer?.cancel();
    call.object.calls.delete(call.sequence);
    if (call.prediction) call.object.predictions.settle(call.prediction, !error && call.stamp !== undefined);
    const finish = (last: PageError | null): void => {
      call.reply.settle(last, value);
      if (last && isOutdated(last)) this.#runtime.onRelease(call.method, last);
    };
    if (this.#keeper) this.#keeper.settle(call, error, stays, finish);
    else finish(error);
    this.#connection.flushSoon();
  }
}
