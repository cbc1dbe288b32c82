/** When a table needs a pass over its rows, and what the end of one proves (SPEC.md, TB9). */
import type { StoredTable, StoredTables } from "../../../api/objects/tables.ts";
import type { TableDeclaration } from "../../classes/table.ts";
import { MissingStepError } from "../../state/steps.ts";
import type { Backend } from "../base/backend.ts";
import { named } from "./catalog.ts";
import { successor } from "./order.ts";

export const missingIndexes = ({ indexes }: StoredTable, { by }: TableDeclaration): string[] =>
  by.filter((field) => !indexes.some((index) => index.field === field));

/** Whether the declared steps may have rows to change. */
export const mayMigrate = ({ oldest = 1, version }: StoredTable, { migrations }: TableDeclaration): boolean =>
  migrations !== undefined && oldest < version;

/**
 * Takes up what a deploy has changed in a declaration. An index goes only with a new version: until then, a server of
 * the earlier deploy may own the object again.
 */
export function redeclare(
  stored: StoredTables,
  table: StoredTable,
  declaration: TableDeclaration,
  { definition: { version }, server }: Backend,
): void {
  const added = missingIndexes(table, declaration);
  table.indexes.push(...added.map((field) => ({ field, id: stored.nextId++, isBuilt: false })));
  // Servers of 0.5.0 move the cursor without noting the rows that fail.
  const isForeign = table.cursor !== table.pass?.cursor;
  if (isForeign || table.version < version) table.oldest ??= 1;
  if (table.version < version) {
    const removed = table.indexes.filter(({ field }) => !declaration.by.includes(field));
    stored.garbage.push(...removed.map(({ id }) => id));
    table.indexes = table.indexes.filter((index) => !removed.includes(index));
    table.version = version;
  }
  const migrates = mayMigrate(table, declaration) && table.migratesTo !== version;
  // A table that 0.5.0 has migrated is only checked, and its indexes answer meanwhile.
  if (migrates && table.oldest !== undefined) table.migratesTo = version;
  if (added.length > 0 || migrates || isForeign) beginPass(table, "", 0);
  // Another server may have a corrected step.
  else if (table.failed !== undefined && table.failed.server !== server) retryFailed(table);
  // A server of 0.5.0 may have begun the pass anew, at the very same key.
  else if (table.pass !== undefined) table.pass = { ...table.pass, end: undefined };
}

export function beginPass(table: StoredTable, cursor: string, rows: number, end?: string): void {
  table.cursor = cursor;
  table.pass = { cursor, rows, end };
  table.failed = undefined;
}

export function retryFailed(table: StoredTable): void {
  const { first, last, rowsBefore } = table.failed!;
  beginPass(table, first, rowsBefore, table.cursor === undefined ? successor(last) : undefined);
}

export function endPass(table: StoredTable, hasMigrations: boolean): void {
  table.cursor = table.pass = undefined;
  // A row that a step rejects has no new values. One that merely lacks its step would be missed.
  for (const index of table.indexes) index.isBuilt = hasMigrations || table.failed === undefined;
  if (table.failed !== undefined) return;
  table.oldest = hasMigrations ? table.version : (table.migratesTo ?? table.oldest);
  table.migratesTo = undefined;
}

/** Where `migrations` was removed too early, puts in a step that refuses the rows which still need it. */
export function withOwedMigrations(
  declared: ReadonlyMap<string, TableDeclaration>,
  stored: StoredTables | undefined,
  version: number,
): Map<string, TableDeclaration> {
  const all = new Map(declared);
  for (const [name, declaration] of declared) {
    const owing = [named(stored, name), ...(stored?.backlog?.filter(({ table }) => table === name) ?? [])];
    const to = Math.max(...owing.map((each) => each?.migratesTo ?? 0));
    if (to === 0 || declaration.migrations !== undefined) continue;
    const refuse = (_row: unknown, from: number): never => {
      throw new MissingStepError(
        `A row of ${name} still has version ${from}. Put the table's migration to version ${to} back, until upgrade() has succeeded.`,
      );
    };
    const migrations = new Map<number, typeof refuse | null>([[to, refuse]]);
    for (let later = to + 1; later <= version; later++) migrations.set(later, null);
    all.set(name, { ...declaration, migrations });
  }
  return all;
}
