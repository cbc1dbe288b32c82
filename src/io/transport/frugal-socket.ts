/**
 * Sockets that read into one shared buffer and emit copies of what has arrived.
 *
 * Node's stream allocates 64 KiB for every read, shrinks it, wraps it, and leaves it to the garbage
 * collector. For requests of a hundred bytes, that is much of a server's work. The rest of a large message is
 * not copied, but read into the buffer that its reader names (`readInto`).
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

/** A large message is often followed by another, of which the shared buffer should get little more than its header. */
const PEEK_BYTES = 8 * 1024;

const shared = new Uint8Array(READ_BYTES);
const peek = shared.subarray(0, PEEK_BYTES);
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

const ROOM = Symbol("room");
type Guided = Socket & { [ROOM]?: () => Uint8Array | null };

/**
 * After each chunk, a frugal socket asks `room` where to read the next one, which is then a view of that place. Null leaves
 * the choice to the socket. Other sockets do not ask.
 */
export function readInto(socket: Guided, room: () => Uint8Array | null): void {
  socket[ROOM] = room;
}

function emittingTo(socketOf: () => Guided, keepsChunks: boolean): OnReadOpts {
  let next: Uint8Array = shared;
  return {
    buffer: () => next,
    callback(length, buffer) {
      const socket = socketOf();
      const isShared = buffer === shared || buffer === peek;
      if (!isShared) socket.emit("data", buffer.subarray(0, length));
      else socket.emit("data", keepsChunks ? shared.slice(0, length) : copied(length));
      next = socket[ROOM]?.() ?? (isShared ? shared : peek);
      return true;
    },
  };
}

/** The first bytes of what was read last. */
function copied(length: number): Uint8Array {
  const bytes = slabs.take(length);
  if (length > FEW_BYTES) bytes.set(shared.subarray(0, length));
  else bytes.set((shortViews[length] ??= shared.subarray(0, length)));
  return bytes;
}
