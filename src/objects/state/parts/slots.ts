/** Places in a state: those that a view has read, or that calls have changed. */
import { NestedReads } from "./nested-reads.ts";
import type { Change, Part } from "./part.ts";
import type { Pin } from "./pin.ts";

export class Slots extends NestedReads {
  /** The keys of each part. Null stands for all of them. */
  readonly #parts = new Map<Part, Set<unknown> | null>();

  static of(changes: readonly Change[]): Slots {
    const changed = new Slots();
    for (const change of changes) changed.addChange(change);
    return changed;
  }

  protected get ownSize(): number {
    return [...this.#parts.values()].reduce((sum, keys) => sum + 1 + (keys?.size ?? 0), 0);
  }

  addPart(part: Part): void {
    this.#parts.set(part, null);
  }

  addKey(part: Part, key: unknown): void {
    const keys = this.#parts.get(part);
    if (part.kind === "array") this.addPart(part);
    else if (keys === undefined) this.#parts.set(part, new Set([key]));
    else keys?.add(key);
  }

  addChange({ type, part, at, added }: Change): void {
    if (type === "put") this.addKey(part, added[0]);
    else if (type === "remove") this.addKey(part, at);
    else this.addPart(part);
  }

  /** Whether any of these places may differ between two states. */
  differ(one: Pin, other: Pin): boolean {
    for (const each of one === other ? [] : this.all())
      for (const [part, keys] of each.#parts) {
        const [first, second] = [one.partAt(part), other.partAt(part)];
        if (first === second) continue;
        if (keys === null) return true;
        for (const key of keys) {
          if (first.has(key) !== second.has(key)) return true;
          if (first.has(key) && !Object.is(first.get(key), second.get(key))) return true;
        }
      }
    return false;
  }

  overlaps(changed: Slots): boolean {
    return this.all().some((each) => each.#overlaps(changed));
  }

  #overlaps(other: Slots): boolean {
    if (other.#parts.size < this.#parts.size) return other.#overlaps(this);
    for (const [part, keys] of this.#parts) {
      const others = other.#parts.get(part);
      if (others === undefined) continue;
      if (keys === null || others === null) return true;
      const [fewer, more] = keys.size < others.size ? [keys, others] : [others, keys];
      for (const key of fewer) if (more.has(key)) return true;
    }
    return false;
  }
}
