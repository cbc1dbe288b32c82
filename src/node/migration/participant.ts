/** What one node does in each phase of one keyspace's migration (SPEC.md). */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Migration } from "../../core/migration.ts";
import type { Clock, Done } from "../../core/world.ts";
import { isCaughtUp } from "../../replication/log/heir.ts";
import type { OrderedReplica } from "../../replication/log/ordered-replica.ts";
import type { Finding, MigrationCommand } from "../catalog/migration.ts";
import type { CatalogGroup } from "../catalog/state.ts";
import type { RoutingTable } from "../requests/routing-table.ts";

export interface MigrationHost {
  readonly clock: Clock;
  readonly self: NodeId;
  table(): RoutingTable;
  replica(group: GroupId): OrderedReplica | undefined;
  isUp(node: NodeId): boolean;
  isStopped(): boolean;
  /** `done`: what these groups have applied is in the store. */
  flush(groups: readonly GroupId[], done: Done): void;
  change(command: MigrationCommand, done: (ok: boolean) => void): void;
}

/** How long the keyspace may stand still before an attempt is given up. */
const patienceOf = (attempt: number, shards: number): Millis => 500 * attempt + 5 * shards;
/** It serves for so long between attempts, times the number of those that failed. */
const BACKOFF_MS = 1000;
/** A pause that has not ended by then is an outage, and not reported. */
const MEASURE_MS = 10_000;

export class Participant {
  readonly #host: MigrationHost;
  readonly #name: string;
  #step = 0;
  #since: Millis = 0;
  /** What is reported in this step, or about to be. */
  #told = new Set<Finding["is"]>();
  /** The seals that were proposed here: when first, and in which term last. */
  readonly #seals = new Map<GroupId, { readonly at: Millis; readonly term: number }>();
  readonly #pauses = new Map<GroupId, Millis>();

  constructor(host: MigrationHost, name: string) {
    this.#host = host;
    this.#name = name;
  }

  /** False: there is nothing more to do. */
  tend(): boolean {
    const table = this.#host.table();
    const keyspace = table.keyspace(this.#name);
    if (keyspace?.migration === undefined) return false;
    const { migration } = keyspace;
    if (migration.step !== this.#step) this.#enter(migration);
    const all = keyspace.groups.map((id) => table.group(id)!);
    const own = all.filter(({ replicas }) => replicas.includes(this.#host.self));
    if (own.length === 0) return false;
    if (migration.phase === "catching-up") this.#catchUp(migration, own, all);
    else if (migration.phase === "sealing") this.#seal(migration, own, all);
    else return migration.phase === "done" && this.#measure(migration);
    return true;
  }

  #enter({ step, phase }: Migration): void {
    this.#step = step;
    this.#since = this.#host.clock.now();
    this.#told = new Set();
    this.#pauses.clear();
    if (phase !== "done") this.#seals.clear();
  }

  get #elapsed(): Millis {
    return this.#host.clock.now() - this.#since;
  }

  /** Undefined also while it is of an earlier era. */
  #replicaOf({ id, era }: CatalogGroup): OrderedReplica | undefined {
    const replica = this.#host.replica(id);
    return replica?.era === (era?.number ?? 0) ? replica : undefined;
  }

  #catchUp({ attempt }: Migration, own: readonly CatalogGroup[], all: readonly CatalogGroup[]): void {
    if (this.#elapsed < BACKOFF_MS * (attempt - 1) || !holdersOf(all).every(this.#host.isUp)) return;
    // Flushed now, so that little is left to flush within the pause.
    if (own.every((group) => this.#isFit(group))) this.#report({ is: "ready" }, own);
  }

  #isFit(group: CatalogGroup): boolean {
    const replica = this.#replicaOf(group);
    const { replicas, settled } = group;
    if (replica === undefined || replica.isWaiting) return false;
    if (settled.length !== replicas.length || !replicas.every((node) => settled.includes(node))) return false;
    if (replica.appliedIndex < replica.machine.commitIndex) return false;
    return [...replica.machine.peersLag().keys()].every((node) => isCaughtUp(replica, node));
  }

  #seal(
    { step, attempt, reported }: Migration,
    own: readonly CatalogGroup[],
    all: readonly CatalogGroup[],
  ): void {
    const awaited = holdersOf(all).filter((node) => !reported.includes(node));
    const down = awaited.filter((node) => !this.#host.isUp(node));
    const patience = patienceOf(attempt, all.length);
    if (down.length > 0 || this.#elapsed > patience) {
      const reason =
        down.length > 0
          ? `${this.#names(down)} could not be reached`
          : `${this.#names(awaited)} did not reach the seal within ${patience} ms`;
      this.#report({ is: "stuck", reason }, []);
      return;
    }
    const replicas = own.flatMap((group) => this.#replicaOf(group) ?? []);
    for (const replica of replicas) this.#propose(replica, step);
    if (replicas.length < own.length || replicas.some(({ sealedBy }) => sealedBy !== step)) return;
    const sealed = replicas.map(({ group, appliedIndex, isLeader }) => ({
      group,
      base: appliedIndex,
      leads: isLeader,
    }));
    this.#report({ is: "sealed", replicas: sealed }, own);
  }

  #propose(replica: OrderedReplica, step: number): void {
    const { term } = replica.machine;
    const before = this.#seals.get(replica.group);
    if (!replica.isLeader || !replica.isReady || before?.term === term) return;
    this.#seals.set(replica.group, { at: before?.at ?? this.#host.clock.now(), term });
    replica.seal(step);
  }

  #measure({ reported }: Migration): boolean {
    const { clock, self, table } = this.#host;
    if (this.#seals.size === 0 || reported.includes(self) || this.#elapsed > MEASURE_MS) return false;
    for (const [id, { at }] of this.#seals) {
      const replica = this.#replicaOf(table().group(id)!);
      const serves = replica !== undefined && (replica.isLeader ? replica.isReady : !replica.isWaiting);
      if (serves && !this.#pauses.has(id)) this.#pauses.set(id, Math.ceil(clock.now() - at));
    }
    if (this.#pauses.size === this.#seals.size)
      this.#report({ is: "serving", pauses: [...this.#pauses.values()] }, []);
    return true;
  }

  /** Once these groups are flushed. After a failure a later look finds the same, and reports it again. */
  #report(finding: Finding, flushed: readonly CatalogGroup[]): void {
    const host = this.#host;
    const told = this.#told;
    if (told.has(finding.is)) return;
    told.add(finding.is);
    const report = {
      type: "migration-report",
      name: this.#name,
      step: this.#step,
      node: host.self,
      finding,
    } as const;
    const ended = (ok: boolean): void => {
      if (!ok) told.delete(finding.is);
    };
    const groups = flushed.map(({ id }) => id);
    host.flush(groups, (error) => (error === null ? host.change(report, ended) : ended(false)));
  }

  #names(ids: readonly NodeId[]): string {
    const { nodes } = this.#host.table().catalog;
    return nodes.flatMap(({ id, name }) => (ids.includes(id) ? name : [])).join(", ") || "a replica";
  }
}

const holdersOf = (groups: readonly CatalogGroup[]): readonly NodeId[] => [
  ...new Set(groups.flatMap(({ replicas }) => replicas)),
];
