/** Servers up to 1.2.0 remove background work without making the timer of its ending due. */
import type { Schedule } from "../../served/schedule/schedule.ts";
import { NEVER } from "../../served/timers/table.ts";

/** The timers keep their ids, so that their calls are the same at each owner that finds them. */
export function scheduleMissedEndings({ timers, work }: Schedule, now: number): void {
  const missed = timers.endings.filter(({ at, ending }) => at === NEVER && !work.all.has(ending!.ended.id));
  for (const timer of missed) timers.set({ ...timer, at: now });
}
