/** Node's sockets for the peer transport: how they are made, and their adapter to `PeerSockets`. */
import { invariant } from "../../core/assert.ts";
import { tlsProblem } from "../../core/text/tls-problems.ts";
import { createServer, type Server, type Socket } from "node:net";
import type { Address } from "../../core/world.ts";
import { describeListenError } from "./address.ts";
import { DirectWriter } from "../../api/socket/direct-writer.ts";
import { connectFrugally, frugal, readInto } from "./frugal-socket.ts";
import { lookupAnyOf } from "./lookup.ts";
import type { PeerListener, PeerSocket, PeerSockets, SocketReader } from "./peer-socket.ts";

/** Creates sockets. The only place that knows whether they are encrypted. */
export interface SocketFactory {
  /** A server that is not listening yet. */
  server(onSocket: (socket: Socket) => void): Server;
  /** A socket on its way to `address`; it takes writes at once and keeps them until it is connected. */
  connect(address: Address): Socket;
}

export const plainTcp: SocketFactory = {
  server: (onSocket) =>
    createServer({ noDelay: true, pauseOnConnect: true }, (accepted) =>
      onSocket(frugal(accepted, { keepsChunks: true })),
    ),
  connect: ({ host, port }) =>
    connectFrugally({ host, port, noDelay: true, lookup: lookupAnyOf(), keepsChunks: true }),
};

export function peerSockets(factory: SocketFactory): PeerSockets {
  return {
    connect: (address) => new NodeSocket(factory.connect(address)),
    listen(address, acceptor, done) {
      const server = factory.server((socket) => acceptor.onSocket(new NodeSocket(socket)));
      const refused = (error: Error): void => done(describeListenError(error, address));
      server.once("error", refused);
      server.listen({ host: address.host, port: address.port }, () => {
        server.off("error", refused).on("error", (error) => acceptor.onFailure(error.message));
        done(null, listenerOf(server));
      });
    },
  };
}

function listenerOf(server: Server): PeerListener {
  const bound = server.address();
  invariant(bound !== null && typeof bound === "object", "a listening server has an address");
  return {
    port: bound.port,
    limit(sockets) {
      server.maxConnections = sockets;
    },
    close(done) {
      if (server.listening) server.close(() => done());
      else setImmediate(done);
    },
  };
}

/** Milliseconds without progress after which a closing socket is given up. */
const LINGER = 1000;

export class NodeSocket implements PeerSocket {
  readonly remote: string;
  readonly frames: DirectWriter;
  readonly #socket: Socket;
  #reader: SocketReader | null = null;

  constructor(socket: Socket) {
    // Read the address now: a closed socket no longer has it.
    this.remote = `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? "?"}`;
    this.frames = new DirectWriter(socket);
    this.#socket = socket;
    // A socket that is destroyed unread needs this listener too, or its error would end the process.
    socket.on("error", (error) => this.#reader?.onBroken(describeSocketError(error)));
  }

  get unsentBytes(): number {
    return this.#socket.writableLength;
  }

  read(reader: SocketReader): void {
    this.#reader = reader;
    readInto(this.#socket, () => reader.room?.() ?? null);
    // Plain Uint8Arrays from here on: a Buffer's `slice` shares memory, and those who keep frames expect a
    // copy.
    this.#socket.on("data", (chunk: Uint8Array) =>
      reader.onData(
        chunk instanceof Buffer ? new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length) : chunk,
      ),
    );
    this.#socket.on("end", () => reader.onEnd());
    this.#socket.on("close", () => reader.onBroken("the connection is closed"));
  }

  write(packet: Uint8Array): void {
    this.#socket.write(packet);
  }

  end(): void {
    this.#socket.setTimeout(LINGER, () => this.#socket.destroy());
    this.#socket.destroySoon();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  onClose(listener: () => void): void {
    this.#socket.once("close", listener);
  }
}

/** Describes a socket error in words, with its code for searching. */
function describeSocketError(error: NodeJS.ErrnoException): string {
  const encryption = tlsProblem(error);
  if (encryption !== null) return encryption;
  switch (error.code) {
    case "ECONNREFUSED":
      return "nothing listens there (ECONNREFUSED)";
    case "ECONNRESET":
    case "EPIPE":
      return `the connection was reset (${error.code})`;
    case "ETIMEDOUT":
      return "the connection timed out (ETIMEDOUT)";
    case "EHOSTUNREACH":
    case "ENETUNREACH":
      return `there is no route to it (${error.code})`;
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return `its name cannot be resolved (${error.code})`;
    default:
      return error.message;
  }
}
