import type { Millis } from "../../core/machine.ts";
import { untilNextPeriod } from "../../core/periods.ts";

/**
 * `setInterval` for what a process looks after now and then, in one turn with all else of that kind. It keeps no process alive.
 * The task may stop it.
 */
export function inPeriods(period: Millis, task: () => void): { stop(): void } {
  let timer: NodeJS.Timeout;
  const arm = (): void => {
    timer = setTimeout(
      () => {
        arm();
        task();
      },
      untilNextPeriod(period, Date.now()),
    );
    timer.unref();
  };
  arm();
  return { stop: () => clearTimeout(timer) };
}
