/**
 * Has glibc's allocator return free memory to the system.
 *
 * By itself it shrinks a heap only from the top, where one live buffer stops it. So each peak of buffers would stay
 * resident, and a node would keep growing for hours, to over twice what it uses outside V8's heap.
 */
import type * as Ffi from "node:ffi";

const PERIOD_MS = 10_000;

/** Silences the warning that the module is experimental, about which operators can do nothing. */
function loadFfi(): typeof Ffi | undefined {
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = () => undefined;
  try {
    return process.getBuiltinModule("node:ffi");
  } finally {
    process.emitWarning = emitWarning;
  }
}

/** Null with another C library, if Node forbids such calls, and in versions of Node whose FFI may differ. */
function findTrim(): (() => void) | null {
  const ffi = process.versions.node.startsWith("26.") ? loadFfi() : undefined;
  if (ffi === undefined) return null;
  try {
    const { functions } = ffi.dlopen(null, { malloc_trim: { arguments: ["pointer"], return: "i32" } });
    return () => void functions.malloc_trim(0n);
  } catch {
    // The function is missing or forbidden.
    return null;
  }
}

/** The timer does not keep the process alive. */
export function keepReturningFreeMemory(): void {
  const trim = findTrim();
  if (trim !== null) setInterval(trim, PERIOD_MS).unref();
}
