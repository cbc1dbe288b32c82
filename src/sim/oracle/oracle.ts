/**
 * Checks a simulated cluster against the table of guarantees (src/core/replication/replications.ts) while its faults
 * last.
 */
import { binaryString } from "../../core/bytes.ts";
import { fewestDisks, type ShardSpec } from "../../core/replication/availability.ts";
import { waitsForAll } from "../../core/replication/in-sync.ts";
import type { Ack, Millis } from "../../core/replication/machine.ts";
import type { ReplicationChoice } from "../../core/replication/replications.ts";
import { Failure } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import type { Node } from "../../node/node.ts";
import { keysOf } from "../../node/requests/transactions/rounds.ts";
import type { Outcome } from "../operations/carry-out.ts";
import type { Verdict } from "../checkers/verdict.ts";
import type { Nemesis } from "../faults/nemesis.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import type { PlannedOperation } from "../operations/workload.ts";
import { DurabilityChecker, type PendingWrite } from "./durability.ts";
import { GroundTruth } from "./ground-truth.ts";
import { watchPace } from "./pace.ts";
import { shardProbes } from "./probes.ts";
import { ServiceChecker } from "./service.ts";
import { shardSpecOf } from "../faults/shard-spec.ts";

const TICK_MS = 250;

export interface OracleOptions {
  /** The keyspace that clients use. */
  readonly keyspace: string;
  /** The acknowledgement level of each client write; null: the keyspace's default. */
  readonly ack: Ack | null;
  /** The other replication settings that the keyspace migrates to during the history. */
  readonly migratesTo: readonly Pick<ReplicationChoice, "replication" | "answer" | "order">[];
  /**
   * Each key stays in its shard, and nodes talk to each other directly. Otherwise only durability is checked.
   */
  readonly hasFixedLayout: boolean;
  /** Where the number of replicas changes: the fewest that have counted since then. */
  readonly fewestReplicasSince: ((since: Millis) => number) | null;
  /** Until the first fault no frame is lost or late, so that no replica can be taken for missing. */
  readonly startsCalm: boolean;
}

/** Counts of the checks that the oracle made. */
export interface OracleCounts {
  readonly acknowledgements: number;
  readonly outages: number;
}

export class Oracle {
  readonly #cluster: SimulatedCluster;
  readonly #nemesis: Nemesis;
  readonly #node: Node;
  readonly #prefix: string;
  /** The number of disks guaranteed to hold a write that began at this time. */
  readonly #disksSince: (since: Millis) => number;
  readonly #truth: GroundTruth;
  readonly #durability: DurabilityChecker;
  readonly #service: ServiceChecker | null;
  #paces: readonly (() => Verdict)[] = [];
  #isStopped = false;

  /** Starts the oracle. Returns null if no node knows the keyspace. */
  static start(cluster: SimulatedCluster, nemesis: Nemesis, options: OracleOptions): Oracle | null {
    const node = cluster.hosts.find((host) =>
      host.node?.running?.context.table().keyspace(options.keyspace),
    )?.node;
    return node ? new Oracle(cluster, nemesis, options, node) : null;
  }

  private constructor(cluster: SimulatedCluster, nemesis: Nemesis, options: OracleOptions, node: Node) {
    const table = node.running!.context.table();
    this.#cluster = cluster;
    this.#nemesis = nemesis;
    this.#node = node;
    this.#prefix = `${options.keyspace}:`;
    const shard = shardSpecOf(table.catalog, table.keyspace(options.keyspace)!.groups[0]!);
    const others = options.migratesTo.map((other) => ({ quorum: null, conflicts: null, ...other }));
    const choices = [shard.choice, ...others];
    this.#disksSince = (since) => {
      const count = options.fewestReplicasSince?.(since) ?? shard.replicas.length;
      if (nemesis.done.length === 0 && isOnAllDisks(shard, options)) return count;
      return Math.min(
        ...choices.map((choice) => fewestDisks({ ...shard, choice }, options.ack ?? undefined, count)),
      );
    };
    this.#truth = new GroundTruth(cluster, nemesis, table.catalog);
    this.#durability = new DurabilityChecker(choices);
    this.#service = options.hasFixedLayout
      ? new ServiceChecker(cluster, this.#truth, node, table.catalog, options.ack)
      : null;
    cluster.onDurable = (host, bytes) => this.#durability.onDurable(host, bytes);
    const canSpareOne = (shard.choice.quorum?.w ?? 1) < shard.replicas.length;
    if (options.hasFixedLayout && options.startsCalm && canSpareOne)
      nemesis.onSlowNode = (slow) => this.#watchPaces(slow, options);
    this.#tick();
  }

