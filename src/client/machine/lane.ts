/** The client's state for one shard (its leader, session and queues), and for each call until it settles. */
import type { Envelope } from "../../api/envelope.ts";
import { binaryString } from "../../core/bytes.ts";
import type { ErrorCode, KvorumError } from "../../core/errors.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { contextCodec, joinContexts } from "../../core/lattices/causal-context.ts";
import { fromBytes, toBytes } from "../../core/lattices/lattice.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import type { Seen } from "../../core/replication/seen.ts";
import type { Sleeper } from "./alarms.ts";
import { AnswerTimes } from "./answer-times.ts";
import type { CallSpec } from "./call.ts";
import { LinkedQueue, type Queued } from "./queue.ts";
import type { ClientSession } from "./session.ts";

export class Lane {
  readonly group: GroupId;
  replicas: readonly NodeId[] = [];
  /** The replicas and the read replicas: any of them serves calls that need no leader. */
  copies: readonly NodeId[] = [];
  leader: NodeId | null = null;
  /**
   * The node for sequential and stale reads, and for all calls to a leaderless shard. It stays the same while
   * it answers, so that reads do not jump between states.
   */
  reader: NodeId | null = null;
  session: ClientSession | null = null;
  /** The call that opens the next session. */
  opening: Call | null = null;
  /**
   * The newest state seen in replies: the highest log index of an ordered shard, or all events of a merging
   * one. Sequential reads, and all reads of merging shards, require at least that state at any node. This
   * gives read-your-writes and monotonic reads.
   */
  index: LogIndex = 0;
  events: Uint8Array = NO_EVENTS;
  /**
   * A transaction answered by another shard is not reflected in `index`. Sequential reads are sent as
   * linearizable until a call with a higher order has returned the log index. 0: nothing is missing.
   */
  unseenUpTo = 0;
  /** Calls that hold one of the lane's slots. */
  inFlight = 0;
  /** The keys of its open calls. They measure the work that the shard owes, since one call may be a batch. */
  openKeys = 0;
  readonly answerTimes = new AnswerTimes();
  /** Writes that need a session. */
  readonly #writes = new LinkedQueue<Call>();
  readonly #others = new LinkedQueue<Call>();

  constructor(group: GroupId) {
    this.group = group;
  }

  get waiting(): number {
    return this.#writes.size + this.#others.size;
  }

  get isIdle(): boolean {
    return this.waiting + this.inFlight === 0 && this.opening === null;
  }

  get wantsSession(): boolean {
    return this.#writes.size > 0 && this.session === null;
  }

  note(seen: Seen): void {
    if (typeof seen === "number") this.index = Math.max(this.index, seen);
    else this.events = joinEvents(this.events, seen);
  }

  /** Called when another cluster has replaced the old one, since it will never reach the state seen there. */
  forgetSeen(): void {
    this.index = 0;
    this.events = NO_EVENTS;
  }

  enqueue(call: Call): void {
    call.state = "waiting";
    this.#queueOf(call).add(call);
  }

  remove(call: Call): void {
    this.#queueOf(call).remove(call);
  }

  #queueOf(call: Call): LinkedQueue<Call> {
    return call.needsSession ? this.#writes : this.#others;
  }

  /** Takes out the oldest call that can be sent now: writes may lack a session, or room in its window. */
  takeReady(): Call | null {
    const write = this.session?.hasRoom === true ? this.#writes.first : null;
    const other = this.#others.first;
    const ready = write === null || (other !== null && other.order < write.order) ? other : write;
    if (ready !== null) this.remove(ready);
    return ready;
  }

  /** The writes that wait for a session, or for room in its window. */
  writesWaiting(): readonly Call[] {
    const writes: Call[] = [];
    for (let call = this.#writes.first; call !== null; call = call.behind) writes.push(call);
    return writes;
  }
}

const NO_EVENTS = new Uint8Array(0);

/** Joins two encoded contexts. Throws `CodecError` for a malformed one. */
function joinEvents(left: Uint8Array, right: Uint8Array): Uint8Array {
  if (left.length === 0 || binaryString(left) === binaryString(right)) return right;
  if (right.length === 0) return left;
  return toBytes(contextCodec, joinContexts(fromBytes(contextCodec, left), fromBytes(contextCodec, right)));
}

/**
 * ```
 *            slot, session, window              no answer in time, or "again"
 *  waiting ──────────────────────▶ flying ───────────────────────────────────▶ pausing
 *     ▲                              ▲                                            │
 *     └── the session expired ──┐    └──────────── the pause is over ─────────────┘
 *                               └─────────────────────────────────────────────────┘
 * ```
 * From each of them a verdict, the deadline, an abort or the end of the client settles it.
 */
export class Call implements Sleeper, Queued<Call> {
  readonly spec: CallSpec;
  readonly settle: Settle;
  /** The sequence number of submission. */
  readonly order: number;
  alarmAt: Millis = 0;
  alarmIndex = -1;
  before: Call | null = null;
  behind: Call | null = null;

  state: "waiting" | "flying" | "pausing" = "waiting";
  lane: Lane | null = null;
  /** Sent and not answered. */
  readonly attempts = new Set<number>();
  /** The number of attempts that ended with an indefinite error. */
  lost = 0;
  /** The newest attempt. */
  current = 0;
  currentNode: NodeId | null = null;
  /**
   * The node for the next attempt to avoid: it left the last one unanswered, or has the first of two hedged
   * ones.
   */
  avoid: NodeId | null = null;
  /** The nodes that its attempts keep to; null: all. */
  subset: readonly NodeId[] | null = null;
  hedged = false;
  /** The reason for a pending abort, which happens once no attempt can have taken effect; null: none. */
  withdrawn: string | null = null;
  /** The number of failed attempts, which determines the backoff. */
  failures = 0;
  /** Hints to another leader that were followed without a pause. */
  redirects = 0;
  lastError: KvorumError | null = null;
  /** Since when the topology lacks its keyspace or shard. */
  missingSince: Millis | null = null;
  /** As in `ShardRequest`, by the topology with which it was routed. */
  otherGroups: readonly GroupId[] | undefined;
  session: ClientSession | null = null;
  sequence = 0;

  constructor(spec: CallSpec, order: number, settle: Settle) {
    this.spec = spec;
    this.order = order;
    this.settle = settle;
  }

  get needsSession(): boolean {
    return this.spec.repetition === "exactly-once" && this.spec.idempotency === null && this.session === null;
  }

  get unresolved(): boolean {
    return this.lost > 0 || this.attempts.size > 0;
  }

  /** The error code that explains why a call was never sent. */
  get waitsFor(): ErrorCode {
    if (this.lane === null) return "unreachable";
    // A write without a session means that the shard did not answer the session's opening.
    return this.needsSession && this.lane.session === null ? "no-leader" : "overloaded";
  }

  envelope(): Envelope | null {
    if (this.session === null) return this.spec.idempotency;
    const { token, acknowledged } = this.session;
    return { kind: "session", token, sequence: this.sequence, acknowledged };
  }
}

/** The recipient of the outcome: an application call by number, or a lane that is opening a session. */
export type Settle =
  | { readonly kind: "application"; readonly id: number }
  | { readonly kind: "session"; readonly lane: Lane };
