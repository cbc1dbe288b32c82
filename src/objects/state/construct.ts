/** Runs the constructor of a class, and turns its fields into a state. */
import { isPlain } from "../../client/schema/canonical-json.ts";
import { readable } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { missingArgument } from "./missing-arguments.ts";
import { BuiltInsWatch } from "./calls/built-ins.ts";
import { type CallContext, timelessContext } from "./calls/call-context.ts";
import { contained, logFailure } from "./calls/floating.ts";
import { type Scope, within } from "./calls/scope.ts";
import { guarded } from "./determinism/guard.ts";
import { recordOf } from "./errors.ts";
import { Graph, type Layout } from "./graph.ts";
import { isObject, markAllShared, markShared } from "./originals/relinking.ts";
import { counterparts, TransientLinks } from "./originals/transient.ts";
import { Change } from "./parts/part.ts";
import { located, slotsOf } from "./patches/adoption.ts";
import { extendsClass, parameterCount, refuseClass, refusingPrivates } from "./values/inspect.ts";
import { unstorable } from "./values/storable.ts";
import { isTable } from "./values/table-field.ts";
import { allAccessorsOf } from "./values/value-classes.ts";

/** What is needed of a definition. */
export interface Recipe extends Layout {
  readonly Class: new (...dependencies: never[]) => object;
  readonly guard: boolean;
  readonly transient: readonly string[];
  /** The arguments of the constructor. */
  readonly dependencies: readonly unknown[];
}

export type Fields = Map<string, unknown>;

