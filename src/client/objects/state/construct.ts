/** Runs the constructor of a class, and turns its fields into a state. */
import { KvorumError } from "../../../core/errors.ts";
import { type CallContext, timelessContext } from "../context.ts";
import type { ObjectClass } from "../types.ts";
import { located, slotsOf } from "./adoption.ts";
import { Change } from "./changes.ts";
import { HEADER_BYTES } from "./format.ts";
import { Graph } from "./graph.ts";
import { guarded } from "./guard.ts";
import { type Scope, within } from "./scope.ts";
import { unstorable, utf8Length } from "./storable.ts";

/** What is needed of a definition. */
interface Recipe {
  readonly Class: ObjectClass;
  readonly guard: boolean;
  readonly maxStateBytes: number;
}

export type Fields = Map<string, unknown>;

/** Runs a constructor or a migration. */
export function runOutsideCalls<R>({ guard }: Recipe, context: CallContext, body: () => R): R {
  const scope: Scope = { context, ended: false };
  try {
    return within(scope, guard ? () => guarded(body) : body);
  } finally {
    scope.ended = true;
  }
}

export function fieldsOf(object: object): Fields {
  let slots: unknown[];
  try {
    slots = slotsOf(object, "object", Infinity);
  } catch (error) {
    throw located(error, ["this"]);
  }
  const fields: Fields = new Map();
  for (let at = 0; at < slots.length; at += 2) fields.set(slots[at] as string, slots[at + 1]);
  return fields;
}

export function initialFields(recipe: Recipe, context: CallContext): Fields {
  const fields = fieldsOf(runOutsideCalls(recipe, context, () => new recipe.Class()));
  for (const [name, value] of fields) {
    // Compilers disagree on whether `winner?: string` makes a field, and copies may be built by several.
    if (value === undefined) fields.delete(name);
    if (typeof value === "function")
      throw unstorable(`A field cannot hold a function. Write it as a method: ${name}() { … }.`, [
        "this",
        name,
      ]);
  }
  return fields;
}

export const emptyGraph = ({ Class, maxStateBytes }: Recipe, names: readonly string[]): Graph =>
  new Graph(Class.prototype as object, maxStateBytes, HEADER_BYTES + utf8Length(JSON.stringify(names)));

/** `names` are the fields that the constructor makes. Throws if `fields` cannot be stored. */
export function graphOf(recipe: Recipe, fields: Fields, names: readonly string[]): Graph {
  const graph = emptyGraph(recipe, names);
  for (const field of fields) graph.record(new Change("put", graph.root, field));
  graph.commit();
  return graph;
}

/** Constructs an instance, so that a class whose fields cannot be stored is refused where it is declared. */
export function tryOut(recipe: Recipe): void {
  let needsName = false;
  const nameless = Object.defineProperty(timelessContext(""), "name", {
    get(): never {
      needsName = true;
      throw new Error("This instance is a trial, and has no name.");
    },
  });
  try {
    graphOf(recipe, initialFields(recipe, nameless), []);
  } catch (error) {
    // The fields of such a class are checked when an object is made.
    if (needsName) return;
    if (error instanceof KvorumError) throw error;
    const problem = `new ${recipe.Class.name}() must work without arguments, but threw ${String(error)}`;
    throw Object.assign(new KvorumError("bad-request", problem), { cause: error });
  }
}
