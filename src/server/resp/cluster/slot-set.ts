/** A set of hash slots. */
import { hashSlot } from "../../../core/placement/hash-slot.ts";

interface Range {
  readonly first: number;
  readonly last: number;
}

export class SlotSet {
  /** In order, without overlaps. */
  readonly ranges: readonly Range[];

  constructor(ranges: readonly Range[]) {
    this.ranges = ranges;
  }

  hasKey(key: Uint8Array): boolean {
    const slot = hashSlot(key);
    return this.ranges.some(({ first, last }) => first <= slot && slot <= last);
  }

  /** Those of the range that are in the set. */
  within(first: number, last: number): SlotSet {
    return new SlotSet(
      this.ranges.flatMap((range) => {
        const common = { first: Math.max(range.first, first), last: Math.min(range.last, last) };
        return common.first <= common.last ? [common] : [];
      }),
    );
  }

  get size(): number {
    return this.ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  }

  without(other: SlotSet): SlotSet {
    const ranges: Range[] = [];
    for (const { first, last } of this.ranges) {
      let from = first;
      for (const taken of other.within(first, last).ranges) {
        if (taken.first > from) ranges.push({ first: from, last: taken.first - 1 });
        from = taken.last + 1;
      }
      if (from <= last) ranges.push({ first: from, last });
    }
    return new SlotSet(ranges);
  }

  /** `other` has none of these slots. */
  joined(other: SlotSet): SlotSet {
    return new SlotSet([...this.ranges, ...other.ranges].toSorted((a, b) => a.first - b.first));
  }
}
