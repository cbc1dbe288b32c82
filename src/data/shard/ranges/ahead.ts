/** The commands that copy large collections while they still take writes (SPEC.md, "Copying ahead"). */
import { binaryBytes } from "../../../core/bytes.ts";
import type { LoadedRange, LoadedRecord, RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { unlessMalformed } from "../../engine/failures.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { elementSpace, isCollection, newElementSpace, u64 } from "../../engine/records/header.ts";
import { EMPTY } from "../../engine/keys/keys.ts";
import { END, partsOf, positionOf, type Staging, type Tracking } from "../../engine/state/ahead.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { inPieces, PIECE, type Work } from "../../engine/work.ts";
import { during, numberArg, READ, SLOT_STEP } from "./define.ts";
import { MAX_RECORDS, Parcel, PART, type Part, unpack } from "./parcel.ts";
import { countedAsCopy, refuseBeforeFlush, refuseHeld } from "./transfer.ts";

/** Of one slice. Every write of the source is compared with them. */
export const MAX_TRACKED = 64;

const AHEAD_STEP = { ...SLOT_STEP, peerVersion: SINCE.autoSplit } as const;

/** 0: the position is in the open round, and the slice is not frozen. Null: nothing is tracked in this step. */
export type PageAhead = readonly [parcel: Uint8Array, next: Uint8Array] | 0 | null;

const trackingOf = (args: Args, { shard: { ownership } }: ShardContext): Tracking | null =>
  ownership?.tracking?.step === numberArg(args, 0) ? ownership.tracking : null;

/** `step round [key ...]` closes the round. The first call of a step says which collections are tracked. */
function track(records: RecordWriter, args: Args, context: ShardContext): number {
  const { ownership, keySpace } = context.shard;
  const step = numberArg(args, 0);
  if (ownership?.bySlot === true && step > ownership.step) {
    ownership.dropAhead(records, step);
    const headers = args.slice(2, 2 + MAX_TRACKED).map((_, i) => records.get(keySpace, keyArg(args, 2 + i)));
    const spaces = headers.flatMap((header) => (header && isCollection(header) ? elementSpace(header) : []));
    if (spaces.length > 0)
      ownership.tracking ??= {
        step,
        spaces: [...new Set(spaces)],
        changes: `h${u64(context.version)}`,
        round: 1,
      };
  }
  const tracking = trackingOf(args, context);
  if (tracking?.round === numberArg(args, 1)) tracking.round++;
  return Number(tracking !== null);
}

/** A page of round 0. */
function elementsFrom(
  { spaces }: Tracking,
  nth: number,
  page: LoadedRange | undefined,
  bytes: number,
): PageAhead {
  const parcel = new Parcel(bytes);
  const id = page === undefined ? null : parcel.add(PART.elements, spaces[nth]!, page)[1];
  const next =
    id !== null ? positionOf(0, nth, id) : nth + 1 < spaces.length ? positionOf(0, nth + 1) : positionOf(1);
  return [parcel.finish(), binaryBytes(next)];
}

/** A page of a later round: the present values of elements that have changed. `after` follows its last page. */
function changesFrom(
  records: RecordReader,
  { spaces }: Tracking,
  page: LoadedRange,
  bytes: number,
  after: string,
): PageAhead {
  const found = spaces.map(() => ({ stored: [] as LoadedRecord[], removed: [] as LoadedRecord[] }));
  let next = page.more ? `${page.entries.at(-1)!.id}\0` : after;
  let room = bytes;
  for (const { id: position } of page.entries) {
    const [, nth, id] = partsOf(position);
    const space = spaces[nth]!;
    if (space === null) continue;
    const value = records.get(space, id);
    const size = 1 + id.length + (value?.length ?? 0);
    if (size > room && room < bytes) {
      next = position;
      break;
    }
    room -= size;
    found[nth]![value === undefined ? "removed" : "stored"].push({ id, value: value ?? EMPTY });
  }
  const parcel = new Parcel(Infinity);
  for (const [nth, { stored, removed }] of found.entries()) {
    if (stored.length > 0) parcel.add(PART.elements, spaces[nth]!, { entries: stored, more: false });
    if (removed.length > 0) parcel.add(PART.removals, spaces[nth]!, { entries: removed, more: false });
  }
  return [parcel.finish(), binaryBytes(next)];
}

/** `step bytes position` */
const readAhead = readCommand({
  ...READ,
  peerVersion: SINCE.autoSplit,
  id: 627,
  name: ".slot-ahead",
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: 4,
  ranges(_records, args, context) {
    const tracking = trackingOf(args, context);
    if (tracking === null) return NOTHING_TO_LOAD;
    const position = keyArg(args, 2);
    const [round, nth, from] = partsOf(position);
    const bytes = numberArg(args, 1);
    if (round > 0)
      return [
        { space: tracking.changes, from: position, to: positionOf(round + 1), limit: 2 * PIECE, bytes },
      ];
    const space = tracking.spaces[nth] ?? null;
    return space === null ? NOTHING_TO_LOAD : [{ space, from, limit: MAX_RECORDS, bytes }];
  },
  run(records, args, context): PageAhead | Failure {
    const tracking = trackingOf(args, context);
    if (tracking === null) return null;
    const [round, nth] = partsOf(keyArg(args, 2));
    const [page] = context.loaded;
    const bytes = numberArg(args, 1);
    if (round === 0) return elementsFrom(tracking, nth, page, bytes);
    if (round < tracking.round) return changesFrom(records, tracking, page!, bytes, positionOf(round + 1));
    if (during(context, args, "frozen") === null) return 0;
    return refuseHeld(context) ?? changesFrom(records, tracking, page!, bytes, END);
  },
});

function* storeParts(
  records: RecordWriter,
  { copies }: Staging,
  parts: readonly Part[],
  { shard }: ShardContext,
): Work<void> {
  for (const { kind, owner, entries } of parts) {
    if (copies.every(({ source }) => source !== owner))
      copies.push({ source: owner, id: ++shard.version, isUsed: false });
    const space = newElementSpace(copies.find(({ source }) => source === owner)!.id);
    yield* inPieces(entries, ({ id, value }) =>
      kind === PART.removals ? records.delete(space, id) : records.put(space, id, value),
    );
  }
}

/**
 * `step position next parcel` stores a page if it is the next one, and answers the position that the target has
 * reached. Null: the slice itself has begun to arrive, or the step is over.
 */
function* stage(records: RecordWriter, args: Args, context: ShardContext): Work {
  const { ownership } = context.shard;
  const step = numberArg(args, 0);
  if (ownership?.bySlot !== true || step <= ownership.step) return null;
  const parts =
    refuseBeforeFlush(context) ?? unlessMalformed("a parcel of records", () => unpack(args.slice(3)));
  if (parts instanceof Failure) return parts;
  ownership.dropAhead(records, step);
  const staging = (ownership.staging ??= { step, position: positionOf(0), copies: [] });
  if (staging.step !== step) return null;
  if (staging.position === keyArg(args, 1)) {
    yield* countedAsCopy(step, context, storeParts(records, staging, parts, context));
    staging.position = keyArg(args, 2);
  }
  return binaryBytes(staging.position);
}

export const aheadCommands: readonly CommandSpec[] = [
  writeCommand({ ...AHEAD_STEP, id: 626, name: ".slot-track", arity: -3, run: track }),
  readAhead,
  writeCommand({
    ...AHEAD_STEP,
    id: 628,
    name: ".slot-stage",
    cost: { work: "page", written: "arguments", reply: "value" },
    arity: 5,
    run: stage,
  }),
];
