/** What the Redis endpoint counts, and what it knows of its port. */
import { DATABASES } from "../../core/keys/databases.ts";

/** Counters since the start, except for those that say "now". */
export interface RespStats {
  /** The current number of connections. */
  connections: number;
  totalConnections: number;
  rejectedConnections: number;
  /** Disconnected because of a limit on their buffers. */
  slowClientsClosed: number;
  /** Disconnected because they took their messages too slowly. */
  slowSubscribersClosed: number;
  idleClientsClosed: number;
  protocolErrors: number;
  commands: number;
  /** Replies that were errors. */
  errors: number;
  /** Those of them that sent a cluster-aware client to another node. */
  redirects: number;
  bytesIn: number;
  bytesOut: number;
  /** Now: bytes of unanswered requests and unsent replies of all clients. */
  bufferedBytes: number;
}

export type Traffic = Readonly<Pick<RespStats, "commands" | "bytesIn" | "bytesOut">>;

export function newStats(): RespStats {
  return {
    connections: 0,
    totalConnections: 0,
    rejectedConnections: 0,
    slowClientsClosed: 0,
    slowSubscribersClosed: 0,
    idleClientsClosed: 0,
    protocolErrors: 0,
    commands: 0,
    errors: 0,
    redirects: 0,
    bytesIn: 0,
    bytesOut: 0,
    bufferedBytes: 0,
  };
}

/** The kind of port through which clients connected. */
export interface EndpointInfo {
  /**
   * On a cluster port, the keyspace of the slot map unless the client chooses another. Null on a plain port.
   */
  readonly keyspace: string | null;
  readonly encrypted: boolean;
}

export const ALL_DATABASES: readonly number[] = Array.from({ length: DATABASES }, (_, database) => database);
