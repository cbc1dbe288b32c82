/** Iterates over the trees of a stream. */
import type { Cursor } from "../../engine/tree/cursor.ts";
import type { Tree } from "../../engine/tree/tree.ts";
import { endsPiece, type Work } from "../../engine/work.ts";
import { encodeId, type Id, LAST_ID } from "./ids.ts";

export interface Walk {
  /** Both are included. Only for trees that are sorted by id. */
  readonly start?: Id;
  readonly end?: Id;
  readonly count?: number;
  readonly reverse?: boolean;
}

/** What `pick` makes of each entry; undefined does not count. It must not change this tree. */
export function* collect<T>(
  tree: Tree,
  { start = 0n, end = LAST_ID, count = Infinity, reverse = false }: Walk,
  pick: (at: Cursor) => T | undefined,
): Work<T[]> {
  const from = countBefore(tree, start);
  const to = countBefore(tree, end + 1n);
  const at = tree.at(reverse ? to - 1 : from);
  const picked: T[] = [];
  for (let seen = 1; seen <= to - from && picked.length < count; seen++) {
    if (endsPiece(seen)) yield;
    const item = pick(at);
    if (item !== undefined) picked.push(item);
    at.move(reverse ? -1 : 1);
  }
  return picked;
}

export const countBefore = (tree: Tree, id: Id): number =>
  id === 0n ? 0 : id > LAST_ID ? tree.size : tree.rank(encodeId(id));
