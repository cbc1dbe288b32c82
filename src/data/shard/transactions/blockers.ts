/** Finds the prepared transactions that block other operations on their shard. */
import type { RecordReader } from "../../../core/records.ts";
import { expireAt, firstDeadline } from "../../engine/records/header.ts";
import { callsOf, type Operation } from "../../engine/log/batch.ts";
import type { ShardState } from "../../engine/state/shard-state.ts";
import { type Blocker, claimOf, NO_CLAIM } from "../../engine/transactions/holds.ts";
import type { AttemptId, Claim } from "../../engine/log/transaction-steps.ts";

export function blockerOf(
  records: RecordReader,
  shard: ShardState,
  claim: Claim,
  now: number,
): Blocker<AttemptId> | null {
  return shard.transactions.holds.blockerOf(claim) ?? dueAndHeld(records, shard, claim, now);
}

/** A held key does not expire: expiry is a write, and must not be visible before the holder has finished. */
function dueAndHeld(
  records: RecordReader,
  { transactions, keySpace, logTime }: ShardState,
  { reads }: Claim,
  now: number,
): Blocker<AttemptId> | null {
  for (const key of reads) {
    const holder = transactions.holds.holderOf(key);
    if (holder === undefined) continue;
    const header = records.get(keySpace, key);
    const deadlines = header === undefined ? [] : [expireAt(header), firstDeadline(header)];
    if (deadlines.some((at) => at !== 0 && at <= Math.max(now, logTime))) return { key, holder };
  }
  return null;
}

/**
 * The transactions that a read must wait for, because they may have been acknowledged. Once it has `waited`,
 * a single-key read ignores later transactions and so cannot starve; a multi-key read cannot, as it could see
 * what followed them.
 */
export function blockersOfRead(
  records: RecordReader,
  shard: ShardState,
  read: Operation,
  now: number,
  waited: boolean,
): readonly Blocker<AttemptId>[] {
  const claim = claimOf(read);
  if (claim === NO_CLAIM) {
    // A hand-over has already waited for the transactions of its prefix.
    if (waited || callsOf(read).every(({ spec }) => spec.ignoresHolds || spec.name.startsWith(".prefix-")))
      return [];
    return [...shard.transactions.prepared].flatMap(([holder, prepared]) =>
      prepared.claim.writes.slice(0, 1).map((key) => ({ key, holder })),
    );
  }
  const find = waited && claim.reads.length === 1 ? dueAndHeld : blockerOf;
  const blocker = find(records, shard, claim, now);
  return blocker === null ? [] : [blocker];
}
