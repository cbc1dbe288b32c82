/**
 * What the peer transport needs of sockets. `sockets.ts` implements it with Node's, and the simulator in
 * virtual time, so everything above this interface also runs in a simulation and in a browser.
 */
import type { Address } from "../../core/world.ts";
import type { ByteSink } from "../../api/socket/frame-queue.ts";

export interface SocketReader {
  /** The reader may keep the chunk. */
  onData(chunk: Uint8Array): void;
  /** Where the socket may read the next chunk, which saves a copy. */
  room?(): Uint8Array | null;
  /** The other side has closed the connection. */
  onEnd(): void;
  /** The connection has failed, or could not be made. May follow `onEnd` or `destroy`. */
  onBroken(reason: string): void;
}

/** One end of a byte stream. It never calls back before the method that was called has returned. */
export interface PeerSocket {
  /** Address and port of the other side; known for accepted sockets. */
  readonly remote: string;
  /** Bytes that were written and that the kernel has not taken. */
  readonly unsentBytes: number;
  /** Takes the packets of frames, in order with `write`. */
  readonly frames: ByteSink;
  /** Call it once, in the turn in which the socket was made. */
  read(reader: SocketReader): void;
  /** Writes one packet, which must not change afterwards. */
  write(packet: Uint8Array): void;
  /** Closes once the other side has taken what was written, or has stopped taking it. */
  end(): void;
  /** Closes at once; unsent bytes may be lost. */
  destroy(): void;
  onClose(listener: () => void): void;
}

export interface PeerListener {
  readonly port: number;
  /** Limits TLS sockets, including those still in a handshake. Plain ones reach the acceptor at once, uncounted. */
  limit(sockets: number): void;
  close(done: () => void): void;
}

export interface Acceptor {
  onSocket(socket: PeerSocket): void;
  /** A connection could not be accepted, as when file descriptors run out. Existing ones go on. */
  onFailure(reason: string): void;
}

export interface PeerSockets {
  listen(
    address: Address,
    acceptor: Acceptor,
    done: (error: Error | null, listener?: PeerListener) => void,
  ): void;
  /** A socket on its way to `address`; it takes writes at once and keeps them until it is connected. */
  connect(address: Address): PeerSocket;
}
