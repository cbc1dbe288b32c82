/** What one node does in each phase of one keyspace's migration (SPEC.md). */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Migration } from "../../../core/replication/migration.ts";
import { isMerging } from "../../../core/replication/replications.ts";
import type { Finding } from "../../catalog/migration.ts";
import type { CatalogGroup } from "../../catalog/state.ts";
import { ROOM_WAIT_MS } from "../../catalog/planner/fit.ts";
import type { OrderedReplica } from "../../replicas/log/ordered-replica.ts";
import { CAUGHT_UP_ENTRIES, isCaughtUp } from "../../replicas/log/transferee.ts";
import type { MigrationContext } from "./context.ts";
import { Shadows } from "./shadows.ts";

/** How long the keyspace may stand still before an attempt is given up. */
const timeoutOf = (attempt: number, shards: number): Millis => 500 * attempt + 5 * shards;
/** The keyspace serves for this long between attempts, times the number of failed attempts. */
const BACKOFF_MS = 1000;
/** A pause that has not ended by then is an outage, and not reported. */
const MEASURE_MS = 10_000;
const PROGRESS_MS = 2000;

export class MigrationParticipant {
  readonly #context: MigrationContext;
  readonly #name: string;
  readonly #shadows: Shadows;
  #progress = { at: -Infinity, keys: 0 };
  #step = 0;
  #since: Millis = 0;
  /** Since when a holder has had no room to spare. */
  #shortSince: Millis | null = null;
  /** The findings that were, or are about to be, reported in this step. */
  #told = new Set<Finding["is"]>();
  /** The seals that were proposed here: when first, and in which term last. */
  readonly #seals = new Map<GroupId, { readonly at: Millis; readonly term: number }>();
  /** The groups whose followers have been told that the seal is committed. */
  readonly #announced = new Set<GroupId>();
  readonly #pauses = new Map<GroupId, Millis>();

  constructor(context: MigrationContext, name: string) {
    this.#context = context;
    this.#name = name;
    this.#shadows = new Shadows(context);
  }

