/**
 * Accepted sockets that read into one shared buffer and emit views of small slabs.
 *
 * Node's stream allocates 64 KiB for every read, shrinks it, wraps it, and leaves it to the garbage
 * collector. For requests of a hundred bytes, that is much of a server's work (`bench/micro/sockets.mjs`).
 */
import { Socket, type SocketConstructorOpts } from "node:net";
import { Slabs } from "../../core/slabs.ts";

/** What libuv reads at once. */
const READ_BYTES = 64 * 1024;
/** Slabs are small, because a long-lived request keeps its whole slab alive. */
const SLAB_BYTES = 16 * 1024;
/** Fewer bytes are copied faster one by one than by a call out of JavaScript. */
const FEW_BYTES = 192;

const shared = new Uint8Array(READ_BYTES);
const slabs = new Slabs(SLAB_BYTES, SLAB_BYTES / 2);

/**
 * The part of a TCP handle that this file looks at. Node documents none of it, but has passed handles from
 * socket to socket for ten years.
 */
interface TcpHandle {
  useUserBuffer?: (buffer: Uint8Array) => void;
}

/**
 * A socket in the place of `accepted`, of which nothing was read yet: it comes from a server with
 * `pauseOnConnect`, or from another process. Chunks come as `data` events, as from any socket, and stay
 * valid; `pause` and `resume` work, reading it in other ways does not. The server that accepted it does not
 * count it any more. Where Node has no such handles it is `accepted` itself, resumed.
 */
export function frugal(accepted: Socket, options: Pick<SocketConstructorOpts, "allowHalfOpen"> = {}): Socket {
  const owner = accepted as unknown as { _handle?: TcpHandle | null };
  const handle = owner._handle ?? null;
  if (typeof handle?.useUserBuffer !== "function" || accepted.readableLength > 0) {
    if (accepted.isPaused()) accepted.resume();
    return accepted;
  }
  owner._handle = null;
  const callback = (length: number): boolean => {
    socket.emit("data", copied(length));
    return true;
  };
  const socket = new Socket({
    ...options,
    handle,
    onread: { buffer: shared, callback },
  } as SocketConstructorOpts);
  // The original socket has lost its handle, so this only releases its own state.
  accepted.destroy();
  return socket;
}

/** The first bytes of what was read last. */
function copied(length: number): Uint8Array {
  const bytes = slabs.take(length);
  if (length > FEW_BYTES) bytes.set(shared.subarray(0, length));
  else for (let at = 0; at < length; at++) bytes[at] = shared[at]!;
  return bytes;
}
