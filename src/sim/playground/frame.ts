/**
 * A frame is one instant of a history, as plain data to draw. A node, link, message or operation keeps its
 * object identity until it changes.
 */
import type { Ack, Millis, PlainData } from "../../core/replication/machine.ts";
import type { Consistency } from "../../core/replication/replications.ts";
import type { InterceptAction } from "./history.ts";

/** Names and values, for a table. */
export type Facts = Readonly<Record<string, string>>;

export interface EntryView {
  readonly index: number;
  readonly term: number;
  readonly kind: "command" | "noop" | "configuration";
  /** `SET x 1` */
  readonly text: string;
  readonly committed: boolean;
}

export interface ValueView {
  readonly key: string;
  /** `1`, `{a, b}`; null: this replica has no value. */
  readonly value: string | null;
  /** Paxos: `promised`, `accepted`. Chain: `dirty`. */
  readonly facts: Facts;
}

export interface ReplicaView {
  readonly shard: number;
  /** In the protocol's words: leader, candidate, primary, head, tail, holder, stand-in, … */
  readonly role: string;
  readonly leads: boolean;
  /** The leader, as far as this replica knows. */
  readonly leader: string | null;
  /** Null where the protocol has neither. */
  readonly epoch: { readonly name: "term" | "view"; readonly number: number } | null;
  /** In view order, for protocols with views. */
  readonly members: readonly string[];
  /** The last entries; empty where replicas share no log. */
  readonly log: readonly EntryView[];
  readonly commitIndex: number;
  /** The values of the keys that clients have named. For a stand-in, its hints. */
  readonly values: readonly ValueView[];
  /** `voted for`, `root` of the hash tree, `hot rumors`, `prepared` transactions, … */
  readonly facts: Facts;
}

export interface NodeView {
  readonly name: string;
  readonly state: "up" | "starting" | "paused" | "down" | "removed";
  /** Its id in the cluster, which changes when it loses its disk. */
  readonly id: number | null;
  /** What a starting node waits for. */
  readonly waiting: string | null;
  /** By shard. For a node that is down, their last state. */
  readonly replicas: readonly ReplicaView[];
  /** The messages delivered to the node's subscriber, in order. */
  readonly delivered: readonly { readonly channel: string; readonly text: string }[];
  /** Published messages that have arrived and wait for their turn. */
  readonly heldBack: readonly string[];
}

/** One direction of a link with a fault. */
export interface LinkView {
  readonly from: string;
  readonly to: string;
  readonly cut: boolean;
  readonly delay: Millis;
  readonly loss: number;
}

export interface MessageView {
  readonly id: number;
  /** A node or a client. */
  readonly from: string;
  readonly to: string;
  readonly sentAt: Millis;
  readonly arrivesAt: Millis;
  /** When the message is lost, in flight or at a node that is down. */
  readonly lostAt: Millis | null;
  /** `heartbeat` and `housekeeping` (SWIM, the system group, leases) are the background. */
  readonly topic: "client" | "protocol" | "heartbeat" | "housekeeping";
  /**
   * The protocol's own word (`append`, `prepare`, `rumors`); `request` and `reply` for clients; `forward` and
   * `outcome` between nodes.
   */
  readonly type: string;
  /** `append SET x 1` */
  readonly label: string;
  readonly shard: number | null;
  /** The decoded message. */
  readonly fields: Readonly<Record<string, PlainData>>;
}

export interface OperationView {
  /** From 1 on. */
  readonly id: number;
  readonly client: string;
  /** The node of the last attempt. */
  readonly node: string;
  readonly command: string;
  readonly requestId: boolean;
  /** Only if the request chose them. */
  readonly consistency?: Consistency;
  readonly quorum?: number;
  readonly ack?: Ack;
  readonly attempts: number;
  readonly invokedAt: Millis;
  readonly completedAt: Millis | null;
  /** `failed`: it did not happen. `unknown`: it may have. */
  readonly state: "pending" | "ok" | "failed" | "unknown";
  /** The reply or the error as text: `OK`, `2`, `(nil)`. */
  readonly result: string | null;
  readonly reply: PlainData;
}

export interface Narration {
  readonly at: Millis;
  readonly kind: "action" | "client" | "node";
  /** The node or client that it is about. */
  readonly who: string | null;
  readonly text: string;
}

/** A Raft follower of shard 0 has heard no leader `since` then, and campaigns within `timeout` of it. */
export interface Silence {
  readonly node: string;
  readonly since: Millis;
  readonly timeout: Millis;
}

export interface Frame {
  readonly time: Millis;
  readonly nodes: readonly NodeView[];
  readonly silences: readonly Silence[];
  readonly links: readonly LinkView[];
  /** The active intercepts, with their remaining counts. */
  readonly intercepts: readonly InterceptAction[];
  /** In flight. */
  readonly messages: readonly MessageView[];
  readonly operations: readonly OperationView[];
  /** The latest 200 lines, the oldest first. */
  readonly narration: readonly Narration[];
}

export interface Judgement {
  /** `unpromised`: the answers are linearizable so far, but the protocol or the clients' choices do not ensure that. */
  readonly verdict: "linearizable" | "unpromised" | "violated" | "undecided";
  readonly sentence: string;
  /** The ids of the operations that contradict each other. */
  readonly operations: readonly number[];
}

export const isBackground = ({ topic }: Pick<MessageView, "topic">): boolean =>
  topic === "heartbeat" || topic === "housekeeping";
