/**
 * Read replicas (core/replication/read-replicas.ts). The leader replicates to them although they are in no
 * configuration. The group quiesces without them, and a timer of its own then brings each reader up to date and lets
 * it quiesce too:
 *
 *   behind: heartbeats ──has all entries──▶ offers to quiesce ──answers `asleep`──▶ no more messages
 */
import type { NodeId } from "../../core/ids.ts";
import type { Leadership } from "./leadership.ts";
import { syncProgress } from "./membership.ts";
import type { PeerProgress } from "./progress.ts";
import { hasEverything, sendOffer } from "./quiescence.ts";
import type { RaftReplica } from "./replica.ts";
import { broadcastAppends, giveUpOnSilentPeer, openRound, sendHeartbeat } from "./replication.ts";

export function onReaders(r: RaftReplica, readers: readonly NodeId[]): void {
  r.readers = readers;
  if (r.lead === null) return;
  syncProgress(r, r.lead);
  broadcastAppends(r, r.lead);
}

/** Whether the peer is a connected reader that lacks entries, or would miss a leader that stays silent. */
const isAwakeReader = (r: RaftReplica, progress: PeerProgress): boolean =>
  progress.isReader &&
  !progress.absent &&
  (progress.quiescedIn < progress.wokenIn || !hasEverything(r, progress));

/** Runs at the end of each leader step. */
export function scheduleReaders(r: RaftReplica, lead: Leadership): void {
  if (!r.asleep || r.readers.length === 0 || lead.readersTimerSet) return;
  if (![...lead.progress.values()].some((progress) => isAwakeReader(r, progress))) return;
  lead.readersTimerSet = true;
  r.setTimer("readers", r.options.heartbeatInterval, r.options.heartbeatInterval);
}

export function onReadersTimer(r: RaftReplica): void {
  const { lead } = r;
  if (lead === null) return;
  lead.readersTimerSet = false;
  // An active leader's heartbeats reach the readers too.
  if (!r.asleep) return;
  // A quiesced reader ignores a repeated offer of the same round, and its answer may have been lost.
  lead.offeredIn = openRound(r, lead);
  for (const [peer, progress] of lead.progress) {
    if (!isAwakeReader(r, progress)) continue;
    giveUpOnSilentPeer(r, progress);
    if (hasEverything(r, progress)) sendOffer(r, lead, peer, progress);
    else sendHeartbeat(r, lead, peer, progress);
  }
}
