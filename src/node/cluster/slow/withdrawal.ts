/**
 * Takes a slow node (slow-nodes.ts) out of the way of every group that can do without it. It hands Raft leaderships
 * over, and is left out of views. If its disk is over a limit, it also forwards requests as if it had no replica. None
 * of this needs a write to its disk.
 */
import type { FasterNodes } from "../../../api/transport.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../../core/ids.ts";
import { majorityOf } from "../../../core/replication/in-sync.ts";
import { isUnderWay } from "../../../core/replication/migration.ts";
import { quorumsOf } from "../../../core/replication/quorum-sets.ts";
import { servingHolders } from "../../catalog/quorums.ts";
import type { CatalogGroup } from "../../catalog/state.ts";
import type { NodeContext } from "../../context.ts";
import type { OrderedReplica } from "../../replicas/log/ordered-replica.ts";
import { bestTransferee } from "../../replicas/log/transferee.ts";
import type { SlowNodes } from "./slow-nodes.ts";

/** Each transfer is an election, and too many at once would time out. */
const MAX_TRANSFERS = 100;

const isMoving = ({ replicas, settled, view }: CatalogGroup): boolean =>
  view?.replicas !== replicas.length || settled.some((node) => !replicas.includes(node));

export class Withdrawal {
  /** As `KvorumNode.fasterNodes`. */
  fasterNodes: FasterNodes | undefined;
  readonly #node: NodeContext;
  readonly #slow: SlowNodes;
  readonly #onChange: () => void;
  readonly #transferring = new Set<GroupId>();
  /** The nodes that gave way to any other at the last call of `reconcile`. */
  #yielding: readonly NodeId[] = [];

  /** `onChange`: a node has begun or ceased to give way. */
  constructor(node: NodeContext, slow: SlowNodes, onChange: () => void) {
    this.#node = node;
    this.#slow = slow;
    this.#onChange = onChange;
  }

  /** Whether the node is slow, and enough replicas of the group are on faster ones. */
  givesWay(node: NodeId, id: GroupId): boolean {
    const { faster, keepsUp } = this.#slow.of(node);
    if (faster.length === 0) return false;
    const { table, replicas, isUp } = this.#node;
    const count = (nodes: readonly NodeId[]): number =>
      nodes.filter((each) => faster.includes(each) && isUp(each)).length;
    const hasMajority = (nodes: readonly NodeId[]): boolean => count(nodes) >= majorityOf(nodes.length);
    const group = table().group(id);
    const keyspace = table().keyspaceOfGroup(id);
    if (group?.view !== undefined) {
      // A move or a migration ends only when all replicas are members.
      const needsAll = isMoving(group) || isUnderWay(keyspace?.migration);
      if (keepsUp === true && (needsAll || !hasMajority(group.replicas))) return false;
      const { basis, enough, minimum = 1 } = group.view;
      return count(basis) >= enough && count(group.replicas) >= minimum;
    }
    const ordered = replicas.ordered(id);
    if (ordered !== undefined) {
      const { voters, outgoing } = ordered.configuration;
      return hasMajority(voters) && (outgoing.length === 0 || hasMajority(outgoing));
    }
    if (group === undefined || keyspace === undefined) return false;
    if (!table().merges(id)) return hasMajority(group.replicas) && hasMajority(group.settled);
    const holders = servingHolders(group);
    const { r, w } = quorumsOf(keyspace, holders.length);
    return count(holders) >= Math.max(1, r, w);
  }

  /** Whether the group may quiesce without the node. The system group does not, so that it knows the leader. */
  isAbsent(node: NodeId, group: GroupId): boolean {
    return group !== SYSTEM_GROUP && this.#slow.of(node).isBackedUp && this.givesWay(node, group);
  }

  reconcile(): void {
    const { self, table, replicas, isUp } = this.#node;
    const before = this.#yielding;
    const yielding = table().catalog.nodes.flatMap(({ id }) =>
      this.#slow.of(id).faster.length > 0 ? id : [],
    );
    this.#yielding = yielding;
    const faster = Object.fromEntries(yielding.map((node) => [node, this.#slow.of(node).faster]));
    const isNews = JSON.stringify(faster) !== JSON.stringify(this.fasterNodes ?? {});
    if (isNews) this.fasterNodes = faster;
    if (yielding.includes(self) || before.includes(self)) this.#reconcileReplicas();
    const returned = before.filter((node) => !yielding.includes(node));
    for (const node of returned)
      if (node !== self && isUp(node)) for (const replica of replicas.all()) replica.onReachable(node);
    if (returned.length > 0 || yielding.length !== before.length) this.#onChange();
  }

  #reconcileReplicas(): void {
    const { self, replicas } = this.#node;
    const { isBackedUp } = this.#slow.of(self);
    const leaders: OrderedReplica[] = [];
    for (const replica of replicas.all()) {
      if (!this.givesWay(self, replica.group)) replica.rejoin();
      else if (replica.kind === "ordered" && !replica.hasViews && replica.isLeader) {
        replica.rejoin();
        leaders.push(replica);
      } else if (this.#slow.disk === null) replica.rejoin();
      else replica.withdraw(isBackedUp);
    }
    // New views wait for the system group, and nobody waits for a quiesced one yet.
    const rank = ({ group, isQuiesced }: OrderedReplica): number =>
      group === SYSTEM_GROUP ? -1 : Number(isQuiesced);
    for (const replica of leaders.sort((a, b) => rank(a) - rank(b))) this.#handOver(replica);
  }

  #handOver(replica: OrderedReplica): void {
    const { self, logger, isUp } = this.#node;
    const { group } = replica;
    if (this.#transferring.has(group) || this.#transferring.size >= MAX_TRANSFERS) return;
    const to = bestTransferee(replica, (node) => isUp(node) && this.#slow.of(self).faster.includes(node));
    if (to === null) return;
    logger.info({ group, to }, "handing a leadership over: this node is slow");
    this.#transferring.add(group);
    // If it fails, the replica still leads at the next call of `reconcile`.
    replica.administer({ type: "transfer", to }, () => this.#transferring.delete(group));
  }
}
