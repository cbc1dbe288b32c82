/** All commands of sorted sets. */
import type { CommandSpec } from "../../engine/contract.ts";
import { algebraCommands } from "./algebra.ts";
import { browsingCommands } from "./browsing.ts";
import { memberCommands } from "./members.ts";
import { popCommands } from "./pops.ts";
import { rangeCommands } from "./ranges.ts";

export const sortedSetCommands: readonly CommandSpec[] = [
  ...memberCommands,
  ...rangeCommands,
  ...popCommands,
  ...browsingCommands,
  ...algebraCommands,
];
