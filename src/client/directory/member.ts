/**
 * The state machine of a server in a directory: joins, executes orders, drains, and rejoins after losing its
 * lease. Uses callbacks, so that the simulator can run it.
 *
 * ```
 *             granted            drained, closed
 *   joining ───────────▶ leased ─────────────────▶ leaving ──▶ over
 *      ▲                   │ lost                     ▲
 *      └───────────────────┴── while it was to go ────┘
 * ```
 */
import * as directoryCalls from "../../api/types/directory/calls.ts";
import type { Joining } from "../../api/types/directory/calls.ts";
import { BATCH, type ServerStatus } from "../../api/types/directory/limits.ts";
import type { Lease, Order } from "../../api/types/directory/replies.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import { closedError } from "../errors.ts";
import { isTransient, STOP_WAIT_MS } from "../watch/waiting.ts";
import { type Holding, Holdings, type Service } from "./holdings.ts";
import { type Remote, RETRY_MS } from "./remote.ts";
import { leaseClock, type LeaseTimes, ServerLease } from "./server-lease.ts";
import { ownersNeeded, type Period, KeyTraffic } from "./usage.ts";

export interface HotKeys {
  /** Requests per second and owner beyond which a key gets more owners. */
  readonly above: number;
  /** Which keys are only read. Default: all. */
  readonly keys?: (key: string) => boolean;
}

export interface MemberTerms
  extends LeaseTimes, Pick<Joining, "url" | "name" | "zone" | "weight" | "shares"> {
  /** Must be unique to this member. */
  readonly instance: string;
  /** Whether it asks for its keys back after a lost lease. Default: true. */
  readonly resumes?: boolean;
  /** For how long it tries to get its first lease. Default: the client's timeout. */
  readonly joinTimeout?: Millis;
  readonly idle?: Millis | undefined;
  readonly hotKeys?: HotKeys | undefined;
  readonly load?: (requestsPerSecond: number) => number | undefined;
}

/** `drained`: it is draining, and has no keys left. */
export type ServingStatus = ServerStatus | "joining" | "drained" | "closed";

export interface MemberListener extends Service {
  onStatus(status: ServingStatus): void;
  /** The final callback. Has an error if the server never joined, or lost keys that it was to hand over. */
  onOver(error: KvorumError | null): void;
}

/** The pause before rejoining after a refusal. */
const REFUSED_MS = 1000;
/** A time slice, so that CPU-bound handlers do not block requests and renewals for a whole batch of keys. */
const SLICE_MS = 10;
/** A server that loses its lease every hour still recognizes the one in a backup that is a year old. */
const MAX_LOST_IDS = 10_000;

export class Member {
  readonly holdings: Holdings;
  readonly #remote: Remote;
  readonly #terms: MemberTerms;
  readonly #listener: MemberListener;
  readonly #usage: KeyTraffic;
  #phase: "joining" | "leased" | "leaving" | "over" = "joining";
  /** The latest lease, held or not. */
  #lease: ServerLease | null = null;
  /** Lost leases whose keys are to be handed back, oldest first. */
  readonly #former = new Set<ServerLease>();
  /** The ids of its latest lost leases, any of which a restore may bring back. */
  readonly #lostIds = new Set<number>();
  #isHandingBack = false;
  /** A drain without a lease gives up at this timer. */
  #drainTimer: TimerHandle | null = null;
  #status: ServingStatus = "joining";
  /** The status that the directory last reported. */
  #standing: ServerStatus = "up";
  #wantsToLeave = false;
  #kept: ReadonlySet<string> = new Set();
  #failure: KvorumError | null = null;
  /** The latest lease's orders that are not yet executed. */
  #orders: Order[] = [];
  #obeyed: (() => void) | null = null;
  #advancing = false;
  #retry: TimerHandle | null = null;
  #forgetClient: (() => void) | null = null;

