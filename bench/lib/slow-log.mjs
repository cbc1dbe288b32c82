/** Preloaded into a node. After the message `{ logDelay }`, each write to its log takes so many milliseconds longer. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

process.once("message", (/** @type {{ logDelay: number }} */ { logDelay }) => {
  const { writev, writevSync } = fs;
  const neverSet = new Int32Array(new SharedArrayBuffer(4));
  Object.assign(fs, {
    writev: (/** @type {Parameters<typeof writev>} */ ...args) => setTimeout(() => writev(...args), logDelay),
    writevSync(/** @type {Parameters<typeof writevSync>} */ ...args) {
      Atomics.wait(neverSet, 0, 0, logDelay);
      return writevSync(...args);
    },
  });
  syncBuiltinESMExports();
});
process.channel?.unref();
