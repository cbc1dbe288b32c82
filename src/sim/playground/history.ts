/**
 * A history is a setup plus the visitor's timed actions; everything else follows from it. Times are virtual
 * milliseconds since the cluster became ready. Nodes are named n1, n2, …; a client exists once an action
 * names it.
 */
import type { Ack, Millis } from "../../core/replication/machine.ts";
import type {
  Answer,
  Conflicts,
  Consistency,
  Ordering,
  OwnReplication,
} from "../../core/replication/replications.ts";

export interface Setup {
  readonly protocol: OwnReplication;
  readonly nodes: number;
  readonly seed: number;
  /** Replicas per shard. Default: one on every node. */
  readonly replicas?: number;
  /** Default: 1. */
  readonly shards?: number;
  readonly placement?: "spread" | "ring" | "rendezvous";
  /** The option `raft.lease`. */
  readonly leases?: boolean;
  /** For `quorum`. */
  readonly r?: number;
  readonly w?: number;
  readonly sloppy?: boolean;
  /** For `gossip` and `quorum`. */
  readonly conflicts?: Conflicts;
  /** Between two exchanges of anti-entropy. Default: as in production, 1 to 5 s. */
  readonly antiEntropy?: Millis;
  /**
   * For `gossip`: how many peers hear a rumor in a round, and after how many wasted rounds a node drops it.
   */
  readonly fanout?: number;
  readonly rumorRounds?: number;
  /** For `primary`. */
  readonly ack?: Ack;
  /** For `active`. */
  readonly answer?: Answer;
  readonly order?: Ordering;
  /** One way, between nodes and to clients. Default: 10. */
  readonly latency?: Millis;
  /** The maximum extra delay of a message. Default: a fifth of the latency. */
  readonly jitter?: Millis;
  /** Raft's election timeouts lie between 300 ms and so much more. Default: 300. */
  readonly electionSpread?: Millis;
  /** The keys k1, k2, … exist from the start. Frames show only those that a client names. */
  readonly keys?: number;
  /** Every node subscribes to them. A prefix chooses the order: `fifo:`, `causal:`, `total:`. */
  readonly channels?: readonly string[];
}

export interface RequestAction {
  readonly type: "request";
  readonly client: string;
  readonly node: string;
  /** As in redis-cli, PUBLISH included. Several commands with `;` between them are one transaction. */
  readonly command: string;
  /** The write carries a request id, so that a retry does not execute it again. */
  readonly requestId?: boolean;
  readonly consistency?: Consistency;
  /** R or W of this request. */
  readonly quorum?: number;
  readonly ack?: Ack;
  /** The client's timeout. Default: 1000. */
  readonly timeout?: Millis;
}

/**
 * Intercepts messages as they are sent. An omitted field matches everything, but without `label` background
 * messages pass.
 */
export interface InterceptAction {
  readonly type: "intercept";
  /** A node or a client. */
  readonly from?: string;
  readonly to?: string;
  /** A message's `type`, or the first two or more words of its label. */
  readonly label?: string;
  /** Default: all until `heal`. */
  readonly count?: number;
  /** Delays the messages by this much. Default: drops them. */
  readonly delay?: Millis;
}

export interface LinkTarget {
  readonly from: string;
  readonly to: string;
  readonly oneWay?: boolean;
}

export type Action =
  | RequestAction
  /** Sends an operation again that has no answer, or an error; by default to the same node. */
  | { readonly type: "retry"; readonly operation: number; readonly node?: string }
  /**
   * `wipe` crashes the node and empties its disk. `isolate` cuts its links to all other nodes. `lead` hands
   * it the leaderships.
   */
  | {
      readonly type: "crash" | "restart" | "pause" | "resume" | "wipe" | "isolate" | "remove" | "lead";
      readonly node: string;
    }
  /** Cuts all links between the first `count` nodes and the others. */
  | { readonly type: "split"; readonly count: number }
  /** A new node joins. */
  | { readonly type: "add" }
  /** The node's wall clock is off by so much, until it restarts. */
  | { readonly type: "skew"; readonly node: string; readonly by: Millis }
  | ({ readonly type: "cut" | "mend" } & LinkTarget)
  | ({ readonly type: "slow"; readonly delay: Millis } & LinkTarget)
  /** `loss`: the share of messages that are lost, from 0 to 1. */
  | ({ readonly type: "degrade"; readonly loss: number } & LinkTarget)
  /** Mends all links and ends all intercepts. */
  | { readonly type: "heal" }
  /** Acts on a message in flight. `deliver` makes it arrive now. */
  | { readonly type: "drop" | "deliver"; readonly message: number }
  | { readonly type: "delay"; readonly message: number; readonly by: Millis }
  | InterceptAction;

export interface TimedAction {
  readonly at: Millis;
  readonly action: Action;
}

export interface History {
  readonly setup: Setup;
  /** In the order of their times. */
  readonly actions: readonly TimedAction[];
}

export const LIMITS = {
  nodes: 9,
  clients: 6,
  shards: 32,
  keys: 2000,
  channels: 4,
  actions: 500,
  commandLength: 200,
  duration: 300_000,
  messages: 150_000,
} as const;

/** A setup, an action or a link that is refused. The message is for the visitor. */
export class PlaygroundError extends Error {
  override readonly name = "PlaygroundError";
}
