import type { Duplex } from "node:stream";

interface Handle {
  readonly bytesWritten?: number;
  readonly writeQueueSize?: number;
  /** Of a TLS socket: the connection below it. */
  readonly _parent?: Handle | null;
}

/**
 * How many of the bytes that went through a socket's stream the kernel has taken. The stream itself tells only of
 * complete writes, so that a peer who reads a large one would seem stuck.
 */
export function takenBytesOf(socket: Duplex | null): number {
  const own = (socket as { _handle?: Handle | null } | null)?._handle;
  const handle = own?._parent ?? own;
  return (handle?.bytesWritten ?? 0) - (handle?.writeQueueSize ?? 0);
}
