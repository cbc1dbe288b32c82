/**
 * Partitions the process's file descriptors, so that clients can never starve storage or peers.
 *
 *   | node's own files | tables and value files | peers | overflow | clients: RESP, HTTP and WebSocket |
 *
 * A connection beyond the clients' share is held briefly in the overflow, to receive an error or make a
 * health check. A new one evicts the oldest, so idle connections cannot block a health probe.
 */
import type { Socket } from "node:net";
import { descriptorLimit, valueDescriptors } from "../../io/storage/descriptors.ts";
import { tableDescriptors } from "../../io/storage/leveldb/open-tables.ts";
import { DEFAULT_TCP_OPTIONS } from "../../io/transport/options.ts";

export type ClientKind = "resp" | "http";

/** The runtime, listeners, log segments, new value files, and what LevelDB writes: about 45 at most. */
const OWN_FILES = 64;
const OVERFLOW = 32;
const OVERFLOW_TIMEOUT_MS = 5000;
/** Two per peer, plus connections that have not identified themselves. */
const MAX_PEER_DESCRIPTORS = 1024;
/** Clients of one kind leave an eighth of the share to the other kind, but no more than this. */
const MAX_LEFT_TO_OTHERS = 256;
const MIN_CLIENTS = 8;

export class ConnectionBudget {
  /** The process's descriptor limit; infinite if there is none. */
  readonly limit: number;
  readonly maxClients: number;
  readonly maxOfOneKind: number;
  /** For `TcpOptions.maxAnonymous`. */
  readonly maxAnonymousPeers: number;
  readonly #counts: Record<ClientKind, number> = { resp: 0, http: 0 };
  /** Keyed by local and remote address, which a TLS socket shares with its underlying socket. */
  readonly #admitted = new Map<string, Socket>();
  /** Oldest first. */
  readonly #overflow = new Map<string, Socket>();

  constructor(limit: number) {
    const peers = Math.min(MAX_PEER_DESCRIPTORS, Math.floor(limit / 8));
    const store = tableDescriptors(limit) + valueDescriptors(limit);
    this.limit = limit;
    this.maxClients = Math.max(MIN_CLIENTS, limit - OWN_FILES - store - peers - OVERFLOW);
    this.maxOfOneKind = this.maxClients - Math.min(MAX_LEFT_TO_OTHERS, Math.floor(this.maxClients / 8));
    this.maxAnonymousPeers = Math.min(DEFAULT_TCP_OPTIONS.maxAnonymous, Math.ceil(peers / 2));
  }

  /** Why a connection is not admitted, for its client. */
  get refusal(): string {
    return `The node has as many connections as its ${this.limit} file descriptors allow (ulimit -n).`;
  }

  /**
   * Counts the connection until it closes. Returns false if it is in the overflow and will be closed within
   * seconds. Idempotent, also when called with the TLS socket that wraps it.
   */
  admits(socket: Socket, kind: ClientKind): boolean {
    if (socket.destroyed) return false;
    const ends = `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`;
    if (this.#admitted.get(ends)?.destroyed === false) return true;
    if (this.#overflow.get(ends)?.destroyed === false) return false;
    const counts = this.#counts;
    if (counts[kind] >= this.maxOfOneKind || counts.resp + counts.http >= this.maxClients) {
      this.#holdBriefly(socket, ends);
      return false;
    }
    counts[kind]++;
    enter(this.#admitted, ends, socket, () => counts[kind]--);
    return true;
  }

  #holdBriefly(socket: Socket, ends: string): void {
    for (const [oldest, other] of this.#overflow) {
      if (this.#overflow.size < OVERFLOW) break;
      this.#overflow.delete(oldest);
      other.destroy();
    }
    const timer = setTimeout(() => socket.destroy(), OVERFLOW_TIMEOUT_MS).unref();
    enter(this.#overflow, ends, socket, () => clearTimeout(timer));
  }
}

function enter(sockets: Map<string, Socket>, ends: string, socket: Socket, closed: () => void): void {
  sockets.set(ends, socket);
  socket.once("close", () => {
    // A new connection may have reused the same addresses by now.
    if (sockets.get(ends) === socket) sockets.delete(ends);
    closed();
  });
}

let ofProcess: ConnectionBudget | undefined;

/** The budget shared by all nodes in this process. */
export const processBudget = (): ConnectionBudget =>
  (ofProcess ??= new ConnectionBudget(descriptorLimit() ?? Infinity));
