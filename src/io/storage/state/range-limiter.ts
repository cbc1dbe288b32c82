/**
 * Bounds the reads that one load has open in the store. Opening an iterator blocks the event loop for tens of
 * microseconds, and a command with 100,000 keys may ask for a range of each.
 */
import type { Store } from "../../../core/world.ts";

export const MAX_OPEN_RANGES = 256;

/** Further reads wait their turn. They have to name a snapshot, since they begin later than they are asked. */
export function limitingRanges(store: Pick<Store, "range">): Pick<Store, "range"> {
  const waiting: Parameters<Store["range"]>[] = [];
  let next = 0;
  let open = 0;
  const start: Store["range"] = (range, done) =>
    store.range(range, (...page) => {
      if (next < waiting.length) start(...waiting[next++]!);
      else open--;
      done(...page);
    });
  return {
    range(range, done) {
      if (open === MAX_OPEN_RANGES) waiting.push([range, done]);
      else {
        open++;
        start(range, done);
      }
    },
  };
}
