/** Finds the collections of a backup that contradict themselves, by the checks of `kvorum verify`. */
import { plural } from "../../core/text/plural.ts";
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

const MAX_NAMED_KEYS = 20;

/** Such as `2 damaged keys: "a", "b"`. */
export function describeDamage(keys: ReadonlySet<string>): string {
  const named = [...keys].slice(0, MAX_NAMED_KEYS).map(textOfKey);
  return `${plural(keys.size, "damaged key")}: ${named.join(", ")}${keys.size > named.length ? ", …" : ""}`;
}
