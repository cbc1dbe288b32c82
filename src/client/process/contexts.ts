/**
 * Chooses the asynchronous context of users' code. Frameworks keep a request's cookies or tenant there, and Kvorum's
 * queues, timers and connections have the context of whichever request happened to start them.
 */
import { logError, notify } from "../user-code.ts";
import { asyncHooks, promiseHooks } from "./modules.ts";

/** Runs `body`, and all that it awaits or starts, with certain values in every `AsyncLocalStorage`. */
export type InContext = <R>(body: () => R) => R;

interface Shared {
  /** That of the first import, until `findEmptyContext` has replaced it. */
  clean: InContext;
  /** Set by the simulator, whose code has to stay in its simulated process. */
  carry?: <R>(body: () => R) => () => R;
  /** Set by a server of objects. Returns the writes that a request of the running code must follow. */
  earlierWrites?: () => PendingWrites | undefined;
}

/** Calls back once their commit has ended. */
export type PendingWrites = (listener: (areCommitted: boolean) => void) => void;

interface AsyncAtomics {
  waitAsync(cells: Int32Array, index: number, expected: number): { readonly value: unknown };
}

export const inSameContext: InContext = (body) => body();

export function captureContext(): InContext {
  const Resource = asyncHooks()?.AsyncResource;
  if (Resource === undefined) return inSameContext;
  const captured = new Resource("kvorum");
  return (body) => {
    const carried = contexts.carry?.(body) ?? body;
    // Each run has a resource of its own, since `enterWith` would otherwise change the context of later runs.
    return captured.runInAsyncScope(() => new Resource("kvorum").runInAsyncScope(carried));
  };
}

const share = (): Shared =>
  ((globalThis as Record<symbol, Shared | undefined>)[Symbol.for("kvorum.contexts.1")] ??= {
    clean: captureContext(),
  });

/** The contexts of all copies of the package. */
export const contexts = /* @__PURE__ */ share();

/**
 * A request may have imported Kvorum, and Node.js has no function for an empty context. But the engine ends a
 * `waitAsync` in a task that belongs to nobody, in the next turn of the event loop, and a hook runs within that task.
 */
export function findEmptyContext(): void {
  const hooks = promiseHooks();
  if (hooks === null) return;
  const cell = new Int32Array(new SharedArrayBuffer(4));
  const { value } = (Atomics as unknown as AsyncAtomics).waitAsync(cell, 0, 0);
  const stop = hooks.onSettled((promise) => {
    if (promise !== value) return;
    contexts.clean = captureContext();
    stop();
  });
  Atomics.notify(cell, 0);
}

export const inCleanContext: InContext = (body) => contexts.clean(body);

/** Runs a listener for errors after the present step. What it throws goes to the console. */
export const notifyLater = (listener: () => unknown): void =>
  queueMicrotask(() => inCleanContext(() => notify(listener, logError)));
