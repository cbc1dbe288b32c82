/** Bugs of computed methods. */
import type { PlantedBug } from "../bug.ts";

export const COMPUTED_BUGS: readonly PlantedBug[] = [
  {
    name: "computed-misses-field",
    breaks: "A computed result is reused after a field that it has read has changed.",
    file: "computed/results.ts",
    find: `if (slots.overlaps(changed)) this.#drop(key);`,
    replace: `if (slots.overlaps(changed)) void key;`,
    scenarios: ["computed-results"],
  },
  {
    name: "computed-misses-row",
    breaks: "A computed result is reused after a row that it has read has changed.",
    file: "computed/results.ts",
    find: `if (rows?.isStale() === true) this.#drop(key);`,
    replace: `if (rows?.isStale() === true) void key;`,
    scenarios: ["computed-results"],
  },
  {
    name: "computed-keeps-overtaken-run",
    breaks: "A result is kept although a call changed its fields while the method awaited.",
    file: "computed/results.ts",
    find: `slots.differ(pin, present) ||`,
    replace: ``,
    scenarios: ["computed-results"],
  },
  {
    name: "computed-from-later-fields",
    breaks: "A reader of earlier fields gets a result of later ones.",
    file: "computed/results.ts",
    find: `(version < kept.keptAt && version !== kept.computedAt)`,
    replace: `false`,
    scenarios: ["computed-results"],
  },
  {
    name: "computed-from-later-rows",
    breaks: "A reader of earlier rows gets a result of later ones.",
    file: "computed/results.ts",
    find: `if (revision < kept.revision) return null;`,
    replace: ``,
    scenarios: ["computed-results"],
  },
  {
    name: "computed-ignores-own-fields",
    breaks: "A call that has changed a field gets a result from before its change.",
    file: "computed/compute.ts",
    find: `!graph.hasChanges &&`,
    replace: ``,
    scenarios: ["computed-results"],
  },
  {
    name: "computed-ignores-own-rows",
    breaks: "A call that has changed a row gets a result from before its change.",
    file: "computed/compute.ts",
    find: `!draft?.hasChanges`,
    replace: `true`,
    scenarios: ["computed-results"],
  },
  {
    name: "computed-forgets-nested-reads",
    breaks: "A computed method does not depend on what the results that it reuses have read.",
    file: "computed/compute.ts",
    find: `this.#addToCaller(kept);`,
    replace: ``,
    scenarios: ["computed-results"],
  },
];
