/** Bugs of moves, by the invariants of src/data/shard/ranges/SPEC.md. */
import type { PlantedBug } from "../bug.ts";

export const RANGE_BUGS: readonly PlantedBug[] = [
  {
    name: "frozen-slice-takes-writes",
    breaks: "M3: a slice is written to while it is copied.",
    file: "ownership.ts",
    find: `this.owns(key) && !this.isInTransit(key)`,
    replace: `this.owns(key)`,
    scenarios: ["moving-registers"],
  },
  {
    name: "old-owner-reads",
    breaks: "M1: a shard answers reads of keys that it has released.",
    file: "apply.ts",
    find: `ownership.owns(binaryString(args[at]!))`,
    replace: `at >= 0`,
    scenarios: ["moving-registers"],
  },
  {
    name: "old-owner-scans",
    breaks: "M1: a shard answers a scan of keys that it has released.",
    file: "ownership.ts",
    find: `span !== undefined && span.from <= from && to <= span.to`,
    replace: `true`,
    scenarios: ["moving-scans"],
  },
  {
    name: "versions-fall-in-move",
    breaks: "M4: the target goes on with its own command numbers.",
    file: "steps.ts",
    find: `Math.max(shard.version, follows.revision + 1)`,
    replace: `shard.version`,
    scenarios: ["moving-leases"],
  },
  {
    name: "collection-moves-in-part",
    breaks: "Only the first parcel of a collection is copied.",
    file: "mover.ts",
    find: `if (next !== null) open.push`,
    replace: `if (false) open.push`,
    scenarios: ["moving-sets"],
  },
  {
    name: "idempotency-key-follows-data",
    breaks: "M5: an idempotency key is looked for where the data is now.",
    file: "routing.ts",
    find: `decider = homeOf(table.homes, calls, keys, named);`,
    replace: `decider = groups[0]!;`,
    scenarios: ["moving-retries"],
  },
  {
    name: "moving-keys-count-twice",
    breaks: "M7: a shard counts the headers that it has.",
    file: "shard-commands.ts",
    find: `ownership.purged - ownership.imported`,
    replace: `0`,
    scenarios: ["moving-scans"],
  },
  {
    name: "slot-index-misses-keys",
    breaks: "R2: keys that are older than the index stay behind when their slot moves.",
    file: "ranges/slots.ts",
    find: `({ id }) => index.add(records, id)`,
    replace: `() => undefined`,
    scenarios: ["resharding-registers"],
  },
];
