/** Measures event-loop lag. */
import { createHistogram, performance as nodePerformance } from "node:perf_hooks";
import { untilNextPeriod } from "../../core/algorithms/periods.ts";
import type { Millis } from "../../core/replication/machine.ts";

/** Statistics of event-loop delays, in nanoseconds. */
export interface LoopDelays {
  readonly count: number;
  readonly min: number;
  readonly max: number;
  readonly mean: number;
  readonly stddev: number;
  percentile(percent: number): number;
  /** Resets the statistics. */
  reset(): void;
}

export interface LoopLag {
  /**
   * The longest delay of the event loop in about the last second, in milliseconds. Includes the stall that is
   * going on: asked in the middle of a long turn, it says how long this turn has been keeping the loop from
   * its timers.
   */
  lagMilliseconds(): Millis;
  /** The share of its time, from 0 to 1, that the loop has spent working in about the last second. */
  busyShare(): number;
  /** The longest delay since the previous call. */
  takeLongest(): Millis;
  readonly delays: LoopDelays;
  stop(): void;
}

const PERIOD: Millis = 20;
const WINDOW: Millis = 500;
/** The sampling period of a nearly idle loop, for which fifty wake-ups a second would be the main cost. */
const IDLE_PERIOD: Millis = 1000;
/** The share of a core that an idle process uses at most. */
const IDLE_SHARE = 0.05;

/**
 * Measures how late a short timer fires. (`monitorEventLoopDelay` measures the same, but learns of a stall
 * only when it has ended, which is too late for a lease holder, and wakes an idle process all the time.) The
 * timer does not keep the process alive.
 */
export function measureLoopLag(now: () => Millis = () => performance.now()): LoopLag {
  const delays = createHistogram();
  let expected = now() + PERIOD;
  let windowEnds = now() + WINDOW;
  let current = 0;
  let previous = 0;
  let longest = 0;
  let period = PERIOD;
  const usedMicroseconds = (): number => {
    const { user, system } = process.cpuUsage();
    return user + system;
  };
  let used = usedMicroseconds();
  let usedSince = now();
  let utilization = nodePerformance.eventLoopUtilization();
  let busyShare = 0;

  const lateness = (): Millis => Math.max(0, now() - expected);

  const look = (): void => {
    const late = lateness();
    const time = now();
    if (time >= windowEnds) {
      previous = time >= windowEnds + WINDOW ? 0 : current;
      current = 0;
      windowEnds = time + WINDOW;
      // Use CPU time, not event-loop utilization, which includes time in which other processes have the CPU.
      const usedNow = usedMicroseconds();
      const cores = (usedNow - used) / 1000 / (time - usedSince);
      period = cores > IDLE_SHARE ? PERIOD : IDLE_PERIOD;
      // CPU time includes that of other threads, so each measure bounds the other.
      busyShare = Math.min(cores, nodePerformance.eventLoopUtilization(utilization).utilization);
      utilization = nodePerformance.eventLoopUtilization();
      used = usedNow;
      usedSince = time;
    }
    current = Math.max(current, late);
    longest = Math.max(longest, late);
    // The histogram throws beyond 104 days, for which a virtual machine may have been paused.
    delays.record(Math.min(Number.MAX_SAFE_INTEGER, Math.max(1, Math.round(late * 1e6))));
    arm();
  };
  let timer: NodeJS.Timeout;
  const arm = (): void => {
    const delay = period === IDLE_PERIOD ? untilNextPeriod(period, Date.now()) : period;
    expected = now() + delay;
    timer = setTimeout(look, delay);
    timer.unref();
  };
  arm();

  return {
    lagMilliseconds: () => Math.max(lateness(), current, previous),
    busyShare: () => busyShare,
    takeLongest() {
      const taken = longest;
      longest = 0;
      return taken;
    },
    delays,
    stop: () => clearTimeout(timer),
  };
}
