/** The publications and subscriptions of one typed client at this node, whatever carries its messages. */
import { keyspaceOfChannel } from "../../api/keyspace-channels.ts";
import type { ChannelRole } from "../../api/users.ts";
import {
  type ChannelNotice,
  type ChannelRequest,
  decodeChannelRequest,
  encodeChannelNotice,
  type MessagePosition,
  type PublicationOutcome,
  type Refusal,
} from "../../api/wire/channel-messages.ts";
import { binaryString, ByteWriter } from "../../core/bytes.ts";
import { type Bytes, joined, partsOf, Pieces } from "../../core/encoding/pieces.ts";
import { ERRORS, type ErrorCode } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { Failure } from "../../core/reply.ts";
import type { TimerHandle } from "../../core/world.ts";
import { refuseGlobs } from "../../data/engine/arguments/glob.ts";
import { textOfKey } from "../../data/engine/failures.ts";
import type { ChannelListener, Channels } from "../api.ts";
import { concerns, type Outlet } from "../network/channels/delivery.ts";
import { ALL_GUARANTEES, guaranteeOf, isBestEffort } from "../network/channels/guarantees.ts";

export interface ChannelSessionHost {
  readonly channels: Channels;
  send(notice: Uint8Array): void;
  /** Sends a notice of the type `message`, whose pieces other sessions share. Default: `send`. */
  sendMessage?(notice: Bytes): void;
  /** Bytes that wait to be sent to the client. */
  unsentBytes(): number;
  /** Grows with what the client has read. Without it, messages never wait for this client. */
  takenBytes?(): number;
  /** Whether the client gets more messages than its user's rate allows. */
  isFlooded?(): boolean;
  /** Why the client does not have this role now, in that keyspace or else in all; null: it has. */
  refusal(role: "read" | "write", keyspace?: string): "unauthenticated" | "forbidden" | "no-leader" | null;
  /** The client's grants for channels, which count where `refusal` says `forbidden`. Default: none. */
  readonly grants?: {
    cover(name: Uint8Array, role: ChannelRole): boolean;
    mayHear(channel: Uint8Array, message: Uint8Array): boolean;
  };
  /** Told how many messages a request publishes. */
  onPublish?(count: number): void;
  /** Runs the task periodically, until it is cancelled. Only needed if `refusal` can change. */
  repeat?(interval: Millis, task: () => void): TimerHandle;
}

type Request<Type> = Extract<ChannelRequest, { readonly type: Type }>;

const MAX_SUBSCRIPTIONS = 10_000;
/**
 * A subscription is ended if a message finds more unsent bytes than this. The client resubscribes and reports
 * a gap.
 */
const MAX_UNSENT_BYTES = 8 << 20;
/** From here on a message is cheaper shared than copied. */
const SHARED_BYTES = 32 * 1024;
const NO_BYTES = new Uint8Array(0);
/** The role is checked with each message, and this often while there are none. */
const RECHECK_MS = 2_000;

/** Encodes something that ends with `tail` and its length, and does not copy a large tail. */
export function encodeAround(tail: Bytes, encode: (tail: Uint8Array) => Uint8Array): Bytes {
  if (tail.length < SHARED_BYTES) return encode(joined(tail));
  const head = new ByteWriter(64);
  // The last byte is the length 0.
  head.raw(encode(NO_BYTES).subarray(0, -1));
  head.varint(tail.length);
  return new Pieces([head.finish(), ...partsOf(tail)]);
}

class SessionOutlet implements Outlet {
  readonly congestedAt = MAX_UNSENT_BYTES / 4;
  readonly isShared = false;
  isClosed = false;
  readonly #host: ChannelSessionHost;

  constructor(host: ChannelSessionHost) {
    this.#host = host;
  }

  get unsentBytes(): number {
    return this.isClosed ? 0 : this.#host.unsentBytes();
  }

  get takenBytes(): number {
    return this.#host.takenBytes!();
  }
}

export class ChannelSession {
  readonly #host: ChannelSessionHost;
  readonly #outlet: SessionOutlet | undefined;
  /** By id. */
  readonly #subscriptions = new Map<
    number,
    { readonly name: Uint8Array; readonly isPattern: boolean; cancel(): void }
  >();
  #recheck: TimerHandle | null = null;
  #unanswered = 0;
  #isClosing = false;

