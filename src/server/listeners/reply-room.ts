/**
 * Counts the large replies that typed and HTTP clients have yet to take. A read whose reply finds no room is refused,
 * since it can be repeated. Redis clients have no such error, so `RespServer.relieve` disconnects one instead.
 */
import { failureReply } from "../../data/engine/failures.ts";

/** Smaller replies are neither counted nor refused. */
export const LARGE_REPLY_BYTES = 512 * 1024;
/** The rest is for the garbage that reading and refusing leave. */
const SHARE_OF_BUFFERS = 1 / 2;

export const NO_ROOM_FOR_REPLY = failureReply(
  "overloaded",
  "Large replies that clients have yet to read leave no room for this one (limits.maxBufferedBytes).",
);

export class ReplyRoom {
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(maxBufferedBytes: number) {
    this.#maxBytes = maxBufferedBytes * SHARE_OF_BUFFERS;
  }

  /** A reply of any size fits alone. */
  fits(bytes: number): boolean {
    return this.#bytes === 0 || this.#bytes + bytes <= this.#maxBytes;
  }

  take(bytes: number): void {
    this.#bytes += bytes;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }
}
