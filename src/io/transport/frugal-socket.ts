/**
 * Sockets that read into one shared buffer and emit copies of what has arrived.
 *
 * Node's stream allocates 64 KiB for every read, shrinks it, wraps it, and leaves it to the garbage
 * collector. For requests of a hundred bytes, that is much of a server's work.
 */
import {
  connect,
  type OnReadOpts,
  Socket,
  type SocketConstructorOpts,
  type TcpNetConnectOpts,
} from "node:net";
import { Slabs } from "../../core/encoding/slabs.ts";

/** What libuv reads at once. */
const READ_BYTES = 64 * 1024;
/** Slabs are small, because a long-lived request keeps its whole slab alive. */
const SLAB_BYTES = 16 * 1024;
/** Up to this length, the view from which a chunk is copied is kept. */
const FEW_BYTES = 512;

const shared = new Uint8Array(READ_BYTES);
const shortViews = Array.from<Uint8Array | undefined>({ length: FEW_BYTES + 1 });
const slabs = new Slabs(SLAB_BYTES, SLAB_BYTES / 2);

/**
 * The part of a TCP handle that this file looks at. Node documents none of it, but has passed handles from
 * socket to socket for ten years.
 */
interface TcpHandle {
  useUserBuffer?: (buffer: Uint8Array) => void;
}

interface FrugalOptions extends Pick<SocketConstructorOpts, "allowHalfOpen"> {
  /** The reader may keep parts of a chunk for long, as a log keeps its entries, so chunks share no memory. */
  readonly keepsChunks?: boolean;
}

/**
 * A socket in the place of `accepted`, of which nothing was read yet: it comes from a server with
 * `pauseOnConnect`, or from another process. Chunks come as `data` events, as from any socket, and stay
 * valid; `pause` and `resume` work, reading it in other ways does not. The server that accepted it does not
 * count it any more. Where Node has no such handles it is `accepted` itself, resumed.
 */
export function frugal(accepted: Socket, { keepsChunks = false, ...options }: FrugalOptions = {}): Socket {
  const owner = accepted as unknown as { _handle?: TcpHandle | null };
  const handle = owner._handle ?? null;
  if (typeof handle?.useUserBuffer !== "function" || accepted.readableLength > 0) {
    if (accepted.isPaused()) accepted.resume();
    return accepted;
  }
  owner._handle = null;
  const onread = emittingTo(() => socket, keepsChunks);
  const socket: Socket = new Socket({ ...options, handle, onread } as SocketConstructorOpts);
  // The original socket has lost its handle, so this only releases its own state.
  accepted.destroy();
  return socket;
}

/** As `net.connect`, for a socket that is read like one from `frugal`. */
export function connectFrugally({
  keepsChunks = false,
  ...options
}: TcpNetConnectOpts & FrugalOptions): Socket {
  const socket: Socket = connect({ ...options, onread: emittingTo(() => socket, keepsChunks) });
  return socket;
}

const emittingTo = (socket: () => Socket, keepsChunks: boolean): OnReadOpts => ({
  buffer: shared,
  callback(length) {
    socket().emit("data", keepsChunks ? shared.slice(0, length) : copied(length));
    return true;
  },
});

/** The first bytes of what was read last. */
function copied(length: number): Uint8Array {
  const bytes = slabs.take(length);
  if (length > FEW_BYTES) bytes.set(shared.subarray(0, length));
  else bytes.set((shortViews[length] ??= shared.subarray(0, length)));
  return bytes;
}
