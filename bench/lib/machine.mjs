/** What the machine is, and how busy it is with whatever runs on it. */
import { closeSync, fdatasyncSync, openSync, readFileSync, writeSync } from "node:fs";
import { arch, availableParallelism, cpus, totalmem, type } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { temporaryFolder } from "./cleanup.mjs";
import { unlessSmoke } from "./smoke.mjs";
import { median } from "./statistics.mjs";

const QUIET = { utilization: 0.25, sampleMs: 250, samples: unlessSmoke(20, 0) };

/** Unlike `os.cpus()`, this counts soft interrupts, in which the loopback network runs. */
function ticks() {
  const [, ...fields] = readFileSync("/proc/stat", "utf8").split(/\s+/, 9).map(Number);
  return { all: fields.reduce((a, b) => a + b), idle: fields[3] + fields[4] };
}

/** Returns a function that gives the share of the processors' time that was used since. */
export function watchUtilization() {
  const before = ticks();
  return () => {
    const { all, idle } = ticks();
    return 1 - (idle - before.idle) / Math.max(1, all - before.all);
  };
}

/** Waits a few seconds at most for the work that a load has left behind. Returns whether it is done. */
export async function untilQuiet() {
  for (let sample = 0; sample < QUIET.samples; sample++) {
    const utilization = watchUtilization();
    await sleep(QUIET.sampleMs);
    if (utilization() < QUIET.utilization) return true;
  }
  return false;
}

export const describeMachine = () =>
  `${availableParallelism()} cores (${cpus()[0].model}), ${Math.round(totalmem() / 2 ** 30)} GiB, ${type()} ${arch()}`;

/** The median time of a synced write in the temporary folder, where the benchmarks keep their data. */
export function syncMicroseconds() {
  const file = openSync(join(temporaryFolder("kvorum-sync-"), "file"), "w");
  const times = Array.from({ length: 200 }, () => {
    const began = performance.now();
    writeSync(file, "x".repeat(100));
    fdatasyncSync(file);
    return 1000 * (performance.now() - began);
  });
  closeSync(file);
  return median(times);
}
