/** The chunks of one replica's snapshot. */
import { rangeOf } from "../../../core/placement/ranges.ts";
import { slotNameOf } from "../../../core/placement/slots.ts";
import { includes, type Span } from "../../../core/placement/spans.ts";
import type { LoadedRange, LoadedRecord } from "../../../core/records.ts";
import { elementCount, elementSpace, isCollection } from "../../../data/engine/records/header.ts";
import { ITEMS } from "../../../data/merging/items.ts";
import { SPACE as LIBRARIES } from "../../../data/scripts/libraries.ts";
import { SPACE as SCRIPTS } from "../../../data/scripts/sources.ts";
import { stagedSpace, STAGES } from "../../../data/shard/backup/commands.ts";
import type { ShardSnapshot } from "../../../node/cluster/backup/access.ts";
import { type Change, encodeChanges } from "../changes.ts";
import { Chunker } from "../chunks.ts";

export type Chunks = AsyncGenerator<Uint8Array, void>;

export type Ranges = (request: Parameters<ShardSnapshot["range"]>[0]) => Promise<LoadedRange>;

/** `arriving`: the slice that the shard is receiving. */
export interface Origin {
  readonly type: "origin";
  readonly space: string;
  readonly arriving: Span | null;
  /** The spans are of slots. */
  readonly bySlot?: boolean;
}

export type Content =
  /** `spans`: in order; null: all keys. */
  | {
      readonly type: "keys";
      readonly space: string;
      readonly spans: readonly Span[] | null;
      readonly bySlot?: boolean;
      /** Keys that begin with one of these are left out. */
      readonly without?: readonly string[];
    }
  /** Each as a key of its own, to be joined with those of other replicas. A snapshot can be read once under each name. */
  | { readonly type: "items" | "items-again" }
  | { readonly type: "code" };

const PAGE_RECORDS = 1000;
const PAGE_BYTES = 256 * 1024;
/** Each collection takes a trip to the store's threads. */
export const COLLECTIONS_AT_ONCE = 32;

export const page = (
  ranges: Ranges,
  space: string,
  from: string,
  limit = PAGE_RECORDS,
): Promise<LoadedRange> => ranges({ space, from, limit, bytes: PAGE_BYTES });

export async function* pages(
  ranges: Ranges,
  space: string,
  first?: LoadedRange,
): AsyncGenerator<readonly LoadedRecord[]> {
  let range = first ?? (await page(ranges, space, ""));
  yield range.entries;
  while (range.more) {
    range = await page(ranges, space, `${range.entries.at(-1)!.id}\0`);
    yield range.entries;
  }
}

/** The first elements of each collection. */
export const firstPages = (ranges: Ranges, headers: readonly LoadedRecord[]): Promise<LoadedRange[]> =>
  Promise.all(
    headers.map(({ value }) =>
      page(ranges, elementSpace(value), "", Math.min(elementCount(value) + 1, PAGE_RECORDS)),
    ),
  );

async function* addKeys(ranges: Ranges, chunker: Chunker, headers: readonly LoadedRecord[]): Chunks {
  const collections = headers.filter(({ value }) => isCollection(value));
  let ahead: LoadedRange[] = [];
  for (const { id: key, value: header } of headers) {
    if (isCollection(header)) {
      if (ahead.length === 0) ahead = await firstPages(ranges, collections.splice(0, COLLECTIONS_AT_ONCE));
      for await (const elements of pages(ranges, elementSpace(header), ahead.shift())) {
        for (const element of elements) chunker.element(key, element);
        for (const chunk of chunker.take()) yield chunk;
      }
    }
    chunker.header(key, header);
  }
}

function isWithin(spans: readonly Span[], key: string): boolean {
  const span = spans[rangeOf(spans, key)];
  return span !== undefined && includes(span, key);
}

export async function* snapshotChunks(ranges: Ranges, content: Content): Chunks {
  const chunker = new Chunker();
  const spaces =
    content.type === "keys" ? [content.space] : content.type === "code" ? [SCRIPTS, LIBRARIES] : [ITEMS];
  for (const space of spaces) {
    for await (const records of pages(ranges, space)) {
      if (content.type === "keys") {
        const { spans, bySlot, without = [] } = content;
        const isOwned = ({ id }: LoadedRecord): boolean =>
          (spans === null || isWithin(spans, bySlot ? slotNameOf(id) : id)) &&
          !without.some((prefix) => id.startsWith(prefix));
        yield* addKeys(ranges, chunker, records.filter(isOwned));
      } else if (content.type !== "code") for (const { id, value } of records) chunker.header(id, value);
      else for (const { id, value } of records) if (id.startsWith("s")) chunker.header(space, value);
      yield* chunker.take();
    }
  }
  yield* chunker.finish();
}

/**
 * Yields, as change chunks, the records that are not yet keys of the shard but that later changes may turn
 * into keys. `staged`: the spaces of collections that are being copied ahead of their slice.
 */
export async function* hiddenChunks(
  ranges: Ranges,
  group: number,
  { space, arriving, bySlot }: Origin,
  staged: readonly string[],
): Chunks {
  const encoded = (name: string, records: readonly LoadedRecord[]) =>
    encodeChanges(
      group,
      records.map(({ id, value }): Change => [name, id, value]),
    );
  async function* whole(name: string): Chunks {
    for await (const records of pages(ranges, name)) yield* encoded(name, records);
  }
  for await (const stages of pages(ranges, STAGES))
    for (const { value } of stages) yield* whole(stagedSpace(value));
  for (const name of staged) yield* whole(name);
  if (arriving === null) return;
  for await (const records of pages(ranges, space, await page(ranges, space, bySlot ? "" : arriving.from))) {
    const headers = records.filter(({ id }) => includes(arriving, bySlot ? slotNameOf(id) : id));
    yield* encoded(space, headers);
    for (const { value } of headers) if (isCollection(value)) yield* whole(elementSpace(value));
    if (!bySlot && headers.length < records.length) return;
  }
}
