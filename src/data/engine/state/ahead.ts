/** What both shards keep while large collections are copied ahead of their slice (data/shard/ranges/SPEC.md). */
import type { RecordWriter } from "../../../core/records.ts";
import { newElementSpace, u32 } from "../records/header.ts";

const NO_VALUE = new Uint8Array(0);

/** At the source. */
export interface Tracking {
  readonly step: number;
  /** The element spaces; null for one that was dropped. */
  readonly spaces: (string | null)[];
  /** The space that lists their changed elements by position. */
  readonly changes: string;
  /** The open round, in which changes are listed now. */
  round: number;
}

/** At the target. */
export interface Staging {
  readonly step: number;
  /** Everything before this position is stored. */
  position: string;
  /** `isUsed`: a header has arrived that owns the copy. */
  readonly copies: { readonly source: string; readonly id: number; isUsed: boolean }[];
}

/** Round 0 has all elements of each space, and every later one those that changed while it was open. */
export const positionOf = (round: number, nth = 0, id = ""): string =>
  u32(round) + String.fromCharCode(nth) + id;

export const partsOf = (position: string): readonly [round: number, nth: number, id: string] => [
  [0, 1, 2, 3].reduce((round, at) => round * 256 + position.charCodeAt(at), 0),
  position.charCodeAt(4),
  position.slice(5),
];

/** Beyond the last change of a frozen slice: the copies are complete. */
export const END = "\xff";

/** The element spaces that no header owns yet. */
export const stagedSpaces = (staging: Staging | null | undefined): string[] =>
  (staging?.copies ?? []).flatMap(({ id, isUsed }) => (isUsed ? [] : newElementSpace(id)));

/** The records of a shard that tracks collections: every write passes through here. */
export class TrackedRecords implements RecordWriter {
  readonly #records: RecordWriter;
  readonly #owner: { readonly tracking: Tracking | null };

  constructor(records: RecordWriter, owner: { readonly tracking: Tracking | null }) {
    this.#records = records;
    this.#owner = owner;
  }

  get(space: string, id: string): Uint8Array | undefined {
    return this.#records.get(space, id);
  }

  firstByte(space: string, id: string): number {
    return this.#records.firstByte(space, id);
  }

  put(space: string, id: string, value: Uint8Array): void {
    this.#note(space, id);
    this.#records.put(space, id, value);
  }

  delete(space: string, id: string): void {
    this.#note(space, id);
    this.#records.delete(space, id);
  }

  drop(space: string): void {
    const spaces = this.#owner.tracking?.spaces ?? [];
    if (spaces.includes(space)) spaces[spaces.indexOf(space)] = null;
    this.#records.drop(space);
  }

  #note(space: string, id: string): void {
    const { tracking } = this.#owner;
    const nth = tracking?.spaces.indexOf(space) ?? -1;
    if (nth >= 0) this.#records.put(tracking!.changes, positionOf(tracking!.round, nth, id), NO_VALUE);
  }
}
