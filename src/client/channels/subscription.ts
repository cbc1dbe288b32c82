/** A channel's messages as an async iterator, with a bounded buffer, failover, and reported gaps. */
import type { MessagePosition, Publication, Refusal } from "../../api/wire/channel-messages.ts";
import { pauseAfter, RECONNECT } from "../../core/algorithms/backoff.ts";
import { LruMap } from "../../core/algorithms/bounded-maps.ts";
import { KvorumError, mayPass } from "../../core/errors.ts";
import type { TimerHandle } from "../../core/world.ts";
import { abortError, type AbortSignalLike, onAbort } from "../calls/abort-signal.ts";
import { closedError, InvalidValueError } from "../errors.ts";
import { LinkedQueue, type Queued } from "../machine/queue.ts";
import { type Answer, type ChannelConnection, type ConnectionUser } from "./connection.ts";

export interface SubscribeOptions {
  /** Subscribes to the matching topics instead of the channel itself. As in Redis: `*`, `?`, `[a-z]`. */
  readonly pattern?: string;
  /** Ends the subscription: a definite `aborted`. */
  readonly signal?: AbortSignalLike;
  /**
   * Approximate buffer limit. Beyond it, the oldest messages are replaced by a gap. Default: 8 MiB, and room for
   * four of the largest message so far.
   */
  readonly bufferBytes?: number;
}

/** `topic`: undefined for a message of the declared channel itself. */
export type ChannelEvent<T> =
  | { readonly kind: "message"; readonly topic: string | undefined; readonly value: T }
  /** Another client has published what the channel's codec cannot read. */
  | { readonly kind: "invalid"; readonly topic: string | undefined; readonly error: InvalidValueError }
  /**
   * Messages may be missing here. The subscription is already live again, so state read after this event
   * includes everything missed. `interrupted`: the node was lost, cut off or behind. `overflow`: messages came
   * too fast.
   */
  | { readonly kind: "gap"; readonly reason: GapReason };

type GapReason = "interrupted" | "overflow";

interface Source<T> {
  readonly name: Uint8Array;
  readonly isPattern: boolean;
  /** Where the topic begins in the name of a channel. */
  readonly topicAt: number;
  readonly decode: (bytes: Uint8Array) => T;
  /** The client has heard this message of a causal or total channel. */
  readonly onPosition: ((position: MessagePosition) => void) | null;
}

interface Buffered<T> extends Queued<Buffered<T>> {
  readonly event: ChannelEvent<T>;
  readonly bytes: number;
}

interface Waiter<Value> {
  readonly resolve: (value: Value) => void;
  readonly reject: (error: KvorumError) => void;
}

type Step<T> = IteratorResult<ChannelEvent<T>, undefined>;

const DEFAULT_BUFFER_BYTES = 8 << 20;
/** Bytes charged per event, besides name and message. */
const EVENT_BYTES = 128;
/** Positions expire, because a restored cluster reuses them. */
const REMEMBER_MS = 30_000;
const MAX_ORIGINS = 256;
const DONE = { done: true, value: undefined } as const;

/**
 * A subscription. It reconnects until the loop is left, `close` is called, the signal aborts or the client
 * closes.
 */
export class Subscription<T> implements AsyncIterableIterator<ChannelEvent<T>, undefined, undefined> {
  readonly #connection: ChannelConnection;
  readonly #source: Source<T>;
  readonly #limit: number | undefined;
  #largest = 0;
  readonly #buffer = new LinkedQueue<Buffered<T>>();
  #bytes = 0;
  /** Events before the first of the buffer were dropped. */
  #hasOverflowed = false;
  readonly #nexts: Waiter<Step<T>>[] = [];
  readonly #starters: Waiter<void>[] = [];
  #state: "starting" | "started" | "over" = "starting";
  /** The gap to report once a node has confirmed the subscription again. */
  #gap: GapReason = "interrupted";
  /** Thrown once, after the buffered events. */
  #error: KvorumError | null = null;
  /** For reliable channels: the last message received from each origin. */
  readonly #heard = new LruMap<string, { readonly number: number; readonly at: number }>(MAX_ORIGINS);
  #id = 0;
  #failures = 0;
  #retry: TimerHandle | null = null;

  readonly #user: ConnectionUser = {
    onOpen: () => this.#ask(),
    onAnswer: (answer) => this.#onAnswer(answer),
    onLost: () => {
      this.#retry?.cancel();
      this.#gap = "interrupted";
      // The next link may lead to the same node, which may still send under the present id.
      this.#connection.unregister(this.#id);
      this.#id = this.#connection.register(this.#user);
    },
    onFailed: (error) => (error.code === "aborted" ? this.#discard(error) : this.#stop(error)),
  };

  #stopListening = (): void => undefined;

  constructor(connection: ChannelConnection, source: Source<T>, options: SubscribeOptions) {
    const { signal, bufferBytes } = options;
    if (bufferBytes !== undefined && !(bufferBytes > 0 && Number.isFinite(bufferBytes)))
      throw new KvorumError("bad-request", "bufferBytes is a finite number above 0.");
    this.#connection = connection;
    this.#source = source;
    this.#limit = bufferBytes;
    const abort = (): void => this.#discard(abortError(signal!));
    if (connection.driver.closed) this.#stop(closedError());
    else if (signal?.aborted === true) abort();
    else {
      this.#stopListening = onAbort(signal, abort);
      this.#id = connection.register(this.#user);
      this.#ask();
    }
  }

