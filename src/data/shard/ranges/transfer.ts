/**
 * Exports and imports the records of a frozen slice: key headers, collection elements, the wait queues of
 * blocking pops, and the replies under idempotency keys. An export returns null once the slice is released.
 */
import { binaryBytes } from "../../../core/bytes.ts";
import { restOf } from "../../../core/placement/spans.ts";
import type { LoadedRange, RangeRequest, RecordWriter } from "../../../core/records.ts";
import { Failure, OK } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { Deliveries, storedDeliveries } from "../../commands/pops/deliveries.ts";
import { WaitQueue } from "../../commands/pops/line.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { failureReply, NO_SUCH_KEY, unlessMalformed } from "../../engine/failures.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { elementSpace, type Header, isCollection, withCollectionId } from "../../engine/records/header.ts";
import { headerToRemove, purgeKey, storeKeyQuietly } from "../../engine/keys/keys.ts";
import { isPack, keysOf } from "../../engine/records/slot-index.ts";
import { importIdempotencyKey, KEYS } from "../../engine/sessions/remembered.ts";
import { idsOfSlots, slotOfId } from "../../engine/sessions/slotted-keys.ts";
import { END, type Staging } from "../../engine/state/ahead.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { heldSentence, WHOLE_SHARD } from "../../engine/transactions/holds.ts";
import { endsPiece, inPieces, type Work } from "../../engine/work.ts";
import { begin, during, numberArg, READ, spanArg, STEP } from "./define.ts";
import { refuseWhileAhead } from "./leaps.ts";
import { headersOf, linesOfSlice, orderedSpace, pageBytes, rangesOfLines } from "./order.ts";
import { MAX_RECORDS, Parcel, PART, type Part, unpack } from "./parcel.ts";

const MAX_PURGED_BYTES = 8 * 1024 * 1024;

export function refuseHeld({ shard: { transactions, ownership } }: ShardContext): Failure | null {
  for (const { claim } of transactions.prepared.values()) {
    const held = [...claim.reads, ...claim.writes].find(
      (key) => claim === WHOLE_SHARD || ownership!.isInTransit(key),
    );
    if (held !== undefined) return failureReply("contended", heldSentence(held));
  }
  return null;
}

/** A flush that is prepared here may have ended at the source, and must not remove what was written since. */
export function refuseBeforeFlush({ shard, clusterVersion }: ShardContext): Failure | null {
  const isHeld = [...shard.transactions.prepared.values()].some(({ claim }) => claim === WHOLE_SHARD);
  return isHeld && clusterVersion >= SINCE.autoSplit ? failureReply("contended", heldSentence("")) : null;
}

export type ExportedKeys = readonly [parcels: Args, next: Uint8Array | null, collections: Args];

/** `step bytes from`. The first page brings the waiters along. */
const exportKeys = readCommand({
  ...READ,
  id: 605,
  name: ".range-keys",
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: 4,
  ranges(_records, args, context) {
    const slice = during(context, args, "frozen")?.slice;
    if (slice === undefined) return NOTHING_TO_LOAD;
    const rest = restOf(slice, keyArg(args, 2), false);
    const headers = {
      space: orderedSpace(context.shard),
      ...rest,
      limit: MAX_RECORDS,
      bytes: pageBytes(context.shard, numberArg(args, 1)),
    };
    return [headers, ...(rest.from === slice.from ? rangesOfLines(context.shard, slice) : [])];
  },
  run(records, args, context): ExportedKeys | Failure | null {
    const { shard, loaded } = context;
    const [page, ...lines] = loaded;
    if (page === undefined) return null;
    const held = refuseHeld(context);
    if (held !== null) return held;
    const { entries, more, last } = headersOf(records, shard, page, numberArg(args, 1), keyArg(args, 2));
    const keys = new Parcel(numberArg(args, 1));
    // Headers from the index always fit, so a key that is left is its own position.
    const [taken, left] = keys.add(PART.headers, "", { entries, more: false });
    const next = left ?? (more ? `${last}\0` : null);
    const waiters = new Parcel(Infinity);
    for (const id of linesOfSlice(shard, lines))
      waiters.add(PART.places, id, { entries: WaitQueue.named(records, id).places(), more: false });
    const delivered =
      lines.length === 0
        ? []
        : storedDeliveries(records).filter(({ id }) => shard.ownership!.isInTransit(id));
    if (delivered.length > 0) waiters.add(PART.deliveries, "", { entries: delivered, more: false });
    const collections = taken.filter(({ value }) => isCollection(value)).map(({ id }) => binaryBytes(id));
    return [[keys.finish(), waiters.finish()], next === null ? null : binaryBytes(next), collections];
  },
});

