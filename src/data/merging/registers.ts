/**
 * Applies the keyspace's `conflicts` policy to a cell's register. With `max` and `min` the register is
 * monotonic: its writes are numbers, and a read returns the best instead of the latest. Storage and joins are
 * the same under all policies.
 */
import { binaryBytes } from "../../core/bytes.ts";
import { isMonotonic } from "../../core/replication/replications.ts";
import { Failure } from "../../core/reply.ts";
import { rewritingBest } from "./old-data/commands.ts";
import { parseInteger } from "../engine/arguments/numbers.ts";
import { parseDouble } from "../types/sorted-set/scores.ts";
import type { MergingReader, MergingWriter } from "./access.ts";
import type { CellKind } from "./address.ts";
import { type Cell, cells, own, textOf } from "./cells.ts";
import { changed } from "./lattices/index.ts";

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
export function valueProblem({ conflicts }: Policy, value: Uint8Array): Failure | null {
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
  if (!isMonotonic(writer.conflicts)) {
    writer.replaceCell(key, kind, part, { stamp: writer.stamp(), value: own(value), expiry });
    return;
  }
  const number = binaryBytes(String(parseNumber(value)));
  if (writer.removesForGood) offer(writer, key, kind, part, number);
  else writer.changeCell(key, kind, part, rewritingBest(writer, number, beats));
}

/**
 * A losing offer is an event too, since the numbers that beat it may be deleted concurrently. It stands
 * beside them under an alias, and they keep their dots, so that such a deletion holds.
 */
function offer(writer: MergingWriter, key: string, kind: CellKind, part: string, value: Uint8Array): void {
  const { writes } = writer.cell(key, kind, part) ?? cells.empty;
  const { aliases } = writer;
  const better = writes.filter((write) => beats(writer, write.value.value, value));
  const mine = better
    .filter(({ dot }) => aliases.includes(dot.replica))
    .sort((a, b) => (beats(writer, a.value.value, b.value.value) ? -1 : 1));
  // The second best is the oldest losing offer, so a concurrent deletion is the most likely to have seen it.
  const alias = aliases.find((id) => mine.every(({ dot }) => dot.replica !== id)) ?? mine[1]!.dot.replica;
  // The best is sent again, because it may be on fewer than W disks.
  const best = mine.slice(0, 1);
  const outdone = writes.filter((write) => write.dot.replica === alias || !better.includes(write));
  const written = { dot: writer.takeDot(alias), value: { stamp: writer.stamp(), value, expiry: 0 } };
  writer.editCell(key, kind, part, {
    store: { writes: changed(best, [written], []), counts: [] },
    replaced: [...best, ...outdone].map(({ dot }) => dot),
  });
}
