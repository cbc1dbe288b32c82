/**
 * Virtual timers, time and randomness for the code of an application. The globals are replaced while a
 * simulation runs, but behave as before for all code outside it, such as the test runner's.
 */
import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import nodeCrypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import timerPromises from "node:timers/promises";
import { contexts } from "../../client/process/contexts.ts";
import { installedGuard } from "../../client/process/unhandled.ts";
import type { TimerHandle } from "../../core/world.ts";
import { scopes } from "../../objects/state/calls/scope.ts";
import type { SimulatedClock } from "../simulated-clock.ts";
import type { SimulatedRandom } from "../simulated-random.ts";

/** What a simulated process has in place of the machine's. */
export interface Runtime {
  readonly clock: SimulatedClock;
  readonly random: SimulatedRandom;
  /** What it logs as an error or a warning is dropped, since a workload causes that on purpose. */
  isMuted?: boolean;
  /** Receives an error that would end a real process. */
  onUncaught(error: unknown): void;
}

type Callback = (...args: unknown[]) => void;

const current = new AsyncLocalStorage<Runtime>();

/** Runs `task`, and all that it goes on to await, as code of the process. */
export function runAs(runtime: Runtime, task: () => void): void {
  current.run(runtime, () => {
    try {
      task();
    } catch (error) {
      runtime.onUncaught(error);
    }
  });
}

/** The process whose code is running. */
export const currentRuntime = (): Runtime | undefined => current.getStore();

/** Has the methods of Node's `Timeout`, which programs call without asking. */
class VirtualTimer {
  readonly #arm: () => TimerHandle;
  #handle: TimerHandle;
  #isClosed = false;

  constructor({ clock }: Runtime, delay: number, repeats: boolean, callback: Callback, args: unknown[]) {
    const fire = AsyncResource.bind(() => callback(...args));
    this.#arm = () =>
      clock.setTimer(delay, () => {
        if (repeats) this.#handle = this.#arm();
        fire();
      });
    this.#handle = this.#arm();
  }

  close(): this {
    this.#isClosed = true;
    this.#handle.cancel();
    return this;
  }

  refresh(): this {
    this.#handle.cancel();
    if (!this.#isClosed) this.#handle = this.#arm();
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  hasRef(): boolean {
    return true;
  }
}

/** As in Node.js, a timer waits at least a millisecond. */
const delayOf = (given: unknown): number => (Number(given) >= 1 ? Number(given) : 1);

const dateOf = ({ clock }: Runtime): number => Math.floor(clock.wall());

function sleep(
  { clock }: Runtime,
  delay?: number,
  value?: unknown,
  { signal }: { readonly signal?: AbortSignal } = {},
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      timer.cancel();
      const error = new Error("The operation was aborted", { cause: signal?.reason });
      reject(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
    };
    const timer = clock.setTimer(delayOf(delay), () => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    });
    if (signal?.aborted === true) abort();
    else signal?.addEventListener("abort", abort, { once: true });
  });
}

function timeoutSignal({ clock }: Runtime, delay: number): AbortSignal {
  const controller = new AbortController();
  const reason = new DOMException("The operation was aborted due to timeout", "TimeoutError");
  clock.setTimer(delay, () => controller.abort(reason));
  return controller.signal;
}

function fillRandomly({ random }: Runtime, view: ArrayBufferView): ArrayBufferView {
  new Uint8Array(view.buffer, view.byteOffset, view.byteLength).set(random.bytes(view.byteLength));
  return view;
}

function randomUuid({ random }: Runtime): string {
  const digit = (mark: string): number => (mark === "x" ? random.integer(0, 15) : random.integer(8, 11));
  return "xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx".replace(/[xy]/g, (mark) => digit(mark).toString(16));
}

/** Each undoes one replacement. */
const undoers: (() => void)[] = [];

