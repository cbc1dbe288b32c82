/**
 * One quarantine trial: a typed client keeps sending a query of death to complete simulated nodes, which a
 * supervisor restarts.
 */
import { ClientDriver } from "../src/client/driver.ts";
import { invariant } from "../src/core/assert.ts";
import { binaryBytes } from "../src/core/bytes.ts";
import type { Mesh } from "../src/core/replication/mesh.ts";
import type { Stage } from "../src/node/replicas/quarantine/black-box.ts";
import { SimulatedCluster } from "../src/sim/simulated-cluster.ts";
import { NO_CLIENT_FAULTS } from "../src/sim/typed/client-network.ts";
import { SimulatedClientTransport } from "../src/sim/typed/simulated-client-transport.ts";
import type { Kill } from "../src/sim/world/simulated-box.ts";

export interface Strain {
  readonly command: "get" | "set";
  readonly stage: Stage;
  readonly kill: Kill;
}

export interface OutbreakSettings extends Strain {
  readonly nodes: number;
  readonly mesh: Mesh;
  readonly quarantine: boolean;
}

export interface Toll {
  /** For each node that died, the second of its first death. */
  readonly victims: readonly number[];
  readonly deaths: number;
  /** A new call at the end is answered `quarantined`. */
  readonly isRefused: boolean;
}

export const OUTBREAK_SECONDS = 20;
export const RESTART_SECONDS = 5;
export const SUBSET_SIZE = 3;
/** With the mesh `proxy`, one in so many nodes is a proxy. */
export const PROXY_EVERY = 6;

const KEY = "k:killer";

export function runOutbreak({ nodes, mesh, quarantine, command, stage, kill }: OutbreakSettings): Toll {
  const victims = new Map<string, number>();
  let deaths = 0;
  let start = 0;
  const cluster: SimulatedCluster = new SimulatedCluster({
    seed: 1,
    nodes,
    defaultShards: 1,
    quarantine: { enabled: quarantine },
    siteOf: (host) => (mesh === "proxy" && Number(host.slice(1)) % PROXY_EVERY === 0 ? { mesh } : {}),
    killer: (operation, host, reached) => {
      const isKiller = operation.kind === "command" && operation.spec.name === command;
      if (!isKiller || reached !== stage) return null;
      deaths++;
      if (!victims.has(host)) victims.set(host, (scheduler.now() - start) / 1000);
      scheduler.after(RESTART_SECONDS * 1000, () => cluster.host(host).start());
      return kill;
    },
  });
  const { scheduler, random } = cluster;
  const pass = (milliseconds: number): void => void scheduler.run(scheduler.now() + milliseconds);
  cluster.start();
  invariant(cluster.untilReady(30_000), "the cluster did not start");
  cluster
    .host("n1")
    .node!.admin({ type: "keyspace-create", spec: { name: "k", shards: Math.ceil(nodes / 3) } }, ({ ok }) =>
      invariant(ok, "the keyspace was refused"),
    );
  pass(2000);

  const clock = { now: () => scheduler.now(), setTimer: scheduler.after.bind(scheduler) };
  const driver = new ClientDriver(
    new SimulatedClientTransport(cluster, random.fork("client network"), NO_CLIENT_FAULTS),
    { clock, random: random.fork("client") },
    { mesh, subsetSize: SUBSET_SIZE, clientIndex: 0 },
  );
  const key = binaryBytes(KEY);
  const write = command === "set";
  const call = (milliseconds: number): string | null => {
    let code: string | null = null;
    driver.submit(
      {
        target: { kind: "keys", keyspace: "k", keys: [key] },
        operation: { kind: "command", name: command, args: write ? [key, binaryBytes("v")] : [key] },
        write,
        repetition: write ? "at-least-once" : "read",
        consistency: write ? "linearizable" : "stale",
        idempotency: null,
        maxStaleness: null,
        quorum: null,
        ack: null,
        hedgeAfter: null,
        deadline: scheduler.now() + milliseconds,
      },
      (outcome) => (code = outcome.ok ? null : outcome.error.code),
    );
    pass(milliseconds);
    return code;
  };
  start = scheduler.now();
  call(OUTBREAK_SECONDS * 1000);
  const toll = { victims: [...victims.values()], deaths };
  return { ...toll, isRefused: call(1000) === "quarantined" };
}