/** For each key that was asked for: the id to go on from, or null. */
export type ExportedElements = readonly [parcel: Uint8Array, next: readonly (Uint8Array | null)[]];

/** `step bytes key from [key from ...]` */
const exportElements = readCommand({
  ...READ,
  id: 606,
  name: ".range-elements",
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: -5,
  ranges(records, args, context) {
    if (during(context, args, "frozen") === null) return NOTHING_TO_LOAD;
    const length = Math.floor(args.length / 2) - 1;
    const headers = Array.from({ length }, (_, i) =>
      records.get(context.shard.keySpace, keyArg(args, 2 * i + 2)),
    );
    if (!headers.every((header) => header !== undefined && isCollection(header))) return NOTHING_TO_LOAD;
    return headers.map((header, i) => ({
      space: elementSpace(header!),
      from: keyArg(args, 2 * i + 3),
      limit: Math.ceil(MAX_RECORDS / length),
      bytes: Math.ceil(numberArg(args, 1) / length),
    }));
  },
  run(_records, args, context): ExportedElements | Failure | null {
    const { loaded } = context;
    if (loaded.length === 0) return during(context, args, "frozen") && NO_SUCH_KEY;
    const parcel = new Parcel(numberArg(args, 1));
    const next = loaded.map((range, i) => parcel.add(PART.elements, keyArg(args, 2 * i + 2), range)[1]);
    return [parcel.finish(), next.map((id) => (id === null ? null : binaryBytes(id)))];
  },
});

const REPLY_READ = { ...READ, peerVersion: SINCE.autoSplit } as const;

/** Null: no reply is left. */
export type ExportedReplies = readonly [parcel: Uint8Array, next: Uint8Array | null] | null;

/** `step bytes from`: the replies under the idempotency keys of the slice. The source lets its own expire. */
const exportReplies = readCommand({
  ...REPLY_READ,
  id: 624,
  name: ".slot-replies",
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: 4,
  ranges(_records, args, context) {
    const slice = during(context, args, "frozen")?.slice;
    if (slice === undefined) return NOTHING_TO_LOAD;
    const { from, to } = idsOfSlots(slice);
    return [
      { space: KEYS, from: keyArg(args, 2) || from, to, limit: MAX_RECORDS, bytes: numberArg(args, 1) },
    ];
  },
  run(_records, args, { loaded: [page] }): ExportedReplies {
    if (page === undefined || page.entries.length === 0) return null;
    const parcel = new Parcel(numberArg(args, 1));
    const [, next] = parcel.add(PART.replies, "", page);
    return [parcel.finish(), next === null ? null : binaryBytes(next)];
  },
});

/** `from to limit bytes`: the slot down to which the span has so many replies; null if it has fewer. */
const measureReplies = readCommand({
  ...REPLY_READ,
  id: 625,
  name: ".slot-reply-sizes",
  cost: { work: "page", written: "nothing", reply: "small" },
  arity: 5,
  ranges: (_records, args) => [
    {
      space: KEYS,
      ...idsOfSlots(spanArg(args, 0)),
      reverse: true,
      limit: Math.max(1, Math.min(numberArg(args, 2), MAX_RECORDS)),
      bytes: numberArg(args, 3),
    },
  ],
  run: (_records, _args, { loaded: [page] }) =>
    page!.more ? binaryBytes(slotOfId(page!.entries.at(-1)!.id)) : null,
});

/** The complete copy of this header's collection, if that has come ahead of the slice. */
function copyAheadOf(
  { shard: { ownership } }: ShardContext,
  header: Header,
): Staging["copies"][number] | undefined {
  const { staging, step } = ownership!;
  if (staging?.step !== step || staging.position !== END) return undefined;
  return staging.copies.find(({ source }) => source === elementSpace(header));
}

/** Counts the bytes that a task stores as those of a copy, which the keyspace's size limit leaves out. */
export function* countedAsCopy(
  step: number,
  { shard: { bound } }: ShardContext,
  storing: Work<void>,
): Work<void> {
  const before = bound?.size?.bytes ?? 0;
  yield* storing;
  if (bound?.size) bound.loans?.noteCopy(step, bound.size.bytes - before);
}

/**
 * `step from to parcel [parcel ...]`. Where collections were copied ahead, it answers which of those in the parcels
 * need no elements, by their places.
 */
