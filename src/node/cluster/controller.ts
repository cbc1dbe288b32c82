/**
 * Reconciles the cluster with the catalog. Every leader does so for its own group, so there is no controller
 * to fail over. Replicas are added as learners, caught up, and promoted by joint consensus (or by a view
 * change, in groups with views). Leaderships are moved to their desired nodes (leaderships.ts). The system
 * group's leader bootstraps a new cluster, carries out the planner's moves (rebalancer.ts), and forgets nodes
 * that have left.
 */
import { SINCE } from "../../core/versions.ts";
import { untilNextPeriod } from "../../core/algorithms/periods.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import { majorityOf } from "../../core/replication/in-sync.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { GroupRequest } from "../../core/replication/ordered.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { CatalogCommand } from "../catalog/command-types.ts";
import { holdsAnything } from "../catalog/node-commands.ts";
import { dueReport } from "../catalog/numbers.ts";
import {
  type Catalog,
  type CatalogNode,
  DEFAULT_KEYSPACE,
  SHARDS_OF_DEFAULT_KEYSPACE,
  sameNodes,
} from "../catalog/state.ts";
import type { NodeContext } from "../context.ts";
import type { OrderedReplica } from "../replicas/log/ordered-replica.ts";
import { bestTransferee, isCaughtUp, isReaderCaughtUp } from "../replicas/log/transferee.ts";
import type { MergingReplica } from "../replicas/merging/merging-replica.ts";
import type { Replica } from "../replicas/replica.ts";
import type { Space } from "../replicas/storage/space.ts";
import type { Leaderships } from "./leaderships.ts";
import type { Rebalancer } from "./rebalancer.ts";
import type { Splitter } from "../moving/splitting/splitter.ts";

const INTERVAL_MS = 250;
/** The interval while all groups are quiesced and the catalog is unchanged. */
const IDLE_INTERVAL_MS = 2000;
const TRANSFER_RETRY_MS = 5000;
/** Quiesced groups are checked round-robin, this many at a time: of a thousand, each once a minute. */
const QUIESCED_PER_PASS = 32;

interface Desired {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
}

export class Controller {
  readonly #node: NodeContext;
  readonly #space: Space;
  /** Null on a node that joined later. */
  readonly #founders: readonly CatalogNode[] | null;
  readonly #leaderships: Leaderships;
  readonly #rebalancer: Rebalancer;
  readonly #splitter: Splitter;
  /** Groups whose leader (this node) has a change under way. */
  readonly #changing = new Set<GroupId>();
  readonly #transferredAt = new Map<GroupId, Millis>();
  readonly #proposing = new Set<string>();
  #stopped = false;
  /** The inputs of the last full pass. While they are unchanged, quiesced groups need little attention. */
  #seen: { readonly catalog: Catalog; readonly diskFull: boolean } | null = null;
  #nextQuiesced = 0;
  /** All groups were quiesced at the last pass. */
  #isIdle = false;
  #timer: TimerHandle | null = null;

  constructor(
    node: NodeContext,
    leaderships: Leaderships,
    rebalancer: Rebalancer,
    splitter: Splitter,
    space: Space,
    founders: readonly CatalogNode[] | null,
  ) {
    this.#node = node;
    this.#space = space;
    this.#founders = founders;
    this.#leaderships = leaderships;
    this.#rebalancer = rebalancer;
    this.#splitter = splitter;
  }

  start(): void {
    this.#schedule(INTERVAL_MS);
  }

