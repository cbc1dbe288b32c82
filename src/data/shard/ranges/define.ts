/** Shared parts of the internal commands that move key ranges. Their first argument is the step number. */
import type { Span } from "../../../core/placement/spans.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { Args } from "../../engine/contract.ts";
import { noKeys } from "../../engine/define.ts";
import { Ownership, type Phase } from "../../engine/state/ownership.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";

export const READ = { keys: noKeys } as const;
/** `frees`: a frozen slice must finish its move, even on a nearly full disk. */
export const STEP = { ...READ, lasting: true, housekeeping: true, frees: true } as const;
export const SLOT_STEP = {
  ...STEP,
  peerVersion: SINCE.resharding,
  cost: { work: "page", written: "arguments", reply: "small" },
} as const;

/** A non-numeric argument counts as 0, a step that is always over. */
export function numberArg(args: Args, at: number): number {
  const number = Number(keyArg(args, at));
  return Number.isSafeInteger(number) && number > 0 ? number : 0;
}

export const spanArg = (args: Args, at: number): Span => ({
  from: keyArg(args, at),
  to: keyArg(args, at + 1),
});

/** Null: the shard has begun this step before, or a later one. */
export function begin(records: RecordWriter, { shard }: ShardContext, args: Args): Ownership | null {
  const ownership = (shard.ownership ??= new Ownership());
  if (numberArg(args, 0) <= ownership.step) return null;
  ownership.step = numberArg(args, 0);
  ownership.dropAhead(records, ownership.step);
  return ownership;
}

/** Null: the shard is not in this phase of the command's step. */
export const during = ({ shard: { ownership } }: ShardContext, args: Args, phase: Phase): Ownership | null =>
  ownership?.step === numberArg(args, 0) && ownership.phase === phase ? ownership : null;
