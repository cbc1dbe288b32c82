/** A page of any collection, bounded in elements, bytes and reads. */
import { z } from "zod";
import { type ElementScan, pageOf } from "../../../../api/types/key/calls.ts";
import { binaryBytes, binaryString } from "../../../../core/bytes.ts";
import { Double, flattened, type Reply } from "../../../../core/reply.ts";
import { call } from "../../../../api/types/call.ts";
import { arrayOf, bytesOf } from "../../../../api/types/replies.ts";
import * as listCalls from "../../../../api/types/list/calls.ts";
import * as streamCalls from "../../../../api/types/stream/calls.ts";
import { cursorOf, fromCursor, notACursor } from "../pages.ts";
import { type Ask, show, shown, siblings, siblingsOf } from "./shown.ts";
import { literalPrefix } from "./walk.ts";
import type { TypeName } from "../../../../api/types/table.ts";

const PAGE_BYTES = 1024 * 1024;
const MAX_READS = 24;
/** Reads begin small and double, as the size of elements is not known beforehand. */
const FIRST_READ = 8;
const LARGEST_READ = 1000;
const ENTRY_FIELDS = 100;
const ENTRY_FIELD_BYTES = 16 * 1024;

export const element = z.strictObject({
  name: shown.meta({ description: "A field, a member, an index of a list, or the id of an entry." }),
  value: shown.optional().meta({ description: "Of a field or an index; the score of a member." }),
  fields: z.array(z.strictObject({ field: shown, value: shown })).optional(),
  fieldCount: z.int().optional().meta({ description: "Of an entry; `fields` has the first 100." }),
  siblings,
});

interface Row {
  /** The position from which a read returns this row first. */
  readonly at: Uint8Array;
  readonly name: Uint8Array;
  readonly value?: Uint8Array;
  readonly fields?: readonly (readonly [Uint8Array, Uint8Array])[];
}

interface Rows {
  readonly rows: readonly Row[];
  readonly next: Uint8Array | null;
}

type Reader = (from: Uint8Array, count: number) => Promise<Rows>;

const pairsOf = <T>(flat: readonly T[]): (readonly [T, T])[] =>
  Array.from({ length: flat.length / 2 }, (_, i) => [flat[2 * i]!, flat[2 * i + 1]!]);

/** Formats a score canonically: some commands return a double, others text. */
export function scoreText(score: Reply): Uint8Array {
  const text = score instanceof Double ? String(score.value) : binaryString(score as Uint8Array);
  return binaryBytes(String(Number(text.replace(/inf$/, "Infinity"))).replace("Infinity", "inf"));
}

function byName(ask: Ask, command: ElementScan, pattern: Uint8Array): Reader {
  const prefix = literalPrefix(pattern);
  return async (from, count) => {
    const start = binaryString(from) < prefix ? binaryBytes(prefix) : from;
    const { next, elements } = await ask(call(command, [start, count, pattern], pageOf));
    const rows =
      command === ".sscan"
        ? elements.map((name) => ({ at: name, name }))
        : pairsOf(elements).map(([name, value]) => ({
            at: name,
            name,
            value: command === ".zscan" ? scoreText(value) : value,
          }));
    return { rows, next: next !== null && binaryString(next).startsWith(prefix) ? next : null };
  };
}

/** Makes a page from a read that asked for one row more than `count`. */
const lookingAhead = (rows: readonly Row[], count: number): Rows => ({
  rows: rows.slice(0, count),
  next: rows[count]?.at ?? null,
});

function byRank(ask: Ask, type: "list" | "zset"): Reader {
  return async (from, count) => {
    if (!/^\d{0,15}$/.test(binaryString(from))) throw notACursor(cursorOf(from)!);
    const first = Number(binaryString(from));
    const rank = (i: number): Uint8Array => binaryBytes(String(first + i));
    if (type === "list") {
      const values = await ask(listCalls.range(first, first + count));
      return lookingAhead(
        values.map((value, i) => ({ at: rank(i), name: rank(i), value })),
        count,
      );
    }
    const flat = arrayOf(await ask(call("zrange", [first, first + count, "WITHSCORES"], flattened)));
    const rows = pairsOf(flat).map(([name, score], i) => ({
      at: rank(i),
      name: bytesOf(name),
      value: scoreText(score),
    }));
    return lookingAhead(rows, count);
  };
}

function latestFirst(ask: Ask): Reader {
  return async (from, count) => {
    const entries = await ask(streamCalls.range(["-", from.length === 0 ? "+" : from], count + 1, true));
    const rows = entries.map(({ id, fields }) => ({ at: binaryBytes(id), name: binaryBytes(id), fields }));
    return lookingAhead(rows, count);
  };
}

function readerOf(ask: Ask, type: TypeName, pattern: Uint8Array): Reader | null {
  if (type === "hash") return byName(ask, ".hscan", pattern);
  if (type === "set") return byName(ask, ".sscan", pattern);
  if (type === "zset" && binaryString(pattern) !== "*") return byName(ask, ".zscan", pattern);
  if (type === "zset" || type === "list") return byRank(ask, type);
  return type === "stream" ? latestFirst(ask) : null;
}

function elementOf({ name, value, fields }: Row): z.infer<typeof element> {
  if (fields === undefined) return { name: show(name), value: value && show(value) };
  const short = { most: ENTRY_FIELD_BYTES };
  return {
    name: show(name),
    fields: fields.slice(0, ENTRY_FIELDS).map((pair) => ({
      field: show(pair[0], short),
      value: show(pair[1], short),
    })),
    fieldCount: fields.length,
  };
}

interface Wanted {
  readonly pattern: Uint8Array;
  readonly cursor: string | undefined;
  readonly limit: number;
  readonly withSiblings: boolean;
}

export async function elementPage(
  ask: Ask,
  type: TypeName,
  { pattern, cursor, limit, withSiblings }: Wanted,
): Promise<{ readonly elements: readonly z.infer<typeof element>[]; readonly cursor: string | null }> {
  const reader = readerOf(ask, type, pattern);
  if (reader === null) return { elements: [], cursor: null };
  const elements: z.infer<typeof element>[] = [];
  let from: Uint8Array | null = fromCursor(cursor);
  let bytes = 0;
  const isFull = (): boolean => elements.length === limit || bytes >= PAGE_BYTES;
  for (let reads = 0; from !== null && reads < MAX_READS && !isFull(); reads++) {
    const { rows, next }: Rows = await reader(from, Math.min(FIRST_READ * 2 ** reads, LARGEST_READ));
    for (const row of rows) {
      if (isFull()) return { elements, cursor: cursorOf(row.at) };
      const each = elementOf(row);
      if (withSiblings && type === "hash") each.siblings = await siblingsOf(ask, row.name);
      elements.push(each);
      bytes += JSON.stringify(each).length;
    }
    from = next;
  }
  return { elements, cursor: cursorOf(from) };
}
