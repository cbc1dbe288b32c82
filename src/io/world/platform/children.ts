/**
 * Stopping and pausing a child process that runs Kvorum.
 *
 * Windows has no signals between processes: `child.kill("SIGTERM")` ends the child at once, and SIGSTOP does
 * not exist. There the parent sends its order over Node's IPC channel, and the child carries it out itself
 * (`obeyParent`). A child pauses in a blocking read from a pipe, which returns when the parent writes a byte,
 * or dies.
 */
import type { ChildProcess } from "node:child_process";
import { readSync } from "node:fs";
import type { Writable } from "node:stream";
import { isatty } from "node:tty";
import { HAS_SIGNALS } from "./signals.ts";
import { IS_WINDOWS } from "./system.ts";

interface Order {
  readonly kvorumOrder: "stop" | "pause";
}

/** After the three standard streams and the IPC channel. */
const RESUME_DESCRIPTOR = 4;

/** What has to follow "ipc" in the `stdio` of a child that may be paused. */
export const PAUSE_STDIO: readonly "pipe"[] = HAS_SIGNALS ? [] : ["pipe"];

/**
 * A detached process on Windows cannot write to its parent's console, so the parent has to pass its output
 * on.
 */
export const detachedStderr = (): "pipe" | "inherit" => (IS_WINDOWS && isatty(2) ? "pipe" : "inherit");

/** Asks the child to end gracefully. It needs an IPC channel. */
export function askToStop(child: ChildProcess, signal: NodeJS.Signals = "SIGTERM"): void {
  if (HAS_SIGNALS) child.kill(signal);
  else send(child, { kvorumOrder: "stop" });
}

/** The child must not be paused already. It needs an IPC channel and `PAUSE_STDIO`. */
export function pauseChild(child: ChildProcess): void {
  if (HAS_SIGNALS) child.kill("SIGSTOP");
  else send(child, { kvorumOrder: "pause" });
}

/** Once for each `pauseChild`. */
export function resumeChild(child: ChildProcess): void {
  if (HAS_SIGNALS) {
    child.kill("SIGCONT");
    return;
  }
  const pipe = child.stdio[RESUME_DESCRIPTOR] as Writable;
  // Writing fails only when the child has ended, which its `exit` reports.
  if (pipe.listenerCount("error") === 0) pipe.on("error", () => undefined);
  pipe.write("\n");
}

function send(child: ChildProcess, order: Order): void {
  // Sending fails only when the child is ending, which its `exit` reports.
  child.send(order, () => undefined);
}

/**
 * In the child: carries out the orders above from now on. Node keeps messages only until the first listener
 * comes, so whoever listens to the channel calls this at the same time.
 */
export function obeyParent(): void {
  if (process.connected === true && !process.listeners("message").includes(obey)) process.on("message", obey);
}

function obey(message: unknown): void {
  const order = (message as Partial<Order> | null)?.kvorumOrder;
  if (order === "pause") blockUntilResumed();
  // As with the real signal, a process that does not listen yet just ends.
  if (order === "stop" && !process.emit("SIGTERM", "SIGTERM")) process.exit(0);
}

function blockUntilResumed(): void {
  try {
    readSync(RESUME_DESCRIPTOR, Buffer.alloc(1));
  } catch (error) {
    // The parent is gone. The closed channel will end this process.
    if ((error as NodeJS.ErrnoException).code !== "EOF") throw error;
  }
}
