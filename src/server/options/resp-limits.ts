/** Limits of the RESP endpoint. */
import { MAX_READ_ELEMENTS } from "./heap.ts";

/** Limits, in bytes and milliseconds. CONFIG SET may change those that are not `readonly`. */
export interface RespOptions {
  /** More clients are told so and disconnected. */
  maxConnections: number;
  /** A longer argument is refused; the connection stays usable. */
  maxBulkBytes: number;
  /** The same for one command with all its arguments, and for all commands queued by one MULTI. */
  maxCommandBytes: number;
  /** Unanswered commands of one client, at which reading from it pauses. */
  readonly maxPipelinedCommands: number;
  /** Commands in flight of all clients, at which each client's next one waits for its earlier ones. */
  readonly maxCommandsUnderWay: number;
  /** Bytes of unanswered requests and unsent replies of one client, at which reading from it pauses. */
  readonly maxPipelinedBytes: number;
  /** A client with more unsent reply bytes than this is disconnected. */
  readonly maxOutputBytes: number;
  /** A subscriber with more unsent bytes than this when a message arrives is disconnected. */
  readonly maxSubscriberBytes: number;
  /** Channels and patterns that one client listens to; more are refused. */
  readonly maxSubscriptions: number;
  /** When the buffers of all clients together hold more, the client that holds most is disconnected. */
  readonly maxBufferedBytes: number;
  /** A client that was silent for longer is disconnected; 0: never. */
  idleTimeout: number;
  /** A client that must log in and has not done so within this time is disconnected. */
  readonly loginTimeout: number;
  /** TCP probes after this much silence find clients that are gone. */
  keepAlive: number;
  /** How long `close` waits for what is under way. */
  readonly closeTimeout: number;
  /** Positions of SCAN that are remembered. */
  readonly maxCursors: number;
  /** KEYS refuses to answer with more. */
  readonly maxListedKeys: number;
  /** The master's name in SENTINEL MASTERS and in Sentinel's events. */
  readonly sentinelName: string;
  readonly sentinelAvoidsSlowNodes: boolean;
}

export const DEFAULT_OPTIONS: RespOptions = {
  maxConnections: 20_000,
  maxBulkBytes: 16 * 1024 * 1024 + 64 * 1024,
  maxCommandBytes: 64 * 1024 * 1024,
  maxPipelinedCommands: 10_000,
  maxCommandsUnderWay: 25_000,
  maxPipelinedBytes: 32 * 1024 * 1024,
  maxOutputBytes: 256 * 1024 * 1024,
  maxSubscriberBytes: 32 * 1024 * 1024,
  maxSubscriptions: 100_000,
  maxBufferedBytes: 1024 * 1024 * 1024,
  idleTimeout: 0,
  loginTimeout: 60_000,
  keepAlive: 60_000,
  closeTimeout: 5_000,
  maxCursors: 10_000,
  maxListedKeys: Math.min(1_000_000, MAX_READ_ELEMENTS),
  sentinelName: "mymaster",
  sentinelAvoidsSlowNodes: false,
};
