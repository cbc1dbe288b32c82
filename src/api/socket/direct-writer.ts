/**
 * Writes to a socket's descriptor while its stream is uncorked and empty. The stream makes a request object and
 * a tick for each write, also when the kernel takes it at once.
 */
import { writeSync } from "node:fs";
import type { Socket } from "node:net";

/** -1 if bytes have to pass the stream: it encrypts, or the platform has no descriptors for sockets. */
function descriptorOf(socket: Socket): number {
  if ("encrypted" in socket) return -1;
  return (socket as { _handle?: { fd?: number } | null })._handle?.fd ?? -1;
}

/**
 * May be mixed with `socket.write`. Direct writes count neither for `bytesWritten` nor as activity for
 * `setTimeout`.
 */
export class DirectWriter {
  readonly #socket: Socket;
  #descriptor: number | null = null;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** True: the stream keeps some of the bytes, so the caller must not change them. */
  write(bytes: Uint8Array, start = 0, end = bytes.length): boolean {
    const rest = start + this.#tryWrite(bytes, start, end);
    if (rest === end) return false;
    this.#socket.write(bytes.subarray(rest, end));
    return this.#socket.writableLength > 0;
  }

  /** Writes all pieces in one system call. The stream may keep references to them. */
  writeAll(pieces: readonly Uint8Array[]): void {
    this.#socket.cork();
    for (const piece of pieces) this.#socket.write(piece);
    this.#socket.uncork();
  }

  #tryWrite(bytes: Uint8Array, start: number, end: number): number {
    const socket = this.#socket;
    // The descriptor of a destroyed socket may be another file's by now.
    if (!socket.writable || socket.connecting || socket.writableLength > 0 || socket.writableCorked > 0)
      return 0;
    // After a large write its owner may wait for `drain`, which only the stream emits.
    if (end - start >= socket.writableHighWaterMark) return 0;
    this.#descriptor ??= descriptorOf(socket);
    if (this.#descriptor < 0) return 0;
    try {
      return writeSync(this.#descriptor, bytes, start, end - start);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") socket.destroy(error as Error);
      return 0;
    }
  }
}
