/**
 * Decides, for each shard that this node leads, whether to keep the leadership or transfer it. The policy is
 * in src/core/placement; this file gathers its inputs and performs the transfer.
 */
import type { LeadershipInfo } from "../../api/status.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import {
  type Distance,
  type LeaderCandidate,
  type LeaderView,
  type Siblings,
  sumOf,
} from "../../core/placement/leader-choice.ts";
import { LeaderSeat, type SeatDecision, type SeatRules } from "../../core/placement/leader-seat.ts";
import { zoneDistance } from "../../core/placement/zones.ts";
import type { CatalogKeyspace } from "../catalog/state.ts";
import type { NodeContext } from "../context.ts";
import type { Elections } from "../replicas/log/elections.ts";
import type { OrderedReplica } from "../replicas/log/ordered-replica.ts";
import { isCaughtUp } from "../replicas/log/transferee.ts";
import { settingAt } from "../settings.ts";
import type { Loads } from "../network/peers/loads.ts";

/** Why leaderships were handed over: to follow requests, to the preferred node, because the disk was full. */
export type MoveReason = "requests" | "preferred" | "disk-full";

type Field = Pick<LeaderView, "preferred" | "others" | "isDisplaced">;

interface Seat {
  readonly seat: LeaderSeat;
  preferred: NodeId | null;
  decision: SeatDecision | null;
}

/** Transfers to preferred nodes per round; shards without requests can wait. */
const MAX_TRANSFERS_TO_PREFERRED = 5;

const MANUAL_TOPIC = "manual-leader";

const MESSAGES = {
  requests: "handing a leadership over to the node that receives most of its requests",
  together: "handing a leadership over to the node that leads most shards of its keyspace",
  spread: "handing a leadership over: this node is saturated",
} as const;

const NOTHING: ReadonlyMap<NodeId, number> = new Map();

export class Leaderships {
  readonly #node: NodeContext;
  readonly #loads: Loads;
  readonly #elections: Elections;
  readonly #distance: Distance;
  readonly #seats = new Map<GroupId, Seat>();
  /** This round's leaders of keyspaces in use: how many shards each node leads, by the shards' replicas. */
  readonly #leads = new Map<CatalogKeyspace, Map<string, Map<NodeId, number>>>();
  /**
   * At most one transfer of an active shard per round: the shard is unavailable for the time of an election.
   */
  #mayFollow = true;
  /** The transfers to preferred nodes that remain in this round. */
  #toPreferred = MAX_TRANSFERS_TO_PREFERRED;
  readonly moves: Record<MoveReason, number> = { requests: 0, preferred: 0, "disk-full": 0 };

  constructor(node: NodeContext, loads: Loads, elections: Elections) {
    this.#node = node;
    this.#loads = loads;
    this.#elections = elections;
    this.#distance = zoneDistance((id) => node.table().catalog.nodes.find((each) => each.id === id)?.zone);
    node.inquiries.serve(MANUAL_TOPIC, (group: GroupId) =>
      this.#seatOf(group, node.options.placement.rules).seat.keepApart(node.clock.now()),
    );
  }

  /** Tells the node that an operator has made it the group's leader. */
  onManualTransfer(group: GroupId, to: NodeId): void {
    this.#node.inquiries.ask(to, MANUAL_TOPIC, group, () => undefined);
  }

