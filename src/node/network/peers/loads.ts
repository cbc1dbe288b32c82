/**
 * Tracks which nodes are much busier than this one. A node whose event loop has lagged for a while reports
 * that once a second, and is given no further leaderships; a node that keeps up sends nothing. Likewise
 * for saturation: a node whose event loop keeps up but has no time to spare spreads its leaderships.
 */
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { deleteWhere, type Gone } from "../../../core/gone.ts";

/** The event-loop lag from which a node reports. A single GC or disk pause is not overload. */
export const LATE_MS = 100;
const REPORTS_OF_OVERLOAD = 3;
/**
 * A busy node lags this many times more than this one: on a shared busy machine, none is worse than the
 * others.
 */
const FAR_ABOVE = 4;
/** A node that has not reported for this long no longer counts as lagging. */
const FORGOTTEN_MS = 2500;

/**
 * Caps the lag of a first report: the node may have been stopped or suspended for a minute, and be fine now.
 */
const MAX_STALL_LAG_MS = 250;

/** The share of its time from which a node is the limit. */
export const SATURATED_SHARE = 0.85;
/**
 * Saturation ends when the node could do the work of all replicas within this share. Spreading divides reads among
 * them, which must not look like less load.
 */
const RELAXED_SHARE = 0.75;
const SECONDS_TO_RELAX = 30;

interface Heard {
  readonly at: Millis;
  /** The latest consecutive reports, up to `REPORTS_OF_OVERLOAD`. */
  readonly lags: readonly Millis[];
}

export class Loads {
  readonly #heard = new Map<NodeId, Heard>();
  readonly #lag: () => Millis;
  /** As `Heard.lags`, for this node. */
  #lags: readonly Millis[] = [];
  #isSaturated = false;
  /** The number of consecutive seconds that contradict `#isSaturated`. */
  #contrarySeconds = 0;
  readonly #saturatedAt = new Map<NodeId, Millis>();

  /** `lag`: how late the event loop of this node runs. */
  constructor(lag: () => Millis) {
    this.#lag = lag;
  }

  /**
   * The lag to report to other nodes once a second, or null. A node with a full disk reports lag too, since
   * it should not lead either.
   */
  report(isFull = false): Millis | null {
    const lag = this.#lateness();
    this.#lags = lag > 0 ? withLatest(this.#lags, lag) : [];
    if (lag > 0) return lag;
    return isFull ? LATE_MS : null;
  }

  onReport(now: Millis, from: NodeId, lag: Millis): void {
    this.#heard.set(from, { at: now, lags: withLatest(this.#current(now, from)?.lags ?? [], lag) });
  }

  /**
   * Called once a second with this node's busy share, and the most replicas among which it can spread leaderships.
   * Returns whether to report saturation.
   */
  reportSaturation(share: number, replicas: number): boolean {
    const isContrary = this.#isSaturated ? share * replicas < RELAXED_SHARE : share >= SATURATED_SHARE;
    this.#contrarySeconds = isContrary ? this.#contrarySeconds + 1 : 0;
    if (this.#contrarySeconds >= (this.#isSaturated ? SECONDS_TO_RELAX : REPORTS_OF_OVERLOAD)) {
      this.#isSaturated = !this.#isSaturated;
      this.#contrarySeconds = 0;
    }
    return this.#isSaturated;
  }

  onSaturated(now: Millis, from: NodeId): void {
    this.#saturatedAt.set(from, now);
  }

  /** `node` null: this one. */
  isSaturated(now: Millis, node: NodeId | null): boolean {
    return node === null
      ? this.#isSaturated
      : now - (this.#saturatedAt.get(node) ?? -Infinity) <= FORGOTTEN_MS;
  }

  isBusy(now: Millis, node: NodeId): boolean {
    const lags = this.#current(now, node)?.lags ?? [];
    return lags.length >= REPORTS_OF_OVERLOAD && lags.at(-1)! >= FAR_ABOVE * this.#lag();
  }

  /** The extra delay of each election step: the worst lag known, of this node or another. */
  lateness(now: Millis): Millis {
    let latest = counted(this.#lateness(), this.#lags);
    for (const { at, lags } of this.#heard.values())
      if (now - at <= FORGOTTEN_MS) latest = Math.max(latest, counted(lags.at(-1)!, lags));
    return latest;
  }

  /** The worst lag that has lasted for seconds at a node that `counts` (null: this one); 0 if none has. */
  lastingLag(now: Millis, counts: (node: NodeId | null) => boolean): Millis {
    const own = this.#lateness() > 0 ? lasting(this.#lags) : 0;
    let worst = own > 0 && counts(null) ? own : 0;
    for (const [node, { at, lags }] of this.#heard)
      // A node with a full disk reports exactly `LATE_MS`, although it is not late.
      if (now - at <= FORGOTTEN_MS && lasting(lags) > LATE_MS && counts(node))
        worst = Math.max(worst, lasting(lags));
    return worst;
  }

  #lateness(): Millis {
    const lag = Math.round(this.#lag());
    return lag >= LATE_MS ? lag : 0;
  }

  forget(gone: Gone): void {
    deleteWhere(gone.node, this.#heard, this.#saturatedAt);
  }

  #current(now: Millis, node: NodeId): Heard | null {
    const heard = this.#heard.get(node);
    return heard === undefined || now - heard.at > FORGOTTEN_MS ? null : heard;
  }
}

const withLatest = (lags: readonly Millis[], lag: Millis): readonly Millis[] =>
  [...lags, lag].slice(-REPORTS_OF_OVERLOAD);

/** The median, so that one stall does not count. */
const lasting = (lags: readonly Millis[]): Millis =>
  lags.length < REPORTS_OF_OVERLOAD ? 0 : lags.toSorted((a, b) => a - b)[1]!;

const counted = (lag: Millis, lags: readonly Millis[]): Millis =>
  lags.length < REPORTS_OF_OVERLOAD ? Math.min(lag, MAX_STALL_LAG_MS) : lag;
