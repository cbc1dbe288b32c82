/**
 * Notices that code reads a clock, a random source or the network, in any function and after any `await`. While such code
 * is under way, their functions are wrapped, and do just what they did. No class is replaced, since libraries recognize
 * values by their constructors. A function that was taken beforehand, as by `const { now } = Date`, cannot be noticed.
 */
import { asyncHooks, type AsyncStorage, builtin, promiseHooks } from "../../../client/process/modules.ts";
import { isThenable } from "../../../client/user-code.ts";

interface Watch {
  readonly onUse: (what: string) => void;
  readonly startMs: number;
  isOpen: boolean;
}

type Holder = Record<string, unknown>;
type Callable = (...args: unknown[]) => unknown;

const [CLOCK, RANDOM] = ["a clock", "random numbers"];
const TEMPORAL_CLOCKS = ["instant", "plainDateISO", "plainDateTimeISO", "plainTimeISO", "zonedDateTimeISO"];

/** The use of a date from within the run. That is how `new Date()` shows, but a stored date may be as recent. */
export const PRESENT_DATE = "a clock, by new Date()";
const { getTime } = Date.prototype;
/** `toJSON`, comparisons and formatters call `valueOf`. */
const DATE_METHODS = Object.getOwnPropertyNames(Date.prototype).filter(
  (name) => name !== "constructor" && name !== "toJSON",
);

let watches: AsyncStorage<Watch | undefined> | undefined;
let openWatches = 0;

function currentWatch(): Watch | undefined {
  const watch = watches?.getStore();
  return watch?.isOpen === true ? watch : undefined;
}

/** For Kvorum's own work on behalf of watched code, and all that it awaits or starts. */
export const unwatched = <R>(body: () => R): R =>
  openWatches === 0 || currentWatch() === undefined ? body() : watches!.run(undefined, body);

function tell(what: string): void {
  const watch = currentWatch();
  if (watch !== undefined) unwatched(() => watch.onUse(what));
}

const presentMs = (): number => getTime.call(new Date());

const always = (what: string): ProxyHandler<Callable> => ({
  apply: (real, self, args) => (tell(what), Reflect.apply(real, self, args)),
});
const [READS_CLOCK, DRAWS, FETCHES] = [always(CLOCK), always(RANDOM), always("fetch")];

const READS_DATE: ProxyHandler<Callable> = {
  apply(real, self: Date, args) {
    const watch = currentWatch();
    if (watch !== undefined) {
      const time = getTime.call(self);
      if (time >= watch.startMs && time <= unwatched(presentMs)) tell(PRESENT_DATE);
    }
    return Reflect.apply(real, self, args);
  },
};

/** Without a date, a formatter reads the clock past `Date`. */
const FORMATS: ProxyHandler<Callable> = {
  apply(real, self, args) {
    if (args[0] === undefined) tell(CLOCK);
    return Reflect.apply(real, self, args);
  },
};

const GIVES_FORMAT: ProxyHandler<Callable> = {
  apply: (real, self) => trapOf(real.call(self) as Callable, FORMATS),
};

/** A trap is its own trap. */
const traps = new WeakMap<object, Callable>();
/** Each leaves in place what other code has put there since. */
const restorers: (() => unknown)[] = [];

function trapOf(real: Callable, handler: ProxyHandler<Callable>): Callable {
  if (!traps.has(real)) {
    const trap = new Proxy(real, handler);
    traps.set(real, trap).set(trap, trap);
  }
  return traps.get(real)!;
}

function replace(object: unknown, names: readonly string[], handler: ProxyHandler<Callable>): void {
  for (const name of names) {
    // An assignment to an object that inherits the function would leave a property behind.
    let holder = (object ?? null) as Holder | null;
    while (holder !== null && !Object.hasOwn(holder, name)) holder = Object.getPrototypeOf(holder) as Holder;
    const real = holder?.[name];
    if (typeof real !== "function") continue;
    const trap = trapOf(real as Callable, handler);
    if (trap !== real && Reflect.set(holder!, name, trap))
      restorers.push(() => holder![name] === trap && (holder![name] = real));
  }
}

/** Looks them up each time, since fake timers and simulations replace them too. */
function replaceSources(): void {
  const { crypto, performance, process, Temporal } = globalThis as unknown as Record<
    string,
    Holder | undefined
  >;
  replace(Date, ["now"], READS_CLOCK);
  replace(Date.prototype, DATE_METHODS, READS_DATE);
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
  const get = trapOf(format.get!, GIVES_FORMAT);
  if (get !== format.get && Reflect.defineProperty(prototype, "format", { get }))
    restorers.push(() => Reflect.defineProperty(prototype, "format", format));
}

/** Runs `body`, and tells `onUse` of each use of a source, until its result has settled. */
export function watchingSources<R>(
  onUse: (what: string) => void,
  body: () => R | Promise<R>,
): R | Promise<R> {
  const watch: Watch = { onUse, startMs: unwatched(presentMs), isOpen: true };
  watches ??= new (asyncHooks()!.AsyncLocalStorage)<Watch | undefined>();
  openWatches++;
  replaceSources();
  const close = (): void => {
    watch.isOpen = false;
    if (--openWatches > 0) return;
    while (restorers.length > 0) restorers.pop()!();
    // Where promise hooks carry a storage, it slows all promises of the process.
    if (promiseHooks() !== null) watches!.disable();
  };
  let awaits = false;
  try {
    const result = watches.run(watch, body);
    awaits = isThenable(result);
    return awaits ? Promise.resolve(result).finally(close) : result;
  } finally {
    if (!awaits) close();
  }
}
