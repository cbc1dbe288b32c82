/** Bugs in what a node does for clients without a session: sequential reads, and writes that it repeats. */
import type { PlantedBug } from "../bug.ts";

export const CONNECTION_BUGS: readonly PlantedBug[] = [
  {
    name: "readonly-ignores-position",
    breaks: "A sequential read takes any state, and misses its connection's own write.",
    file: "requests/submitter.ts",
    find: `const atLeast = options.atLeast ?? wanted;`,
    replace: `const atLeast = options.atLeast ?? 0;`,
    scenarios: ["connections"],
  },
  {
    name: "numbered-write-not-repeated",
    breaks: "A node that loses its leader tells its client that the outcome is unknown.",
    file: "router.ts",
    find: `(!write || isNumbered || operation.envelope !== undefined)`,
    replace: `(!write || operation.envelope !== undefined)`,
    scenarios: ["connections"],
  },
  {
    name: "numbered-write-done-twice",
    breaks: "A shard does not recognise a write that a node repeats.",
    file: "node-sessions.ts",
    find: `if (serial.sequence <= session.last) return session.replyTo(records, serial.sequence);`,
    replace: ``,
    scenarios: ["connections"],
  },
  {
    name: "numbered-write-skips-predecessor",
    breaks: "A write is done although an earlier one of its node is missing, which then cannot be repeated.",
    file: "numbered-writes.ts",
    find: `before < session.head ? acknowledged - 1 : open[before]!.number`,
    replace: `acknowledged - 1`,
    scenarios: ["connections"],
  },
];
