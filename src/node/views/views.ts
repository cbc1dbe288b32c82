/**
 * Keeps the views of groups whose protocol does not elect (src/core/views.ts). Each node that takes part in one renews its lease; the leader of
 * the system group gives leases, and makes the next view of a group when one of its members is gone, another one is wanted, or the first one
 * gives its place up.
 */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Clock, Logger, TimerHandle } from "../../core/world.ts";
import type { CatalogCommand } from "../catalog/commands.ts";
import type { Catalog, CatalogGroup } from "../catalog/state.ts";
import type { GroupView } from "../catalog/views.ts";
import { GivenLeases, HeldLease, type Lease, type LeaseMessage, type Renewal } from "./leases.ts";
import { nextView } from "./next-view.ts";

export interface ViewsHost {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly self: NodeId;
  catalog(): Catalog;
  /** Who leads the system group, as far as this node knows. */
  systemLeader(): NodeId | null;
  /** Until when nobody else can lead the system group; null: this node does not lead it, or is not sure. */
  askLeadership(done: (until: Millis | null) => void): void;
  /** Groups whose replica at this node has stopped for good. */
  failed(): readonly GroupId[];
  isUp(node: NodeId): boolean;
  send(to: NodeId, message: LeaseMessage): void;
  change(command: CatalogCommand, done: (ok: boolean) => void): void;
  /** Groups of this node that wait for a lease may answer now. */
  onLease(): void;
}

/** Several fit into a lease, so that one that is lost does no harm. */
const RENEW_MS = 75;
/** After so long without a request for any group with views nobody renews a lease, as Raft's groups sleep. */
const SLEEP_AFTER_MS = 2000;
/** As long as the longest lease. */
const PATIENCE_MS = 300;

export class Views {
  readonly #host: ViewsHost;
  readonly #held = new HeldLease();
  /** Null: this node did not lead the system group when it looked last. */
  #given: GivenLeases | null = null;
  /** The latest renewal of each node that waits until it is sure that this node leads the system group. */
  readonly #asking = new Map<NodeId, Renewal>();
  #isAsking = false;
  /** Nodes that this process has been connected to: others may only just be starting. */
  readonly #known = new Set<NodeId>();
  /** Of a newer catalog than this node has. */
  #early: Lease | null = null;
  /** The version of the catalog whose views the replicas here know. */
  #followed = -1;
  /** The founders of eras up to this one were given time to ask for a lease. */
  #newestEra = 0;
  #proposing = false;
  /** Somebody gave something up meanwhile. */
  #isWaited = false;
  /** Members whom the views that are being made leave out: with a lease they would go on in the old ones. */
  #leftOut: ReadonlySet<NodeId> = new Set();
  /** Those of them that have asked for a lease meanwhile. */
  readonly #askedInVain = new Set<NodeId>();
  /** First members who lose their place in them: they get no lease for that group, as their next process would not know of it. */
  #demoted: ReadonlyMap<GroupId, NodeId> = new Map();
  /** Who wants to know what became of the places that this node has given up. */
  readonly #resigning = new Map<GroupId, (moved: boolean) => void>();
  #stopped: (() => void) | null = null;
  #timer: TimerHandle | null = null;
  /** Somebody wanted to know of the lease since the last renewal. */
  #isAsked = true;
  #askedAt: Millis = 0;
  #closed = false;

  constructor(host: ViewsHost) {
    this.#host = host;
  }

