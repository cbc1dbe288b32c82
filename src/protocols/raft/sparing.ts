/**
 * A majority is two of three. Appends go at once to as many peers as a majority needs, the quickest ones; the others are spared, and get
 * what has gathered in one append, which costs them one message and one write to their disk.
 *
 *   prompt ──others make a majority without it, and answer sooner──▶ spared
 *     ▲                                                                │ `spareDelay` has passed: everything so far is sent
 *     └── another one is late or gone, reads are served there, ────────┘
 *         leadership moves
 *
 * What is committed, and who proves what, stays as it is: only the time at which an append leaves is decided here.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Leadership } from "./leadership.ts";
import type { Progress } from "./progress.ts";
import { voteOutcome } from "./quorum.ts";
import type { Replica } from "./replica.ts";

/** How often in each `spareDelay` it is looked whether those who get appends at once still answer soon. */
const LOOKS = 2;
/** Timers may fire a little early: another look would be too late. */
const NEARLY = 0.9;
/** A peer that has asked for the index of a read is not spared for so long. */
const READS_LAST_MS = 1000;

/** True: the peer gets what is new with the next look at it. */
export function holdsBack(r: Replica, lead: Leadership, progress: Progress): boolean {
  // Behind a lone write nothing would gather.
  if (r.options.spareDelay === 0 || lead.isLoneWrite) return false;
  if (progress.state !== "replicate" || progress.next > r.log.lastIndex) return false;
  lookSoon(r, lead);
  if (!progress.spared || progress.next <= progress.dueUpTo) return false;
  progress.heldSince ??= r.now;
  return true;
}

function lookSoon(r: Replica, lead: Leadership): void {
  if (lead.spareTimerSet) return;
  lead.spareTimerSet = true;
  const delay = r.options.spareDelay / LOOKS;
  r.setTimer("spare", delay, delay);
}

/** Decides anew who is spared. Returns those who are to get what they lack now. */
export function chooseSpared(r: Replica, lead: Leadership): readonly (readonly [NodeId, Progress])[] {
  const { now, configuration } = r;
  const ranked = rankPeers(lead, now);
  const prompt = new Map<NodeId, boolean>().set(r.id, true);
  const due: (readonly [NodeId, Progress])[] = [];
  for (const { id, progress } of ranked) {
    const isThere = progress.state === "replicate" && !progress.absent;
    const isWanted = lead.transfer !== null || progress.leavingUntil !== null || now < progress.readsUntil;
    progress.spared = isThere && !isWanted && voteOutcome(configuration, prompt) === "won";
    if (isThere && !progress.spared) prompt.set(id, true);
    const { heldSince } = progress;
    if (heldSince === null) continue;
    if (progress.spared && now - heldSince < NEARLY * r.options.spareDelay) lookSoon(r, lead);
    else {
      progress.heldSince = null;
      progress.dueUpTo = r.log.lastIndex;
      due.push([id, progress]);
    }
  }
  // Somebody may have to stand in for one that does not answer.
  if (r.log.lastIndex > r.commitIndex && ranked.some(({ progress }) => progress.spared)) lookSoon(r, lead);
  return due;
}

interface Ranked {
  readonly id: NodeId;
  readonly progress: Progress;
  readonly rank: number;
}

/** The quickest first. By insertion: a call of `sort` costs more than ordering so few. */
function rankPeers(lead: Leadership, now: Millis): readonly Ranked[] {
  const ranked: Ranked[] = [];
  for (const [id, progress] of lead.progress) {
    const peer = { id, progress, rank: progress.answerTime.rank(now, progress.spared) };
    let at = ranked.length;
    for (; at > 0 && compare(peer, ranked[at - 1]!) < 0; at--) ranked[at] = ranked[at - 1]!;
    ranked[at] = peer;
  }
  return ranked;
}

const compare = (a: Ranked, b: Ranked): number =>
  a.rank - b.rank || Number(a.progress.spared) - Number(b.progress.spared) || a.id - b.id;

/** The peer serves reads: it needs to be up to date. */
export function noteReads(r: Replica, progress: Progress): void {
  progress.readsUntil = r.now + READS_LAST_MS;
  progress.spared = false;
}
