/** The route that reads a table of a served object, by key or by an index. It needs no server, and wakes no object. */
import { z } from "zod";
import {
  entriesInJson,
  entriesWith,
  entriesOfType,
  keyInEntry,
  sortable,
  sortableJson,
} from "../../../../api/objects/indexes.ts";
import { textOf } from "../../../../api/objects/messages.ts";
import { servedKey, servedSummary } from "../../../../api/objects/served.ts";
import {
  fieldRange,
  isUsable,
  keyIn,
  type Span,
  spanOf,
  type StoredIndex,
  type StoredTable,
  tableField,
  upkeepOf,
  upkeepText,
  valueInRow,
  versionOfRow,
} from "../../../../api/objects/tables.ts";
import * as hashCalls from "../../../../api/types/hash/calls.ts";
import { problem } from "../../problems.ts";
import type { Ask } from "../browsing/shown.ts";
import { malformed } from "../calls.ts";
import { cursorOut, PAGING, READING, text } from "../inputs.ts";
import { cursorOf, fromCursor, notACursor } from "../pages.ts";
import { answering, route } from "../route.ts";
import { keysOf, noSuchObject } from "./keyspace.ts";
import { parsed, withPlainBytes } from "./owner.ts";
import { problemOf } from "./summaries.ts";

/** An index does not tell how large its rows are, so they are fetched in parts until a page is full. */
const ROWS_PER_FETCH = 25;
const FULL_PAGE_BYTES = 1024 * 1024;

const QUERY = {
  ...READING,
  ...PAGING,
  table: text.describe("The name of its field in the class."),
  by: text
    .optional()
    .describe("An indexed field, in whose order the rows come. Default: the order of their keys."),
  equals: text
    .optional()
    .describe(
      "Only this key, or with `by` this value. A value is JSON, or else text or a date, whichever the index has.",
    ),
  from: text.optional().describe("The lowest key, or with `by` and without `equals` the lowest value."),
  to: text.optional().describe("The highest, likewise."),
  reverse: z.stringbool().default(false).describe("Descending. A cursor serves for both directions."),
};

const row = z.strictObject({
  key: z.string(),
  value: z.unknown().describe("As it is stored, with tags such as `$date`."),
  version: z.int().describe("Of the class that wrote it."),
});

type Query = z.infer<z.ZodObject<typeof QUERY>>;
type Row = z.infer<typeof row>;

const listed = (names: readonly string[]): string => names.join(", ") || "none";

function indexIn(table: StoredTable, by: string): StoredIndex {
  const index = table.indexes.find(({ field }) => field === by);
  if (index === undefined) {
    const hint = `Its indexes: ${listed(table.indexes.map(({ field }) => field))}.`;
    throw problem("bad-request", `The table ${table.name} has no index of ${by}.`, hint);
  }
  if (isUsable(table, by)) return index;
  const message = [`The index of ${by} is not ready.`, ...[table].flatMap(upkeepOf).map(upkeepText)].join(
    " ",
  );
  throw problem("overloaded", message, "Read by key until the object's server has built it.");
}

const only = (field: string): Span => ({ from: field, to: `${field}\0` });

const compare = (one: string, other: string): number => Buffer.from(one).compare(Buffer.from(other));

/** What a word can stand for in an index, the likeliest first. A time without a zone is UTC. */
function meaningsOf(name: string, word: string): string[] {
  const json = parsed(word, z.unknown());
  const first = sortableJson(json === undefined ? word : json);
  if (first === undefined) throw malformed(name, "an index has strings, numbers, booleans, dates and null");
  if (typeof json === "number") return [first, sortable(word)!];
  const date = new Date(word.replace(/[T ]([\d:.]+)$/, "T$1Z"));
  return /^\d{4}-\d\d/.test(word) && !Number.isNaN(date.getTime()) ? [first, sortable(date)!] : [first];
}

/** Goes by the types that the index has, since a bound of another type lies beyond all its rows. */
async function entriesNamed(ask: Ask, id: number, meanings: readonly string[]): Promise<Span> {
  for (const value of meanings)
    if ((await ask(fieldRange(entriesOfType(id, value), 1, false))).fields.length > 0)
      return entriesWith(id, value);
  return entriesWith(id, meanings[0]!);
}

