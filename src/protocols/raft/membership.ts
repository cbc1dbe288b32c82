/**
 * Membership (section 6 of the paper): a change of the voters goes through a joint configuration, a change of
 * the learners alone is one entry. A configuration is in force as soon as it is in the log.
 *
 *   C_old ──append──▶ C_old,new ──committed by both majorities──▶ append C_new ──committed──▶ done
 */
import type { NodeId, RequestId } from "../../core/ids.ts";
import { abandonSnapshot } from "../ordered/snapshot-sender.ts";
import { configuration, isJoint, members, sameIds } from "./configuration.ts";
import type { Configuration } from "./configuration.ts";
import type { Leadership } from "./leadership.ts";
import { membersProblem } from "../ordered/members.ts";
import { PeerProgress } from "./progress.ts";
import { broadcastAppends } from "./replication.ts";
import { newVotersHavePromised } from "./promises.ts";
import type { RaftReplica } from "./replica.ts";

export function requestChange(
  r: RaftReplica,
  id: RequestId,
  voters: readonly NodeId[],
  learners: readonly NodeId[],
): void {
  const { lead } = r;
  if (lead === null || lead.transfer !== null) {
    r.reply(id, { ok: false, error: "not-leader", leader: lead === null ? r.leader : null });
    return;
  }
  const wanted = configuration(voters, learners);
  if (voters.length === 0 || membersProblem(wanted) !== null) {
    r.reply(id, { ok: false, error: "bad-request" });
    return;
  }
  // Before the first commit of the own term, an unfinished change of an earlier one may be in the log
  // (thesis, 4.1).
  const now = r.configuration;
  if (!r.ready || isJoint(now) || r.configurations.latestIndex > r.commitIndex) {
    r.reply(id, { ok: false, error: "config-change-pending" });
    return;
  }
  const sameVoters = sameIds(wanted.voters, now.voters);
  if (sameVoters && sameIds(wanted.learners, now.learners)) {
    r.reply(id, { ok: true, configuration: now });
    return;
  }
  const next = sameVoters ? wanted : configuration(voters, learners, now.voters);
  r.changes.push({ id, index: r.log.lastIndex + 1, term: r.term, joint: false });
  appendConfiguration(r, lead, next);
}

/** Appends C_new once the joint configuration is committed. */
export function leaveJoint(r: RaftReplica, lead: Leadership): void {
  if (!r.ready || !isJoint(r.configuration) || r.configurations.latestIndex > r.commitIndex) return;
  if (!newVotersHavePromised(r, lead)) return;
  appendConfiguration(r, lead, configuration(r.configuration.voters, r.configuration.learners));
}

function appendConfiguration(r: RaftReplica, lead: Leadership, next: Configuration): void {
  r.append([{ kind: "configuration", term: r.term, configuration: next }]);
  syncProgress(r, lead);
  broadcastAppends(r, lead);
}

/**
 * Matches the progress map to the configuration and the readers. Removed members stay until they can learn of
 * their removal: see `dropLeavers`.
 */
export function syncProgress(r: RaftReplica, lead: Leadership): void {
  const all = new Set([...members(r.configuration), ...r.readers]);
  all.delete(r.id);
  for (const id of all) {
    const progress = lead.progress.get(id);
    const returns = progress !== undefined && progress.leavingUntil !== null;
    // A removed peer may have deleted its log by now.
    if (returns) abandonSnapshot(progress);
    if (progress === undefined || returns)
      lead.progress.set(id, new PeerProgress(r.log.lastIndex + 1, r.now));
  }
  for (const [id, progress] of lead.progress) {
    if (all.has(id)) {
      const isReader = r.isReader(id);
      // A reader may have lost its log since it last answered, so it has to confirm it again (N3).
      if (progress.isReader && !isReader) progress.match = 0;
      // For the same reason, what it promised as a voter does not count if it gets its vote back.
      if (isReader) progress.promisedUntil = Number.NEGATIVE_INFINITY;
      progress.isReader = isReader;
    } else if (progress.isReader) {
      abandonSnapshot(progress);
      lead.progress.delete(id);
    } else progress.leavingUntil ??= Number.POSITIVE_INFINITY;
  }
}

/**
 * A removed peer is served until it has the entry that removes it and was told of its commit, or for one
 * election timeout after that commit. It may miss the news: then it can only ask for pre-votes, which nobody
 * gives it.
 */
export function dropLeavers(r: RaftReplica, lead: Leadership, tick: boolean): void {
  const removedAt = r.configurations.latestIndex;
  if (removedAt > r.commitIndex) return;
  for (const [id, progress] of lead.progress) {
    if (progress.leavingUntil === null) continue;
    if (tick && progress.leavingUntil === Number.POSITIVE_INFINITY) {
      progress.leavingUntil = r.now + r.options.electionTimeoutMax + 2 * r.roundTrip;
    }
    const told = progress.match >= removedAt && progress.sentCommit >= removedAt;
    if (!told && r.now < progress.leavingUntil) continue;
    abandonSnapshot(progress);
    lead.progress.delete(id);
  }
}
