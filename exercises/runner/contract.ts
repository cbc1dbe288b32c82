/**
 * What an exercise implements: the contract of Kvorum's own protocols (src/core/replication/machine.ts), without
 * logs and snapshots. A machine takes one input at a time, and returns what should happen as plain data.
 */
import type { NodeId } from "../../src/core/ids.ts";
import type { Millis } from "../../src/core/replication/machine.ts";
import type { HistoryValue } from "../../src/sim/history/event.ts";

export type { NodeId };

/** `id` names the request, and says nothing about order. A client that asks again uses the same one. */
export interface Request {
  readonly type: "request";
  readonly id: string;
  readonly operation: string;
  readonly value: number;
}

export type Input<Message = never> =
  | { readonly type: "start" }
  | { readonly type: "message"; readonly from: NodeId; readonly message: Message }
  | { readonly type: "timer"; readonly timer: string }
  | Request;

export type Effect<Message = never, Stored = never> =
  | { readonly type: "send"; readonly to: NodeId; readonly message: Message }
  /** The timer fires once, after a random time from `min` to `max`. It replaces an earlier timer of the same name. */
  | { readonly type: "set-timer"; readonly timer: string; readonly min: Millis; readonly max: Millis }
  | { readonly type: "cancel-timer"; readonly timer: string }
  /** Says who leads the term `epoch`. */
  | { readonly type: "leader"; readonly leader: NodeId | null; readonly epoch: number }
  /** Replaces what is on this node's disk, before the next effect runs. */
  | { readonly type: "persist"; readonly state: Stored }
  | { readonly type: "reply"; readonly id: string; readonly value?: HistoryValue }
  | { readonly type: "deliver"; readonly value: number }
  | { readonly type: "decide"; readonly transaction: number; readonly commit: boolean }
  /** Says that this node holds a lease while its own clock shows less than `until`. It replaces the node's last `hold`. */
  | { readonly type: "hold"; readonly token: number; readonly until: Millis };

/** What a machine is made from, at first and after each crash. */
export interface Setup<Stored = never> {
  readonly self: NodeId;
  /** All other nodes. */
  readonly peers: readonly NodeId[];
  /** What this node has persisted last. */
  readonly stored: Stored | undefined;
  /** For two-phase commit: whether this node can do its part of a transaction. */
  readonly canCommit: (transaction: number) => boolean;
}

/** For `state-machine`: a node's copy of the replicated program. It is in memory, so a crash resets it. */
export interface Replica {
  /** Executes an operation, and returns its result, which depends on all earlier operations and on their order. */
  execute(value: number): number;
  /** The present state. It does not say how many operations led to it. */
  snapshot(): string;
  /** Replaces the state with a snapshot of any node. */
  restore(snapshot: string): void;
}

/** For `anti-entropy`: the version of each key at one node. Each change is on disk at once. */
export interface Store {
  /** 0 if the node lacks the key. */
  get(key: number): number;
  set(key: number, version: number): void;
  /** In the order in which this node first got the keys. */
  entries(): [key: number, version: number][];
}

/** For `primary-backup` and `chain`: the nodes that take part, the primary or head first. Later views have higher numbers. */
export interface View {
  readonly number: number;
  readonly nodes: readonly NodeId[];
}

/** The input by which a running node hears of a later view. */
export interface NewView {
  readonly type: "view";
  readonly view: View;
}

/** What the judge provides to a node that starts, in some exercises. */
export type Provided = Replica | Store | View;

/** `now` is the node's own clock. The effects run in order, and the node can crash between any two. */
export type Step<Message = never, Stored = never, OtherInput = never> = (
  now: Millis,
  input: Input<Message> | OtherInput,
) => Effect<Message, Stored>[];

export type CreateMachine = (setup: Setup<unknown>, provided?: Provided) => Step<unknown, unknown, NewView>;
