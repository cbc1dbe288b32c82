/** Measures how often the CPU limit of a Linux control group, such as a container's, stops this process. */
import { join } from "node:path/posix";
import { inPeriods } from "../in-periods.ts";
import { groupFolders, type ReadFile, readOrEmpty } from "./control-groups.ts";

const SAMPLE_MS = 5000;
const SAMPLES = 6;
/** As in the alert KvorumCpuThrottled. */
const HIGH_RATIO = 0.25;

/** The kernel grants a limited group its CPU time anew in each period, and stops a group that has used it up. */
interface Periods {
  readonly all: number;
  readonly throttled: number;
}

/** By folder, for the process's group and those above it, since each can have a limit. */
function readPeriods(read: ReadFile): Map<string, Periods> {
  const found = new Map<string, Periods>();
  for (const folder of groupFolders("cpu", read)) {
    const [, all, throttled] =
      /^nr_periods (\d+)\nnr_throttled (\d+)$/m.exec(read(join(folder, "cpu.stat"))) ?? [];
    if (all !== undefined) found.set(folder, { all: Number(all), throttled: Number(throttled) });
  }
  return found;
}

export interface Throttling {
  /** The share of the last 30 seconds' periods in which the process was stopped. */
  ratio(): number;
  /** Whether it was high for most of that time, unlike in a burst. */
  isLasting(): boolean;
  forget(): void;
  stop(): void;
}

export function watchThrottling(read: ReadFile = readOrEmpty): Throttling {
  let before = readPeriods(read);
  let samples: number[] = [];
  const { stop } = inPeriods(SAMPLE_MS, () => {
    const now = readPeriods(read);
    const ratios = Array.from(now, ([folder, { all, throttled }]) => {
      const earlier = before.get(folder);
      return earlier === undefined || all <= earlier.all
        ? 0
        : (throttled - earlier.throttled) / (all - earlier.all);
    });
    samples = [Math.max(0, ...ratios), ...samples].slice(0, SAMPLES);
    before = now;
  });
  return {
    ratio: () => samples.reduce((sum, sample) => sum + sample, 0) / SAMPLES,
    isLasting: () => samples.filter((sample) => sample > HIGH_RATIO).length > SAMPLES / 2,
    forget() {
      before = readPeriods(read);
      samples = [];
    },
    stop,
  };
}
