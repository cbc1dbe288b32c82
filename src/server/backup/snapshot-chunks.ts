/** The chunks of one replica's snapshot. */
import { Chunker } from "../../backup/chunks.ts";
import type { LoadedRange, LoadedRecord } from "../../core/records.ts";
import { elementCount, elementSpace, isCollection } from "../../data/header.ts";
import { ITEMS } from "../../data/merging/items.ts";
import { SPACE as LIBRARIES } from "../../data/scripts/libraries.ts";
import { SPACE as SCRIPTS } from "../../data/scripts/sources.ts";
import { rangeOf } from "../../placement/ranges.ts";
import { includes, type Span } from "../../placement/spans.ts";
import type { ShardSnapshot } from "../../node/backup-access.ts";
import { stored } from "./shards.ts";

export type Chunks = AsyncGenerator<Uint8Array, void>;

export type Content =
  /** `spans`: in order; null: all keys. */
  | { readonly type: "keys"; readonly space: string; readonly spans: readonly Span[] | null }
  /** Each as a key of its own, to be joined with those of other replicas. */
  | { readonly type: "items" }
  | { readonly type: "code" };

const PAGE_RECORDS = 1000;
const PAGE_BYTES = 256 * 1024;
/** Each collection takes a trip to the store's threads. */
const COLLECTIONS_AT_ONCE = 16;

const page = (
  snapshot: ShardSnapshot,
  space: string,
  from: string,
  limit = PAGE_RECORDS,
): Promise<LoadedRange> => stored((done) => snapshot.range({ space, from, limit, bytes: PAGE_BYTES }, done));

async function* pages(
  snapshot: ShardSnapshot,
  space: string,
  first?: LoadedRange,
): AsyncGenerator<readonly LoadedRecord[]> {
  let range = first ?? (await page(snapshot, space, ""));
  yield range.entries;
  while (range.more) {
    range = await page(snapshot, space, `${range.entries.at(-1)!.id}\0`);
    yield range.entries;
  }
}

async function* addKeys(snapshot: ShardSnapshot, chunker: Chunker, headers: readonly LoadedRecord[]): Chunks {
  const collections = headers.filter(({ value }) => isCollection(value));
  const firstPage = ({ value }: LoadedRecord) =>
    page(snapshot, elementSpace(value), "", Math.min(elementCount(value) + 1, PAGE_RECORDS));
  let ahead: LoadedRange[] = [];
  for (const { id: key, value: header } of headers) {
    if (isCollection(header)) {
      if (ahead.length === 0)
        ahead = await Promise.all(collections.splice(0, COLLECTIONS_AT_ONCE).map(firstPage));
      for await (const elements of pages(snapshot, elementSpace(header), ahead.shift())) {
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

export async function* snapshotChunks(snapshot: ShardSnapshot, content: Content): Chunks {
  const chunker = new Chunker();
  const spaces =
    content.type === "keys" ? [content.space] : content.type === "items" ? [ITEMS] : [SCRIPTS, LIBRARIES];
  for (const space of spaces) {
    for await (const records of pages(snapshot, space)) {
      if (content.type === "keys") {
        const { spans } = content;
        yield* addKeys(
          snapshot,
          chunker,
          spans === null ? records : records.filter(({ id }) => isWithin(spans, id)),
        );
      } else if (content.type === "items") for (const { id, value } of records) chunker.header(id, value);
      else for (const { id, value } of records) if (id.startsWith("s")) chunker.header(space, value);
      yield* chunker.take();
    }
  }
  yield* chunker.finish();
}
