/**
 * Tells `onError` of values that an index leaves out. The calls that store them still succeed.
 */
import { sortable } from "../../../api/objects/indexes.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Definition } from "../../classes/definition.ts";
import { isObject } from "../../state/originals/relinking.ts";
import { indexedValues } from "./order.ts";

const reported = new WeakMap<Definition, Set<string>>();

const isUnlisted = (row: object, field: string): boolean =>
  Object.hasOwn(row, field)
    ? indexedValues(row, field).some((value) => isObject(value) && sortable(value) === undefined)
    : field in row;

/** Once for each field. */
export function reportUnlisted(
  definition: Definition,
  name: string,
  by: readonly string[],
  row: unknown,
): void {
  for (const field of by) {
    if (!isObject(row) || !isUnlisted(row, field)) continue;
    const problem = `A row of ${name} is not listed by ${field}, which is a getter or holds an object.`;
    const known = reported.get(definition) ?? new Set();
    if (known.has(problem)) continue;
    reported.set(definition, known.add(problem));
    definition.report?.(
      new KvorumError("bad-request", problem, "Store a string, number, boolean or date in it."),
    );
  }
}
