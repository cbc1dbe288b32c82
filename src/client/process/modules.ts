/** The modules of Node.js that the client uses where they exist. Not imported, so that bundlers for pages skip them. */

export const builtin = (name: string): unknown =>
  (globalThis as { process?: { getBuiltinModule?(name: string): unknown } }).process?.getBuiltinModule?.(
    name,
  );

export interface AsyncStorage<Store> {
  run<R>(store: Store | undefined, body: () => R): R;
  getStore(): Store | undefined;
  disable(): void;
}

export interface AsyncHook {
  enable(): void;
  disable(): void;
}

interface AsyncHooks {
  createHook(callbacks: {
    init(id: number, type: string, trigger: number, resource: object): void;
    before(): void;
    after(): void;
  }): AsyncHook;
  readonly AsyncLocalStorage: new <Store>() => AsyncStorage<Store>;
  readonly AsyncResource: new (type: string) => { runInAsyncScope<R>(body: () => R): R };
  executionAsyncResource(): object;
}

export const asyncHooks = (): AsyncHooks | undefined => builtin("node:async_hooks") as AsyncHooks | undefined;

/** Those that no test runner or simulation has replaced. */
export const realTimers = () => builtin("node:timers") as { setImmediate(task: () => void): unknown };

interface PromiseHooks {
  onInit(hook: (promise: Promise<unknown>) => void): () => void;
  onSettled(hook: (promise: Promise<unknown>) => void): () => void;
}

let found: PromiseHooks | null | undefined;

/** Null where there are none: in browsers, which survive an unhandled rejection, and in Bun. */
export function promiseHooks(): PromiseHooks | null {
  if (found !== undefined) return found;
  try {
    found = (builtin("node:v8") as { promiseHooks: PromiseHooks }).promiseHooks;
    found.onInit(() => undefined)();
  } catch {
    found = null;
  }
  return found;
}
