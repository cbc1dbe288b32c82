/** Whole clusters over the real peer transport, which dials, shakes hands and backs off in virtual time. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { type SimulationOptions, simulate } from "../simulate.ts";
import { check, raftOptions } from "./seeded.testkit.ts";

const CASES: Record<string, Partial<SimulationOptions>> = {
  "every fault": {},
  partitions: { mix: "partitions" },
  crashes: { mix: "crashes" },
  "a lossy network": { mix: "lossy" },
  "changes of membership": { mix: "membership" },
  "partitions that outlast connections": { mix: "lasting-partitions", duration: 15_000, clients: 3 },
  "a primary under every fault": { replication: "primary" },
};

const cases = Object.keys(CASES).flatMap((name) =>
  seeds(extent({ gate: 1, soak: 10 })).map((seed) => [name, seed] as const),
);

test.each(cases)("%s, seed %i", (name, seed) => {
  check(raftOptions(seed, { ...CASES[name], realLink: true }));
});

test("one seed is one history, in which the real link loses its connections and makes new ones", () => {
  const schedule = [{ at: 100, fault: "isolate", target: 0, lasts: 3000, amount: 0 }] as const;
  const run = (): { hash: string; lines: string[] } => {
    const lines: string[] = [];
    const log = (_level: string, fields: object, message: string): void =>
      void lines.push(`${message} ${JSON.stringify(fields)}`);
    const changes = { mix: "calm", clients: 1, duration: 3500, schedule, cluster: { log } } as const;
    return { hash: simulate(raftOptions(1, { ...changes, realLink: true })).hash, lines };
  };
  const first = run();
  const lost = first.lines.findIndex((line) => line.includes("nothing was heard for"));
  expect(lost).toBeGreaterThan(0);
  expect(first.lines.findLastIndex((line) => line.startsWith("connected to peer"))).toBeGreaterThan(lost);
  expect(run()).toEqual(first);
});
