/**
 * Iterates over the keys of all shards in byte order, in bounded steps. The shard that lags furthest is read
 * next, and everything before its position is complete, so a single key serves as the cursor for any number
 * of shards.
 */
import { z } from "zod";
import { pageOf } from "../../../../api/types/key/calls.ts";
import { setImmediate as nextTurn } from "node:timers/promises";
import { binaryBytes, binaryString } from "../../../../core/bytes.ts";
import type { GroupId } from "../../../../core/ids.ts";
import { beginningOf } from "../../../../data/engine/arguments/glob.ts";
import { readShard } from "../calls.ts";
import { PAGING, READING } from "../inputs.ts";
import { cursorOf, fromCursor } from "../pages.ts";
import { type Checked, decodeName } from "../route.ts";
import { keyType } from "./shown.ts";

/** Per request: the approximate limit on keys examined, and the limit on key bytes kept. */
const MAX_KEYS = 40_000;
const MAX_BYTES = 8 * 1024 * 1024;
/** Keys per read. Other requests are served between reads. */
const STEP_KEYS = 1000;
const MIN_STEP_KEYS = 16;
const SHARDS_AT_ONCE = 8;
/** What skipping a folder counts as, since each shard needs another read for it. */
const SKIP_KEYS = 100;

export const match = z.string().max(1024).default("").meta({
  description: "A pattern as in SCAN, such as `user:*`; encoded as `keyEncoding` says. Default: everything.",
});

export const SEARCH = {
  ...READING,
  cursor: PAGING.cursor,
  match,
  type: keyType.optional().meta({ description: "Only keys of this type, as TYPE names it." }),
};

export type Search = z.infer<z.ZodObject<typeof SEARCH>>;

export const patternOf = (query: Pick<Search, "match" | "keyEncoding">): Uint8Array =>
  query.match === "" ? binaryBytes("*") : decodeName(query.match, "match", query.keyEncoding);

/** What every match of a pattern begins with. */
export const literalPrefix = (pattern: Uint8Array): string => beginningOf(binaryString(pattern)).literal;

interface Lane {
  readonly group: GroupId;
  /** Where its next read begins. */
  from: string;
  step: number;
}

interface Stretch {
  /** Binary strings without the keyspace's prefix, unsorted. */
  readonly keys: readonly string[];
  /** The matches before it are complete; null: all are. */
  readonly cursor: string | null;
}

export const cursorAt = (key: string): string => cursorOf(binaryBytes(key))!;

/** `key` up to its first colon after `common` bytes; empty if there is none. */
export const folderOf = (key: string, common: number): string => key.slice(0, key.indexOf(":", common) + 1);

/**
 * Stops early once it has the first `wanted` matches. With `folds`, a folder (`folderOf`, after the pattern's
 * literal prefix) stands for all matches in it, and its remaining keys are skipped.
 */
export async function walk(
  request: Checked<Search, unknown>,
  wanted = Infinity,
  { folds = false } = {},
): Promise<Stretch> {
  const { query, incoming } = request;
  const { addressing, keyspace } = incoming;
  const pattern = addressing.insidePrefix(patternOf(query));
  const prefix = literalPrefix(pattern);
  const resumed = binaryString(addressing.insidePrefix(fromCursor(query.cursor)));
  const hidden = addressing.insidePrefix(new Uint8Array(0)).length;
  const share = Math.ceil(Math.min(2 * wanted, MAX_KEYS / 4) / keyspace.shardList.length);
  const step = Math.min(Math.max(share, MIN_STEP_KEYS), STEP_KEYS);
  const from = resumed < prefix ? prefix : resumed;
  const lanes = new Set<Lane>(keyspace.shardList.map(({ group }) => ({ group, from, step })));
  const found: string[] = [];
  const folders = new Set<string>();
  const spent = { keys: 0, bytes: 0, isGone: false };
  incoming.whenGone(() => (spent.isGone = true));

  const advance = async (lane: Lane): Promise<void> => {
    const args = [
      binaryBytes(lane.from),
      binaryBytes(`${lane.step}`),
      pattern,
      binaryBytes(query.type ?? ""),
    ];
    const { next, elements } = pageOf(await readShard(request, lane.group, ".scan", args));
    for (const element of elements) {
      const key = binaryString(element);
      spent.bytes += element.length;
      const folder = folds ? folderOf(key, prefix.length) : "";
      if (addressing.ownerOfText(key) !== null || folders.has(folder)) continue;
      found.push(folder || key);
      if (folder !== "") folders.add(folder);
    }
    spent.keys += lane.step;
    lane.step = Math.min(2 * lane.step, STEP_KEYS);
    if (next !== null) lane.from = binaryString(next);
    if (next === null || !lane.from.startsWith(prefix)) lanes.delete(lane);
    await nextTurn();
  };
  const skipFolder = (lane: Lane): void => {
    const folder = folderOf(lane.from, prefix.length);
    if (!folders.has(folder)) return;
    // The semicolon follows the colon.
    lane.from = `${folder.slice(0, -1)};`;
    lane.step = step;
    spent.keys += SKIP_KEYS;
  };
  const before = (end: string | null): string[] => (end === null ? found : found.filter((key) => key < end));
  const stretch = (end: string | null): Stretch => ({
    keys: before(end).map((key) => key.slice(hidden)),
    cursor: end === null ? null : cursorAt(end.slice(hidden)),
  });

  const unread = [...lanes];
  while (unread.length > 0 && !spent.isGone) await Promise.all(unread.splice(0, SHARDS_AT_ONCE).map(advance));
  while (lanes.size > 0) {
    if (folds) lanes.forEach(skipFolder);
    const last = [...lanes].reduce((a, b) => (b.from < a.from ? b : a));
    const isEnough = found.length >= wanted && before(last.from).length >= wanted;
    if (isEnough || spent.isGone || spent.keys >= MAX_KEYS || spent.bytes >= MAX_BYTES)
      return stretch(last.from);
    await advance(last);
  }
  return stretch(null);
}
