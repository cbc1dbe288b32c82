/** Real processes in network namespaces: needs Linux, root and `ip`. */
import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { whyNoNamespaces } from "../../../src/cli/tools/chaos/network.ts";
import type { Replication } from "../../../src/core/replication/replications.ts";
import { extent } from "../../extent.ts";
import { missing } from "../../requirements.ts";
import { chaos, problemsOf } from "./chaos.testkit.ts";

test.skipIf(missing("network namespaces", whyNoNamespaces() !== null))(
  "all checks pass under partitions, and no network namespace is left",
  async () => {
    const seconds = extent({ gate: 7, soak: 60 });
    const run = await chaos({ seed: 5, faults: ["partition"], seconds });
    expect(problemsOf(run)).toEqual([]);
    expect(run.struck.get("partition")).toBeGreaterThan(0);
    expect(existsSync(`/run/netns/kvorum-chaos-${process.pid}-n1`)).toBe(false);
  },
);

test
  .skipIf(missing("network namespaces", whyNoNamespaces() !== null))
  .each(extent<Replication[]>({ gate: [], release: ["raft"], soak: ["raft", "chain", "active"] }))(
  "when a link stays broken, then every shard of %s takes writes meanwhile",
  async (replication) => {
    const run = await chaos({ seed: 1, faults: ["long-cut"], replication, seconds: 17 });
    expect(problemsOf(run)).toEqual([]);
    expect(run.told).toContain("every shard takes writes meanwhile");
  },
);
