/**
 * Exports and imports the records of a frozen slice: key headers, collection elements, and the wait queues of
 * blocking pops. An export returns null once the slice is released.
 */
import { binaryBytes, ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { readList, writeList } from "../../../core/encoding/fields.ts";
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
import { writeRecord } from "../../engine/keys/backup-pieces.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import {
  copyOf,
  elementSpace,
  type Header,
  isCollection,
  withCollectionId,
} from "../../engine/keys/header.ts";
import { headerToRemove, purgeKey, storeKeyQuietly } from "../../engine/keys/keys.ts";
import { isPack, keysOf } from "../../engine/keys/slot-index.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { heldSentence, WHOLE_SHARD } from "../../engine/transactions/holds.ts";
import { endsPiece, inPieces, PIECE, type Work } from "../../engine/work.ts";
import { begin, during, numberArg, READ, spanArg, STEP } from "./define.ts";
import { refuseWhileAhead } from "./leaps.ts";
import { headersOf, linesOfSlice, orderedSpace, pageBytes, rangesOfLines } from "./order.ts";

type Entries = LoadedRange["entries"];

const MAX_RECORDS = 8 * PIECE;
const MAX_PURGED_BYTES = 8 * 1024 * 1024;

/** The kinds of part. A part's owner is nothing, the collection's key, or the wait queue's id. */
const PART = { headers: 0, elements: 1, places: 2, deliveries: 3 } as const;

/** (kind u8 | owner | count varint | (id | value) × count) to its end, each with its length. */
class Parcel {
  readonly #writer = new ByteWriter(1024);
  #room: number;

  constructor(bytes: number) {
    this.#room = bytes;
  }

  /**
   * Adds as many entries as fit, at least one in an empty parcel. Returns them, and the id to resume from if
   * some are left.
   */
  add(kind: number, owner: string, { entries, more }: LoadedRange): [taken: Entries, next: string | null] {
    const writer = this.#writer;
    const left = entries.findIndex(({ id, value }, i) => {
      this.#room -= id.length + value.length;
      return this.#room < 0 && i + writer.length > 0;
    });
    const taken = left < 0 ? entries : entries.slice(0, left);
    writer.u8(kind);
    writer.binary(owner);
    writeList(writer, taken, writeRecord);
    return [taken, entries[left]?.id ?? (more ? `${taken.at(-1)!.id}\0` : null)];
  }

  finish(): Uint8Array {
    return this.#writer.finish();
  }
}

interface Part {
  readonly kind: number;
  readonly owner: string;
  readonly entries: Entries;
}

/** Throws `CodecError`. */
function unpack(parcels: Args): readonly Part[] {
  const parts: Part[] = [];
  for (const reader of parcels.map((parcel) => new ByteReader(parcel)))
    while (reader.remaining > 0)
      parts.push({
        kind: reader.u8(),
        owner: reader.binary(),
        entries: readList(reader, () => ({ id: reader.binary(), value: copyOf(reader.bytes()) })),
      });
  return parts;
}

function refuseHeld({ shard: { transactions, ownership } }: ShardContext): Failure | null {
  for (const { claim } of transactions.prepared.values()) {
    const held = [...claim.reads, ...claim.writes].find(
      (key) => claim === WHOLE_SHARD || ownership!.isInTransit(key),
    );
    if (held !== undefined) return failureReply("contended", heldSentence(held));
  }
  return null;
}

/** A flush that is prepared here may have ended at the source, and must not remove what was written since. */
function refuseBeforeFlush({ shard, clusterVersion }: ShardContext): Failure | null {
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
    if (headers.includes(undefined)) return NOTHING_TO_LOAD;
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

/** `step from to parcel [parcel ...]` */
function* importParcels(records: RecordWriter, args: Args, context: ShardContext): Work {
  const parts = unlessMalformed("a parcel of records", () => unpack(args.slice(3)));
  if (parts instanceof Failure) return parts;
  const refusal = refuseWhileAhead(context) ?? refuseBeforeFlush(context);
  if (refusal !== null) return refusal;
  const begun = begin(context, args);
  if (begun !== null) {
    begun.owned ??= [];
    begun.slice = spanArg(args, 1);
    begun.phase = "receiving";
  }
  if (during(context, args, "receiving") === null) return null;
  const { bound } = context.shard;
  const before = bound?.size?.bytes ?? 0;
  for (const part of parts) yield* importPart(records, part, context);
  if (bound?.size) bound.loans?.noteCopy(numberArg(args, 0), bound.size.bytes - before);
  return OK;
}

function importPart(
  records: RecordWriter,
  { kind, owner, entries }: Part,
  context: ShardContext,
): Work<void> {
  const { shard } = context;
  if (kind === PART.places) return WaitQueue.named(records, owner).replace(records, entries);
  if (kind === PART.deliveries) return new Deliveries(records, context).import(entries);
  if (kind === PART.elements) {
    const space = elementSpace(records.get(shard.keySpace, owner)!);
    return inPieces(entries, ({ id, value }) => records.put(space, id, value));
  }
  return inPieces(entries, ({ id, value }) => {
    if (records.firstByte(shard.keySpace, id) >= 0) return;
    const header = isCollection(value) ? withCollectionId(value, ++shard.version) : value;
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
