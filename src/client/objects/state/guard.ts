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

const trap = (what: string, instead: string) => (): never => {
  const problem = `${what} differs from copy to copy, so a replicated class cannot use it. Use ${instead}.`;
  throw (violation ??= refusal(new KvorumError("nondeterministic", problem)));
};

type Holder = Record<string, unknown>;

interface Traps {
  /** The `Date` for which these were made. Fake timers replace it. */
  readonly date: DateConstructor;
  readonly list: readonly (readonly [holder: Holder, name: string, trap: unknown])[];
}

let traps: Traps | undefined;

function trapsOf(date: DateConstructor): Traps {
  const refuse = trap("new Date()", "new Date(context().now)");
  const now = trap("Date.now()", "context().now");
  // The real `Date` stays as it is: the `console.log` of test runners has kept it, and asks it for the time.
  const guardedDate: DateConstructor = new Proxy(date, {
    get: (_, name) => (name === "now" ? now : Reflect.get(date, name)),
    apply: refuse,
    construct: (_, args, target) =>
      args.length === 0 ? refuse() : Reflect.construct(date, args, target === guardedDate ? date : target),
  });
  const { performance, crypto } = globalThis as { performance?: object; crypto?: object };
  const all: [object | undefined, string, unknown][] = [
    [globalThis, "Date", guardedDate],
    [Math, "random", trap("Math.random()", "context().random()")],
    [performance, "now", trap("performance.now()", "context().now")],
    [crypto, "randomUUID", trap("crypto.randomUUID()", "context().random(), or pass the id as an argument")],
    [crypto, "getRandomValues", trap("crypto.getRandomValues()", "context().random()")],
  ];
  const list = all.flatMap(([object, name, replacement]) => {
    // The holder may be a prototype: an assignment to the object itself would leave a property behind.
    let holder = object ?? null;
    while (holder !== null && !Object.hasOwn(holder, name)) holder = Object.getPrototypeOf(holder) as object;
    const isWritable = holder !== null && Object.getOwnPropertyDescriptor(holder, name)!.writable === true;
    return isWritable ? [[holder as Holder, name, replacement] as const] : [];
  });
  return { date, list };
}

let areTrapsSet = false;

/**
 * Runs `body` with the process's clocks and random sources replaced by functions that throw. Replacing them
 * takes a good part of a small call, so a caller with many `guarded` calls wraps them all in this.
 */
export function withTraps<R>(body: () => R): R {
  if (areTrapsSet) return body();
  if (traps?.date !== Date) traps = trapsOf(Date);
  const { list } = traps;
  const originals = list.map(([holder, name]) => holder[name]);
  for (const [holder, name, replacement] of list) holder[name] = replacement;
  areTrapsSet = true;
  try {
    return body();
  } finally {
    areTrapsSet = false;
    violation = null;
    list.forEach(([holder, name], index) => (holder[name] = originals[index]));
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
