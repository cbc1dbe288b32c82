/** The trial runs the manual's own commands, so that it fails if they are wrong. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { blocksOf, commandsOf } from "../scripts/readme.testkit.ts";

const PAGE = "docs/operating/deploying.md";

/** The commands of the block of code that contains `words`, as root would type them. */
export function commandsWith(words: string): string[] {
  const block = blocksOf(readFileSync(PAGE, "utf8")).find(({ code }) => code.includes(words));
  assert.ok(block, `${PAGE} has no block of code with "${words}"`);
  return commandsOf(block.code).map((command) => command.replace(/^sudo /, ""));
}
