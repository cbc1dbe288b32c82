/** Tracks which call the running code belongs to. */
import { inCleanContext } from "../../../client/process/contexts.ts";
import { asyncHooks, type AsyncStorage } from "../../../client/process/modules.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Mirrors } from "../parts/mirrors.ts";
import type { Part } from "../parts/part.ts";
import type { BuiltInsWatch } from "./built-ins.ts";
import type { CallContext } from "./call-context.ts";

/** Gets an error that has no caller, and what has failed with it. */
export type Report = (what: string, error: unknown, method?: string) => void;

/** In the place of a scope, for other code of the user (floating.ts). */
interface Callback {
  readonly code: string;
  readonly report: Report;
}

export interface Scope {
  /** What a served call adds to the state after it `erases` its object is reported. */
  readonly context: CallContext & {
    readonly erases?: boolean;
    readonly report?: Report;
    /** Whether a run still holds the object as a row, or a part of one. */
    readonly holdsAsRow?: ((object: object) => boolean) | undefined;
    /** Whether the run stores this row again, or removes it, so that a change of its object is not lost. */
    storesRow?(row: { readonly name: string; readonly key: string }, object: object): boolean;
    onBroken?(error: unknown): void;
  };
  ended: boolean;
  /** The state that the call runs on. */
  readonly state?: object;
  readonly method?: string;
  readonly isReadOnly?: boolean;
  /** The state that a named view shows. */
  readonly pin?: { partAt(part: Part): Part };
  /** A run of a replicated call at its caller, which alone may refuse it for what only this copy can see. */
  readonly isTrial?: boolean;
  /** Tells a computed method that it uses something whose changes no commit shows. */
  readonly onUntracked?: (what: string) => void;
  hasFailed?: boolean;
  builtIns?: BuiltInsWatch;
  /** Told when the code of an aborted method has ended. */
  onLateEnd?: (() => void) | undefined;
  /** Fails the call when its method ends, for a cause that could not be thrown at it. */
  failure?: Error | undefined;
  /** Fails a call whose method awaits, at once. */
  abort?: (reason: Error) => void;
  /** For a scope that outlasts its commits (generator-run.ts). */
  readonly generator?: {
    readonly beforeWrite: () => void;
    readonly onAdopted: (original: object, copy: Part) => void;
    readonly copyOf: (original: unknown) => unknown;
    readonly mirrors: Mirrors;
  };
}

/** Watches the objects of a simulation. */
export interface Witness {
  /** `cause` names all that may decide `effect`, among the objects of this declaration. */
  onEffect(declaration: object, cause: string, effect: string, what: string): void;
  onDivergence(problem: string): void;
  /** Work of a served object is held back, because servers have died during it. */
  onPause(sentence: string, remainingMs: number): void;
}

interface Scopes {
  running: Scope | undefined;
  /** Undefined until a server or a gateway starts, since it slows all promises. */
  storage: AsyncStorage<Scope | Callback> | undefined;
  containsRejections?: boolean;
  isSimulating?: boolean;
  /** Returns the witness of the simulation that the running code belongs to. */
  witness?: () => Witness | undefined;
}

const SCOPES = Symbol.for("kvorum.objects.scopes.1");

/** Shared through a global, because a class may import `context` from another copy of the package. */
let shared: Scopes | undefined;
export const scopes = (): Scopes =>
  (shared ??= (globalThis as { [SCOPES]?: Scopes })[SCOPES] ??= { running: undefined, storage: undefined });

export function currentScope(): Scope | undefined {
  const { running, storage } = scopes();
  if (running !== undefined) return running;
  const store = storage?.getStore();
  return store !== undefined && "context" in store ? store : undefined;
}

/** What to search a collection for: a generator may still hold an object of which the state has a copy. */
export const asStored = (value: unknown): unknown =>
  typeof value === "object" ? (currentScope()?.generator?.copyOf(value) ?? value) : value;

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
export function withinAsync<R>(scope: Scope, body: () => R, inContext = inCleanContext): R {
  return inContext(() => (scopes().storage ?? asyncStorage()).run(scope, () => within(scope, body)));
}

/** Whether a method or a view is on the stack, and has not awaited yet. */
export const isInMethodBody = (): boolean => scopes().running !== undefined;

/** What the event loop has called the running code for. */
export function resumedBy(): "promise" | "timer" | "callback" {
  const resource = asyncHooks()?.executionAsyncResource();
  const name = resource?.constructor?.name;
  // Promises are resources only while a hook tracks them. Otherwise they run with an empty object, or
  // between two timers with `process`.
  const isNone = name === "process" || (name === "Object" && Object.keys(resource!).length === 0);
  if (name === "Promise" || isNone) return "promise";
  return name === "Timeout" || name === "Immediate" ? "timer" : "callback";
}

/** Throws `bad-request` if there is none. */
export function asyncStorage(): AsyncStorage<Scope | Callback> {
  const hooks = asyncHooks();
  if (hooks !== undefined) return (scopes().storage ??= new hooks.AsyncLocalStorage());
  throw new KvorumError("bad-request", "Serving objects needs Node.js 26 or later, or Bun.");
}
