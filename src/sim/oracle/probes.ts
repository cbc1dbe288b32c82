/** Probes that measure how long a group has failed to serve reads, or writes, through any node. */
import { binaryBytes } from "../../core/bytes.ts";
import { type GroupId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { Access } from "../../core/replication/availability.ts";
import type { Ack, Millis } from "../../core/replication/machine.ts";
import { promisesOf, type Replication } from "../../core/replication/replications.ts";
import { Failure } from "../../core/reply.ts";
import type { DatabaseCall } from "../../data/engine/database-call.ts";
import type { Node } from "../../node/node.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { deleteCommand, getCommand, setCommand } from "../operations/workload.ts";

/** Longer than a group takes to quiesce, so that faults also hit quiesced groups. */
const QUIET_MS = 2500;
export const ROUND_MS = 1000;

/** One probe request. Calls back only if it was served. */
type Attempt = (node: Node, served: () => void) => void;

export class Probe {
  readonly group: GroupId;
  readonly access: Access;
  readonly #cluster: SimulatedCluster;
  readonly #attempt: Attempt;
  servedAt: Millis;
  /** Since this time, probes through all nodes have failed. */
  failingSince: Millis | null = null;
  /** Whether a client has failed since the group last served a request. */
  isSuspect = false;
  #rounds = 0;
  #nextRoundAt: Millis = 0;

  constructor(cluster: SimulatedCluster, group: GroupId, access: Access, attempt: Attempt) {
    this.#cluster = cluster;
    this.group = group;
    this.access = access;
    this.#attempt = attempt;
    this.servedAt = cluster.scheduler.now();
  }

  /** A client's success is as good as a probe's: a busy shard is never probed. */
  noteServed(): void {
    this.servedAt = this.#cluster.scheduler.now();
    this.failingSince = null;
    this.isSuspect = false;
    this.#rounds = 0;
  }

  /**
   * Probes are sent only during a lasting fault or after a client failure, so that idle groups stay quiesced.
   */
  isDue(hasLastingFault: boolean): boolean {
    const now = this.#cluster.scheduler.now();
    if (now < this.servedAt + QUIET_MS || now < this.#nextRoundAt) return false;
    return hasLastingFault || this.isSuspect || this.#rounds > 0;
  }

  /** The first round asks one node, which is mostly enough. Later ones ask all. */
  sendRound(): void {
    const now = this.#cluster.scheduler.now();
    const running = this.#cluster.hosts.filter(({ node }) => node !== null);
    const turn = (Math.floor(now / ROUND_MS) + this.group) % Math.max(1, running.length);
    const isFirst = this.#rounds++ === 0;
    this.#nextRoundAt = now + ROUND_MS;
    if (!isFirst) this.failingSince ??= now;
    for (const { node, clock } of isFirst ? running.slice(turn, turn + 1) : running)
      clock!.deliver(() => this.#attempt(node!, () => this.noteServed()));
  }

  sendThrough({ node, clock }: SimulatedHost, served: () => void): void {
    clock!.deliver(() => this.#attempt(node!, served));
  }
}

/** The system group is read, and asked to drop a keyspace that does not exist. */
export function systemProbes(cluster: SimulatedCluster): readonly Probe[] {
  return [
    new Probe(cluster, SYSTEM_GROUP, "read", ({ running }, served) =>
      running?.administration.readCatalog((isCurrent) => isCurrent && served()),
    ),
    new Probe(cluster, SYSTEM_GROUP, "write", (node, served) =>
      node.admin({ type: "keyspace-drop", name: "probe" }, (result) => {
        if (!result.ok && result.code === "unknown-keyspace") served();
      }),
    ),
  ];
}

/**
 * `ack`: the level that client writes request. A probe with a weaker one could be lost, which the checkers
 * reject.
 */
export function shardProbes(
  cluster: SimulatedCluster,
  node: Node,
  { name, replication }: { readonly name: string; readonly replication: Replication },
  group: GroupId,
  ack: Ack | null,
): readonly Probe[] {
  let number = 0;
  while (node.groupOfKey(binaryBytes(`${name}:probe${number}`), 0) !== group) number++;
  const key = `${name}:probe${number}`;
  // A log replicates every command, so there the probe need not leave anything that watchers or scans would
  // see.
  const write = (): DatabaseCall =>
    promisesOf(replication).ordered ? deleteCommand(key) : setCommand(key, String(++number));
  const asked = ack !== null && promisesOf(replication).acks === true && { ack };
  const probe = (access: Access, call: () => DatabaseCall): Probe =>
    new Probe(cluster, group, access, (through, served) =>
      through.execute(call(), { timeout: ROUND_MS, ...(access === "write" && asked) }, (reply) => {
        if (!(reply instanceof Failure)) served();
      }),
    );
  return [probe("read", () => getCommand(key)), probe("write", write)];
}
