/** The set-up that all experiments with whole nodes share. */
import type { KeyspaceDeclaration } from "../src/api/keyspaces.ts";
import { invariant } from "../src/core/assert.ts";
import type { Millis } from "../src/core/replication/machine.ts";
import { type ClusterOptions, SimulatedCluster } from "../src/sim/simulated-cluster.ts";
import type { SimulatedHost } from "../src/sim/simulated-host.ts";

/** Starts a cluster of the current version, creates the keyspaces, and gives them `settle` to find leaders. */
export function startCluster(
  options: ClusterOptions,
  keyspaces: readonly KeyspaceDeclaration[],
  settle: Millis,
): SimulatedCluster {
  const cluster = new SimulatedCluster(options);
  cluster.start();
  invariant(cluster.untilReady(30_000), "the cluster starts");
  for (const spec of keyspaces)
    cluster.hosts[0]!.node!.admin({ type: "keyspace-create", spec }, (result) =>
      invariant(result.ok, JSON.stringify(result)),
    );
  cluster.scheduler.run(cluster.scheduler.now() + settle);
  return cluster;
}

export const leads = ({ node }: SimulatedHost, name: string): boolean =>
  node!.status().replicas.some(({ keyspace, role }) => keyspace === name && role === "leader");
