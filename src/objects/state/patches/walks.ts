/** Walks over the parts of a state. All are loops, since a state may be a chain of any length. */
import {
  type Members,
  type Part,
  partOf,
  putMember,
  reachable,
  replaceElements,
  undeclaredClassOf,
} from "../parts/part.ts";
import type { Work } from "../slices.ts";
import { viewOf } from "../values/binary.ts";
import type { Path } from "../values/storable.ts";
import { undeclaredNames } from "../values/value-classes.ts";
import { stepTo } from "./adoption.ts";

/** A shortest path from the root to the part, for a message. Empty if there is none. */
export function pathTo(root: Part, target: Part): Path {
  const holders = new Map<Part, readonly [Part, PropertyKey]>();
  reachable(root, (part, slots) =>
    slots.forEach((slot, index) => {
      const held = partOf(slot);
      if (held !== undefined && held !== root && !holders.has(held))
        holders.set(held, [part, stepTo(part.kind, slots, index)]);
    }),
  );
  const path: PropertyKey[] = [];
  for (let link = holders.get(target); link !== undefined; link = holders.get(link[0])) path.push(link[1]);
  return path.reverse();
}

/** Searches depth first for a slot that holds a part which contains it. */
export function findCycle(starts: readonly unknown[]): readonly [holder: Part, step: PropertyKey] | null {
  const isOnPath = new Map<Part, boolean>();
  const stack = [{ part: null as Part | null, slots: starts, next: 0 }];
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    if (top.next === top.slots.length) {
      if (top.part !== null) isOnPath.set(top.part, false);
      stack.pop();
      continue;
    }
    const held = partOf(top.slots[top.next++]);
    if (held === undefined || isOnPath.get(held) === false) continue;
    if (isOnPath.has(held)) return [top.part!, stepTo(top.part!.kind, top.slots, top.next - 1)];
    isOnPath.set(held, true);
    stack.push({ part: held, slots: held.slots(), next: 0 });
  }
  return null;
}

/** The state as ordinary data, in which what was shared still is. */
export function* dataOf(root: Part): Work<Members> {
  const copies = new Map<Part, object>();
  const copyOf = (slot: unknown): unknown => {
    const part = partOf(slot);
    if (part === undefined) return slot;
    if (!copies.has(part)) copies.set(part, emptyCopy(part));
    return copies.get(part);
  };
  copyOf(root.proxy);
  for (const [part, copy] of copies) {
    const [{ kind }, slots] = [part, part.slots().map(copyOf)];
    yield 1 + slots.length;
    if (kind === "array") replaceElements(copy as unknown[], 0, 0, slots);
    else
      for (let at = 0; at < slots.length; at += kind === "set" ? 1 : 2)
        if (kind === "set") (copy as Set<unknown>).add(slots[at]);
        else if (kind === "map") (copy as Map<unknown, unknown>).set(slots[at], slots[at + 1]);
        else putMember(copy as Members, slots[at] as string, slots[at + 1]);
  }
  return copyOf(root.proxy) as Members;
}

function emptyCopy(part: Part): object {
  if (part.id === 0) return {};
  if (part.kind === "bytes") return viewOf(part.type, part.shell() as Uint8Array);
  const [copy, undeclared] = [part.shell(), undeclaredClassOf(part.proxy)];
  if (undeclared !== undefined) undeclaredNames.set(copy, undeclared);
  return copy;
}
