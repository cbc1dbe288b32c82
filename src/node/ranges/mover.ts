/**
 * One step of a keyspace's layout: a slice of a move, or a flush (src/data/shard/ranges/SPEC.md). Safe at any
 * time, also beside another mover.
 */
import { binaryString } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import { Failure } from "../../core/reply.ts";
import { indexOf } from "../../core/seen.ts";
import type { Args } from "../../data/engine/contract.ts";
import { EMPTY } from "../../data/engine/keys.ts";
import { NO_KEYS } from "../../data/engine/ownership.ts";
import type { ExportedElements, ExportedKeys } from "../../data/shard/ranges/transfer.ts";
import type { Move } from "../../core/placement/layout.ts";
import { isEmpty, type Span, unitOf } from "../../core/placement/spans.ts";
import type { RangedKeyspace } from "../catalog/ranges.ts";
import { ask, change, type BackgroundTask, askUntilAnswered, sleep } from "./background-task.ts";
import { lastKeys } from "./measure.ts";

const SLICE = { bytes: 1024 * 1024, records: 4000, collections: 128 } as const;
/** Each is loaded with at least one record, which may be large. */
const COLLECTIONS_AT_A_TIME = 32;
const RETRY_MS = 100;

interface SliceTransfer {
  readonly step: number;
  readonly source: GroupId;
  readonly target: GroupId;
  /** The size limit of a slice, and of one export. */
  readonly bytes: number;
}

/** Ends early on a failure or if another mover is ahead; the caller then rereads the layout. */
export function* takeStep({ name, groups, limits, layout }: RangedKeyspace): BackgroundTask {
  const { step, move, flushes } = layout;
  const present = { name, group: groups[0]!, step };
  if (flushes[0] === step) for (const group of groups) yield* askUntilAnswered(group, ".range-flush", step);
  else if (move!.switched) {
    for (let left = 1; left > 0;)
      [left] = yield* askUntilAnswered<number>(groups[move!.source]!, ".range-purge", step);
  } else {
    const bytes = Math.min(SLICE.bytes, Math.ceil(limits.maxRangeBytes! / 8));
    const transfer = { step, source: groups[move!.source]!, target: groups[move!.target]!, bytes };
    const slice = yield* freeze(transfer, move!);
    if (slice === null) return yield* sleep(RETRY_MS);
    if (!isEmpty(slice)) {
      yield* copy(transfer, slice);
      const index = yield* handOver(transfer);
      if (index === null) return yield* sleep(RETRY_MS);
      return yield* change({ type: "range-switched", ...present, reached: slice.from, index });
    }
  }
  return yield* change({ type: "range-stepped", ...present });
}

function* freeze(transfer: SliceTransfer, { from, reached }: Move): BackgroundTask<Span | null> {
  const [expected] = yield* ask(transfer.target, ".range-expect");
  if (expected instanceof Failure && expected.code !== "disk-full") return null;
  const wanted = expected instanceof Failure ? NO_KEYS : yield* lastSlice(transfer, { from, to: reached });
  const [frozen] = yield* askUntilAnswered<Args | null>(
    transfer.source,
    ".range-freeze",
    transfer.step,
    wanted.from,
    wanted.to,
  );
  return frozen && { from: binaryString(frozen[0]!), to: binaryString(frozen[1]!) };
}

/** Ends before the key that would make it too large, so that nobody else waits for a large collection. */
function* lastSlice({ source, bytes }: SliceTransfer, span: Span): BackgroundTask<Span> {
  const { keys, more } = yield* lastKeys(source, span);
  const room: Record<keyof typeof SLICE, number> = {
    bytes,
    records: SLICE.records,
    collections: SLICE.collections,
  };
  const beyond = keys.findIndex((key, i) => {
    room.bytes -= key.bytes;
    room.records -= key.records;
    if (key.records > 0) room.collections--;
    return i > 0 && Math.min(room.bytes, room.records, room.collections) < 0;
  });
  if (beyond < 0 && !more) return span;
  return { from: unitOf(keys.at(beyond < 0 ? -1 : beyond - 1)!.key), to: span.to };
}

/**
 * Afterwards the target has all of it: an export is refused only after another mover has copied everything.
 */
function* copy({ step, source, target, bytes }: SliceTransfer, slice: Span): BackgroundTask {
  const store = (...parcels: Args): BackgroundTask<unknown> =>
    askUntilAnswered(target, ".range-import", step, slice.from, slice.to, ...parcels);
  for (let from: Uint8Array | null = EMPTY; from !== null;) {
    const page: ExportedKeys | null = (yield* askUntilAnswered<ExportedKeys | null>(
      source,
      ".range-keys",
      step,
      bytes,
      from,
    ))[0];
    if (page === null) return;
    yield* store(...page[0]);
    from = page[1];
    const open: Args[] = page[2].map((key) => [key, EMPTY]);
    while (open.length > 0) {
      const asked = open.splice(0, COLLECTIONS_AT_A_TIME);
      const [elements] = yield* askUntilAnswered<ExportedElements | null>(
        source,
        ".range-elements",
        step,
        bytes,
        ...asked.flat(),
      );
      if (elements === null) return;
      yield* store(elements[0]);
      for (const [i, next] of elements[1].entries()) if (next !== null) open.push([asked[i]![0]!, next]);
    }
  }
}

/** Returns the log index from which the target serves the slice. */
function* handOver({ step, source, target }: SliceTransfer): BackgroundTask<number | null> {
  const [released] = yield* askUntilAnswered<readonly number[] | null>(source, ".range-release", step);
  if (released === null) return null;
  const [, seen] = yield* askUntilAnswered(target, ".range-adopt", step, source, ...released);
  return indexOf(seen!);
}
