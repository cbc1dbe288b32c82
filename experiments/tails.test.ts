import { expect, test } from "vitest";
import { quantile } from "./statistics.ts";
import { type Protocol, runTailTrial, type Trouble } from "./tails-trial.ts";

const p99 = (protocol: Protocol, trouble: Trouble): number =>
  quantile(runTailTrial(protocol, trouble, 500), 0.99);

test("a sequencer that stalls holds up writes, and without one nobody does", () => {
  const trouble = { kind: "stalls", at: "leader", client: "other" } as const;
  expect(p99({ replication: "active", answer: "first", order: "sequencer" }, trouble)).toBeGreaterThan(30);
  expect(p99({ replication: "active", order: "agreed", answer: "uniform" }, trouble)).toBeLessThan(3);
});

test("the leader's slow disk holds up Raft, and not active replication", () => {
  const trouble = { kind: "slow disk", at: "leader", client: "leader" } as const;
  expect(p99({ replication: "raft" }, trouble)).toBeGreaterThan(20);
  expect(p99({ replication: "active", answer: "uniform" }, trouble)).toBeLessThan(3);
});

test("a follower that stalls holds up few of Raft's writes, and those only until the deferred one stands in", () => {
  const trouble = { kind: "stalls", at: "other", client: "leader" } as const;
  const latencies = runTailTrial({ replication: "raft" }, trouble, 5000);
  expect(quantile(latencies, 0.99)).toBeLessThan(2);
  expect(quantile(latencies, 1)).toBeLessThan(15);
});
