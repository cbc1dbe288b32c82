/**
 * One chaos run: starts a cluster and clients, injects faults, heals them, does the final reads, and checks
 * the history.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { binaryBytes } from "../../../core/bytes.ts";
import { shardOfKey } from "../../../core/placement/layout.ts";
import {
  type Answer,
  isMerging,
  type Ordering,
  type Replication,
} from "../../../core/replication/replications.ts";
import { Failure } from "../../../core/reply.ts";
import { retry, sleepUnlessAborted } from "../../../io/world/retry.ts";
import { checkedChoice } from "../../../sim/checkers/checked-choice.ts";
import type { Judgement } from "../../../sim/operations/judge.ts";
import type { HistoryEvent } from "../../../sim/history/event.ts";
import { formatHistory } from "../../../sim/history/write.ts";
import { type WorkloadName, WORKLOADS } from "../../../sim/workloads/workloads.ts";
import type { Environment } from "../../shared/input/environment.ts";
import { hostOf, type NodeLayout } from "../../shared/launch/layout.ts";
import { connectFirst } from "../../shared/remote/resp-client.ts";
import { words } from "./carry-out.ts";
import { ChaosClients, type ClientConnection, type Endpoint } from "./clients.ts";
import { ChaosCluster } from "./cluster.ts";
import { type ChaosFault, demandsService, needsOf } from "./faults.ts";
import { acknowledgesOneDisk, inGenerations, untilConverged } from "./merging.ts";
import { ChaosNemesis } from "./nemesis.ts";
import { NodeNetwork } from "./network.ts";
import { type ChaosChange, ChaosOperator } from "./operator.ts";
import { LOOPBACK } from "./place.ts";
import { drawChaosSchedule } from "./schedule.ts";
import { acknowledgedBefore, exitCodeOf, type Gap, judgeChaos, longestGap } from "./verdict.ts";
import { Volume } from "./volumes.ts";

export interface ChaosOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly seconds: number;
  readonly workload: WorkloadName;
  readonly replication: Replication;
  readonly answer?: Answer;
  readonly order?: Ordering;
  readonly faults: readonly ChaosFault[];
  /** What an operator keeps changing of the keyspace meanwhile. Default: nothing. */
  readonly changes?: readonly ChaosChange[];
  /** Three or more. Nodes are dealt to them in turn. */
  readonly regions?: readonly string[];
  /** One way, between two regions. */
  readonly delayMs?: number;
  readonly clients: number;
  /** Must be empty or absent. Receives data, logs and, unless `out` is set, the history. */
  readonly directory: string;
  readonly out?: string;
  readonly self: readonly [program: string, ...args: string[]];
  readonly env: Environment;
  /** Clients go on after `seconds`, for up to a minute, until so many operations are acknowledged. */
  readonly minAcknowledged?: number;
  /** Ends the run: everything is killed and taken away, and it rejects. */
  readonly signal?: AbortSignal;
  /** Reports each event: time (milliseconds of the history), kind, node and text. */
  readonly tell: (at: number, what: string, node: string, text: string) => void;
}

export interface ChaosResult {
  readonly judgements: readonly Judgement[];
  readonly exitCode: 0 | 1 | 3;
  readonly events: readonly HistoryEvent[];
  /** The path of the history file. */
  readonly history: string;
  readonly struck: ReadonlyMap<ChaosFault, number>;
  /** How many changes of each kind the cluster has accepted. */
  readonly changed: ReadonlyMap<ChaosChange, number>;
  /** The longest time without an acknowledged operation while faults were active. */
  readonly gap: Gap;
  /** When everything had healed, in the history's milliseconds; null: it never did. */
  readonly recoveredAt: number | null;
}

const KEYSPACE = "chaos";
const SHARDS = 4;
/** For the writes that try each shard during a long cut or the loss of a region, which are no part of the history. */
const PROBES = { name: "probes", shards: SHARDS };
/** A slow machine may need minutes; a node that does not run ends the waiting at once. */
const START_LIMIT_MS = 600_000;
const HEAL_LIMIT_MS = 60_000;
const OVERTIME_LIMIT_MS = 60_000;
/** Longer than any request of a node takes, and than a node is paused: late answers are seen, too. */
const REPLY_TIMEOUT_MS = 12_000;
const HELLO_TIMEOUT_MS = 1000;
/** A node that is ready lets a client connect within this time. */
const CONNECT_LIMIT_MS = 5000;

/**
 * Rejects if the cluster cannot be started or `signal` aborts the run. Leaves no process, namespace or mount
 * behind.
 */
