/** Queues of jobs: docs/QUEUES.md says what they do, RECORDS.md how they are stored. */
import type { CommandSpec } from "../../engine/contract.ts";
import { addCommand } from "./adding.ts";
import { inspectingCommands } from "./inspecting.ts";
import { managingCommands } from "./managing.ts";
import { scheduleCommands } from "./schedules.ts";
import { workingCommands } from "./working.ts";

export const queueCommands: readonly CommandSpec[] = [
  addCommand,
  ...workingCommands,
  ...managingCommands,
  ...inspectingCommands,
  ...scheduleCommands,
];
