/**
 * Counts the large replies that typed and HTTP clients have yet to take. A read whose reply finds no room is refused,
 * since it can be repeated. Redis clients have no such error, so `RespServer.relieve` disconnects one instead.
 */
import { failureReply } from "../../data/engine/failures.ts";

/** Smaller replies are neither counted nor refused. */
export const LARGE_REPLY_BYTES = 512 * 1024;
/** A reply takes at most this share of the free room, so slow readers of huge values leave some for smaller ones. */
const SHARE_OF_FREE = 1 / 4;

export const NO_ROOM_FOR_REPLY = failureReply(
  "overloaded",
  "Large replies that clients have yet to read leave no room for this one (limits.maxBufferedBytes).",
);

export class ReplyRoom {
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(maxBufferedBytes: number) {
    this.#maxBytes = maxBufferedBytes;
  }

  /** A reply of any size fits alone. */
  fits(bytes: number): boolean {
    return this.#bytes === 0 || bytes <= (this.#maxBytes - this.#bytes) * SHARE_OF_FREE;
  }

  take(bytes: number): void {
    this.#bytes += bytes;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }
}
