/**
 * Runs a view on a gateway's copy of a state. A copy of a served object has only the stored fields, so a use of any
 * other is refused. The view may change the state if it takes that back, as a chess library does to try a move.
 */
import { KvorumError } from "../../core/errors.ts";
import { BuiltInsWatch } from "./calls/built-ins.ts";
import type { CallContext } from "./calls/call-context.ts";
import { readOnlyError } from "./calls/outside-writes.ts";
import { type Scope, within } from "./calls/scope.ts";
import { fieldsOfArguments, type Recipe } from "./construct.ts";
import type { Graph } from "./graph.ts";
import { isObject } from "./originals/relinking.ts";
import { partOf } from "./parts/part.ts";
import { isTable } from "./values/table-field.ts";

/** Whether the owner of an object may have more than a gateway's copy. A gateway runs the methods of a replicated class. */
export const hasUnstoredFields = (recipe: Recipe & { readonly canConstruct: boolean }): boolean =>
  !recipe.isReplicated && (!recipe.canConstruct || lackedFields(recipe).size > 0);

/** Returns what `copy` makes of the view's result, in the view's context. */
export function runView<R>(
  state: object,
  context: CallContext,
  compute: () => unknown,
  copy: (result: unknown) => R,
): R {
  const graph = partOf(state)!.tracker as Graph;
  const scope: Scope = { context, ended: false, state: graph, isReadOnly: true };
  const recipe = graph.layout as Recipe;
  const lacked = lackedFields(recipe);
  graph.view = {
    scope,
    onField(name) {
      if (recipe.isReplicated || !(lacked.has(name) || graph.transient?.has(name) === true)) return;
      // A table refuses its use by itself.
      if (!graph.root.has(name) && !isTable(graph.transient?.get(name)))
        throw (scope.failure ??= unstored(name));
    },
  };
  return within(scope, () => {
    try {
      const result = new BuiltInsWatch().around(compute);
      if (graph.scope === scope) takeBack(graph);
      // Copying runs getters and `toJSON`, which may read fields too.
      const copied = copy(result);
      // The view may have caught it.
      if (scope.failure !== undefined) throw scope.failure;
      return copied;
    } finally {
      graph.view = null;
      if (graph.scope === scope) graph.rollBack();
    }
  });
}

const unstored = (field: unknown): KvorumError =>
  new KvorumError(
    "bad-request",
    `A gateway cannot use this.${String(field)}, which is transient or a dependency, and so only at the object's owner. ` +
      "Set the option view to the name of a method instead of a function. That method and allow then run at the owner.",
  );

function takeBack(graph: Graph): void {
  const after = contentsText(graph.root.proxy);
  graph.rollBack();
  if (after !== contentsText(graph.root.proxy)) throw readOnlyError();
}

/** Equal for equal contents. A move that is taken back may leave keys in another order, and `undefined` for a hole. */
function contentsText(value: unknown): string {
  if (!isObject(value)) return typeof value + JSON.stringify(String(value));
  if (value instanceof Date) return `date${value.getTime()}`;
  if (Array.isArray(value) || ArrayBuffer.isView(value))
    return `[${Array.from(value as unknown[], contentsText).join()}]`;
  const entries = value instanceof Map || value instanceof Set ? [...value] : Object.entries(value);
  return `{${entries.map(contentsText).sort().join()}}`;
}

const known = new WeakMap<Recipe, ReadonlySet<unknown>>();

/** The transient fields, and those for dependencies, which a gateway is not given. */
function lackedFields(recipe: Recipe): ReadonlySet<unknown> {
  if (!known.has(recipe)) known.set(recipe, new Set([...recipe.transient, ...fieldsOfArguments(recipe)]));
  return known.get(recipe)!;
}
