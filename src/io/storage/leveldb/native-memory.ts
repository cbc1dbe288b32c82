/**
 * classic-level frees the last page of a closed iterator only in a full garbage collection, and does not tell V8 its
 * size. Work over all keys makes little other lasting garbage, so those pages would add up without a bound.
 */
import type { StorePage } from "../../../core/world.ts";

/** Two C++ strings, and their allocations. */
const ENTRY_BYTES = 96;
const STEP_BYTES = 8 * 1024 * 1024;

/** What is registered here lasts until a full collection too. */
const standIns = new FinalizationRegistry<null>(() => undefined);
let unreported = 0;

/** Makes V8 count the page, by a buffer of that size which is never touched. */
export function reportAbandoned({ entries }: StorePage): void {
  for (const { key, value } of entries) unreported += ENTRY_BYTES + key.length + value.length;
  if (unreported < STEP_BYTES) return;
  standIns.register(Buffer.allocUnsafeSlow(unreported), null);
  unreported = 0;
}
