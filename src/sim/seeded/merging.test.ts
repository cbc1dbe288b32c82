/** Seeded histories of keyspaces that merge, under every fault. */
import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { type SimulationOptions, simulate } from "../simulate.ts";
import { check, testedWorkloads, optionsFor, expectDeterministic } from "./seeded.testkit.ts";

const KINDS = {
  gossip: { replication: "gossip" },
  "a sloppy quorum": { replication: "quorum", quorum: { sloppy: true } },
  "a strict quorum whose reads see every acknowledged write": { replication: "quorum" },
} as const satisfies Record<string, Partial<SimulationOptions>>;

const options = optionsFor("gossip");

describe.each(Object.entries(KINDS))("%s", (_, kind) => {
  describe.each(testedWorkloads(kind.replication))("the workload %s", (workload) => {
    test.each(seeds(extent({ gate: 1, soak: 8 }), 11))("seed %i", (seed) =>
      check(options(seed, { ...kind, workload })),
    );
  });
});

test("five nodes, two of which can take hinted writes", () =>
  check(
    options(300, { ...KINDS["a sloppy quorum"], workload: "merging-counters", nodes: 5, mix: "partitions" }),
  ));

const REPLAYED = extent({ gate: [KINDS["a sloppy quorum"]], soak: Object.values(KINDS) });

test.each(REPLAYED)("one seed replays one history, event for event: %o", (kind) => {
  const duration = extent({ gate: 1500, soak: 4000 });
  const given = options(7, { ...kind, workload: "merging-sessions", duration });
  expect(simulate({ ...given, seed: 8 }).hash).not.toBe(expectDeterministic(given));
});
