/** The commands that a shard needs, beyond those of any move, when its keys move by slot (SPEC.md). */
import { binaryBytes } from "../../../core/bytes.ts";
import { isEmpty } from "../../../core/placement/spans.ts";
import { Failure, OK } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { endOfKey, indexedTypeNamed, indexSpaceOf, typeName } from "../../engine/records/header.ts";
import { isLeftOver, matcher, matching, parseStep, stepSize } from "../../engine/keys/scan-steps.ts";
import { Ownership } from "../../engine/state/ownership.ts";
import type { Work } from "../../engine/work.ts";
import { countKeys, rangesOfCount } from "../shard-commands.ts";
import { aheadCommands } from "./ahead.ts";
import { numberArg, READ, SLOT_STEP, spanArg } from "./define.ts";
import { indexCommands } from "./indexing.ts";

const SLOT_READ = { ...READ, peerVersion: SINCE.resharding } as const;

/** `owned`: the starts and ends of its spans of slots in turn; null if it still has those it began with. */
export type SlotPage = readonly [next: Uint8Array | null, keys: Args, owned: Args | null];

/** `from count pattern type` is `.scan` for the keys that the shard owns, and says which slots those are. */
const scan = readCommand({
  ...SLOT_READ,
  id: 616,
  name: ".slot-scan",
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: 5,
  ranges(_records, args, { shard }) {
    const limit = stepSize(args[1]!);
    if (limit instanceof Failure) return NOTHING_TO_LOAD;
    const indexed = indexedTypeNamed(keyArg(args, 3));
    const space = indexed === undefined ? shard.keySpace : indexSpaceOf(indexed, shard.epoch);
    return [{ space, from: keyArg(args, 0), limit }];
  },
  *run(records, args, context): Work<SlotPage | Failure> {
    const limit = parseStep(args[1]!, args[2]!);
    if (limit instanceof Failure) return limit;
    const { keySpace, ownership } = context.shard;
    const { entries, more } = context.loaded[0]!;
    const matches = matcher(args[2]!);
    const type = keyArg(args, 3);
    const isIndexed = indexedTypeNamed(type) !== undefined;
    const found = yield* matching(entries, ({ id, value }) => {
      if (ownership?.owns(id) === false || isLeftOver(context, id)) return false;
      const header = isIndexed ? records.get(keySpace, id)! : value;
      return !context.isDue(endOfKey(header)) && (type === "" || typeName(header) === type) && matches(id);
    });
    return [
      more ? binaryBytes(`${entries.at(-1)!.id}\0`) : null,
      found.map(({ id }) => binaryBytes(id)),
      ownership?.owned?.flatMap(({ from, to }) => [binaryBytes(from), binaryBytes(to)]) ?? null,
    ];
  },
});

/** `unmixedUpTo`: up to this revision the shard had no slots but its first ones. */
export type Advanced = readonly [revision: number, step: number, unmixedUpTo: number];

export const slotCommands: readonly CommandSpec[] = [
  /**
   * `from to`: the slots that the shard has had so far; only the first call counts. Like `.range-expect`, it
   * shows that the shard takes writes.
   */
  writeCommand({
    ...SLOT_STEP,
    id: 613,
    name: ".slot-order",
    arity: 3,
    frees: false,
    run(_records, args, { shard }) {
      const ownership = (shard.ownership ??= new Ownership());
      if (ownership.bySlot) return OK;
      ownership.bySlot = true;
      ownership.unmixedUpTo = shard.version;
      ownership.owned = [spanArg(args, 0)].filter((span) => !isEmpty(span));
      return OK;
    },
  }),
  ...indexCommands,
  ...aheadCommands,
  scan,
  /** Answers `.dbsize` and the shard's last step, by which a node can tell that it has asked all shards. */
  readCommand({
    ...SLOT_READ,
    id: 617,
    name: ".range-count",
    cost: { work: "constant", written: "nothing", reply: "small" },
    arity: 1,
    ranges: rangesOfCount,
    run: (records, args, context) => [countKeys(records, args, context), context.shard.ownership?.step ?? 0],
  }),
  /**
   * `revision`: the shard's later changes are beyond it. The command takes no number of its own.
   */
  writeCommand({
    ...SLOT_STEP,
    id: 618,
    name: ".slot-advance",
    arity: 2,
    run(_records, args, { shard }): Advanced {
      shard.version = Math.max(shard.version - 1, numberArg(args, 0));
      const { version, ownership } = shard;
      return [version, ownership?.step ?? 0, ownership?.bySlot === true ? ownership.unmixedUpTo : version];
    },
  }),
  /** Notes that watching this home alone would miss changes, and answers its revision. */
  writeCommand({
    ...SLOT_STEP,
    id: 619,
    name: ".range-grown",
    arity: 1,
    peerVersion: SINCE.grownRanges,
    run(_records, _args, { shard }) {
      (shard.ownership ??= new Ownership()).hasGrown = true;
      return shard.version;
    },
  }),
];
