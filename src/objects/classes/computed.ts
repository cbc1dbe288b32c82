/** The methods that the option `computed` lists. Only an object's owner keeps their results (../served/computed). */
import { isThenable } from "../../client/user-code.ts";
import { currentScope } from "../state/calls/scope.ts";
import type { Graph } from "../state/graph.ts";
import { objectsIn } from "../state/originals/frozen.ts";
import { partOf } from "../state/parts/part.ts";
import { PinnedProxies } from "../state/proxies/pinned-proxies.ts";
import type { Method } from "../state/values/inspect.ts";
import type { ValueClasses } from "../state/values/value-classes.ts";
import { decodeValue, encodeValue } from "./encoding.ts";

export interface ComputedCall {
  readonly name: string;
  readonly body: Method;
  readonly instance: object;
  readonly args: unknown[];
}

/** An encoded result, or its promise if the method has returned one. */
export type Encoded = string | Promise<string>;

export interface ComputingContext {
  /** Null if the method has to run like any other. */
  compute(call: ComputedCall): Encoded | null;
}

/** Applies `convert` at once, unless the value is a promise. */
export function andThen<T, R>(value: T | PromiseLike<T>, convert: (value: T) => R): R | Promise<R> {
  return isThenable(value) ? Promise.resolve(value as PromiseLike<T>).then(convert) : convert(value as T);
}

/**
 * Begins with the positions of the rows and stored objects in the result. Their copies are frozen, since a caller that
 * changes one means the state. `instance` is what the method has run on.
 */
export function encodeComputed(result: unknown, classes: ValueClasses, instance: object): string {
  const text = encodeValue(result, classes);
  const pinned = PinnedProxies.of(instance, (currentScope()?.state as Graph | undefined)?.root);
  const stored = new Set<object>();
  const objects = objectsIn(result);
  for (const object of objects)
    // A computed method gets its rows frozen.
    if (
      !stored.has(object) &&
      (partOf(object) !== undefined || pinned?.has(object) === true || !Object.isExtensible(object))
    )
      for (const inner of objectsIn(object)) stored.add(inner);
  return `${objects.flatMap((object, at) => (stored.has(object) ? at : [])).join()} ${text}`;
}

function decodeComputed(text: string, classes: ValueClasses, graph: Graph | undefined): unknown {
  const end = text.indexOf(" ");
  const result = decodeValue(text.slice(end + 1), classes);
  if (end === 0) return result;
  const objects = objectsIn(result);
  graph?.letGo(
    text
      .slice(0, end)
      .split(",")
      .map((at) => objects[Number(at)]!),
  );
  return result;
}

/** Each caller gets its own copy of the result, also where nothing is kept, so that no code can tell the difference. */
export function computedMethod(name: string, body: Method, classes: ValueClasses): Method {
  // A proxy has the method's number of parameters, and is async if the method is.
  return new Proxy(body, {
    apply(_, instance: object, args: unknown[]): unknown {
      const scope = currentScope();
      const context = scope?.context as Partial<ComputingContext> | undefined;
      const encoded =
        context?.compute?.({ name, body, instance, args }) ??
        andThen(body.apply(instance, args), (result) => encodeComputed(result, classes, instance));
      return andThen(encoded, (text: string) =>
        decodeComputed(text, classes, scope?.state as Graph | undefined),
      );
    },
  });
}
