/**
 * Keeps two kinds of unhandled errors from ending a server: rejections of the promises that hosted code has made, and
 * errors that Kvorum has thrown at such code. All others take their course, and the program's listeners hear all.
 */
import { readable } from "../user-code.ts";
import { findEmptyContext } from "./contexts.ts";
import { promiseHooks, realTimers } from "./modules.ts";

type Listener = (thrown: unknown, promise: object) => void;

interface NodeProcess extends Record<"on" | "off" | "prependListener" | "prependOnceListener", Listen> {
  readonly execArgv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  listeners(event: string): readonly Listener[];
  hasUncaughtExceptionCaptureCallback?(): boolean;
}
type Listen = (event: string, listener: Listener) => void;

interface Guard {
  /** What to do in place of ending the process, for the errors that Kvorum has thrown. */
  readonly handlers: WeakMap<object, () => void>;
  /** Whether the rejection is reported to the owner of its promise. */
  isReported(reason: unknown, promise: object): boolean;
}

const REJECTION = "unhandledRejection";
const GUARD = /* @__PURE__ */ Symbol.for("kvorum.unhandled.1");
const shared = globalThis as { [GUARD]?: Guard };

export const installedGuard = (): Guard | undefined => shared[GUARD];

/** `currentOwner` tells whose code is running. Only the first call counts, among all copies of the package. */
export function guardProcess<Owner>(
  currentOwner: () => Owner | undefined,
  report: (owner: Owner, reason: unknown) => void,
): Guard {
  if (shared[GUARD] !== undefined) return shared[GUARD];
  const { process } = globalThis as unknown as { process: NodeProcess };
  // Not at the import, since hooks slow all promises of a process.
  findEmptyContext();
  const ownerOf = process.env["KVORUM_PROMISE_HOOK"] === "off" ? currentOwner : trackOwners(currentOwner);
  const handlers: Guard["handlers"] = new WeakMap();
  const handlerOf = (thrown: unknown): (() => void) | undefined =>
    handlers.get(thrown as object) ?? handlers.get((readable(thrown) as Error | null)?.cause as object);

  // A monitor changes nothing for other errors, and runs just before Node.js looks for listeners.
  process.on("uncaughtExceptionMonitor", (thrown) => {
    const handler = handlerOf(thrown);
    if (handler !== undefined && process.hasUncaughtExceptionCaptureCallback?.() !== true)
      process.prependOnceListener("uncaughtException", handler);
  });
  listenForRejections(process, (reason, promise) => {
    const [handler, owner] = [handlerOf(reason), ownerOf(promise)];
    if (handler !== undefined) handler();
    else if (owner !== undefined) report(owner, readable(reason));
    return handler !== undefined || owner !== undefined;
  });
  return (shared[GUARD] = {
    handlers,
    isReported: (reason, promise) => handlerOf(reason) === undefined && ownerOf(promise) !== undefined,
  });
}

/** A promise belongs to the code that has made it. The context of its rejection differs between versions of Node.js. */
function trackOwners<Owner>(currentOwner: () => Owner | undefined): (promise: object) => Owner | undefined {
  const hooks = promiseHooks();
  if (hooks === null) return currentOwner;
  const OWNER = Symbol("kvorum.owner");
  type Owned = { [OWNER]?: Owner };
  hooks.onInit((promise) => {
    const owner = currentOwner();
    if (owner !== undefined) (promise as Owned)[OWNER] = owner;
  });
  // Libraries of promises emit the event themselves, some without a promise.
  return (promise) => (promise as Owned | undefined)?.[OWNER];
}

/**
 * Node.js and test runners let a rejection pass if anybody listens. So the listener leaves for those that it
 * declines.
 */
function listenForRejections(
  process: NodeProcess,
  takes: (reason: unknown, promise: object) => boolean,
): void {
  const { setImmediate } = realTimers();
  const flags = [process.env["NODE_OPTIONS"], ...process.execArgv].join(" ");
  const isRaisedAnyway = /--unhandled-rejections[= ](warn|strict)(?!-)/.test(flags);
  const leave = (): void => process.off(REJECTION, listener);
  const listen = (): void => {
    if (!process.listeners(REJECTION).includes(listener)) process.prependListener(REJECTION, listener);
  };
  const listener: Listener = (reason, promise) => {
    if (takes(reason, promise)) return;
    // Node.js runs no microtask until it has raised all rejections that are due.
    if (process.listeners(REJECTION).length > 1) {
      leave();
      void Promise.resolve().then(listen);
    } else if (!isRaisedAnyway)
      void Promise.resolve().then(() => {
        leave();
        setImmediate(listen);
        throw reason;
      });
  };
  listen();
  // Some libraries remove all listeners.
  process.on("removeListener", (_event, removed) => removed === listener && setImmediate(listen));
}