  /** The replicas here know the views of this catalog. Without any, nothing happens here. */
  follow({ version }: Catalog): void {
    this.#followed = version;
    const early = this.#early;
    this.#early = null;
    if (early !== null) this.#onLease(early);
    this.#enterViews();
    if (this.#timer === null && !this.#closed && viewed(this.#host.catalog()).length > 0) this.#tick();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  /** Until then this node may answer clients of the group. */
  leaseUntil(group: GroupId): Millis {
    const isFirst = !this.#isAsked;
    this.#isAsked = true;
    // Not from within the step that asks.
    if (isFirst && this.#timer === null) this.#host.clock.defer(() => this.wake());
    return this.#held.untilFor(group);
  }

  /** Something has happened: leases are renewed again, and it is seen who does not. */
  wake(): void {
    if (this.#timer === null) this.#tick();
  }

  /** The others should know at once, and nobody sleeps. */
  #renewNow(): void {
    this.#isAsked = true;
    if (this.#timer === null) this.#tick();
    else this.#renew();
  }

  /**
   * This node, the first member of the group's view, answers nobody there any more, and `to` should be the first one of the next view. `done` comes when
   * there is a next view: true if this node is not its first member.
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
    this.#renewNow();
  }

  /** This node answers nobody any more. `done` comes when no view has it as a member for whom others can go on. */
  stop(done: () => void): void {
    this.#stopped = done;
    this.#held.stop();
    this.#renewNow();
    this.#enterViews();
  }

  #viewOf(group: GroupId): GroupView | undefined {
    return this.#host.catalog().groups.find(({ id }) => id === group)?.view;
  }

  /** The replicas here know the present views: what this node waited for may have come. */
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
    const isMissed = ({ view }: CatalogGroup): boolean =>
      view!.members.includes(self) &&
      view!.basis.filter((node) => node !== self && isUp(node)).length >= view!.enough;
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
      if (lease.sleeps && !this.#isAsked) this.#sleep();
    }
  }

  #sleep(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #tick(): void {
    const { clock, self } = this.#host;
    const groups = viewed(this.#host.catalog());
    this.#timer = null;
    if (this.#closed || groups.length === 0) return;
    this.#timer = clock.setTimer(RENEW_MS, () => this.#tick());
    if (this.#isAsked) this.#askedAt = clock.now();
    this.#isAsked = false;
    for (const { id } of this.#host.catalog().nodes) if (this.#host.isUp(id)) this.#known.add(id);
    this.#renew();
    const takesPartHere = groups.some(({ view }) => takesPart(self, view!));
    if (this.#host.systemLeader() === self) {
      this.#lead(groups);
      if (!takesPartHere && this.#maySleep(groups, this.#given!)) this.#sleep();
    } else {
      if (!takesPartHere) this.#sleep();
      this.#given = null;
      this.#asking.clear();
      // Who leads next knows what became of them before it gives a lease.
      this.#forgetChanged();
    }
  }

  #renew(): void {
    const { clock, self, catalog, failed, systemLeader } = this.#host;
    const leader = systemLeader();
    // Also who only learns: the next view may need it.
    if (leader !== null && viewed(catalog()).some(({ view }) => takesPart(self, view!)))
      this.#tell(leader, this.#held.renew(clock.now(), failed(), this.#isIdle));
  }

  get #isIdle(): boolean {
    return !this.#isAsked && this.#host.clock.now() - this.#askedAt >= SLEEP_AFTER_MS;
  }

  #tell(to: NodeId, message: LeaseMessage): void {
    if (to === this.#host.self) this.onMessage(to, message);
    else this.#host.send(to, message);
  }

  /** The system group has another leader, or its leader can serve now: whatever lease there was is a part of a lease that is over. */
  onSystemLeader(): void {
    if (this.#closed || viewed(this.#host.catalog()).length === 0) return;
    this.#renewNow();
    this.#answerRenewals();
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
      this.#given ??= new GivenLeases(now, PATIENCE_MS);
      const groups = viewed(catalog());
      let isGivenUp = false;
      for (const [node, renewal] of asking) {
        const { id, stops } = renewal;
        if (this.#given.onRenewal(node, renewal)) isGivenUp = true;
        if (!renewal.idle) for (const other of this.#given.awaken(now)) this.#tell(other, { type: "wake" });
        if (this.#leftOut.has(node)) this.#askedInVain.add(node);
        if (stops || this.#leftOut.has(node)) continue;
        const isUnwanted = ({ id: group, view, replicas }: CatalogGroup): boolean =>
          this.#isReplaced(node, view!.members, replicas) || this.#demoted.get(group) === node;
        const without = groups.filter(isUnwanted).map((group) => group.id);
        this.#given.give(node, now, until, without);
        const sleeps = this.#maySleep(groups, this.#given);
        if (sleeps) this.#given.letSleep(node);
        const { version } = catalog();
        this.#tell(node, { type: "lease", id, left: until - now, version, without, sleeps });
      }
      if (isGivenUp && this.#proposing) this.#isWaited = true;
      else if (isGivenUp) this.#lead(groups);
    });
  }

  /** Nobody is asked for anything, and there is no view to be made soon. */
  #maySleep(groups: readonly CatalogGroup[], given: GivenLeases): boolean {
    const { isUp } = this.#host;
    return groups.every(
      ({ id, view, replicas }) =>
        view!.established &&
        view!.members.every(
          (node) => isUp(node) && given.isIdle(node) && !given.hasFailed(node, id) && replicas.includes(node),
        ),
    );
  }

  /** This member is not wanted, and everybody who is has come. The first one hands its place over before it goes. */
  #isReplaced(node: NodeId, members: readonly NodeId[], wanted: readonly NodeId[]): boolean {
    if (members.indexOf(node) <= 0 || wanted.includes(node)) return false;
    return wanted.every((each) => members.includes(each) || !this.#host.isUp(each));
  }

  #lead(groups: readonly CatalogGroup[]): void {
    const { clock, isUp, change, logger } = this.#host;
    const now = clock.now();
    const given = (this.#given ??= new GivenLeases(now, PATIENCE_MS));
    if (this.#proposing) return;
    for (const { era, founders } of groups.filter((group) => (group.era?.number ?? 0) > this.#newestEra)) {
      given.expect(founders, now);
      this.#newestEra = Math.max(this.#newestEra, era!.number);
    }
    const isGone = (node: NodeId): boolean => given.isGone(node, now, isUp(node) || !this.#known.has(node));
    const views = groups.flatMap((group) => {
      const view = nextView(group.view!, {
        wanted: group.replicas,
        isGone: (node) => isGone(node) || given.hasFailed(node, group.id),
        isReleased: (node) => given.isReleased(node, group.id, now),
        heir: given.heirOf(group.view!.members[0]!, group.id, group.view!.epoch),
      });
      return view === null ? [] : { group: group.id, view };
    });
    if (views.length === 0) return;
    logger.info({ groups: views.length, first: views[0] }, "making new views");
    this.#proposing = true;
    const changed = views.map(({ group, view: { members } }) => {
      const before = groups.find(({ id }) => id === group)!.view!.members;
      return { group, members, before };
    });
    this.#leftOut = new Set(
      changed.flatMap(({ members, before }) => before.filter((node) => !members.includes(node))),
    );
    this.#demoted = new Map(
      changed
        .filter(({ members, before }) => members[0] !== before[0])
        .map(({ group, before }) => [group, before[0]!]),
    );
    change({ type: "views-next", views }, (ok) => {
      this.#proposing = false;
      // Otherwise the change may still be made.
      if (!ok) return;
      // Nodes ask as often as views are made: one could be left out anew, for silence, during each of its renewals.
      given.expect([...this.#askedInVain], clock.now());
      this.#forgetChanged();
      const isWaited = this.#isWaited && !this.#closed && this.#given !== null;
      this.#isWaited = false;
      if (isWaited) this.#lead(viewed(this.#host.catalog()));
    });
  }

  #forgetChanged(): void {
    this.#leftOut = new Set();
    this.#askedInVain.clear();
    this.#demoted = new Map();
  }
}

const takesPart = (node: NodeId, { members, learners, basis }: GroupView): boolean =>
  members.includes(node) || learners.includes(node) || basis.includes(node);

const viewed = ({ groups }: Catalog): readonly CatalogGroup[] =>
  groups.filter(({ view }) => view !== undefined);
