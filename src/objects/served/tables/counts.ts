/**
 * Counts the fields in spans. It remembers what it has read and follows each revision, so a count is read only once.
 */
import type { Span } from "../../../api/objects/tables.ts";
import type { Text } from "./catalog.ts";
import { compare, contains, positionOf, successor } from "./order.ts";

/** Beyond so many, neighbours are joined. */
const MAX_SEGMENTS = 4_096;
/** Stays unknown in sums and differences. */
const UNKNOWN = Number.NaN;

type Changes = ReadonlyMap<string, readonly [before: Text, after: Text]>;

/** The revision that is counted. */
interface Counted {
  /** Reads the beginning of a span. */
  page(span: Span): Promise<{ readonly texts: ReadonlyMap<string, string>; readonly covered: Span }>;
  /** What `follow` has got since. */
  later(): readonly Changes[];
}

const growthOf = ([before, after]: readonly [Text, Text]): number =>
  Number(after !== null) - Number(before !== null);

/** By how many fields the changes have made the span grow. */
export function growthIn(span: Span, changes: Changes): number {
  let growth = 0;
  for (const [field, change] of changes) if (contains(span, field)) growth += growthOf(change);
  return growth;
}

export class Counts {
  /** All fields are divided into segments, each of which ends where the next starts. */
  #starts = [""];
  #counts = [UNKNOWN];
  readonly #maxSegments: number;

  constructor(maxSegments = MAX_SEGMENTS) {
    this.#maxSegments = maxSegments;
  }

  follow(changes: Changes): void {
    if (this.#starts.length > 1) for (const [field, change] of changes) this.#add(field, growthOf(change));
  }

  /** May stop once it has found `max`. */
  async count(revision: Counted, { from, to }: Span, max: number): Promise<number> {
    let count = 0;
    while (compare(from, to) < 0 && count < max) {
      const [first, last] = [this.#segmentOf(from), this.#segmentOf(to)];
      let end = first;
      if (this.#starts[first] === from)
        while (end < last && !Number.isNaN(this.#counts[end])) count += this.#counts[end++]!;
      if (end > first) {
        const known = { from, to: this.#starts[end]! };
        for (const changes of revision.later()) count -= growthIn(known, changes);
        from = known.to;
      } else {
        const { texts, covered } = await revision.page({
          from,
          to: first < last ? this.#starts[first + 1]! : to,
        });
        this.#remember(covered, texts.keys(), revision.later());
        count += texts.size;
        from = covered.to;
      }
    }
    return count;
  }

  /** Other counts may have divided the span while it was read. Their segments stay. */
  #remember(span: Span, fields: Iterable<string>, later: readonly Changes[]): void {
    const [starts, counts] = [this.#starts, this.#counts];
    const [left, right] = [this.#segmentOf(span.from), this.#segmentOf(span.to)];
    const [cutsLeft, cutsRight] = [starts[left] !== span.from, starts[right] !== span.to];
    // The rest of a segment follows by subtraction, unless it lies on both sides.
    if (left === right && cutsLeft) counts[left] = UNKNOWN;
    if (cutsRight) this.#split(right, span.to);
    if (cutsLeft) this.#split(left, span.from);
    const [first, end] = [this.#segmentOf(span.from), this.#segmentOf(span.to)];
    counts.fill(0, first, end);
    for (const field of fields) this.#add(field, 1);
    for (const changes of later)
      for (const [field, change] of changes) if (contains(span, field)) this.#add(field, growthOf(change));
    if (cutsLeft) counts[first - 1]! -= counts[first]!;
    if (cutsRight) counts[end]! -= counts[end - 1]!;
    if (starts.length <= this.#maxSegments) return;
    this.#starts = starts.filter((_, at) => at % 2 === 0);
    this.#counts = this.#starts.map((_, at) => counts[2 * at]! + (counts[2 * at + 1] ?? 0));
  }

  /** Both parts get the count of the whole. */
  #split(segment: number, start: string): void {
    this.#starts.splice(segment + 1, 0, start);
    this.#counts.splice(segment + 1, 0, this.#counts[segment]!);
  }

  #add(field: string, growth: number): void {
    this.#counts[this.#segmentOf(field)]! += growth;
  }

  #segmentOf(field: string): number {
    return positionOf(this.#starts, successor(field)) - 1;
  }
}
