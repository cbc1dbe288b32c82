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
  /** For how long in all the loop has stood still while the process did no work. */
  stalledTime(): Millis;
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
/** Shorter waits for a core are usual on a busy machine. */
const MIN_STALL: Millis = 10;
/** A starved process uses as little of a core as an idle one, so it counts as idle only this long after a delay. */
const CALM_AFTER: Millis = 3000;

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
  let usedAtLook = used;
  let stalledTime = 0;
  let lateAt = -Infinity;

  const lateness = (): Millis => Math.max(0, now() - expected);

  const look = (): void => {
    const late = lateness();
    const time = now();
    const usedNow = usedMicroseconds();
    const stall = late - (usedNow - usedAtLook) / 1000;
    usedAtLook = usedNow;
    if (stall >= MIN_STALL) stalledTime += stall;
    if (late >= MIN_STALL) lateAt = time;
    if (time >= windowEnds) {
      previous = time >= windowEnds + WINDOW ? 0 : current;
      current = 0;
      windowEnds = time + WINDOW;
      // Use CPU time, not event-loop utilization, which includes time in which other processes have the CPU.
      const cores = (usedNow - used) / 1000 / (time - usedSince);
      period = cores > IDLE_SHARE || time - lateAt < CALM_AFTER ? PERIOD : IDLE_PERIOD;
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
    stalledTime: () => stalledTime,
    takeLongest() {
      const taken = longest;
      longest = 0;
      return taken;
    },
    delays,
    stop: () => clearTimeout(timer),
  };
}