  /** A new round of looking at all replicas begins. */
  begin(): void {
    this.#mayFollow = true;
    this.#leads.clear();
    // Each transfer adds an election, so none is made while elections queue or an event loop lags.
    const isCalm = !this.#elections.isBacklogged && this.#loads.lateness(this.#node.clock.now()) === 0;
    this.#toPreferred = isCalm ? MAX_TRANSFERS_TO_PREFERRED : 0;
    for (const group of this.#seats.keys())
      if (this.#node.replicas.get(group) === undefined) this.#seats.delete(group);
  }

  /** This node does not lead the group, or has reasons of its own to give it away. */
  vacate(replica: OrderedReplica): void {
    replica.demand.clear();
    const held = this.#seats.get(replica.group);
    if (held === undefined || held.decision === null) return;
    held.decision = null;
    held.seat.vacate();
  }

  /**
   * Once in each round, while this node leads the group and can serve. `mayMove`: nothing else changes in the
   * group just now.
   */
  reconcile(replica: OrderedReplica, preferred: NodeId | null, mayMove: boolean): void {
    const { clock, self, options } = this.#node;
    const { rules } = options.placement;
    const follow = settingAt(this.#node, "placement.leadersFollowWrites");
    const now = clock.now();
    const held = this.#seatOf(replica.group, rules);
    const counts = replica.demand.take();
    const field = this.#fieldOf(replica, preferred);
    held.preferred = field.preferred;
    held.decision = held.seat.look(now, follow ? counts : NOTHING, {
      self,
      distance: this.#distance,
      siblings: (held.decision?.costs.size ?? 0) > 0 ? this.#siblingsOf(replica.group) : undefined,
      ...field,
    });
    const { movesAt, costs } = held.decision;
    if (movesAt === null || now < movesAt || !mayMove) return;
    if (costs.size > 0) {
      if (!this.#mayFollow) return;
      this.#mayFollow = false;
    } else if (--this.#toPreferred < 0) return;
    held.seat.tried(now);
    this.#handOver(replica, held.seat, held.decision);
  }

  /** The leader cannot go on. */
  stepDown(replica: OrderedReplica, transferee: NodeId): void {
    this.#node.logger.info(
      { group: replica.group, to: transferee },
      "handing a leadership over: the disk is full",
    );
    this.#transfer(replica, transferee, "disk-full", () => undefined);
  }

  /** Null: this node does not lead the group, or has only just begun to. */
  describe(group: GroupId): LeadershipInfo | null {
    const held = this.#seats.get(group);
    return held === undefined || held.decision === null
      ? null
      : describe(group, held.preferred, held.decision, this.#node);
  }

  #seatOf(group: GroupId, rules: SeatRules): Seat {
    let held = this.#seats.get(group);
    if (held === undefined) {
      held = { seat: new LeaderSeat(rules), preferred: null, decision: null };
      this.#seats.set(group, held);
    }
    return held;
  }

  /** A node under maintenance is no candidate, and hands over even to another region if it must. */
  #fieldOf(replica: OrderedReplica, preferred: NodeId | null): Field {
    const { self, table } = this.#node;
    const isMarked = (id: NodeId): boolean =>
      table().catalog.nodes.some((node) => node.maintenance && node.id === id);
    const others = this.#candidates(replica).filter(({ node }) => !isMarked(node));
    const field = this.#withinLeaderRegion(replica.group, { preferred, others });
    if (!isMarked(self)) return field;
    const near = field.others.filter(({ fit }) => fit);
    const fit = near.length > 0 ? near : others.filter((candidate) => candidate.fit);
    if (fit.length === 0) return field;
    const next = fit.find(({ node }) => node === preferred) ?? fit[replica.group % fit.length]!;
    return { preferred: next.node, others, isDisplaced: true };
  }

  /** Leaves only the candidates in the keyspace's leader region, as long as one there can lead. */
  #withinLeaderRegion(group: GroupId, field: Field): Field {
    const { self, table } = this.#node;
    const region = table().keyspaceOfGroup(group)?.leaderRegion;
    if (region === undefined) return field;
    const isThere = (id: NodeId): boolean =>
      table().catalog.nodes.some((node) => node.id === id && node.region === region);
    const others = field.others.filter(({ node }) => isThere(node));
    if (isThere(self)) return { ...field, others };
    const fit = others.filter((candidate) => candidate.fit);
    const next = fit.find(({ node }) => node === field.preferred) ?? fit[0];
    return next === undefined ? field : { preferred: next.node, others, isDisplaced: true };
  }

  /** Only shards with the same replicas count, so that all their leaders see the same numbers. */
  #siblingsOf(group: GroupId): Siblings | undefined {
    const { self, clock } = this.#node;
    const table = this.#node.table();
    const keyspace = table.keyspaceOfGroup(group);
    if (keyspace === undefined) return undefined;
    const all = this.#leadsOf(keyspace).get(this.#replicasOf(group));
    const { replicas } = table.group(group)!;
    const regionOf = (id: NodeId): string | undefined =>
      table.catalog.nodes.find((node) => node.id === id)?.region;
    const near = replicas.filter((node) => regionOf(node) === regionOf(self));
    if (!near.includes(self)) return undefined;
    return {
      leads: new Map(near.map((node) => [node, all?.get(node) ?? 0])),
      saturated: new Set(
        near.filter((node) => this.#loads.isSaturated(clock.now(), node === self ? null : node)),
      ),
    };
  }

  #leadsOf(keyspace: CatalogKeyspace): ReadonlyMap<string, ReadonlyMap<NodeId, number>> {
    let leads = this.#leads.get(keyspace);
    if (leads !== undefined) return leads;
    this.#leads.set(keyspace, (leads = new Map()));
    for (const group of keyspace.groups) {
      const leader = this.#node.replicas.ordered(group)?.leader ?? null;
      if (leader === null) continue;
      const replicas = this.#replicasOf(group);
      const counts = leads.get(replicas) ?? new Map<NodeId, number>();
      leads.set(replicas, counts.set(leader, (counts.get(leader) ?? 0) + 1));
    }
    return leads;
  }

  #replicasOf(group: GroupId): string {
    return [...(this.#node.table().group(group)?.replicas ?? [])].sort((a, b) => a - b).join();
  }

  #candidates(replica: OrderedReplica): LeaderCandidate[] {
    const { self } = this.#node;
    return replica.configuration.voters
      .filter((node) => node !== self)
      .map((node) => ({
        node,
        fit: this.#node.transport.isUp(node) && !replica.host.isSlow(node) && isCaughtUp(replica, node),
        busy: this.#loads.isBusy(this.#node.clock.now(), node),
      }));
  }

  #handOver(
    replica: OrderedReplica,
    seat: LeaderSeat,
    { node: to, reason, rates, costs }: SeatDecision,
  ): void {
    const { group } = replica;
    const { clock, logger } = this.#node;
    const isForRequests = reason === "requests" || reason === "together" || reason === "spread";
    if (isForRequests) {
      const all = sumOf(rates);
      const percent = Math.round((100 * (rates.get(to) ?? 0)) / all);
      logger.info({ group, to, percent, rate: Math.round(all) }, MESSAGES[reason]);
    } else logger.info({ group, to }, "handing a leadership over to the preferred node");
    this.#transfer(replica, to, isForRequests ? "requests" : "preferred", () => {
      if (costs.size > 0) seat.gaveAway(clock.now());
      // If requests bring it back, their clients do not follow the leader after all.
      if (reason === "together") seat.keepApart(clock.now());
    });
  }

  #transfer(replica: OrderedReplica, to: NodeId, reason: MoveReason, moved: () => void): void {
    replica.administer({ type: "transfer", to }, (outcome) => {
      if (outcome.ok) {
        this.moves[reason]++;
        moved();
        return;
      }
      this.#node.logger.debug(
        { group: replica.group, error: outcome.error },
        "the hand-over did not happen; it is tried again",
      );
    });
  }
}

