/** Random elements of a hash or a set, as HRANDFIELD, SRANDMEMBER and SPOP draw them. */
import { binaryBytes } from "../../core/bytes.ts";
import type { RecordReader, RangeRequest } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { keyArg, optionName, signedCountArg } from "./arguments.ts";
import type { Args } from "./contract.ts";
import { findCollection, MAX_ELEMENTS, NOTHING_TO_LOAD } from "./elements.ts";
import { COUNT_TOO_LARGE, OUT_OF_RANGE, SYNTAX_ERROR } from "./failures.ts";
import { elementCount, elementSpace } from "./header.ts";
import { LONG_MAX, parseInteger } from "./numbers.ts";
import {
  chooseDistinct,
  chooseOne,
  chooseRepeatedly,
  repliesOfChosen,
  sampleOf,
  sampleRanges,
} from "./sampling.ts";
import type { ShardContext } from "./shard-state.ts";
import type { Work } from "./work.ts";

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

/** `ranges` of a draw from the collection under the first key. */
export function loadSample(
  records: RecordReader,
  args: Args,
  context: ShardContext,
  type: number,
  draw: Pick<Draw, "count"> | Failure,
): readonly RangeRequest[] {
  const header = findCollection(records, context, keyArg(args, 0), type);
  if (draw instanceof Failure || header === undefined || header instanceof Failure) return NOTHING_TO_LOAD;
  const size = elementCount(header);
  const wanted = Math.min(size, Math.max(draw.count ?? 1, 1));
  if (draw.count === 0 || wanted > MAX_ELEMENTS) return NOTHING_TO_LOAD;
  return sampleRanges(elementSpace(header), size, wanted, () => context.random());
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
): Work {
  if (draw instanceof Failure) return draw;
  const header = findCollection(records, context, keyArg(args, 0), type);
  if (header instanceof Failure) return header;
  const { count, withValues } = draw;
  if (header === undefined || count === 0) return count === null ? null : [];

  const sample = sampleOf(context.loaded);
  const random = (): number => context.random();
  if (count === null) {
    const chosen = chooseOne(sample, random);
    return chosen === undefined ? null : binaryBytes(chosen.id);
  }
  if (Math.min(Math.abs(count), count > 0 ? elementCount(header) : Infinity) > MAX_ELEMENTS)
    return COUNT_TOO_LARGE;
  const chosen =
    count > 0 ? chooseDistinct(sample, count, random) : yield* chooseRepeatedly(sample, -count, random);
  return yield* repliesOfChosen(
    chosen,
    ({ id, value }) => id.length + (withValues ? value.length : 0),
    ({ id, value }): Reply => (withValues ? [binaryBytes(id), value] : binaryBytes(id)),
  );
}
