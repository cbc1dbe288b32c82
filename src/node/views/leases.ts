/**
 * Leases of nodes: who holds one may answer clients in the views that it belongs to (V5 of src/core/views.ts). They are parts of the lease that
 * the system group's leader has itself, so that none outlives it: whoever leads after it finds all leases over.
 *
 *   node ──renew──▶ system leader: am I still the leader, and until when?     node: until then, counted from when it asked
 *        ◀─lease──
 */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Complaint } from "./links.ts";

/** Whom a node cannot replicate with (V8). Sent from version 5 on, and only if there is anybody. */
export interface Troubles {
  /** Nodes with which it shares a group, and to which it has no connection. */
  readonly unreachable: readonly NodeId[];
  /** Members for which its replica of the group has long waited in vain. */
  readonly stalled: readonly { readonly group: GroupId; readonly node: NodeId }[];
}

/** A first member gives its place up: in this view of the group, and in earlier ones, it answers nobody any more. `to` should be the next one. */
export interface Resignation {
  readonly group: GroupId;
  readonly epoch: number;
  readonly to: NodeId;
}

export type LeaseMessage =
  /**
   * `id`: the sender's own. What follows holds from now on, and is said again in each renewal. `failed`: groups whose replica there has stopped for good,
   * and answers nobody. `stops`: this process answers nobody any more, in no group. `idle`: nobody has asked anything here for a while.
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
   * `left`: for so many milliseconds from when the renewal was sent. `without`: groups in which the node is not wanted any more. `version`: of the
   * catalog, whose views the node has to know before it may answer in one. `sleeps`: all are idle, and it need not ask again before somebody asks it.
   */
  | {
      readonly type: "lease";
      readonly id: number;
      readonly left: Millis;
      readonly version: number;
      readonly without: readonly GroupId[];
      readonly sleeps: boolean;
    }
  /** Somebody is not idle any more: who does not renew its lease from now on is gone. */
  | { readonly type: "wake" };

export type Renewal = Extract<LeaseMessage, { readonly type: "renew" }>;
export type Lease = Extract<LeaseMessage, { readonly type: "lease" }>;

/** By how much the clocks of two nodes may differ in their rate. */
const MAX_DRIFT = 0.05;
/** Renewals without an answer that are remembered. */
const MOST_ASKED = 16;

/** What a node knows of its own lease. */
export class HeldLease {
  #until: Millis = -Infinity;
  #without: ReadonlySet<GroupId> = new Set();
  #lastId = 0;
  /** Of the renewals that were answered: what an earlier one says is overtaken. */
  #newest = 0;
  /** When each renewal was sent. */
  readonly #asked = new Map<number, Millis>();
  /** Words that were given, and are kept until there is a later view. */
  readonly #resigned = new Map<GroupId, Resignation>();
  #stops = false;

  /** This node may answer clients of the group until then. */
  untilFor(group: GroupId): Millis {
    const isGivenUp = this.#stops || this.#resigned.has(group) || this.#without.has(group);
    return isGivenUp ? -Infinity : this.#until;
  }

  resign(resignation: Resignation): void {
    this.#resigned.set(resignation.group, resignation);
  }

  /** For good: only the next process has a lease again. */
  stop(): void {
    this.#stops = true;
  }

  /** `epochOf`: of the views that the replicas here know by now; undefined: the group is gone. Returns the groups in which a word is fulfilled. */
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
    this.#asked.delete(id - MOST_ASKED);
    return { type: "renew", id, failed, resigned: [...this.#resigned.values()], stops: this.#stops, idle };
  }

  /** False: it says nothing new. */
  onLease({ id, left, without }: Lease): boolean {
    const asked = this.#asked.get(id);
    this.#asked.delete(id);
    if (asked === undefined || id < this.#newest) return false;
    this.#newest = id;
    this.#without = new Set(without);
    const until = asked + left * (1 - MAX_DRIFT);
    if (until <= this.#until) return false;
    this.#until = until;
    return true;
  }
}

/** What the system group's leader knows of the leases that it has given, and of who has asked for one. */
export class GivenLeases {
  readonly #patience: Millis;
  readonly #since: Millis;
  readonly #until = new Map<NodeId, Millis>();
  readonly #heard = new Map<NodeId, Millis>();
  /** What each node has said last. */
  readonly #said = new Map<NodeId, Renewal>();
  /** By node and group: the view from which it was first left out since it last asked for a lease. */
  readonly #leftOutOf = new Map<NodeId, Map<GroupId, number>>();
  /** They need not ask. */
  readonly #sleeping = new Set<NodeId>();
  /** Until when a node may still answer in a group in which it is not wanted: by the last lease that did not leave it out. */
  readonly #releases = new Map<NodeId, Map<GroupId, Millis>>();

  /** `patience`: so long nobody is taken for gone who can be reached and does not ask. */
  constructor(now: Millis, patience: Millis) {
    this.#since = now;
    this.#patience = patience;
  }

  /** True: the node has given something up. */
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

  /** It was left out of a view before this one, and has not asked for a lease since. */
  isUnheard(node: NodeId, group: GroupId, epoch: number): boolean {
    return (this.#leftOutOf.get(node)?.get(group) ?? epoch) < epoch;
  }

  hasAsked(node: NodeId): boolean {
    return this.#said.has(node);
  }

  /** Of the latest renewal of each node. */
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

  /** Those who slept have to ask again, from `now` on. */
  awaken(now: Millis): readonly NodeId[] {
    const nodes = [...this.#sleeping];
    this.#sleeping.clear();
    for (const node of nodes) this.#heard.set(node, now);
    return nodes;
  }

  /** Their silence counts from `now`: they have had no reason to ask before, or have asked in vain. */
  expect(nodes: readonly NodeId[], now: Millis): void {
    for (const node of nodes) this.#heard.set(node, now);
  }

  hasFailed(node: NodeId, group: GroupId): boolean {
    return this.#said.get(node)?.failed.includes(group) === true;
  }

  /** To whom the node gives its place in this view; null: it does not. */
  heirOf(node: NodeId, group: GroupId, epoch: number): NodeId | null {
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

  /** It has no lease, and cannot be reached, or does not ask for one; or it has said that it stops. */
  isGone(node: NodeId, now: Millis, isUp: boolean): boolean {
    if (this.#said.get(node)?.stops === true) return true;
    if (now <= (this.#until.get(node) ?? -Infinity)) return false;
    const isSilent = now > (this.#heard.get(node) ?? this.#since) + this.#patience;
    return !isUp || (isSilent && !this.#sleeping.has(node));
  }
}
