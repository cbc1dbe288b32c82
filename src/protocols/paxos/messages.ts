/** The stored state, messages, inputs and effects of a shard's CASPaxos machines. Keys are binary strings. */
import type { NodeId, RequestId, WriteId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import type { Acceptors, Content, Legacy } from "../../core/replication/per-key.ts";
import type { Ballot } from "./ballot.ts";

/** The value proposed for a key. */
export interface Value {
  readonly content: Content;
  /** The last proposal of each node that has gone into it, the oldest first. */
  readonly marks: readonly Ballot[];
  /** Marks up to this round may be missing. */
  readonly horizon: number;
}

/** An acceptor's state for one key. */
export interface Slot {
  readonly promised: Ballot;
  /** `NO_BALLOT` without a value. */
  readonly accepted: Ballot;
  readonly value: Value | null;
  /** When a sweep should look at it, by the wall clock. */
  readonly due: number;
}

/** The two indexes by `due`: slots with something that expires, and slots with nothing left. */
export type Heap = "expiring" | "empty";

export const heapOf = (value: Value | null): Heap =>
  value === null || value.content.bytes.length === 0 ? "empty" : "expiring";

/** Stands for all forgotten slots: for a key without a value, ballots up to `round` are refused. */
export interface Floor extends Legacy {
  readonly round: number;
}

export type Question =
  /** `have`: the asker has the value of this ballot, which need not be sent. */
  | { readonly type: "read"; readonly key: string; readonly have: Ballot }
  | { readonly type: "prepare"; readonly key: string; readonly ballot: Ballot; readonly have: Ballot }
  | { readonly type: "accept"; readonly key: string; readonly ballot: Ballot; readonly value: Value }
  /** A `read` that never gets the value. */
  | { readonly type: "inspect"; readonly key: string }
  /** Every acceptor has accepted the empty value of this ballot. Not answered. */
  | { readonly type: "forget"; readonly key: string; readonly ballot: Ballot }
  | { readonly type: "list"; readonly from: string; readonly limit: number };

export interface Listed {
  readonly key: string;
  readonly accepted: Ballot;
  readonly expires: number;
}

export interface Holding {
  readonly type: "holding";
  readonly accepted: Ballot;
  readonly value: Value | null;
}

export interface Listing {
  readonly type: "listing";
  readonly slots: readonly Listed[];
  readonly more: boolean;
}

export type Answer =
  | Holding
  | Listing
  | { readonly type: "accepted" }
  | { readonly type: "refused"; readonly promised: Ballot };

/** Identifies a request: the sender's incarnation and a number within it. */
export interface Tag {
  readonly incarnation: number;
  readonly id: number;
}

export interface Part extends Tag {
  readonly body: Question | Answer;
}

/** Everything sent to one peer in one turn. */
export interface Message {
  readonly epoch: number;
  readonly floor: Floor;
  readonly parts: readonly Part[];
}

/** An acceptor's stored state other than its slots. */
export interface Standing {
  readonly acceptors: Acceptors;
  readonly floor: Floor;
  /** The highest round that it has promised for any key. */
  readonly round: number;
}

export type Change =
  | { readonly type: "put"; readonly key: string; readonly slot: Slot }
  /** A promise for an existing slot, whose value is not logged again. */
  | { readonly type: "promise"; readonly key: string; readonly ballot: Ballot }
  | { readonly type: "delete"; readonly key: string }
  | { readonly type: "clear" };

/**
 * One record of an acceptor's own log. The first, `base`, has no changes: the store has all up to its index.
 */
export interface Entry {
  readonly type: "base" | "changes";
  readonly index: LogIndex;
  readonly standing: Standing;
  readonly changes: readonly Change[];
}

/** The slots as of the last `apply`. It does not change during a step. */
export interface SlotReader {
  get(key: string): Slot | undefined;
}

export interface Due {
  readonly key: string;
  readonly due: number;
}

/** Keys of which some acceptor of a quorum has a slot. `expires` is null where the acceptors differ. */
export interface Page {
  readonly keys: readonly { readonly key: string; readonly expires: number | null }[];
  readonly next: string | null;
}

export type Timer = "tick" | "walk" | "page" | Heap;

export type Outcome<Result> =
  | { readonly ok: true; readonly result: Result }
  | { readonly ok: false; readonly error: "no-quorum" | "timeout" | "unknown" };

export type Input<Command> =
  | { readonly type: "start" }
  /** Ends a turn, and follows any other input soon: only now are rounds begun and messages sent. */
  | { readonly type: "flush"; readonly wall: number }
  | { readonly type: "message"; readonly from: NodeId; readonly message: Message }
  | { readonly type: "acceptors"; readonly acceptors: Acceptors }
  /** No `accept` with the command is made after its deadline. */
  | {
      readonly type: "propose";
      readonly id: RequestId;
      readonly key: string;
      readonly command: Command;
      readonly deadline: Millis;
    }
  | {
      readonly type: "list";
      readonly id: RequestId;
      readonly from: string;
      readonly limit: number;
      readonly deadline: Millis;
    }
  /** Brings every acceptor up to date. */
  | { readonly type: "level"; readonly id: RequestId }
  | { readonly type: "slots-loaded"; readonly id: number; readonly listing: Listing }
  | { readonly type: "due-loaded"; readonly heap: Heap; readonly first: readonly Due[] }
  | { readonly type: "timer"; readonly timer: Timer }
  /** Follows the effects that were held for this write. */
  | { readonly type: "persisted"; readonly upTo: WriteId }
  | { readonly type: "reachable" | "unreachable"; readonly peer: NodeId }
  | { readonly type: "compact"; readonly upTo: LogIndex };

export type Load =
  | { readonly type: "load-slots"; readonly id: number; readonly from: string; readonly limit: number }
  | { readonly type: "load-due"; readonly heap: Heap; readonly limit: number };

export type Effect<Result> =
  | { readonly type: "persist"; readonly id: WriteId; readonly records: readonly Entry[] }
  | { readonly type: "apply"; readonly entry: Entry; readonly after: WriteId }
  /** Also to this node itself. */
  | { readonly type: "send"; readonly to: NodeId; readonly message: Message; readonly after?: WriteId }
  | (Load & { readonly after: WriteId })
  /** From now on the command may take effect, whatever becomes of this node. */
  | { readonly type: "exposed"; readonly id: RequestId }
  | { readonly type: "reply"; readonly id: RequestId; readonly outcome: Outcome<Result> }
  /** Null: no quorum has answered in time. */
  | { readonly type: "page"; readonly id: RequestId; readonly page: Page | null }
  | { readonly type: "levelled"; readonly id: RequestId; readonly ok: boolean }
  /** For the catalog; repeated until the next epoch comes. */
  | { readonly type: "moved"; readonly epoch: number }
  | { readonly type: "set-timer"; readonly timer: Timer; readonly min: Millis; readonly max: Millis };
