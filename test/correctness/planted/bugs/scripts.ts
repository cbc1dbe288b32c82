/** Bugs of scripts. */
import type { PlantedBug } from "../bug.ts";

export const SCRIPT_BUGS: readonly PlantedBug[] = [
  {
    name: "stopped-script-keeps-writes",
    breaks: "A script that runs into a limit keeps what it has written.",
    file: "commands.ts",
    find: `throw error; workspace.discard();`,
    replace: `throw error; yield* workspace.commit();`,
    scenarios: ["scripts"],
  },
  {
    name: "script-seed-from-memory",
    breaks: "What a script draws depends on when its replica was started.",
    file: "scripts/commands.ts",
    find: `Math.floor(context.random() * 2 ** 31)`,
    replace: `context.shard.version - context.shard.history.start`,
    scenarios: ["scripts"],
  },
  {
    name: "undeclared-keys-are-clean",
    breaks:
      "A replica of a chain answers a read although an unfinished script writes the key without declaring it.",
    file: "unapplied-writes.ts",
    find: `if (call.spec.task !== undefined) this.#anything = index;`,
    replace: ``,
    scenarios: ["scripts-in-a-chain"],
  },
];
