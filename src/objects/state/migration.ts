/** Turns the state of an earlier version into one of the class's own. */
import { synchronous } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { type CallContext, timelessContext } from "./calls/call-context.ts";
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
  letGoInitial,
} from "./construct.ts";
import { refusal } from "./errors.ts";
import { Graph } from "./graph.ts";
import { recount } from "./loading.ts";
import { Adoption, cycle, located } from "./patches/adoption.ts";
import { digestOf } from "./patches/format.ts";
import { dataOf, findCycle, pathTo } from "./patches/walks.ts";
import type { Work } from "./slices.ts";
import type { Step } from "./steps.ts";
import { stateTooLarge } from "./values/storable.ts";
import { isTable } from "./values/table-field.ts";

/**
 * Leaves `old` as it is. Throws the error of a step, or a refusal of its result. `tables` stand for the stored
 * tables, and are replaced with what the result has for tables. `given` names the fields and tables that the steps return.
 */
export function* migrate(
  recipe: Recipe,
  name: string,
  old: Graph,
  steps: readonly Step[],
  tables: Fields,
): Work<{ readonly graph: Graph; readonly given: readonly string[] }> {
  const context = timelessContext(name);
  const data = yield* dataOf(old.root);
  for (const [field, table] of tables) if (!old.root.has(field)) Reflect.set(data as object, field, table);
  const stored = Object.entries(data as object);
  const [first, ...later] = steps;
  let fields = first === undefined ? fieldsOf(data) : runStep(recipe, context, first, data);
  const initial = construct(recipe, context);
  const isDeclared = (field: string): boolean => isTable(initial.transient.get(field));
  const isForTable = ([field, value]: [string, unknown]): boolean => isTable(value) || isDeclared(field);
  // A table that a step leaves out lives on if that version's class still had it, which is no longer known. So later
  // steps inherit it: they find it by its name, but do not pass it on with `...others`.
  let leftOut = without([...tables], fields);
  let dropped = without(stored.filter(mayBeRows), fields);
  for (const step of later) {
    const before = fields;
    const copy = yield* copyOf(recipe, fields);
    const held = [...leftOut, ...Object.entries(copy).filter(isForTable)];
    if (leftOut.length > 0) Reflect.setPrototypeOf(copy, Object.fromEntries(leftOut));
    fields = runStep(recipe, context, step, copy);
    leftOut = without(held, fields);
    // Whether a collection had become a table before a step left it out is not known either. If a table comes out
    // undefined, a trial with those collections shows whether the step was looking for one.
    const unfilled = [...fields].filter(([field, value]) => value === undefined && isDeclared(field));
    if (unfilled.length > 0 && dropped.length > 0) {
      const whole = { ...Object.fromEntries([...dropped, ...held]), ...(yield* copyOf(recipe, before)) };
      const trial = runStep(recipe, context, step, whole);
      const lost = dropped.find(([, rows]) => unfilled.some(([field]) => trial.get(field) === rows));
      if (lost !== undefined) throw lostRows(step, lost[0]);
    }
    dropped = without([...dropped, ...[...before].filter(mayBeRows)], fields);
  }
  for (const [field, value] of leftOut) if (isDeclared(field)) fields.set(field, value);
  if (first !== undefined) checkDefined(stored, fields, initial);
  const given = [...fields.keys()];
  tables.clear();
  for (const [field, value] of fields)
    if (isForTable([field, value])) {
      tables.set(field, value);
      fields.delete(field);
    }
  // Copies compare the digest of the patch that sets all fields, which is made at once.
  const graph = recipe.isReplicated
    ? graphOf(recipe, initial, fields)
    : yield* graphInSteps(recipe, initial, fields, digestOf(old.digest));
  return { graph, given };
}

/** A step that renames a field which the object never got would store `undefined` in place of the initial value. */
function checkDefined(stored: readonly [string, unknown][], fields: Fields, initial: Initial): void {
  const wereUndefined = stored.flatMap(([field, value]) => (value === undefined ? field : []));
  const emptied = [...initial.fields].flatMap(([field, value]) =>
    value !== undefined &&
    fields.has(field) &&
    fields.get(field) === undefined &&
    !wereUndefined.includes(field)
      ? field
      : [],
  );
  // A field that was stored as undefined may have been renamed.
  if (emptied.length <= wereUndefined.filter((field) => !fields.has(field)).length) return;
  const problem =
    `The migrations leave ${emptied.join(", ")} undefined, so the object stays as stored. ` +
    "If a step reads a field that older objects lack, give it a default. To empty a field, use null.";
  throw refusal(new KvorumError("bad-request", problem));
}

const mayBeRows = ([, value]: [string, unknown]): boolean =>
  typeof value === "object" && value !== null && !isTable(value);

const lostRows = ({ name }: Step, field: string): KvorumError =>
  refusal(
    new KvorumError(
      "bad-request",
      `${name} needs ${field} for a table, but an earlier step has left it out, so the object stays as stored. ` +
        `Have the earlier steps return ${field} too.`,
    ),
  );

function runStep(recipe: Recipe, context: CallContext, { name, run }: Step, old: object): Fields {
  const refuse = (problem: string): KvorumError =>
    refusal(new KvorumError("bad-request", `${name} ${problem}`));
  const returned = runOutsideCalls(recipe, context, () =>
    synchronous(run(old), () => refuse("returned a promise, but it cannot await.")),
  );
  const result = returned === undefined ? old : returned;
  if (Object.prototype.toString.call(result) !== "[object Object]")
    throw refuse("must return an object with the fields of the new version, or nothing.");
  return fieldsOf(result as object);
}

/** The tables of which `fields` has neither the name nor, under another name, the value. */
const without = (tables: readonly [string, unknown][], fields: Fields): [string, unknown][] =>
  tables.filter(([name, value]) => !fields.has(name) && ![...fields.values()].includes(value));

/** The fields as if stored and loaded, so that a step cannot change a default that an earlier one gives to all objects. */
function* copyOf(recipe: Recipe, fields: Fields): Work<object> {
  const graph = new Graph(recipe, []);
  const kept = [...fields].filter(([name]) => !recipe.transient.includes(name));
  yield* adopt(
    graph,
    kept.filter(([, value]) => !isTable(value)),
  );
  return { ...Object.fromEntries(fields), ...(yield* dataOf(graph.root)) };
}

function* adopt(graph: Graph, fields: readonly [string, unknown][]): Work<Adoption> {
  const adoption = new Adoption(graph, graph.nextId);
  for (const [name, value] of fields) {
    try {
      graph.root.put(name, yield* adoption.inSteps(value));
    } catch (error) {
      throw located(error, ["this", name]);
    }
  }
  return adoption;
}

function* graphInSteps(recipe: Recipe, initial: Initial, fields: Fields, digest: string): Work<Graph> {
  const graph = new Graph(recipe, [...initial.fields.keys()]);
  const { root, maxBytes } = graph;
  const adoption = yield* adopt(graph, storedFields(initial, fields));
  root.noteMirrors(root.slots());
  const found = adoption.sharesObjects ? findCycle(root.slots()) : null;
  if (found !== null) throw cycle(["this", ...pathTo(root, found[0]), found[1]]);
  yield* recount(graph);
  if (graph.size > maxBytes) throw stateTooLarge(`The state would take ${graph.size} bytes`, maxBytes);
  graph.nextId += adoption.parts.length;
  graph.digest = digest;
  attach(graph, initial);
  letGoInitial(graph, initial);
  return graph;
}