export async function runChaos(options: ChaosOptions): Promise<ChaosResult> {
  const { signal } = options;
  const needs = new Set(options.faults.map(needsOf));
  const network = needs.has("namespaces") || needs.has("netem") ? new NodeNetwork(options.nodes) : null;
  const volumes: Volume[] = [];
  const problems: string[] = [];
  let cluster: ChaosCluster | null = null;
  // Clean up even if this process exits unexpectedly.
  const cleanUp = (): void => {
    cluster?.closeNow();
    network?.remove();
    for (const volume of volumes) volume.remove();
  };
  process.on("exit", cleanUp);
  try {
    mkdirSync(options.directory, { recursive: true });
    if (needs.has("volumes"))
      for (let node = 1; node <= options.nodes; node++)
        volumes.push(new Volume(join(options.directory, `n${node}.img`)));
    cluster = await ChaosCluster.create({
      ...options,
      place: network ?? LOOPBACK,
      volumes,
      onDeath: (sentence) => problems.push(sentence),
    });
    const observed = await observe(options, cluster, network, problems);
    signal?.throwIfAborted();
    return observed;
  } finally {
    await cluster?.close();
    cleanUp();
    process.off("exit", cleanUp);
  }
}

async function observe(
  options: ChaosOptions,
  cluster: ChaosCluster,
  network: NodeNetwork | null,
  problems: string[],
): Promise<ChaosResult> {
  const { seed, nodes, replication, signal, tell, minAcknowledged = 0 } = options;
  cluster.startAll();
  const missing = await cluster.untilWhole(START_LIMIT_MS, signal);
  if (missing !== null) throw new Error(`the cluster did not start: ${[...problems, missing].join("; ")}`);
  const choice = checkedChoice(options);
  const merges = isMerging(replication);
  const { make } = WORKLOADS[options.workload];
  const workload = (merges ? inGenerations(make) : make)(`${KEYSPACE}:`);
  const { conflicts } = workload;
  await cluster.createKeyspace({
    name: KEYSPACE,
    ...choice,
    ...(merges && conflicts && { conflicts }),
    shards: SHARDS,
  });
  if (options.faults.some(demandsService))
    await cluster.createKeyspace({ ...PROBES, ...choice, ...(options.regions && { survives: "region" }) });
  const incomplete = await cluster.untilWhole(START_LIMIT_MS, signal);
  if (incomplete !== null) throw new Error(`the keyspace did not come to life: ${incomplete}`);

  const startedAt = performance.now();
  const now = (): number => performance.now() - startedAt;
  const endpoints = cluster.nodes.map(endpointOf);
  const clients = new ChaosClients({ seed, clients: options.clients, workload, endpoints, now });
  const duration = options.seconds * 1000;
  const schedule = drawChaosSchedule(seed, { faults: options.faults, nodes, duration });
  const say = (what: string, node: string, text: string): void => tell(now(), what, node, text);
  const onProblem = (sentence: string): void => {
    problems.push(sentence);
    say("PROBLEM", "", sentence);
  };
  const { changes = [] } = options;
  const operator = new ChaosOperator({
    seed,
    cluster,
    keyspace: KEYSPACE,
    replication,
    changes,
    tell: say,
    onProblem,
  });
  const nemesis = new ChaosNemesis({
    cluster,
    operator,
    network,
    schedule,
    now,
    tell: say,
    onProblem,
    unavailableShards: (limitMs) => unavailableShards(endpoints, PROBES, limitMs),
  });

  clients.start();
  signal?.addEventListener("abort", () => nemesis.heal(), { once: true });
  const struck = nemesis.run();
  operator.start();
  await sleepUnlessAborted(duration, signal);
  await nemesis.untilEachHasStruck();
  // A change fails if a fault hits the node that was asked, so each may need further turns.
  const hasEnough = (): boolean =>
    changes.every((change) => operator.changed.has(change)) &&
    acknowledgedBefore(clients.events, Infinity) >= minAcknowledged;
  await retry(hasEnough, (enough) => enough, { timeoutMs: OVERTIME_LIMIT_MS, signal });
  const endedAt = now();
  nemesis.heal();
  await Promise.all([struck, operator.stop()]);
  if (signal?.aborted === true) {
    await cluster.close();
    await clients.stop();
    signal.throwIfAborted();
  }
  say("heal", "", "all faults have ended");
  cluster.startAll();
  // Keep the clients running for a moment: recovery must work under load.
  await sleep(1000);
  await clients.stop();
  const lost =
    (await operator.untilSettled(HEAL_LIMIT_MS, signal)) ?? (await cluster.untilWhole(HEAL_LIMIT_MS, signal));
  let recoveredAt: number | null = null;
  const judgements: Judgement[] = [];
  if (lost === null) {
    say("", "", "all nodes are ready, all shards have all replicas");
    if (merges) judgements.push(await untilConverged(cluster, HEAL_LIMIT_MS, signal));
    else if (workload.settle !== undefined) await sleep(workload.settle, undefined, signal ? { signal } : {});
    recoveredAt = now();
    for (const endpoint of endpoints) {
      const reached = await clients.inTurn(endpoint, workload.keys.map(workload.lastRead), CONNECT_LIMIT_MS);
      if (!reached) onProblem(`${endpoint.name} is ready and lets no client connect`);
    }
  } else onProblem(`${HEAL_LIMIT_MS / 1000} s after all faults had ended: ${lost}`);
  problems.push(...(await stoppedReplicas(cluster)));
  await cluster.close();

  const { events } = clients;
  const history = options.out ?? join(options.directory, "history.jsonl");
  mkdirSync(dirname(history), { recursive: true });
  writeFileSync(history, formatHistory(events));
  const mayLoseWrites = nemesis.struck.has("wipe") && acknowledgesOneDisk(replication);
  if (mayLoseWrites) say("", "", `lost writes are not checked, as ${replication} may lose them in a wipe`);
  judgements.push(...judgeChaos({ workload, events, recoveredAt, problems, mayLoseWrites }));
  return {
    judgements,
    exitCode: exitCodeOf(judgements.map(({ verdict }) => verdict)),
    events,
    history,
    struck: nemesis.struck,
    changed: operator.changed,
    gap: longestGap(events, endedAt),
    recoveredAt,
  };
}

