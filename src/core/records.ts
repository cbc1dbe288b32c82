/**
 * A shard's state as its data types see it: records in named spaces. Every element of a large collection is a
 * record of its own, so one change to a set of ten million members writes one record.
 *
 * A space and an id are binary strings (one char per byte; see `bytes.ts`); within a space, ids are ordered
 * by byte. Reads see all earlier writes at once. What is written here is durable only by way of the log that
 * ordered it.
 */
export interface RecordReader {
  get(space: string, id: string): Uint8Array | undefined;
  /**
   * The record's first byte: 0 if it is empty, -1 if it is absent. Cheaper than a read, for callers that
   * overwrite the rest.
   */
  firstByte(space: string, id: string): number;
}

export interface RecordWriter extends RecordReader {
  /** Keeps `value` itself, without copying: the caller no longer changes it. */
  put(space: string, id: string, value: Uint8Array): void;
  delete(space: string, id: string): void;
  /**
   * Frees a whole space, of any size, in constant time: its records are unreachable at once and are deleted
   * from the disk in the background, also after a restart. A dropped space must never be used again.
   */
  drop(space: string): void;
}

/** A part of a space that has to be loaded before a command can run: records with `from` <= id, in order. */
export interface RangeRequest {
  readonly space: string;
  /** Inclusive; the empty string is the start of the space. */
  readonly from: string;
  /** Exclusive. Default: the end of the space. */
  readonly to?: string;
  /** From the last one downwards. */
  readonly reverse?: boolean;
  readonly limit: number;
  /** The range ends with the record that exceeds this many bytes, if that is below the default limit. */
  readonly bytes?: number;
  /** The whole range is needed: raises the limit from 8 MiB to 64 MiB. */
  readonly whole?: true;
  /**
   * A hint for a request from the start of a space, with no other option: the space is consumed from there, so
   * its first records are worth keeping in memory.
   */
  readonly head?: boolean;
  /**
   * A limit shared by all ranges of one load, each of which must state it. They are loaded a few at a time,
   * so the records must not change meanwhile. Once it is exceeded, the remaining ranges are empty, with
   * `more` set.
   */
  readonly totalBytes?: number;
  /** All values in the space are empty, so they need not be read. */
  readonly valueless?: boolean;
  /**
   * Only the records that have so many before them in the range, and without their values. Ascending; ranks
   * beyond the end are left out. `more` is then set only if the limit of bytes has cut the result short. The
   * same `from` must always come with the same `to`.
   */
  readonly ranks?: readonly number[];
}

/** Answers a request from all records of its range, in ascending order; for stores that are in memory. */
export function selectRange(
  { reverse, limit, ranks }: Omit<RangeRequest, "space">,
  all: readonly LoadedRecord[],
): LoadedRange {
  if (ranks === undefined)
    return { entries: (reverse === true ? all.toReversed() : all).slice(0, limit), more: all.length > limit };
  const found = ranks.filter((rank) => rank < all.length);
  return { entries: found.map((rank) => ({ id: all[rank]!.id, value: new Uint8Array(0) })), more: false };
}

export interface LoadedRecord {
  readonly id: string;
  readonly value: Uint8Array;
  /** The id as bytes, kept for cached records: converting it for each reply would dominate a read's cost. */
  readonly idBytes?: Uint8Array;
}

export interface LoadedRange {
  readonly entries: readonly LoadedRecord[];
  /** The range goes on beyond the last entry. */
  readonly more: boolean;
  /** The fields of a whole hash in their order of insertion, if that is how they were found. */
  readonly inserted?: readonly LoadedRecord[];
}

/** Observes every record that is written; null means deleted. */
export type RecordTap = (space: string, id: string, value: Uint8Array | null) => void;
