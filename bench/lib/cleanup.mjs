/** Removes what a benchmark has started or written, also when it throws or is interrupted. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";

/** @type {Set<() => void>} */
const pending = new Set();

// The latest first: a process has to be gone before the folder that it writes to.
process.once("exit", () => {
  for (const cleanUp of [...pending].toReversed()) cleanUp();
});

/**
 * Calls the synchronous `cleanUp` when this process exits. Returns a function that cancels the call.
 * @param {() => void} cleanUp
 */
export function atExit(cleanUp) {
  // Without a listener, a signal ends the process without an "exit" event.
  for (const signal of ["SIGINT", "SIGTERM"]) {
    if (process.listenerCount(signal) === 0) process.once(signal, () => process.exit(1));
  }
  pending.add(cleanUp);
  return () => pending.delete(cleanUp);
}

/**
 * A new folder, which is removed at the exit if it is still there.
 * @param {string} prefix
 */
export function temporaryFolder(prefix, parent = tmpdir()) {
  const folder = mkdtempSync(join(parent, prefix));
  atExit(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}
