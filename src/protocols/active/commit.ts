/** When an entry is executed. Every member decides that for itself, and waits for no particular other one. */
import type { LogIndex } from "../../core/machine.ts";
import { reachedByMajority } from "./majority.ts";
import { isUniform, type Member } from "./member.ts";

/** The first member always hears what our disk has, as it repairs logs; the others when they count a majority. */
export function announceDurable(r: Member, start: LogIndex): void {
  const { present, term, commitIndex: commit } = r;
  const match = r.out.durableIndex;
  if (match < start || match <= present.announced) return;
  const { members } = r.view!;
  const listeners = present.announced < present.lastUniform ? members : members.slice(0, 1);
  present.announced = match;
  const have = { type: "have", term, round: 0, match, last: r.log.lastIndex, commit, isVoid: false } as const;
  for (const member of listeners) if (member !== r.id) r.out.sendAfterState(member, have);
}

export function advanceCommit(r: Member, start: LogIndex): void {
  const own = r.out.durableIndex;
  const before = r.commitIndex;
  if (own <= before) return;
  const { members } = r.view!;
  const majority = reachedByMajority(
    members.map((id) => (id === r.id ? own : (r.present.durable.get(id) ?? 0))),
  );
  let index = Math.max(before, Math.min(own, majority));
  if (index < start) return;
  while (index < own && !isUniform(r.log.at(index + 1))) index++;
  r.commitTo(index);
  r.applyCommitted();
  // The other members need not be told, unless they turn out to have missed it.
  for (const member of members) {
    const progress = r.peers.get(member);
    if (progress?.sentCommit === before && before >= start) progress.sentCommit = index;
  }
}
