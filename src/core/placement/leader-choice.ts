/**
 * Cost-based leader placement. A request that enters through node o costs the distance from o to the leader,
 * and the best leader minimises the total. If requests are few or evenly spread, the preferred node leads,
 * which keeps leaders balanced. Shards of one keyspace that are in use share a leader instead, so that their
 * writes share messages and syncs, until that node is saturated.
 */
import type { NodeId } from "../ids.ts";

export interface LeaderCandidate {
  readonly node: NodeId;
  /** The node is up, is a voter and has caught up. */
  readonly fit: boolean;
  /** The node is far busier than the others and should get no more load. */
  readonly busy: boolean;
}

/** The distance from a request's entry node to the leader: 0 from a node to itself, otherwise positive. */
export type Distance = (from: NodeId, to: NodeId) => number;

/** The shards of one keyspace that have the same replicas, as led in the leader's region. */
export interface Siblings {
  /** How many of them each node leads, this shard included. */
  readonly leads: ReadonlyMap<NodeId, number>;
  /** The nodes whose event loops have no time to spare. */
  readonly saturated: ReadonlySet<NodeId>;
}

export interface LeaderView {
  readonly self: NodeId;
  /** The preferred leader in the catalog; null if there is none. */
  readonly preferred: NodeId | null;
  /** The other members that vote. */
  readonly others: readonly LeaderCandidate[];
  /** Requests a second that come in through each node. */
  readonly rates: ReadonlyMap<NodeId, number>;
  /** The part of this node's rate that comes from clients which send to the leader, wherever it is. */
  readonly directRate?: number;
  readonly siblings?: Siblings | undefined;
  /** The leadership does not join those of its siblings. */
  readonly staysApart?: boolean;
  readonly distance: Distance;
  /** This node is outside the leader region or under maintenance, so the preferred node leads in any case. */
  readonly isDisplaced?: boolean;
}

/**
 * The reason for a choice of leader.
 * - `requests`: leading there costs at most half as much as here
 * - `near`: the leader stays, as no node is clearly nearer to the requests
 * - `preferred`: requests are too few to matter, or evenly spread
 * - `together`: that node leads the most siblings, and no node is saturated
 * - `spread`: this node is saturated, and that one leads the fewest siblings
 * - `busy`, `unfit`: the leader stays, as the ideal node is overloaded or cannot lead now
 */
export type LeaderReason = "requests" | "near" | "preferred" | "together" | "spread" | "busy" | "unfit";

export interface LeaderChoice {
  readonly node: NodeId;
  readonly reason: LeaderReason;
  /** The node that would lead if it were not busy or unfit; otherwise the same as `node`. */
  readonly ideal: NodeId;
  /** The mean distance of a request if that node led. Empty: there are too few requests. */
  readonly costs: ReadonlyMap<NodeId, number>;
}

export interface ChoiceRules {
  /** Below this total rate, in requests per second, requests do not affect the choice. */
  readonly minimalRate: number;
  /**
   * Leadership follows the requests if the other node costs at most this fraction of the current cost: with
   * two nodes, if it brings twice as many requests. Well below 1, so that noise neither moves a leader nor
   * moves it back.
   */
  readonly clearlyLess: number;
  /**
   * The preferred node leads if that costs at most so many times as much as here, or where it would lead
   * otherwise.
   */
  readonly aboutTheSame: number;
  /**
   * From this rate of all siblings, estimated from the shard's own, they move together: their writes then meet
   * in turns. They stay together down to half of it.
   */
  readonly togetherRate: number;
}

export const CHOICE_RULES: ChoiceRules = {
  minimalRate: 5,
  clearlyLess: 0.5,
  aboutTheSame: 1.25,
  togetherRate: 100,
};