function* importParcels(records: RecordWriter, args: Args, context: ShardContext): Work {
  const parts = unlessMalformed("a parcel of records", () => unpack(args.slice(3)));
  if (parts instanceof Failure) return parts;
  const refusal = refuseWhileAhead(context) ?? refuseBeforeFlush(context);
  if (refusal !== null) return refusal;
  const begun = begin(records, context, args);
  if (begun !== null) {
    begun.owned ??= [];
    begun.slice = spanArg(args, 1);
    begun.phase = "receiving";
  }
  if (during(context, args, "receiving") === null) return null;
  yield* countedAsCopy(numberArg(args, 0), context, importParts(records, parts, context));
  if (context.shard.ownership!.staging === null) return OK;
  return parts
    .flatMap(({ kind, entries }) => (kind === PART.headers ? entries : []))
    .filter(({ value }) => isCollection(value))
    .flatMap(({ value }, place) => (copyAheadOf(context, value) === undefined ? [] : place));
}

function* importParts(records: RecordWriter, parts: readonly Part[], context: ShardContext): Work<void> {
  for (const part of parts) yield* importPart(records, part, context);
}

function importPart(
  records: RecordWriter,
  { kind, owner, entries }: Part,
  context: ShardContext,
): Work<void> {
  const { shard } = context;
  if (kind === PART.places) return WaitQueue.named(records, owner).replace(records, entries);
  if (kind === PART.deliveries) return new Deliveries(records, context).import(entries);
  if (kind === PART.replies)
    return inPieces(entries, ({ id, value }) => importIdempotencyKey(records, context, id, value));
  if (kind === PART.elements) {
    const space = elementSpace(records.get(shard.keySpace, owner)!);
    return inPieces(entries, ({ id, value }) => records.put(space, id, value));
  }
  return inPieces(entries, ({ id, value }) => {
    if (records.firstByte(shard.keySpace, id) >= 0) return;
    const copy = isCollection(value) ? copyAheadOf(context, value) : undefined;
    if (copy !== undefined) copy.isUsed = true;
    const header = isCollection(value) ? withCollectionId(value, copy?.id ?? ++shard.version) : value;
    storeKeyQuietly(records, context, id, undefined, header);
    shard.ownership!.imported++;
  });
}

function rangesOfPurge(_records: unknown, args: Args, context: ShardContext): readonly RangeRequest[] {
  const slice = during(context, args, "released")?.slice;
  if (slice === undefined) return NOTHING_TO_LOAD;
  const { shard } = context;
  return [{ space: orderedSpace(shard), ...slice, limit: MAX_RECORDS }, ...rangesOfLines(shard, slice)];
}

/** Removes the keys of a page of `orderedSpace`, or its first ones. Returns whether the slice has more. */
function* purgeKeys(records: RecordWriter, context: ShardContext, page: LoadedRange): Work<boolean> {
  const { keySpace } = context.shard;
  const ownership = context.shard.ownership!;
  const { index } = ownership;
  const remove = (key: string, header: Header): void => {
    purgeKey(records, context, key, header);
    ownership.purged++;
  };
  if (index === null) {
    yield* inPieces(page.entries, ({ id, value }) => remove(id, value));
    return page.more;
  }
  let room = MAX_PURGED_BYTES;
  let count = 0;
  for (const record of page.entries) {
    if (room < 0 || count >= MAX_RECORDS) return true;
    const keys = keysOf(record);
    for (const key of keys) {
      if (room < 0) return true;
      // Without packs, the sizes of the values decide how far a log entry gets.
      const header = isPack(record) ? headerToRemove(records, context, key) : records.get(keySpace, key);
      if (header !== undefined) remove(key, header);
      room -= header === undefined ? 0 : key.length + header.length;
      if (endsPiece(++count)) yield;
    }
    if (keys.length > 0) records.delete(index.space, record.id);
  }
  return page.more;
}

/** `step` answers 1 while something is left. */
function* purge(records: RecordWriter, _args: Args, context: ShardContext): Work {
  const { shard, loaded } = context;
  const [page, ...lines] = loaded;
  if (page === undefined) return 0;
  const ownership = shard.ownership!;
  const more = yield* purgeKeys(records, context, page);
  const purgedLines = linesOfSlice(shard, lines);
  for (const id of purgedLines) yield* WaitQueue.named(records, id).replace(records, []);
  if (more || (purgedLines.length > 0 && lines.some(({ more }) => more))) return 1;
  ownership.index?.noteGone(records, ownership.slice);
  ownership.phase = "idle";
  return 0;
}

export const sliceCommands: readonly CommandSpec[] = [
  exportKeys,
  exportElements,
  exportReplies,
  measureReplies,
  writeCommand({
    ...STEP,
    id: 607,
    name: ".range-import",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: -5,
    run: importParcels,
  }),
  writeCommand({
    ...STEP,
    id: 608,
    name: ".range-purge",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: 2,
    ranges: rangesOfPurge,
    run: purge,
  }),
];
