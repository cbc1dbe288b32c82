/** What a table's steps make of rows, and which indexes they leave as they are (SPEC.md, TB9). */
import { type StoredIndex, type StoredTable, valueInRow, versionOfRow } from "../../../api/objects/tables.ts";
import { decodeValue } from "../../classes/encoding.ts";
import type { TableDeclaration, TableEntry } from "../../classes/table.ts";
import { contained, logFailure } from "../../state/calls/floating.ts";
import type { Backend } from "../base/backend.ts";
import { decodeRow } from "./catalog.ts";
import { badRequest, entriesOf } from "./order.ts";

export const needsMigration = (table: StoredTable, { migrations }: TableDeclaration, text: string): boolean =>
  migrations !== undefined && versionOfRow(text) < (table.migratesTo ?? table.version);

/** What `use` makes of the migrated row, or what either of them has thrown. */
export function withMigrated<R>(
  backend: Backend,
  declaration: TableDeclaration,
  text: string,
  use: (row: unknown) => R,
): R | { readonly cause: unknown } {
  try {
    return contained("the migration of a table", logFailure, () =>
      use(decodeRow(backend, declaration, text)),
    );
  } catch (cause) {
    return { cause };
  }
}

/** Those of the indexes in which a migrated row has the place of its old text. */
function unmovedIn(indexes: readonly StoredIndex[], text: string, row: unknown): StoredIndex[] {
  const old = indexes.length === 0 ? undefined : decodeValue(valueInRow(text));
  return indexes.filter((index) => entriesOf(index, "", old).join() === entriesOf(index, "", row).join());
}

/** Takes the indexes that this row's migration changes from those that may answer during the pass. */
export function noteMigration(table: StoredTable, before: string, row: unknown): void {
  const { pass, indexes } = table;
  if (pass?.unchanged === undefined) return;
  const candidates = indexes.filter(({ id }) => pass.unchanged!.includes(id));
  const left = unmovedIn(candidates, before, row);
  if (left.length < candidates.length) table.pass = { ...pass, unchanged: left.map(({ id }) => id) };
}

/**
 * A row that could not be migrated keeps its entries, so that a read fails instead of silently leaving it out. If its
 * migration now returns a `row`, that must not pass for one with the old value.
 */
export function checkListed(
  table: StoredTable,
  field: string,
  { key, value }: TableEntry<string>,
  row: unknown,
): void {
  const index = table.indexes.find((each) => each.field === field)!;
  if (unmovedIn([index], value, row).length > 0) return;
  throw badRequest(
    `The row ${JSON.stringify(key)} of ${table.name} is not migrated, and so still listed by its old ${field}. Run upgrade().`,
  );
}
