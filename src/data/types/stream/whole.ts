/**
 * Converts a stream and its groups to and from one value, for DUMP and RESTORE. Both functions may `refuse`,
 * but only before they change anything.
 */
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { type Header, newCollectionHeader } from "../../engine/records/header.ts";
import { findKeyToReplace, storeKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { endsPiece, inPieces, type Work } from "../../engine/work.ts";
import type { GroupValue, StreamValue } from "../value.ts";
import { Group } from "./group.ts";
import { decodeId } from "./ids.ts";
import { collect, STREAM, Stream, Streams } from "./stream.ts";

export function* wholeStream(
  records: RecordReader,
  context: ShardContext,
  header: Header,
): Work<StreamValue> {
  const stream = Stream.open(new Streams(records, context), header);
  const entries = yield* collect(stream.entries, {}, (at) => ({
    id: decodeId(at.key()),
    fields: stream.fieldsOf(at.value()),
  }));
  const groups: GroupValue[] = [];
  for (const group of yield* collect(stream.groups, {}, (at) => new Group(stream, at.key(), at.value()))) {
    const consumers: GroupValue["consumers"][number][] = [];
    for (const consumer of yield* group.listConsumers())
      consumers.push({ ...consumer, pending: yield* group.deliveries({}, consumer) });
    const owned = consumers.reduce((sum, { pending }) => sum + pending.length, 0);
    const released = owned < group.pending.size ? yield* group.idleDeliveries(-1) : [];
    groups.push({
      name: group.name,
      lastId: group.lastId,
      entriesRead: group.entriesRead,
      consumers,
      released,
    });
  }
  const { lastId, maxDeletedId, entriesAdded } = stream;
  return { type: "stream", entries, lastId, maxDeletedId, entriesAdded, groups };
}

export function* replaceByStream(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  value: StreamValue,
): Work<null> {
  const stream = Stream.open(new Streams(records, context), undefined);
  yield* inPieces(value.entries, ({ id, fields }) => stream.append(id, fields));
  stream.lastId = value.lastId;
  stream.maxDeletedId = value.maxDeletedId;
  stream.entriesAdded = value.entriesAdded;
  stream.storeSummary();
  let steps = 0;
  for (const given of value.groups) {
    const group = new Group(stream, given.name);
    group.lastId = given.lastId;
    group.entriesRead = value.lacksCounters === true ? stream.addedUpTo(given.lastId) : given.entriesRead;
    group.store();
    for (const { name, seenAt, activeAt, pending } of given.consumers) {
      const consumer = group.putConsumer(name, seenAt, activeAt);
      for (const { id, time, count } of pending) {
        group.deliver(id, consumer, time, count);
        if (endsPiece(++steps)) yield;
      }
      if (endsPiece(++steps)) yield;
    }
    yield* inPieces(given.released, ({ id, count }) => group.release(id, count));
    if (endsPiece(++steps)) yield;
  }
  yield* stream.draft.writeInPieces(records);
  const old = findKeyToReplace(records, context, key);
  storeKey(records, context, key, old, newCollectionHeader(STREAM, context.version, stream.draft.size));
  return null;
}