/** Reports relative times, because the clocks of other nodes differ. */
function describe(
  group: GroupId,
  preferred: NodeId | null,
  decision: SeatDecision,
  { clock, self, options, table }: NodeContext,
): LeadershipInfo {
  const follow = settingAt({ options, table }, "placement.leadersFollowWrites");
  const now = clock.now();
  const { node, reason, ideal, since, ledSince, restsUntil, movesAt, rates, costs } = decision;
  const rate = sumOf(rates);
  return {
    group,
    leader: self,
    follows: follow,
    preferred,
    wanted: node,
    reason,
    ideal,
    rate: rounded(rate),
    origins: [...rates]
      .map(([origin, each]) => ({ node: origin, rate: rounded(each), share: rate === 0 ? 0 : each / rate }))
      .filter((origin) => origin.rate > 0)
      .sort((a, b) => b.rate - a.rate || a.node - b.node),
    costs: [...costs].map(([candidate, cost]) => ({ node: candidate, cost: rounded(cost) })),
    leadsForMilliseconds: Math.round(now - ledSince),
    decidedForMilliseconds: Math.round(now - since),
    restsForMilliseconds: Math.max(0, Math.round(restsUntil - now)),
    movesInMilliseconds: movesAt === null ? null : Math.max(0, Math.round(movesAt - now)),
  };
}

const rounded = (value: number): number => Math.round(value * 100) / 100;
