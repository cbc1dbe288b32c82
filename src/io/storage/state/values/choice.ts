/** Chooses the values of a write that get slots. `SPEC.md` gives the reasons. */
import type { StoreEntry, StoreOperation } from "../../../../core/world.ts";
import { isRecordKey } from "../keys.ts";
import { slotBytesOf } from "./slot-file.ts";

/** The smallest value in a slot, and the least of smaller values in a write, as multiples of `minBytes`. */
const SMALLEST = 1 / 32;
const BUSY_WRITE = 8;
/** A higher `minBytes` is chosen to save space, so all smaller values are compressed. */
const MAX_MIN_BYTES = 256 * 1024;

const bytesOf = (entries: readonly StoreEntry[]): number =>
  entries.reduce((sum, { value }) => sum + value.length, 0);

export const putsFrom = (operations: readonly StoreOperation[], bytes: number): StoreEntry[] =>
  operations.filter(
    (each): each is StoreOperation & StoreEntry =>
      each.type === "put" && each.value.length >= bytes && isRecordKey(each.key),
  );

/** All values from `minBytes` on, and smaller ones where it pays. The order is that of the operations. */
export function chooseForSlots(
  operations: readonly StoreOperation[],
  minBytes: number,
  allowsSmaller: (key: Uint8Array) => boolean,
): StoreEntry[] {
  if (minBytes > MAX_MIN_BYTES) return putsFrom(operations, minBytes);
  const puts = putsFrom(operations, SMALLEST * minBytes);
  const smaller = puts.filter(
    ({ key, value }) => value.length < minBytes && key.length <= value.length && allowsSmaller(key),
  );
  const bySlot = Map.groupBy(bytesOf(smaller) < BUSY_WRITE * minBytes ? [] : smaller, ({ value }) =>
    slotBytesOf(value.length),
  );
  const chosen = new Set([...bySlot.values()].filter((entries) => bytesOf(entries) >= minBytes).flat());
  return puts.filter((each) => each.value.length >= minBytes || chosen.has(each));
}
