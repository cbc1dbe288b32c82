/**
 * Numbers the writes that enter at this node without a session, shard by shard, so that the router can repeat
 * them after any failure: the shard does each number once, and in order (`data/engine/state/node-sessions.ts`).
 *
 * ```
 *            a write is to be repeated, or the leader changes
 *   sending ───────────────────────────────────────────────────▶ draining: nothing is sent
 *      ▲                                                            │
 *      └── all attempts are answered, or the rest is taken back ────┘
 * ```
 *
 * The router then sends all open writes in their order. Draining keeps a handover free of second copies, and
 * keeps new writes from being refused behind those that are still to be repeated.
 *
 * A write still ends as `unknown` if it is quarantined at that moment, or its keyspace migrates to `gossip` or
 * `quorum`. While a node resends a write, its later writes to that shard wait, at most until that write's timeout.
 */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Clock, TimerHandle } from "../../core/world.ts";
import { withSerial } from "../../data/engine/log/batch.ts";
import type { Gone } from "../../core/gone.ts";
import type { NodeContext } from "../context.ts";
import type { Request } from "../replicas/request.ts";

/**
 * Attempts are taken back when none was answered for this long: their leader is paused, cut off or deposed.
 */
const DRAIN_TIMEOUT_MS = 250;
/** Settled requests are dropped from the front in steps of at least this many. */
const MIN_DROPPED = 64;

/** Resends requests that may already have been executed. */
type Repeat = (group: GroupId, requests: readonly Request[]) => void;

interface Host extends Pick<NodeContext, "clock" | "self" | "epoch"> {
  readonly roundTrips: Pick<NodeContext["roundTrips"], "farthest">;
}

interface Session {
  next: number;
  /** In the order of their numbers. Those before `head` are settled, and others may be. */
  readonly open: Request[];
  head: number;
  /** Set while it drains. */
  timer: TimerHandle | null;
}

const isUnderWay = ({ isNumbered, settled, isParked }: Request): boolean =>
  isNumbered && !settled && !isParked;

export class NumberedWrites {
  readonly #clock: Clock;
  readonly #self: NodeId;
  readonly #roundTrips: Host["roundTrips"];
  readonly #repeat: Repeat;
  /** Distinguishes these numbers from those of earlier incarnations. 31 bits, which V8 keeps unboxed. */
  readonly #epoch: number;
  /** Kept as long as their groups exist: a number must not be given out twice. */
  readonly #sessions = new Map<GroupId, Session>();
  /** The sessions that are draining and hold back a write. */
  readonly #awaited = new Set<Session>();

  constructor({ clock, self, epoch, roundTrips }: Host, repeat: Repeat) {
    this.#clock = clock;
    this.#self = self;
    this.#roundTrips = roundTrips;
    this.#repeat = repeat;
    this.#epoch = epoch >>> 1;
  }

  /** Gives a new write its number. */
  add(request: Request): void {
    let session = this.#sessions.get(request.group);
    if (session === undefined) {
      session = { next: 1, open: [], head: 0, timer: null };
      this.#sessions.set(request.group, session);
    }
    dropSettled(session);
    request.number = session.next++;
    session.open.push(request);
  }

  /** True: it has to wait until earlier attempts are answered. */
  holdsBack(request: Request): boolean {
    const session = this.#sessions.get(request.group)!;
    if (session.timer === null) return false;
    const waits = session.open.some((other) => other !== request && isUnderWay(other));
    if (waits) this.#awaited.add(session);
    else this.#endDrain(session);
    return waits;
  }

  /** Puts into its operation what the shard has to know of this attempt. */
  stamp(request: Request): void {
    const session = this.#sessions.get(request.group)!;
    const { open } = session;
    while (open[session.head]!.settled) session.head++;
    let before = positionOf(request, session) - 1;
    while (before > session.head && open[before]!.settled) before--;
    const acknowledged = open[session.head]!.number;
    request.operation = withSerial(request.operation, {
      node: this.#self,
      epoch: this.#epoch,
      sequence: request.number,
      after: before < session.head ? acknowledged - 1 : open[before]!.number,
      acknowledged,
    });
  }

  drain(group: GroupId): void {
    const session = this.#sessions.get(group);
    if (session?.timer === null) this.#awaitAnswers(group, session, Infinity);
  }

  #awaitAnswers(group: GroupId, session: Session, countBefore: number): void {
    const underWay = session.open.filter(isUnderWay);
    const { length } = underWay;
    if (length > 0 && length < countBefore) {
      session.timer = this.#clock.setTimer(DRAIN_TIMEOUT_MS + this.#roundTrips.farthest, () =>
        this.#awaitAnswers(group, session, length),
      );
      return;
    }
    this.#endDrain(session);
    if (length > 0) this.#repeat(group, underWay);
  }

  /** True, once: writes that were held back can go on. */
  takeDrained(): boolean {
    const before = this.#awaited.size;
    if (before === 0) return false;
    for (const session of this.#awaited) if (!session.open.some(isUnderWay)) this.#endDrain(session);
    return this.#awaited.size < before;
  }

  #endDrain(session: Session): void {
    session.timer?.cancel();
    session.timer = null;
    this.#awaited.delete(session);
  }

  forget(gone: Gone): void {
    for (const [group, { open }] of this.#sessions)
      if (open.length === 0 && gone.group(group)) this.#sessions.delete(group);
  }

  sweep(): void {
    for (const session of this.#sessions.values()) dropSettled(session);
  }
}

function dropSettled(session: Session): void {
  const { open } = session;
  while (open.length > 0 && open[open.length - 1]!.settled) open.pop();
  if (open.length === 0) {
    session.head = 0;
    return;
  }
  // Also without a leader, when nothing is stamped.
  while (open[session.head]!.settled) session.head++;
  if (session.head >= MIN_DROPPED && 2 * session.head >= open.length) {
    open.splice(0, session.head);
    session.head = 0;
  }
}

function positionOf(request: Request, { open, head }: Session): number {
  let high = open.length - 1;
  if (open[high] === request) return high;
  for (let low = head; low < high;) {
    const middle = (low + high) >>> 1;
    if (open[middle]!.number < request.number) low = middle + 1;
    else high = middle;
  }
  return high;
}