  /** Called when the catalog changes, so that an idle node does not wait for its next pass. */
  wake(): void {
    if (!this.#isIdle) return;
    this.#isIdle = false;
    this.#timer?.cancel();
    this.#schedule(INTERVAL_MS);
  }

  #schedule(interval: Millis): void {
    const { clock } = this.#node;
    if (this.#stopped) return;
    this.#timer = clock.setTimer(untilNextPeriod(interval, clock.wall()), () => {
      this.run();
      this.#schedule(this.#isIdle ? IDLE_INTERVAL_MS : INTERVAL_MS);
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  run(): void {
    const catalog = this.#node.table().catalog;
    this.#leaderships.begin();
    this.#rebalancer.reconcile();
    if (!this.#node.isBelowFloor()) this.#splitter.tick();
    this.#forgetEndedCase(catalog);
    for (const replica of this.#due(catalog)) {
      if (replica.membersBy === "acceptors") {
        this.#reportNumber(replica.group, replica.commandNumber);
        continue;
      }
      if (replica.membersBy === "themselves") {
        this.#reportHolder(replica);
        continue;
      }
      this.#reportReaders(replica);
      if (!replica.isReady) {
        this.#leaderships.vacate(replica);
        continue;
      }
      this.#reportNumber(replica.group, replica.applier.commandNumber ?? 0);
      if (this.#space.isFull) {
        this.#stepDown(replica);
        continue;
      }
      if (replica.membersBy === "views") {
        if (!this.#stepDownIfReplaced(replica)) this.#reconcileLeadership(replica);
        continue;
      }
      const desired = this.#desiredMembers(catalog, replica.group);
      if (desired !== null && this.#reconcile(replica, desired)) this.#reportSettled(replica);
      if (replica.group === SYSTEM_GROUP) this.#reconcileCatalog(catalog, replica);
      else if (desired !== null) this.#reconcileLeadership(replica);
    }
  }

  #due(catalog: Catalog): Replica[] {
    const replicas = [...this.#node.replicas.all()];
    const diskFull = this.#space.isFull;
    if (this.#seen?.catalog !== catalog || this.#seen.diskFull !== diskFull) {
      this.#seen = { catalog, diskFull };
      this.#isIdle = false;
      return replicas;
    }
    const from = this.#nextQuiesced;
    let quiesced = 0;
    const due = replicas.filter((replica) => {
      if (!replica.isQuiesced) return true;
      const at = quiesced++;
      return at >= from && at < from + QUIESCED_PER_PASS;
    });
    this.#isIdle = quiesced === replicas.length;
    this.#nextQuiesced = from + QUIESCED_PER_PASS < quiesced ? from + QUIESCED_PER_PASS : 0;
    return due;
  }

  /** One step towards the desired configuration. True when it is reached. */
  #reconcile(replica: OrderedReplica, desired: Desired): boolean {
    const present = replica.configuration;
    if (present.outgoing.length > 0 || this.#changing.has(replica.group)) return false;
    const missing = desired.voters.filter((node) => !present.voters.includes(node));
    const unknown = missing.filter((node) => !present.learners.includes(node));
    if (unknown.length > 0) {
      this.#change(replica, { voters: present.voters, learners: [...present.learners, ...unknown] });
      return false;
    }
    // In a quiet group a learner stays caught up long after its node has gone.
    if (missing.some((node) => !this.#node.isUp(node) || !isCaughtUp(replica, node))) return false;
    if (sameNodes(present.voters, desired.voters) && sameNodes(present.learners, desired.learners))
      return true;
    // A joint configuration commits nothing, and cannot be left, without a majority of the new voters.
    if (desired.voters.filter(this.#node.isUp).length < majorityOf(desired.voters.length)) return false;
    this.#change(replica, desired);
    return false;
  }

  #change(replica: OrderedReplica, to: Desired): void {
    this.#changing.add(replica.group);
    const request: GroupRequest = { type: "change", voters: [...to.voters], learners: [...to.learners] };
    this.#node.logger.info(
      { group: replica.group, voters: to.voters, learners: to.learners },
      "changing the members of a group",
    );
    replica.administer(request, (outcome) => {
      this.#changing.delete(replica.group);
      if (!outcome.ok && outcome.error !== "not-leader") {
        this.#node.logger.warn(
          { group: replica.group, error: outcome.error },
          "the membership change failed, retrying",
        );
      }
    });
  }

  #reportSettled(replica: OrderedReplica): void {
    const group = this.#node.table().group(replica.group);
    if (group === undefined || sameNodes(group.settled, group.replicas)) return;
    // Nodes that the report leaves out delete their replicas. So the configuration must be committed, which a
    // change to the same one confirms, and this replica must still lead.
    const { voters, learners } = replica.configuration;
    replica.administer({ type: "change", voters: [...voters], learners: [...learners] }, ({ ok }) => {
      if (!ok) return;
      replica.askLeadership((_until, leads) => {
        if (leads) this.#proposeOnce({ type: "group-settled", group: group.id, replicas: group.replicas });
      });
    });
  }

  /** Reports how far this holder of a merging shard has come in a move, until the catalog knows. */
  #reportHolder({ group: id, isReady, machine }: MergingReplica): void {
    const { self: node } = this.#node;
    if (machine.isRetired) return this.reportLeft(id);
    const group = this.#node.table().group(id);
    if (!isReady || group === undefined || !group.replicas.includes(node)) return;
    const { quorums, settled } = group;
    if (quorums === undefined) {
      if (!settled.includes(node)) this.#proposeOnce({ type: "group-held", group: id, node, held: true });
      return;
    }
    const { epoch, present, next, ready } = quorums;
    const isDue = next === null ? !present.members.includes(node) : machine.caughtUpIn === epoch;
    if (isDue && !ready.includes(node)) this.#proposeOnce({ type: "holder-ready", group: id, node, epoch });
  }

  /** Reports the new read replicas that this one has brought up to date. */
  #reportReaders(replica: OrderedReplica): void {
    for (const node of this.#node.table().group(replica.group)?.newReaders ?? [])
      if (isReaderCaughtUp(replica, node))
        this.#proposeOnce({ type: "reader-ready", group: replica.group, node });
  }

  reportMoved(group: GroupId, epoch: number): void {
    this.#proposeOnce({ type: "acceptors-moved", group, epoch });
  }

  /** A former holder has handed over everything. */
  reportLeft(id: GroupId): void {
    const { self } = this.#node;
    const group = this.#node.table().group(id);
    if (group?.settled.includes(self) === true)
      this.#proposeOnce({ type: "group-held", group: id, node: self, held: false });
  }

  /**
   * For groups with views: this node is no longer wanted, and all wanted live nodes have joined. It leaves
   * once it is not the first member.
   */
  #stepDownIfReplaced(replica: OrderedReplica): boolean {
    const { self, isUp } = this.#node;
    const wanted = this.#node.table().group(replica.group)?.replicas ?? [self];
    const { voters } = replica.configuration;
    if (wanted.includes(self) || wanted.some((node) => isUp(node) && !voters.includes(node))) return false;
    const transferee = this.#transfereeOf(replica, (node) => wanted.includes(node));
    if (transferee !== null) replica.administer({ type: "transfer", to: transferee }, () => undefined);
    return true;
  }

  /** Picks the transferee; null if no replica can take over, or a transfer was tried recently. */
  #transfereeOf(replica: OrderedReplica, isFit: (node: NodeId) => boolean): NodeId | null {
    const now = this.#node.clock.now();
    const last = this.#transferredAt.get(replica.group);
    const transferee = bestTransferee(replica, (node) => this.#node.isUp(node) && isFit(node));
    if (transferee === null || (last !== undefined && now - last < TRANSFER_RETRY_MS)) return null;
    for (const [group, at] of this.#transferredAt)
      if (now - at >= TRANSFER_RETRY_MS) this.#transferredAt.delete(group);
    this.#transferredAt.set(replica.group, now);
    return transferee;
  }

  /**
   * A leader that cannot write hands over to one that can; it gets the leadership back once it has caught up
   * again.
   */
  #stepDown(replica: OrderedReplica): void {
    // Between full disks the leadership would go round. Without a log, though, not even deletions work here.
    const transferee = this.#transfereeOf(
      replica,
      (node) => !this.#space.canLog || !this.#space.isFullAt(node),
    );
    if (transferee === null) return;
    this.#leaderships.vacate(replica);
    this.#leaderships.stepDown(replica, transferee);
  }

  #reconcileLeadership(replica: OrderedReplica): void {
    const preferred = this.#node.table().group(replica.group)?.replicas[0] ?? null;
    this.#leaderships.reconcile(replica, preferred, !this.#changing.has(replica.group));
  }

  #reconcileCatalog(catalog: Catalog, system: OrderedReplica): void {
    if (catalog.version === 0) {
      if (this.#founders !== null) this.#proposeOnce({ type: "cluster-found", nodes: this.#founders });
      return;
    }
    if (!catalog.keyspaces.some((keyspace) => keyspace.name === DEFAULT_KEYSPACE)) {
      this.#proposeOnce({
        type: "keyspace-create",
        spec: {
          name: DEFAULT_KEYSPACE,
          shards: this.#node.options.defaultShards ?? SHARDS_OF_DEFAULT_KEYSPACE,
          ...this.#node.options.defaultKeyspace,
        },
      });
    }
    for (const node of catalog.nodes) {
      const voting = system.configuration.voters.includes(node.id) || catalog.systemVoters.includes(node.id);
      if (node.leaving && !voting && !holdsAnything(catalog, node.id)) {
        this.#proposeOnce({ type: "node-forget", node: node.id });
      }
    }
  }

  #desiredMembers(catalog: Catalog, group: GroupId): Desired | null {
    if (group === SYSTEM_GROUP) {
      if (catalog.version === 0) return null;
      const voters = catalog.systemVoters;
      return {
        voters,
        learners: catalog.nodes.map((node) => node.id).filter((node) => !voters.includes(node)),
      };
    }
    const shard = this.#node.table().group(group);
    return shard === undefined ? null : { voters: shard.replicas, learners: [] };
  }

  #reportNumber(id: GroupId, commandNumber: number): void {
    const group = this.#node.table().group(id);
    const report = group === undefined ? null : dueReport(group, commandNumber);
    if (report !== null) this.#proposeOnce(report);
  }

  #forgetEndedCase({ quarantine }: Catalog): void {
    const node = this.#node;
    if (!node.leadsSystemGroup() || node.table().clusterVersion < SINCE.forgottenCases) return;
    const ended = quarantine?.cases.find(({ until }) => until <= node.clock.wall());
    if (ended !== undefined) this.#proposeOnce({ type: "quarantine-forget", until: ended.until });
  }

  #proposeOnce(command: CatalogCommand): void {
    const key = JSON.stringify(command);
    if (this.#proposing.has(key)) return;
    this.#proposing.add(key);
    this.#node.change(command, () => this.#proposing.delete(key));
  }
}
