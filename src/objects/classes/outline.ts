/** What a server publishes of its class, so that an import can check a file, and the next build itself, without the code. */
import type { ClassOutline, TableOutline } from "../../api/objects/published.ts";
import { addToShape, type Shape } from "../../api/objects/shape.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Initial } from "../state/construct.ts";
import { earliestVersion, type Migrations } from "../state/steps.ts";
import { utf8Length } from "../state/values/storable.ts";
import type { ValueClasses } from "../state/values/value-classes.ts";
import { encodeResult } from "./encoding.ts";
import { type TableDeclaration, tablesIn } from "./table.ts";

/** Each server reads the outlines of its keyspace once a minute. */
const MAX_OUTLINE_BYTES = 16 * 1024;
const MAX_INITIAL_BYTES = 256 * 1024;

/** The members of a class, as its constructor makes them. */
export interface Declared {
  readonly fields: readonly string[];
  /** Objects need not have these fields, nor any table. */
  readonly unset: readonly string[];
  readonly tables: readonly string[];
  /** Includes the tables. */
  readonly transient: readonly string[];
  readonly tablesHaveSteps: boolean;
  /** The keyspaces whose objects its tables list, by table. */
  readonly lists: ReadonlyMap<string, string>;
}

export function declaredIn(initial: Initial): Declared {
  const tables = tablesIn(initial);
  return {
    fields: [...initial.fields.keys()],
    unset: initial.unset,
    tables: [...tables.keys()],
    transient: [...initial.transient.keys()],
    tablesHaveSteps: [...tables.values()].some(({ migrations }) => migrations !== undefined),
    lists: new Map([...tables].flatMap(([name, { of }]) => (of === undefined ? [] : [[name, of]]))),
  };
}

function functionsOf(Class: { readonly prototype?: object }): string[] {
  if (Class.prototype === undefined) return [];
  return [...Object.getOwnPropertyNames(Class.prototype), ...functionsOf(Reflect.getPrototypeOf(Class)!)];
}

export function outlineOfMigrations(
  migrations: Migrations | undefined,
  version: number,
): Pick<TableOutline, "migrates" | "earliest"> {
  const earliest = earliestVersion(migrations, version);
  return { migrates: migrations !== undefined, ...(earliest > 1 && { earliest }) };
}

/** Has names and kinds but no values, which may be secret or random. */
export function membersOfClass(
  { Class, classes, version }: { Class: object; classes: ValueClasses; version: number },
  { fields, unset }: Initial,
  tables: ReadonlyMap<string, TableDeclaration>,
): ClassOutline["members"] {
  const shapeOf = (value: unknown): Shape => {
    try {
      return addToShape(JSON.parse(encodeResult(value, MAX_INITIAL_BYTES, classes)));
    } catch (error) {
      // A field may be larger or deeper than a result. It then takes any kind.
      if (error instanceof KvorumError) return { kinds: [] };
      throw error;
    }
  };
  const inner = [...fields.keys(), ...unset].map((name) => [`.${name}`, shapeOf(fields.get(name))] as const);
  return {
    fields: { kinds: ["object"], inner: Object.fromEntries(inner) },
    tables: Array.from(tables, ([name, { by, onChange, migrations }]) => ({
      name,
      by,
      onChange,
      ...outlineOfMigrations(migrations, version),
    })),
    functions: [...new Set(functionsOf(Class))],
  };
}

/** Every build stores an outline, so the usual cases are short: a field is its kind, and a table its indexes. */
interface StoredOutline extends Omit<ClassOutline, "members"> {
  readonly has?: readonly [
    fields: Readonly<Record<string, string | Shape>>,
    tables: readonly (readonly string[] | TableOutline)[],
    ...functions: string[],
  ];
}

/** Leaves out the `methods`, which have entries of their own, and all members if they do not fit. */
export function outlineText(
  { members, ...outline }: ClassOutline,
  methods: readonly string[],
  maxBytes: number,
): string {
  if (members === undefined) return JSON.stringify(outline);
  const fields = Object.entries(members.fields.inner ?? {}).map(
    ([step, shape]) => [step.slice(1), shape.inner ? shape : (shape.kinds[0] ?? shape)] as const,
  );
  const has: StoredOutline["has"] = [
    Object.fromEntries(fields),
    members.tables.map((table) => (table.onChange || table.migrates ? table : table.by)),
    ...members.functions.filter((name) => name !== "constructor" && !methods.includes(name)),
  ];
  const text = JSON.stringify({ ...outline, migrates: outline.migrates || undefined, has });
  return utf8Length(text) <= Math.min(maxBytes, MAX_OUTLINE_BYTES) ? text : JSON.stringify(outline);
}

/** The reverse of `outlineText`. */
export function parseOutline(text: string, methods: readonly string[]): ClassOutline {
  const { has, ...outline } = JSON.parse(text) as StoredOutline;
  if (has === undefined) return outline;
  const [fields, tables, ...functions] = has;
  const inner = Object.entries(fields).map(([name, shape]): [string, Shape] => [
    `.${name}`,
    typeof shape === "string" ? { kinds: [shape] } : shape,
  ]);
  const members = {
    fields: { kinds: ["object"], inner: Object.fromEntries(inner) },
    tables: tables.map((table, at) =>
      "by" in table ? table : { name: outline.tables![at]!, by: table, migrates: false },
    ),
    functions: ["constructor", ...methods, ...functions],
  };
  return { migrates: false, ...outline, members };
}
