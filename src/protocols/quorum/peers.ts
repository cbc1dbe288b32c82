/**
 * Chooses which holders are asked first. W and R are usually below N, so a write goes at once only to the
 * fastest holders that W needs. The others are deferred and get the accumulated writes together, which costs
 * them one message and one disk write. A read asks as many holders as it needs, preferring up-to-date ones.
 *
 * ```
 *   prompt ──another answers in half its time, or it is late──▶ deferred
 *     ▲                                                           │ within `deferralDelay`: all is sent
 *     └── another is late or gone, or it compares its data ───────┘
 * ```
 *
 * The rules for W and R do not change: this file only decides when a holder is asked.
 */
import { AnswerTime } from "../../core/algorithms/answer-time.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";

/** An answer is late after this multiple of the usual time, clamped to the bounds below. */
const LATE = 4;
const SOONEST_MS = 2;
const LATEST_MS = 10;
/** A far peer gets this multiple of its round trip on top. */
const FAR_LATE = 1.1;
/**
 * A peer that compares its data with ours is not deferred for this long, so that it does not find held-back
 * writes missing.
 */
const COMPARES_MS = 1000;

/** The kind of request: a write or a read. */
export type Question = "store" | "examine";

interface Peer {
  readonly store: AnswerTime;
  readonly examine: AnswerTime;
  /** The kinds of request that had to go to others instead; cleared when the peer answers. */
  readonly late: Set<Question>;
  isDeferred: boolean;
  /** Until this time the peer may lack writes that were held back. */
  lacksUntil: Millis;
  comparesUntil: Millis;
}

export interface PeersHost {
  readonly id: NodeId;
  readonly now: Millis;
  readonly roundTrip: Millis;
  readonly holders: readonly NodeId[];
  isReachable(peer: NodeId): boolean;
}

export class QuorumPeers {
  readonly #host: PeersHost;
  readonly #deferralDelay: Millis;
  readonly #peers = new Map<NodeId, Peer>();
  /** For writes, the quickest first. */
  #order: readonly NodeId[] = [];

  constructor(host: PeersHost, deferralDelay: Millis) {
    this.#host = host;
    this.#deferralDelay = deferralDelay;
  }

  /** The other holders that the transport can reach, starting after this node so that the load is spread. */
  reachable(): readonly NodeId[] {
    const { id, holders } = this.#host;
    const next = holders.indexOf(id) + 1;
    return [...holders.slice(next), ...holders.slice(0, next)].filter(
      (peer) => peer !== id && this.#host.isReachable(peer),
    );
  }

  /**
   * Ranks the peers by speed. Call only while nothing is held back, so that each holder gets writes in order.
   */
  rank(): void {
    const { now, holders, roundTrip } = this.#host;
    for (const id of this.#peers.keys()) if (!holders.includes(id)) this.#peers.delete(id);
    this.#order = this.#sorted(({ late, isDeferred, store }) => [
      late.has("store"),
      store.rank(now, isDeferred, roundTrip),
    ]);
  }

  /** The holders that can be deferred for a write that `needed` others must acknowledge. */
  deferred(needed: number): readonly NodeId[] {
    if (this.#deferralDelay === 0) return [];
    const { now } = this.#host;
    return this.#order.filter((id, at) => {
      const peer = this.#of(id);
      peer.isDeferred = at >= needed;
      if (!peer.isDeferred || now < peer.comparesUntil) return false;
      peer.lacksUntil = now + 2 * this.#deferralDelay;
      return true;
    });
  }

  /** The holders to ask for a read, best first. */
  readers(): readonly NodeId[] {
    const { now } = this.#host;
    return this.#sorted(({ late, lacksUntil, examine }) => [
      late.has("examine") || now < lacksUntil,
      examine.mean,
    ]);
  }

  /** The time after which an answer from these peers counts as late. */
  lateAfter(what: Question, asked: Iterable<NodeId>): Millis {
    let usual = 0;
    for (const id of asked) usual = Math.max(usual, this.#of(id)[what].mean);
    const travel = FAR_LATE * Math.min(usual, this.#host.roundTrip);
    return travel + Math.min(Math.max(LATE * usual, SOONEST_MS), LATEST_MS);
  }

  asked(what: Question, id: NodeId): void {
    const { now } = this.#host;
    this.#of(id)[what].asked(now, now);
  }

  /** Records the answer to a request sent at `sentAt`. */
  answered(what: Question, id: NodeId, sentAt: Millis): void {
    const peer = this.#of(id);
    peer.late.delete(what);
    peer[what].answered(this.#host.now, sentAt);
  }

  /** Records that the peer is late and others are asked instead. */
  late(what: Question, id: NodeId): void {
    this.#of(id).late.add(what);
  }

  /** Records that the peer will not answer. */
  lost(what: Question, id: NodeId): void {
    this.#of(id)[what].forget();
  }

  compares(id: NodeId): void {
    this.#of(id).comparesUntil = this.#host.now + COMPARES_MS;
  }

  #sorted(rank: (peer: Peer) => readonly [isLast: boolean, time: Millis]): readonly NodeId[] {
    const ranked = this.reachable().map((id) => ({ id, rank: rank(this.#of(id)) }));
    ranked.sort(({ rank: a }, { rank: b }) => Number(a[0]) - Number(b[0]) || a[1] - b[1]);
    return ranked.map(({ id }) => id);
  }

  #of(id: NodeId): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      const times = { store: new AnswerTime(), examine: new AnswerTime() };
      peer = { ...times, late: new Set(), isDeferred: false, lacksUntil: 0, comparesUntil: 0 };
      this.#peers.set(id, peer);
    }
    return peer;
  }
}
