/** The socket factory interface, and its plain TCP implementation. */
import { tlsProblem } from "../../core/tls-problems.ts";
import { connect, createServer, type Server, type Socket } from "node:net";
import type { Address } from "../../core/world.ts";
import { lookupAnyOf } from "./lookup.ts";

/** Creates sockets. The only place that knows whether they are encrypted. */
export interface SocketFactory {
  /** A server that is not listening yet. */
  server(onSocket: (socket: Socket) => void): Server;
  /** A socket on its way to `address`; it takes writes at once and keeps them until it is connected. */
  connect(address: Address): Socket;
}

export const plainTcp: SocketFactory = {
  server: (onSocket) => createServer({ noDelay: true }, onSocket),
  connect: ({ host, port }) => connect({ host, port, noDelay: true, lookup: lookupAnyOf() }),
};

/** Describes a socket error in words, with its code for searching. */
export function describeSocketError(error: NodeJS.ErrnoException): string {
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
