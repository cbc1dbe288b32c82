/** Options of the TCP transport, and their defaults. */
import type { Millis } from "../../core/replication/machine.ts";
import { OLDEST_PEER_VERSION, PEER_VERSION } from "../../core/world.ts";

/** Every limit of the TCP transport. Nodes of one cluster should agree on `maxFrameBytes`. */
export interface TcpOptions {
  /** A longer frame is refused before memory is taken for it. Default 64 MiB. */
  readonly maxFrameBytes: number;
  /** Limit of a `call`'s request and of its answer. Default 1 MiB. */
  readonly maxCallBytes: number;
  /** Limit on the bytes pending for one peer: queued frames and the socket's buffer. Default 64 MiB. */
  readonly maxQueueBytes: number;
  /**
   * A connection carries a ping this often; one that is silent for four times as long is closed. Default 500
   * ms.
   */
  readonly heartbeatInterval: Millis;
  /** The time within which an incoming connection must identify itself. Default 5 s. */
  readonly handshakeTimeout: Millis;
  /** The time within which a dialled peer must answer the handshake. Default 2 s. */
  readonly connectTimeout: Millis;
  /** Limit on unidentified connections, including calls. Further ones are closed at once. Default 256. */
  readonly maxAnonymous: number;
  /**
   * Delay before the first and between later attempts to connect; doubles in between, with jitter. Default 10
   * ms … 1 s.
   */
  readonly backoffMin: Millis;
  readonly backoffMax: Millis;
  /** How long `close` waits for bytes to be taken by peers. Default 500 ms. */
  readonly closeTimeout: Millis;
  /** The protocol versions that this node speaks. */
  readonly versions: { readonly min: number; readonly max: number };
}

export const DEFAULT_TCP_OPTIONS: TcpOptions = {
  maxFrameBytes: 64 * 1024 * 1024,
  maxCallBytes: 1024 * 1024,
  maxQueueBytes: 64 * 1024 * 1024,
  heartbeatInterval: 500,
  handshakeTimeout: 5000,
  connectTimeout: 2000,
  maxAnonymous: 256,
  backoffMin: 10,
  backoffMax: 1000,
  closeTimeout: 500,
  versions: { min: OLDEST_PEER_VERSION, max: PEER_VERSION },
};

/** A connection is given up after this many heartbeat intervals of silence. */
export const SILENT_INTERVALS = 4;
