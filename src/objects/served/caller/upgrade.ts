/** Has a server upgrade one object, and watches its hash until its rows, indexes and triggers are done too. */
import { textOf } from "../../../api/objects/messages.ts";
import {
  type Backlog,
  fieldRange,
  keyIn,
  spanOf,
  type StoredTable,
  tableField,
  versionOfRow,
} from "../../../api/objects/tables.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { plural } from "../../../core/text/plural.ts";
import type { Definition } from "../../classes/definition.ts";
import { ObjectState } from "../../classes/object-state.ts";
import { type TableDeclaration, tablesIn } from "../../classes/table.ts";
import { type FailedRow, FailedRowsError } from "../../classes/upgrade.ts";
import { successor } from "../tables/order.ts";
import { mayMigrate, missingIndexes } from "../tables/passes.ts";
import type { Inventory } from "./inventory.ts";

const POLL_MS = 100;
/** Without progress for so many polls, the request is repeated: that finds a new owner, or that there is none. */
const POLLS_PER_REQUEST = 20;
const MAX_STALL_MS = 60_000;
const ROWS_PER_READ = 1_000;
const MAX_KEYS_IN_MESSAGE = 20;

interface Upgrading {
  readonly name: string;
  readonly definition: Definition;
  readonly inventory: Inventory;
  /** Has the owner load the object. It answers with the names of the tables that it keeps up. */
  request(): Promise<readonly string[]>;
  sleep(duration: Millis): Promise<void>;
}

const outdated = (problem: string): KvorumError =>
  new KvorumError("outdated", problem, "Update the servers.");

const lacksTrigger = ({ trigger }: StoredTable, declaration: TableDeclaration | undefined): boolean =>
  trigger === undefined && declaration?.onChange !== undefined;

const isBehind = (table: StoredTable, declaration: TableDeclaration | undefined): boolean =>
  declaration !== undefined &&
  ((table.cursor ?? table.migratesTo) !== undefined ||
    mayMigrate(table, declaration) ||
    lacksTrigger(table, declaration) ||
    missingIndexes(table, declaration).length > 0);

/** Resolves to what the object counts as. The hash that a deleted one leaves for a while has a version too. */
export async function upgradeObject(object: Upgrading): Promise<"upgraded" | "current" | null> {
  const { name, definition, inventory } = object;
  const { version, canConstruct } = definition;
  const before = await inventory.find(name);
  if (before === null) return null;
  const outcome = !before.exists ? null : before.version < version ? "upgraded" : "current";
  if (before.version > version) return outcome;
  // Null: only a server can tell.
  const declared =
    canConstruct && before.tables.length > 0 ? tablesIn(ObjectState.create(definition, name).graph) : null;
  const hasWork =
    before.backlog.length > 0 ||
    before.tables.some((table) => declared === null || isBehind(table, declared.get(table.name)));
  if (before.version === version && !hasWork) return outcome;

  const problems: string[] = [];
  let rows: FailedRow[] = [];
  for (const table of await passedTables(object)) {
    const declaration = table.version === version ? declared?.get(table.name) : undefined;
    const [field] = declaration === undefined ? [] : missingIndexes(table, declaration);
    if (field !== undefined) throw outdated(`Its server has no index of ${table.name} by ${field}.`);
    if (lacksTrigger(table, declaration)) throw outdated(`Its server has no onChange for ${table.name}.`);
    if (table.migratesTo === undefined && !(declaration && mayMigrate(table, declaration))) continue;
    const keys = await unmigratedKeys(object, table);
    if (keys.length === 0) continue;
    rows = rows.concat(keys.map((key) => ({ table: table.name, key })));
    const listed =
      keys.slice(0, MAX_KEYS_IN_MESSAGE).join(", ") + (keys.length > MAX_KEYS_IN_MESSAGE ? ", …" : "");
    const reason = table.failed?.problem ?? "Its server has left that undone.";
    problems.push(`${plural(keys.length, "row")} of ${table.name} cannot be migrated (${listed}): ${reason}`);
  }
  if (rows.length > 0) throw new FailedRowsError(problems.join(" "), rows);
  await passedTriggers(object, declared);
  return outcome;
}

/** Resolves when the triggers that this class has have got all rows. */
async function passedTriggers(
  { name, definition, inventory, request, sleep }: Upgrading,
  declared: ReadonlyMap<string, TableDeclaration> | null,
): Promise<void> {
  const isPassed = ({ table, method }: Backlog): boolean =>
    declared?.has(table) ? declared.get(table)!.onChange !== undefined : definition.has(method);
  for (let [last, stalls] = ["", 0]; ; await sleep(POLL_MS)) {
    const backlog = (await inventory.find(name))?.backlog.filter(isPassed) ?? [];
    if (backlog.length === 0) return;
    const position = JSON.stringify(backlog);
    [last, stalls] = [position, position === last ? stalls + 1 : 1];
    if (stalls % POLLS_PER_REQUEST !== 0) continue;
    const stuck = backlog.filter(({ problem }) => problem !== undefined);
    const rows = stuck.flatMap(({ table, failedKey: key }) => (key === undefined ? [] : { table, key }));
    if (stuck.length > 0)
      throw new FailedRowsError(stuck.map(({ problem }) => problem).join(" "), rows, "trigger");
    if (stalls * POLL_MS >= MAX_STALL_MS) {
      const hint =
        "Its server may lack the trigger, its messages may wait, or its keyspace be full. See onError.";
      throw new KvorumError("timeout", `${backlog[0]!.method}() got no row within ${MAX_STALL_MS} ms.`, hint);
    }
    await request();
  }
}

/** Resolves to the tables that the owner keeps up, once it has passed over them. */
async function passedTables({
  name,
  definition: { version },
  inventory,
  request,
  sleep,
}: Upgrading): Promise<StoredTable[]> {
  let keptUp = await request();
  for (let [last, stalls] = ["", 0]; ; await sleep(POLL_MS)) {
    const found = await inventory.find(name);
    if (found === null) return [];
    if (found.version < version) throw outdated(`No server has version ${version} of the class.`);
    const tables = found.tables.filter((table) => keptUp.includes(table.name));
    const unfinished = tables.find(({ cursor }) => cursor !== undefined);
    if (unfinished === undefined) return tables;
    const position = tableField(unfinished.id, unfinished.pass?.dryRun ?? unfinished.cursor!);
    [last, stalls] = [position, position === last ? stalls + 1 : 1];
    if (stalls * POLL_MS >= MAX_STALL_MS) {
      const problem = `No row of ${unfinished.name} was rewritten within ${MAX_STALL_MS} ms.`;
      throw new KvorumError("timeout", problem, "Its keyspace may be full. The server's onError says why.");
    }
    if (stalls % POLLS_PER_REQUEST === 0) keptUp = await request();
  }
}

/** They are not stored as a list, since all rows of a table may fail. */
async function unmigratedKeys({ name, inventory }: Upgrading, table: StoredTable): Promise<string[]> {
  const { id, version, migratesTo = version, failed } = table;
  const keys: string[] = [];
  const to = failed === undefined ? spanOf(id).to : successor(tableField(id, failed.last));
  for (let from = tableField(id, failed?.first ?? ""); ;) {
    const { fields, hasMore } = await inventory.read(name, fieldRange({ from, to }, ROWS_PER_READ));
    for (const [field, row] of fields) if (versionOfRow(textOf(row)) < migratesTo) keys.push(keyIn(field));
    if (!hasMore) return keys;
    from = successor(fields.at(-1)![0]);
  }
}
