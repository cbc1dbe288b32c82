/** How scripts run in log entries from before version 5. */
import { Failure } from "../../../core/reply.ts";
import { optionName } from "../../engine/arguments/arguments.ts";
import { parseInteger } from "../../engine/arguments/numbers.ts";
import type { Args } from "../../engine/contract.ts";
import type { Limits } from "../limits.ts";
import { KEY_LOCKING, type Program, unexpectedFlag } from "../programs.ts";

/** Their Lua code cannot pause. No script within these limits reaches `MAX_BUFFERED_BYTES`. */
export const OLD_LIMITS: Limits = {
  steps: 5_000_000,
  memoryBytes: 64 * 1024 * 1024,
  accesses: 1_000_000,
  accessesPerTurn: 20_000,
};

/** Refuses what nodes before `SINCE.costs` do not compile, for the entries that they may apply too. */
export const refuseNewFlags = ({ heading }: Program<unknown>): Failure | null =>
  Array.isArray(heading) && heading.includes(KEY_LOCKING) ? unexpectedFlag(KEY_LOCKING) : null;

/**
 * Whether XREAD or XREADGROUP has BLOCK. False if a malformed argument comes first; the command reports that.
 */
function hasBlockOption(args: Args): boolean {
  for (let at = 0; at < args.length - 1; at++) {
    const option = optionName(args[at]!);
    if (option === "group") at += 2;
    else if (option === "count" && parseInteger(args[at + 1]!) !== undefined) at++;
    else if (option !== "noack") return option === "block";
  }
  return false;
}

/** `word` is the command's name as the script wrote it. */
export const refuseBlock = (name: string, word: string, args: Args): Failure | null =>
  name.startsWith("xread") && hasBlockOption(args)
    ? new Failure(`ERR ${word} command is not allowed with BLOCK option from scripts`)
    : null;
