/** Paxos and active replication on real processes that are killed, stopped and restarted. */
import { expect, test } from "vitest";
import type { Ordering } from "../../src/core/replications.ts";
import { extent } from "../extent.ts";
import { chaos, expectConclusive, problemsOf } from "./chaos.testkit.ts";

test.each(extent({ gate: [], soak: [{ seed: 1, seconds: 30 }] }))(
  "paxos holds, and a spoiled history of that run does not: %o",
  async (options) => {
    const run = await chaos({ replication: "paxos", ...options });
    expect(problemsOf(run)).toEqual([]);
    expectConclusive(run);
  },
);

test.each(extent<Ordering[]>({ gate: ["agreed"], soak: ["agreed", "sequencer"] }))(
  "active replication holds: order %s",
  async (order) => {
    const run = await chaos({
      replication: "active",
      order,
      seed: 6,
      seconds: extent({ gate: 5, soak: 10 }),
    });
    expect(problemsOf(run)).toEqual([]);
  },
);
