/**
 * Notices that code reads a clock, a random source or the network, in any function and after any `await`. While such code
 * is under way, their functions are wrapped, and do just what they did. No class is replaced, since libraries recognize
 * values by their constructors. A function that was taken beforehand, as by `const { now } = Date`, cannot be noticed.
 */
import { asyncHooks, type AsyncStorage, builtin, promiseHooks } from "../../../client/process/modules.ts";
import { isThenable } from "../../../client/user-code.ts";
import { TEMPORAL_CLOCKS, writableHolder } from "./guard.ts";

interface Watch {
  readonly onUse: (what: string) => void;
  /** As it was at the start. An `allow` method runs with one that refuses to tell the time. */
  readonly Date: DateConstructor;
  readonly startMs: number;
  isOpen: boolean;
}

type Holder = Record<string, unknown>;
type Callable = (...args: unknown[]) => unknown;

const [CLOCK, RANDOM] = ["a clock", "random numbers"];

/** The use of a date from within the run. That is how `new Date()` shows, but a stored date may be as recent. */
export const PRESENT_DATE = "a clock, by new Date()";
export const isClock = (what: string): boolean => what === CLOCK || what === PRESENT_DATE;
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

const presentMs = (date: DateConstructor): number => unwatched(() => getTime.call(new date()));

const always = (what: string): ProxyHandler<Callable> => ({
  apply: (real, self, args) => (tell(what), Reflect.apply(real, self, args)),
});
const [READS_CLOCK, DRAWS, FETCHES] = [always(CLOCK), always(RANDOM), always("fetch")];

const READS_DATE: ProxyHandler<Callable> = {
  apply(real, self: Date, args) {
    const watch = currentWatch();
    if (watch !== undefined) {
      const time = getTime.call(self);
      if (time >= watch.startMs && time <= presentMs(watch.Date)) tell(PRESENT_DATE);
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
function trapOf(real: Callable, handler: ProxyHandler<Callable>): Callable {
  if (!traps.has(real)) {
    const trap = new Proxy(real, handler);
    traps.set(real, trap).set(trap, trap);
  }
  return traps.get(real)!;
}

/** Where a source is, and what was there when it was last replaced. */
interface Slot {
  readonly holder: Holder;
  readonly name: string;
  readonly handler: ProxyHandler<Callable>;
  real: unknown;
  trap: Callable | undefined;
}

function slotsIn(object: unknown, names: readonly string[], handler: ProxyHandler<Callable>): Slot[] {
  return names.flatMap((name) => {
    const holder = writableHolder(object, name);
    return holder === null ? [] : { holder, name, handler, real: undefined, trap: undefined };
  });
}

/** Each run of a view replaces the sources, and finding them takes ten times as long as that. */
let found: { readonly owners: readonly unknown[]; readonly slots: readonly Slot[] } | undefined;

/** Finds them anew if fake timers or a simulation have put theirs in front. */
function currentSlots(): readonly Slot[] {
  const { crypto, performance, process, Temporal } = globalThis as unknown as Record<
    string,
    Holder | undefined
  >;
  const owners: unknown[] = [Date, performance, crypto, Temporal, Intl.DateTimeFormat];
  owners.push(
    performance && Object.hasOwn(performance, "now"),
    crypto && Object.hasOwn(crypto, "randomUUID"),
  );
  if (found?.owners.every((owner, at) => owner === owners[at]) === true) return found.slots;
  restoreSources();
  const slots = [
    slotsIn(Date, ["now"], READS_CLOCK),
    slotsIn(Date.prototype, DATE_METHODS, READS_DATE),
    slotsIn(performance, ["now"], READS_CLOCK),
    slotsIn(process?.["hrtime"], ["bigint"], READS_CLOCK),
    slotsIn(process, ["hrtime", "uptime"], READS_CLOCK),
    slotsIn(Temporal?.["Now"], TEMPORAL_CLOCKS, READS_CLOCK),
    slotsIn(Math, ["random"], DRAWS),
    slotsIn(crypto, ["getRandomValues", "randomUUID"], DRAWS),
    slotsIn(builtin("node:crypto"), ["randomBytes", "randomFillSync", "randomInt", "randomUUID"], DRAWS),
    slotsIn(globalThis, ["fetch"], FETCHES),
    slotsIn(Intl.DateTimeFormat.prototype, ["formatToParts"], FORMATS),
  ].flat();
  return (found = { owners, slots }).slots;
}

/** Set while the sources are replaced. */
let restoreFormat: (() => unknown) | undefined;

function replaceSources(): void {
  for (const slot of currentSlots()) {
    const { holder, name, handler } = slot;
    const real = holder[name];
    if (real === slot.trap || typeof real !== "function") continue;
    if (real !== slot.real) [slot.real, slot.trap] = [real, trapOf(real as Callable, handler)];
    holder[name] = slot.trap;
  }
  if (restoreFormat !== undefined) return;
  const { prototype } = Intl.DateTimeFormat;
  const format = Object.getOwnPropertyDescriptor(prototype, "format")!;
  Reflect.defineProperty(prototype, "format", { get: trapOf(format.get!, GIVES_FORMAT) });
  restoreFormat = () => Reflect.defineProperty(prototype, "format", format);
}

/** Leaves in place what other code has put there since. */
function restoreSources(): void {
  for (const { holder, name, real, trap } of found?.slots ?? [])
    if (trap !== undefined && holder[name] === trap) holder[name] = real;
  restoreFormat?.();
  restoreFormat = undefined;
}

let isRestoreDue = false;

/** In a microtask, so that the views of one change share a replacement. */
function restoreSoon(): void {
  if (isRestoreDue) return;
  isRestoreDue = true;
  void Promise.resolve().then(() => {
    isRestoreDue = false;
    if (openWatches > 0) return undefined;
    restoreSources();
    // Where promise hooks carry a storage, it slows all promises of the process.
    return promiseHooks() === null ? undefined : watches!.disable();
  });
}

/** Runs `body`, and tells `onUse` of each use of a source, until its result has settled. */
export function watchingSources<R>(onUse: (what: string) => void, body: () => R): R {
  const watch: Watch = { onUse, Date, startMs: presentMs(Date), isOpen: true };
  watches ??= new (asyncHooks()!.AsyncLocalStorage)<Watch | undefined>();
  openWatches++;
  if (!isRestoreDue) replaceSources();
  const close = (): void => {
    watch.isOpen = false;
    if (--openWatches === 0) restoreSoon();
  };
  let awaits = false;
  try {
    const result = watches.run(watch, body);
    awaits = isThenable(result);
    return awaits ? (Promise.resolve(result).finally(close) as R) : result;
  } finally {
    if (!awaits) close();
  }
}
