/** Loaded first in every process of the year. It lets the test move the clocks, count, and call the program's `tasks`. */
import { readdirSync, readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { setImmediate as nextTurn } from "node:timers/promises";
import { getHeapSpaceStatistics, writeHeapSnapshot } from "node:v8";
import { isMainThread } from "node:worker_threads";

let ageMs = Number(process.env.YEAR_AGE_MS);

export const tasks = {
  setAge: (to) => void (ageMs = to),
  writeHeapSnapshot,
  written: () => Number(/wchar: (\d+)/.exec(readFileSync("/proc/self/io", "utf8"))[1]),
  /** Unlike `count`, it collects no garbage. */
  usage() {
    const { user, system } = process.cpuUsage();
    const { rss, heapTotal } = process.memoryUsage();
    return { rss, heapTotal, descriptors: readdirSync("/proc/self/fd").length, cpuUs: user + system };
  },
  async count() {
    globalThis.gc();
    // Finalizers run between the two collections.
    await nextTurn();
    globalThis.gc();
    const spaces = getHeapSpaceStatistics().filter((space) => !space.space_name.startsWith("code"));
    return {
      heap: spaces.reduce((sum, space) => sum + space.space_used_size, 0),
      buffers: process.memoryUsage().arrayBuffers,
      descriptors: readdirSync("/proc/self/fd").length,
    };
  },
};

if (isMainThread) {
  const [wall, monotonic, uptime] = [Date.now, performance.now.bind(performance), os.uptime];
  Date.now = () => wall() + ageMs;
  performance.now = () => monotonic() + ageMs;
  os.uptime = () => uptime() + ageMs / 1000;
  syncBuiltinESMExports();
  process.on("message", async ({ id, task, args }) => {
    try {
      process.send({ id, result: await tasks[task](...args) });
    } catch (error) {
      process.send({ id, error: error.stack });
    }
  });
  process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
}
