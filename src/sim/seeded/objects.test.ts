/** Replicated and served objects, while nodes and the application's processes fail. */
import { expect, onTestFinished, test, vi } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { LeaseBucket } from "../../client/directory/bucket.ts";
import { describeReplay } from "../campaign/replay.ts";
import type { SimulationOptions } from "../simulate.ts";
import { trySimulationWithApplication } from "../simulate-application.ts";
import { OBJECT_APPLICATION_NAMES } from "../workloads/objects/names.ts";

const VARIANTS: readonly Pick<SimulationOptions, "mix" | "replication" | "reshard" | "placement">[] = [
  { mix: "everything", replication: "raft" },
  { mix: "crashes", replication: "primary" },
  { mix: "partitions", replication: "chain" },
  { mix: "crashes", replication: "raft", reshard: true },
  { mix: "partitions", replication: "raft", placement: "range" },
];

const CASES = OBJECT_APPLICATION_NAMES.flatMap((application) =>
  seeds(extent({ gate: 1, soak: 10 })).map((seed) => [application, seed] as const),
);

test.each(CASES)(
  "%s, seed %i: the promises hold, and the seed repeats the history",
  async (application, seed) => {
    const variant = VARIANTS[(seed - 1) % VARIANTS.length]!;
    // Half of the calls on tables are audits and streams, which do not count as acknowledged.
    const clients = application === "object-tables" ? 8 : 3;
    // Deploys begin with one caller and one server, which a single fault can stop for seconds.
    const duration = extent({ gate: 2500, soak: application === "served-deploys" ? 10_000 : 5000 });
    const size = { nodes: 3, clients, shards: 2, duration };
    const options: SimulationOptions = { seed, application, workload: "idle", ...size, ...variant };
    const { problems, acknowledged, hash } = await trySimulationWithApplication(options);
    expect(problems.length === 0 ? "" : [...problems, describeReplay(options)].join("\n")).toBe("");
    // In a deploy, calls wait for a server of their release, and their caller is often killed before it comes.
    expect(acknowledged).toBeGreaterThan(application === "served-deploys" ? 10 : 20);
    expect((await trySimulationWithApplication(options)).hash).toBe(hash);
  },
);

/** The objects that pages watch have entries. */
const SERVED = [
  "served-objects",
  "served-deploys",
  "object-messages",
  "object-tables",
  "background-work",
] as const;

// With an even seed, the servers make as few entries as they can.
test.each(SERVED)("%s: the promises hold for objects without entries", async (application) => {
  const taken = vi.spyOn(LeaseBucket.prototype, "add");
  onTestFinished(() => taken.mockRestore());
  const size = { nodes: 3, clients: 3, shards: 2, duration: application === "served-deploys" ? 5000 : 2500 };
  const options: SimulationOptions = { seed: 2, application, workload: "idle", ...size, ...VARIANTS[0]! };
  const { problems } = await trySimulationWithApplication(options);
  expect(problems.length === 0 ? "" : [...problems, describeReplay(options)].join("\n")).toBe("");
  expect(taken).toHaveBeenCalled();
});
