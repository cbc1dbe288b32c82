/**
 * Maintains the views of groups whose protocol has no elections (src/core/replication/views.ts). Each node in such a
 * group renews its lease. The system group's leader grants leases, and makes a group's next view when a
 * member is gone, two members cannot replicate to each other, another replica is wanted, or the first member
 * resigns.
 */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock, Logger, TimerHandle } from "../../../core/world.ts";
import { deleteWhere, type Gone } from "../../../core/gone.ts";
import type { CatalogCommand } from "../../catalog/command-types.ts";
import { type Catalog, type CatalogGroup, isPlanned } from "../../catalog/state.ts";
import { type GroupView, isSame, type ViewCommand } from "../../catalog/views.ts";
import type { PeerRoundTrips } from "../../network/peers/round-trips.ts";
import {
  GivenLeases,
  HeldLease,
  type Lease,
  type LeaseMessage,
  type Renewal,
  type Troubles,
} from "./leases.ts";
import { Links } from "./links.ts";
import { nextView } from "./next-view.ts";
import { ShortShards } from "../../catalog/short-shards.ts";

export interface ViewsHost {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly self: NodeId;
  readonly roundTrips: Pick<PeerRoundTrips, "farthest" | "to" | "heardAt">;
  catalog(): Catalog;
  /** The system group's leader, as far as this node knows. */
  systemLeader(): NodeId | null;
  /**
   * The time until which no other node can lead the system group; null if this node does not lead or is
   * unsure.
   */
  askLeadership(done: (until: Millis | null) => void): void;
  /** Groups whose replica at this node has stopped for good. */
  failed(): readonly GroupId[];
  stalled(): Troubles["stalled"];
  /** The node is slow, and the group has enough replicas on faster ones. */
  givesWay(node: NodeId, group: GroupId): boolean;
  /** See `SlowNodes.delay`. */
  ownDelay(): Millis;
  isUp(node: NodeId): boolean;
  send(to: NodeId, message: LeaseMessage): void;
  change(command: CatalogCommand, done: (ok: boolean) => void): void;
  /** Groups of this node that wait for a lease may answer now. */
  onLease(): void;
}

/** Several renewals fit into a lease, so that losing one does no harm. */
const RENEW_MS = 75;
/** After this long without requests to any group with views, lease renewal stops, as Raft groups quiesce. */
const SLEEP_AFTER_MS = 2000;
/** As long as the longest lease on a fast network. A far node gets a round trip more. */
const RENEWAL_GRACE_MS = 300;
const MAX_EXTRA_GRACE_MS = 2000;
/** A node that has asked a reachable leader for this long, and four round trips, reports that it has no lease. */
const MISSING_AFTER_MS = 2000;
/** The leader's own round trip and a renewal's each wait for two turns of busy event loops. */
const TURNS_OF_RENEWAL = 4;
/** Leases grow no further: a connection that is silent for twice as long is closed. */
const MAX_LAG_MS = 1000;

/**
 * How long the system group leader's own lease must still last when it answers a renewal. The node counts from
 * when it asked, and has to hold out until the next answer. The rest allows for jitter and for clock drift.
 * `lag`: how late the busiest node's event loop runs.
 */
export function leaseMarginOf(roundTrip: Millis, lag: Millis): Millis {
  const delay = roundTrip + TURNS_OF_RENEWAL * Math.min(lag, MAX_LAG_MS);
  return delay === 0 ? 0 : 1.15 * (delay + RENEW_MS);
}

type Changes<Type extends ViewCommand["type"]> = Extract<
  ViewCommand,
  { type: Type; views: unknown }
>["views"];

