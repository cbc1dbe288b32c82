/** Tracks which call the running code belongs to. */
import { KvorumError } from "../../../core/errors.ts";
import type { CallContext } from "../context.ts";

export interface Scope {
  readonly context: CallContext;
  ended: boolean;
}

/** The part of Node's `AsyncLocalStorage` that is used. */
interface AsyncStorage {
  run<R>(scope: Scope, body: () => R): R;
  getStore(): Scope | undefined;
}

interface Scopes {
  running: Scope | undefined;
  /** Undefined until a method is served, since it slows all promises. */
  storage: AsyncStorage | undefined;
}

const SCOPES = Symbol.for("kvorum.objects.scopes.1");

/** Shared through a global, because a class may import `context` from another copy of the package. */
let shared: Scopes | undefined;
const scopes = (): Scopes =>
  (shared ??= (globalThis as { [SCOPES]?: Scopes })[SCOPES] ??= { running: undefined, storage: undefined });

export function currentScope(): Scope | undefined {
  const { running, storage } = scopes();
  return running ?? storage?.getStore();
}

/** Runs `body` in the scope, up to its first `await`. */
export function within<R>(scope: Scope, body: () => R): R {
  const all = scopes();
  const outer = all.running;
  all.running = scope;
  try {
    return body();
  } finally {
    all.running = outer;
  }
}

/** Runs `body` in the scope, and all that it awaits or starts. */
export function withinAsync<R>(scope: Scope, body: () => R): R {
  return (scopes().storage ??= new (asyncStorageClass())()).run(scope, () => within(scope, body));
}

/** Throws `bad-request` if there is none. Not imported, so that bundlers for pages do not look for it. */
export function asyncStorageClass(): new () => AsyncStorage {
  const { process } = globalThis as { process?: { getBuiltinModule?: (name: string) => unknown } };
  const hooks = process?.getBuiltinModule?.("node:async_hooks") as
    | { AsyncLocalStorage: new () => AsyncStorage }
    | undefined;
  if (hooks !== undefined) return hooks.AsyncLocalStorage;
  throw new KvorumError("bad-request", "Serving objects needs Node.js 20.19, 22.3 or later, or Bun.");
}
