/** HRANDFIELD. */
import { binaryBytes } from "../../../core/bytes.ts";
import type { RangeRequest, RecordReader } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { failureOrNull, optionName, signedCountArg } from "../../engine/arguments.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand } from "../../engine/define.ts";
import { MAX_ELEMENTS, NOTHING_TO_LOAD } from "../../engine/elements.ts";
import { COUNT_TOO_LARGE, OUT_OF_RANGE, SYNTAX_ERROR } from "../../engine/failures.ts";
import { elementCount, elementSpace } from "../../engine/header.ts";
import { LONG_MAX, parseInteger } from "../../engine/numbers.ts";
import {
  chooseDistinct,
  chooseOne,
  chooseRepeatedly,
  repliesOfChosen,
  sampleOf,
  sampleRanges,
} from "../../engine/sampling.ts";
import type { ShardContext } from "../../engine/shard-state.ts";
import type { Work } from "../../engine/work.ts";
import { findHash } from "./hashes.ts";

interface Options {
  /** Null: one field, not in an array. Negative: fields may repeat. */
  readonly count: number | null;
  readonly withValues: boolean;
}

export function parseDraw(args: Args, option = "withvalues"): Options | Failure {
  if (args.length === 1) return { count: null, withValues: false };
  const count = signedCountArg(args[1]!);
  if (count instanceof Failure) return count;
  if (args.length === 2) return { count, withValues: false };
  if (args.length > 3 || optionName(args[2]!) !== option) return SYNTAX_ERROR;
  // The reply has twice as many elements.
  const exact = parseInteger(args[1]!)!;
  const most = LONG_MAX / 2n;
  return exact > most || exact < -most ? OUT_OF_RANGE : { count, withValues: true };
}

function ranges(records: RecordReader, args: Args, context: ShardContext): readonly RangeRequest[] {
  const options = parseDraw(args);
  const hash = findHash(records, args, context);
  if (options instanceof Failure || hash === undefined || hash instanceof Failure) return NOTHING_TO_LOAD;
  const size = elementCount(hash);
  const wanted = Math.min(size, Math.max(options.count ?? 1, 1));
  if (options.count === 0 || wanted > MAX_ELEMENTS) return NOTHING_TO_LOAD;
  return sampleRanges(elementSpace(hash), size, wanted, () => context.random());
}

/** With values: an array of [field, value] pairs, which RESP2 shows flat. */
function* hrandfield(records: RecordReader, args: Args, context: ShardContext): Work {
  const options = parseDraw(args);
  if (options instanceof Failure) return options;
  const hash = findHash(records, args, context);
  if (hash instanceof Failure) return hash;
  const { count, withValues } = options;
  if (hash === undefined || count === 0) return count === null ? null : [];

  const sample = sampleOf(context.loaded);
  const random = (): number => context.random();
  if (count === null) {
    const chosen = chooseOne(sample, random);
    return chosen === undefined ? null : binaryBytes(chosen.id);
  }
  if (Math.min(Math.abs(count), count > 0 ? elementCount(hash) : Infinity) > MAX_ELEMENTS)
    return COUNT_TOO_LARGE;
  const chosen =
    count > 0 ? chooseDistinct(sample, count, random) : yield* chooseRepeatedly(sample, -count, random);
  return yield* repliesOfChosen(
    chosen,
    ({ id, value }) => id.length + (withValues ? value.length : 0),
    ({ id, value }): Reply => (withValues ? [binaryBytes(id), value] : binaryBytes(id)),
  );
}

export const randomFieldCommands: readonly CommandSpec[] = [
  readCommand({
    id: 142,
    name: "hrandfield",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key [count [WITHVALUES]]",
    doc: ["hash", "6.2.0", "Draws fields at random"],
    arity: -2,
    pairs: true,
    validate: (args) => failureOrNull(parseDraw(args)),
    ranges,
    run: hrandfield,
  }),
];
