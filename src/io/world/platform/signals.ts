/** The signals that tell this process to end. */
import { constants } from "node:os";
import { IS_WINDOWS } from "./system.ts";

/** On Windows only the console raises signals: Ctrl-C, Ctrl-Break, and SIGHUP when its window closes. */
export const HAS_SIGNALS = !IS_WINDOWS;

const STOP_SIGNALS: readonly NodeJS.Signals[] = IS_WINDOWS
  ? ["SIGINT", "SIGTERM", "SIGHUP", "SIGBREAK"]
  : ["SIGINT", "SIGTERM", "SIGHUP"];

/** Calls back until the returned function is called. */
export function onStopSignal(handle: (signal: NodeJS.Signals) => void): () => void {
  // A window that closes is no request to reload, which SIGHUP is to some commands.
  const listener = (signal: NodeJS.Signals): void =>
    handle(HAS_SIGNALS || signal === "SIGINT" ? signal : "SIGTERM");
  for (const signal of STOP_SIGNALS) process.on(signal, listener);
  return () => {
    for (const signal of STOP_SIGNALS) process.off(signal, listener);
  };
}

/** Ends this process as the signal would have. Nothing may listen to it any more. */
export function endBy(signal: NodeJS.Signals): void {
  if (HAS_SIGNALS) process.kill(process.pid, signal);
  else process.exit(128 + constants.signals[signal]);
}