/** A pure function. Each leader evaluates it for its own shard. */
export function chooseLeader(view: LeaderView, rules: ChoiceRules = CHOICE_RULES): LeaderChoice {
  const { self, preferred, others } = view;
  const costs = costsOf(view, rules);
  const here = costs.get(self) ?? 0;
  const wished = others.find(({ node }) => node === preferred);
  if (view.isDisplaced === true && wished !== undefined)
    return settle(self, { ...wished, busy: false }, "preferred", new Map());
  const siblingsRate = costs.size === 0 ? 0 : rateOfSiblings(view);
  const siblings = siblingsRate >= rules.togetherRate / 2 ? view.siblings : undefined;
  const relief = siblings && reliefOf(view, siblings);
  if (relief !== undefined) return settle(self, relief, "spread", costs);
  const nearest = nearestOf(view, costs);
  const least = nearest === null ? here : costs.get(nearest.node)!;
  if (nearest !== null && least <= here * rules.clearlyLess) {
    // Choose the preferred node if it is about as near, or leadership would move twice.
    const isAsGood = wished?.fit === true && !wished.busy;
    const wins = isAsGood && costs.get(wished.node)! <= least * rules.aboutTheSame;
    const best = wins ? wished : nearest;
    // A saturated node would spread what it gets.
    const busy = best.busy || siblings?.saturated.has(best.node) === true;
    return settle(self, { ...best, busy }, "requests", costs);
  }
  if (siblings !== undefined) {
    const home = siblingsRate >= rules.togetherRate ? homeOf(view, siblings, costs, rules) : undefined;
    if (home !== undefined) return settle(self, home, "together", costs);
    return { node: self, reason: "near", ideal: self, costs };
  }
  if (preferred === self && costs.size === 0) return { node: self, reason: "preferred", ideal: self, costs };
  if (wished !== undefined) {
    const cost = costs.get(wished.node) ?? 0;
    const wouldStay = costs.size === 0 || least > cost * rules.clearlyLess;
    if (cost <= here * rules.aboutTheSame && wouldStay) return settle(self, wished, "preferred", costs);
  }
  // Leadership stays: no node is clearly nearer, or there is no preferred node that votes.
  const reason = costs.size > 0 ? "near" : preferred === null ? "preferred" : "unfit";
  return { node: self, reason, ideal: reason === "unfit" ? preferred! : self, costs };
}

export const sumOf = (values: ReadonlyMap<NodeId, number>): number =>
  [...values.values()].reduce((sum, each) => sum + each, 0);

/** 0 if the shard has no siblings. */
function rateOfSiblings({ siblings, rates }: LeaderView): number {
  const shards = siblings === undefined ? 0 : sumOf(siblings.leads);
  return shards > 1 ? shards * sumOf(rates) : 0;
}

/** The node that takes a leadership from this saturated one, unless the two would only swap their roles. */
function reliefOf({ self, others }: LeaderView, { leads, saturated }: Siblings): LeaderCandidate | undefined {
  if (!saturated.has(self)) return undefined;
  return others
    .filter(({ node, fit, busy }) => fit && !busy && (leads.get(node) ?? Infinity) < leads.get(self)! - 1)
    .sort((a, b) => leads.get(a.node)! - leads.get(b.node)! || a.node - b.node)[0];
}

/** A node that led more would exceed its limit of active groups, and quiesce them after each lone write. */
const MAX_TOGETHER = 32;

/** The other node at which the siblings gather, unless that takes this shard away from its requests. */
function homeOf(
  { self, others, rates, directRate = 0, staysApart, distance }: LeaderView,
  { leads, saturated }: Siblings,
  costs: LeaderChoice["costs"],
  { aboutTheSame }: ChoiceRules,
): LeaderCandidate | undefined {
  if (staysApart === true || saturated.size > 0 || sumOf(leads) > MAX_TOGETHER) return undefined;
  const [most] = [...leads].sort(([a, ofA], [b, ofB]) => ofB - ofA || a - b)[0]!;
  const home = others.find(({ node }) => node === most);
  if (home === undefined) return undefined;
  const there = costs.get(most)! - (directRate * distance(self, most)) / sumOf(rates);
  return there - costs.get(self)! <= aboutTheSame - 1 ? home : undefined;
}

function settle(
  self: NodeId,
  { node, fit, busy }: LeaderCandidate,
  reason: Exclude<LeaderReason, "near" | "busy" | "unfit">,
  costs: LeaderChoice["costs"],
): LeaderChoice {
  if (!fit) return { node: self, reason: "unfit", ideal: node, costs };
  if (busy) return { node: self, reason: "busy", ideal: node, costs };
  return { node, reason, ideal: node, costs };
}

/** The mean distance of a request, for each node that may lead. */
function costsOf({ self, others, rates, distance }: LeaderView, { minimalRate }: ChoiceRules) {
  const costs = new Map<NodeId, number>();
  const rate = sumOf(rates);
  if (rate < minimalRate) return costs;
  for (const node of [self, ...others.map((other) => other.node)]) {
    let cost = 0;
    for (const [origin, each] of rates) cost += each * distance(origin, node);
    costs.set(node, cost / rate);
  }
  return costs;
}

/**
 * The cheapest other node, ties broken by id. Null if this node is no more expensive, or costs are unknown.
 */
function nearestOf({ self, others }: LeaderView, costs: LeaderChoice["costs"]): LeaderCandidate | null {
  let nearest: LeaderCandidate | null = null;
  let least = costs.get(self) ?? 0;
  for (const other of [...others].sort((a, b) => a.node - b.node)) {
    const cost = costs.get(other.node);
    if (cost === undefined || cost >= least) continue;
    nearest = other;
    least = cost;
  }
  return nearest;
}
