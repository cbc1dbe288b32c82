/** `table()`: a field of a served class whose rows stay in the cluster. docs/guides/tables.md has the user's view. */
import { checkOptions } from "../../client/calls/check-options.ts";
import { KvorumError } from "../../core/errors.ts";
import { keyspaceNameOf } from "../../core/text/keyspace-name.ts";
import { currentScope } from "../state/calls/scope.ts";
import { refusal } from "../state/errors.ts";
import type { Graph } from "../state/graph.ts";
import { checkSteps, type Migrations, migrationsOf } from "../state/steps.ts";
import { isTable, TABLE } from "../state/values/table-field.ts";
import type { TablePage } from "./page.ts";

export interface TableEntry<Row> {
  readonly key: string;
  readonly value: Row;
}

/** `after` and `before` leave their bound out, and `from` and `to` include it. */
export interface TableRange<Bound = string> extends TablePage {
  readonly after?: Bound | undefined;
  readonly before?: Bound | undefined;
  readonly from?: Bound | undefined;
  readonly to?: Bound | undefined;
  /**
   * Only with the `page` of a view: the list opens with a page on each side of this bound, and grows both ways.
   * If the bound later lies outside its rows, it opens anew there.
   */
  readonly around?: Bound | undefined;
}

/** Rows in ascending order. */
export interface TableRows<Row, Bound = string> {
  /** The first `count` rows in the range. */
  first(count: number, range?: TableRange<Bound>): Promise<TableEntry<Row>[]>;
  /** The last `count` rows in the range, also in ascending order. */
  last(count: number, range?: TableRange<Bound>): Promise<TableEntry<Row>[]>;
  /**
   * The number of rows in the range, or `max` if that is less, as for "99+". The object's owner reads a range once, and
   * then keeps its count up to date. The count of a whole table reads nothing.
   */
  count(range?: TableRange<Bound>, max?: number): Promise<number>;
}

type FieldOf<Row> = Row extends object ? keyof Row & string : never;

type ElementOf<Value> = Value extends readonly (infer Element)[] | ReadonlySet<infer Element>
  ? Element
  : Value;

/** A row is listed under each element of an array, and not at all under `undefined`. */
type Indexed<Row, Field> = Row extends unknown
  ? Field extends keyof Row
    ? Exclude<ElementOf<Row[Field]>, undefined>
    : never
  : never;

/**
 * Rows by key, in the order of their keys. Writes commit with their call, and reads see them at once. As in a `Map`,
 * changing an object that the call has read or stored changes its row. A later call must look it up again.
 */
export interface Table<Row> extends TableRows<Row> {
  /**
   * Stores the row under a new key, which follows all earlier ones.
   * Keys come again after a restore, so use `set` with a random id for a key that other systems keep.
   */
  add(row: Row): string;
  set(key: string, row: Row): void;
  delete(key: string): void;
  /** Deletes all rows, however many. */
  clear(): void;
  get(key: string): Promise<Row | undefined>;
  /** The rows that have this value in an indexed field, in the order of their keys. */
  by<Field extends FieldOf<Row>>(field: Field, value: Indexed<Row, Field>): TableRows<Row>;
  /** All rows in the order of an indexed field. A bound is a value of the field, or an entry that was read. */
  sortedBy<Field extends FieldOf<Row>>(field: Field): TableRows<Row, Indexed<Row, Field> | TableEntry<Row>>;
}

/** A table whose rows Kvorum keeps, each under the name of a listed object. */
export type ListTable<Row> = Omit<Table<Row>, "add" | "set" | "delete" | "clear">;

export interface TableOptions<Row> {
  /** Makes it a list of the objects of this keyspace, whose class names it in the option `listed`. Methods only read it. */
  readonly of?: string;
  /** The fields to index. They hold strings, numbers, booleans, dates or null, or arrays of those. */
  readonly by?: readonly FieldOf<Row>[];
  /**
   * A step for each version of the class from 2 on, or null if that version changes no row. Step 3 gets a row of
   * version 2, and returns one of version 3, or changes `old`. An object whose rows lack a step is refused.
   */
  // oxlint-disable-next-line typescript/no-explicit-any -- The types of earlier versions no longer exist.
  readonly migrations?: { readonly [version: number]: ((old: any, from: number) => unknown) | null };
  /** Refused. Write a step for each version in `migrations`. */
  readonly migrate?: never;
  /**
   * The trigger: a method `(key, row, old)` that runs for each changed row, in the same commit. It cannot await.
   * `row` is undefined for a deleted row, and `old` for a new one. The `_` in its name keeps callers from it.
   * `old` is the last `row` that it got, even if a migration has changed it since. A fourth parameter gets its version.
   */
  readonly onChange?: `_${string}`;
}

export interface TableDeclaration {
  readonly of?: string | undefined;
  readonly by: readonly string[];
  readonly migrations: Migrations | undefined;
  readonly onChange: string | undefined;
}

/** What the context of a served call has. */
export interface TableContext {
  openTable(name: string): Table<unknown>;
}

