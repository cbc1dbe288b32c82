/** How busy the whole machine is, with whatever runs on it. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { unlessSmoke } from "./smoke.mjs";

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

/** Waits, for a few seconds at most, until the work that a load has left behind is done. */
export async function untilQuiet() {
  for (let sample = 0; sample < QUIET.samples; sample++) {
    const utilization = watchUtilization();
    await sleep(QUIET.sampleMs);
    if (utilization() < QUIET.utilization) return;
  }
}
