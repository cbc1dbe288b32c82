/**
 * Handles another cluster that looks at this node's address for a member of this node's name. Either the node
 * has lost its directory and founded a second cluster by accident, or the callers are left over from a cluster
 * that was given up. A cluster that was never used gives way. Any other keeps its data and reports the claim,
 * and refuses writes if the callers have a majority and are more than all its own nodes.
 */
import type { OtherCluster } from "../../api/status.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Address, PeerIdentity } from "../../core/world.ts";
import { formatAddress } from "../../io/transport/address.ts";
import type { LargerCluster } from "../catalog/state.ts";
import type { Formation } from "../cluster/formation.ts";
import type { Healing } from "../cluster/healing.ts";
import type { StartupContext } from "../cluster/startup-context.ts";
import type { NodeOptions } from "../options.ts";
import type { MemberReport } from "../replicas/rollback/marks.ts";
import { shardStateOf } from "../replicas/shard-applier.ts";
import type { NodeState } from "../running/node-state.ts";

const ASK_INTERVAL_MS = 1000;
/** Members dial about once a second. */
const CLAIM_LIFETIME_MS = 10_000;

export class Claims {
  readonly #context: StartupContext;
  readonly #state: NodeState;
  readonly #options: NodeOptions;
  readonly #formation: Formation;
  readonly #healing: Healing;
  #askedAt: Millis = -Infinity;
  #claimedAt: Millis = -Infinity;

  constructor(
    context: StartupContext,
    state: NodeState,
    options: NodeOptions,
    formation: Formation,
    healing: Healing,
  ) {
    this.#context = context;
    this.#state = state;
    this.#options = options;
    this.#formation = formation;
    this.#healing = healing;
  }

  onSought({ cluster, node }: PeerIdentity, by: Address): void {
    const { identity, running } = this.#state;
    const now = this.#context.clock.now();
    // The operator has chosen the cluster of a node that joined, or whose cluster is named.
    if (running === null || !identity.founding || this.#options.clusterId !== undefined) return;
    if (cluster === identity.cluster || now - this.#askedAt < ASK_INTERVAL_MS) return;
    this.#askedAt = now;
    this.#formation.askMembers([by], ({ members, report }) => {
      if (running !== this.#state.running) return;
      if (!members.some(({ id, name }) => id === node && name === identity.name)) return;
      // Without a leader they could not admit this node.
      if (report.hasLeader && this.#isUnused()) {
        const others = members.filter(({ id }) => id !== node).map(({ peer }) => peer);
        this.#giveWay(cluster, [by, ...others]);
        return;
      }
      const claim = { cluster, address: formatAddress(by) };
      this.#report(claim);
      if (this.#mustYield(cluster, report)) this.#yield({ ...claim, node: running.identity.node });
    });
  }

  sweep(): void {
    const { table, identity, catalogCurrent } = this.#state;
    const now = this.#context.clock.now();
    // After a start, the callers need time to call again.
    if (!catalogCurrent) this.#claimedAt = now;
    const hasEnded = now - this.#claimedAt > CLAIM_LIFETIME_MS;
    if (hasEnded) this.#state.claimedBy = null;
    const { nodes, yieldsTo = null } = table.catalog;
    if (yieldsTo === null) return;
    // Only the claimed node hears the calls, so nobody could see them end after its removal.
    const isOver = yieldsTo.node === identity.node ? hasEnded : nodes.every(({ id }) => id !== yieldsTo.node);
    if (isOver || this.#options.clusterId !== undefined) this.#yield(null);
  }

  #mustYield(cluster: string, report: MemberReport): boolean {
    const { nodes, predecessors = [], yieldsTo = null, isChosen = false } = this.#state.table.catalog;
    if (yieldsTo !== null || isChosen) return false;
    // A recovered cluster is meant to replace the larger one.
    if (predecessors.some((old) => old.cluster === cluster)) return false;
    return report.hasLeader && report.connected.length > nodes.length;
  }

  /** After a failure, the next call or sweep tries again. */
  #yield(to: LargerCluster | null): void {
    const { running, catalogCurrent } = this.#state;
    const isChosen = this.#options.clusterId !== undefined;
    if (catalogCurrent)
      running!.administration.change({ type: "cluster-yield", to, isChosen }, () => undefined);
  }

  /** Whether the cluster has nothing but what its only node makes by itself. */
  #isUnused(): boolean {
    const { table, running, catalogCurrent, closing, isDamaged } = this.#state;
    const { nodes, keyspaces, users, groups } = table.catalog;
    if (!catalogCurrent || closing || isDamaged || nodes.length > 1 || keyspaces.length > 1) return false;
    if (users.length > (this.#options.needsUsers === true ? 1 : 0)) return false;
    return groups.every(({ id }) => {
      const replica = running!.replicas.ordered(id);
      // A ready leader has applied all that was acknowledged.
      return replica?.isReady === true && shardStateOf(replica)?.commandNumber === 0;
    });
  }

  #giveWay(cluster: string, others: readonly Address[]): void {
    const problem = `it had founded a second, unused cluster beside ${cluster}`;
    this.#context.logger.warn(
      { cluster },
      "this node's former cluster has called: leaving the unused new one",
    );
    this.#context.waitingFor(`cluster ${cluster} to take this node back`);
    this.#state.claimedBy = null;
    this.#healing.abandon(this.#state.identity, problem, others, (empty) => this.#formation.start(empty));
  }

  #report(claim: OtherCluster): void {
    if (this.#state.claimedBy === null)
      this.#context.logger.error(claim, "another cluster counts this node as its member: see kvorum doctor");
    this.#state.claimedBy = claim;
    this.#claimedAt = this.#context.clock.now();
  }
}
