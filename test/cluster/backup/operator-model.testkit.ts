/** What restores may do to keys, for `operator.test.ts`. */
import { isDeepStrictEqual } from "node:util";

/** A string, or the fields of a hash. */
export type Value = string | Readonly<Record<string, string>>;

/** By the name of a key within its keyspace. Undefined: there is no such key. */
export type Keys = Readonly<Record<string, Value | undefined>>;

export interface Attempt {
  readonly line: string;
  readonly how: "plain" | "merge" | "replace";
  /** Selects the keys with this beginning. */
  readonly prefix: string;
  /** The keys at the moment that the command has named. Undefined until then. */
  saved?: Keys;
  hasSucceeded?: boolean;
}

/** Null: the attempt cannot succeed on these keys. `addsFields`: a merge also adds to a hash that exists. */
function after(keys: Keys, { how, prefix, saved }: Attempt, addsFields: boolean): Keys | null {
  const selected = Object.keys(keys).filter((key) => key.startsWith(prefix));
  if (saved === undefined || (how === "plain" && selected.some((key) => keys[key] !== undefined)))
    return null;
  const restored = selected.map((key) => {
    const [present, old] = [keys[key], saved[key]];
    if (how !== "merge" || present === undefined) return [key, old];
    return [
      key,
      addsFields && typeof present === "object" && typeof old === "object" ? { ...old, ...present } : present,
    ];
  });
  return { ...keys, ...(Object.fromEntries(restored) as Keys) };
}

/** The results of all orders of the attempts, in which one that has not succeeded takes effect wholly or not at all. */
function outcomes(keys: Keys, attempts: readonly Attempt[], addsFields: boolean): Keys[] {
  const longer = attempts.flatMap((attempt) => {
    const next = after(keys, attempt, addsFields);
    const rest = attempts.filter((other) => other !== attempt);
    if (next === null) return [];
    // A command that continues another finds the keys that this one has left.
    const isSame = ({ how, saved, prefix }: Attempt): boolean =>
      how === "plain" && saved === attempt.saved && prefix.startsWith(attempt.prefix);
    return [rest, rest.filter((each) => !isSame(each))].flatMap((left, at) =>
      at === 1 && left.length === rest.length ? [] : outcomes(next, left, addsFields),
    );
  });
  return attempts.some(({ hasSucceeded }) => hasSucceeded === true) ? longer : [keys, ...longer];
}

/** Whether the keys that are `open` can have come from `before` by the attempts. */
export function isExplained(
  before: Keys,
  attempts: readonly Attempt[],
  open: Keys,
  addsFields: boolean,
): boolean {
  const possible = outcomes(before, attempts, addsFields);
  const fits = (keys: Keys, key: string): boolean => isDeepStrictEqual(keys[key], open[key]);
  const names = Object.keys(open);
  // A merge adds keys one by one, and leaves them open, also to another restore, if they are in use.
  return attempts.some(
    ({ how, hasSucceeded }) => how === "merge" && (hasSucceeded !== true || attempts.length > 1),
  )
    ? names.every((key) => possible.some((keys) => fits(keys, key)))
    : possible.some((keys) => names.every((key) => fits(keys, key)));
}
