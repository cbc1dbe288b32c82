/** Tells the author of a class where `add` and `set` may store something other than was meant (TB7). */
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import type { Definition } from "../../classes/definition.ts";
import type { HeldRow } from "./held-rows.ts";

const logged = new WeakMap<Definition, Set<string>>();

export function warnOfRefill(definition: Definition, { name, storedBy }: HeldRow): void {
  const text =
    `kvorum: ${definition.Class.name}.${storedBy}() stores an object in ${name}, changes it, and stores it again. ` +
    "Kvorum assumes that the first row is to stay as it was. To leave no doubt, make a new object for each row, " +
    "or declare table({ copy: true }).";
  const known = getOrInsert(logged, definition, () => new Set());
  if (!known.has(text)) console.warn(text);
  known.add(text);
}
