/** All commands of streams. */
import type { CommandSpec } from "../../engine/contract.ts";
import { addingCommands } from "./adding.ts";
import { entryCommands } from "./entries.ts";
import { infoCommand } from "./info.ts";
import { managingCommands } from "./managing.ts";
import { pendingCommands } from "./pending.ts";
import { readingCommands } from "./reading.ts";

export const streamCommands: readonly CommandSpec[] = [
  ...addingCommands,
  ...entryCommands,
  ...readingCommands,
  ...pendingCommands,
  infoCommand,
  ...managingCommands,
];
