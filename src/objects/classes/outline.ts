/** What a server publishes of its class, so that an import can check a file without the code. */
import type { ClassOutline } from "../../api/objects/published.ts";
import { addToShape, type Shape } from "../../api/objects/shape.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Initial } from "../state/construct.ts";
import { utf8Length } from "../state/values/storable.ts";
import type { ValueClasses } from "../state/values/value-classes.ts";
import { encodeResult } from "./encoding.ts";
import type { TableDeclaration } from "./table.ts";

/** Each server reads the outlines of its keyspace once a minute. */
const MAX_OUTLINE_BYTES = 16 * 1024;
const MAX_INITIAL_BYTES = 256 * 1024;

function functionsOf(Class: { readonly prototype?: object }): string[] {
  if (Class.prototype === undefined) return [];
  return [...Object.getOwnPropertyNames(Class.prototype), ...functionsOf(Reflect.getPrototypeOf(Class)!)];
}

/** Has names and kinds but no values, which may be secret or random. */
export function membersOfClass(
  Class: object,
  { fields, unset }: Initial,
  tables: ReadonlyMap<string, TableDeclaration>,
  classes: ValueClasses,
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
    tables: Array.from(tables, ([name, { by, onChange, migrate }]) => ({
      name,
      by,
      onChange,
      migrates: migrate !== undefined,
    })),
    functions: functionsOf(Class),
  };
}

/** Leaves the members out if they do not fit. */
export function outlineText(outline: ClassOutline, maxBytes: number): string {
  const text = JSON.stringify(outline);
  const fits = utf8Length(text) <= Math.min(maxBytes, MAX_OUTLINE_BYTES);
  return fits ? text : JSON.stringify({ ...outline, members: undefined });
}
