/** The primary role: starting a term, proposals, advancing the commit index, and admitting learners. */
import { invariant } from "../../core/assert.ts";
import type { RequestId } from "../../core/ids.ts";
import type { Ack, LogIndex } from "../../core/replication/machine.ts";
import { majorityIn } from "../../core/replication/views.ts";
import { feedAll, setReceivers } from "../log-shipping/feeding.ts";
import { nonMembersOf } from "../log-shipping/readers.ts";
import { type PrimaryBackupReplica, PrimaryState } from "./replica.ts";
import { RequiredAcks, type Durable } from "./required-acks.ts";

export function becomePrimary(r: PrimaryBackupReplica): void {
  invariant(!r.needsSnapshot, "a replica without state cannot lead");
  r.takeover = null;
  r.leader = r.id;
  // A continuing primary keeps the acknowledgement levels of its entries.
  const primaryState = new PrimaryState(
    r.log.lastIndex + 1,
    r.primaryState?.asked ?? new RequiredAcks(),
    r.primaryState?.inherited ?? r.log.lastIndex,
  );
  r.primaryState = primaryState;
  r.append([{ kind: "noop", term: r.term }]);
  // Unless the keyspace's level is `majority`, the next view may keep any single member (V4), so the term's
  // first entry must reach all.
  primaryState.asked.add(r.log.lastIndex, r.ack === "majority" ? "majority" : "all");
  r.replicationDelay.begin(r.log.lastIndex);
  feedAll(r);
}

/** Sends our term history to all peers again. Snapshot transfers in progress continue. */
export function replicateToAll(r: PrimaryBackupReplica): void {
  setReceivers(
    r,
    [...r.view!.members, ...nonMembersOf(r)].filter((peer) => peer !== r.id),
  );
}

export function propose(r: PrimaryBackupReplica, id: RequestId, command: Uint8Array, ack: Ack): void {
  const { primaryState } = r;
  if (primaryState === null) {
    r.reply(id, { ok: false, error: "not-leader", leader: r.leader });
    return;
  }
  if (!r.appendProposal(id, command)) return;
  primaryState.asked.add(r.log.lastIndex, ack);
  // The others write in parallel with our own disk: nothing here waits for it.
  feedAll(r);
}

/**
 * Commits the longest prefix whose entries have their required acknowledgements. The local disk and nearly
 * caught-up learners are always required.
 */
export function advanceCommit(r: PrimaryBackupReplica, primaryState: PrimaryState): void {
  if (!r.view!.established || r.commitIndex === r.log.lastIndex) return;
  let index = primaryState.asked.satisfied(durableAt(r));
  for (const learner of primaryState.counted) index = Math.min(index, r.peers.get(learner)!.match);
  if (index < primaryState.start || index <= r.commitIndex) return;
  primaryState.asked.committed(index);
  r.commitTo(index);
  r.applyCommitted();
}

function durableAt(r: PrimaryBackupReplica): Durable {
  const { members } = r.view!;
  const primary = r.out.durableIndex;
  const matches = members.map((id) => (id === r.id ? primary : r.peers.get(id)!.match));
  matches.sort((a, b) => b - a);
  const majority = Math.min(primary, matches[majorityIn(r.view!) - 1]!);
  return { primary, majority, all: matches[matches.length - 1]! };
}

/** The highest index that another member has durably. */
export const copiedUpTo = (r: PrimaryBackupReplica): LogIndex =>
  r.view!.members.reduce((most, id) => Math.max(most, r.peers.get(id)?.match ?? 0), 0);

/**
 * Whether all members have everything acknowledged in earlier views (V3). During a takeover the commit index
 * is unknown, so they need the whole log.
 */
export function isSynchronised(r: PrimaryBackupReplica): boolean {
  if (r.takeover?.shares !== true && r.primaryState === null) return false;
  return (
    durableAt(r).all >=
    (r.primaryState === null ? r.log.lastIndex : Math.max(r.commitIndex, r.primaryState.inherited))
  );
}
