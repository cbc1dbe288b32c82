/** A request under way: from a door or from another node, until its one answer. */
import type { Consistency } from "../../core/replications.ts";
import { ERRORS, type ErrorCode } from "../../core/errors.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Ack, Millis } from "../../core/machine.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Seen } from "../../core/seen.ts";
import type { Operation } from "../../data/shard/batch.ts";
import { OUT_OF_ORDER } from "../../data/engine/node-sessions.ts";

export interface RequestFailure {
  readonly error: ErrorCode;
  readonly detail: string;
  /** Who leads, where that is why the request failed. */
  readonly leader: NodeId | null;
}

export interface RequestSpec {
  readonly group: GroupId;
  readonly operation: Operation;
  readonly write: boolean;
  /** For reads. Default linearizable. */
  readonly consistency?: Consistency;
  /** A read that is not linearizable sees all of that. */
  readonly atLeast?: Seen;
  /** A stale read sees everything that was acknowledged so many milliseconds before it was taken; null: whatever there is. */
  readonly maxStaleness?: Millis | null;
  /** On how many replicas of a merging keyspace a write has to be, of how many a read; null: what the keyspace says. */
  readonly quorum?: number | null;
  /** What a write waits for, where that can be chosen; null: what the keyspace says. */
  readonly ack?: Ack | null;
  readonly deadline: Millis;
  /** The node that passed it on; null: it came in here. */
  readonly origin?: NodeId | null;
}

export type Stage = "wait for leader" | "forward" | "queue" | "commit" | "apply" | "read" | "replicate";

/** Follows a sampled request through one node. */
export interface RequestTrace {
  /** Of the current stage, in the W3C format; undefined if it is not recorded. */
  readonly traceparent: string | undefined;
  /** Ends the stage before it. */
  enter(stage: Stage, peer?: NodeId): void;
  attemptFailed(error: ErrorCode): void;
  end(reply: Reply, failure: RequestFailure | null): void;
}

let lastSequence = 0;

/** `seen`: the reply shows all of that; null where it is not known. */
export type RequestListener = (reply: Reply, failure: RequestFailure | null, seen: Seen | null) => void;

/**
 * Takes a failed request for another attempt (true), or leaves it to fail. A request without one came from another node, which
 * decides about other attempts; it is not passed on from here.
 */
export type RetryPolicy = (request: Request, error: ErrorCode, leader: NodeId | null) => boolean;

const NOTHING: Operation = { kind: "transaction", watched: [], calls: [] };
const NOBODY: RequestListener = () => undefined;

/**
 * Settled exactly once. A request whose deadline passes is given up by the sweep; whatever comes for it afterwards is
 * dropped by the `settled` flag, so nothing has to be searched for and taken out of queues.
 */
export class Request {
  /** Changes only when a migration replaces the group. */
  group: GroupId;
  /** Empty once it is settled: requests are remembered until their deadline, what they carried need not be. */
  operation: Operation;
  readonly write: boolean;
  readonly consistency: Consistency;
  readonly atLeast: Seen;
  readonly maxStaleness: Millis | null;
  readonly quorum: number | null;
  readonly ack: Ack | null;
  readonly deadline: Millis;
  readonly origin: NodeId | null;
  /** It may have been ordered somewhere: from now on a passed deadline is indefinite. */
  exposed = false;
  settled = false;
  /** A read that this node's replica cannot serve, as it lags or is outside of its view: the leader has to. */
  leaderOnly = false;
  /** A sequential read of a connection, which its later reads must not overtake. */
  keepsOrder = false;
  /** A stale read that shows keys until the log has expired them, and so never waits for the log. */
  byLogTime = false;
  /** A merging replica lacks what the session has seen: another one is asked, if there is one. */
  behind = false;
  elsewhere = false;
  /** It was sent to a replica in this node's zone, which gets one attempt. */
  triedNearby = false;
  /** An earlier attempt may have been done. Only writes with an envelope or a number are sent again then. */
  doubtful = false;
  /** It goes in this node's session with its shard (`numbered-writes.ts`), under `number`; 0: it has none yet. */
  isNumbered = false;
  number = 0;
  /** It waits in the router for its next attempt. */
  isParked = false;
  /** The key of a transaction that it was last seen waiting for. */
  heldKey: string | null = null;
  trace: RequestTrace | null = null;
  /** Gives back the disk space that is reserved for the present attempt. */
  releaseSpace: (() => void) | null = null;
  /** Grows with every request of this process. */
  readonly sequence: number = ++lastSequence;
  readonly #retry: RetryPolicy | null;
  #done: RequestListener;

  constructor(wanted: RequestSpec, retry: RetryPolicy | null, done: RequestListener) {
    this.group = wanted.group;
    this.operation = wanted.operation;
    this.write = wanted.write;
    this.consistency = wanted.consistency ?? "linearizable";
    this.atLeast = wanted.atLeast ?? 0;
    this.maxStaleness = wanted.maxStaleness ?? null;
    this.quorum = wanted.quorum ?? null;
    this.ack = wanted.ack ?? null;
    this.deadline = wanted.deadline;
    this.origin = wanted.origin ?? null;
    this.#retry = retry;
    this.#done = done;
  }

  get forwarded(): boolean {
    return this.#retry === null;
  }

  succeed(reply: Reply, seen: Seen): void {
    if (this.settled) return;
    if (reply === OUT_OF_ORDER) this.fail("overwritten");
    else if (this.doubtful && reply instanceof Failure && this.#leavesDoubt(reply)) this.giveUp("unknown");
    else this.#settle(reply, null, seen);
  }

  /** Whether the refusal says nothing about earlier attempts. A node's session remembers those by the shard's state. */
  #leavesDoubt({ code }: Failure): boolean {
    if (code === "quarantined") return true;
    return !this.isNumbered && (code === "session-expired" || code === "contended" || code === "wrong-shard");
  }

  /** An attempt failed: the request goes on with another one where that is safe. */
  fail(error: ErrorCode, detail = "", leader: NodeId | null = null): void {
    if (this.settled) return;
    this.releaseSpace?.();
    this.trace?.attemptFailed(error);
    if (this.#retry !== null && this.#retry(this, error, leader)) return;
    this.giveUp(error, detail, leader);
  }

  giveUp(error: ErrorCode, detail = "", leader: NodeId | null = null): void {
    if (this.settled) return;
    // That the last attempt surely was not done says nothing about those before it.
    const failure: RequestFailure =
      this.doubtful && ERRORS[error].definite
        ? { error: "unknown", detail: "", leader }
        : { error, detail, leader };
    this.#settle(null, failure, null);
  }

  #settle(reply: Reply, failure: RequestFailure | null, seen: Seen | null): void {
    const done = this.#done;
    this.settled = true;
    this.releaseSpace?.();
    this.operation = NOTHING;
    this.#done = NOBODY;
    this.trace?.end(reply, failure);
    this.trace = null;
    done(reply, failure, seen);
  }
}
