/** Compares the last period of a long run with its second. The first is left out, since caches and logs fill in it. */
import type { Counts } from "../year/counts.testkit.ts";

const MiB = 2 ** 20;
/** Memory, files and disk may rise by this share, since they vary that much under a steady load. */
const ALLOWED_RISE = 0.1;
/** Sockets take and return buffers of 64 KiB, and one of them is a tenth of all that an object server has. */
const ALLOWED_BUFFERS_MIB = (4 * 64) / 1024;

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
    "CPU ms per action": rise(`${process} cpuUs`) / 1000 / rise("actions"),
  };
}

const diskBytes = (process: string, sample: Counts): number =>
  sum(
    Object.entries(sample).flatMap(([name, bytes]) => (name.startsWith(`${process} bytes in `) ? bytes : [])),
  );

const allowedRise = (name: string, before: number): number =>
  Math.max(before * ALLOWED_RISE, name === "live buffers MiB" ? ALLOWED_BUFFERS_MIB : 0);

export function compare(
  samples: readonly Counts[],
  processes: readonly string[],
  periodMs: number,
  endMs: number,
): Row[] {
  const periodFrom = (fromMs: number): Counts[] =>
    samples.filter(({ dueMs }) => dueMs! >= fromMs && dueMs! <= fromMs + periodMs);
  return processes.flatMap((process) => {
    const [second, last] = [periodMs, endMs - periodMs].map((fromMs) =>
      figuresOf(process, periodFrom(fromMs)),
    );
    return Object.entries(second!)
      .filter(([, value]) => !Number.isNaN(value))
      .map(([name, before]) => ({
        figure: `${process} ${name}`,
        second: before,
        last: last![name]!,
        // A figure that is missing at the end has not been shown to level off.
        hasGrown: !(last![name]! <= before + allowedRise(name, before)),
      }));
  });
}