  /**
   * Resolves once a node has confirmed the subscription. From then on, every message is received in order, or
   * a gap stands in its place.
   */
  started(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#state === "starting") this.#starters.push({ resolve, reject });
      else if (this.#state === "started") resolve();
      else reject(this.#error ?? overError());
    });
  }

  /** Ends a loop over it without an error. Events that wait are dropped. */
  close(): void {
    this.#discard(null);
  }

  next(): Promise<Step<T>> {
    return new Promise((resolve, reject) => {
      this.#nexts.push({ resolve, reject });
      this.#serve();
    });
  }

  return(): Promise<Step<T>> {
    this.close();
    return Promise.resolve(DONE);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #ask(): void {
    const { name, isPattern } = this.#source;
    this.#connection.send({ type: "subscribe", id: this.#id, name, isPattern });
  }

  #onAnswer(answer: Answer): void {
    if (answer.type === "message") {
      if (answer.position !== null && !this.#isNew(answer.position)) return;
      this.#add(this.#eventOf(answer), answer.channel.length + answer.message.length);
    } else if (answer.type === "subscribed") {
      this.#failures = 0;
      if (this.#state === "started") this.#add({ kind: "gap", reason: this.#gap }, 0);
      this.#state = "started";
      for (const { resolve } of this.#starters.splice(0)) resolve();
    } else if (answer.type === "ended") this.#onEnded(answer);
  }

  /** False for a message that a former node had delivered before the present one. */
  #isNew(position: MessagePosition): boolean {
    const origin = `${position.node}.${position.since}`;
    const at = this.#connection.driver.clock.now();
    const last = this.#heard.peek(origin);
    if (last !== undefined && position.number <= last.number && at - last.at < REMEMBER_MS) return false;
    this.#heard.set(origin, { number: position.number, at });
    this.#source.onPosition?.(position);
    return true;
  }

  #onEnded({ code, detail }: Refusal): void {
    // Before the start, `overloaded` is a limit on subscriptions, of which the program should hear.
    const isFinal = code === "overloaded" ? this.#state === "starting" : !mayPass(code) && code !== "behind";
    if (isFinal) this.#stop(new KvorumError(code, detail));
    else if (code === "overloaded" || code === "behind") {
      this.#gap = code === "behind" ? "interrupted" : "overflow";
      const { clock, random } = this.#connection.driver;
      this.#retry = clock.setTimer(pauseAfter(++this.#failures, RECONNECT, random.next()), () => this.#ask());
    } else this.#connection.leave();
  }

  #eventOf({ channel, message }: Publication): ChannelEvent<T> {
    const { topicAt, decode } = this.#source;
    const topic = channel.length < topicAt ? undefined : new TextDecoder().decode(channel.subarray(topicAt));
    try {
      return { kind: "message", topic, value: decode(message) };
    } catch (error) {
      if (!(error instanceof InvalidValueError)) throw error;
      return { kind: "invalid", topic, error };
    }
  }

  #add(event: ChannelEvent<T>, size: number): void {
    const bytes = size + EVENT_BYTES;
    this.#buffer.add({ event, bytes, before: null, behind: null });
    this.#bytes += bytes;
    this.#serve();
    this.#largest = Math.max(this.#largest, size);
    const limit = this.#limit ?? DEFAULT_BUFFER_BYTES + 4 * this.#largest;
    while (this.#bytes > limit && this.#buffer.size > 1) {
      this.#take();
      this.#hasOverflowed = true;
    }
  }

  #take(): ChannelEvent<T> | null {
    const { first } = this.#buffer;
    if (first === null) return null;
    this.#buffer.remove(first);
    this.#bytes -= first.bytes;
    return first.event;
  }

  #serve(): void {
    while (this.#nexts.length > 0) {
      const event: ChannelEvent<T> | null = this.#hasOverflowed
        ? { kind: "gap", reason: "overflow" }
        : this.#take();
      this.#hasOverflowed = false;
      if (event === null && this.#state !== "over") return;
      const { resolve, reject } = this.#nexts.shift()!;
      if (event !== null) resolve({ done: false, value: event });
      else if (this.#error === null) resolve(DONE);
      else {
        reject(this.#error);
        this.#error = null;
      }
    }
  }

  #discard(error: KvorumError | null): void {
    while (this.#take() !== null);
    this.#hasOverflowed = false;
    this.#stop(error);
  }

  #stop(error: KvorumError | null): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#error = error;
    this.#retry?.cancel();
    this.#stopListening();
    this.#connection.unregister(this.#id);
    this.#connection.send({ type: "unsubscribe", id: this.#id });
    for (const { reject } of this.#starters.splice(0)) reject(error ?? overError());
    this.#serve();
  }
}

const overError = (): KvorumError => new KvorumError("aborted", "The subscription is over.");
