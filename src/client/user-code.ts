/**
 * The guard around users' code. Whatever such code throws, returns or fails to settle, only its own operation
 * fails, and no rejection stays unhandled. Pages load this file, so it imports nothing.
 *
 * | the code | goes through |
 * |---|---|
 * | only hears of something: listeners, `onError` | `notify` |
 * | has to answer at once: views, `show`, `migrations` | `synchronous` |
 * | may await: `authenticate`, `allow`, schemas | `inTime` |
 * | has thrown | `readable` |
 * | runs in a server or a gateway | `contained` (`objects/state/calls/floating.ts`) |
 *
 * Methods have their own timeouts (`../objects/classes/object-state.ts`), and schemas start in `schema/validate.ts`.
 */

interface Timers {
  setTimer(delay: number, fire: () => void): { cancel(): void };
}

export const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === "function";

/** Runs a listener, and hands what it throws or rejects with to `report`, which must not throw. */
export function notify(listener: () => unknown, report: (error: unknown) => void): void {
  try {
    const result = listener();
    if (result) Promise.resolve(result).catch(report);
  } catch (error) {
    report(error);
  }
}

type EventListener = ((event: unknown) => unknown) | { handleEvent(event: unknown): unknown };
type Listen = (type: string, listener: EventListener | null, options?: unknown) => void;

/** A controller whose signal's listeners go through `notify`. Node.js raises their errors as uncaught. */
export function guardedController(report: (error: unknown) => void): AbortController {
  const controller = new AbortController();
  const signal = controller.signal as unknown as Record<"addEventListener" | "removeEventListener", Listen>;
  const guards = new WeakMap<EventListener, EventListener>();
  const guardOf = (listener: EventListener): EventListener => {
    const hear = (event: unknown): unknown =>
      typeof listener === "function" ? listener.call(signal, event) : listener.handleEvent(event);
    if (!guards.has(listener)) guards.set(listener, (event) => notify(() => hear(event), report));
    return guards.get(listener)!;
  };
  for (const name of ["addEventListener", "removeEventListener"] as const) {
    const listen = signal[name].bind(signal);
    signal[name] = (type, listener, options) => listen(type, listener && guardOf(listener), options);
  }
  return controller;
}

/** `console.error`, which reads the getters of an error, and so may throw. */
export function logError(...parts: unknown[]): void {
  try {
    console.error(...parts);
  } catch {
    console.error("kvorum: an unreadable error");
  }
}

/** Returns the result of code that cannot await. Throws `refusal()` for a promise, whose outcome is dropped. */
export function synchronous<R>(result: R, refusal: () => Error): Exclude<R, PromiseLike<unknown>> {
  if (!isThenable(result)) return result as Exclude<R, PromiseLike<unknown>>;
  Promise.resolve(result).catch(() => undefined);
  throw refusal();
}

/** Handles the promises in a value that was refused, such as the result of `items.map(async …)`. */
export function dropPromises(refused: unknown): void {
  const parts = new Set([refused]);
  for (const part of parts) {
    if (typeof part !== "object" || part === null || ArrayBuffer.isView(part)) continue;
    try {
      if (part instanceof Promise) part.catch(() => undefined);
      else if (parts.size < MAX_SEARCHED_PARTS) for (const member of membersOf(part)) parts.add(member);
    } catch {
      // A proxy has thrown, and the value is refused already.
    }
  }
}

const MAX_SEARCHED_PARTS = 10_000;

/** Calls no getter, which might start more work. */
const membersOf = (part: object): Iterable<unknown> =>
  part instanceof Map || part instanceof Set
    ? part.values()
    : Object.keys(part).map((key): unknown => Object.getOwnPropertyDescriptor(part, key)?.value);

/** Bounds the wait for a result that may be a promise. A later outcome is dropped. */
export function inTime<R>(
  clock: Timers,
  timeoutMs: number,
  result: R | PromiseLike<R>,
  late: () => Error,
): R | Promise<R> {
  if (!isThenable(result)) return result;
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(timeoutMs, () => reject(late()));
    Promise.resolve(result)
      .finally(() => timer.cancel())
      .then(resolve, (thrown: unknown) => reject(readable(thrown)));
  });
}

/** Waits for work that goes on by itself if it takes longer. */
export function waitAtMost(clock: Timers, timeoutMs: number, work: unknown): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(timeoutMs, resolve);
    Promise.resolve(work)
      .finally(() => timer.cancel())
      .then(() => resolve(), reject);
  });
}

/** Returns what was thrown, or an error in its place if even looking at it throws. */
export function readable(thrown: unknown): unknown {
  try {
    const { name, message, code, stack, cause } = Object(thrown) as Record<string, unknown>;
    void [thrown instanceof Error, isThenable(thrown), String(stack), name, message, code, cause];
    if (thrown instanceof Error) String(thrown);
    return thrown;
  } catch {
    return new Error("The code threw an object that cannot be read.");
  }
}
