/** Paged scans over the keys of a keyspace or the elements of one key. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { ShardInfo } from "../../api/keyspaces.ts";
import type { Caller } from "../calls/caller.ts";
import { word } from "../calls/operation.ts";
import type { ReadOptions } from "../calls/options.ts";
import { arrayOf, bytesOf, bytesOrNull } from "../../api/types/replies.ts";
import type { Names } from "../schema/names.ts";
import { scanArgs, type ScanPage } from "../../api/scan-call.ts";
import { intersection, restOf, spanOfPrefix } from "../../core/placement/spans.ts";
import type { OptionNames } from "../calls/check-options.ts";
import type { TypeName } from "../../api/types/table.ts";

export type ScanOptions = ReadOptions & {
  /** Only keys with this prefix. */
  readonly prefix?: string;
  /** The lowest key. This, `to` and `reverse` need placement `range`. */
  readonly from?: string;
  /** The exclusive upper bound. */
  readonly to?: string;
  /** From the highest key downwards; `from` and `to` mean the same. */
  readonly reverse?: boolean;
  /** The maximum total number of keys. */
  readonly limit?: number;
  /** Approximate number of keys per request. Default 500, at most 10 000. */
  readonly pageSize?: number;
};

export type PageOptions = ScanOptions & {
  /** The cursor of the previous page. Valid only with the same keyspace, bounds and direction. */
  readonly cursor?: string | undefined;
};

export const PAGE_OPTIONS: OptionNames<Omit<PageOptions, keyof ReadOptions>> = {
  prefix: "match pattern startsWith",
  from: "start gte",
  to: "end lt",
  reverse: "rev desc descending",
  limit: "max take",
  pageSize: "count batchSize",
  cursor: "",
};

export interface KeyPage {
  /** May be empty even if more pages follow. */
  readonly keys: readonly string[];
  /** Where the next page begins; undefined: this was the last one. */
  readonly cursor: string | undefined;
}

export interface EntryPage<T> {
  /** May be empty even if more pages follow. */
  readonly entries: readonly (readonly [key: string, value: T])[];
  readonly cursor: string | undefined;
}

export const PAGE_SIZE = 500;
const MAX_PAGE_SIZE = 10_000;

/** Reads one page from one shard. */
export async function readPage(
  caller: Caller,
  names: Names,
  type: TypeName,
  shards: readonly ShardInfo[],
  { prefix = "", pageSize = PAGE_SIZE, limit = Infinity, cursor, ...options }: PageOptions,
): Promise<KeyPage> {
  const start = names.inside(prefix, "A prefix");
  const { index, from } = cursor === undefined ? { index: 0, from: start } : parseCursor(cursor);
  const shard = shards[index];
  if (shard === undefined) throw badCursor();
  const args = [from, word(checkedSize(pageSize, limit)), new Uint8Array(0), word(type)];
  const target = { kind: "group", group: shard.group } as const;
  const reply = await caller.read(target, { kind: "command", name: ".scan", args }, options);
  const [next, found] = arrayOf(reply);
  const keys = arrayOf(found!)
    .map(bytesOf)
    .filter((key) => startsWith(key, start));
  return { keys: keys.map((key) => names.outside(key)), cursor: cursorAfter(bytesOrNull(next!)) };

  function cursorAfter(position: Uint8Array | null): string | undefined {
    // Keys come in byte order, so no key with the prefix can follow.
    if (position !== null && startsWith(position, start)) return `${index}.${btoa(binaryString(position))}`;
    return index + 1 < shards.length ? `${index + 1}.${btoa(binaryString(start))}` : undefined;
  }
}

export const asksForOrder = ({ from, to, reverse }: ScanOptions): boolean =>
  (from ?? to) !== undefined || reverse === true;

/**
 * Reads one page of a range-placed keyspace; the node finds the ranges. `decode` also fetches string values.
 */
export async function readOrderedPage<T = undefined>(
  caller: Caller,
  names: Names,
  type: TypeName,
  {
    prefix = "",
    from = "",
    to,
    reverse = false,
    pageSize = PAGE_SIZE,
    limit = Infinity,
    cursor,
    ...options
  }: PageOptions,
  decode?: (value: Uint8Array) => T,
): Promise<EntryPage<T>> {
  const inside = (key: string): string => binaryString(names.inside(key));
  const bounds = { from: inside(from), to: to === undefined ? "\xff" : inside(to) };
  if (bounds.from > bounds.to)
    throw new KvorumError("bad-request", "from sorts after to: it is the lower bound, also in reverse.");
  let span = intersection(bounds, spanOfPrefix(inside(prefix)));
  if (cursor !== undefined) {
    const position = binaryString(parseCursor(cursor).from);
    if (!position.startsWith(inside(""))) throw badCursor();
    span = restOf(span, position, reverse);
  }
  const args = scanArgs({
    ...span,
    reverse,
    type,
    limit: checkedSize(pageSize, limit),
    values: decode !== undefined,
  });
  // Route to the leader of the shard where the page probably begins.
  const start = reverse ? intersection(span, { from: "", to: `${inside("")}\xff` }).to : span.from;
  const target = { kind: "keys", keyspace: names.keyspace, keys: [binaryBytes(start)] } as const;
  const [next, keys, values] = (await caller.read(
    target,
    { kind: "command", name: ".range-scan", args },
    options,
  )) as ScanPage;
  return {
    entries: keys.map((key, i) => [names.outside(key), decode?.(values[i]!) as T]),
    cursor: next === null ? undefined : `0.${btoa(binaryString(next))}`,
  };
}

export const pageSizeArg = (pageSize = PAGE_SIZE): Uint8Array => word(checkedSize(pageSize));

function checkedSize(pageSize: number, limit = Infinity): number {
  if (!(limit >= 1 && Math.floor(limit) === limit))
    throw new KvorumError("bad-request", "limit must be a whole number from 1.");
  if (Number.isInteger(pageSize) && pageSize > 0 && pageSize <= MAX_PAGE_SIZE)
    return Math.min(pageSize, limit);
  throw new KvorumError("bad-request", `pageSize must be a whole number from 1 to ${MAX_PAGE_SIZE}.`);
}

/** Yields the items of all pages. */
export async function* scanned<T>(
  options: ScanOptions,
  read: (options: PageOptions) => Promise<readonly [items: readonly T[], cursor: string | undefined]>,
): AsyncGenerator<T, void, undefined> {
  let { limit = Infinity } = options;
  let cursor: string | undefined;
  while (limit !== 0) {
    const [items, next] = await read({ ...options, limit, cursor });
    for (const item of items) yield item;
    if (next === undefined) return;
    limit -= items.length;
    cursor = next;
  }
}

const badCursor = (): KvorumError => new KvorumError("bad-request", "This is not a cursor of this keyspace.");

function parseCursor(cursor: string): { readonly index: number; readonly from: Uint8Array } {
  const [, index, position] = /^(\d{1,5})\.([A-Za-z0-9+/]*={0,2})$/.exec(cursor) ?? [];
  if (index === undefined || position === undefined || position.length % 4 !== 0) throw badCursor();
  return { index: Number(index), from: binaryBytes(atob(position)) };
}

export function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return bytes.length >= prefix.length && prefix.every((byte, i) => bytes[i] === byte);
}
