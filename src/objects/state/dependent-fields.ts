/** Finds the stored fields that a constructor fills from its dependencies: those that change when these do (SPEC.md, T8). */
import { KvorumError } from "../../core/errors.ts";
import { callContext, timelessContext } from "./calls/call-context.ts";
import { construct, type Recipe } from "./construct.ts";
import { withReplacements } from "./determinism/guard.ts";
import { refusal } from "./errors.ts";
import { entriesOf, isObject } from "./originals/relinking.ts";
import { contentsOf } from "./originals/transient.ts";
import { StandIns } from "./stand-ins.ts";

/** Bounds the search for the values that a constructor lets be altered. */
const MAX_TRIALS = 200;
/** So often a difference has to recur. One that is a matter of chance does not. */
const CONFIRMATIONS = 20;
/** Shorter text may well be in a field and in a dependency by coincidence. */
const MIN_TELLING_LENGTH = 8;

/** What a constructor would store, as text. Each key is a path, as JSON, that begins with the field. */
type Contents = Map<string, string>;

const fieldOf = (path: string): string => (JSON.parse(path) as string[])[0]!;

function contentsOfFields(fields: ReadonlyMap<string, unknown>): Contents {
  const [contents, seen]: [Contents, Set<unknown>] = [new Map(), new Set()];
  const add = (path: readonly unknown[], value: unknown): void => {
    if (!isObject(value)) contents.set(JSON.stringify(path), String(value));
    else if (value instanceof Date || ArrayBuffer.isView(value))
      add(path, Array.from(contentsOf(value)).join());
    else if (!seen.has(value)) {
      seen.add(value);
      for (const [at, entry] of [...entriesOf(value)].entries())
        entry.forEach((half, side) => add([...path, at, side], half));
    }
  };
  for (const [field, value] of fields) add([field], value);
  return contents;
}

/** Time stands still and random numbers repeat, so that `Date.now() + config.ttl` is always judged alike. */
function inStillTime<R>(now: number, body: () => R): R {
  const still = new Proxy(Date, {
    get: (real, key) => (key === "now" ? () => now : Reflect.get(real, key)),
    construct: (real, args) => Reflect.construct(real, args.length === 0 ? [now] : args) as Date,
  });
  const { random } = callContext("", now, 0);
  return withReplacements(
    [
      [globalThis, "Date", still],
      [Math, "random", random],
    ],
    body,
  );
}

/** For values that cannot be altered. */
function pathsWithText(contents: Contents, values: readonly unknown[]): string[] {
  const texts = values.filter(
    (each): each is string => typeof each === "string" && each.length >= MIN_TELLING_LENGTH,
  );
  return [...contents].flatMap(([path, stored]) => (texts.some((text) => stored.includes(text)) ? path : []));
}

function dependentFields(recipe: Recipe, name: string): Set<string> {
  const [standIns, now] = [new StandIns(recipe.dependencies), Date.now()];
  const contentsWith = (dependencies: readonly unknown[]): Contents =>
    contentsOfFields(
      inStillTime(now, () => construct({ ...recipe, dependencies }, timelessContext(name))).fields,
    );
  const trial = (toAlter: readonly unknown[]): Contents | null => {
    try {
      return contentsWith(standIns.with(new Set(toAlter)));
    } catch {
      // The constructor checks these values, or needs the very dependency.
      return null;
    }
  };
  const found = new Set<string>();
  const first = trial([]);
  const usual = first ?? contentsWith(recipe.dependencies);
  // A group of values that the constructor rejects is tried in halves.
  const groups = [[...standIns.values]];
  for (const [trials, group] of groups.entries()) {
    const mayTry = first !== null && trials < MAX_TRIALS;
    const other = mayTry ? trial(group) : null;
    if (other === null && mayTry && group.length > 1)
      groups.push(group.slice(0, group.length >> 1), group.slice(group.length >> 1));
    else
      for (const path of other === null ? pathsWithText(usual, group) : lastingDifferences(other, group))
        found.add(fieldOf(path));
  }
  return found;

  function lastingDifferences(other: Contents, group: readonly unknown[]): string[] {
    const differs = (contents: Contents | null, path: string): boolean =>
      contents?.get(path) !== usual.get(path);
    let paths = [...usual.keys(), ...other.keys()].filter(
      (path) => differs(other, path) && !found.has(fieldOf(path)),
    );
    for (let round = 0; round < CONFIRMATIONS && paths.length > 0; round++) {
      // Twice without a change, so that a counter which alternates is not in step with the trials.
      const [before, again, after] = [trial([]), trial(group), trial([])];
      paths = paths.filter((path) => !differs(before, path) && differs(again, path) && !differs(after, path));
    }
    return paths;
  }
}

/** Throws `bad-request`, unless the class lists all such fields under `stored`. Its message shows no value. */
export function refuseDependentFields(recipe: Recipe, stored: readonly string[], name: string): void {
  const fields = [...dependentFields(recipe, name)].filter((field) => !stored.includes(field));
  if (fields.length === 0) return;
  const list = JSON.stringify(fields);
  const problem =
    `The constructor of ${recipe.Class.name || "the class"} fills this.${fields.join(", this.")} from its dependencies, ` +
    `which would then be stored with each object. For a secret or a setting, give served() the option transient: ${list}. ` +
    `For a starting value that each object is to keep, give it stored: ${list}.`;
  throw refusal(new KvorumError("bad-request", problem));
}
