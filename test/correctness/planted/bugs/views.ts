/** Bugs of views and leases: who may serve in a group whose protocol does not elect. */
import type { PlantedBug } from "../bug.ts";

export const VIEW_BUGS: readonly PlantedBug[] = [
  {
    name: "answers-without-a-lease",
    breaks: "A former primary goes on answering when its lease is over.",
    file: "ordered-replica.ts",
    find: `return !this.protocol.hasViews || this.host.clock.now() <= this.host.leaseUntil(this.group);`,
    replace: `return true;`,
    scenarios: ["cut-off-primary", "primaries", "primaries-far-away"],
  },
  {
    name: "view-not-confirmed",
    breaks: "A member serves reads by its lease alone, though the clocks are not trusted.",
    file: "log/reads.ts",
    find: `if (!hasViews || host.timings.lease) return`,
    replace: `if (asked >= 0) return`,
    scenarios: ["frozen-primary"],
  },
  {
    name: "nodes-lease-from-the-answer",
    breaks: "A node counts its lease from when the answer came, not from when it asked.",
    file: "leases.ts",
    find: `const until = asked + left * (1 - MAX_DRIFT);`,
    replace: `const until = asked + 300 + left;`,
    scenarios: ["primaries", "primaries-far-away"],
  },
  {
    name: "answers-after-its-last-word",
    breaks: "A node says now and then that it answers nobody any more, and goes on answering.",
    file: "leases.ts",
    find: `stops: this.#stops, idle }`,
    replace: `stops: this.#stops || id % 8 === 0, idle }`,
    scenarios: ["primaries-cut-off"],
  },
];
