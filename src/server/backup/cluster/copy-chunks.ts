/** The copy of a shard: all records that a journal would note, as changes of an empty shard. */
import type { LoadedRange } from "../../../core/records.ts";
import { OFFER_RECORDS } from "../../../data/commands/pops/offers.ts";
import { elementSpace, isCollection } from "../../../data/engine/records/header.ts";
import { stagedSpaces } from "../../../data/engine/state/ahead.ts";
import type { ShardState } from "../../../data/engine/state/shard-state.ts";
import { ITEMS } from "../../../data/merging/items.ts";
import { stagedSpace, STAGES } from "../../../data/shard/backup/commands.ts";
import { type Change, encodeChanges } from "../changes.ts";
import { offerRecords } from "./returned-offers.ts";
import { type Chunks, COLLECTIONS_AT_ONCE, firstPages, pages, type Ranges } from "./snapshot-chunks.ts";

/** Each chunk takes a request of the backup command. */
const ENOUGH_BYTES = 192 * 1024;

type Batches = AsyncGenerator<readonly Change[]>;

async function* spaceOf(ranges: Ranges, space: string, first?: LoadedRange): Batches {
  for await (const records of pages(ranges, space, first))
    yield records.map(({ id, value }) => [space, id, value]);
}

async function* orderedRecords(ranges: Ranges, { keySpace, ownership }: ShardState): Batches {
  for await (const headers of pages(ranges, keySpace)) {
    yield headers.map(({ id, value }) => [keySpace, id, value]);
    for (const collections = headers.filter(({ value }) => isCollection(value)); collections.length > 0;) {
      const some = collections.splice(0, COLLECTIONS_AT_ONCE);
      for (const [at, first] of (await firstPages(ranges, some)).entries())
        yield* spaceOf(ranges, elementSpace(some[at]!.value), first);
    }
  }
  for await (const stages of pages(ranges, STAGES))
    for (const { value } of stages) yield* spaceOf(ranges, stagedSpace(value));
  for (const space of stagedSpaces(ownership?.staging)) yield* spaceOf(ranges, space);
  yield (await offerRecords(ranges)).map(({ id, value }) => [OFFER_RECORDS.space, id, value]);
}

/** `state`: null if the replicas merge. */
export async function* copyChunks(ranges: Ranges, id: number, state: ShardState | null): Chunks {
  const waiting: Change[] = [];
  let bytes = 0;
  for await (const batch of state === null ? spaceOf(ranges, ITEMS) : orderedRecords(ranges, state)) {
    for (const change of batch) {
      waiting.push(change);
      bytes += change[0].length + change[1].length + change[2]!.length;
    }
    if (bytes < ENOUGH_BYTES) continue;
    yield* encodeChanges(id, waiting.splice(0));
    bytes = 0;
  }
  yield* encodeChanges(id, waiting);
}
