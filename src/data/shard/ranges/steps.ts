/** Commands that transfer ownership of a slice (SPEC.md). A command whose step is over returns null. */
import { binaryBytes } from "../../../core/bytes.ts";
import { groupId } from "../../../core/ids.ts";
import { isEmpty, joined, without } from "../../../core/placement/spans.ts";
import { OK } from "../../../core/reply.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { writeCommand } from "../../engine/define.ts";
import { ALL_KEYS } from "../../engine/state/ownership.ts";
import { flush, rangesOfFlush } from "../freeing.ts";
import { begin, during, numberArg, spanArg, STEP } from "./define.ts";
import { isFarAhead, refuseWhileAhead } from "./leaps.ts";

export const stepCommands: readonly CommandSpec[] = [
  /** Shows that the target takes writes, before any key has to wait for it. */
  writeCommand({
    ...STEP,
    id: 600,
    name: ".range-expect",
    cost: { work: "constant", written: "arguments", reply: "small" },
    arity: 1,
    frees: false,
    run: () => OK,
  }),
  /** `step from to` answers the slice of the step, which may be another mover's. */
  writeCommand({
    ...STEP,
    id: 601,
    name: ".range-freeze",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: 4,
    run(records, args, context) {
      const refusal = refuseWhileAhead(context);
      if (refusal !== null) return refusal;
      const wanted = spanArg(args, 1);
      const { ownership } = context.shard;
      // Another mover may have begun the index anew since this one has built it.
      const lacksIndex = ownership?.bySlot === true && ownership.index?.covers(wanted.from) !== true;
      const begun = lacksIndex && !isEmpty(wanted) ? null : begin(records, context, args);
      if (begun !== null) {
        begun.slice = wanted;
        begun.phase = isEmpty(begun.slice) ? "idle" : "frozen";
        if (isEmpty(wanted)) begun.dropAhead(records);
      }
      const { step, slice } = context.shard.ownership!;
      return step === numberArg(args, 0) ? [binaryBytes(slice.from), binaryBytes(slice.to)] : null;
    },
  }),
  /** `step` answers the command number and the log time that the target has to go on from. */
  writeCommand({
    ...STEP,
    id: 602,
    name: ".range-release",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: 2,
    run(records, args, context) {
      const ownership = during(context, args, "frozen") ?? during(context, args, "released");
      if (ownership === null) return null;
      ownership.owned = without(ownership.owned ?? [ALL_KEYS], ownership.slice);
      ownership.phase = "released";
      ownership.dropAhead(records);
      context.shard.history.noteCrossing({ revision: context.version, changes: [] });
      return [context.version, context.time];
    },
  }),
  /** `step source version time` */
  writeCommand({
    ...STEP,
    id: 603,
    name: ".range-adopt",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: 5,
    run(records, args, context) {
      const ownership = during(context, args, "receiving");
      if (ownership === null) return null;
      const { shard } = context;
      const follows = { group: groupId(numberArg(args, 1)), revision: numberArg(args, 2) };
      ownership.owned = joined(ownership.owned ?? [], ownership.slice);
      ownership.phase = "idle";
      ownership.dropAhead(records);
      shard.version = Math.max(shard.version, follows.revision + 1);
      // Advance past the source's time, so that TIME never repeats in a script.
      const time = numberArg(args, 3) + 1;
      if (!isFarAhead(time, context)) shard.logTime = Math.max(shard.logTime, time);
      // Keys may have come and gone at the source while somebody watched them.
      shard.noteRemovalOfAll();
      shard.history.noteCrossing({ revision: shard.version, changes: [], follows });
      return OK;
    },
  }),
  /** `step` */
  writeCommand({
    ...STEP,
    id: 604,
    name: ".range-flush",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: 2,
    ranges: rangesOfFlush,
    run: (records, args, context) =>
      begin(records, context, args) === null ? null : flush(records, args, context),
  }),
];
