/** The packet and heartbeat layer shared by outgoing and incoming connections. */
import type { FrameQueue } from "../../api/socket/frame-queue.ts";
import { PacketDecoder, type PacketLimit } from "../../api/socket/packet-decoder.ts";
import { encodeFirstPacket, encodePacket, KIND } from "../../api/socket/packet.ts";
import { CodecError } from "../../core/bytes.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { PeerSocket } from "./peer-socket.ts";

export interface ConnectionOwner {
  /** False: the owner closes the connection, no further packet is wanted. */
  onPacket(kind: number, body: Uint8Array): boolean;
  /** All packets of one chunk have been handed over. */
  onChunkEnd(): void;
  /** Called once, unless the owner closed the connection. `malformed`: the peer violated the protocol. */
  onLost(reason: string, malformed: boolean): void;
}

/** A node with TLS closes the connection silently when the other side has none. */
const SILENTLY = " without a word (TLS on one side only?)";

const PING = encodePacket(KIND.ping, new Uint8Array(0));

/**
 * A socket that carries packets, with the heartbeat in both directions. Either side of a connection uses it.
 */
export class PeerConnection {
  readonly #socket: PeerSocket;
  readonly #owner: ConnectionOwner;
  readonly #decoder: PacketDecoder;
  #open = true;
  #first = true;
  #heard = false;
  /** Whether anything was sent since the last heartbeat, which makes a ping unnecessary. */
  #spoke = false;
  #silence: Millis = 0;

  constructor(socket: PeerSocket, owner: ConnectionOwner, limit: PacketLimit) {
    this.#socket = socket;
    this.#owner = owner;
    this.#decoder = new PacketDecoder(limit);
    socket.read({
      onData: (chunk) => this.#receive(chunk),
      room: () => this.#decoder.room,
      onEnd: () => this.#lose(`the other side closed the connection${this.#heard ? "" : SILENTLY}`),
      onBroken: (reason) => this.#lose(reason),
    });
  }

  /** Which packets may come from now on. */
  expect(limit: PacketLimit): void {
    this.#decoder.limit = limit;
  }

  /** Bytes that were written and that the kernel has not taken. */
  get unsentBytes(): number {
    return this.#socket.unsentBytes;
  }

  /** Writes one packet at once. */
  send(kind: number, body: Uint8Array): void {
    this.#socket.write(this.#first ? encodeFirstPacket(kind, body) : encodePacket(kind, body));
    this.#first = false;
  }

  flush(queue: FrameQueue): void {
    this.#spoke = true;
    queue.writeTo(this.#socket.frames);
  }

  /**
   * Called every heartbeat interval: sends a ping, and closes the connection after `silenceLimit` without
   * input. `elapsed` excludes this process's own stalls, so that data which arrived during one is read before
   * the peer is considered silent. Returns true if the silence is long enough to check twice as often.
   */
  tick(elapsed: Millis, silenceLimit: Millis): boolean {
    this.#silence += elapsed;
    if (this.#silence > silenceLimit) {
      this.#lose(`nothing was heard for ${Math.round(this.#silence)} ms`);
      return false;
    }
    // Bytes still queued in the socket already serve as a heartbeat; adding a ping would only use memory.
    if (!this.#spoke && this.#socket.unsentBytes === 0) this.#socket.write(PING);
    this.#spoke = false;
    return this.#silence > silenceLimit / 2;
  }

  /** Closes without `onLost`. What was written before is still sent if the other side takes it. */
  end(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#socket.end();
  }

  /** Closes without `onLost`, at once; what was not sent is lost. */
  destroy(): void {
    this.#open = false;
    this.#socket.destroy();
  }

  #receive(chunk: Uint8Array): void {
    if (!this.#open) return;
    this.#silence = 0;
    this.#heard = true;
    let malformed: CodecError | null = null;
    try {
      this.#decoder.push(chunk, this.#onPacket);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      malformed = error;
    }
    this.#owner.onChunkEnd();
    if (malformed !== null) this.#lose(malformed.message, true);
  }

  readonly #onPacket = (kind: number, body: Uint8Array): boolean => {
    return this.#owner.onPacket(kind, body) && this.#open;
  };

  #lose(reason: string, malformed = false): void {
    if (!this.#open) return;
    this.#open = false;
    this.#socket.destroy();
    this.#owner.onLost(reason, malformed);
  }
}