function endpointOf(node: NodeLayout): Endpoint {
  return { name: node.name, connect: () => connect(node) };
}

/** RESP3, in which a set is a set. A node that is paused accepts connections and says nothing. */
async function connect(node: NodeLayout): Promise<ClientConnection> {
  const connection = await connectFirst([{ host: hostOf(node), port: node.resp }], REPLY_TIMEOUT_MS);
  const giveUp = setTimeout(() => connection.close(), HELLO_TIMEOUT_MS);
  try {
    const hello = await connection.call(words("HELLO", "3"));
    if (hello instanceof Failure) throw new Error(hello.message);
    return connection;
  } catch (error) {
    connection.close();
    throw error;
  } finally {
    clearTimeout(giveUp);
  }
}

async function stoppedReplicas(cluster: ChaosCluster): Promise<readonly string[]> {
  const statuses = await cluster.statuses();
  return statuses.flatMap((status) =>
    (status?.replicas ?? []).flatMap(({ failed, group }) =>
      failed === null ? [] : [`${status!.name}: the replica of group ${group} stopped itself: ${failed}`],
    ),
  );
}

const RETRY_MS = 250;

/**
 * Checks that every shard accepts writes during a fault, as all protocols of `kvorum chaos` promise while a
 * majority is up.
 *
 * The shards of the keyspace that acknowledge no write at any node within `limitMs`.
 */
async function unavailableShards(
  endpoints: readonly Endpoint[],
  keyspace: { readonly name: string; readonly shards: number },
  limitMs: number,
): Promise<readonly number[]> {
  const deadline = performance.now() + limitMs;
  const left = new Set(Array.from({ length: keyspace.shards }, (_, shard) => shard));
  const connections = new Set<ClientConnection>();
  const isOver = (): boolean => left.size === 0 || performance.now() >= deadline;

  const probe = async (endpoint: Endpoint, shard: number): Promise<void> => {
    while (left.has(shard) && !isOver()) {
      // A node that refuses or drops the connection has not taken the write, which is all that counts here.
      const connection = await endpoint.connect().catch(() => null);
      if (connection !== null) connections.add(connection);
      const write = isOver() ? undefined : connection?.call(words("SET", keyOf(keyspace, shard), "1"));
      const isTaken = await write?.then(
        (reply) => !(reply instanceof Failure),
        () => false,
      );
      connection?.close();
      if (isTaken === true) left.delete(shard);
      else await sleep(RETRY_MS);
    }
  };
  const probes = [...left].flatMap((shard) => endpoints.map((endpoint) => probe(endpoint, shard)));
  while (!isOver()) await sleep(RETRY_MS);
  const unavailable = [...left];
  // A node that is cut off would keep its write until the request's timeout.
  for (const connection of connections) connection.close();
  await Promise.all(probes);
  return unavailable;
}

function keyOf({ name, shards }: { readonly name: string; readonly shards: number }, shard: number): string {
  for (let i = 0; ; i++)
    if (shardOfKey({ shards }, binaryBytes(`${name}:${i}`)) === shard) return `${name}:${i}`;
}