export class ViewManager {
  readonly short: ShortShards;
  readonly #host: ViewsHost;
  readonly #held = new HeldLease();
  /** Null: this node did not lead the system group when it looked last. */
  #given: GivenLeases | null = null;
  /** Reset together with `#given`. */
  #links = new Links(0);
  /** Nodes that share a group with this one, where views take account of links. */
  #partners: readonly NodeId[] = [];
  /** Members that are there, and that the next view is to leave out: they get no lease for that group. */
  #evicted: ReadonlyMap<GroupId, readonly NodeId[]> = new Map();
  /** The latest renewal of each node that waits until it is sure that this node leads the system group. */
  readonly #asking = new Map<NodeId, Renewal>();
  #isAsking = false;
  /** Nodes that this process has been connected to: others may only just be starting. */
  readonly #known = new Set<NodeId>();
  /** A lease that refers to a newer catalog than this node has. */
  #early: Lease | null = null;
  /** The version of the catalog whose views the replicas here know. */
  #followed = -1;
  /** The founders of protocol generations up to this one were given time to ask for a lease. */
  #newestEra = 0;
  #proposing = false;
  /** A node resigned or stopped while a proposal was in flight, so views are planned again right after it. */
  #mustPlanAgain = false;
  /** Members whom the views that are being made leave out: with a lease they would go on in the old ones. */
  readonly #leftOut = new Set<NodeId>();
  /** Those of `#leftOut` whose renewals were refused meanwhile. */
  readonly #refused = new Set<NodeId>();
  /**
   * First members that lose their place in those views. They get no lease for that group, since their next
   * process would not know of the demotion.
   */
  readonly #demoted = new Map<GroupId, NodeId>();
  /** Callbacks that wait for the outcome of this node's resignations. */
  readonly #resigning = new Map<GroupId, (moved: boolean) => void>();
  #stopped: (() => void) | null = null;
  #timer: TimerHandle | null = null;
  /** The lease was queried since the last renewal. */
  #isAsked = true;
  #askedAt: Millis = 0;
  /** Since when this node has asked a reachable leader for a lease without getting one in time. */
  #missingSince: Millis | null = null;
  /** The last other node that led the system group. */
  #formerLeader: NodeId | null = null;
  #closed = false;

  constructor(host: ViewsHost) {
    this.#host = host;
    this.short = new ShortShards(host.clock);
  }

