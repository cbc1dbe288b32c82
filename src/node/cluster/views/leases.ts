/**
 * Node leases: a node that holds one may answer clients in the views that it belongs to (V5 of
 * src/core/replication/views.ts). Each is a sub-lease of the system group leader's own lease and cannot outlast it, so
 * the next leader finds all leases expired.
 *
 *   node ──renew──▶ system leader: am I still the leader, and until when?
 *        ◀─lease──  valid until then, counted from when the node asked
 */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { deleteWhere } from "../../../core/gone.ts";
import type { Complaint } from "./links.ts";

/** The peers with which a node cannot replicate. Sent from version 5 on, and only if there are any. */
export interface Troubles {
  /** Nodes with which it shares a group, and to which it has no connection. */
  readonly unreachable: readonly NodeId[];
  /** Members from which its replica of the group has long seen no progress. */
  readonly stalled: readonly { readonly group: GroupId; readonly node: NodeId }[];
}

/**
 * A first member steps down: it no longer answers in this or any earlier view of the group. `to` should
 * succeed it.
 */
export interface Resignation {
  readonly group: GroupId;
  readonly epoch: number;
  readonly to: NodeId;
}

export type LeaseMessage =
  /**
   * `id` is chosen by the sender. The other fields hold from now on, and are repeated in each renewal.
   * `failed`: groups whose replica there has stopped for good. `stops`: this process no longer answers in any
   * group. `idle`: the node has had no requests for a while.
   */
  | {
      readonly type: "renew";
      readonly id: number;
      readonly failed: readonly GroupId[];
      readonly resigned: readonly Resignation[];
      readonly stops: boolean;
      readonly idle: boolean;
      readonly troubles?: Troubles;
    }
  /**
   * `left`: the lease's duration in milliseconds, from when the renewal was sent. `without`: groups in which
   * the node is no longer wanted. `version`: the catalog version whose views the node must know before it may
   * answer. `sleeps`: all nodes are idle, so it need not renew until it gets a request.
   */
  | {
      readonly type: "lease";
      readonly id: number;
      readonly left: Millis;
      readonly version: number;
      readonly without: readonly GroupId[];
      readonly sleeps: boolean;
    }
  /** Some node is no longer idle: from now on, a node that does not renew its lease counts as gone. */
  | { readonly type: "wake" };

export type Renewal = Extract<LeaseMessage, { readonly type: "renew" }>;
export type Lease = Extract<LeaseMessage, { readonly type: "lease" }>;

/** The maximum difference between the clock rates of two nodes. */
const MAX_DRIFT = 0.05;
/** Renewals without an answer that are remembered: more than are under way at the longest round trip. */
const MAX_PENDING_RENEWALS = 64;

/** What a node knows of its own lease. */
export class HeldLease {
  #until: Millis = -Infinity;
  /**
   * The groups that the newest lease leaves out, and the end of the last one that did not. The leader waits for
   * that end in any case, so to stop sooner would only hold requests for longer.
   */
  #without: ReadonlyMap<GroupId, Millis> = new Map();
  #lastId = 0;
  /** The newest renewal that was answered; answers to earlier ones are obsolete. */
  #newest = 0;
  /** When each renewal was sent. */
  readonly #asked = new Map<number, Millis>();
  /** Resignations, kept until there is a later view. */
  readonly #resigned = new Map<GroupId, Resignation>();
  #stops = false;
  #resumedAt: Millis = -Infinity;