  constructor(remote: Remote, terms: MemberTerms, listener: MemberListener) {
    const { clock } = remote.driver;
    this.#remote = remote;
    this.#terms = terms;
    this.#listener = listener;
    this.#usage = new KeyTraffic(clock.now());
    this.holdings = new Holdings(clock, terms.handover, listener, () => this.#advance());
  }

  start(): void {
    const { driver, key, timeout } = this.#remote;
    this.#join(leaseClock(this.#remote, this.#terms).now() + (this.#terms.joinTimeout ?? timeout));
    if (this.#phase === "over") return;
    this.#forgetClient = driver.onClose(() => {
      this.close(closedError());
      if (this.#lease === null) return;
      const { name, rest } = directoryCalls.leave(this.#lease.id);
      driver.sendRelease({ name, args: [key, ...rest] });
    });
  }

  get status(): ServingStatus {
    this.#lease?.isHeld();
    return this.#status;
  }

  /** The lease, or null unless it is held. */
  get lease(): ServerLease | null {
    return this.#lease?.isHeld() === true ? this.#lease : null;
  }

  /** The key, if a request for it may begin now. */
  held(key: string): Holding | undefined {
    const holding = this.holdings.find(key);
    return holding?.phase === "held" && holding.lease.isHeld() ? holding : undefined;
  }

  /** Like `held`, and counts a request. */
  use(key: string): Holding | undefined {
    const holding = this.held(key);
    if (holding !== undefined) this.#usage.count(holding);
    return holding;
  }

  /** Whether it has kept states of a lost lease. */
  get hasStates(): boolean {
    return [...this.#former].some(({ hasStates }) => hasStates);
  }

  /** Hands all keys over, and leaves. After a failure it can be repeated while it `hasStates`. */
  drain(): void {
    if (this.#status === "closed" && this.hasStates) {
      this.#phase = "joining";
      this.#setStatus("joining");
      this.start();
    } else if (this.#wantsToLeave) return;
    this.#wantsToLeave = true;
    const { lease } = this;
    if (lease !== null) lease.renew({ drain: true }, () => this.#advance());
    else if (this.#phase !== "joining" || !this.hasStates) this.close();
    else
      this.#drainTimer = this.#remote.driver.clock.setTimer(this.#remote.timeout, () =>
        this.close(new KvorumError("fenced", "The lease was lost, and the directory does not answer.")),
      );
  }

  /** A drain goes on serving these keys, until a later call leaves them out. */
  keep(keys: ReadonlySet<string>): void {
    this.#kept = keys;
    this.#advance();
  }

  /** Leaves without handing anything over. */
  close(failure: KvorumError | null = null): void {
    if (this.#phase === "leaving" || this.#phase === "over") return;
    this.#phase = "leaving";
    this.#failure = failure;
    if (failure === null) this.#former.clear();
    this.#drainTimer?.cancel();
    this.#retry?.cancel();
    this.#lease?.end();
    this.holdings.endAll("closed");
    this.#advance();
  }

  #join(deadline: Millis, lostId = this.#lease?.id): void {
    const clock = leaseClock(this.#remote, this.#terms);
    const { ttl, margin, load } = this.#terms;
    const sentAt = clock.now();
    const lost = this.#lease;
    const resume = this.#former.size > 0;
    const asked = Math.max(ttl, this.#terms.watchedTtl?.() ?? 0);
    const call = directoryCalls.join({ ...this.#terms, ttl: asked, load: load?.(0), lost: lostId, resume });
    this.#remote.send(call, (result) => {
      if (this.#phase !== "joining" || this.#lease !== lost) return;
      // Its orders are confirmed, so the server would own keys that it is never told to acquire.
      if (result.ok && this.#lostIds.has(result.value.lease)) {
        this.#endLost(result.value.lease);
        return this.#join(deadline, result.value.lease);
      }
      if (result.ok && clock.now() - sentAt < (Math.min(result.value.ttl, Math.ceil(ttl)) - margin) / 2)
        return this.#joined(result.value, sentAt);
      const error = result.ok
        ? new KvorumError("timeout", `The lease of ${ttl} ms was granted too late to use it.`)
        : result.error;
      const passes = isTransient(error);
      if (this.#lease === null && (!passes || clock.now() >= deadline)) return this.close(error);
      this.#retry = clock.setTimer(passes ? RETRY_MS : REFUSED_MS, () => this.#join(deadline));
      if (!passes) this.#listener.onError(error);
    });
  }

  #joined(granted: Lease, sentAt: Millis): void {
    const lease = new ServerLease(this.#remote, granted.lease, this.#terms, {
      heartbeat: () => {
        const period = this.#usage.turn(this.#remote.driver.clock.now());
        this.#review(period);
        return { load: this.#terms.load?.(period.rate), hot: period.hot, drain: this.#wantsToLeave };
      },
      onOrders: ({ status, orders }, obeyed) => {
        // Before the orders, which may give these keys entries that the restore has not seen (BU6).
        if (lease.bucket.isDropping)
          for (const key of lease.bucket.implicit.keys())
            this.holdings.end(this.holdings.find(key)!, "forgotten");
        this.#standing = status;
        this.#orders = [...orders];
        this.#obeyed = obeyed;
        this.#advance();
      },
      onImplicit: (key, token) => {
        if (!lease.isHeld() || this.holdings.find(key) !== undefined) return false;
        this.holdings.addImplicit(lease, key, token);
        return true;
      },
      onReleased: (keys) => {
        for (const key of keys) this.#listener.onSettled(key);
        this.#advance();
      },
      onLost: (reason) => this.#lost(lease, reason),
      onError: (error) => this.#listener.onError(error),
    });
    const wasDraining = this.#standing === "draining";
    this.#drainTimer?.cancel();
    this.#retry?.cancel();
    this.#phase = "leased";
    this.#lease = lease;
    this.#orders = [];
    this.#standing = "up";
    lease.start(granted, sentAt);
    // An operator's drain outlasts the lease.
    if (wasDraining || this.#wantsToLeave) lease.renew({ drain: true });
    this.#advance();
  }

  #lost(lease: ServerLease, reason: KvorumError): void {
    this.#lostIds.add(lease.id);
    if (this.#lostIds.size > MAX_LOST_IDS) this.#lostIds.delete(this.#lostIds.values().next().value!);
    // A server that was replaced must not take its name back.
    if (this.#terms.resumes !== false && this.#standing !== "replaced") this.#former.add(lease);
    if (this.#terms.watchedTtl !== undefined) this.#endLost(lease.id);
    const leaves = this.#wantsToLeave || this.#standing === "replaced";
    this.#phase = leaves ? "leaving" : "joining";
    if (leaves) this.#failure = reason;
    else {
      this.#retry = this.#remote.driver.clock.setTimer(0, () => this.#join(Infinity));
      this.#setStatus("joining");
    }
    this.#listener.onError(reason);
    this.holdings.endAll("lost");
    this.#advance();
  }

  /** The directory would keep a watched lease, and its keys, long after this server has given it up. */
  #endLost(lease: number): void {
    const { driver } = this.#remote;
    this.#remote.send(directoryCalls.leave(lease), (result) => {
      if (result.ok || this.#phase === "over" || driver.closed) return;
      driver.clock.setTimer(isTransient(result.error) ? RETRY_MS : REFUSED_MS, () => this.#endLost(lease));
    });
  }

  #obey(lease: ServerLease, order: Order): void {
    const { action, key, token, state } = order;
    // A key is taken implicitly only if it has no other holding, so `find` returns that one.
    const implicit = lease.bucket.implicit.has(key) ? this.holdings.find(key) : undefined;
    if (action === "release") {
      const holding = this.holdings.staying.get(token);
      if (holding !== undefined) this.holdings.end(holding, "moved");
    } else if (implicit !== undefined) this.holdings.register(implicit, token);
    else if (this.#standing === "up") this.holdings.add(lease, order);
    else lease.release(key, { token, state: state ?? undefined });
  }

  /** Forgets idle keys, and asks for more or fewer owners of hot ones. */
  #review({ began, rateOf, used }: Period): void {
    const { idle, hotKeys } = this.#terms;
    if (idle !== undefined) {
      const now = this.#remote.driver.clock.now();
      for (const holding of used) {
        this.holdings.touch(holding, now);
        // A key that stays in use is worth an entry, by which a rebalancing can move it.
        if (holding.entry < 0 && holding.since < began) holding.lease.register(holding.key);
      }
      this.holdings.forgetIdle(idle, now);
    }
    if (hotKeys === undefined) return;
    for (const holding of this.holdings.staying.values()) {
      const { key, owners, since } = holding;
      const needed = ownersNeeded(owners, rateOf(holding), hotKeys.above);
      if (since > began || needed === owners || hotKeys.keys?.(key) === false) continue;
      this.#remote.send(directoryCalls.share(key, needed), (result) => {
        if (!result.ok && this.#phase === "leased") this.#listener.onError(result.error);
      });
    }
  }

  /** Makes progress on orders, draining and leaving. Called after any event that may unblock them. */
  #advance(): void {
    if (this.#advancing) return;
    const { staying, ending } = this.holdings;
    this.#advancing = true;
    if (this.#lease !== null && !this.#callHandlers(this.#lease)) {
      this.#remote.driver.clock.setTimer(0, () => {
        this.#advancing = false;
        this.#advance();
      });
      return;
    }
    this.#advancing = false;
    const { lease } = this;
    if (lease !== null) {
      this.#handBack();
      lease.tendBucket();
      // Leaving would lose the states that it is confirming.
      const isDrained =
        this.#standing !== "up" &&
        staying.size + ending.size + lease.releasing + lease.keeping + this.#former.size === 0 &&
        !lease.confirming &&
        !lease.bucket.isHeld;
      this.#setStatus(isDrained && this.#standing === "draining" ? "drained" : this.#standing);
      if (isDrained && (this.#wantsToLeave || this.#standing === "replaced")) this.close();
    }
    if (this.#phase === "leaving" && staying.size + ending.size === 0) this.#leave();
  }

  #handBack(): void {
    const [lost] = this.#former;
    if (lost === undefined || this.#isHandingBack) return;
    // Its handlers may yet return states.
    if (lost.releasing === 0 && [...this.holdings.ending].some(({ lease }) => lease === lost)) return;
    this.#isHandingBack = true;
    lost.handBack((isOver) => {
      this.#isHandingBack = false;
      if (isOver) this.#former.delete(lost);
      this.#advance();
    });
  }

  /** Returns false if the handlers used up their time slice, and work may remain. */
  #callHandlers(lease: ServerLease): boolean {
    const { clock } = this.#remote.driver;
    const { byUse, ending } = this.holdings;
    const until = clock.now() + SLICE_MS;
    while (lease.isHeld()) {
      const order = this.#orders.shift();
      if (order === undefined) {
        this.#obeyed?.();
        this.#obeyed = null;
        if (this.#standing === "up" || byUse.first === null) break;
        // A batch at a time: the other keys are served until it is their turn.
        if (ending.size + lease.releasing >= BATCH || lease.isAhead) break;
        let next: Holding | null = byUse.first;
        while (next !== null && this.#kept.has(next.key)) next = next.next;
        if (next === null) break;
        this.holdings.end(next, "drained");
      } else this.#obey(lease, order);
      if (clock.now() >= until) return false;
    }
    return true;
  }

  #leave(): void {
    this.#phase = "over";
    const over = (): void => {
      this.#forgetClient?.();
      this.#setStatus("closed");
      this.#listener.onOver(this.#failure);
    };
    // If this fails, the lease ends by itself.
    if (this.#lease === null || this.#failure !== null) return over();
    const timer = this.#remote.driver.clock.setTimer(STOP_WAIT_MS, over);
    this.#remote.send(directoryCalls.leave(this.#lease.id), () => {
      timer.cancel();
      if (this.#status !== "closed") over();
    });
  }

  #setStatus(status: ServingStatus): void {
    if (status === this.#status) return;
    this.#status = status;
    this.#listener.onStatus(status);
  }
}
