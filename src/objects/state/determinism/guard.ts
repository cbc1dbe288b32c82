/** Catches a replicated method that reads the clock or the random source of its own process. */
import { KvorumError } from "../../../core/errors.ts";
import { refusal } from "../errors.ts";

declare const process: { readonly env: Readonly<Record<string, string | undefined>> };

export function isDevelopment(): boolean {
  try {
    // Bundlers replace exactly this expression.
    return process.env.NODE_ENV !== "production";
  } catch {
    return true;
  }
}

/** The first violation of the running method. It fails the call even if the method catches it. */
let violation: KvorumError | null = null;

/** While it is set, clocks and the sources of ids are watched instead of refused. */
let watcher: { readonly shiftMs: number; readonly onUse: (problem: string) => void } | null = null;

const problemOf = (what: string, instead: string): string =>
  `${what} differs from copy to copy, so a replicated class cannot use it. Use ${instead}.`;

function refuse(problem: string): never {
  throw (violation ??= refusal(new KvorumError("nondeterministic", problem)));
}

/** Returns by how much the clock is shifted. */
function use(what: string, instead: string): number {
  if (watcher === null) refuse(problemOf(what, instead));
  watcher.onUse(problemOf(what, instead));
  return watcher.shiftMs;
}

export type Replacement = readonly [holder: object | undefined, name: string, replacement: unknown];
type Holder = Record<string, unknown>;
type TemporalValue = { add(duration: { milliseconds: number }): unknown };
type Resolved = readonly (readonly [holder: Holder, name: string, replacement: unknown])[];

export const TEMPORAL_CLOCKS = [
  "instant",
  "plainDateISO",
  "plainDateTimeISO",
  "plainTimeISO",
  "zonedDateTimeISO",
];

/** `date` is the `Date` for which they were made. Fake timers replace it. */
let traps: { readonly date: DateConstructor; readonly list: Resolved } | undefined;

function trapsOf(date: DateConstructor): Resolved {
  const today = (): number => date.now() + use("new Date()", "new Date(context().now)");
  const now = (): number => date.now() + use("Date.now()", "context().now");
  // The real `Date` stays as it is: the `console.log` of test runners has kept it, and asks it for the time.
  const guardedDate: DateConstructor = new Proxy(date, {
    get: (_, name) => (name === "now" ? now : Reflect.get(date, name)),
    apply: () => new date(today()).toString(),
    construct: (_, args, target) =>
      Reflect.construct(date, args.length === 0 ? [today()] : args, target === guardedDate ? date : target),
  });
  const watched = (global: string, name: string, instead: string): Replacement => {
    const holder = global
      .split(".")
      .reduce<Holder | undefined>((outer, step) => outer?.[step] as Holder, globalThis);
    const real = holder?.[name] as (...args: unknown[]) => unknown;
    const trap = (...args: unknown[]): unknown => {
      // First, since a library whose pool of random bytes stayed unfilled would go on to hand it out.
      const value = real.apply(holder, args);
      const shiftMs = use(`${global}.${name}()`, instead);
      if (global === "Temporal.Now") return (value as TemporalValue).add({ milliseconds: shiftMs });
      return typeof value === "number" ? value + shiftMs : value;
    };
    return [holder, name, trap];
  };
  const ids = "context().random(), or pass the id as an argument";
  return resolved([
    [globalThis, "Date", guardedDate],
    // Refused in trials too: two tosses of a coin agree too often for a comparison.
    [Math, "random", () => refuse(problemOf("Math.random()", "context().random()"))],
    watched("performance", "now", "context().now"),
    ...TEMPORAL_CLOCKS.map((name) =>
      watched("Temporal.Now", name, "Temporal.Instant.fromEpochMilliseconds(context().now)"),
    ),
    watched("crypto", "randomUUID", ids),
    watched("crypto", "getRandomValues", ids),
  ]);
}

const resolved = (all: readonly Replacement[]): Resolved =>
  all.flatMap(([object, name, replacement]) => {
    const holder = writableHolder(object, name);
    return holder === null ? [] : [[holder, name, replacement] as const];
  });

/** The holder may be a prototype: an assignment to the object itself would leave a property behind. */
export function writableHolder(object: unknown, name: string): Holder | null {
  let holder = (object ?? null) as Holder | null;
  while (holder !== null && !Object.hasOwn(holder, name)) holder = Object.getPrototypeOf(holder) as Holder;
  return holder !== null && Object.getOwnPropertyDescriptor(holder, name)!.writable === true ? holder : null;
}

function replacing<R>(list: Resolved, body: () => R): R {
  const originals = list.map(([holder, name]) => holder[name]);
  for (const [holder, name, replacement] of list) holder[name] = replacement;
  try {
    return body();
  } finally {
    list.forEach(([holder, name], index) => (holder[name] = originals[index]));
  }
}

export const withReplacements = <R>(all: readonly Replacement[], body: () => R): R =>
  replacing(resolved(all), body);

let muted: { readonly console: object; readonly list: Resolved } | undefined;

/** Runs a trial with shifted clocks and a silent console. `onUse` hears of each clock or source of ids. */
export function withSources<R>(shiftMs: number, onUse: (problem: string) => void, body: () => R): R {
  const outer = watcher;
  watcher = { shiftMs, onUse };
  try {
    if (muted?.console !== console)
      muted = {
        console,
        list: resolved(["log", "info", "debug"].map((name) => [console, name, () => undefined])),
      };
    return replacing(muted.list, () => withTraps(body));
  } finally {
    watcher = outer;
  }
}

let areTrapsSet = false;

/**
 * Runs `body` with the process's clocks and random sources replaced by functions that throw. Replacing them
 * takes a good part of a small call, so a caller with many `guarded` calls wraps them all in this.
 */
export function withTraps<R>(body: () => R): R {
  if (areTrapsSet) return body();
  if (traps?.date !== Date) traps = { date: Date, list: trapsOf(Date) };
  areTrapsSet = true;
  try {
    return replacing(traps.list, body);
  } finally {
    areTrapsSet = false;
    violation = null;
  }
}

/** Like `withTraps`, but fails even if `body` catches the error of a trap. */
export function guarded<R>(body: () => R): R {
  if (!areTrapsSet) return withTraps(() => guarded(body));
  const outer = violation;
  violation = null;
  try {
    const result = body();
    if (violation === null) return result;
    throw violation;
  } catch (error) {
    throw violation ?? error;
  } finally {
    violation = outer;
  }
}
