/** The flags of the last release that are gone. Each is refused with its upgrade step, instead of as unknown. */
import { isRemoved } from "./options/names.ts";

const STEPS: ReadonlyMap<string, string> = new Map([
  ["backup --strict", "Write --test, which now fails on damaged keys."],
  ["doctor --strict", "Remove it: every warning counts for the exit code."],
  ["import --strict", "Remove it: every import is strict."],
  ["sim --strict", "Remove it: quorums are strict without --sloppy."],
]);

/** `command`: the first word of the command's name. */
export const upgradeStepOf = (command: string, flag: string): string | undefined =>
  isRemoved(flag) ? "Remove it." : STEPS.get(`${command} ${flag}`);
