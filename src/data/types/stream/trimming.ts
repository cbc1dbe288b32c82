/** Removes the oldest entries, for XADD and XTRIM. */
import { endsPiece, expectWork, type Work } from "../../engine/work.ts";
import { BLOCK_ENTRIES, wholeBlocks, wholeEvenBlocks } from "./blocks.ts";
import { groupsOf } from "./group.ts";
import { decodeId, type Id } from "./ids.ts";
import { type Policy, settleReferences } from "./references.ts";
import type { Stream } from "./stream.ts";
import { countBefore } from "./walks.ts";

const DEFAULT_LIMIT = 10_000;

export interface Trimming {
  keep: { readonly length: number } | { readonly from: Id } | null;
  roughly: boolean;
  limit: number | null;
  policy: Policy | null;
}

/** Returns how many entries it removed. */
export function* trimStream(stream: Stream, { keep, roughly, limit, policy }: Trimming): Work<number> {
  if (keep === null) return 0;
  const { entries } = stream;
  const surplus = "from" in keep ? countBefore(entries, keep.from) : Math.max(0, entries.size - keep.length);
  if (surplus === 0) return 0;
  const most = (roughly && (limit ?? DEFAULT_LIMIT)) || Infinity;
  let count = Math.min(surplus, most);
  let next: Stream["firstBlock"] = null;
  if (policy === "acked" || policy === "delref") {
    // Like Redis, a length may be reached by entries from the rest of the block, if older ones must stay.
    const reach = "from" in keep ? surplus : Math.min(entries.size, surplus + BLOCK_ENTRIES - 1);
    count = yield* removeSettled(stream, policy, count, reach);
  } else {
    if (roughly && stream.command.upgraded) [count, next] = yield* wholeBlocks(stream, count);
    else if (roughly) count = wholeEvenBlocks(stream, count, most);
    yield* entries.removeInPieces(0, count);
  }
  // A trim that removes nothing must not count as a change.
  if (stream.draft.changed && (next !== null || (count > 0 && stream.firstBlock !== null))) {
    stream.firstBlock = next;
    stream.storeSummary();
  }
  return count;
}

/** Removes up to `most` of the first `reach` entries, as far as the policy lets them go. */
function* removeSettled(stream: Stream, policy: Policy, most: number, reach: number): Work<number> {
  const { entries } = stream;
  const groups = yield* groupsOf(stream);
  expectWork(most * groups.length);
  const readByAll = groups.reduce((least, { lastId }) => (lastId < least ? lastId : least), stream.lastId);
  const end = policy === "acked" ? Math.min(reach, countBefore(entries, readByAll + 1n)) : reach;
  let removed = 0;
  for (let seen = 0; seen < end && removed < most;) {
    const rank = seen - removed;
    if (yield* settleReferences(groups, policy, decodeId(entries.at(rank).key()))) {
      entries.removeAt(rank);
      removed++;
    }
    if (endsPiece(++seen)) yield;
  }
  return removed;
}
