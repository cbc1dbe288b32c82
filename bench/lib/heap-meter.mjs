/**
 * Loaded into a node by `--import`, with `--expose-gc`. Answers each message with the memory in use after a full
 * collection. A message with `snapshot` also writes a heap snapshot to that file.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { writeHeapSnapshot } from "node:v8";
import { present } from "./present.mjs";

process.on("message", async (/** @type {{ snapshot?: string }} */ { snapshot }) => {
  // Twice: buffers are freed, and finalizers run, only after the first collection.
  present(globalThis.gc)();
  await nextTurn();
  present(globalThis.gc)();
  const { heapUsed, arrayBuffers, rss } = process.memoryUsage();
  if (snapshot !== undefined) writeHeapSnapshot(snapshot);
  process.send?.({ heapUsed, arrayBuffers, rss });
});
process.channel?.unref();