  /** Call after the local replicas have been given the views of this catalog. */
  follow(catalog: Catalog): void {
    const groups = viewed(catalog);
    this.#followed = catalog.version;
    this.short.follow(groups);
    const shared = groups.filter(
      (group) => group.view!.minimum !== undefined && takesPart(this.#host.self, group),
    );
    this.#partners = [...new Set(shared.flatMap(candidatesOf))];
    const early = this.#early;
    this.#early = null;
    if (early !== null) this.#onLease(early);
    this.#enterViews();
    if (this.#timer === null && !this.#closed && viewed(this.#host.catalog()).length > 0) this.#tick();
  }

  forget(gone: Gone): void {
    const groups = viewed(this.#host.catalog());
    // A view may still name a node that was replaced.
    const isGone = (node: NodeId): boolean =>
      gone.node(node) && !groups.some((group) => takesPart(node, group));
    deleteWhere(isGone, this.#known);
    this.#given?.forget(isGone, this.#host.clock.now());
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  /** Until then this node may answer clients of the group. `resumedAt`: the end of the last suspension. */
  leaseUntil(group: GroupId, resumedAt: Millis): Millis {
    this.#held.drop(resumedAt);
    const isFirst = !this.#isAsked;
    this.#isAsked = true;
    // Deferred, because a replica asks from within a step of its machine.
    if (isFirst && this.#timer === null) this.#host.clock.defer(() => this.wake());
    return this.#held.untilFor(group);
  }

  /** For how long renewals have failed although the leader is reachable; null: they have not for long. */
  leaseMissingFor(): Millis | null {
    const { clock, roundTrips } = this.#host;
    const time = clock.now() - (this.#missingSince ?? Infinity);
    return time > MISSING_AFTER_MS + 4 * roundTrips.farthest ? time : null;
  }

  /** Resumes lease renewals, so that nodes which fail to renew are detected. */
  wake(): void {
    if (this.#timer === null) this.#tick();
  }

  /** Renews at once, so that the other nodes learn of a change and none stays quiesced. */
  renewNow(): void {
    this.#isAsked = true;
    if (this.#timer === null) this.#tick();
    else this.#renew();
  }

  /**
   * Resigns this node as the first member of the group's view, proposing `to` as its successor. `done` is
   * called when there is a next view, with true if this node is not its first member.
   */
  resign(group: GroupId, to: NodeId, done: (moved: boolean) => void): void {
    const view = this.#viewOf(group);
    const mayMove = view?.established === true && view.members[0] === this.#host.self;
    if (!mayMove || !view.members.includes(to) || this.#resigning.has(group)) {
      done(false);
      return;
    }
    this.#resigning.set(group, done);
    this.#held.resign({ group, epoch: view.epoch, to });
    this.renewNow();
  }

  /**
   * Stops answering in all groups. `done` is called once this node has left every view that can go on without
   * it.
   */
  stop(done: () => void): void {
    this.#stopped = done;
    this.#held.stop();
    this.renewNow();
    this.#enterViews();
  }

  #viewOf(group: GroupId): GroupView | undefined {
    return this.#host.catalog().groups.find(({ id }) => id === group)?.view;
  }

  /** The local replicas know the current views, so pending resignations may be complete. */
  #enterViews(): void {
    const { self, isUp, onLease } = this.#host;
    const entered = this.#held.enterViews((group) => this.#viewOf(group)?.epoch);
    for (const group of entered) {
      const done = this.#resigning.get(group);
      this.#resigning.delete(group);
      done?.(this.#viewOf(group)?.members[0] !== self);
    }
    if (entered.length > 0) {
      this.#renew();
      onLease();
    }
    const others = (nodes: readonly NodeId[]): number =>
      nodes.filter((node) => node !== self && isUp(node)).length;
    const isMissed = (group: CatalogGroup): boolean => {
      const { members, basis, enough, minimum = 1, halted } = group.view!;
      const canGoOn =
        halted === undefined && others(basis) >= enough && others(candidatesOf(group)) >= minimum;
      return members.includes(self) && canGoOn;
    };
    if (this.#stopped === null || viewed(this.#host.catalog()).some(isMissed)) return;
    this.#stopped();
    this.#stopped = null;
  }

  onMessage(from: NodeId, message: LeaseMessage): void {
    if (this.#closed) return;
    if (message.type === "renew") this.#onRenew(from, message);
    else if (message.type === "lease") this.#onLease(message);
    else {
      this.#isAsked = true;
      this.wake();
    }
  }

  #onLease(lease: Lease): void {
    if (lease.version > this.#followed) this.#early = lease;
    else {
      if (this.#held.onLease(lease)) this.#host.onLease();
      if (this.#held.isValid(this.#host.clock.now())) this.#missingSince = null;
      if (lease.sleeps && !this.#isAsked && this.leaseMissingFor() === null) this.#sleep();
    }
  }

  #sleep(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#missingSince = null;
  }

  #tick(): void {
    const { clock, self } = this.#host;
    const groups = viewed(this.#host.catalog());
    this.#timer = null;
    if (groups.length === 0) this.#missingSince = null;
    if (this.#closed || groups.length === 0) return;
    this.#timer = clock.setTimer(RENEW_MS, () => this.#tick());
    if (this.#isAsked) this.#askedAt = clock.now();
    this.#isAsked = false;
    for (const { id } of this.#host.catalog().nodes) if (this.#host.isUp(id)) this.#known.add(id);
    this.#renew();
    const takesPartHere = groups.some((group) => takesPart(self, group));
    if (this.#host.systemLeader() === self) {
      this.#lead(groups);
      if (!takesPartHere && this.#maySleep(groups, this.#given!)) this.#sleep();
    } else {
      if (!takesPartHere) this.#sleep();
      this.#given = null;
      this.#asking.clear();
      this.#evicted = new Map();
      // The next leader learns their outcome before it grants a lease.
      this.#forgetChanged();
    }
  }

  #renew(): void {
    const { clock, self, catalog, failed, systemLeader } = this.#host;
    const leader = systemLeader();
    // Learners renew too: the next view may need them.
    const renews = leader !== null && viewed(catalog()).some((group) => takesPart(self, group));
    this.#missingSince = renews && this.#host.isUp(leader) ? (this.#missingSince ?? clock.now()) : null;
    if (!renews) return;
    const renewal = this.#held.renew(clock.now(), failed(), this.#isIdle);
    const troubles = this.#troubles();
    this.#tell(leader, troubles === null ? renewal : { ...renewal, troubles });
  }

  #troubles(): Troubles | null {
    if (this.#partners.length === 0) return null;
    const unreachable = this.#partners.filter((node) => !this.#host.isUp(node));
    const stalled = this.#host.stalled();
    return unreachable.length + stalled.length === 0 ? null : { unreachable, stalled };
  }

  get #isIdle(): boolean {
    return !this.#isAsked && this.#host.clock.now() - this.#askedAt >= SLEEP_AFTER_MS;
  }

  #tell(to: NodeId, message: LeaseMessage): void {
    if (to === this.#host.self) this.onMessage(to, message);
    else this.#host.send(to, message);
  }

  /**
   * The system group has a new leader, or its leader can serve now. Any earlier lease derives from an expired
   * one.
   */
  onSystemLeader(): void {
    const { clock, self, catalog, systemLeader, roundTrips } = this.#host;
    if (systemLeader() !== self) this.#formerLeader = systemLeader() ?? this.#formerLeader;
    if (this.#closed || viewed(catalog()).length === 0) return;
    this.renewNow();
    this.#answerRenewals();
    if (roundTrips.farthest === 0) return;
    // Views without the former leader then travel with this leader's first entry.
    clock.defer(() => {
      if (!this.#closed && systemLeader() === self) this.#lead(viewed(catalog()));
    });
  }

  #onRenew(node: NodeId, renewal: Renewal): void {
    this.#asking.set(node, renewal);
    this.wake();
    this.#answerRenewals();
  }

  #answerRenewals(): void {
    if (this.#isAsking || this.#asking.size === 0) return;
    this.#isAsking = true;
    this.#host.askLeadership((until) => {
      const { clock, catalog } = this.#host;
      this.#isAsking = false;
      if (until === null || this.#closed) return;
      const asking = [...this.#asking];
      this.#asking.clear();
      const now = clock.now();
      this.#given ??= this.#beginLeading(now);
      const groups = viewed(catalog());
      let isGivenUp = false;
      for (const [node, renewal] of asking) {
        const { id, stops } = renewal;
        if (this.#given.onRenewal(node, renewal)) isGivenUp = true;
        if (!renewal.idle) this.#awaken(this.#given, now);
        if (this.#leftOut.has(node)) this.#refused.add(node);
        if (stops || this.#leftOut.has(node)) continue;
        const isUnwanted = ({ id: group, view, replicas }: CatalogGroup): boolean =>
          this.#isReplaced(node, view!, replicas) ||
          this.#demoted.get(group) === node ||
          this.#evicted.get(group)?.includes(node) === true;
        const without = groups.filter(isUnwanted).map((group) => group.id);
        this.#given.give(node, now, until, without);
        if (renewal.troubles !== undefined) this.#reviewLinks(this.#given, now);
        const sleeps = this.#maySleep(groups, this.#given);
        if (sleeps) this.#given.letSleep(node);
        const { version } = catalog();
        this.#tell(node, { type: "lease", id, left: until - now, version, without, sleeps });
      }
      if (isGivenUp && this.#proposing) this.#mustPlanAgain = true;
      else if (isGivenUp) this.#lead(groups);
    });
  }

  /** Whether all nodes are idle and no view change is pending. */
  #maySleep(groups: readonly CatalogGroup[], given: GivenLeases): boolean {
    const { isUp } = this.#host;
    if (this.#links.areTroubled) return false;
    return groups.every(
      ({ id, view, replicas }) =>
        view!.established &&
        view!.halted === undefined &&
        !this.#evicted.has(id) &&
        !view!.barred?.some(isUp) &&
        view!.members.every(
          (node) => isUp(node) && given.isIdle(node) && !given.hasFailed(node, id) && replicas.includes(node),
        ),
    );
  }

  /**
   * Whether the member is no longer wanted, and all wanted nodes that are up have joined. Never true for the
   * first member, which hands its place over first.
   */
  #isReplaced(node: NodeId, { members, minimum = 0 }: GroupView, wanted: readonly NodeId[]): boolean {
    if (members.indexOf(node) <= 0 || wanted.includes(node)) return false;
    if (wanted.filter((each) => members.includes(each)).length < minimum) return false;
    const absent = wanted.filter((each) => !members.includes(each));
    if (absent.some((each) => this.#host.isUp(each))) return false;
    // A node that stays in the cluster keeps its copy until the one that replaces it has caught up.
    const catalog = this.#host.catalog();
    const stays = catalog.nodes.some(({ id, leaving }) => id === node && !leaving);
    return absent.length === 0 || !stays || !isPlanned(catalog);
  }

  #beginLeading(now: Millis): GivenLeases {
    this.#links = new Links(now);
    const { roundTrips } = this.#host;
    const given = new GivenLeases(now, RENEWAL_GRACE_MS + roundTrips.farthest);
    const former = this.#formerLeader;
    this.#formerLeader = null;
    if (former === null || roundTrips.farthest === 0) return given;
    // A leader that was replaced for its silence has had its grace period during the election.
    const heardAt = roundTrips.heardAt(former);
    if (now - heardAt > given.gracePeriod) given.expect([former], heardAt);
    return given;
  }

  #awaken(given: GivenLeases, now: Millis): void {
    for (const node of given.awaken(now)) this.#tell(node, { type: "wake" });
  }

  #isGone(given: GivenLeases, node: NodeId, now: Millis): boolean {
    return given.isGone(node, now, this.#host.isUp(node) || !this.#known.has(node));
  }

  #reviewLinks(given: GivenLeases, now: Millis): void {
    const isThere = (node: NodeId): boolean => given.hasAsked(node) && !this.#isGone(given, node, now);
    this.#links.review(now, given.complaints(), isThere, this.#host.roundTrips.farthest);
    // A quiesced node's complaint may be outdated, and it would not learn that it loses a lease.
    if (this.#links.areTroubled) this.#awaken(given, now);
  }

  #lead(groups: readonly CatalogGroup[]): void {
    const now = this.#host.clock.now();
    const given = (this.#given ??= this.#beginLeading(now));
    if (this.#proposing) return;
    const { farthest } = this.#host.roundTrips;
    // What has held this node up may hold up the others next, and a new view would wait for it too.
    const extra = Math.min(2 * this.#host.ownDelay(), MAX_EXTRA_GRACE_MS);
    given.gracePeriod = RENEWAL_GRACE_MS + farthest + extra;
    // Between far nodes a renewal may wait for several round trips until this leader is sure of its lease.
    if (farthest > 0) given.expect([...this.#asking.keys()], now);
    for (const { era, founders } of groups.filter((group) => (group.era?.number ?? 0) > this.#newestEra)) {
      given.expect(founders, now);
      this.#newestEra = Math.max(this.#newestEra, era!.number);
    }
    this.#reviewLinks(given, now);
    const { views, halts } = this.#plan(groups, given, now);
    if (views.length > 0) {
      this.#host.logger.info({ groups: views.length, first: views[0] }, "making new views");
      this.#withholdLeases(groups, views);
      this.#propose({ type: "views-next", views }, given);
    } else if (halts.length > 0 && !this.#isSilentItself(groups, given, now)) {
      this.#host.logger.warn(
        { groups: halts.length, first: halts[0] },
        "shards halt for want of replicas, or go on",
      );
      this.#propose({ type: "views-halted", views: halts }, given);
    } else if (this.#leftOut.size + this.#demoted.size > 0) {
      // Leases are withheld for a failed proposal that may still take effect. Any later change settles that.
      this.#propose({ type: "views-next", views: [] }, given);
    }
  }

  /** This node has stalled, or cannot give leases: then the silence of the others says nothing about them. */
  #isSilentItself(groups: readonly CatalogGroup[], given: GivenLeases, now: Millis): boolean {
    const { self } = this.#host;
    return groups.some((group) => takesPart(self, group)) && this.#isGone(given, self, now);
  }

  /** Returns the views that can be proposed now, and notes the members whose leases must expire first. */
  #plan(
    groups: readonly CatalogGroup[],
    given: GivenLeases,
    now: Millis,
  ): { readonly views: Changes<"views-next">; readonly halts: Changes<"views-halted"> } {
    const views: Changes<"views-next">[number][] = [];
    const halts: Changes<"views-halted">[number][] = [];
    const evicted = new Map<GroupId, readonly NodeId[]>();
    for (const each of groups) {
      const { id: group, replicas: wanted } = each;
      const { epoch, members, basis, minimum, halted } = each.view!;
      const isGone = (node: NodeId): boolean =>
        this.#isGone(given, node, now) ||
        given.hasFailed(node, group) ||
        // The node was gone for the previous leader, and has no lease from this one.
        (halted?.includes(node) === false && !given.hasAsked(node));
      const isReleased = (node: NodeId): boolean => given.isReleased(node, group, now);
      const view = nextView(each.view!, {
        wanted,
        isGone,
        isReleased,
        isSlow: (node) => this.#host.givesWay(node, group),
        isBroken: (a, b) => this.#links.isBroken(group, a, b),
        isSound: (a, b) => this.#links.isSound(group, a, b),
        hasRejoinedUnheard: (node) =>
          minimum !== undefined && members.includes(node) && given.isUnheard(node, group, epoch),
        transferee: given.transfereeOf(members[0]!, group, epoch),
        // This node hears of a view first, and records it as established without asking another.
        successor: this.#host.roundTrips.to(members) > 0 ? this.#host.self : undefined,
      });
      if (view === null) {
        if (halted !== undefined) halts.push({ group, epoch, halted: null });
      } else if (view === "halt") {
        const there = candidatesOf(each).filter((node) => !isGone(node));
        if (minimum !== undefined && (halted === undefined || !isSame(halted, there)))
          halts.push({ group, epoch, halted: there });
      } else {
        for (const node of members) if (isGone(node)) given.noteLeftOut(node, group, epoch);
        const leftOut = members.filter((node) => !view.members.includes(node) && !isGone(node));
        if (leftOut.length > 0) evicted.set(group, leftOut);
        if (leftOut.every(isReleased)) views.push({ group, view, ...(minimum !== undefined && { basis }) });
      }
    }
    this.#evicted = evicted;
    return { views, halts };
  }

  /** In addition to those of an earlier proposal, which may still take effect. */
  #withholdLeases(groups: readonly CatalogGroup[], views: Changes<"views-next">): void {
    for (const { group, view } of views) {
      const before = groups.find(({ id }) => id === group)!.view!.members;
      for (const node of before) if (!view.members.includes(node)) this.#leftOut.add(node);
      if (view.members[0] !== before[0]) this.#demoted.set(group, before[0]!);
    }
  }

  #propose(command: ViewCommand, given: GivenLeases): void {
    const { clock, change } = this.#host;
    this.#proposing = true;
    change(command, (ok) => {
      this.#proposing = false;
      // Otherwise the change may still be made.
      if (!ok) return;
      // Restart their grace period. Otherwise a node whose renewal was refused would count as silent, and
      // could be left out of every next view.
      given.expect([...this.#refused], clock.now());
      this.#forgetChanged();
      const mustPlanAgain = this.#mustPlanAgain && !this.#closed && this.#given !== null;
      this.#mustPlanAgain = false;
      if (mustPlanAgain) this.#lead(viewed(this.#host.catalog()));
    });
  }

  #forgetChanged(): void {
    this.#leftOut.clear();
    this.#refused.clear();
    this.#demoted.clear();
  }
}

/**
 * Includes nodes that are only wanted: a halted group makes no view with them as learners, but may need them
 * as recruits.
 */
const takesPart = (node: NodeId, { view, replicas }: CatalogGroup): boolean =>
  replicas.includes(node) ||
  view!.members.includes(node) ||
  view!.learners.includes(node) ||
  view!.basis.includes(node);

/** The nodes from which the group's next view can be made. */
const candidatesOf = ({ view, replicas }: CatalogGroup): readonly NodeId[] => [
  ...new Set([...view!.basis, ...replicas]),
];

const viewed = ({ groups }: Catalog): readonly CatalogGroup[] =>
  groups.filter(({ view }) => view !== undefined);
