/**
 * Immutable snapshots of a state that changes in place. React compares by identity, and keeps what it has
 * read.
 */
import { keepIdentity } from "../page/identity.ts";

type Fields = Record<string, unknown>;

const kindOf = (value: object): string => Object.prototype.toString.call(value).slice(8, -1);

const areSame = (a: readonly unknown[], b: readonly unknown[]): boolean =>
  a.length === b.length && a.every((item, at) => Object.is(item, b[at]));

/**
 * Returns a deep copy of `value`. Every part that `last`, an earlier result, has too is that of `last`, so
 * that memoized components skip it.
 */
export const snapshotOf = <T>(value: T, last: unknown): T => keepIdentity(sharingCopy(value, last), last);

/** Shares what has stayed in its place, which is most, and so spares `keepIdentity` from hashing it. */
function sharingCopy<T>(value: T, last: unknown): T {
  if (typeof value !== "object" || value === null) return value;
  const kind = kindOf(value);
  const isAlike =
    typeof last === "object" && last !== null && Object.getPrototypeOf(last) === Object.getPrototypeOf(value);
  return copyOf(kind, value, isAlike ? last : undefined) as T;
}

function copyOf(kind: string, value: object, last: object | undefined): object {
  switch (kind) {
    case "Array": {
      const old = last as unknown[] | undefined;
      const items = Array.from(value as unknown[], (item, at) => sharingCopy(item, old?.[at]));
      return old !== undefined && areSame(items, old) ? old : items;
    }
    case "Set": {
      const old = last === undefined ? undefined : [...(last as Set<unknown>)];
      const members = sharingCopy([...(value as Set<unknown>)], old);
      return members === old ? last! : new Set(members);
    }
    case "Map": {
      const old = last as Map<unknown, unknown> | undefined;
      const oldKeys = old === undefined ? undefined : [...old.keys()];
      const keys = sharingCopy([...(value as Map<unknown, unknown>).keys()], oldKeys);
      const values = Array.from((value as Map<unknown, unknown>).values(), (item, at) =>
        sharingCopy(item, old?.get(keys[at])),
      );
      const isSame = keys === oldKeys && areSame(values, [...old!.values()]);
      return isSame ? old! : new Map(keys.map((key, at) => [key, values[at]]));
    }
    case "Date": {
      const time = (value as Date).getTime();
      return Object.is(time, (last as Date | undefined)?.getTime()) ? last! : new Date(time);
    }
    default:
      return kind.endsWith("Array")
        ? copyOfNumbers(value as Uint8Array, last as Uint8Array | undefined)
        : copyOfFields(value as Fields, last as Fields | undefined);
  }
}

/** A copy of any typed array, or a `Buffer`. */
function copyOfNumbers(value: Uint8Array, old: Uint8Array | undefined): object {
  const numbers = (Object.getPrototypeOf(value).constructor as Uint8ArrayConstructor).from([...value]);
  return old?.length === numbers.length && numbers.every((each, at) => Object.is(each, old[at]))
    ? old
    : numbers;
}

/** Keeps the prototype, and so the getters of the class. */
function copyOfFields(value: Fields, old: Fields | undefined): object {
  const names = Object.keys(value);
  const values = names.map((name) => sharingCopy(value[name], old?.[name]));
  if (old !== undefined && areSame(names, Object.keys(old)) && areSame(values, Object.values(old)))
    return old;
  const fields = Object.fromEntries(names.map((name, at) => [name, values[at]]));
  return Object.setPrototypeOf(fields, Object.getPrototypeOf(value) as object | null) as object;
}
