/** The methods that the option `computed` lists. Only an object's owner keeps their results (../served/computed). */
import { isThenable } from "../../client/user-code.ts";
import { currentScope } from "../state/calls/scope.ts";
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

/** Each caller gets its own copy of the result, also where nothing is kept, so that no code can tell the difference. */
export function computedMethod(name: string, body: Method, classes: ValueClasses): Method {
  // A proxy has the method's number of parameters, and is async if the method is.
  return new Proxy(body, {
    apply(_, instance: object, args: unknown[]): unknown {
      const context = currentScope()?.context as Partial<ComputingContext> | undefined;
      const encoded =
        context?.compute?.({ name, body, instance, args }) ??
        andThen(body.apply(instance, args), (result) => encodeValue(result, classes));
      return andThen(encoded, (text: string) => decodeValue(text, classes));
    },
  });
}
