/** One step of SCAN, and RANDOMKEY, on one shard. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { LoadedRecord, RangeRequest, RecordReader } from "../../core/records.ts";
import { Failure } from "../../core/reply.ts";
import { failureOrNull, keyArg } from "../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { noKeys, readCommand } from "../engine/define.ts";
import { NOTHING_TO_LOAD } from "../engine/keys/elements.ts";
import { endOfKey, typeName } from "../engine/records/header.ts";
import {
  chooseOne,
  MAX_RANKED_KEYS,
  sampleOf,
  sampleRange,
  SMALL,
  windowRanges,
} from "../engine/keys/sampling.ts";
import { isLeftOver, matcher, matching, parseStep, stepReply, stepSize } from "../engine/keys/scan-steps.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import type { Work } from "../engine/work.ts";

/** `.scan from count pattern type`: keys in byte order; an empty type stands for all. */
function rangesOfScan(_records: RecordReader, args: Args, context: ShardContext): readonly RangeRequest[] {
  const limit = stepSize(args[1]!);
  return limit instanceof Failure
    ? NOTHING_TO_LOAD
    : [{ space: context.shard.keySpace, from: keyArg(args, 0), limit }];
}

function* scan(_records: RecordReader, args: Args, context: ShardContext): Work {
  const limit = parseStep(args[1]!, args[2]!, context.meter.inForce);
  if (limit instanceof Failure) return limit;
  const matches = matcher(args[2]!);
  const type = binaryString(args[3]!).toLowerCase();
  const found = yield* matching(
    context.loaded[0]?.entries ?? [],
    ({ id, value }) =>
      !context.isDue(endOfKey(value)) &&
      !isLeftOver(context, id) &&
      (type === "" || typeName(value) === type) &&
      matches(id),
  );
  return stepReply(
    context.loaded[0],
    found.map(({ id }) => binaryBytes(id)),
  );
}

/** Keys that RANDOMKEY draws by rank. Only if all have expired or moved does it choose from a window. */
const CANDIDATES = 4;

const drawsKeysByRank = ({ meter, shard: { keys } }: ShardContext): boolean =>
  meter.inForce && keys > SMALL && keys <= MAX_RANKED_KEYS;

function rangesOfRandomKey(
  _records: RecordReader,
  _args: Args,
  context: ShardContext,
): readonly RangeRequest[] {
  const { shard } = context;
  if (shard.keys === 0) return NOTHING_TO_LOAD;
  const random = (): number => context.random();
  if (!drawsKeysByRank(context)) return windowRanges(shard.keySpace, shard.keys, 1, random);
  return [
    sampleRange(shard.keySpace, shard.keys, CANDIDATES, random),
    ...windowRanges(shard.keySpace, shard.keys, 1, random),
  ];
}

export const scanCommands: readonly CommandSpec[] = [
  readCommand({
    id: 17,
    name: ".scan",
    cost: { work: "page", written: "nothing", reply: "values" },
    arity: 5,
    keys: noKeys,
    forClients: true,
    validate: (args) => failureOrNull(stepSize(args[1]!)),
    ranges: rangesOfScan,
    run: scan,
  }),
  readCommand({
    id: 19,
    name: ".randomkey",
    cost: { work: "page", written: "nothing", reply: "value" },
    arity: 1,
    keys: noKeys,
    ranges: rangesOfRandomKey,
    run(records, _args, context) {
      const { shard, loaded } = context;
      const isLive = ({ id, value }: LoadedRecord): boolean =>
        shard.ownership?.owns(id) !== false && !isLeftOver(context, id) && !context.isDue(endOfKey(value));
      const isByRank = drawsKeysByRank(context);
      const candidates = (isByRank ? loaded[0]!.entries : [])
        .map(({ id }) => ({ id, value: records.get(shard.keySpace, id)! }))
        .filter(isLive);
      const live =
        candidates.length > 0 ? candidates : sampleOf(loaded.slice(isByRank ? 1 : 0)).filter(isLive);
      const chosen = chooseOne(live, () => context.random());
      return chosen === undefined ? null : binaryBytes(chosen.id);
    },
  }),
];
