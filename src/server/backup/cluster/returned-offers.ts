/**
 * Elements that a shard has popped for waiters have reached no client until they are collected
 * (src/data/commands/pops/SPEC.md). So a backup reads its snapshot as if they had returned to their keys.
 */
import type { LoadedRecord, RecordReader } from "../../../core/records.ts";
import { OperationContext } from "../../../data/commands/operation-context.ts";
import { OFFER_RECORDS, Offers } from "../../../data/commands/pops/offers.ts";
import { returnOffer } from "../../../data/commands/pops/pop.ts";
import type { ShardState } from "../../../data/engine/state/shard-state.ts";
import { TrialRecords } from "../../../data/engine/transactions/trial-records.ts";
import { atOnce } from "../../../data/engine/work.ts";
import { commandNamed } from "../../../data/shard/command-table.ts";
import type { Change } from "../changes.ts";
import { page, pages, type Ranges } from "./snapshot-chunks.ts";

class NotFetched extends Error {
  readonly space: string;
  readonly id: string;

  constructor(space: string, id: string) {
    super("a record has not been fetched from the snapshot");
    this.space = space;
    this.id = id;
  }
}

/** Lets commands, which read synchronously, read a snapshot. */
class FetchedRecords implements RecordReader {
  readonly #ranges: Ranges;
  /** By space and id. No space's name is a prefix of another. */
  readonly #values = new Map<string, Uint8Array | undefined>();

  constructor(ranges: Ranges) {
    this.#ranges = ranges;
  }

  get(space: string, id: string): Uint8Array | undefined {
    if (!this.#values.has(space + id)) throw new NotFetched(space, id);
    return this.#values.get(space + id);
  }

  firstByte(space: string, id: string): number {
    const value = this.get(space, id);
    return value === undefined ? -1 : (value[0] ?? 0);
  }

  add(space: string, id: string, value: Uint8Array | undefined): void {
    this.#values.set(space + id, value);
  }

  /** Repeats `work` until it finds all the records that it reads. */
  async serve<T>(work: () => T): Promise<T> {
    for (;;) {
      try {
        return work();
      } catch (error) {
        if (!(error instanceof NotFetched)) throw error;
        const [first] = (await page(this.#ranges, error.space, error.id, 1)).entries;
        this.add(error.space, error.id, first?.id === error.id ? first.value : undefined);
      }
    }
  }
}

export async function offerRecords(ranges: Ranges): Promise<LoadedRecord[]> {
  const { space, prefix } = OFFER_RECORDS;
  const found: LoadedRecord[] = [];
  for await (const records of pages(ranges, space, await page(ranges, space, prefix))) {
    const own = records.filter(({ id }) => id.startsWith(prefix));
    found.push(...own);
    if (own.length < records.length) break;
  }
  return found;
}

/** Returns the offers on an overlay. The same snapshot always gives the same overlay. */
async function returnOffers(ranges: Ranges, state: ShardState, stored: readonly LoadedRecord[]) {
  const fetched = new FetchedRecords(ranges);
  for (const { id, value } of stored) fetched.add(OFFER_RECORDS.space, id, value);
  const overlay = new TrialRecords(fetched);
  const conditions = { time: state.logTime, seed: 0, maxValueBytes: Infinity };
  const offers = await fetched.serve(() => new Offers(fetched).lastFirst());
  for (const [at, offer] of offers.entries())
    await fetched.serve(() => {
      const trial = new TrialRecords(overlay);
      const context = new OperationContext(state.scratch(), () => undefined);
      context.beginUnder(conditions, state.version + 1 + at);
      atOnce(returnOffer(offer, commandNamed, trial, context));
      Array.from(trial.writeTo(overlay));
    });
  return { fetched, overlay };
}

/** The snapshot with all offered elements in their keys. */
export async function withOffersReturned(ranges: Ranges, state: ShardState): Promise<Ranges> {
  const stored = await offerRecords(ranges);
  if (stored.length === 0) return ranges;
  const { overlay } = await returnOffers(ranges, state, stored);
  return async (request) =>
    overlay.merge(request, await ranges({ ...request, limit: overlay.widen(request).limit }));
}

/** The changes that undo `withOffersReturned`, because a log of changes builds on the shard as it was. */
export async function changesToReopenOffers(ranges: Ranges, state: ShardState): Promise<Change[]> {
  const stored = await offerRecords(ranges);
  if (stored.length === 0) return [];
  const { fetched, overlay } = await returnOffers(ranges, state, stored);
  const changes = stored.map(({ id, value }): Change => [OFFER_RECORDS.space, id, value]);
  const written: (readonly [space: string, id: string])[] = [];
  const dropped: string[] = [];
  const note = (space: string, id: string): void => void written.push([space, id]);
  Array.from(overlay.writeTo({ put: note, delete: note, drop: (space) => void dropped.push(space) }));
  for (const [space, id] of written)
    changes.push([space, id, (await fetched.serve(() => fetched.get(space, id))) ?? null]);
  // A return removes a key that is due.
  for (const space of dropped)
    for await (const records of pages(ranges, space))
      for (const { id, value } of records) changes.push([space, id, value]);
  return changes;
}
