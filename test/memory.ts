/** Measures what stays in memory, for tests of leaks. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** The bytes that are still reachable, on the heap and in buffers. */
export function liveBytes(): number {
  setFlagsFromString("--expose-gc");
  setFlagsFromString("--allow-natives-syntax");
  // V8's compiler keeps objects alive while it optimises a function in the background, so this waits for it.
  // The second collection waits until the buffers of the first are freed.
  runInNewContext("%FinalizeOptimization(); gc(); gc()");
  setFlagsFromString("--no-allow-natives-syntax");
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}
