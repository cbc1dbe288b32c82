/**
 * Converts the times of test files to those of a reference machine, so that any machine can record them.
 *
 * @typedef {Pick<import("../test/runner/reporter.ts").FileResult, "endedAt" | "seconds" | "ownSeconds">} Timed
 * @typedef {object} Sample
 * @property {number} from
 * @property {number} to
 * @property {number} speed How many times as fast as the reference machine a core was.
 * @property {number} busy How many cores were in use.
 */
import { availableParallelism, cpus } from "node:os";

/** What `fixedWork` takes on the reference machine, the slowest on which the runs should keep their limits. */
const REFERENCE_MS = 8;
const SAMPLE_EVERY_MS = 1000;

const table = new Int32Array(2 ** 16);

/** Arithmetic, branches and memory. It allocates nothing, so it takes about as long in each release of Node.js. */
function fixedWork() {
  table.fill(0);
  for (let step = 0, state = 1; step < 500_000; step++) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) | 0;
    const seen = table[state >>> 16] ?? 0;
    if ((seen ^ state) & 0x4000) table[state >>> 16] = seen + state;
    else state ^= seen >>> 7;
  }
}

/** In processor time, so that waiting for a core does not count. */
function measureSpeed() {
  const before = process.cpuUsage();
  fixedWork();
  const { user, system } = process.cpuUsage(before);
  return (1000 * REFERENCE_MS) / (user + system);
}

/** Without the time at low priority, at which the checks run. */
const busyMs = () => sum(cpus().map(({ times }) => times.user + times.sys));

/**
 * Goes on adding to the returned list, since a machine's speed can change during a run.
 *
 * @returns {readonly Sample[]}
 */
export function sampleMachine() {
  /** @type {Sample[]} */
  const samples = [];
  // Until it is compiled.
  for (let round = 0; round < 10; round++) fixedWork();
  let [from, before] = [Date.now(), busyMs()];
  setInterval(() => {
    const [to, after] = [Date.now(), busyMs()];
    samples.push({ from, to, speed: measureSpeed(), busy: (after - before) / (to - from) });
    [from, before] = [to, after];
  }, SAMPLE_EVERY_MS).unref();
  return samples;
}

/**
 * What the file's tests and hooks would have taken on the reference machine. Waiting takes as long everywhere, so
 * only that share of the time is scaled in which the running files kept their cores busy.
 *
 * @type {(file: Timed, all: readonly Timed[], samples: readonly Sample[], cores?: number) => number}
 */
export function referenceSeconds(file, all, samples, cores = availableParallelism()) {
  // The seconds before a short file count too, which evens out the noise of single samples.
  const since = file.endedAt - Math.max(1000 * file.ownSeconds, 3 * SAMPLE_EVERY_MS);
  const during = samples.filter(({ from, to }) => to > since && from < file.endedAt);
  if (during.length === 0) return file.ownSeconds;
  const factors = during.map(({ from, to, speed, busy }) => {
    const overlaps = all.map(
      ({ endedAt, seconds }) => Math.min(to, endedAt) - Math.max(from, endedAt - 1000 * seconds),
    );
    const running = sum(overlaps.filter((overlap) => overlap > 0)) / (to - from);
    const working = Math.min(1, busy / Math.max(1, Math.min(cores, running)));
    return 1 - working + working * speed;
  });
  return (file.ownSeconds * sum(factors)) / factors.length;
}

/** @type {(numbers: readonly number[]) => number} */
const sum = (numbers) => numbers.reduce((total, each) => total + each, 0);
