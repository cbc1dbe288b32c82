/** Turns the state of an earlier version into one of the class's own. */
import { synchronous } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { timelessContext } from "./calls/call-context.ts";
import {
  attach,
  construct,
  type Fields,
  fieldsOf,
  graphOf,
  type Initial,
  type Recipe,
  runOutsideCalls,
  storedFields,
} from "./construct.ts";
import { refusal } from "./errors.ts";
import { Graph } from "./graph.ts";
import { recount } from "./loading.ts";
import { Adoption, cycle, located } from "./patches/adoption.ts";
import { digestOf } from "./patches/format.ts";
import { dataOf, findCycle, pathTo } from "./patches/walks.ts";
import type { Work } from "./slices.ts";
import { stateTooLarge } from "./values/storable.ts";
import { isTable } from "./values/table-field.ts";

type Migrating = Recipe & { readonly migrate: ((old: unknown, from: number) => unknown) | undefined };

/**
 * Leaves `old` as it is. Throws the error of `migrate`, or a refusal of its result. `tables` stand for the stored
 * tables, and are replaced with what the result has for tables.
 */
export function* migrate(
  recipe: Migrating,
  name: string,
  old: Graph,
  from: number,
  tables: Fields,
): Work<Graph> {
  const context = timelessContext(name);
  const data = yield* dataOf(old.root);
  for (const [field, table] of tables) if (!old.root.has(field)) Reflect.set(data as object, field, table);
  const returned = runOutsideCalls(recipe, context, () =>
    synchronous(recipe.migrate?.(data, from), () =>
      refusal(new KvorumError("bad-request", "migrate returned a promise, but it cannot await.")),
    ),
  );
  const result = returned === undefined ? data : returned;
  if (Object.prototype.toString.call(result) !== "[object Object]")
    throw refusal(
      new KvorumError(
        "bad-request",
        "migrate must return an object with the fields of the new version, or nothing.",
      ),
    );
  const [initial, fields] = [construct(recipe, context), fieldsOf(result as object)];
  tables.clear();
  for (const [field, value] of fields)
    if (isTable(value) || isTable(initial.transient.get(field))) {
      tables.set(field, value);
      fields.delete(field);
    }
  // Copies compare the digest of the patch that sets all fields, which is made at once.
  if (recipe.isReplicated) return graphOf(recipe, initial, fields);
  return yield* graphInSteps(recipe, initial, fields, digestOf(old.digest));
}

function* graphInSteps(recipe: Recipe, initial: Initial, fields: Fields, digest: string): Work<Graph> {
  const graph = new Graph(recipe, [...initial.fields.keys()]);
  const { root, maxBytes } = graph;
  const adoption = new Adoption(graph, graph.nextId);
  for (const [name, value] of storedFields(initial, fields)) {
    try {
      root.put(name, yield* adoption.inSteps(value));
    } catch (error) {
      throw located(error, ["this", name]);
    }
  }
  root.noteMirrors(root.slots());
  const found = adoption.sharesObjects ? findCycle(root.slots()) : null;
  if (found !== null) throw cycle(["this", ...pathTo(root, found[0]), found[1]]);
  yield* recount(graph);
  if (graph.size > maxBytes) throw stateTooLarge(`The state would take ${graph.size} bytes`, maxBytes);
  graph.nextId += adoption.parts.length;
  graph.digest = digest;
  attach(graph, initial);
  return graph;
}