/** Runs a constructor or a migration. */
export function runOutsideCalls<R>({ guard }: Recipe, context: CallContext, body: () => R): R {
  const scope: Scope = { context, ended: false };
  try {
    return contained("a constructor or a migration", logFailure, () =>
      new BuiltInsWatch().around(() => within(scope, guard ? () => guarded(body) : body)),
    );
  } catch (thrown) {
    throw readable(thrown);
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

/** What a constructor has made. */
export interface Initial {
  readonly instance: object;
  readonly fields: Fields;
  /** The fields that it has left undefined, which are not stored. */
  readonly unset: readonly string[];
  readonly transient: Fields;
  /** Whether the class lists transient fields, besides those of its dependencies. */
  readonly listsTransient: boolean;
}

/** `constructor({ pool })` takes its dependencies apart. */
const isDependency = ({ dependencies }: Recipe, value: unknown): boolean =>
  isObject(value) &&
  dependencies.some(
    (each) => each === value || (isObject(each) && isPlain(each) && Object.values(each).includes(value)),
  );

export function construct(recipe: Recipe, context: CallContext): Initial {
  const instance = runOutsideCalls(
    recipe,
    context,
    () => new recipe.Class(...(recipe.dependencies as never[])),
  );
  const fields = fieldsOf(instance);
  const transient: Fields = new Map(recipe.transient.map((name) => [name, undefined]));
  for (const [name, value] of fields)
    if (transient.has(name) || isDependency(recipe, value) || (isTable(value) && !recipe.isReplicated)) {
      if (isTable(value)) value.checkOwner?.(instance);
      transient.set(name, value);
      fields.delete(name);
    }
  const unset: string[] = [];
  for (const [name, value] of fields) {
    // Compilers disagree on whether `winner?: string` makes a field, and copies may be built by several.
    if (value === undefined && fields.delete(name)) unset.push(name);
    if (typeof value === "function")
      throw unstorable(`A field cannot hold a function. Write it as a method: ${name}() { … }.`, [
        "this",
        name,
      ]);
  }
  return { instance, fields, unset, transient, listsTransient: recipe.transient.length > 0 };
}

/**
 * Tells the state which accessors no field shadows, and gives it its transient fields. Closures in them have the
 * constructor's `this`, which now leads to it.
 */
export function attach(graph: Graph, { instance, fields, unset, transient, listsTransient }: Initial): void {
  const { accessors } = graph.root;
  if (accessors !== null)
    accessors.names = allAccessorsOf(graph.layout.Class.prototype).filter(
      (name) => !fields.has(name) && !unset.includes(name) && !transient.has(name),
    );
  if (transient.size === 0) return;
  const { proxy } = graph.root;
  graph.transient = transient;
  for (const name of Object.keys(instance)) Reflect.deleteProperty(instance, name);
  const forwarding: ProxyHandler<object> = {
    get: (_, key) => Reflect.get(proxy, key),
    set: (_, key, value) => Reflect.set(proxy, key, value),
  };
  Reflect.setPrototypeOf(instance, new Proxy(proxy, forwarding));
  if (!listsTransient) return;
  // A prototype cannot forward `delete this.name`, which throws for these instead of doing nothing.
  for (const name of fields.keys())
    Reflect.defineProperty(instance, name, {
      enumerable: true,
      get: () => Reflect.get(proxy, name),
      set(value) {
        Reflect.set(proxy, name, value);
      },
    });
  markShared(instance);
  graph.links = new TransientLinks(graph.root, transient, fields);
}

/** Not for a trial instance: a program may set up its modules' values after it has declared the class. */
export function letGoInitial(graph: Graph, { instance, fields, transient }: Initial): void {
  graph.letGoOriginals(counterparts(fields, graph.root), null);
  if (transient.size === 0) graph.letGoOriginals(new Map([[instance, graph.root]]), null);
}

/** `migrated` fields take the place of initial ones. */
export const storedFields = ({ fields, transient }: Initial, migrated: Fields): [string, unknown][] =>
  [...new Map([...fields, ...migrated])].filter(([name]) => !transient.has(name));

/** Throws if a field cannot be stored. */
export function graphOf(recipe: Recipe, initial: Initial, migrated: Fields = new Map()): Graph {
  const graph = new Graph(recipe, [...initial.fields.keys()]);
  for (const field of storedFields(initial, migrated)) graph.record(new Change("put", graph.root, field));
  graph.commit();
  attach(graph, initial);
  return graph;
}

/**
 * Constructs an instance, so that a class whose fields cannot be stored is refused where it is declared.
 * Returns the refusal, instead of throwing it, if dependencies may be all that is missing.
 */
export function tryOut(
  recipe: Recipe,
  inspect: (graph: Graph, initial: Initial) => void,
): KvorumError | null {
  const { Class, dependencies, isReplicated } = recipe;
  const lacksArguments = parameterCount(Class) > dependencies.length;
  const advice = isReplicated
    ? "Only a served class can have dependencies: pass values to the methods instead."
    : "Give the constructor its arguments with serve({ dependencies: [...] }).";
  dependencies
    .flatMap((each) => (isObject(each) && isPlain(each) ? [each, ...Object.values(each)] : [each]))
    .forEach(markShared);
  let needsName = false;
  const nameless = Object.defineProperty(timelessContext(""), "name", {
    get(): never {
      needsName = true;
      throw new Error("This instance is a trial, and has no name.");
    },
  });
  try {
    const initial = refusingPrivates(Class, () => construct(recipe, nameless));
    markAllShared(initial.transient);
    inspect(graphOf(recipe, initial), initial);
  } catch (error) {
    if (error instanceof KvorumError && extendsClass(Class, "EventEmitter"))
      refuseClass(
        Class,
        "extends EventEmitter, whose listeners cannot be stored. Keep one in a field that the option transient lists.",
      );
    // A default such as `pool ?? new Pool()` is not stored once the argument is given.
    if (error instanceof KvorumError && lacksArguments && error.code === "invalid-value") return error;
    if (error instanceof KvorumError) throw error;
    // The fields of such a class are checked when an object is made.
    if (needsName) return null;
    const given = dependencies.length === 0 ? "without arguments" : "with its dependencies";
    const problem = `new ${Class.name}() must work ${given}, but threw ${error instanceof Error ? String(error) : recordOf(error).message}${lacksArguments ? `. ${advice}` : ""}`;
    const refused = Object.assign(new KvorumError("bad-request", problem), { cause: error });
    if (lacksArguments) return refused;
    throw refused;
  }
  const fieldsWith = (given: readonly unknown[]): Fields =>
    fieldsOf(runOutsideCalls(recipe, nameless, () => new Class(...(given as never[]))));
  return lacksArguments ? missingArgument(Class, dependencies, fieldsWith, advice) : null;
}

/** The fields in which the constructor keeps the arguments that this program lacks, or members of them. */
export function fieldsOfArguments(recipe: Recipe): string[] {
  const { Class, dependencies } = recipe;
  if (parameterCount(Class) <= dependencies.length) return [];
  const marker: object = new Proxy({}, { get: (_, key) => (typeof key === "string" ? marker : undefined) });
  const args = Array.from({ length: parameterCount(Class) }, (_, at) => dependencies[at] ?? marker);
  try {
    const instance = runOutsideCalls(recipe, timelessContext(""), () => new Class(...(args as never[])));
    return Object.entries(instance).flatMap(([name, value]) => (value === marker ? name : []));
  } catch {
    // It uses its arguments, so the stand-in tells nothing.
    return [];
  }
}
