/** How merging shards apply log entries of earlier cluster versions. */
import type { RangeRequest } from "../../../core/records.ts";
import { Failure, OK } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { inPieces } from "../../engine/work.ts";
import {
  MAX_ELEMENTS,
  type MergingCommand,
  type MergingWriter,
  TOO_LARGE,
  TOO_MANY_BYTES,
} from "../access.ts";
import { kindOf, spanOfKey, spanOfKind, STAMPED, STRING } from "../address.ts";
import { type Cell, COUNTER_EXPIRY, outlasts, shown, writing, ZERO } from "../cells.ts";
import { totalOf } from "../headers.ts";
import { ITEMS, PRESENT } from "../items.ts";
import { compareStamps, type Mutation, type Stamp } from "../lattices/index.ts";
import type { Steps } from "../steps.ts";

/** Refused unless all items can be loaded together. */
export function* clearAtOnce(writer: MergingWriter, keys: readonly string[]): Steps<Failure | null> {
  const requests: RangeRequest[] = [];
  const sizes: number[] = [];
  const whole = writer.clusterVersion >= SINCE.wholeMergingRanges && ({ whole: true } as const);
  for (const key of new Set(keys)) {
    const counts = writer.counts(key);
    const stamped = writer.memberKind === STAMPED ? counts.members : 0;
    const items = totalOf(counts) - stamped;
    const { from } = spanOfKey(key);
    if (stamped > 0) requests.push({ space: PRESENT, from, limit: stamped, ...whole });
    if (items > 0)
      requests.push({ space: ITEMS, from, to: spanOfKind(key, STAMPED).from, limit: MAX_ELEMENTS, ...whole });
    sizes.push(...[stamped, items].filter((size) => size > 0));
  }
  if (requests.length === 0) return null;
  if (sizes.reduce((sum, size) => sum + size, 0) > MAX_ELEMENTS) return TOO_LARGE;
  yield* writer.commit();
  const loaded = (yield requests)!;
  if (whole && sizes.some((size, at) => loaded[at]!.entries.length < size)) return TOO_MANY_BYTES;
  for (const { entries } of loaded)
    yield* inPieces(entries, ({ id }) => {
      if (kindOf(id) !== STRING) writer.removeAt(id);
    });
  return null;
}

const TOO_MANY = new Failure(
  `ERR a shard has more than ${MAX_ELEMENTS} elements, too many for one flush; SCAN and DEL, or drop the keyspace and create it anew`,
  "too-large",
);

/** Replicas now log pieces of `.trim` instead. */
export const flushAtOnce: MergingCommand = {
  access: "write",
  ranges: (reader) => (reader.meta.keys === 0 ? [] : [{ space: ITEMS, from: "", limit: MAX_ELEMENTS }]),
  run(writer) {
    const range = writer.loaded[0];
    if (range?.more === true) return TOO_MANY;
    for (const { id } of range?.entries ?? []) writer.removeAt(id);
    return OK;
  },
};

/** With `conflicts` `max` or `min`, a replica writes its best offer anew with each losing one. */
export function rewritingBest(
  writer: MergingWriter,
  offer: Uint8Array,
  beats: (writer: MergingWriter, one: Uint8Array, other: Uint8Array) => boolean,
): Mutation<Cell> {
  return ({ writes }, dot) => {
    const own = writes.find((write) => write.dot.replica === dot.replica)?.value.value;
    const value = own !== undefined && beats(writer, own, offer) ? own : offer;
    const outdone = writes.filter((write) => !beats(writer, write.value.value, value));
    return writing(value, 0, writer.stamp())({ writes: outdone, counts: [] }, dot);
  };
}

/** An entry must be replayed with the ranges that it loaded when it was first applied. */
export const asLoadedThen = (
  writer: MergingWriter,
  requests: readonly RangeRequest[],
): readonly RangeRequest[] =>
  writer.clusterVersion >= SINCE.wholeMergingRanges
    ? requests
    : requests.map(({ whole: _whole, ...range }) => range);

/** Below version 8 a later expiry writes the value under a new dot, and below version 6 every expiry does. */
export function rewriteExpiry(writer: MergingWriter, key: string, cell: Cell, expiry: number): void {
  const write = shown(cell);
  const value = write?.value ?? ZERO;
  const rewrite = (stamp: Stamp): void =>
    writer.changeCell(key, STRING, "", ({ writes }, dot) =>
      writing(value, expiry, stamp)({ writes, counts: [] }, dot),
    );
  if (!writer.removesForGood) return rewrite(writer.stamp());
  if (write === undefined || write.stamp.wall === 0 || outlasts(expiry, write.expiry))
    return rewrite((write ?? COUNTER_EXPIRY).stamp);
  const stamp = writer.stamp();
  // A write from a clock that is far ahead would win the join under its own dot.
  if (compareStamps(stamp, write.stamp) <= 0) rewrite(stamp);
  else writer.amendShown(key, cell, { stamp, value, expiry });
}
