/**
 * `.xadd-after`, the append of a writer that also follows its stream. One round trip tells the writer all
 * that precedes its entry, and other followers get the entry in a watch event, without a read.
 */
import { encodeLatest, encodePair, linkedFields } from "../../../api/types/stream/linked.ts";
import { binaryString } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import type { Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { isHeldBack } from "./old-data/held-calls.ts";
import { failureOrNull } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { firstTwoKeys, writeCommand } from "../../engine/define.ts";
import { storedFailure } from "../../engine/failures.ts";
import { findKeyToReplace, storeString } from "../../engine/keys/keys.ts";
import { failureOf, orFailure, refuse } from "../../engine/refusal.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import type { Work } from "../../engine/work.ts";
import { CAUSE } from "./causes.ts";
import { decodeId, firstIdAt, type Id, idArg, idReply, LAST_ID } from "./ids.ts";
import { collect, countBefore, type Stream, Streams } from "./stream.ts";

/** A writer that has missed more than this must read the stream first. */
const MAX_MISSED_ENTRIES = 1000;
const MAX_MISSED_BYTES = 8 * 1024 * 1024;
/** Watch events carry values of up to 64 KiB. */
const MAX_LATEST_BYTES = 60 * 1024;

const refuseWriter = (why: string): never => refuse(storedFailure("conflict", why));

function parse([key, latest, after, ...values]: Args): Id {
  if (values.length > 2) refuse("At most two entries can be appended");
  if (binaryString(key!) === binaryString(latest!)) refuse("The two keys must differ");
  return idArg(after!);
}

function* missedAfter(stream: Stream, after: Id): Work<Reply[]> {
  const { entries } = stream;
  if (after === 0n ? stream.entriesAdded !== entries.size : !stream.has(after))
    refuseWriter("The stream does not reach back to the writer's last entry.");
  if (after === stream.lastId) return [];
  const tooFar = "The writer is too far behind the end of the stream.";
  if (entries.size - countBefore(entries, after + 1n) > MAX_MISSED_ENTRIES) refuseWriter(tooFar);
  let bytes = 0;
  return yield* collect(entries, { start: after + 1n }, (at) => {
    if (bytes > MAX_MISSED_BYTES) refuseWriter(tooFar);
    const value = at.value();
    bytes += value.length;
    return stream.entryReply(decodeId(at.key()), value);
  });
}

/** Returns the ids of the new entry and of its predecessor. */
function link(stream: Stream, value: Uint8Array): [id: Uint8Array, previous: Uint8Array] {
  if (stream.lastId === LAST_ID) refuse("The stream has exhausted the last possible ID");
  const now = firstIdAt(stream.command.context.time);
  const previous = idReply(stream.lastId);
  stream.append(now > stream.lastId ? now : stream.lastId + 1n, linkedFields(previous, value));
  return [idReply(stream.lastId), previous];
}

function* addAfter(records: RecordWriter, args: Args, context: ShardContext): Work {
  try {
    const after = parse(args);
    const streams = new Streams(records, context);
    const stream = streams.open(args[0]!);
    const [value, second] = [args[3]!, args[4]];
    if (second !== undefined && after !== stream.lastId) refuseWriter("The stream has another last entry.");
    if (isHeldBack(stream, value)) refuseWriter("Another writer holds the stream for a moment.");
    const missed = yield* missedAfter(stream, after);
    const [id, previous] = link(stream, value);
    const secondIds = second && link(stream, second);
    stream.cause = CAUSE.add;
    yield* streams.save(records);
    const fits =
      value.length + (second?.length ?? 0) <= Math.min(MAX_LATEST_BYTES, context.maxValueBytes - 128);
    const latest = binaryString(args[1]!);
    const old = findKeyToReplace(records, context, latest);
    const first = encodeLatest(id, previous, fits ? value : null);
    const copy = secondIds && fits ? encodePair(first, encodeLatest(...secondIds, second)) : first;
    storeString(records, context, latest, old, copy, 0);
    return secondIds ? [id, previous, missed, secondIds[0]] : [id, previous, missed];
  } catch (error) {
    return failureOf(error);
  }
}

const APPEND = {
  cost: { work: "linear", written: "arguments", reply: "values" },
  forClients: true,
  keys: firstTwoKeys,
  keyFlags: ["RW access update", "OW update"],
  cannotMerge: because("the entries of a stream need one order"),
  validate: (args: Args) => failureOrNull(orFailure(() => parse(args))),
  run: addAfter,
} as const;

export const linkingCommands: readonly CommandSpec[] = [
  /**
   * `key latest after value` appends an entry that names its predecessor, and stores a copy in the string
   * `latest`. Answers its id, that of its predecessor, and the entries between `after` and it. Refused as a
   * `conflict` unless the stream has the entry `after`, or, for `0-0`, all entries that it ever had.
   */
  writeCommand({
    ...APPEND,
    id: 392,
    name: ".xadd-after",
    arity: 5,
    peerVersion: SINCE.appendAfter,
    guard: true,
  }),
  /**
   * `key latest after value [second]` is no guard, so the appends of many streams can share a transaction. With
   * `second` it appends both, provided that `after` is the last entry, and answers the second id too.
   */
  writeCommand({ ...APPEND, id: 394, name: ".xadd-linked", arity: -5, peerVersion: SINCE.linkedAppends }),
  /**
   * `key` does nothing. A full shard takes a transaction that begins with it and writes replicated objects,
   * which have to append before they can shrink, or served ones and their hints.
   */
  writeCommand({
    id: 393,
    name: ".making-room",
    arity: 2,
    cost: { work: "constant", written: "nothing", reply: "small" },
    peerVersion: SINCE.makingRoom,
    forClients: true,
    keyFlags: ["RW"],
    cannotMerge: because("replicated objects need a log"),
    run: () => 0,
  }),
];
