/** Compares the last period of a long run with its second. The first is left out, since caches and logs fill in it. */
import type { Counts } from "../year/counts.testkit.ts";

const MiB = 2 ** 20;
/** Memory, files and disk may rise by this share, since they vary that much under a steady load. */
const ALLOWED_RISE = 0.1;
/** Sockets take and return buffers of 64 KiB, and one of them is a tenth of all that an object server has. */
const ALLOWED_BUFFERS_MIB = (4 * 64) / 1024;
const CPU = "CPU ms per action";

export interface Row {
  readonly figure: string;
  readonly second: number;
  readonly last: number;
  readonly hasGrown: boolean;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** By name, the figures of a process in the samples of one period. Figures that were never sampled are NaN. */
function figuresOf(process: string, samples: readonly Counts[]): Counts {
  const answered = samples.filter((sample) => `${process} cpuUs` in sample);
  const mean = (values: readonly number[]): number => sum(values) / values.length;
  const meanOf = (name: string): number =>
    mean(answered.flatMap((sample) => sample[`${process} ${name}`] ?? []));
  const rise = (name: string): number => (answered.at(-1)?.[name] ?? NaN) - (answered[0]?.[name] ?? NaN);
  return {
    "resident MiB": meanOf("rss") / MiB,
    "anonymous MiB": meanOf("anonymous") / MiB,
    "live heap MiB": meanOf("heap") / MiB,
    "live buffers MiB": meanOf("buffers") / MiB,
    "open files": meanOf("descriptors"),
    "disk MiB": mean(answered.map((sample) => diskBytes(process, sample)).filter((bytes) => bytes > 0)) / MiB,
    [CPU]: rise(`${process} cpuUs`) / 1000 / rise("actions"),
  };
}

const diskBytes = (process: string, sample: Counts): number =>
  sum(
    Object.entries(sample).flatMap(([name, bytes]) => (name.startsWith(`${process} bytes in `) ? bytes : [])),
  );

/** Work moves with leaderships and objects, so the CPU time of processes of one kind, such as `s1` and `s2`, is added up. */
function figuresOfAll(processes: readonly string[], samples: readonly Counts[]): Counts {
  const all: Counts = {};
  for (const process of processes)
    for (const [name, value] of Object.entries(figuresOf(process, samples))) {
      const figure = `${name === CPU ? process.replace(/\d+$/, "*") : process} ${name}`;
      all[figure] = (all[figure] ?? 0) + value;
    }
  return all;
}

const allowedRise = (figure: string, before: number): number =>
  Math.max(before * ALLOWED_RISE, figure.endsWith("live buffers MiB") ? ALLOWED_BUFFERS_MIB : 0);

export function compare(
  samples: readonly Counts[],
  processes: readonly string[],
  periodMs: number,
  endMs: number,
): Row[] {
  const periodFrom = (fromMs: number): Counts[] =>
    samples.filter(({ dueMs }) => dueMs! >= fromMs && dueMs! <= fromMs + periodMs);
  const [second, last] = [periodMs, endMs - periodMs].map((fromMs) =>
    figuresOfAll(processes, periodFrom(fromMs)),
  );
  return Object.entries(second!)
    .filter(([, value]) => !Number.isNaN(value))
    .map(([figure, before]) => ({
      figure,
      second: before,
      last: last![figure]!,
      // A figure that is missing at the end has not been shown to level off.
      hasGrown: !(last![figure]! <= before + allowedRise(figure, before)),
    }));
}
