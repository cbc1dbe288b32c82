/** One subscription, as server-sent events. */
import type { ServerResponse } from "node:http";
import { z } from "zod";
import { ERRORS, type ErrorCode } from "../../../core/errors.ts";
import type { ChannelListener, Channels } from "../../../node/api.ts";
import { GUARANTEES, guaranteeOf } from "../../../node/network/channels/guarantees.ts";
import { bytesOut, jsonOf } from "../data/inputs.ts";
import { errorAnswer } from "../errors.ts";
import { block, HEARTBEAT_MS, RETRY_MS } from "../event-stream.ts";

/** While so much is unread, messages are dropped and counted. */
const UNREAD_BYTES = 1 << 20;

export const messageEvent = z.strictObject({ channel: bytesOut, message: bytesOut });

interface Subscription {
  readonly name: Uint8Array;
  readonly isPattern: boolean;
  /** Messages a second; more are dropped and counted. */
  readonly rate: number;
  /** Whether the user may receive this message now. */
  admits(channel: Uint8Array, message: Uint8Array): boolean;
}

export class Listening implements ChannelListener {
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
    stream.write(`retry: ${RETRY_MS}\n\n${block("start", null, {})}`);
  }

  onMessage(channel: Uint8Array, message: Uint8Array): void {
    if (!this.#subscription.admits(channel, message)) return;
    if (this.#sent >= this.#subscription.rate || this.#stream.writableLength > UNREAD_BYTES) {
      this.#dropped++;
      return;
    }
    this.#sent++;
    this.#tellDropped();
    this.#stream.write(block("message", null, { channel: jsonOf(channel), message: jsonOf(message) }));
  }

  onInterrupted(guarantee: string): void {
    const { name, isPattern } = this.#subscription;
    const isOfOthers = guaranteeOf(name) !== guarantee && GUARANTEES.some((other) => other === guarantee);
    if (isPattern || !isOfOthers)
      this.end("unreachable", "This node was cut off from the others, and may have missed messages.");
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
    if (this.#dropped > 0) this.#stream.write(block("dropped", null, { count: this.#dropped }));
    this.#dropped = 0;
  }
}
