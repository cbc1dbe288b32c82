/** The workloads on a Raft keyspace, under every fault. */
import { describe, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { IS_GATE } from "../../../test/runner/sample.ts";
import { check, raftOptions, testedWorkloads } from "./seeded.testkit.ts";

/** The gate has time for every fourth one; CI runs the rest too. */
const WORKLOADS = testedWorkloads("raft").filter((_, at) => !IS_GATE || at % 4 === 0);

describe.each([...WORKLOADS, "idle"] as const)("the workload %s", (workload) => {
  test.each(seeds(extent({ gate: 1, soak: 10 }), 11))("seed %i", (seed) =>
    check(raftOptions(seed, { workload }), 4),
  );
});
