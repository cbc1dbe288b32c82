/**
 * Preloaded into a node. SIGUSR2 begins the fault that the query of this module's URL describes:
 * `leak` takes memory without end, and `delay=200&every=10` delays every tenth write of the log by 200 ms.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

/** A longer hang on the event loop would look like a dead node. After one, the node writes through the thread pool. */
const MAX_BLOCKING_MS = 200;

const query = new URL(import.meta.url).searchParams;

function leak() {
  for (const kept = []; ;) kept.push(Buffer.alloc(2 ** 20, 1));
}

function delayLog() {
  const [delay, every] = [Number(query.get("delay")), Number(query.get("every") ?? 1)];
  const { writev, writevSync } = fs;
  let writes = 0;
  const isDelayed = (descriptor) =>
    fs.readlinkSync(`/proc/self/fd/${descriptor}`).includes("/log/") && ++writes % every === 0;
  fs.writev = (descriptor, ...rest) =>
    isDelayed(descriptor) ? void setTimeout(writev, delay, descriptor, ...rest) : writev(descriptor, ...rest);
  fs.writevSync = (descriptor, ...rest) => {
    if (isDelayed(descriptor))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Math.min(delay, MAX_BLOCKING_MS));
    return writevSync(descriptor, ...rest);
  };
  syncBuiltinESMExports();
}

process.once("SIGUSR2", query.has("leak") ? leak : delayLog);
