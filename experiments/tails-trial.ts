/**
 * One trial of the tail latency experiment: three complete nodes, one shard, and open-loop writes at a steady
 * rate.
 */
import type { KeyspaceDeclaration } from "../src/api/keyspaces.ts";
import { invariant } from "../src/core/assert.ts";
import type { Millis } from "../src/core/replication/machine.ts";
import { Failure } from "../src/core/reply.ts";
import { DEFAULT_NODE_LIMITS } from "../src/node/options.ts";
import type { SimulatedCluster } from "../src/sim/simulated-cluster.ts";
import type { SimulatedHost } from "../src/sim/simulated-host.ts";
import { commandCall } from "../src/sim/operations/workload.ts";
import { leads, startCluster } from "./start-cluster.ts";
import { type Sample, sample } from "./statistics.ts";

export type Protocol = Pick<KeyspaceDeclaration, "replication" | "answer" | "order">;

export interface Trouble {
  readonly kind: "none" | "stalls" | "slow disk";
  /** `leader`: under views, the first member. Of the others, each stall picks one. */
  readonly at: "leader" | "other";
  readonly client: "leader" | "other";
}

export const SETTINGS = {
  writeEvery: 2,
  stall: 50,
  meanBetweenStalls: 450,
  slowSync: 20,
  sync: { min: 0.3, max: 0.7 },
  oneWay: { delayMin: 0.1, delayMax: 0.2 },
} as const;

const WARM_UP_MS = 300;
const LIMIT_MS = 30_000;

// With the simulator's short logs, a replica that is a few writes behind would need a snapshot.
const { compactAtBytes, compactForcedAtBytes } = DEFAULT_NODE_LIMITS;
const CLUSTER = {
  seed: 1,
  nodes: 3,
  defaultShards: 1,
  network: SETTINGS.oneWay,
  disk: { syncLatency: SETTINGS.sync },
  limits: { compactAtBytes, compactForcedAtBytes },
  placement: { leadersFollowWrites: false },
};

/** Milliseconds from each write to its answer. */
export function runTailTrial(protocol: Protocol, trouble: Trouble, writes: number): Sample {
  const cluster = startCluster(CLUSTER, [{ name: "t", shards: 1, ...protocol }], 1500);
  const { scheduler, hosts } = cluster;
  // A node that hears of no faster one does not give way, which would end the trouble during the trial.
  for (const { node } of hosts) node!.running!.slow.onReport = () => undefined;
  const byRole = {
    leader: hosts.filter((host) => leads(host, "t")),
    other: hosts.filter((host) => !leads(host, "t")),
  };
  const client = byRole[trouble.client][0]!.node!;
  const victims = byRole[trouble.at];
  const { slowSync, writeEvery } = SETTINGS;
  if (trouble.kind === "stalls") keepStalling(cluster, victims);
  if (trouble.kind === "slow disk")
    victims[0]!.disk.setFaults({ syncLatency: { min: slowSync, max: slowSync } });

  const latencies: Millis[] = [];
  const start = scheduler.now() + WARM_UP_MS;
  for (let i = -WARM_UP_MS / writeEvery; i < writes; i++) {
    const due = start + i * writeEvery;
    scheduler.run(due);
    client.execute(commandCall("set", `t:${i % 100}`, "value"), {}, (reply) => {
      invariant(!(reply instanceof Failure), "a write has failed");
      if (i >= 0) latencies.push(scheduler.now() - due);
    });
  }
  invariant(
    scheduler.runUntil(() => latencies.length === writes, scheduler.now() + LIMIT_MS),
    "a write got no answer",
  );
  return sample(latencies);
}

function keepStalling(cluster: SimulatedCluster, victims: readonly SimulatedHost[]): void {
  const { scheduler } = cluster;
  const random = cluster.random.fork("stalls");
  const later = (): void => void scheduler.after(2 * SETTINGS.meanBetweenStalls * random.next(), stall);
  const stall = (): void => {
    const clock = random.pick(victims).clock!;
    clock.pause();
    scheduler.after(SETTINGS.stall, () => {
      clock.resume();
      later();
    });
  };
  later();
}
