/**
 * Members of sets that are decided by timestamps. Each is a cell whose writes say "present" or "removed", and the latest counts.
 *
 * A removal has to outlast the earlier additions that are still on their way, so it stays as a tombstone: a write that expires.
 * What it has met by then goes with it, and the causal context keeps that from returning.
 */
import type { Mutation, Stamp } from "./lattices/index.ts";
import { type Cell, shown, writing } from "./cells.ts";

export const TOMBSTONE_MS = 24 * 60 * 60 * 1000;

const NOTHING = new Uint8Array(0);

export const isPresent = (cell: Cell): boolean => shown(cell)?.expiry === 0;

export const stampedAddition = (stamp: Stamp): Mutation<Cell> => writing(NOTHING, 0, stamp);
export const stampedRemoval = (stamp: Stamp, now: number): Mutation<Cell> =>
  writing(NOTHING, now + TOMBSTONE_MS, stamp);
