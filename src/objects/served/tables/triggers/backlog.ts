/** What the catalog says of triggers: which rows they have seen, and which they have yet to get (../../triggers/SPEC.md). */
import type { Backlog, StoredTable, StoredTables } from "../../../../api/objects/tables.ts";
import type { TableDeclaration } from "../../../classes/table.ts";
import type { Backend } from "../../base/backend.ts";
import { named, nextAfter } from "../catalog.ts";
import { compare } from "../order.ts";

export const backlogOf = (stored: StoredTables, { id }: StoredTable, kind: Backlog["kind"]) =>
  stored.backlog?.find((each) => each.rows === id && each.kind === kind);

/** The next backlog of one table. Rows are added last, since they may have the keys of removed ones. */
export function nextBacklog({ backlog = [] }: StoredTables, name: string): Backlog | undefined {
  const own = backlog.filter(({ table }) => table === name);
  return own.find(({ kind }) => kind !== "added") ?? own[0];
}

/** Whether the key is among those that a backlog of added rows has yet to reach. */
export const isUnseen = (added: Backlog["unseen"], key: string): boolean =>
  added !== undefined &&
  compare(key, added.from) >= 0 &&
  (added.next === undefined || nextAfter(added.next, key) === added.next);

function begin(
  stored: StoredTables,
  table: StoredTable,
  rest: Pick<Backlog, "kind" | "next" | "marks">,
): Backlog {
  const { name, id, trigger } = table;
  const backlog = { ...rest, table: name, rows: id, method: trigger!, from: "" };
  (stored.backlog ??= []).push(backlog);
  return backlog;
}

/** Gives a table its trigger. Its rows wait if it has any already, or if earlier ones have yet to be removed. */
export function attach(stored: StoredTables, table: StoredTable, method: string, hasRows: boolean): void {
  const earlier = stored.backlog?.filter((each) => each.table === table.name) ?? [];
  table.trigger = method;
  // New keys of `add` need not wait. Behind a long backlog they do, so that the next `clear` adds nothing to it.
  const next = earlier.length > 1 ? undefined : Math.max(table.next, earlier[0]?.next ?? 1);
  if (hasRows || earlier.length > 0) begin(stored, table, { kind: "added", next });
}

/**
 * For a change that the trigger does not get in its commit: the id under which to keep the old row, if it has seen
 * that.
 */
export function marksFor(
  stored: StoredTables,
  table: StoredTable,
  key: string,
  migratesTo: number | undefined = table.migratesTo,
): number | undefined {
  if (table.trigger === undefined || isUnseen(backlogOf(stored, table, "added"), key)) return undefined;
  const changed =
    backlogOf(stored, table, "changed") ?? begin(stored, table, { kind: "changed", marks: stored.nextId++ });
  changed.migratesTo = migratesTo ?? changed.migratesTo;
  return changed.marks;
}

export function endBacklog(stored: StoredTables, ended: Backlog): void {
  const rest = stored.backlog!.filter((each) => each !== ended);
  stored.backlog = rest.length === 0 ? undefined : rest;
  if (ended.kind !== "added") stored.garbage.push(ended.marks ?? ended.rows);
  if (ended.state && !rest.some(({ state }) => state === ended.state)) stored.garbage.push(ended.state);
}

/** Takes up a deploy. As an index does, a trigger goes only with a new version, so that a rollback loses nothing. */
export function redeclareTriggers(
  stored: StoredTables,
  declared: ReadonlyMap<string, TableDeclaration>,
  backend: Backend,
  { isNewVersion, isAbsent }: { readonly isNewVersion: boolean; readonly isAbsent: boolean },
): void {
  for (const backlog of stored.backlog ?? []) {
    const declaration = declared.get(backlog.table);
    backlog.method = declaration?.onChange ?? backlog.method;
    backlog.problem = undefined;
    if (isNewVersion && declaration?.migrations !== undefined)
      backlog.migratesTo = backend.definition.version;
    const isUndeclared = declaration === undefined && named(stored, backlog.table) !== undefined;
    if (isNewVersion && !isUndeclared && !canPass(backlog, declared, backend)) endBacklog(stored, backlog);
  }
  // A table that the class lacks keeps its trigger with its rows, which would otherwise pass it again on their return.
  for (const table of isAbsent ? [] : stored.tables.filter(({ name }) => declared.has(name))) {
    const method = declared.get(table.name)?.onChange;
    if (method !== undefined && table.trigger === undefined) attach(stored, table, method, table.rows > 0);
    else if (method !== undefined || isNewVersion) table.trigger = method;
  }
}

/** The rows of a dropped table still pass its trigger, if the class has kept the method. */
export function canPass(
  { table, method, isDropped }: Backlog,
  declared: ReadonlyMap<string, TableDeclaration>,
  { definition }: Backend,
): boolean {
  return declared.has(table)
    ? declared.get(table)!.onChange !== undefined
    : isDropped === true && definition.has(method);
}
