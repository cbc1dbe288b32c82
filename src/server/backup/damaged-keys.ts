/** Finds the collections of a backup that contradict themselves, by the checks of `kvorum verify`. */
import { textOfKey } from "../../data/engine/failures.ts";
import type { Piece } from "../../data/engine/keys/backup-pieces.ts";
import { elementCount, headerType, isCollection } from "../../data/engine/records/header.ts";
import { TreeCheck } from "../../node/cluster/repair/tree-check.ts";

/** Returns a function that takes the pieces of one shard in order, and adds the damaged keys to `found`. */
export function damageFinder(found: Set<string>): (piece: Piece) => void {
  let records = 0;
  let tree: TreeCheck | null = null;
  return ({ key, elements, header }) => {
    records += elements.length;
    for (const { id, value } of elements) (tree ??= new TreeCheck()).add(id, value);
    if (header === null) return;
    // Where replicas merge, keys have no header. A restore leaves out a collection without elements, and says so.
    if (header.length > 0 && isCollection(header) && tree !== null) {
      const hasBrokenTree = tree.type === headerType(header) && tree.isBroken();
      if (hasBrokenTree || records !== elementCount(header)) found.add(key);
    }
    records = 0;
    tree = null;
  };
}

export const noteOnDamaged = (key: string): string =>
  `${textOfKey(key)} is damaged in the backup, as it was in its source: run \`kvorum verify --repair\`, or delete it`;