/** The fields that are left to read of the table or the index with this id. */
async function spanFor(
  ask: Ask,
  id: number,
  { by, equals, from, to, reverse, cursor }: Query,
): Promise<Span> {
  const equalTo = async (name: string, word: string): Promise<Span> =>
    by === undefined ? only(tableField(id, word)) : entriesNamed(ask, id, meaningsOf(name, word));
  const whole = equals === undefined ? spanOf(id) : await equalTo("equals", equals);
  const bound = async (name: string, word: string | undefined): Promise<Span> =>
    word === undefined
      ? whole
      : by !== undefined && equals !== undefined
        ? only(whole.from + word)
        : equalTo(name, word);
  const starts = [whole.from, (await bound("from", from)).from];
  const ends = [whole.to, (await bound("to", to)).to];
  if (cursor !== undefined) {
    const place = textOf(fromCursor(cursor));
    if (!place.startsWith(spanOf(id).from)) throw notACursor(cursor);
    (reverse ? ends : starts).push(place);
  }
  return { from: starts.sort(compare).at(-1)!, to: ends.sort(compare)[0]! };
}

function rowOf(key: string, bytes: Uint8Array): Row {
  const stored = textOf(bytes);
  return row.parse({
    key,
    value: JSON.parse(withPlainBytes(valueInRow(stored))),
    version: versionOfRow(stored),
  });
}

/** The rows of the first `count` entries, without those that have left their entry since it was read. */
async function rowsAt(ask: Ask, table: StoredTable, index: StoredIndex, entries: readonly string[]) {
  const rows: Row[] = [];
  let [count, bytes] = [0, 0];
  while (count < entries.length && bytes < FULL_PAGE_BYTES) {
    const fields = entries
      .slice(count, count + ROWS_PER_FETCH)
      .map((each) => tableField(table.id, keyInEntry(each)));
    for (const stored of await ask(hashCalls.getMany(fields))) {
      const entry = entries[count++]!;
      if (stored === null) continue;
      const found = rowOf(keyInEntry(entry), stored);
      if (entriesInJson(index, found.key, found.value).includes(entry)) rows.push(found);
      if ((bytes += stored.length) >= FULL_PAGE_BYTES) break;
    }
  }
  return { rows, count };
}

async function pageOf(ask: Ask, tables: readonly StoredTable[], query: Query) {
  const table = tables.find(({ name }) => name === query.table);
  if (table === undefined) {
    const hint = `Its tables that have had a row: ${listed(tables.map(({ name }) => name))}.`;
    throw problem("bad-request", `The object has no table ${query.table}.`, hint);
  }
  const index = query.by === undefined ? undefined : indexIn(table, query.by);
  const { fields, hasMore } = await ask(
    fieldRange(await spanFor(ask, (index ?? table).id, query), query.limit, query.reverse),
  );
  const names = fields.map(([field]) => field);
  const { rows, count } =
    index === undefined
      ? { rows: fields.map(([field, stored]) => rowOf(keyIn(field), stored)), count: fields.length }
      : await rowsAt(ask, table, index, names);
  if (!hasMore && count === fields.length) return { rows, cursor: null };
  return { rows, cursor: cursorOf(Buffer.from(only(names[count - 1]!)[query.reverse ? "from" : "to"])) };
}

export const rowsRoute = route("GET /objects/{name}/rows", {
  id: "listObjectRows",
  group: "Objects",
  summary: "List a table's rows",
  description: "A page ends at about 1 MiB, and can be empty: only a null cursor marks the end.",
  query: QUERY,
  answers: {
    ...answering("A page of rows.", { rows: z.array(row), cursor: cursorOut }),
    404: { description: "There is no such served object.", schema: null },
  },
  async run(request) {
    const name = Buffer.from(request.element("name")).toString();
    const ask = keysOf(request)(servedKey(name));
    try {
      const object = await ask(servedSummary());
      if (object === null) throw noSuchObject(request.incoming, "served object", name);
      return { body: await pageOf(ask, object.tables, request.query) };
    } catch (error) {
      throw problem("invalid-value", `The object cannot be read. ${problemOf(error)}`);
    }
  },
});
