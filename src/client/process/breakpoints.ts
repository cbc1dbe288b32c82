/**
 * Keeps breakpoints from failing calls. In development, a client's clock leaves out the time in which its process stood
 * still, so that no timeout runs out there. Node.js does not tell when a debugger stops it, so any long stall counts.
 */
import type { Millis } from "../../core/replication/machine.ts";
import type { ClientRuntime } from "../driver.ts";
import { builtin } from "./modules.ts";

type ClientClock = ClientRuntime["clock"];

interface NodeProcess {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly features: { readonly inspector?: boolean };
}

const TICK_MS = 100;
/** A longer time between two readings of the clock is a stall, and counts as one tick. */
const STALL_MS = 500;

/** A debugger can be attached to a development server at any time. Tests and other programs start with one. */
function mayStopAtBreakpoints(): boolean {
  const process = builtin("node:process") as NodeProcess | undefined;
  const { NODE_ENV: mode, npm_lifecycle_event: script = "" } = process?.env ?? {};
  if (mode === "production" || process?.features.inspector !== true) return false;
  if (mode ? mode === "development" : /^dev(:|$)/.test(script)) return true;
  return (builtin("node:inspector") as { url(): string | undefined }).url() !== undefined;
}

/** All clients of the process share it, and so one timer. */
let runningTime: (() => Millis) | undefined;

function measureRunningTime(real: ClientClock): () => Millis {
  let readAt = real.now();
  let stalled = 0;
  const now = (): Millis => {
    const before = readAt;
    readAt = real.now();
    if (readAt - before > STALL_MS) stalled += readAt - before - TICK_MS;
    return readAt - stalled;
  };
  setInterval(now, TICK_MS).unref?.();
  return now;
}

/** Returns `real` itself outside development. */
export function stoppingAtBreakpoints(real: ClientClock): ClientClock {
  if (!mayStopAtBreakpoints()) return real;
  const now = (runningTime ??= measureRunningTime(real));
  return {
    real,
    now,
    wall: () => real.wall!(),
    defer: (task) => real.defer!(task),
    setTimer(delay, fire) {
      const due = now() + delay;
      const check = (): void => {
        const left = due - now();
        // A real timer, too, can fire a millisecond early.
        if (left > 1) timer = real.setTimer(left, check);
        else fire();
      };
      let timer = real.setTimer(delay, check);
      return { cancel: () => timer.cancel() };
    },
  };
}
