/** Volatile leader state, kept for one term. */
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import type { MessageOf, ReadId } from "./messages.ts";
import type { PeerProgress } from "./progress.ts";

/** Reads that share one confirmation of leadership (6.4). `remote`: the questions of followers. */
export interface ReadBatch {
  local: RequestId[];
  remote: Map<NodeId, ReadId>;
}

/** A batch that waits for a quorum to answer `round`, and may then be served from `index` on. */
export interface Confirmation extends ReadBatch {
  readonly round: number;
  readonly index: LogIndex;
  readonly since: Millis;
}

/** A hand-over of leadership in progress (3.10). */
export interface Transfer {
  readonly to: NodeId;
  /** Leases that were handed out last until then; not before may an election be provoked. */
  readonly readyAt: Millis;
  readonly deadline: Millis;
  /** Whether the leader is stepping down because it is no longer a voter. */
  readonly retiring: boolean;
  /** The target was told to campaign. */
  sent: boolean;
}

export class Leadership {
  /** The leader's first entry; once it is committed the leader knows what is committed, and is ready. */
  readonly termStart: LogIndex;
  /** When it was elected. */
  readonly since: Millis;
  /** Until then an earlier leader may hold an extended lease, so nothing is committed (promises.ts). */
  readonly commitsFrom: Millis;
  readonly progress = new Map<NodeId, PeerProgress>();
  /**
   * The last append that was sent. Peers that are equally far get the same message, so that the host encodes
   * it once.
   */
  lastAppend: MessageOf<"append"> | null = null;
  /** Peers will be told of the commit index when the `commit` timer fires. */
  commitTimerSet = false;
  /** The deferred followers are chosen again when the `deferral` timer fires. */
  deferTimerSet = false;
  /** Readers that have not quiesced with the group are contacted when the `readers` timer fires. */
  readersTimerSet = false;

  /** Rounds of contact: see `Append.round`. `roundTimes[i]` is when round `firstRound + i` was opened. */
  round = 0;
  readonly roundTimes: Millis[] = [];
  firstRound = 1;
  /** The highest round that a quorum has answered, and when it was opened. */
  confirmedRound = 0;
  confirmedAt: Millis = Number.NEGATIVE_INFINITY;

  /** When the heartbeat timer fired last. */
  beatAt: Millis;
  /**
   * When the group last had a request, and which members accepted the current quiesce offer (quiescence.ts).
   */
  busyAt: Millis;
  sleepers: Map<NodeId, boolean> | null = null;
  /** The round of the last quiesce offer, and whether the offer was accepted. */
  offeredIn = -1;
  wasOfferTaken = true;

  /**
   * Whether the node is above its active-group limit (active-group-limit.ts), and when that was last checked.
   */
  isOverGroupLimit = false;
  limitCheckedAt: Millis = Number.NEGATIVE_INFINITY;
  proposedAt: Millis = Number.NEGATIVE_INFINITY;
  /** The last proposal followed a pause, above the active-group limit, with no quiesce offer since. */
  isLoneWrite = false;
  hasSkippedBeat = false;

  /** Until when leases were promised to readers, by this leader or earlier ones. */
  leasePromisedUntil: Millis;
  /** The same for this leader's extended leases alone, and the end of its own promises. */
  extendedLeaseUntil: Millis = Number.NEGATIVE_INFINITY;
  ownPromiseUntil: Millis = Number.NEGATIVE_INFINITY;
  /** When the machine last woke from a suspension, and the end of the promises that were asked for before. */
  resumedAt: Millis = Number.NEGATIVE_INFINITY;
  voidPromisesUntil: Millis = Number.NEGATIVE_INFINITY;
  transfer: Transfer | null = null;
  /** An election started by `timeout-now` ignores leases and may be late: no more leases in this term. */
  timeoutNowSent = false;

  /** The reads waiting for the next round, and those of the rounds in progress, oldest first. */
  waiting: ReadBatch = { local: [], remote: new Map() };
  readonly confirming: Confirmation[] = [];
  /** The last round that went to all peers. */
  broadcastIn = 0;

  constructor(termStart: LogIndex, now: Millis, commitsFrom: Millis) {
    this.termStart = termStart;
    this.since = now;
    this.commitsFrom = commitsFrom;
    this.leasePromisedUntil = commitsFrom;
    // A new leader has had no requests, so it may quiesce at once.
    this.busyAt = Number.NEGATIVE_INFINITY;
    this.beatAt = now;
  }
}
