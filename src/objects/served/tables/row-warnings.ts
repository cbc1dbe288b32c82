/** Tells the author of a class where `add` and `set` may store something other than was meant (TB7). */
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import type { Definition } from "../../classes/definition.ts";
import { mayExpectCopies } from "../../compat/classes/copied-rows.ts";
import type { Backend } from "../base/backend.ts";
import type { HeldRow } from "./held-rows.ts";

const logged = new WeakMap<Definition, Set<string>>();

function warnOnce(definition: Definition, { storedBy }: HeldRow, problem: string): void {
  const text = `kvorum: ${definition.Class.name}.${storedBy}() ${problem}`;
  const known = getOrInsert(logged, definition, () => new Set());
  if (!known.has(text)) console.warn(text);
  known.add(text);
}

/** For a table that leaves `copy` open. */
export function warnOfLaterChange({ definition, names }: Backend, row: HeldRow): void {
  if (!mayExpectCopies.has(names)) return;
  warnOnce(
    definition,
    row,
    `changes an object after storing it in ${row.name}, and the row takes that change. Kvorum 0.5.0, which has served ` +
      "this keyspace, stored a copy instead. Declare table({ copy: true }) for that rule, or copy: false for this one.",
  );
}

export function warnOfRefill(definition: Definition, row: HeldRow): void {
  warnOnce(
    definition,
    row,
    `stores an object in ${row.name}, changes it, and stores it again. Kvorum assumes that the first row is to stay ` +
      "as it was. To leave no doubt, make a new object for each row, or declare table({ copy: true }).",
  );
}