const badRequest = (problem: string): KvorumError => refusal(new KvorumError("bad-request", problem));

/** The value of the field. It holds no rows, and passes each use on to the running call. */
class TableField implements Table<unknown> {
  readonly [TABLE]: TableDeclaration;

  constructor(declaration: TableDeclaration) {
    this[TABLE] = declaration;
  }

  checkOwner(instance: object): void {
    const { onChange } = this[TABLE];
    if (onChange === undefined) return;
    const method: unknown = Reflect.get(instance, onChange);
    if (typeof method !== "function")
      throw badRequest(`onChange names ${onChange}(), which the class lacks.`);
    if (Symbol.toStringTag in method)
      throw badRequest(
        `${onChange}() is a trigger, which cannot await or yield. For that, have it send a message.`,
      );
  }

  add(row: unknown): string {
    return opened(this).add(row);
  }
  set(key: string, row: unknown): void {
    opened(this).set(key, row);
  }
  delete(key: string): void {
    opened(this).delete(key);
  }
  clear(): void {
    opened(this).clear();
  }
  get(key: string): Promise<unknown> {
    return opened(this).get(key);
  }
  count(range?: TableRange, max?: number): Promise<number> {
    return opened(this).count(range, max);
  }
  first(count: number, range?: TableRange): Promise<TableEntry<unknown>[]> {
    return opened(this).first(count, range);
  }
  last(count: number, range?: TableRange): Promise<TableEntry<unknown>[]> {
    return opened(this).last(count, range);
  }
  by(field: never, value: never): TableRows<unknown> {
    return opened(this).by(field, value);
  }
  sortedBy(field: never): TableRows<unknown, TableEntry<unknown>> {
    return opened(this).sortedBy(field);
  }
}

function opened(field: TableField): Table<unknown> {
  const scope = currentScope();
  if (scope?.state === undefined)
    throw badRequest(
      "A table works in the methods and named views of its object, not in the constructor or in a migration. " +
        "To fill one, have a migration return an array or a Map for it. To change its rows, use table({ migrations }).",
    );
  if (!("openTable" in scope.context))
    throw badRequest(
      "Only methods and named views can read a table. Declare a view under views, and keep what allow needs in fields.",
    );
  for (const [name, value] of (scope.state as Graph).transient ?? [])
    if (value === field) return (scope.context as TableContext).openTable(name as string);
  throw badRequest("This table is not a field of the running object. Only the constructor can make one.");
}

/** Declares a list as a field of a served class: `chargers = table<Row>({ of: "chargers", by: ["status"] })`. */
export function table<Row>(options: TableOptions<Row> & { readonly of: string }): ListTable<Row>;
/** Declares a table as a field of a served class: `messages = table<Message>({ by: ["author"] })`. */
export function table<Row>(options?: TableOptions<Row>): Table<Row>;
export function table<Row>(options: TableOptions<Row> = {}): Table<Row> {
  if ((options as { copy?: unknown } | null)?.copy === true)
    throw badRequest(
      "A table has no option copy. Where an object changes after add or set, store plainCopy(row).",
    );
  checkOptions(options, {
    of: "",
    by: "index indexes indices",
    migrations: "migration upgrade steps",
    migrate: "",
    onChange: "trigger triggers onWrite",
  });
  const { of, by = [], onChange } = options;
  if (of !== undefined && typeof of !== "string")
    throw badRequest(`of names the keyspace of the listed objects, as in table({ of: "chargers" }).`);
  // A step could not tell an old row from one that a newer listed class has sent already.
  if (of !== undefined && options.migrations !== undefined)
    throw badRequest(
      "A list has no migrations. Change the method that gives its rows, and all are sent anew.",
    );
  if (!Array.isArray(by) || !by.every((field) => typeof field === "string"))
    throw badRequest(`by lists the fields to index, as in table({ by: ["author"] }).`);
  const migrations = migrationsOf(options);
  if (onChange !== undefined && (typeof onChange !== "string" || !onChange.startsWith("_")))
    throw badRequest(
      `onChange names a method that begins with _, so that no caller can call it: "_onMessage".`,
    );
  return new TableField({
    of: of && keyspaceNameOf(of),
    by: [...new Set(by)],
    migrations,
    onChange,
  }) as unknown as Table<Row>;
}

/** Throws `bad-request` unless the steps of each table fit the version and the steps of its class. */
export function checkTableSteps(
  tables: ReadonlyMap<string, TableDeclaration>,
  ofClass: { readonly version: number; readonly migrations: Migrations | undefined },
): void {
  for (const [name, { migrations }] of tables)
    checkSteps(`The table ${name}`, migrations, ofClass.version, ofClass.migrations);
}

/** The tables of a state, by the names of their fields. */
export function tablesIn({ transient }: Pick<Graph, "transient">): Map<string, TableDeclaration> {
  const tables = new Map<string, TableDeclaration>();
  for (const [name, value] of transient ?? [])
    if (isTable(value)) tables.set(name as string, value[TABLE] as TableDeclaration);
  return tables;
}
