/** The types by which callers see a class: its methods as calls, and its state as read-only data. */
import type { StandardSchema } from "../../client/schema/standard-schema.ts";

type AnyFunction = (...args: never[]) => unknown;

/** A class whose constructor needs no arguments. */
export type ObjectClass<T extends object = object> = new () => T;

/** The arguments of any constructor. */
// oxlint-disable-next-line typescript/no-explicit-any -- Only this fits all lists of parameters in both directions.
export type AnyDependencies = any[];

/** The names of the methods that can be called. Those that start with `_` are the class's own business. */
export type MethodName<T> = Exclude<
  { [Name in keyof T]-?: T[Name] extends AnyFunction ? Name : never }[keyof T] & string,
  `_${string}` | keyof typeof Object.prototype
>;

declare const LISTED: unique symbol;

/** `T`, of which callers may call only the methods that its declaration lists. */
export type Listed<T, Names> = T & { readonly [LISTED]?: Names };

type Unlisted<T> = typeof LISTED extends keyof T ? Exclude<MethodName<T>, T[typeof LISTED]> : never;

type Reply<Result> = 0 extends 1 & Result
  ? Promise<Result>
  : [Result] extends [never]
    ? Promise<never>
    : [Result] extends [AsyncIterable<infer Item>]
      ? AsyncIterableIterator<Item>
      : Promise<Awaited<Result>>;

/** The public methods of `T`, each returning a promise of a copy of its result, or its stream. */
export type Calls<T> = {
  readonly [Name in MethodName<T> as Exclude<Name, Unlisted<T>>]: T[Name] extends (
    ...args: infer Args
  ) => infer Result
    ? (...args: Args) => Reply<Result>
    : never;
};

type AnyTable = { readonly sortedBy: AnyFunction; readonly last: AnyFunction };

/** The fields and getters of `T`, read-only at every depth, without its tables. */
export type StateOf<T> = {
  readonly [
    Name in keyof T as T[Name] extends AnyFunction | AnyTable ? OnlyIfAny<T[Name], Name> : Name
  ]: DeepReadonly<T[Name]>;
};

type OnlyIfAny<Value, Name> = 0 extends 1 & Value ? Name : never;

/** A `Date` keeps its type, so that formatters take it. Its setters throw. */
export type DeepReadonly<T> = T extends
  | string
  | number
  | bigint
  | boolean
  | null
  | undefined
  | Date
  | AnyFunction
  ? T
  : T extends ArrayBufferView
    ? Readonly<T>
    : T extends ReadonlyMap<infer Key, infer Value>
      ? ReadonlyMap<DeepReadonly<Key>, DeepReadonly<Value>>
      : T extends ReadonlySet<infer Member>
        ? ReadonlySet<DeepReadonly<Member>>
        : T extends object
          ? { readonly [Name in keyof T]: DeepReadonly<T[Name]> }
          : T;

/** Lets the compiler read off which methods the option `schemas` names. */
export interface NamingSchemas<Checked extends string> {
  readonly schemas?: { readonly [Name in Checked]?: unknown };
}

/** For some methods, a schema of the array of their arguments, such as `z.tuple([z.string()])`. */
export type Schemas<T> = {
  // With `void`, the compiler does not infer the method's result. That may depend on `servedContext<Db>()`, and so on
  // the very declaration that has these schemas.
  readonly [Name in MethodName<T> | (keyof T & `_${string}`)]?: T[Name] extends (...args: infer Args) => void
    ? StandardSchema<unknown, Readonly<Args>>
    : never;
};
