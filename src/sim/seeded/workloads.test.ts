/** The workloads on a Raft keyspace, under every fault. */
import { describe, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { check, raftOptions, testedWorkloads } from "./seeded.testkit.ts";

describe.each([...testedWorkloads("raft"), "idle"] as const)("the workload %s", (workload) => {
  test.each(seeds(extent({ gate: 1, soak: 10 }), 11))("seed %i", (seed) =>
    check(raftOptions(seed, { workload }), 4),
  );
});
