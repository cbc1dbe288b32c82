/** A request in flight, from its arrival at a listener or from another node until its single answer. */
import { ERRORS, type ErrorCode } from "../../core/errors.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Ack, LogIndex, Millis } from "../../core/replication/machine.ts";
import type { Consistency } from "../../core/replication/replications.ts";
import type { Seen } from "../../core/replication/seen.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { OUT_OF_ORDER } from "../../data/engine/state/node-sessions.ts";
import type { Operation } from "../../data/engine/log/batch.ts";

export interface RequestFailure {
  readonly error: ErrorCode;
  readonly detail: string;
  /** The leader, if the request failed for not reaching it. */
  readonly leader: NodeId | null;
}

export interface RequestSpec {
  readonly group: GroupId;
  readonly operation: Operation;
  readonly write: boolean;
  /** For reads. Default linearizable. */
  readonly consistency?: Consistency;
  /** The minimum that a non-linearizable read has to see. */
  readonly atLeast?: Seen;
  /**
   * A stale read sees all writes acknowledged at least this many milliseconds before it was accepted; null:
   * no bound.
   */
  readonly maxStaleness?: Millis | null;
  /** The read or write quorum in a merging keyspace; null: the keyspace's default. */
  readonly quorum?: number | null;
  /** The write's ack level, where the protocol offers a choice; null: the keyspace's default. */
  readonly ack?: Ack | null;
  readonly deadline: Millis;
  /** The node that forwarded the request; null if it arrived here. */
  readonly origin?: NodeId | null;
}

export type Stage = "wait for leader" | "forward" | "queue" | "commit" | "apply" | "read" | "replicate";

/** Follows a sampled request through one node. */
export interface RequestTrace {
  /** The current stage's W3C trace context; undefined if it is not recorded. */
  readonly traceparent: string | undefined;
  /** Ends the stage before it. */
  enter(stage: Stage, peer?: NodeId): void;
  attemptFailed(error: ErrorCode): void;
  end(reply: Reply, failure: RequestFailure | null): void;
}

let lastSequence = 0;

/** `seen`: the reply shows all of that; null where it is not known. */
export type RequestListener = (
  reply: Reply,
  failure: RequestFailure | null,
  seen: Seen | null,
  request: Request,
) => void;

/** The caller that waits for a request that has entered at this node. */
interface Caller {
  readonly done: (reply: Reply, seen: Seen | null) => void;
  /** The request counts as one in flight. */
  readonly counts: boolean;
  /** Learns the position of the reply in `group`, where the request asked for `wanted`. */
  readonly positions: { note(group: GroupId, index: LogIndex, wanted: LogIndex): void } | null;
  readonly group: GroupId;
  readonly wanted: LogIndex;
}

/**
 * Returns true to retry a failed request, false to let it fail. A request without a policy came from another
 * node, which decides about retries; it is not forwarded from here.
 */
export type RetryPolicy = (request: Request, error: ErrorCode, leader: NodeId | null) => boolean;

export const NO_OPERATION: Operation = { kind: "transaction", watched: [], calls: [] };
export const STILL_RUNNING =
  "The command was still running at its deadline: read less at once, or raise the timeout.";
const NOBODY: RequestListener = () => undefined;

/**
 * A request is settled exactly once. The sweep fails a request whose deadline has passed, and the `settled`
 * flag drops any later result, so requests never have to be removed from queues.
 */
export class Request {
  /** Changes only when a migration replaces the group. */
  group: GroupId;
  /**
   * Emptied once the request is settled, to free the payload: the request itself is retained until its
   * deadline.
   */
  operation: Operation;
  readonly write: boolean;
  readonly consistency: Consistency;
  atLeast: Seen;
  readonly maxStaleness: Millis | null;
  readonly quorum: number | null;
  readonly ack: Ack | null;
  deadline: Millis;
  /** Time in line behind work that advances does not count (`requests/progress.ts`). */
  isExtensible = false;
  isExtended = false;
  /** When its replica last reported progress on it, or on work that it waits for. */
  advancedAt: Millis | null = null;
  /** Tells the node that forwarded the request of that. */
  onAdvance: (() => void) | null = null;
  readonly origin: NodeId | null;
  /** As `CallOptions.isDirect`. */
  isDirect = false;
  /** The request may have been ordered somewhere, so a timeout is now indefinite. */
  exposed = false;
  /** The write is encoded in a batch or frame, which leaves at the end of the turn even if it times out first. */
  isBatched = false;
  settled = false;
  /** A read that the leader has to serve, because the local replica lags or is outside its view. */
  leaderOnly = false;
  /** A sequential read of a connection, which its later reads must not overtake. */
  keepsOrder = false;
  retries = 0;
  /** A stale read that shows keys until the log has expired them, and so never waits for the log. */
  byLogTime = false;
  /** A merging replica lacks what the session has seen: another one is asked, if there is one. */
  behind = false;
  elsewhere = false;
  /** The request was sent to a replica in this node's zone, which gets one attempt. */
  triedNearby = false;
  /** An earlier attempt may have taken effect. Only writes with an envelope or a number are retried then. */
  doubtful = false;
  /**
   * The write is sent in this node's session with its shard (`numbered-writes.ts`), as `number` (0 until
   * assigned).
   */
  isNumbered = false;
  number = 0;
  /** The request waits in the router for its next attempt. */
  isParked = false;
  /** The node that the present attempt was forwarded to. */
  sentTo: NodeId | null = null;
  /** A sentence on what is known to hold the request up, for the message of its expiry. */
  hindrance: string | null = null;
  /** The key of a transaction that it was last seen waiting for. */
  heldKey: string | null = null;
  /** Called before a success is reported, while the request still has its operation. */
  onSeen: ((seen: Seen) => void) | null = null;
  trace: RequestTrace | null = null;
  /** Gives back the disk space that is reserved for the present attempt. */
  releaseSpace: (() => void) | null = null;
  /** Grows with every request of this process. */
  readonly sequence: number = ++lastSequence;
  /** Owned by `requests/requests.ts`. */
  caller: Caller | null = null;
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

  advance(now: Millis): void {
    this.advancedAt = now;
    if (!this.settled) this.onAdvance?.();
  }

  succeed(reply: Reply, seen: Seen): void {
    if (this.settled) return;
    if (reply === OUT_OF_ORDER) this.fail("overwritten");
    else if (this.doubtful && reply instanceof Failure && this.#leavesDoubt(reply)) this.giveUp("unknown");
    else this.#settle(reply, null, seen);
  }

  /**
   * Whether the refusal says nothing about earlier attempts. A node's session remembers those through the
   * shard's state.
   */
  #leavesDoubt({ code }: Failure): boolean {
    if (code === "quarantined") return true;
    return !this.isNumbered && (code === "session-expired" || code === "contended" || code === "wrong-shard");
  }

  /** An attempt failed: the request goes on with another one where that is safe. */
  fail(error: ErrorCode, detail = "", leader: NodeId | null = null): void {
    if (this.settled) return;
    this.releaseSpace?.();
    this.trace?.attemptFailed(error);
    this.sentTo = null;
    this.hindrance = detail === "" ? null : detail;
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
    if (seen !== null) this.onSeen?.(seen);
    const done = this.#done;
    this.settled = true;
    this.releaseSpace?.();
    this.operation = NO_OPERATION;
    this.#done = NOBODY;
    this.onAdvance = null;
    this.trace?.end(reply, failure);
    this.trace = null;
    done(reply, failure, seen, this);
  }
}
