/** Every fault by itself, in a cluster that is otherwise calm. */
import { describe, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { FAULT_NAMES, type FaultName } from "../faults/table.ts";
import { check, raftOptions } from "./seeded.testkit.ts";

const { moments, duration } = extent({
  gate: { moments: [200], duration: 2000 },
  soak: { moments: [1000, 4000, 7000], duration: 10_000 },
});

test.each(FAULT_NAMES)("with %s as the only fault", (fault: FaultName) => {
  const schedule = moments.map((at, i) => ({ at, fault, target: i / 3, lasts: 1500, amount: 0.4 }));
  check(raftOptions(99, { mix: "calm", schedule, duration }));
});

describe.each(["raft", "primary", "chain", "active", "paxos"] as const)("%s", (replication) => {
  test.each(seeds(extent({ gate: 1, soak: 12 })))("with each machine frozen in turn, seed %i", (seed) => {
    const schedule = [0, 1, 2].map(
      (i) => ({ at: 300 + 1900 * i, fault: "freeze", target: i / 3, lasts: 1300, amount: 200 }) as const,
    );
    check(raftOptions(seed, { replication, mix: "calm", schedule, duration: 6000, shards: 1, clients: 6 }));
  });
});
