/**
 * Notices that code reads a clock, a random source or the network, in any function and after any `await`. Their globals
 * are replaced only while that code is on the stack, so the rest of the process never sees a replacement. A function
 * that was taken from its global beforehand, as by `const { now } = Date`, cannot be noticed.
 */
import { type AsyncHook, asyncHooks, builtin, promiseHooks } from "../../../client/process/modules.ts";
import { isThenable } from "../../../client/user-code.ts";

interface Watch {
  readonly onUse: (what: string) => void;
  isOpen: boolean;
}

type Holder = Record<string, unknown>;
type Callable = (...args: unknown[]) => unknown;

const [CLOCK, RANDOM] = ["a clock", "random numbers"];
const TEMPORAL_CLOCKS = ["instant", "plainDateISO", "plainDateTimeISO", "plainTimeISO", "zonedDateTimeISO"];

/** That of the running code. The globals are replaced exactly while there is one. */
let current: Watch | undefined;
const restorers: (() => void)[] = [];

function enter(watch: Watch | undefined): void {
  const next = watch?.isOpen === true ? watch : undefined;
  if (next === undefined) while (restorers.length > 0) restorers.pop()!();
  else if (current === undefined) replaceSources();
  current = next;
}

function under<R>(watch: Watch | undefined, body: () => R): R {
  const outer = current;
  enter(watch);
  try {
    return body();
  } finally {
    enter(outer);
  }
}

/** For Kvorum's own work on behalf of watched code, and all that it awaits or starts. */
export const unwatched = <R>(body: () => R): R => (current === undefined ? body() : under(undefined, body));

function tell(what: string): void {
  const watch = current;
  unwatched(() => watch?.onUse(what));
}

const always = (what: string): ProxyHandler<Callable> => ({
  apply: (real, self, args) => (tell(what), Reflect.apply(real, self, args)),
});
const [READS_CLOCK, DRAWS, FETCHES] = [always(CLOCK), always(RANDOM), always("fetch")];

const DATE: ProxyHandler<Callable> = {
  ...READS_CLOCK,
  construct(real, args, target) {
    if (args.length === 0) tell(CLOCK);
    return Reflect.construct(real, args, target === traps.get(real) ? real : target) as object;
  },
};

/** Without a date, a formatter reads the clock past `Date`. */
const FORMATS: ProxyHandler<Callable> = {
  apply(real, self, args) {
    if (args[0] === undefined) tell(CLOCK);
    return Reflect.apply(real, self, args);
  },
};

const traps = new WeakMap<object, Callable>();

function trapOf(real: Callable, handler: ProxyHandler<Callable>): Callable {
  if (!traps.has(real)) traps.set(real, new Proxy(real, handler));
  return traps.get(real)!;
}

function assign(holder: Holder, name: string, value: unknown): void {
  const before = holder[name];
  if (Reflect.set(holder, name, value)) restorers.push(() => (holder[name] = before));
}

function replace(object: unknown, names: readonly string[], handler: ProxyHandler<Callable>): void {
  for (const name of names) {
    // An assignment to an object that inherits the function would leave a property behind.
    let holder = (object ?? null) as Holder | null;
    while (holder !== null && !Object.hasOwn(holder, name)) holder = Object.getPrototypeOf(holder) as Holder;
    if (typeof holder?.[name] === "function") assign(holder, name, trapOf(holder[name] as Callable, handler));
  }
}

/** Looks them up each time, since fake timers and simulations replace them too. */
function replaceSources(): void {
  const { crypto, performance, process, Temporal } = globalThis as unknown as Record<
    string,
    Holder | undefined
  >;
  replace(Date, ["now"], READS_CLOCK);
  replace(globalThis, ["Date"], DATE);
  // Libraries recognize a date by `value.constructor === Date`.
  assign(Date.prototype as unknown as Holder, "constructor", Date);
  replace(performance, ["now"], READS_CLOCK);
  replace(process?.["hrtime"], ["bigint"], READS_CLOCK);
  replace(process, ["hrtime", "uptime"], READS_CLOCK);
  replace(Temporal?.["Now"], TEMPORAL_CLOCKS, READS_CLOCK);
  replace(Math, ["random"], DRAWS);
  replace(crypto, ["getRandomValues", "randomUUID"], DRAWS);
  replace(builtin("node:crypto"), ["randomBytes", "randomFillSync", "randomInt", "randomUUID"], DRAWS);
  replace(globalThis, ["fetch"], FETCHES);
  const { prototype } = Intl.DateTimeFormat;
  replace(prototype, ["formatToParts"], FORMATS);
  const format = Object.getOwnPropertyDescriptor(prototype, "format")!;
  function get(this: object): Callable {
    return trapOf(format.get!.call(this) as Callable, FORMATS);
  }
  if (Reflect.defineProperty(prototype, "format", { get }))
    restorers.push(() => Reflect.defineProperty(prototype, "format", format));
}

let hook: AsyncHook | undefined;
let openWatches = 0;
/** The watches of the callbacks around the running one. */
const interrupted: (Watch | undefined)[] = [];

/** Passes a watch on to the promises, timers and callbacks that its code creates. Bun has no such hooks. */
function hookOfWatches(): AsyncHook | undefined {
  if (promiseHooks() === null) return undefined;
  const hooks = asyncHooks()!;
  const watches = new WeakMap<object, Watch>();
  return hooks.createHook({
    init(_id, _type, _trigger, resource) {
      if (current !== undefined) watches.set(resource, current);
    },
    before() {
      interrupted.push(current);
      enter(watches.get(hooks.executionAsyncResource()));
    },
    after: () => enter(interrupted.pop()),
  });
}

/** Runs `body` with working sources, and tells `onUse` of each use, until its result has settled. */
export function watchingSources(onUse: (what: string) => void, body: () => unknown): unknown {
  const watch: Watch = { onUse, isOpen: true };
  // The hook slows all promises of the process, so it is on only while it is needed.
  if (openWatches++ === 0) (hook ??= hookOfWatches())?.enable();
  const close = (): void => {
    watch.isOpen = false;
    if (--openWatches > 0) return;
    hook?.disable();
    interrupted.length = 0;
    enter(undefined);
  };
  let awaits = false;
  try {
    return under(watch, () => {
      const result = body();
      if (!isThenable(result)) return result;
      if (hook === undefined) tell("await, after which this runtime does not let Kvorum watch clocks");
      const settled = Promise.resolve(result).finally(close);
      awaits = true;
      return settled;
    });
  } finally {
    if (!awaits) close();
  }
}
