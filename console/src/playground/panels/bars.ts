/** Lays out operations as bars on a time axis. */
import type { OperationView } from "../../../../src/sim/playground/frame.ts";

type Timed = Pick<OperationView, "invokedAt" | "completedAt" | "state">;

/** Fractions of the axis. */
export interface Bar {
  readonly start: number;
  readonly end: number;
}

/** An operation whose outcome is unknown may still take effect at any time. */
const endOf = ({ state, completedAt }: Timed): number =>
  state === "unknown" ? Infinity : (completedAt ?? Infinity);

/**
 * Spaces events evenly. Linearizability depends only on their order, and drawn to scale a reply would be
 * invisible beside a timeout.
 */
export function barsOf(operations: readonly Timed[]): Bar[] {
  const moments = [...new Set(operations.flatMap((each) => [each.invokedAt, endOf(each)]))].sort(
    (a, b) => a - b,
  );
  const places = new Map(moments.map((moment, i) => [moment, i / Math.max(1, moments.length - 1)]));
  return operations.map((each) => ({ start: places.get(each.invokedAt)!, end: places.get(endOf(each))! }));
}
