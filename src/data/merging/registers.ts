/**
 * Applies the keyspace's `conflicts` policy to a cell's register. With `max` and `min` the register is
 * monotonic: its writes are numbers, and a read returns the best instead of the latest. Storage and joins are
 * the same under all policies.
 */
import { binaryBytes } from "../../core/bytes.ts";
import { isMonotonic } from "../../core/replications.ts";
import { Failure } from "../../core/reply.ts";
import { parseInteger } from "../engine/numbers.ts";
import { parseDouble } from "../types/sorted-set/scores.ts";
import type { MergingReader, MergingWriter } from "./access.ts";
import type { CellKind } from "./address.ts";
import { type Cell, own, textOf, writing } from "./cells.ts";
import type { Mutation } from "./lattices/index.ts";

export type Policy = Pick<MergingReader, "conflicts">;

const refusal = (why: string): Failure =>
  new Failure(`ERR a keyspace with conflicts max or min ${why}`, "contradiction");

export const NUMBERS_ONLY = refusal("holds finite numbers only, such as 42 or -1.5");
export const NO_INCREMENTS = refusal("has no increments; write the new number, or count in another keyspace");
export const NEVER_EXPIRES = refusal("has no expiry, which would take a value back; DEL the key instead");

/** 64-bit integers are exact; all else is a double. */
const parseNumber = (value: Uint8Array): number | bigint | undefined =>
  parseInteger(value) ?? parseDouble(value);

function beats({ conflicts }: Policy, one: Uint8Array, other: Uint8Array): boolean {
  const [a, b] = [parseNumber(one)!, parseNumber(other)!];
  return conflicts === "max" ? a > b : a < b;
}

/** Why the keyspace cannot hold this value; null: it can. */
export function valueProblem({ conflicts }: MergingReader, value: Uint8Array): Failure | null {
  return isMonotonic(conflicts) && !Number.isFinite(Number(parseNumber(value))) ? NUMBERS_ONLY : null;
}

/** The value that a read returns. */
export function shownValue(reader: Policy, cell: Cell | undefined): Uint8Array | null {
  if (cell === undefined) return null;
  if (!isMonotonic(reader.conflicts)) return textOf(cell) ?? null;
  let best: Uint8Array | null = null;
  for (const { value: write } of cell.writes)
    if (best === null || beats(reader, write.value, best)) best = write.value;
  return best;
}

export function assign(
  writer: MergingWriter,
  key: string,
  kind: CellKind,
  part: string,
  value: Uint8Array,
  expiry = 0,
): void {
  if (isMonotonic(writer.conflicts)) writer.changeCell(key, kind, part, assigning(writer, value));
  else writer.replaceCell(key, kind, part, { stamp: writer.stamp(), value: own(value), expiry });
}

export function assigning(writer: MergingWriter, value: Uint8Array): Mutation<Cell> {
  return isMonotonic(writer.conflicts)
    ? offering(writer, binaryBytes(String(parseNumber(value))))
    : writing(value, 0, writer.stamp());
}

/**
 * A losing write is an event too: the number that beats it may be on fewer than W disks, or be deleted
 * concurrently. Each replica writes only its own best value; writing another's would undo such a deletion.
 */
function offering(writer: MergingWriter, offer: Uint8Array): Mutation<Cell> {
  return ({ writes }, dot) => {
    const own = writes.find((write) => write.dot.replica === dot.replica)?.value.value;
    const value = own !== undefined && beats(writer, own, offer) ? own : offer;
    const outdone = writes.filter((write) => !beats(writer, write.value.value, value));
    return writing(value, 0, writer.stamp())({ writes: outdone, counts: [] }, dot);
  };
}
