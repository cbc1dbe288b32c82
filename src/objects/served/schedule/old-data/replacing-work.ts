/** Releases up to 1.4.0 did not store `after`, since they let no work begin before the endings of its generator. */
import type { TimerTable } from "../../timers/table.ts";
import type { WorkTable } from "../work-table.ts";

/** Has work that is yet to begin follow the cancelled work of its generator, which its starting call may have replaced. */
export function orderOldWork(timers: TimerTable, work: WorkTable): void {
  for (const timer of timers.pendingEndings) {
    const { ended, startedAt } = timer.ending!;
    if (startedAt !== undefined || ended.outcome !== "cancelled") continue;
    for (const each of work.all.values())
      if (each.method === ended.method && each.attempts === 0)
        work.set({ ...each, after: [...(each.after ?? []), ended.id] });
    // It no longer counts as old, so work that starts later does not wait for it.
    timers.set({ ...timer, ending: { ...timer.ending!, startedAt: timer.at } });
  }
}
