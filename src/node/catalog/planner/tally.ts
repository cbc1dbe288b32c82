/** Counts replicas (or leaderships) by node and keyspace, and measures how uneven they are. */
import type { Host } from "./hosts.ts";

/** The counts of one keyspace, by `Host.index`. */
export type Row = Int32Array;

/** The least weight at which, among equal nodes, both the totals and each keyspace end up within one. */
const KEYSPACE_WEIGHT = 3;

/**
 * The unevenness is the sum, over all nodes, of `(total² + 3 · Σ count in a keyspace²) / weight`. It is
 * lowest when counts are proportional to weights. Balancing only takes moves that lower it, so it ends.
 */
export class Tally {
  readonly totals: Int32Array;
  readonly #rows = new Map<string, Row>();

  constructor(hosts: number) {
    this.totals = new Int32Array(hosts);
  }

  rowOf(keyspace: string): Row {
    let row = this.#rows.get(keyspace);
    if (row === undefined) this.#rows.set(keyspace, (row = new Int32Array(this.totals.length)));
    return row;
  }

  add(row: Row, { index }: Host, count: 1 | -1): void {
    row[index]! += count;
    this.totals[index]! += count;
  }

  /** How much one more at this node adds to the unevenness, halved. */
  costOfNext(row: Row, { index, weight }: Host): number {
    return (this.totals[index]! + KEYSPACE_WEIGHT * row[index]! + (1 + KEYSPACE_WEIGHT) / 2) / weight;
  }

  /** How much the last one at this node has added. */
  costOfLast(row: Row, { index, weight }: Host): number {
    return (this.totals[index]! + KEYSPACE_WEIGHT * row[index]! - (1 + KEYSPACE_WEIGHT) / 2) / weight;
  }
}
