/** What prepared transactions keep other operations of their shard from. */
import type { RecordReader } from "../../../core/records.ts";
import type { Operation } from "../batch.ts";
import { expireAt } from "../../engine/header.ts";
import type { ShardState } from "../../engine/shard-state.ts";
import { claimOf, NO_CLAIM, type Obstacle } from "./holds.ts";
import type { AttemptId, Claim } from "./steps.ts";

export function obstacleTo(
  records: RecordReader,
  shard: ShardState,
  claim: Claim,
  now: number,
): Obstacle<AttemptId> | null {
  return shard.transactions.holds.obstacleTo(claim) ?? dueAndHeld(records, shard, claim, now);
}

/** Time stands still for a held key: its expiry is a write, and nobody may see it before the holder has ended. */
function dueAndHeld(
  records: RecordReader,
  { transactions, keySpace, logTime }: ShardState,
  { reads }: Claim,
  now: number,
): Obstacle<AttemptId> | null {
  for (const key of reads) {
    const holder = transactions.holds.holderOf(key);
    if (holder === undefined) continue;
    const header = records.get(keySpace, key);
    const expiry = header === undefined ? 0 : expireAt(header);
    if (expiry !== 0 && expiry <= Math.max(now, logTime)) return { key, holder };
  }
  return null;
}

/**
 * The transactions that a read has to wait for, as they may have been acknowledged. Once it `waited`, those that came later do not matter to
 * a read of one key, which so cannot starve; a read of several keys could see what followed them.
 */
export function obstaclesToRead(
  records: RecordReader,
  shard: ShardState,
  read: Operation,
  now: number,
  waited: boolean,
): readonly Obstacle<AttemptId>[] {
  const claim = claimOf(read);
  if (claim === NO_CLAIM) {
    // The listing of prepared parts must not wait for them to end. A hand-over has waited for those of its prefix.
    const name = read.kind === "command" ? read.spec.name : "";
    if (waited || name === ".prepared" || name.startsWith(".prefix-")) return [];
    return [...shard.transactions.prepared].flatMap(
      ([
        holder,
        {
          claim: { writes },
        },
      ]) => (writes.length === 0 ? [] : [{ key: writes[0]!, holder }]),
    );
  }
  const find = waited && claim.reads.length === 1 ? dueAndHeld : obstacleTo;
  const obstacle = find(records, shard, claim, now);
  return obstacle === null ? [] : [obstacle];
}