  /** False: there is nothing more to do. */
  advance(): boolean {
    this.#shadows.prune();
    const table = this.#context.table();
    const keyspace = table.keyspace(this.#name);
    if (keyspace?.migration === undefined) return false;
    const { migration } = keyspace;
    if (migration.step !== this.#step) this.#enter(migration);
    const all = keyspace.groups.map((id) => table.group(id)!);
    const own = all.filter(({ replicas }) => replicas.includes(this.#context.self));
    if (own.length === 0) return false;
    if (migration.phase === "catching-up") this.#catchUp(migration, own, all);
    else if (migration.phase === "sealing") this.#seal(migration, own, all);
    else return migration.phase === "done" && this.#measure(migration);
    return true;
  }

  #enter({ step, phase }: Migration): void {
    this.#step = step;
    this.#since = this.#context.clock.now();
    this.#told = new Set();
    this.#shortSince = null;
    this.#pauses.clear();
    this.#announced.clear();
    if (phase !== "done") this.#seals.clear();
  }

  get #elapsed(): Millis {
    return this.#context.clock.now() - this.#since;
  }

  /** Also undefined while the replica is of an earlier protocol generation. */
  #replicaOf({ id, era }: CatalogGroup): OrderedReplica | undefined {
    const replica = this.#context.replicas.get(id);
    return replica?.kind === "ordered" && replica.era === (era?.number ?? 0) ? replica : undefined;
  }

  #catchUp({ attempt, to }: Migration, own: readonly CatalogGroup[], all: readonly CatalogGroup[]): void {
    if (isMerging(to.replication) && !this.#copy(own, null)) return;
    if (this.#elapsed < BACKOFF_MS * (attempt - 1) || !holdersOf(all).every(this.#context.isUp)) return;
    if (this.#told.has("ready") || !own.every((group) => this.#isFit(group))) return;
    // A follower that sends requests is not deferred, and so gets the seal at once.
    for (const group of own)
      if (group.view === undefined) this.#replicaOf(group)!.askLeadership(() => undefined);
    // Flushed now, so that little is left to flush within the pause.
    this.#report({ is: "ready" }, own);
  }

  /** True: the shadows here have all that this phase asks for. */
  #copy(own: readonly CatalogGroup[], seal: number | null): boolean {
    if (this.#givesUpForRoom(own)) return false;
    const finding = this.#shadows.copy(own, seal);
    if (finding !== null) this.#report(finding, []);
    if (finding !== null && finding.is !== "copied") return false;
    const progress = { at: this.#context.clock.now(), keys: this.#shadows.copiedKeys };
    if (
      seal === null &&
      progress.keys !== this.#progress.keys &&
      progress.at > this.#progress.at + PROGRESS_MS
    ) {
      this.#progress = progress;
      this.#told.delete("copying");
      this.#report({ is: "copying", keys: progress.keys }, []);
    }
    return own.map((group) => this.#shadows.catchUp(group, seal !== null)).every(Boolean);
  }

  /** The copiers pause by themselves. Giving up deletes the shadow, and so returns its space. */
  #givesUpForRoom(own: readonly CatalogGroup[]): boolean {
    const { clock, room } = this.#context;
    const reason = room().whyNotNow(
      this.#name,
      own.map(({ id }) => id),
    );
    this.#shortSince = reason === null ? null : (this.#shortSince ?? clock.now());
    if (reason === null || clock.now() - this.#shortSince! < ROOM_WAIT_MS) return false;
    this.#report({ is: "impossible", reason }, []);
    return true;
  }

  #isFit(group: CatalogGroup): boolean {
    const replica = this.#replicaOf(group);
    const { replicas, settled } = group;
    if (replica === undefined || replica.isWaiting) return false;
    if (settled.length !== replicas.length || !replicas.every((node) => settled.includes(node))) return false;
    if (replica.machine.commitIndex - replica.appliedIndex > CAUGHT_UP_ENTRIES) return false;
    return [...replica.machine.peersLag().keys()].every((node) => isCaughtUp(replica, node));
  }

  #seal(
    { step, attempt, reported, to }: Migration,
    own: readonly CatalogGroup[],
    all: readonly CatalogGroup[],
  ): void {
    const awaited = holdersOf(all).filter((node) => !reported.includes(node));
    const down = awaited.filter((node) => !this.#context.isUp(node));
    const timeout = timeoutOf(attempt, all.length);
    if (down.length > 0 || this.#elapsed > timeout) {
      const reason =
        down.length > 0
          ? `${this.#names(down)} could not be reached`
          : `${this.#names(awaited)} did not catch up with the seal within ${timeout} ms`;
      this.#report({ is: "stuck", reason }, []);
      return;
    }
    const replicas = own.flatMap((group) => this.#replicaOf(group) ?? []);
    for (const replica of replicas) this.#propose(replica, step);
    if (isMerging(to.replication) && !this.#copy(own, step)) return;
    if (replicas.length < own.length || replicas.some(({ sealedBy }) => sealedBy !== step)) return;
    const sealed = replicas.map(({ group, appliedIndex, isLeader }) => ({
      group,
      base: appliedIndex,
      leads: isLeader,
    }));
    this.#report({ is: "sealed", replicas: sealed }, isMerging(to.replication) ? [] : own);
  }

  #propose(replica: OrderedReplica, step: number): void {
    const { term } = replica.machine;
    const before = this.#seals.get(replica.group);
    if (!replica.isLeader || !replica.isReady) return;
    if (before?.term !== term) {
      this.#seals.set(replica.group, { at: before?.at ?? this.#context.clock.now(), term });
      replica.seal(step);
    } else if (replica.sealedBy === step && !this.#announced.has(replica.group)) {
      // Followers learn of a commit with the next entry, or else only after a delay.
      this.#announced.add(replica.group);
      replica.seal(step);
    }
  }

  #measure({ reported, to }: Migration): boolean {
    const { clock, self, table } = this.#context;
    if (this.#seals.size === 0 || reported.includes(self) || this.#elapsed > MEASURE_MS) return false;
    for (const [id, { at }] of this.#seals) {
      const serves = isMerging(to.replication) || this.#serves(table().group(id));
      if (serves && !this.#pauses.has(id)) this.#pauses.set(id, Math.ceil(clock.now() - at));
    }
    if (this.#pauses.size === this.#seals.size)
      this.#report({ is: "serving", pauses: [...this.#pauses.values()] }, []);
    return true;
  }

  #serves(group: CatalogGroup | undefined): boolean {
    const replica = group && this.#replicaOf(group);
    return replica !== undefined && (replica.isLeader ? replica.isReady : !replica.isWaiting);
  }

  /**
   * Reports once these groups are flushed. After a failure, a later pass finds the same and reports it again.
   */
  #report(finding: Finding, flushed: readonly CatalogGroup[]): void {
    const context = this.#context;
    const told = this.#told;
    if (told.has(finding.is)) return;
    told.add(finding.is);
    const report = {
      type: "migration-report",
      name: this.#name,
      step: this.#step,
      node: context.self,
      finding,
    } as const;
    const ended = (ok: boolean): void => {
      if (!ok) told.delete(finding.is);
    };
    const groups = flushed.map(({ id }) => id);
    context.state.flush(
      (error) => (error === null ? context.change(report, ({ ok }) => ended(ok)) : ended(false)),
      groups,
    );
  }

  #names(ids: readonly NodeId[]): string {
    const { nodes } = this.#context.table().catalog;
    return nodes.flatMap(({ id, name }) => (ids.includes(id) ? name : [])).join(", ") || "a replica";
  }
}

const holdersOf = (groups: readonly CatalogGroup[]): readonly NodeId[] => [
  ...new Set(groups.flatMap(({ replicas }) => replicas)),
];
