/**
 * Deferred followers. Appends go at once only to the fastest peers that a majority needs. The other peers get
 * the accumulated entries in one append, which costs them one message and one disk write.
 *
 *   prompt ──faster peers form a majority without it──▶ deferred
 *     ▲                                                    │ after `deferralDelay`: all entries are sent
 *     └── another peer is late or gone, it serves reads, ──┘
 *         or leadership moves
 *
 * The commit rule does not change: this file only decides when an append is sent.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Leadership } from "./leadership.ts";
import type { PeerProgress } from "./progress.ts";
import { voteOutcome } from "./quorum.ts";
import type { RaftReplica } from "./replica.ts";

/** How often per `deferralDelay` the leader checks that the prompt peers still answer quickly. */
export const LOOKS = 2;
/** Timers may fire slightly early, and waiting for the next check would be too late. */
const NEARLY = 0.9;
/** A peer is not deferred for this long after it requested a read index. */
const READS_LAST_MS = 1000;

/** Whether new entries for this peer are held back until the next check. */
export function holdsBack(r: RaftReplica, lead: Leadership, progress: PeerProgress): boolean {
  // After a lone write there is nothing to batch.
  if (r.options.deferralDelay === 0 || lead.isLoneWrite) return false;
  if (progress.state !== "replicate" || progress.next > r.log.lastIndex) return false;
  lookSoon(r, lead);
  if (!progress.deferred || progress.next <= progress.dueUpTo) return false;
  progress.heldSince ??= r.now;
  return true;
}

export function lookSoon(r: RaftReplica, lead: Leadership): void {
  if (lead.deferTimerSet) return;
  lead.deferTimerSet = true;
  const delay = r.options.deferralDelay / LOOKS;
  r.setTimer("deferral", delay, delay);
}

/** Chooses the deferred followers. Returns the peers that must be sent their missing entries now. */
export function chooseDeferred(
  r: RaftReplica,
  lead: Leadership,
): readonly (readonly [NodeId, PeerProgress])[] {
  const { now, configuration } = r;
  const ranked = rankPeers(r, lead);
  const prompt = new Map<NodeId, boolean>().set(r.id, true);
  const due: (readonly [NodeId, PeerProgress])[] = [];
  for (const { id, progress } of ranked) {
    const isThere = progress.state === "replicate" && !progress.absent;
    const isWanted = lead.transfer !== null || progress.leavingUntil !== null || now < progress.readsUntil;
    progress.deferred = isThere && !isWanted && voteOutcome(configuration, prompt) === "won";
    if (isThere && !progress.deferred) prompt.set(id, true);
    const { heldSince } = progress;
    if (heldSince === null) continue;
    if (progress.deferred && now - heldSince < NEARLY * r.options.deferralDelay) lookSoon(r, lead);
    else {
      progress.heldSince = null;
      progress.dueUpTo = r.log.lastIndex;
      due.push([id, progress]);
    }
  }
  // A deferred peer may have to replace one that does not answer.
  if (r.log.lastIndex > r.commitIndex && ranked.some(({ progress }) => progress.deferred)) lookSoon(r, lead);
  return due;
}

interface Ranked {
  readonly id: NodeId;
  readonly progress: PeerProgress;
  readonly rank: number;
}

/** The quickest first. By insertion: a call of `sort` costs more than ordering so few. */
function rankPeers({ now, roundTrip }: RaftReplica, lead: Leadership): readonly Ranked[] {
  const ranked: Ranked[] = [];
  for (const [id, progress] of lead.progress) {
    const peer = { id, progress, rank: progress.answerTime.rank(now, progress.deferred, roundTrip) };
    let at = ranked.length;
    for (; at > 0 && compare(peer, ranked[at - 1]!) < 0; at--) ranked[at] = ranked[at - 1]!;
    ranked[at] = peer;
  }
  return ranked;
}

const compare = (a: Ranked, b: Ranked): number =>
  a.rank - b.rank || Number(a.progress.deferred) - Number(b.progress.deferred) || a.id - b.id;

/** The peer serves reads: it needs to be up to date. */
export function noteReads(r: RaftReplica, progress: PeerProgress): void {
  progress.readsUntil = r.now + READS_LAST_MS;
  progress.deferred = false;
}