  /** Each shard gets a writer, for as long as the slow node is the only fault. */
  #watchPaces(slow: SimulatedHost, { keyspace, ack }: OracleOptions): void {
    const { hosts, scheduler } = this.#cluster;
    const isSlow = (): boolean => this.#nemesis.done.length === 1 && this.#nemesis.isFaulty(slow);
    if (!isSlow()) return;
    const random = this.#cluster.random.fork("paces");
    const healthy = hosts.filter((host) => host !== slow);
    const spec = this.#node.running!.context.table().keyspace(keyspace)!;
    this.#paces = spec.groups
      .flatMap((group) => shardProbes(this.#cluster, this.#node, spec, group, ack))
      .filter(({ access }) => access === "write")
      .map((probe) => watchPace(scheduler, probe, random.pick(healthy), isSlow));
  }

  /** The faults are over: no more probes. Acknowledgements are still judged. */
  stopProbing(): void {
    this.#isStopped = true;
  }

  /**
   * Notes the start of a client operation. Call the result with its outcome, or undefined if there was none.
   */
  begin({ calls, watch, consistency }: PlannedOperation): (outcome: Outcome | undefined) => void {
    // The writes of a transaction that reads first are not known in advance.
    const judged = (call: CommandCall): PendingWrite | null =>
      // Other keyspaces make other promises.
      keysOf(call).every((key) => this.#isOwn(key)) ? this.#durability.begin(call) : null;
    const writes = watch === undefined ? calls.map(judged) : [];
    const since = this.#cluster.scheduler.now();
    return (outcome) => {
      const isServed = outcome !== undefined && !outcome?.some((reply) => reply instanceof Failure);
      writes.forEach((write, at) => {
        if (write === null) return;
        const reply = isServed ? outcome?.[at] : undefined;
        this.#durability.end(write, reply, this.#disksSince(since), this.#cluster.scheduler.now());
      });
      const [call] = calls;
      if (call === undefined || outcome === null || watch !== undefined || consistency !== undefined) return;
      const key = call.args[call.spec.keys(call.args)[0] ?? -1];
      // Other prefixes move between keyspaces, and the node captured at the start may die before it learns of
      // that.
      const group = key !== undefined && this.#isOwn(key) ? this.#node.groupOfKey(key, 0) : null;
      if (group !== null)
        this.#service?.noteOutcome(group, call.spec.access === "write" ? "write" : "read", isServed);
    };
  }

  verdicts(): readonly Verdict[] {
    return [
      this.#durability.verdict(),
      ...(this.#service?.refusals() ?? []),
      ...this.#paces.map((verdict) => verdict()),
    ];
  }

  get counts(): OracleCounts {
    return { acknowledgements: this.#durability.checked, outages: this.#service?.outages ?? 0 };
  }

  #isOwn(key: Uint8Array): boolean {
    return binaryString(key).startsWith(this.#prefix);
  }

  #tick(): void {
    if (this.#isStopped || this.#service === null) return;
    this.#truth.sample();
    this.#service.tick(this.#nemesis.hasLastingFault);
    this.#cluster.scheduler.after(TICK_MS, () => this.#tick());
  }
}

/** "All available replicas" can be counted only while no replica can have been excluded. */
const isOnAllDisks = ({ choice }: ShardSpec, { ack, startsCalm, migratesTo }: OracleOptions): boolean =>
  startsCalm && migratesTo.length === 0 && (ack === null ? waitsForAll(choice) : ack === "all");
