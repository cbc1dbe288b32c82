/** What a table's `migrate` makes of rows, and which indexes it leaves as they are (SPEC.md, T9). */
import { type StoredTable, versionOfRow } from "../../../api/objects/tables.ts";
import type { TableDeclaration, TableEntry } from "../../classes/table.ts";
import { contained, logFailure } from "../../state/calls/floating.ts";
import type { Backend } from "../storage/backend.ts";
import { allEntriesOf, decodeRow, encodeRow } from "./catalog.ts";
import { badRequest, entriesOf } from "./order.ts";

export const needsMigration = (table: StoredTable, { migrate }: TableDeclaration, text: string): boolean =>
  migrate !== undefined && versionOfRow(text) < (table.migratesTo ?? table.version);

/** The new text, or why there is none. */
export function migratedRow(
  backend: Backend,
  { name }: StoredTable,
  declaration: TableDeclaration,
  text: string,
): string | { readonly cause: unknown } {
  try {
    return contained("the migrate of a table", logFailure, () =>
      encodeRow(backend, name, decodeRow(backend, declaration, text)),
    );
  } catch (cause) {
    return { cause };
  }
}

/** Takes the indexes that this row's migration changes from those that may answer during the pass. */
export function noteMigration(table: StoredTable, before: string, after: string): void {
  const { pass, indexes } = table;
  if (pass?.unchanged === undefined) return;
  const candidates = indexes.filter(({ id }) => pass.unchanged!.includes(id));
  const [old, next] = [allEntriesOf(candidates, "", before), allEntriesOf(candidates, "", after)];
  const left = candidates.filter((_, at) => old[at]!.join() === next[at]!.join());
  if (left.length < candidates.length) table.pass = { ...pass, unchanged: left.map(({ id }) => id) };
}

/**
 * A row that could not be migrated keeps its entries, so that a read fails instead of silently leaving it out. If its
 * `migrate` now returns a `row`, that must not pass for one with the old value.
 */
export function checkListed(
  table: StoredTable,
  field: string,
  { key, value }: TableEntry<string>,
  row: unknown,
): void {
  const index = table.indexes.find((each) => each.field === field)!;
  if (allEntriesOf([index], key, value).join() === entriesOf(index, key, row).join()) return;
  throw badRequest(
    `The row ${JSON.stringify(key)} of ${table.name} is not migrated, and so still listed by its old ${field}. Run upgrade().`,
  );
}
