/**
 * Publishes a client's messages, in order and at most once. Only one batch is in flight, so
 * a refused batch can be resent without being overtaken.
 *
 * Before cluster version 13, each prefix has an order of its own. After a change of node, the batch names the
 * last messages with its prefix that the client published and received. The new node refuses it as `behind` until it
 * would be ordered after them everywhere (R11 of src/protocols/broadcast/SPEC.md).
 */
import { MAX_LIST_LENGTH, type MessagePosition, type Refusal } from "../../api/wire/channel-messages.ts";
import { LruMap } from "../../core/algorithms/bounded-maps.ts";
import { type ErrorCode, KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { MAX_OPERATION_BYTES } from "../../core/sizes.ts";
import type { SINCE } from "../../core/versions.ts";
import type { TimerHandle } from "../../core/world.ts";
import { abortError, type AbortSignalLike, onAbort } from "../calls/abort-signal.ts";
import { MAX_TIMEOUT_MS } from "../calls/caller.ts";
import { closedError } from "../errors.ts";
import { type Answer, type ChannelConnection, type ConnectionUser } from "./connection.ts";

interface Pending {
  readonly prefix: string;
  readonly channel: Uint8Array;
  /** Null while an asynchronous schema checks it. */
  message: Uint8Array | null;
  /** Tells the caller and forgets the publication. Only the first call counts. */
  settle(outcome: number | Error): void;
}

/** What the next message with some prefix must follow. */
interface Past {
  /** The latest of each origin. */
  readonly positions: LruMap<string, MessagePosition>;
  /** The generation of the connection whose node is known to follow them. */
  followedIn?: number;
}

/** A larger message leaves alone. */
const BATCH_BYTES = 1 << 20;
const MAX_PENDING = 16_384;
const MAX_PENDING_BYTES = 64 << 20;
/** The table itself would add to the size of the client. */
const ONE_ORDER_SINCE: typeof SINCE.sequencedChannels = 13;
const RETRY_MS = 50;
/** Longer than the removal of a dead node takes, which decides what becomes of its last messages. */
const MAX_BEHIND_MS = 30_000;

const PUBLISHERS = new WeakMap<ChannelConnection, Publisher>();

/** One for all channels, since they share an order. */
export function publisherOf(connection: ChannelConnection): Publisher {
  const publisher = PUBLISHERS.get(connection) ?? new Publisher(connection);
  PUBLISHERS.set(connection, publisher);
  return publisher;
}

class Publisher implements ConnectionUser {
  readonly #connection: ChannelConnection;
  /** In the order of the calls; those of the batch stay here until they are settled. */
  readonly #pending = new Set<Pending>();
  #bytes = 0;
  #batch: readonly Pending[] | null = null;
  /** The id of the current or next batch; null while idle. */
  #id: number | null = null;
  #retry: TimerHandle | null = null;
  /** By prefix, and the cluster that they belong to. */
  readonly #pasts = new Map<string, Past>();
  #cluster: number | undefined;
  /** Since when the node of that generation has answered `behind`. */
  #behind: { readonly generation: number; readonly since: Millis } | null = null;
  /** Why the node has refused the last batch, if it has. */
  #refusal: Refusal | null = null;

  constructor(connection: ChannelConnection) {
    this.#connection = connection;
  }

  publish(
    channel: Uint8Array,
    encoded: Uint8Array | Promise<Uint8Array>,
    timeout: Millis,
    signal: AbortSignalLike | undefined,
    prefix = "",
  ): Promise<number> {
    return new Promise((resolve, reject) => {
      const refusal = this.#refuse(timeout, signal);
      const pending: Pending = {
        prefix,
        channel,
        message: null,
        settle: (outcome) => {
          if (!this.#pending.delete(pending)) return;
          this.#bytes -= pending.message === null ? 0 : bytesOf(pending);
          timer?.cancel();
          stopListening();
          if (typeof outcome === "number") resolve(outcome);
          else reject(outcome);
          // It may have held up the others, or have been the last.
          if (this.#batch === null) queueMicrotask(() => this.#send());
        },
      };
      const stopListening = onAbort(signal, () => this.#cancel(pending, abortError(signal!)));
      const { clock } = this.#connection.driver;
      const timer =
        refusal === null ? clock.setTimer(timeout, () => pending.settle(this.#timedOut(pending))) : null;
      this.#pending.add(pending);
      if (refusal !== null) pending.settle(refusal);
      if (encoded instanceof Promise) encoded.then((message) => this.#fill(pending, message), pending.settle);
      else this.#fill(pending, encoded);
    });
  }

  /** Later publications follow the message at this position. */
  remember(prefix: string, position: MessagePosition): void {
    const { positions } = this.#pastOf(prefix);
    const origin = `${position.node}.${position.since}`;
    if (position.number > (positions.peek(origin)?.number ?? 0)) positions.set(origin, position);
  }

  onOpen(): void {
    this.#refusal = null;
    this.#send();
  }

  onAnswer(answer: Answer): void {
    const batch = this.#batch;
    if (answer.type !== "published" || batch === null) return;
    const { outcomes, last } = answer;
    const { prefix } = batch[0]!;
    if (last !== null) this.remember(prefix, last);
    const lastAccepted = outcomes.findLastIndex((outcome) => typeof outcome === "number");
    if (lastAccepted >= 0) {
      this.#pastOf(prefix).followedIn = this.#connection.generation;
      this.#behind = null;
    }
    let refusal: Refusal | null = null;
    for (const [at, outcome] of outcomes.entries()) {
      if (typeof outcome === "number") batch[at]?.settle(outcome);
      else if (at > lastAccepted && RETRIED.has(outcome.code)) refusal = outcome;
      else batch[at]?.settle(publishError(outcome.code, outcome.detail));
    }
    this.#endBatch();
    this.#refusal = refusal;
    if (refusal === null) this.#send();
    else if (refusal.code === "behind" || refusal.code === "overloaded") this.#retryLater(refusal);
    else {
      this.#connection.leave();
      this.#send();
    }
  }

  onLost(isOrderly: boolean): void {
    const lost = "The connection was lost: the message may have been published, and is not sent again.";
    if (!isOrderly) for (const pending of this.#batch ?? []) pending.settle(publishError("unknown", lost));
    this.#endBatch();
    this.#send();
  }

  onFailed(error: KvorumError): void {
    for (const pending of this.#pending) this.#cancel(pending, error);
    this.#retry?.cancel();
    this.#retry = null;
    this.#endBatch();
  }

  #refuse(timeout: Millis, signal: AbortSignalLike | undefined): KvorumError | null {
    if (this.#connection.driver.closed) return closedError();
    if (signal?.aborted === true) return abortError(signal);
    if (!(timeout > 0 && timeout <= MAX_TIMEOUT_MS))
      return new KvorumError("bad-request", `A timeout must be above 0 and at most ${MAX_TIMEOUT_MS} ms.`);
    if (this.#pending.size < MAX_PENDING && this.#bytes < MAX_PENDING_BYTES) return null;
    return publishError("overloaded", `${MAX_PENDING} messages, or 64 MiB, wait to be published already.`);
  }

  #fill(pending: Pending, message: Uint8Array): void {
    if (!this.#pending.has(pending)) return;
    // The node knows the limit, but a frame must get there.
    if (pending.channel.length + message.length > MAX_OPERATION_BYTES) {
      pending.settle(publishError("too-large", "The message is larger than any value."));
      return;
    }
    pending.message = message;
    this.#bytes += bytesOf(pending);
    // What is published in one turn leaves in one batch.
    if (this.#batch === null) queueMicrotask(() => this.#send());
  }

  #cancel(pending: Pending, error: KvorumError): void {
    const isSent = this.#batch?.includes(pending) === true;
    pending.settle(isSent ? publishError("unknown", `${error.message} The message had been sent.`) : error);
  }

  #timedOut(pending: Pending): KvorumError {
    if (this.#batch?.includes(pending) === true)
      return publishError("timeout", "The node has not answered: the message may have been published.");
    if (this.#refusal === null) return publishError("unreachable", "No node took the message in time.");
    const { code, detail } = this.#refusal;
    return publishError(code, code === "behind" ? BEHIND : detail);
  }

  #send(): void {
    if (this.#connection.driver.closed) this.onFailed(closedError());
    if (this.#batch !== null || this.#retry !== null) return;
    if (this.#pending.size === 0) {
      this.#endBatch();
      return;
    }
    const connection = this.#connection;
    const id = (this.#id ??= connection.register(this));
    const batch = connection.isOpen ? this.#nextBatch() : [];
    if (batch.length === 0) return;
    this.#batch = batch;
    const { followedIn, positions } = this.#pastOf(batch[0]!.prefix);
    const after = followedIn === connection.generation ? [] : [...positions.values()];
    const publications = batch.map(({ channel, message }) => ({ channel, message: message! }));
    connection.send({ type: "publish", id, after, publications });
  }

  #nextBatch(): Pending[] {
    const batch: Pending[] = [];
    const mayMix = (this.#connection.driver.topology?.clusterVersion ?? 0) >= ONE_ORDER_SINCE;
    let bytes = 0;
    for (const pending of this.#pending) {
      if (pending.message === null || batch.length === MAX_LIST_LENGTH) break;
      if (!mayMix && pending.prefix !== (batch[0] ?? pending).prefix) break;
      bytes += bytesOf(pending);
      if (bytes > BATCH_BYTES && batch.length > 0) break;
      batch.push(pending);
    }
    return batch;
  }

  /** The next batch gets another id, so that no late answer is taken for its own. */
  #endBatch(): void {
    if (this.#id !== null) this.#connection.unregister(this.#id);
    this.#id = null;
    this.#batch = null;
  }

  #retryLater({ code }: Refusal): void {
    const { clock } = this.#connection.driver;
    // Ordering is abandoned only with an error, so that the caller knows.
    if (code === "behind" && this.#behindFor() >= MAX_BEHIND_MS && this.#pending.size > 0) {
      this.#behind = null;
      this.#pasts.clear();
      for (const pending of this.#pending) pending.settle(publishError("behind", `${BEHIND} ${GIVEN_UP}`));
    }
    this.#id = this.#connection.register(this);
    this.#retry = clock.setTimer(RETRY_MS, () => {
      this.#retry = null;
      this.#send();
    });
  }

  /** Measured per node, so that an old refusal cannot abandon ordering at the next failover. */
  #behindFor(): Millis {
    const { generation, driver } = this.#connection;
    const now = driver.clock.now();
    if (this.#behind?.generation !== generation) this.#behind = { generation, since: now };
    return now - this.#behind.since;
  }

  #pastOf(prefix: string): Past {
    const cluster = this.#connection.driver.topology?.cluster;
    if (cluster !== this.#cluster) this.#pasts.clear();
    this.#cluster = cluster;
    const past = this.#pasts.get(prefix) ?? { positions: new LruMap(MAX_LIST_LENGTH) };
    this.#pasts.set(prefix, past);
    return past;
  }
}

/** Refusals worth a retry: the first two at the same node, the others at another. */
const RETRIED: ReadonlySet<string> = new Set(["behind", "overloaded", "closing", "unreachable", "no-leader"]);

const BEHIND =
  "The message would have overtaken what this client has published or heard at the node that it has lost.";
const GIVEN_UP = "That order is given up: further messages do not wait for those.";

const MAY_BE_HEARD = "Publish it again only if subscribers can bear hearing it twice.";
/** The table's hints for these codes speak of keys, keyspaces and sessions. */
const HINTS: Partial<Record<ErrorCode, string>> = {
  unknown: MAY_BE_HEARD,
  timeout: MAY_BE_HEARD,
  behind: "Publish it again: nobody has heard it.",
  "too-large": "Store the content under a key, and publish the key.",
};

const publishError = (code: ErrorCode, detail: string): KvorumError =>
  new KvorumError(code, detail, HINTS[code]);

const bytesOf = ({ channel, message }: Pending): number => channel.length + message!.length;
