/** Builds calls of internal commands. */
import { commandNamed } from "./command-table.ts";
import type { Args, CommandCall } from "../engine/contract.ts";

/** A command that only nodes themselves send. */
export const internalCall = (name: string, ...args: Args): CommandCall => ({
  spec: commandNamed(name),
  args,
});
