/** One subscription, as server-sent events. */
import type { ServerResponse } from "node:http";
import { z } from "zod";
import { ERRORS, type ErrorCode } from "../../../core/errors.ts";
import { takenBytesOf } from "../../../api/socket/taken-bytes.ts";
import type { ChannelListener, Channels } from "../../../node/api.ts";
import { concerns, type ChannelDelivery, type Outlet } from "../../../node/network/channels/delivery.ts";
import { ALL_GUARANTEES } from "../../../node/network/channels/guarantees.ts";
import { bytesOut, jsonOf } from "../data/inputs.ts";
import { errorAnswer } from "../errors.ts";
import { block, HEARTBEAT_MS, RETRY_MS } from "../event-stream.ts";

/** While so much is unread, messages are dropped and counted. */
const UNREAD_BYTES = 8 << 20;
/** Any id makes an EventSource send `Last-Event-ID` when it reconnects by itself. */
const STARTED = "started";

export const messageEvent = z.strictObject({ channel: bytesOut, message: bytesOut });

const eventOf = ({ channel, message }: ChannelDelivery): Buffer =>
  Buffer.from(block("message", null, { channel: jsonOf(channel), message: jsonOf(message) }));

const gapEvent = (reason: "interrupted" | "overflow"): string => block("gap", null, { reason });

interface Subscription {
  readonly name: Uint8Array;
  readonly isPattern: boolean;
  /** Whether the client has listened before, and so has missed what came in between. */
  readonly isResumed: boolean;
  /** Messages a second; more are dropped and counted. */
  readonly rate: number;
  /** Whether the user may receive this message now. */
  admits(channel: Uint8Array, message: Uint8Array): boolean;
}

export class Listening implements ChannelListener, Outlet {
  readonly outlet: Outlet = this;
  readonly congestedAt = UNREAD_BYTES / 4;
  readonly isShared = false;
  readonly #stream: ServerResponse;
  readonly #subscription: Subscription;
  readonly #stop: () => void;
  #sent = 0;
  #dropped = 0;

  constructor(channels: Channels, subscription: Subscription, stream: ServerResponse) {
    const { name, isPattern } = subscription;
    this.#stream = stream;
    this.#subscription = subscription;
    channels[isPattern ? "subscribePattern" : "subscribe"](name, this);
    const timers = [
      setInterval(() => this.#nextSecond(), 1000),
      setInterval(() => stream.write(": heartbeat\n\n"), HEARTBEAT_MS),
    ];
    this.#stop = () => {
      for (const timer of timers) clearInterval(timer);
      channels[isPattern ? "unsubscribePattern" : "unsubscribe"](name, this);
    };
    stream.on("close", this.#stop);
    stream.write(`retry: ${RETRY_MS}\n\n${block("start", STARTED, {})}`);
    if (subscription.isResumed) stream.write(gapEvent("interrupted"));
  }

  get unsentBytes(): number {
    return this.#stream.destroyed ? 0 : this.#stream.writableLength;
  }

  get takenBytes(): number {
    return takenBytesOf(this.#stream.socket);
  }

  onMessage(
    channel: Uint8Array,
    message: Uint8Array,
    _pattern: unknown,
    _position: unknown,
    delivery: ChannelDelivery,
  ): void {
    if (!this.#subscription.admits(channel, message)) return;
    if (this.#sent >= this.#subscription.rate || this.#stream.writableLength > UNREAD_BYTES) {
      this.#dropped++;
      return;
    }
    this.#sent++;
    this.#tellDropped();
    this.#stream.write(delivery.encoded(eventOf));
  }

  /** Ends the stream, so that a program which handles only `end` learns of the gap too. */
  onInterrupted(kind: string): void {
    const { name, isPattern } = this.#subscription;
    if (this.#stream.writableEnded || !(isPattern || concerns(kind, name))) return;
    this.#stream.write(gapEvent("interrupted"));
    const why = kind === ALL_GUARANTEES ? "is cut off from the others" : "has fallen behind";
    this.end("unreachable", `This node ${why}, and may have missed messages.`);
  }

  end(code: ErrorCode, message: string = ERRORS[code].sentence): void {
    if (this.#stream.writableEnded) return;
    this.#stop();
    this.#tellDropped();
    this.#stream.end(block("end", null, errorAnswer(code, message).body.error));
  }

  #nextSecond(): void {
    this.#sent = 0;
    if (this.#stream.writableLength <= UNREAD_BYTES) this.#tellDropped();
  }

  #tellDropped(): void {
    if (this.#dropped > 0)
      this.#stream.write(block("dropped", null, { count: this.#dropped }) + gapEvent("overflow"));
    this.#dropped = 0;
  }
}
