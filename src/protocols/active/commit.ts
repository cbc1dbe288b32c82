/** Decides when an entry is executed. Each member decides for itself and waits for no particular peer. */
import type { LogIndex } from "../../core/replication/machine.ts";
import { majorityIn } from "../../core/replication/views.ts";
import { reachedByMajority } from "./majority.ts";
import { isUniform, type ActiveReplica } from "./replica.ts";

/**
 * Announces log progress: always to the first member, which repairs logs, and to the others when they need it
 * to count a majority.
 */
export function announceProgress(r: ActiveReplica, start: LogIndex): void {
  const { present, term, options, commitIndex: commit } = r;
  const match = r.out.durableIndex;
  const last = r.log.lastIndex;
  const hasSynced = match > present.announced.match;
  const hasLogged = options.answer === "first" && last > present.announced.last;
  if (match < start || !(hasSynced || hasLogged)) return;
  const { members } = r.view!;
  // Each member knows its own log and the sequencer's, which are a majority of three.
  const isImplied = options.order === "sequencer" && (majorityIn(r.view!) <= 2 || r.primaryState !== null);
  const isForAll = (hasSynced && present.announced.match < present.lastUniform) || (hasLogged && !isImplied);
  const have = { type: "have", term, round: 0, match, last, commit, needsSnapshot: false } as const;
  present.announced = have;
  for (const member of isForAll ? members : members.slice(0, 1))
    if (member !== r.id) r.out.sendAfterState(member, have);
}

/**
 * The index that a majority has logged, durably or not. Every later view includes one of these members, so
 * only a crash can lose the entries, not a partition or overload.
 */
function loggedByMajority(r: ActiveReplica): LogIndex {
  const { members } = r.view!;
  const sequencer = r.options.order === "sequencer" ? members[0] : null;
  return reachedByMajority(
    members.map((id) =>
      id === r.id || id === sequencer ? r.log.lastIndex : (r.present.logged.get(id) ?? 0),
    ),
    majorityIn(r.view!),
  );
}

export function advanceCommit(r: ActiveReplica, start: LogIndex): void {
  const own = r.out.durableIndex;
  const before = r.commitIndex;
  if (own <= before) return;
  const { members } = r.view!;
  const majority = reachedByMajority(
    members.map((id) => (id === r.id ? own : (r.present.durable.get(id) ?? 0))),
    majorityIn(r.view!),
  );
  let index = Math.max(before, Math.min(own, majority));
  if (index < start) return;
  const spread = Math.min(own, loggedByMajority(r));
  while (index < spread && !isUniform(r.log.at(index + 1))) index++;
  r.commitTo(index);
  r.applyCommitted();
  // The other members need not be told, unless they turn out to have missed it.
  for (const member of members) {
    const progress = r.peers.get(member);
    if (progress?.sentCommit === before && before >= start) progress.sentCommit = index;
  }
}
