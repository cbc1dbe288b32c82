/**
 * Brings an object's tables in line with its class when it is loaded: renames, drops and fills them as its
 * migrations say.
 */
import { bytesOfText } from "../../../api/objects/messages.ts";
import { rowText, type StoredTable, type StoredTables, tableField } from "../../../api/objects/tables.ts";
import { isPlain } from "../../../client/schema/canonical-json.ts";
import { encodeValue } from "../../classes/encoding.ts";
import type { ObjectState } from "../../classes/object-state.ts";
import { checkTableSteps, table as newTable, tablesIn } from "../../classes/table.ts";
import { requireSteps } from "../../state/steps.ts";
import type { Backend } from "../base/backend.ts";
import type { Fields } from "../base/fields.ts";
import { redeclareTriggers } from "./triggers/backlog.ts";
import {
  addedKey,
  allEntriesOf,
  bytesOfRow,
  copyOf,
  createTable,
  decodeRow,
  dropTables,
  encodeRow,
  named,
  nextAfter,
} from "./catalog.ts";
import { badRequest, checkedKey } from "./order.ts";
import { redeclare } from "./passes.ts";

const FIELDS_PER_COMMIT = 2_000;
const BYTES_PER_COMMIT = 512 * 1024;

export interface Migrated {
  readonly state: ObjectState;
  readonly tables: StoredTables | undefined;
  /** The rows that have come from the state. They are written ahead of the commit that makes them a table (TB4). */
  readonly imported: readonly Fields[];
}

/** Rejects with what a migration throws, why its result cannot be stored, or the step that is missing. */
export async function migrated(
  backend: Backend,
  object: string,
  old: ObjectState,
  stored: StoredTables | undefined,
  isAbsent: boolean,
): Promise<Migrated> {
  const { version } = backend.definition;
  const pause = (): Promise<void> => backend.caller.driver.sleep(1);
  const tables = copyOf(stored);
  // The backlog of an erased table has to follow a rename too.
  const erased = tables.backlog?.flatMap(({ table, state }) => (state === undefined ? [] : table)) ?? [];
  const names = [...tables.tables.map(({ name }) => name), ...erased];
  const fields = new Map<string, unknown>(names.map((name) => [name, newTable()]));
  const standIns = new Map([...fields].map(([name, standIn]) => [standIn, name]));
  const state = old.isCurrent ? old : await old.migratedInSlices(pause, fields);
  const declared = tablesIn(state.graph);
  // A constructor that needs the name of its object could not be checked where the class was declared.
  checkTableSteps(declared, backend.definition);
  const hidden = [...declared.keys()].find((name) => state.graph.root.has(name));
  if (hidden !== undefined)
    throw badRequest(
      `${hidden} is a table, but is stored as a field. Raise the version of the class to move it into the table.`,
    );

  const newNames = new Map<string, string>();
  for (const [name, value] of fields) {
    const former = standIns.get(value);
    if (former === undefined) continue;
    if (newNames.has(former))
      throw badRequest(`A migration returns the table ${former} twice. To rename it, delete its old field.`);
    newNames.set(former, name);
  }
  const isTaken = (name: string): boolean => standIns.has(fields.get(name));
  // Rows are not lost because a step has left out a table that the class still has, or that a field has hidden.
  const isLeftOut = ({ name }: StoredTable): boolean =>
    !newNames.has(name) && (isTaken(name) || !(declared.has(name) || old.graph.root.has(name)));
  dropTables(tables, tables.tables.filter(isLeftOut));
  // The rows of a table whose name another has taken must not pass that one's trigger.
  for (const each of tables.backlog ?? [])
    each.table = newNames.get(each.table) ?? (isTaken(each.table) ? `${each.table} (dropped)` : each.table);
  for (const table of tables.tables) table.name = newNames.get(table.name) ?? table.name;

  const imported: Fields[] = [];
  for (const [name, declaration] of declared) {
    const [table, rows] = [
      named(tables, name),
      standIns.has(fields.get(name)) ? [] : rowsIn(name, fields.get(name)),
    ];
    if ((table?.rows ?? rows.length) > 0) {
      const from = table === undefined ? old.version : (table.oldest ?? 1);
      requireSteps(`The table ${name} of ${JSON.stringify(object)}`, declaration.migrations, from, version);
    }
    if (table !== undefined) redeclare(tables, table, declaration, backend);
    if (rows.length === 0) continue;
    if (table !== undefined)
      throw badRequest(
        `A migration returns rows for ${name}, which is a table already. Add them in a method.`,
      );
    // The object may have slept through the versions for which the table has its own steps.
    const { classes } = backend.definition;
    const current = (row: unknown): unknown =>
      declaration.migrations === undefined
        ? row
        : decodeRow(backend, declaration, rowText(old.version, encodeValue(row, classes)));
    for (const part of filling(backend, createTable(tables, name, declaration, version), rows, current)) {
      imported.push(part);
      await pause();
    }
  }
  redeclareTriggers(tables, declared, backend, { isNewVersion: old.version < version, isAbsent });
  return { state, tables: stored === undefined && imported.length === 0 ? undefined : tables, imported };
}

function rowsIn(name: string, value: unknown): (readonly [key: unknown, row: unknown])[] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value) || value instanceof Set)
    return [...(value as unknown[])].map((row, at) => [addedKey(at + 1), row]);
  if (value instanceof Map) return [...(value as Map<unknown, unknown>)];
  if (typeof value === "object" && isPlain(value)) return Object.entries(value);
  throw badRequest(`${name} is a table, so a migration returns an array or a Map of its rows.`);
}

function* filling(
  backend: Backend,
  table: StoredTable,
  rows: ReturnType<typeof rowsIn>,
  current: (row: unknown) => unknown,
): Generator<Fields> {
  let [fields, startedAt]: [Fields, number] = [new Map(), 0];
  for (const [given, row] of rows) {
    const [key, text] = [checkedKey(given), encodeRow(backend, table.name, current(row))];
    fields.set(tableField(table.id, key), bytesOfText(text));
    for (const entry of allEntriesOf(table.indexes, key, text).flat()) fields.set(entry, new Uint8Array(0));
    table.rows++;
    table.bytes += bytesOfRow(key, text);
    table.next = nextAfter(table.next, key);
    if (fields.size < FIELDS_PER_COMMIT && table.bytes - startedAt < BYTES_PER_COMMIT) continue;
    yield fields;
    [fields, startedAt] = [new Map(), table.bytes];
  }
  if (fields.size > 0) yield fields;
}

/** The old tables while rows are imported. If that is cut short, the next owner removes them as garbage. */
export function whileImporting(old: StoredTables | undefined, { nextId }: StoredTables): StoredTables {
  const stored = copyOf(old);
  while (stored.nextId < nextId) stored.garbage.push(stored.nextId++);
  return stored;
}
