/** One contention trial: three complete nodes whose closed-loop clients increment counters. */
import { invariant } from "../src/core/assert.ts";
import type { Millis } from "../src/core/replication/machine.ts";
import type { Replication } from "../src/core/replication/replications.ts";
import type { SimulatedHost } from "../src/sim/simulated-host.ts";
import { commandCall } from "../src/sim/operations/workload.ts";
import { leads, startCluster } from "./start-cluster.ts";
import { type Sample, sample } from "./statistics.ts";

export interface Contention {
  readonly replication: Replication;
  /** The number of nodes that take requests, with `clients` clients each. */
  readonly proposers: number;
  readonly clients: number;
  readonly keys: number;
  /**
   * Strikes the leader, or else the first node, once the clients are at work. Only the other nodes' answers
   * count.
   */
  readonly fault?: "kill" | "pause";
}

export interface ContentionResult {
  readonly perSecond: number;
  readonly latency: Sample;
  /** The share of all increments made by the node that made the fewest. */
  readonly leastShare: number;
  readonly conflictsEach: number;
  readonly failed: number;
  /** The longest time without an acknowledged increment. */
  readonly gap: Millis;
}

const WARM_UP_MS = 50;
const NEWCOMER_MS = 10;
const CLUSTER = {
  nodes: 3,
  defaultShards: 1,
  network: { delayMin: 0.4, delayMax: 0.6 },
  disk: { syncLatency: { min: 0.4, max: 0.6 } },
};

/**
 * Throws unless every acknowledged increment returned a distinct count and, if none failed, no count was
 * skipped.
 */
export function runContentionTrial(setting: Contention, duration: Millis, seed: number): ContentionResult {
  const keyspace = { name: "hot", replication: setting.replication, shards: 1 };
  const { hosts, scheduler, random } = startCluster({ seed, ...CLUSTER }, [keyspace], 1500);
  const keys = random.fork("keys");
  const victim = setting.fault === undefined ? null : (hosts.find((host) => leads(host, "hot")) ?? hosts[0]!);
  const from = scheduler.now() + WARM_UP_MS;
  const until = from + duration;
  const counts = Array.from({ length: setting.keys }, () => new Set<number>());
  const answers: { readonly host: SimulatedHost; readonly at: Millis; readonly took: Millis }[] = [];
  let failed = 0;

  const increment = (host: SimulatedHost, again = true): void => {
    const [key, start] = [Math.floor(keys.next() * setting.keys), scheduler.now()];
    if (start >= until) return;
    host.node?.execute(commandCall("incr", `hot:${key}`), {}, (reply) => {
      const at = scheduler.now();
      if (typeof reply === "number") {
        invariant(!counts[key]!.has(reply), "no two increments make the same count");
        counts[key]!.add(reply);
        if (at >= from && at < until && host !== victim) answers.push({ host, at, took: at - start });
      } else if (host !== victim) failed++;
      if (again) scheduler.after(0.01, () => increment(host));
    });
  };
  const proposers = hosts.slice(0, setting.proposers);
  for (const host of proposers) for (let i = 0; i < setting.clients; i++) increment(host);
  scheduler.run(from);
  if (setting.fault === "kill") victim!.crash("process");
  else victim?.clock!.pause();
  // Clients whose writes went to a frozen leader wait for longer than the election takes.
  if (victim !== null)
    for (const host of hosts.filter((other) => other !== victim))
      for (let at = 0; at < duration; at += NEWCOMER_MS) scheduler.after(at, () => increment(host, false));
  scheduler.run(until + 1000);
  if (victim === null && failed === 0)
    invariant(
      counts.every((made) => [...made].every((count) => count <= made.size)),
      "no increment counts twice",
    );

  const conflicts = hosts.reduce(
    (sum, { node }) => sum + (node?.metrics().counters["paxos_conflicts_total"] ?? 0),
    0,
  );
  const times = [...answers.map(({ at }) => at), until];
  return {
    perSecond: (1000 * answers.length) / duration,
    latency: sample(answers.map(({ took }) => took)),
    leastShare:
      Math.min(...proposers.map((each) => answers.filter(({ host }) => host === each).length)) /
      answers.length,
    conflictsEach: conflicts / counts.reduce((sum, { size }) => sum + size, 0),
    failed,
    gap: times.reduce((longest, at, i) => Math.max(longest, at - (times[i - 1] ?? from)), 0),
  };
}
