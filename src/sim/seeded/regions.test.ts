/** Five nodes in three regions, of which one at a time is lost. The oracle demands service meanwhile. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { type Replication, REPLICATIONS } from "../../core/replications.ts";
import type { Strike } from "../faults/schedule.ts";
import { workloadsFor } from "../workloads/workloads.ts";
import { judged, raftOptions } from "./seeded.testkit.ts";

/** Each outlasts the time after which the oracle demands service. */
const LOSSES: readonly Strike[] = [
  { at: 500, fault: "region-cut", target: 0, lasts: 9000, amount: 0 },
  { at: 12_000, fault: "region-down", target: 0.2, lasts: 9000, amount: 0 },
];

const PROTOCOLS = extent<readonly Replication[]>({ gate: ["raft", "chain"], soak: REPLICATIONS });

const cases = PROTOCOLS.flatMap((replication) =>
  seeds(extent({ gate: 1, soak: 3 })).map((seed) => ({ replication, seed })),
);

test.each(cases)(
  "$replication outlives a region that is cut off, and one that is down: seed $seed",
  (given) => {
    const workload = workloadsFor(given.replication).find((name) => name.includes("registers"))!;
    const { strikes, acknowledged } = judged(
      raftOptions(given.seed, {
        ...given,
        workload,
        nodes: 5,
        clients: 3,
        mix: "regions",
        schedule: LOSSES,
        duration: 21_000,
      }),
    );
    expect(strikes.map(({ text }) => text.split(", ")[1])).toEqual(["n1 n4", "n2 n5"]);
    expect(acknowledged).toBeGreaterThan(50);
  },
);
