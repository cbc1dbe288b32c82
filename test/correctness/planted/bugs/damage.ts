/** Bugs in what becomes of damaged data. */
import type { PlantedBug } from "../bug.ts";

export const DAMAGE_BUGS: readonly PlantedBug[] = [
  {
    name: "heals-without-asking",
    breaks: "A damaged node gives up what it has without asking whether the others have it.",
    file: "healing.ts",
    find: "const missing = whyDataIsNeeded(answers);",
    replace: "const missing = answers.length > 9 ? whyDataIsNeeded(answers) : null;",
    scenarios: ["story: two-damaged"],
  },
  {
    name: "old-volume-votes",
    breaks: "A node that starts from an old copy of its volume takes part as if it had only crashed.",
    file: "marks.ts",
    find: "if (count > this.#count) return true;",
    replace: "if (count > 0) return false;",
    scenarios: ["story: old-volume"],
  },
  {
    name: "wrong-replica-serves-on",
    breaks: "A replica that was found to be wrong goes on answering until its node can heal.",
    file: "comparison.ts",
    find: `replica.fail(problem);`,
    replace: ``,
    scenarios: ["story: still-needed"],
  },
  {
    name: "digest-skips-a-space",
    breaks: "What replicas compare leaves out the members of sets and the fields of hashes.",
    file: "record-digest.ts",
    find: `const needed = LENGTHS_BYTES + space.length + id.length + value.length;`,
    replace: `if (space.startsWith("e")) return;\n    const needed = LENGTHS_BYTES + space.length + id.length + value.length;`,
    scenarios: ["story: lost-member"],
  },
];
