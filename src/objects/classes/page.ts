/** The argument by which a paged view lets a list choose the rows of a read (../served/views/SPEC.md). */
import type { Span } from "../../api/objects/tables.ts";

/** Registered, because a class and its server may come from different bundles of the package. */
export const PAGER: unique symbol = Symbol.for("kvorum.objects.pager.1");

/** Bounds in the order of a read, as its `position`s. */
export type Positions = Partial<Record<"after" | "before" | "from" | "to", string | undefined>>;

/**
 * Does the read that a view asks for, by way of `read`, whose rows are in ascending order. If the view names a bound
 * `around`, that has the positions which equal it, and reads away from it in the other direction.
 */
export type Pager = <Row extends { readonly key: string; readonly value: string; readonly position: string }>(
  count: number,
  isBackwards: boolean,
  read: (limit: number, positions: Positions) => Promise<Row[]>,
  around: (Span & { readonly read: typeof read }) | undefined,
  /** Names the table, the index and the direction. Positions have a meaning only within one order. */
  order: string,
) => Promise<Row[]>;

/** A range of a table, for `first` or `last`. It may be narrowed, as in `{ ...page, after: key }`. */
export interface TablePage {
  readonly [PAGER]?: Pager;
}
