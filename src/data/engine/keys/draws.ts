/** Random elements of a hash or a set, as HRANDFIELD, SRANDMEMBER and SPOP draw them. */
import { binaryBytes } from "../../../core/bytes.ts";
import type { LoadedRange, RecordReader, RangeRequest } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { keyArg, optionName, signedCountArg } from "../arguments/arguments.ts";
import { LONG_MAX, parseInteger } from "../arguments/numbers.ts";
import type { Args } from "../contract.ts";
import { COUNT_TOO_LARGE, OUT_OF_RANGE, SYNTAX_ERROR } from "../failures.ts";
import type { ShardContext } from "../state/shard-state.ts";
import { expectReply, mapped, type Work } from "../work.ts";
import {
  findCollection,
  findElement,
  isCutShort,
  type LiveFilter,
  loadedElements,
  maxElements,
  NOTHING_TO_LOAD,
} from "./elements.ts";
import { elementSpace, fieldCount, type Header, isPacked } from "../records/header.ts";
import {
  chooseDistinct,
  chooseFromSample,
  chooseOne,
  repliesOfChosen,
  sampleOf,
  sampleRange,
  shuffled,
  windowRanges,
} from "./sampling.ts";

export interface Draw {
  /** Null: one element, not in an array. Negative: elements may repeat. */
  readonly count: number | null;
  readonly withValues: boolean;
}

/** `key [count [option]]`, where the option asks for values too. */
export function parseDraw(args: Args, option?: string): Draw | Failure {
  if (args.length === 1) return { count: null, withValues: false };
  if (args.length > 2 && option === undefined) return SYNTAX_ERROR;
  const count = signedCountArg(args[1]!);
  if (count instanceof Failure) return count;
  if (args.length === 2) return { count, withValues: false };
  if (args.length > 3 || optionName(args[2]!) !== option) return SYNTAX_ERROR;
  // The reply has twice as many elements.
  const exact = parseInteger(args[1]!)!;
  const most = LONG_MAX / 2n;
  return exact > most || exact < -most ? OUT_OF_RANGE : { count, withValues: true };
}

/** For a type whose elements expire one by one. */
export interface Expiring {
  /** How many elements have expired and are still stored. */
  countDue(records: RecordReader, context: ShardContext, header: Header): number;
  readonly live: LiveFilter;
}

/** Log entries from before version 5 draw from a window. The limits came into force with the same version. */
const drawsByRank = (context: ShardContext): boolean => context.meter.inForce;

/** The elements that `loadSample` loaded. Null if they are so large that too few could be loaded at once. */
export function loadedSample(
  context: ShardContext,
  header: Header,
  count: number | null,
): LoadedRange["entries"] | null {
  if (isPacked(header)) return loadedElements(header, { from: "", limit: Infinity }, undefined)!.entries;
  const sample = sampleOf(context.loaded);
  const isTooFew = sample.length < Math.min(fieldCount(header), Math.abs(count ?? 1));
  return drawsByRank(context) && isCutShort(context) && isTooFew ? null : sample;
}

/** `ranges` of a draw from the collection under the first key. */
export function loadSample(
  records: RecordReader,
  args: Args,
  context: ShardContext,
  type: number,
  draw: Pick<Draw, "count"> | Failure,
  expiring?: Expiring,
): readonly RangeRequest[] {
  const header = findCollection(records, context, keyArg(args, 0), type);
  if (draw instanceof Failure || header === undefined || header instanceof Failure) return NOTHING_TO_LOAD;
  const size = fieldCount(header);
  const wanted = Math.min(size, Math.max(draw.count ?? 1, 1));
  if (draw.count === 0 || wanted > maxElements() || isPacked(header)) return NOTHING_TO_LOAD;
  const random = (): number => context.random();
  if (!drawsByRank(context)) return windowRanges(elementSpace(header), size, wanted, random);
  // So many more that enough are left without those that have expired.
  const distinct = Math.abs(draw.count ?? 1) + (expiring?.countDue(records, context, header) ?? 0);
  return [sampleRange(elementSpace(header), size, Math.min(distinct, maxElements()), random)];
}

/**
 * Draws from what `loadSample` loaded. With values the reply is an array of pairs, which RESP2 shows flat.
 */
export function* drawn(
  records: RecordReader,
  args: Args,
  context: ShardContext,
  type: number,
  draw: Draw | Failure,
  expiring?: Expiring,
): Work {
  if (draw instanceof Failure) return draw;
  const header = findCollection(records, context, keyArg(args, 0), type);
  if (header instanceof Failure) return header;
  const { count, withValues } = draw;
  if (header === undefined || count === 0) return count === null ? null : [];

  const loaded = loadedSample(context, header, count);
  if (loaded === null) return COUNT_TOO_LARGE;
  const sample = expiring === undefined ? loaded : yield* expiring.live(records, context, header, loaded);
  const random = (): number => context.random();
  if (count === null) {
    const chosen = chooseOne(sample, random);
    return chosen === undefined ? null : binaryBytes(chosen.id);
  }
  const size = fieldCount(header) - (expiring?.countDue(records, context, header) ?? 0);
  if (Math.min(Math.abs(count), count > 0 ? size : Infinity) > maxElements()) return COUNT_TOO_LARGE;
  const isByRank = drawsByRank(context) && loaded.length < fieldCount(header);
  const entries =
    isByRank && withValues
      ? yield* mapped(sample, ({ id }) => ({ id, value: valueOf(records, header, id) }))
      : sample;
  const chosen =
    count < 0
      ? yield* chooseFromSample(entries, isByRank ? size : entries.length, -count, random)
      : isByRank
        ? shuffled(entries, count, random)
        : chooseDistinct(entries, count, random);
  return yield* repliesOfChosen(
    chosen,
    ({ id, value }) => id.length + (withValues ? value.length : 0),
    ({ id, value }): Reply => (withValues ? [binaryBytes(id), value] : binaryBytes(id)),
  );
}

/** Refuses the command as soon as the values would make its reply too large. */
function valueOf(records: RecordReader, header: Header, id: string): Uint8Array {
  const value = findElement(records, header, id)!;
  expectReply(value.length);
  return value;
}