  constructor(host: ChannelSessionHost) {
    this.#host = host;
    this.#outlet = host.takenBytes && new SessionOutlet(host);
  }

  /** Throws `CodecError`, and does nothing, if the request is malformed. `done`: it is no longer held. */
  onRequest(bytes: Uint8Array, done: () => void): void {
    const request = decodeChannelRequest(bytes);
    if (request.type === "publish") this.#publish(request, done);
    else if (request.type === "subscribe") this.#subscribe(request, done);
    else {
      this.#unsubscribe(request.id);
      done();
    }
  }

  /**
   * Stops passing requests on because the node is shutting down. The client is told once earlier ones are
   * answered.
   */
  shutDown(): void {
    this.#isClosing = true;
    this.close();
    this.#tellClosing();
  }

  close(): void {
    if (this.#outlet !== undefined) this.#outlet.isClosed = true;
    for (const id of this.#subscriptions.keys()) this.#unsubscribe(id);
  }

  #tellClosing(): void {
    if (this.#isClosing && this.#unanswered === 0) this.#send({ type: "closing" });
  }

  #publish({ id, after, publications }: Request<"publish">, done: () => void): void {
    const { channels } = this.#host;
    const [first] = publications;
    const isBehind = first !== undefined && after.length > 0 && !channels.follows(first.channel, after);
    this.#host.onPublish?.(publications.length);
    if (isBehind || first === undefined) {
      const outcomes = publications.map(
        ({ channel }) => this.#refusal("write", channel) ?? refusalWith("behind"),
      );
      this.#send({ type: "published", id, outcomes, last: null });
      done();
      return;
    }
    const outcomes: PublicationOutcome[] = [];
    const positions: (MessagePosition | null)[] = [];
    let missing = publications.length;
    this.#unanswered++;
    const settle = (at: number, outcome: PublicationOutcome, position: MessagePosition | null): void => {
      outcomes[at] = outcome;
      positions[at] = position;
      if (--missing > 0) return;
      this.#send({ type: "published", id, outcomes, last: positions.findLast((it) => it !== null) ?? null });
      this.#unanswered--;
      this.#tellClosing();
      done();
    };
    const mayPublishAll = this.#host.refusal("write") === null;
    for (const [at, { channel, message }] of publications.entries()) {
      // The client batches unrelated messages, so one that is forbidden must not fail the others.
      const refusal = mayPublishAll ? null : this.#refusal("write", channel);
      if (refusal !== null) settle(at, refusal, null);
      else
        channels.publishNumbered(channel, message, (outcome, position) =>
          settle(at, outcome instanceof Failure ? refusalOf(outcome) : outcome, position),
        );
    }
  }

  /** An id that is in use goes over to the new subscription. */
  #subscribe({ id, name: view, isPattern }: Request<"subscribe">, done: () => void): void {
    const { channels } = this.#host;
    this.#unsubscribe(id);
    const refusal = this.#refusal("read", view, isPattern) ?? this.#beyondLimits(view, isPattern);
    // Joining may take seconds, which must not delay a shutdown. The limit above bounds the memory held.
    done();
    if (refusal !== null) {
      this.#end(id, refusal);
      return;
    }
    // A copy, since the view would keep the whole packet alive.
    const name = Uint8Array.from(view);
    const listener = this.#listener(id, name, isPattern);
    const cancel = (): void => channels[isPattern ? "unsubscribePattern" : "unsubscribe"](name, listener);
    this.#subscriptions.set(id, { name, isPattern, cancel });
    this.#recheck ??= this.#host.repeat?.(RECHECK_MS, () => this.#checkRole()) ?? null;
    channels.join(name, (failure) => {
      if (this.#subscriptions.get(id)?.cancel !== cancel) return;
      if (failure !== null) {
        this.#end(id, refusalOf(failure));
        return;
      }
      channels[isPattern ? "subscribePattern" : "subscribe"](name, listener);
      this.#send({ type: "subscribed", id });
    });
  }

  #beyondLimits(name: Uint8Array, isPattern: boolean): Refusal | null {
    if (this.#subscriptions.size >= MAX_SUBSCRIPTIONS)
      return refusalWith("overloaded", `A client has at most ${MAX_SUBSCRIPTIONS} subscriptions.`);
    const tooLong = isPattern ? refuseGlobs([name]) : null;
    return tooLong === null ? null : refusalOf(tooLong);
  }

  #listener(id: number, name: Uint8Array, isPattern: boolean): ChannelListener {
    const isReliable = !isBestEffort(guaranteeOf(name));
    return {
      outlet: this.#outlet,
      onMessage: (channel, message, _pattern, position) => {
        const hearsAll = this.#host.refusal("read") === null;
        const refusal = hearsAll ? null : this.#refusal("read", name, isPattern);
        const isByGrant = !hearsAll && refusal === null && keyspaceOfChannel(name) === null;
        if (isByGrant && this.#host.grants?.mayHear(channel, message) !== true) return;
        if (refusal !== null) this.#end(id, refusal);
        else if (this.#host.unsentBytes() > MAX_UNSENT_BYTES || this.#host.isFlooded?.() === true)
          this.#end(id, refusalWith("overloaded", "The connection is too slow for the channel's messages."));
        else this.#sendMessage(id, channel, message, (isReliable && position) || null);
      },
      onInterrupted: (kind) => {
        // Patterns are told of every guarantee, but those of the typed client begin with their own.
        if (!concerns(kind, name)) return;
        // After `behind` a client subscribes here again, after `no-leader` at another node.
        const code = kind === ALL_GUARANTEES ? "no-leader" : "behind";
        this.#end(id, refusalWith(code, "The node may have missed messages."));
      },
    };
  }

  #checkRole(): void {
    if (this.#host.refusal("read") === null) return;
    for (const [id, { name, isPattern }] of this.#subscriptions) {
      const refusal = this.#refusal("read", name, isPattern);
      if (refusal !== null) this.#end(id, refusal);
    }
  }

  #refusal(role: "read" | "write", name: Uint8Array, isPattern = false): Refusal | null {
    const code = this.#host.refusal(role);
    if (code === null) return null;
    if (code !== "forbidden") return refusalWith(code);
    const keyspace = isPattern ? null : keyspaceOfChannel(name);
    if (keyspace !== null)
      return this.#host.refusal("write", keyspace) === null
        ? null
        : refusalWith(code, `The channels of "${keyspace}" need the role write in it.`);
    const granted = role === "read" ? "subscribe" : "publish";
    if (this.#host.grants?.cover(name, granted) === true) return null;
    const what = role === "read" ? "Subscribing" : "Publishing";
    return refusalWith(
      code,
      `${what} needs the role ${role} in every keyspace, or a grant to ${granted} that covers ${textOfKey(binaryString(name))}.`,
    );
  }

  #end(id: number, refusal: Refusal): void {
    this.#unsubscribe(id);
    this.#send({ type: "ended", id, ...refusal });
  }

  #unsubscribe(id: number): void {
    this.#subscriptions.get(id)?.cancel();
    this.#subscriptions.delete(id);
    if (this.#subscriptions.size > 0 || this.#recheck === null) return;
    this.#recheck.cancel();
    this.#recheck = null;
  }

  #sendMessage(id: number, channel: Uint8Array, bytes: Uint8Array, position: MessagePosition | null): void {
    const notice = encodeAround(bytes, (message) =>
      encodeChannelNotice({ type: "message", id, channel, message, position }),
    );
    if (this.#host.sendMessage === undefined) this.#host.send(joined(notice));
    else this.#host.sendMessage(notice);
  }

  #send(notice: ChannelNotice): void {
    this.#host.send(encodeChannelNotice(notice));
  }
}

const refusalWith = (code: ErrorCode, detail: string = ERRORS[code].sentence): Refusal => ({ code, detail });

/** Without the prefix and the advice that are for Redis clients: the typed error has its code and hint. */
const refusalOf = ({ code, message }: Failure): Refusal =>
  refusalWith(code ?? "bad-request", message.replace(/^[A-Z]+ | It (was not|may have been) done\..*$/g, ""));
