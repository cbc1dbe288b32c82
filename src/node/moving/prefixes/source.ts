/** Reads the keys that a shard of `default` has with a prefix, a page at a time. */
import { binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { LoadedRecord } from "../../../core/records.ts";
import { linkTo, type Piece } from "../../../data/engine/keys/backup-pieces.ts";
import { isCollection } from "../../../data/engine/records/header.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { PAGE_BYTES, type RecordPage } from "../../../data/shard/prefixes/commands.ts";
import type { NodeContext } from "../../context.ts";
import type { BackgroundTask } from "../ranges/background-task.ts";
import { askOne, type Asking, question } from "./asking.ts";

const PAGE_KEYS = 1000;
/** Each is loaded with at least one record, which may be large. */
const COLLECTIONS_AT_A_TIME = 32;
const BATCH_RECORDS = 8000;

/** Keys with their headers. */
export interface Page {
  readonly source: GroupId;
  readonly keys: readonly LoadedRecord[];
}

const recordsOf = ([, flat]: RecordPage): LoadedRecord[] =>
  Array.from({ length: flat.length / 2 }, (_, i) => ({
    id: binaryString(flat[2 * i]!),
    value: flat[2 * i + 1]!,
  }));

/** Visits the keys with the prefix, shard after shard, in byte order. */
export function* eachPage(
  node: NodeContext,
  sources: readonly GroupId[],
  name: string,
  visit: (page: Page) => BackgroundTask | void,
  how?: Asking,
): BackgroundTask {
  for (const source of sources) {
    for (let from: Uint8Array | null = EMPTY; from !== null;) {
      const page: RecordPage = yield* askOne(
        node,
        question(source, ".prefix-headers", [name, from, PAGE_KEYS]),
        how,
      );
      const visiting = page[1].length === 0 ? undefined : visit({ source, keys: recordsOf(page) });
      if (visiting !== undefined) yield* visiting;
      from = page[0];
    }
  }
}

/**
 * The keys of a page in the pieces of a backup, in batches of about a megabyte. A batch has at most one piece
 * of a key, so that it can be sent twice. A collection that expires meanwhile gets no last piece.
 */
export function* eachBatch(
  node: NodeContext,
  { source, keys }: Page,
  store: (pieces: readonly Piece[]) => BackgroundTask | void,
): BackgroundTask {
  let batch: Piece[] = keys
    .filter(({ value }) => !isCollection(value))
    .map(({ id, value }) => ({ key: id, follows: "", elements: [], header: value }));
  const size = { bytes: 0, records: 0 };
  const open = keys
    .filter(({ value }) => isCollection(value))
    .map(({ id, value }) => ({ key: id, header: value, from: EMPTY as Uint8Array, follows: "" }));
  while (open.length > 0) {
    const asked = open.slice(0, COLLECTIONS_AT_A_TIME).flatMap(({ key, from }) => [key, from]);
    const pages = yield* askOne<readonly (RecordPage | null)[]>(
      node,
      question(source, ".prefix-elements", asked),
    );
    const unfinished = open.splice(0, pages.length).flatMap(({ key, header, follows }, i) => {
      const page = pages[i]!;
      if (page === null) return [];
      const [from] = page;
      const piece = { key, follows, elements: recordsOf(page), header: from === null ? header : null };
      batch.push(piece);
      size.records += piece.elements.length;
      for (const { length } of page[1]) size.bytes += length;
      return from === null ? [] : { key, header, from, follows: linkTo(piece) };
    });
    open.unshift(...unfinished);
    if (unfinished.length === 0 && size.bytes < PAGE_BYTES && size.records < BATCH_RECORDS) continue;
    yield* store(batch) ?? [];
    batch = [];
    size.bytes = size.records = 0;
  }
  if (batch.length > 0) yield* store(batch) ?? [];
}
