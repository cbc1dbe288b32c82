/** How the hash of a served object holds its tables (src/objects/served/tables/SPEC.md). */
import { plural } from "../../core/text/plural.ts";
import { type Call, call } from "../types/call.ts";
import { arrayOf, bytesListOf, isOne } from "../types/replies.ts";
import { textOf } from "./messages.ts";

export interface StoredIndex {
  /** The field of the rows that it sorts by. */
  readonly field: string;
  readonly id: number;
  /** Whether it has the entries of all rows. */
  isBuilt: boolean;
}

export interface StoredTable {
  /** The object's field. */
  name: string;
  readonly id: number;
  rows: number;
  bytes: number;
  /** The number in the key of the next row that is added. */
  next: number;
  /** The version of the class that has last declared it. */
  version: number;
  indexes: StoredIndex[];
  /** The rows from this key on have yet to be indexed or migrated. */
  cursor?: string | undefined;
  pass?: Pass | undefined;
  /** No row has an earlier version. Release 0.5.0 does not tell. */
  oldest?: number | undefined;
  /** Rows before this version have yet to pass the table's steps. */
  migratesTo?: number | undefined;
  failed?: FailedRows | undefined;
  /** The method that gets its changes. */
  trigger?: string | undefined;
  /** The checksum of the lines with which an import has last edited its rows. Only the command reads it. */
  edit?: string;
}

/** Rows that a trigger has yet to get (src/objects/served/triggers/SPEC.md). */
export interface Backlog {
  readonly kind: "added" | "changed" | "removed";
  table: string;
  method: string;
  /** The id of the table that has the rows. */
  readonly rows: number;
  /** That table is no longer the object's. */
  isDropped?: true;
  /** Old rows of a version before this one need the table's steps, which show what they have reshaped. */
  migratesTo?: number | undefined;
  /** The key at which the work goes on. */
  from: string;
  /** The keys of `add` from this number on are not among the rows. */
  readonly next?: number | undefined;
  /** For changed rows: the id under which they are kept as the trigger has last got them. */
  readonly marks?: number | undefined;
  /** For removed rows: those that it never got. */
  readonly unseen?: Pick<Backlog, "from" | "next"> | undefined;
  /** The id under which the fields of the erased object are kept. */
  state?: number;
  /** Why the next row has failed, and its key. */
  problem?: string | undefined;
  failedKey?: string | undefined;
}

/** It has done so many `rows` before this `cursor`. One that repeats failed rows stops before the key `end`. */
interface Pass {
  readonly cursor: string;
  readonly rows: number;
  readonly end?: string | undefined;
  /** A migration begins with a dry run, which goes on at this key. Null once that has ended. */
  readonly dryRun?: string | null;
  /** The ids of the indexes in which the steps have moved no row so far. */
  readonly unchanged?: readonly number[];
}

/** The rows that the last pass could not migrate, which lie among others from the key `first` to `last`. */
interface FailedRows {
  readonly count: number;
  readonly first: string;
  readonly last: string;
  /** Of the first: its place in the pass, its error, and who has tried it. */
  readonly rowsBefore: number;
  readonly problem: string;
  readonly server: string;
}

/** The indexes that will answer after the dry run of a migration, unless that finds a row which moves in them. */
export const indexesInDryRun = ({ migratesTo, pass, indexes }: StoredTable): StoredIndex[] =>
  migratesTo === undefined || pass === undefined || pass.dryRun === null
    ? []
    : indexes.filter(({ id, isBuilt }) => pass.unchanged?.includes(id) ?? isBuilt);

/** Whether an index lists each row by its present values. */
export function isUsable(table: StoredTable | undefined, field: string): boolean {
  if (table === undefined) return true;
  const { cursor, migratesTo, pass, indexes } = table;
  const index = indexes.find((each) => each.field === field);
  if (index?.isBuilt !== true) return false;
  if (cursor === undefined || (migratesTo === undefined && cursor !== "")) return true;
  return pass?.dryRun === null && pass.unchanged!.includes(index.id);
}

/** The version up to which the rows are known to need no step. */
export const migratedVersion = ({ version, oldest, migratesTo, cursor, pass }: StoredTable): number =>
  oldest !== undefined && migratesTo === undefined && cursor === pass?.cursor ? version : (oldest ?? 1);

/** Rows that were deleted behind the cursor still count as done. */
export const passText = (done: number, rows: number): string =>
  `${Math.min(done, rows)} of ${plural(rows, "row")} done`;

