/** Processor time of small parts of the build, for the files of bench/micro. */
import process from "node:process";
import { unlessSmoke } from "./smoke.mjs";
import { median } from "./statistics.mjs";

const ROUNDS = unlessSmoke(9, 1);
const ROUND_MS = unlessSmoke(60, 2);

/**
 * One call of a case's `work` does `each` operations. Gives for every case the
 * microseconds of processor time for an operation, all threads of the process included (garbage is collected by
 * others), the median of rounds in which the cases take turns.
 * @param {{ each?: number, work: () => void }[]} cases
 */
export function measure(cases) {
  const counts = cases.map(({ work }) => calibrate(work));
  /** @type {number[][]} */
  const rounds = cases.map(() => []);
  for (let round = 0; round < ROUNDS; round++) {
    for (const [i, { each = 1, work }] of cases.entries()) {
      rounds[i].push(spent(work, counts[i]) / counts[i] / each);
    }
  }
  return rounds.map((times) => ({ us: median(times) }));
}

/**
 * Warms it up, too.
 * @param {() => void} work
 */
function calibrate(work) {
  let count = 1;
  for (;;) {
    const microseconds = spent(work, count);
    if (microseconds >= ROUND_MS * 1000) {
      return Math.max(1, Math.round((count * ROUND_MS * 1000) / microseconds));
    }
    count *= 2;
  }
}

/** @type {(work: () => void, count: number) => number} */
function spent(work, count) {
  const before = process.cpuUsage();
  for (let i = 0; i < count; i++) work();
  const { user, system } = process.cpuUsage(before);
  return user + system;
}

/**
 * Calls `make(i)` so often; the returned function gives the results in turn, over and over.
 * @type {<T>(size: number, make: (i: number) => T) => () => T}
 */
export function pool(size, make) {
  const all = Array.from({ length: size }, (_, i) => make(i));
  let at = 0;
  return () => all[at++ % size];
}
