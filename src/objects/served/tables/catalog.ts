/** Changes the list of an object's tables and indexes, and encodes their rows. */
import {
  rowText,
  type StoredIndex,
  type StoredTable,
  type StoredTables,
  valueInRow,
  versionOfRow,
} from "../../../api/objects/tables.ts";
import { synchronous } from "../../../client/user-code.ts";
import { KvorumError } from "../../../core/errors.ts";
import { decodeValue, encodeValue } from "../../classes/encoding.ts";
import type { TableDeclaration } from "../../classes/table.ts";
import { refusal } from "../../state/errors.ts";
import { contentsOf } from "../../state/originals/contents.ts";
import { stepsFor } from "../../state/steps.ts";
import { utf8Length } from "../../state/values/storable.ts";
import type { Backend } from "../base/backend.ts";
import { badRequest, entriesOf } from "./order.ts";

export const MAX_ROW_BYTES = 256 * 1024;
const COLLECTION = /"\$(map|set)":\[/;
const KEY_DIGITS = 12;
const ADDED_KEY = /^0\d{11}$/;

/** The text of a row or an entry, or null if there is none. */
export type Text = string | null;

/** The entries of a row in all indexes of its table. */
export function allEntriesOf(indexes: readonly StoredIndex[], key: string, text: Text): string[][] {
  const row = text === null || indexes.length === 0 ? undefined : decodeValue(valueInRow(text));
  return indexes.map((index) => entriesOf(index, key, row));
}

export const bytesOfRow = (key: string, text: Text): number =>
  text === null ? 0 : utf8Length(key) + utf8Length(text);

export const copyOf = ({
  revision = 0,
  nextId = 1,
  tables = [],
  garbage = [],
  backlog,
}: Partial<StoredTables> = {}): StoredTables => ({
  revision,
  nextId,
  tables: tables.map((table) => ({ ...table, indexes: table.indexes.map((index) => ({ ...index })) })),
  garbage: [...garbage],
  backlog: backlog?.map((each) => ({ ...each })),
});

export const tooLarge = (problem: string): KvorumError => refusal(new KvorumError("too-large", problem));

export const named = (stored: StoredTables | undefined, name: string): StoredTable | undefined =>
  stored?.tables.find((table) => table.name === name);

/** Keys sort as text, so a number with more digits follows the last key of the usual length. */
export const addedKey = (number: number): string =>
  number < 10 ** KEY_DIGITS
    ? String(number).padStart(KEY_DIGITS, "0")
    : "9".repeat(KEY_DIGITS) + String(number).padStart(16, "0");

/** The next number for `add` once this key is in use, so that rows which are copied in are never replaced. */
export const nextAfter = (next: number, key: string): number =>
  ADDED_KEY.test(key) ? Math.max(next, Number(key) + 1) : next;

export function createTable(
  stored: StoredTables,
  name: string,
  { by }: TableDeclaration,
  version: number,
): StoredTable {
  const id = stored.nextId++;
  const indexes = by.map((field) => ({ field, id: stored.nextId++, isBuilt: true }));
  const table: StoredTable = { name, id, rows: 0, bytes: 0, next: 1, version, oldest: version, indexes };
  stored.tables.push(table);
  return table;
}

/** Those of the tables and their indexes, and of what triggers have yet to get. */
export const idsInUse = ({ tables, backlog = [] }: StoredTables): number[] => [
  ...tables.flatMap((table) => [table, ...table.indexes].map(({ id }) => id)),
  ...backlog.flatMap(({ rows, marks = rows, state = rows }) => [rows, marks, state]),
];

/** The rows of a table with a trigger become garbage only when that has got their removal. */
export function dropTables(stored: StoredTables, dropped: readonly StoredTable[]): StoredTables {
  stored.tables = stored.tables.filter((table) => !dropped.includes(table));
  for (const { name, id, indexes, trigger: method, next, migratesTo } of dropped) {
    stored.garbage.push(...(method === undefined ? [id] : []), ...indexes.map((index) => index.id));
    if (method === undefined) continue;
    const added = stored.backlog?.find(({ rows, kind }) => rows === id && kind === "added");
    const unseen = added && { from: added.from, next: added.next };
    stored.backlog = stored.backlog?.filter((each) => each !== added) ?? [];
    // Otherwise, calls that each clear a table could lengthen the backlog without end.
    if (
      unseen?.from === "" &&
      (unseen.next ?? next) >= next &&
      !stored.backlog.some(({ rows }) => rows === id)
    )
      stored.garbage.push(id);
    else
      stored.backlog.push({
        kind: "removed",
        table: name,
        method,
        rows: id,
        from: "",
        next,
        unseen,
        migratesTo,
      });
    for (const each of stored.backlog) if (each.rows === id) each.isDropped = true;
    if (stored.backlog.length === 0) stored.backlog = undefined;
  }
  return stored;
}

export function encodeRow({ definition, directory }: Backend, name: string, row: unknown): string {
  if (row === undefined) throw badRequest(`A row of ${name} cannot be undefined. Use delete(key).`);
  const text = rowText(definition.version, encodeValue(row, definition.classes));
  if (COLLECTION.test(text))
    for (const { object } of contentsOf(row))
      if ((object instanceof Map || object instanceof Set) && Object.keys(object).length > 0)
        throw badRequest(
          `A row of ${name} has a Map or a Set with a property, which cannot be stored. Use its methods.`,
        );
  const limit = Math.min(MAX_ROW_BYTES, directory.maxValueBytes);
  if (3 * text.length <= limit || utf8Length(text) <= limit) return text;
  throw tooLarge(
    `A row of ${name} would take ${utf8Length(text)} bytes, and the limit of a row is ${limit}.`,
  );
}

/** Migrates a row of an earlier version. */
export function decodeRow(
  { definition }: Backend,
  { migrations }: Pick<TableDeclaration, "migrations">,
  text: string,
): unknown {
  const { classes } = definition;
  let row = decodeValue(valueInRow(text), classes);
  if (migrations === undefined || versionOfRow(text) >= definition.version) return row;
  for (const [at, { run }] of stepsFor(
    "A row",
    migrations,
    versionOfRow(text),
    definition.version,
  ).entries()) {
    // A step must not change a default that an earlier one gives to all rows.
    if (at > 0) row = decodeValue(encodeValue(row, classes), classes);
    const returned = synchronous(run(row), () =>
      badRequest("The migration of a table returned a promise, but it cannot await."),
    );
    if (returned !== undefined) row = returned;
  }
  return row;
}
