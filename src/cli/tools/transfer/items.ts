/** The items that a transfer moves from a source to a target. Keys are binary strings. */
import type { Amount } from "../../../core/amount.ts";
import { type StreamValue, stringsOf, type Value } from "../../../data/types/value.ts";
import { printable } from "../../shared/text/printable.ts";

/** A key's value, or a part of a large one. The pieces of a key follow each other. */
export interface Piece {
  readonly kind: "piece";
  readonly key: string;
  /** A piece of a stream has the counters of the stream so far, and the last one its groups. */
  readonly value: Value;
  /** Elements in the earlier pieces. */
  readonly offset: number;
  /** In milliseconds since 1970. */
  readonly expiresAt: number | null;
  /** What the source has for this key besides, and no server can be given. */
  readonly without?: string;
  readonly siblings?: readonly Siblings[];
}

/** The concurrent values of a field, or else of a string. The latest comes first. */
export interface Siblings {
  readonly field: Uint8Array | null;
  readonly values: readonly Uint8Array[];
}

/** A key that cannot be copied. It may follow pieces of the same key, which are then void. */
export interface Unfit {
  readonly kind: "unfit";
  readonly key: string;
  readonly why: string;
}

export type Item = Piece | Unfit;
export type Items = AsyncIterable<Item> | Iterable<Item>;

export interface Source {
  /** For a file: the databases that have keys in it, once it has been read. */
  readonly databases?: ReadonlySet<number>;
  /** Restarts from the beginning at every call. */
  items(): Items;
  /** The code of its functions. A file knows it once its items have been read. */
  libraries(): Promise<readonly string[]>;
  /** For a server: about how many keys `items` has; 0 if unknown. */
  expectedKeys?(): Promise<number>;
  /** For a file: about how far `items` has read it. */
  bytesRead?(): Amount;
  /** For a file that has objects, once its items have been read. */
  objects?(): LineFile | undefined;
}

export interface LineFile {
  /** In batches, without empty ones. Restarts at every call. */
  lines(): AsyncIterable<readonly (readonly [number: number, text: string])[]>;
  readonly bytesRead: () => Amount;
  readonly refusal: (line: number, problem: string, advice?: string) => Error;
}

export const PIECE_ELEMENTS = 5_000;
export const PIECE_BYTES = 1024 * 1024;
export const BATCH_KEYS = 2_000;
export const BATCH_BYTES = 4 * 1024 * 1024;
/** About what an element costs besides its bytes. */
const ELEMENT_BYTES = 64;

export const bytesOf = (value: Value): number =>
  stringsOf(value).reduce((sum, { length }) => sum + length + ELEMENT_BYTES, 0);

export function countOf(value: Value): number {
  if (value.type === "string") return 1;
  return "entries" in value ? value.entries.length : value.elements.length / (value.type === "hash" ? 2 : 1);
}

/** A piece of a stream of which only the entries are known. */
export function streamSoFar(entries: StreamValue["entries"], offset: number): StreamValue {
  const lastId = entries.at(-1)?.id ?? 0n;
  return {
    type: "stream",
    entries,
    lastId,
    maxDeletedId: 0n,
    entriesAdded: offset + entries.length,
    groups: [],
  };
}

/**
 * Never puts two pieces of one key in a batch: a pipelined write may succeed after an earlier one has failed.
 */
export async function* inBatches(items: Items): AsyncGenerator<Item[]> {
  let batch: Item[] = [];
  let bytes = 0;
  for await (const item of items) {
    if (batch.length >= BATCH_KEYS || bytes >= BATCH_BYTES || batch.at(-1)?.key === item.key) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(item);
    bytes += item.key.length + (item.kind === "piece" ? bytesOf(item.value) : 0);
  }
  if (batch.length > 0) yield batch;
}

/** Fetches the next while the caller works on one. */
export async function* ahead<T>(source: AsyncIterator<T>): AsyncGenerator<T> {
  for (let next = await source.next(); next.done !== true;) {
    const coming = source.next();
    // Thrown below, unless the caller has failed first.
    coming.catch(() => undefined);
    yield next.value;
    next = await coming;
  }
}

export const binaryOf = (text: string): string => Buffer.from(text).toString("latin1");

export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** A key in a message. */
export const quoted = (key: string): string =>
  printable(JSON.stringify(Buffer.from(key.slice(0, 200), "latin1").toString())) +
  (key.length > 200 ? "…" : "");
