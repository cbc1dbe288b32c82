/** Runs resumable work (data/engine/work.ts) as far as it gets in one turn of the event loop. */
import type { LoadedRange, RangeRequest } from "../../../core/records.ts";
import type { Clock } from "../../../core/world.ts";
import type { ShardRecords } from "../../../io/storage/state/records.ts";

/** Work that takes longer continues in a later turn. */
const TURN_MS = 5;

/** Goes on through pauses, and through loads of what is in memory. */
export function forOneTurn<
  Step extends { readonly type: string; readonly requests?: readonly RangeRequest[] },
>(
  clock: Clock,
  records: ShardRecords,
  run: { next(loaded?: readonly LoadedRange[]): Step },
  loaded?: readonly LoadedRange[],
): Step {
  let step = run.next(loaded);
  if (step.type === "done") return step;
  const until = clock.now() + TURN_MS;
  do {
    const cached = step.requests && records.cached(step.requests);
    if (step.type !== "pause" && cached === undefined) break;
    step = run.next(cached);
  } while (step.type !== "done" && clock.now() < until);
  return step;
}
