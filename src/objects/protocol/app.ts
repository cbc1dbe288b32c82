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

/** A value as it reaches a page: read-only, as its `toJSON` has chosen, and without the methods of its classes. */
export type Received<T> = T extends string | number | bigint | boolean | Date | ArrayBufferView
  ? T
  : T extends { toJSON(...args: never[]): infer Chosen }
    ? 0 extends 1 & Chosen
      ? Members<T>
      : [Chosen] extends [T]
        ? Members<T>
        : Received<Chosen>
    : Members<T>;

type Members<T> =
  T extends ReadonlyMap<infer Key, infer Value>
    ? ReadonlyMap<Received<Key>, Received<Value>>
    : T extends ReadonlySet<infer Member>
      ? ReadonlySet<Received<Member>>
      : T extends readonly unknown[]
        ? { readonly [Index in keyof T]: Received<T[Index]> }
        : T extends object
          ? Fields<T>
          : T;

type Fields<T> = { readonly [Name in keyof T as IfData<T[Name], Name>]: Received<T[Name]> };

type IfData<Value, Name> = 0 extends 1 & Value
  ? Name
  : Value extends (...args: never[]) => unknown
    ? never
    : Name;
