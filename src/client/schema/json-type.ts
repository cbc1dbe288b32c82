/** Refuses at compile time what `canonical-json.ts` would refuse when the first value is written. */

/**
 * `unknown` if JSON can hold a `T`; otherwise a message type to which nothing is assignable, so that the
 * compiler prints it.
 *
 * It is an indexed lookup rather than a conditional type so that `function declare<T>() { return
 * register<T>(); }` compiles: for an unresolved `T` the compiler treats the index as any string, whereas
 * nothing is assignable to an unresolved conditional type.
 */
export type FitsJson<T, Option extends string = "codec"> = {
  readonly [fits: string]: unknown;
  readonly refused: `JSON cannot hold ${Misfit<T>}: ${[Misfit<T>] extends [RichKind]
    ? `declare the keyspace with { ${Option}: richJson() }`
    : "store plain data, or give a codec of your own"}`;
}[[Misfit<T>] extends [never] ? string : "refused"];

type RichKind = "a bigint" | "a Date" | "a Map" | "a Set" | "bytes";

/** The parts of `T` that JSON cannot hold. Stops at eight levels, to terminate on recursive types. */
type Misfit<T, Depth extends readonly 0[] = []> = unknown extends T
  ? never
  : Depth["length"] extends 8
    ? never
    : T extends string | number | boolean | null | undefined | void
      ? never
      : T extends bigint
        ? "a bigint"
        : T extends Date
          ? "a Date"
          : T extends ReadonlyMap<unknown, unknown>
            ? "a Map"
            : T extends ReadonlySet<unknown>
              ? "a Set"
              : T extends Uint8Array
                ? "bytes"
                : T extends symbol
                  ? "a symbol"
                  : T extends (...args: never) => unknown
                    ? "a function, or an object with methods"
                    : T extends readonly (infer Item)[]
                      ? Misfit<Item, [...Depth, 0]>
                      : MisfitOfMembers<T, [...Depth, 0]>;

type MisfitOfMembers<T, Depth extends readonly 0[]> = Extract<
  { [Name in keyof T]-?: Name extends symbol ? never : Misfit<T[Name], Depth> }[keyof T],
  string
>;