/** What operators see of a table that has work left. */
export interface TableUpkeep {
  readonly table: string;
  readonly rows: number;
  readonly done: number | null;
  readonly migratesTo: number | null;
  readonly failed: { readonly count: number; readonly first: string; readonly problem: string } | null;
  /** Present if the work is that of the trigger. */
  readonly trigger?:
    | { readonly method: string; readonly from: string; readonly problem: string | null }
    | undefined;
}

export const upkeepOf = ({ name, rows, cursor, pass, migratesTo, failed }: StoredTable): TableUpkeep | [] =>
  cursor === undefined && failed === undefined
    ? []
    : {
        table: name,
        rows,
        done: cursor === undefined ? null : (pass?.rows ?? 0),
        migratesTo: migratesTo ?? null,
        failed:
          failed === undefined ? null : { count: failed.count, first: failed.first, problem: failed.problem },
      };

export const upkeepOfBacklog = (
  { table, method, from, problem }: Backlog,
  tables: readonly StoredTable[],
): TableUpkeep => ({
  table,
  rows: tables.find(({ name }) => name === table)?.rows ?? 0,
  done: null,
  migratesTo: null,
  failed: null,
  trigger: { method, from, problem: problem ?? null },
});

export function upkeepText({ table, rows, done, migratesTo, failed, trigger }: TableUpkeep): string {
  if (trigger !== undefined)
    return (
      trigger.problem ??
      `Rows of ${table} wait for ${trigger.method}()${trigger.from && `, from the key ${JSON.stringify(trigger.from)} on`}.`
    );
  const work = migratesTo === null ? "indexed" : `migrated to version ${migratesTo}`;
  const pass = done === null ? "" : `The table ${table} is being ${work}: ${passText(done, rows)}.`;
  if (failed === null) return pass;
  const rowsText = `${plural(failed.count, "row")} of ${table}`;
  return `${pass} ${rowsText} cannot be migrated, such as ${failed.first}: ${failed.problem}`.trimStart();
}

/** Part of each commit's progress. */
export interface StoredTables {
  /** Counts the changes of tables. */
  revision: number;
  /** Tables and indexes never get an id again. */
  nextId: number;
  tables: StoredTable[];
  /** The ids of dropped tables and indexes whose fields have yet to be removed. */
  garbage: number[];
  /** The oldest first. Never empty. */
  backlog?: Backlog[] | undefined;
}

/** The fields from `from` up to, but without, `to`. */
export interface Span {
  readonly from: string;
  readonly to: string;
}

/** All fields of an object except those of tables. */
export const BEFORE_TABLES: Span = { from: "", to: "~" };

/** The field of a row, or of an entry of an index. */
export const tableField = (id: number, key: string): string => `~${id}:${key}`;

export const keyIn = (field: string): string => field.slice(field.indexOf(":") + 1);

export const spanOf = (id: number): Span => ({ from: `~${id}:`, to: `~${id};` });

/** All fields of an object, except those of these tables and indexes. */
export function spansWithout(ids: readonly number[]): Span[] {
  const gaps = ids.map(spanOf).sort((one, other) => (one.from < other.from ? -1 : 1));
  return ["", ...gaps.map(({ to }) => to)].map((from, at) => ({ from, to: gaps[at]?.from ?? "\x7f" }));
}

/** `value` is encoded as an argument is. `version` is that of the class which wrote it. */
export const rowText = (version: number, value: string): string => `${version} ${value}`;

export const valueInRow = (row: string): string => row.slice(row.indexOf(" ") + 1);

export const versionOfRow = (row: string): number => Number.parseInt(row, 10);

export const bytesOfTables = (stored: StoredTables | undefined): number =>
  stored?.tables.reduce((sum, { bytes }) => sum + bytes, 0) ?? 0;

export interface FieldPage {
  readonly fields: readonly (readonly [field: string, value: Uint8Array])[];
  /** The span goes on beyond the last of them. */
  readonly hasMore: boolean;
}

/** Reads up to `limit` fields in the order of their bytes, and about a mebibyte at most. */
export const fieldRange = (
  { from, to }: Span,
  limit: number,
  isReverse = false,
): Call<FieldPage, ".hrange"> =>
  call(".hrange", [from, to, limit, Number(isReverse)], (reply) => {
    const [more, found] = arrayOf(reply);
    const flat = bytesListOf(found!);
    const fields = Array.from(
      { length: flat.length / 2 },
      (_, at) => [textOf(flat[2 * at]!), flat[2 * at + 1]!] as const,
    );
    return { fields, hasMore: isOne(more!) };
  });
