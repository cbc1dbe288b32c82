/** The types that a page gets from `typeof app`. */

/** What a page can do with the objects of one keyspace. */
export interface ObjectShape {
  readonly view: unknown;
  /** A `ViewShape` for each named view. */
  readonly views?: object;
  /** The exposed methods, as the class declares them. */
  readonly methods: object;
  /** `Present.visitor`, `Present.state`, and the data of passing messages. */
  readonly visitor: unknown;
  readonly state: unknown;
  readonly event: unknown;
}

export interface ViewShape {
  readonly view: unknown;
  /** What the page passes. */
  readonly args: unknown;
  readonly isList: boolean;
}

/** Any gateway. */
export interface AppType<Shapes = unknown> {
  /** An `ObjectShape` for each keyspace. Only a type: it has no value. */
  readonly "~shapes"?: Shapes;
}

export type ShapesOf<App extends AppType> = NonNullable<App["~shapes"]>;

/**
 * A value as it reaches a page: read-only, and as its `toJSON` has chosen. `Root` is the object's own class, which
 * passes without one, since `{ ...this }` has the same type as `this`.
 */
export type Received<T, Root = never> = T extends string | number | bigint | boolean | Date | ArrayBufferView
  ? T
  : T extends { toJSON(...args: never[]): infer Chosen }
    ? 0 extends 1 & Chosen
      ? Members<T, Root, T>
      : [Chosen] extends [T]
        ? Members<T, Root, T>
        : Received<Chosen, Root>
    : Members<T, Root, Root>;

type Members<T, Root, Passing> =
  T extends ReadonlyMap<infer Key, infer Value>
    ? ReadonlyMap<Received<Key, Root>, Received<Value, Root>>
    : T extends ReadonlySet<infer Member>
      ? ReadonlySet<Received<Member, Root>>
      : T extends readonly unknown[]
        ? { readonly [Index in keyof T]: Received<T[Index], Root> }
        : T extends object
          ? (T extends Passing ? true : IsData<T>) extends true
            ? Fields<T, Root>
            : InstanceNeedsToJSON
          : T;

/** Only a method or a private member tells the type of an instance from that of plain data. */
type IsData<T> = [{ [Name in keyof T]: T[Name] }, MethodsOf<T>] extends [T, Record<keyof MethodsOf<T>, never>]
  ? true
  : false;

type MethodsOf<T> = { [Name in keyof T as [IfData<T[Name], Name>] extends [never] ? Name : never]: T[Name] };

/** Stands in the place of what a gateway refuses, so that the compiler's error says why. */
interface InstanceNeedsToJSON {
  readonly "~refused": "Give its class a toJSON. If this is a spread of `this`, declare the parameter `this: YourClass`.";
}

type Fields<T, Root> = { readonly [Name in keyof T as IfData<T[Name], Name>]: Received<T[Name], Root> };

type IfData<Value, Name> = 0 extends 1 & Value
  ? Name
  : Value extends (...args: never[]) => unknown
    ? never
    : Name;