  /** This node may answer clients of the group until then. */
  untilFor(group: GroupId): Millis {
    const isGivenUp = this.#stops || this.#resigned.has(group);
    return isGivenUp ? -Infinity : (this.#without.get(group) ?? this.#until);
  }

  /** Whether the node has a lease, if only for some groups. */
  isValid(now: Millis): boolean {
    return now <= this.#until;
  }

  /** The machine was suspended until then, which voids the lease and the renewals under way. */
  drop(resumedAt: Millis): void {
    if (resumedAt <= this.#resumedAt) return;
    this.#resumedAt = resumedAt;
    this.#until = -Infinity;
    this.#without = new Map([...this.#without.keys()].map((group) => [group, -Infinity]));
    this.#asked.clear();
  }

  resign(resignation: Resignation): void {
    this.#resigned.set(resignation.group, resignation);
  }

  /** Permanent: only the next process gets a lease again. */
  stop(): void {
    this.#stops = true;
  }

  /**
   * `epochOf`: the epoch of the view that the local replica knows; undefined if the group is gone. Returns
   * the groups whose resignation is now complete.
   */
  enterViews(epochOf: (group: GroupId) => number | undefined): readonly GroupId[] {
    const entered = [...this.#resigned.values()]
      .filter(({ group, epoch }) => (epochOf(group) ?? Infinity) > epoch)
      .map(({ group }) => group);
    for (const group of entered) this.#resigned.delete(group);
    return entered;
  }

  renew(now: Millis, failed: readonly GroupId[], idle: boolean): Renewal {
    const id = ++this.#lastId;
    this.#asked.set(id, now);
    this.#asked.delete(id - MAX_PENDING_RENEWALS);
    return { type: "renew", id, failed, resigned: [...this.#resigned.values()], stops: this.#stops, idle };
  }

  /** Returns false if the lease is obsolete. */
  onLease({ id, left, without }: Lease): boolean {
    const asked = this.#asked.get(id);
    this.#asked.delete(id);
    if (asked === undefined || id < this.#newest) return false;
    this.#newest = id;
    this.#without = new Map(without.map((group) => [group, this.#without.get(group) ?? this.#until]));
    const until = asked + left * (1 - MAX_DRIFT);
    if (until <= this.#until) return false;
    this.#until = until;
    return true;
  }
}

/** The system group leader's record of the leases that it has granted, and of the nodes that asked. */
export class GivenLeases {
  /** How long a reachable node may go without renewing before it counts as gone. */
  gracePeriod: Millis;
  readonly #since: Millis;
  readonly #until = new Map<NodeId, Millis>();
  readonly #heard = new Map<NodeId, Millis>();
  /** Each node's latest renewal. */
  readonly #said = new Map<NodeId, Renewal>();
  /** By node and group: the view from which it was first left out since it last asked for a lease. */
  readonly #leftOutOf = new Map<NodeId, Map<GroupId, number>>();
  /** Quiesced nodes, which need not renew. */
  readonly #sleeping = new Set<NodeId>();
  /**
   * Until when a node may still answer in a group in which it is not wanted: by the last lease that did not
   * leave it out.
   */
  readonly #releases = new Map<NodeId, Map<GroupId, Millis>>();

  constructor(now: Millis, gracePeriod: Millis) {
    this.#since = now;
    this.gracePeriod = gracePeriod;
  }

  /** Returns true if the node has given something up. */
  onRenewal(node: NodeId, renewal: Renewal): boolean {
    this.#said.set(node, renewal);
    this.#leftOutOf.delete(node);
    this.#sleeping.delete(node);
    return renewal.stops || renewal.resigned.length + renewal.failed.length > 0;
  }

  noteLeftOut(node: NodeId, group: GroupId, epoch: number): void {
    const epochs = this.#leftOutOf.get(node) ?? new Map<GroupId, number>();
    if (!epochs.has(group)) this.#leftOutOf.set(node, epochs.set(group, epoch));
  }

  /** Whether the node was left out of an earlier view, and has not asked for a lease since. */
  isUnheard(node: NodeId, group: GroupId, epoch: number): boolean {
    return (this.#leftOutOf.get(node)?.get(group) ?? epoch) < epoch;
  }

  /** A lease that is still running is remembered, also that of a removed node. */
  forget(isGone: (node: NodeId) => boolean, now: Millis): void {
    const isOver = (node: NodeId): boolean => isGone(node) && now > (this.#until.get(node) ?? -Infinity);
    deleteWhere(
      isOver,
      this.#heard,
      this.#said,
      this.#leftOutOf,
      this.#sleeping,
      this.#releases,
      this.#until,
    );
  }

  hasAsked(node: NodeId): boolean {
    return this.#said.has(node);
  }

  /** The complaints in each node's latest renewal. */
  complaints(): readonly Complaint[] {
    return [...this.#said].flatMap(([from, { troubles }]) =>
      troubles === undefined
        ? []
        : [
            ...troubles.unreachable.map((to) => ({ from, to })),
            ...troubles.stalled.map(({ group, node: to }) => ({ from, to, group })),
          ],
    );
  }

  isIdle(node: NodeId): boolean {
    return this.#said.get(node)?.idle === true;
  }

  letSleep(node: NodeId): void {
    this.#sleeping.add(node);
  }

  /** Quiesced nodes must renew again, from `now` on. */
  awaken(now: Millis): readonly NodeId[] {
    const nodes = [...this.#sleeping];
    this.#sleeping.clear();
    for (const node of nodes) this.#heard.set(node, now);
    return nodes;
  }

  /** Counts these nodes' silence from `now`: they had no reason to renew before, or were refused. */
  expect(nodes: readonly NodeId[], now: Millis): void {
    for (const node of nodes) this.#heard.set(node, now);
  }

  hasFailed(node: NodeId, group: GroupId): boolean {
    return this.#said.get(node)?.failed.includes(group) === true;
  }

  /** The node to which `node` transfers its place in this view, or null. */
  transfereeOf(node: NodeId, group: GroupId, epoch: number): NodeId | null {
    const resigned = this.#said.get(node)?.resigned ?? [];
    return resigned.find((each) => each.group === group && each.epoch === epoch)?.to ?? null;
  }

  /** The node has asked at `now`, and is given a lease until `until`. */
  give(node: NodeId, now: Millis, until: Millis, without: readonly GroupId[]): void {
    const before = this.#until.get(node) ?? -Infinity;
    const known = this.#releases.get(node);
    this.#releases.set(node, new Map(without.map((group) => [group, known?.get(group) ?? before])));
    this.#until.set(node, Math.max(before, until));
    this.#heard.set(node, now);
  }

  isReleased(node: NodeId, group: GroupId, now: Millis): boolean {
    const until = this.#releases.get(node)?.get(group);
    return until !== undefined && now > until;
  }

  /**
   * A node is gone if it has no lease and is unreachable or not renewing, or if it announced that it stops.
   */
  isGone(node: NodeId, now: Millis, isUp: boolean): boolean {
    if (this.#said.get(node)?.stops === true) return true;
    if (now <= (this.#until.get(node) ?? -Infinity)) return false;
    const isSilent = now > (this.#heard.get(node) ?? this.#since) + this.gracePeriod;
    return !isUp || (isSilent && !this.#sleeping.has(node));
  }
}
