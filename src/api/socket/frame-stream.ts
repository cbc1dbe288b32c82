/**
 * Frames over a socket upgraded from RESP. Uses the `frames` packet of `packet.ts`, as nodes do between each
 * other. All frames sent in one event-loop turn leave in one write.
 */
import type { Socket } from "node:net";
import { CodecError } from "../../core/bytes.ts";
import type { Bytes } from "../../core/encoding/pieces.ts";
import { FrameQueue, maxPacketBytes } from "./frame-queue.ts";
import { FRAME_HEADER_BYTES, KIND, PREFACE, splitFrames } from "./packet.ts";
import { PacketDecoder } from "./packet-decoder.ts";
import { MAX_FRAME_BYTES } from "../../core/sizes.ts";
import { DirectWriter } from "./direct-writer.ts";
import { takenBytesOf } from "./taken-bytes.ts";

export interface FrameStreamOwner {
  /** A view of what was received: valid as long as it is held. */
  onFrame(frame: Uint8Array): void;
  /**
   * A packet of `bytes` has arrived in part, and `start` begins its first frame. A large frame has a packet to itself.
   * To have the packet skipped, return the function to call once it has passed.
   */
  onPart?(bytes: number, start: Uint8Array): (() => void) | null;
  /** All sent bytes have been handed to the kernel. */
  onDrain(): void;
  /** The peer sends no more, or the connection is gone. Called once. */
  onClose(): void;
  /** The peer violated the protocol. The stream is closed afterwards. */
  onProblem(problem: string): void;
}

/** Takes the socket over: nobody else reads or writes it any more. */
export class FrameStream {
  readonly #socket: Socket;
  readonly #output: DirectWriter;
  readonly #owner: FrameStreamOwner;
  readonly #queue = new FrameQueue();
  readonly #decoder: PacketDecoder;
  #scheduled = false;
  #closed = false;

  constructor(socket: Socket, owner: FrameStreamOwner) {
    this.#socket = socket;
    this.#output = new DirectWriter(socket);
    this.#owner = owner;
    const limit = maxPacketBytes(MAX_FRAME_BYTES);
    this.#decoder = new PacketDecoder((kind) => (kind === KIND.frames ? limit : undefined));
    socket.on("data", (chunk: Uint8Array) => this.#onData(chunk));
    socket.on("drain", () => owner.onDrain());
    // The RESP port allows half-open connections, so nothing else would close the socket.
    socket.on("end", () => this.destroy());
    // Ignore write errors on a broken connection: the "close" event that follows reports the failure.
    socket.on("error", () => undefined);
    socket.on("close", () => this.#end());
    socket.write(PREFACE);
    // The peer may have left before the socket was handed over.
    if (socket.readableEnded || socket.destroyed) process.nextTick(() => this.destroy());
  }

  /** Waiting to be sent. */
  get unsentBytes(): number {
    return this.#queue.bytes + this.#socket.writableLength;
  }

  get takenBytes(): number {
    return takenBytesOf(this.#socket);
  }

  get closed(): boolean {
    return this.#closed;
  }

  send(frame: Bytes): void {
    if (this.#closed) return;
    this.#queue.push(frame);
    if (this.#scheduled) return;
    this.#scheduled = true;
    process.nextTick(() => this.#flush());
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  /** Sends what is queued, then closes. */
  close(): void {
    if (this.#closed) return;
    this.#flush();
    this.#socket.destroySoon();
  }

  destroy(): void {
    this.#socket.destroy();
    this.#end();
  }

  #flush(): void {
    this.#scheduled = false;
    if (!this.#closed && this.#queue.bytes > 0) this.#queue.writeTo(this.#output);
  }

  #onData(chunk: Uint8Array): void {
    if (this.#closed) return;
    try {
      this.#decoder.push(chunk, (_kind, body) => this.#onPacket(body));
      this.#offerPart();
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#owner.onProblem(error.message);
      this.destroy();
    }
  }

  #offerPart(): void {
    const decoder = this.#decoder;
    if (decoder.expected === 0 || this.#closed) return;
    const onSkipped = this.#owner.onPart?.(decoder.expected, decoder.part.subarray(FRAME_HEADER_BYTES));
    if (onSkipped) decoder.skip(onSkipped);
  }

  #onPacket(body: Uint8Array): boolean {
    const frames: Uint8Array[] = [];
    splitFrames(body, frames);
    for (const frame of frames) {
      if (this.#closed) return false;
      this.#owner.onFrame(frame);
    }
    return !this.#closed;
  }

  #end(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#queue.clear();
    this.#owner.onClose();
  }
}
