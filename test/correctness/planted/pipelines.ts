/**
 * Histories of clients that pipeline through the RESP endpoint of simulated nodes, its connections unchanged:
 * several requests at once on one connection, and as many replies, which belong to the requests by their
 * order alone.
 */
import { Failure } from "../../../src/core/reply.ts";
import { PEER_VERSION } from "../../../src/core/world.ts";
import { Pipelines } from "../../../src/server/resp/one-order.testkit.ts";
import { SimulatedClient } from "../../../src/server/resp/simulated.testkit.ts";
import { checkLinearizability } from "../../../src/sim/checkers/consistency/linearizability.ts";
import { MODELS } from "../../../src/sim/checkers/consistency/object-kinds.ts";
import { formatVerdict } from "../../../src/sim/checkers/verdict.ts";
import type { HistoryEvent } from "../../../src/sim/history/event.ts";
import { pairOperations } from "../../../src/sim/history/pair.ts";
import { SimulatedCluster } from "../../../src/sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../../src/sim/simulated-host.ts";
import { textOf } from "../../../src/sim/operations/workload.ts";

const KEYS = ["k0", "k1", "k2", "k3"];
const CLIENTS = 3;
const BURSTS = 30;
const MAX_PIPELINE_COMMANDS = 6;

interface Asked {
  readonly process: number;
  readonly f: string;
  readonly key: string;
  readonly value: string | null;
}

export function runPipelines(seed: number): readonly string[] {
  const cluster = new SimulatedCluster({ seed, nodes: 3, network: { delayMin: 0.5, delayMax: 20 } });
  const { scheduler, hosts } = cluster;
  const random = cluster.random.fork("pipelines");
  const events: HistoryEvent[] = [];
  let processes = 0;
  let open = 0;

  const client = (host: SimulatedHost): void => {
    const connection = new SimulatedClient(cluster, host);
    const note = (asked: Asked, type: HistoryEvent["type"], value: HistoryEvent["value"]): void => {
      events.push({ ...asked, type, value, time: scheduler.now(), node: host.name });
    };
    let bursts = 0;
    const next = (): void => {
      if (bursts++ === BURSTS) {
        open--;
        connection.close();
        return;
      }
      scheduler.after(20 * random.next(), burst);
    };
    const burst = (): void => {
      const lines: string[] = [];
      const waiting: Asked[] = [];
      const length = 1 + Math.floor(random.next() * MAX_PIPELINE_COMMANDS);
      for (let i = 0; i < length; i++) {
        const key = KEYS[Math.floor(random.next() * KEYS.length)]!;
        const process = processes++;
        const value = random.next() < 0.5 ? `v${process}` : null;
        const asked = { process, f: value === null ? "read" : "write", key, value };
        waiting.push(asked);
        note(asked, "invoke", value);
        lines.push(value === null ? `GET ${key}` : `SET ${key} ${value}`);
      }
      // Its reply is ready before those of the others.
      connection.send([...lines, "ECHO early"], (reply, place) => {
        const asked = waiting[place];
        if (asked === undefined) next();
        else if (reply instanceof Failure) note(asked, "info", asked.value);
        else note(asked, "ok", asked.f === "write" ? null : textOf(reply));
      });
    };
    open++;
    next();
  };

  cluster.start();
  if (!cluster.untilReady(30_000)) return ["the cluster was not ready after 30000 ms"];
  for (let i = 0; i < CLIENTS; i++) client(hosts[i % hosts.length]!);
  if (!scheduler.runUntil(() => open === 0, scheduler.now() + 60_000)) return ["some requests got no answer"];
  const verdict = checkLinearizability(pairOperations(events), MODELS.register);
  return verdict.ok === true ? [] : [formatVerdict(verdict)];
}

export function runPipelineOrder(seed: number): readonly string[] {
  const network = { delayMin: 0.2, delayMax: 8 };
  const cluster = new SimulatedCluster({
    seed,
    nodes: 5,
    defaultShards: 2,
    peerVersion: PEER_VERSION,
    network,
  });
  cluster.start();
  if (!cluster.untilReady(30_000)) return ["the cluster was not ready after 30000 ms"];
  const hosts = cluster.hosts.map(({ name }) => name);
  const pipelines = new Pipelines(cluster, { prefixes: [""], hosts, spans: true, scripts: false });
  cluster.scheduler.run(cluster.scheduler.now() + 4000);
  return pipelines.finish();
}