/** Puts a proxy in the place of a function, until `restoreAll`. */
function intercept(owner: object, name: string, handler: ProxyHandler<Callback>): void {
  const own = Object.getOwnPropertyDescriptor(owner, name);
  const real = Reflect.get(owner, name) as Callback | undefined;
  // Jest's jsdom environment lacks some.
  if (real === undefined) return;
  const value = new Proxy(real, handler);
  Object.defineProperty(owner, name, { value, configurable: true, writable: true });
  undoers.push(() => {
    // Another test has put its mock there, or has removed the mock that was wrapped.
    if (Reflect.get(owner, name) !== value) return;
    if (own) Object.defineProperty(owner, name, own);
    else Reflect.deleteProperty(owner, name);
  });
}

function virtualize<Args extends unknown[]>(
  owner: object,
  name: string,
  virtual: (runtime: Runtime, ...args: Args) => unknown,
): void {
  intercept(owner, name, {
    apply(real, self, args) {
      const runtime = current.getStore();
      return runtime === undefined ? Reflect.apply(real, self, args) : virtual(runtime, ...(args as Args));
    },
  });
}

function replaceAll(): void {
  const timer =
    (repeats: boolean) =>
    (runtime: Runtime, callback: Callback, delay: unknown, ...args: unknown[]): VirtualTimer =>
      new VirtualTimer(runtime, delayOf(delay), repeats, callback, args);
  const clear: ProxyHandler<Callback> = {
    apply: (real, self, [handle]) =>
      handle instanceof VirtualTimer ? void handle.close() : Reflect.apply(real, self, [handle]),
  };
  const { queueMicrotask } = globalThis;
  virtualize(globalThis, "setTimeout", timer(false));
  virtualize(globalThis, "setInterval", timer(true));
  virtualize(
    globalThis,
    "setImmediate",
    (runtime, callback: Callback, ...args: unknown[]) => new VirtualTimer(runtime, 0, false, callback, args),
  );
  for (const name of ["clearTimeout", "clearInterval", "clearImmediate"]) intercept(globalThis, name, clear);
  virtualize(globalThis, "queueMicrotask", (runtime, task: () => void) =>
    queueMicrotask(() => runAs(runtime, task)),
  );
  virtualize(timerPromises, "setTimeout", sleep);
  virtualize(AbortSignal, "timeout", timeoutSignal);
  virtualize(performance, "now", ({ clock }) => clock.now());
  virtualize(Date, "now", dateOf);
  intercept(globalThis, "Date", {
    construct(real, args, target) {
      const runtime = args.length === 0 ? current.getStore() : undefined;
      return Reflect.construct(real, runtime === undefined ? args : [dateOf(runtime)], target) as Date;
    },
  });
  virtualize(Math, "random", ({ random }) => random.next());
  virtualize(crypto, "getRandomValues", fillRandomly);
  virtualize(crypto, "randomUUID", randomUuid);
  virtualize(nodeCrypto, "randomUUID", randomUuid);
  for (const name of ["error", "warn"])
    intercept(console, name, {
      apply: (real, self, args) =>
        current.getStore()?.isMuted ? undefined : Reflect.apply(real, self, args),
    });
  syncBuiltinESMExports();
  contexts.carry = (body) => {
    const runtime = current.getStore();
    return runtime === undefined ? body : () => current.run(runtime, body);
  };
  scopes().isSimulating = true;
  process.on("unhandledRejection", onUnhandledRejection);
}

function restoreAll(): void {
  scopes().isSimulating = false;
  process.off("unhandledRejection", onUnhandledRejection);
  for (const undo of undoers.splice(0).reverse()) undo();
  syncBuiltinESMExports();
  // Tracking contexts slows down every promise of the process.
  current.disable();
}

/** Node.js calls this in the context of the promise. */
function onUnhandledRejection(reason: unknown, promise: object): void {
  if (installedGuard()?.isReported(reason, promise) === true) return;
  const runtime = current.getStore();
  if (runtime !== undefined) runtime.onUncaught(reason);
  // Without any listener, Node.js would have ended the process.
  else if (process.listenerCount("unhandledRejection") === 1) throw reason;
}

let simulations = 0;

/** Keeps the globals replaced until `task` has settled. Any number of tasks may run at once. */
export async function withVirtualGlobals<T>(task: () => Promise<T>): Promise<T> {
  try {
    if (simulations++ === 0) replaceAll();
    return await task();
  } finally {
    if (--simulations === 0) restoreAll();
  }
}
