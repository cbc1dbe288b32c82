/**
 * One lease of a server, from grant to end: renews it, fetches orders and sends releases. Like a lock's
 * lease, it counts from when the last confirmed request was sent, minus a margin for clock drift.
 */
import type { DirectoryCall, Release, Renewal } from "../../api/types/directory/calls.ts";
import * as directoryCalls from "../../api/types/directory/calls.ts";
import { BATCH, BATCH_BYTES, MAX_BACKLOG } from "../../api/types/directory/limits.ts";
import type { Acquired, Implicit, Lease, Order, Orders } from "../../api/types/directory/replies.ts";
import { renewalPeriod } from "../../api/types/lock/limits.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import { isTransient } from "../watch/waiting.ts";
import { LeaseBucket } from "./bucket.ts";
import { PACE_MS, Poller } from "./poller.ts";
import { type Remote, type Result, RETRY_MS } from "./remote.ts";

export interface LeaseTimes {
  readonly ttl: Millis;
  readonly margin: Millis;
  readonly handover: Millis;
  /**
   * How long it leaves the keys of an ended lease to look-ups, before it has the directory reassign them all.
   * Default 0.
   */
  readonly settleDelay?: Millis;
  /**
   * For a server whose lease somebody else ends when it dies: the longer time to ask of the directory. The
   * server still counts `ttl`, but confirms the lease by reads while it has nothing to report.
   */
  readonly watchedTtl?: () => Millis;
  /** While it asks for more keys a second, it takes them without entries. Default: never. */
  readonly implicitAbove?: number;
}

/** A watched lease outlasts a breakpoint, and no write relies on it. Any other runs out meanwhile. */
export const leaseClock = ({ driver }: Remote, { watchedTtl }: LeaseTimes): Remote["driver"]["clock"] =>
  watchedTtl === undefined ? driver.realClock : driver.clock;

/** The pause per order by which the backlog exceeds its limit. */
const PAUSE_PER_ORDER_MS = 1;

/** Their orders leave room for others in the reply. */
const MAX_ASKED_AT_ONCE = BATCH / 2;
/** With the implicit keys that are to get an entry. */
const MAX_ASSIGNED_AT_ONCE = (3 * BATCH) / 4;

interface Asked {
  readonly key: string;
  /** Gets the token if the key had no owner, and this server has got it. */
  readonly done: (token?: number) => void;
}

type Heartbeat = Omit<Renewal, "lease" | "seen">;

interface Listener {
  /** Called once per period for the contents of the renewal. */
  heartbeat(): Heartbeat;
  /** No further orders are fetched until `obeyed` is called. */
  onOrders(orders: Orders, obeyed: () => void): void;
  /** The server may own this key without an entry. False if it does not take it. */
  onImplicit(key: string, token: number): boolean;
  /** The directory has these releases, and more may follow. */
  onReleased(keys: readonly string[]): void;
  onLost(reason: KvorumError): void;
  onError(error: KvorumError): void;
}

export class ServerLease {
  readonly id: number;
  /** True while the receipt of orders is being confirmed, before the listener gets them. */
  confirming = false;
  readonly bucket: LeaseBucket;
  readonly #remote: Remote;
  readonly #times: LeaseTimes;
  readonly #listener: Listener;
  readonly #poller: Poller;
  readonly #timers = new Set<TimerHandle>();
  /** Releases that the directory has not confirmed yet. */
  readonly #releases: { readonly key: string; readonly release: Release }[] = [];
  /** States that were too large to hand over, until their keys are back (D10). */
  readonly #kept = new Map<string, Uint8Array>();
  /** The keys to have assigned with the next orders. Those of the request under way come first. */
  readonly #asked: Asked[] = [];
  #over = false;
  #validUntil: Millis = -Infinity;
  /** Until then, the directory's lease lasts so long that a read confirms it. */
  #needsNoRenewalUntil: Millis = -Infinity;
  #pauses = 0;
  #cursor = 0;
  #unconfirmed = 0;
  /** Since when the directory has had work that waits for a write. */
  #dueSince: Millis | null = null;

  constructor(remote: Remote, id: number, times: LeaseTimes, listener: Listener) {
    this.id = id;
    this.#remote = remote;
    this.#times = times;
    this.#listener = listener;
    this.bucket = new LeaseBucket(remote.driver.clock, times.implicitAbove ?? Infinity);
    this.#poller = new Poller(remote, (again) => this.#poll(again));
  }

  start(granted: Lease, sentAt: Millis): void {
    this.#extend(granted, sentAt);
    this.#poller.start();
    this.#beatAfter(sentAt);
    this.#watchExpiry();
  }

  /**
   * Checks the clock, since timers fire late after a pause. Notifies the listener if the lease has expired.
   */
  isHeld(): boolean {
    if (!this.#over && this.#now() >= this.#validUntil)
      this.#lose(new KvorumError("fenced", `The lease of ${this.#times.ttl} ms was not renewed in time.`));
    return !this.#over;
  }

  get releasing(): number {
    return this.#releases.length;
  }

  get keeping(): number {
    return this.#kept.size;
  }

  /** The next owners are behind with the keys that they were given. */
  get isAhead(): boolean {
    return this.#pauses > 0;
  }

  pollNow(): void {
    this.#poller.pollNow();
  }

  askFor(key: string, done: Asked["done"]): void {
    this.#asked.push({ key, done });
    this.bucket.onAsked();
    this.#poller.pollNow();
  }

  /** Has an entry made for a key, if it is implicit. */
  register(key: string): void {
    if (this.bucket.want(key)) this.#poller.pollNow();
  }

  /** Called when the bucket may have something to ask of the directory. */
  tendBucket(): void {
    if (this.bucket.isHeld && this.bucket.nextStep !== null) this.#poller.pollNow();
  }

  renew(heartbeat: Heartbeat, then?: (sentAt: Millis) => void): void {
    this.#unconfirmed = 0;
    const call = directoryCalls.renew({ ...heartbeat, lease: this.id, seen: this.#cursor });
    this.#sendWhileHeld(call, this.#renewalTimeout, (granted, sentAt) => {
      this.#extend(granted, sentAt);
      then?.(sentAt);
    });
  }

  /** Once the lease is lost, releases are kept for `handBack`. `mayStay`: this server could go on with the key. */
  release(key: string, wanted: Release, mayStay = false): void {
    const release = this.#withinLimit(key, wanted, mayStay);
    if (this.#releases.push({ key, release }) === 1) this.#remote.driver.defer(() => this.#sendReleases());
  }

  get hasStates(): boolean {
    return this.#releases.some(({ release }) => release.state !== undefined);
  }

  /**
   * For a lost lease: sends a batch of its releases, or ends it if none is left. The directory ignores keys
   * that have had another owner meanwhile.
   */
  handBack(done: (isOver: boolean) => void): void {
    const batch = this.#nextReleases();
    const call = batch.length > 0 ? directoryCalls.release(this.id, batch) : directoryCalls.leave(this.id);
    this.#remote.send<unknown>(call, (result) => {
      if (!result.ok && isTransient(result.error))
        return void this.#remote.driver.clock.setTimer(RETRY_MS, () => done(false));
      if (!result.ok && result.error.code !== "fenced") this.#listener.onError(result.error);
      this.#releases.splice(0, batch.length);
      done(!result.ok || batch.length === 0);
    });
  }

  /** Stops renewing and polling, without telling the directory. */
  end(): void {
    this.#over = true;
    this.#poller.stop();
    for (const timer of this.#timers) timer.cancel();
    for (const { done } of this.#asked.splice(0)) done();
  }

  #withinLimit(key: string, release: Release, mayStay: boolean): Release {
    const { state, ...rest } = release;
    const limit = this.#remote.maxValueBytes;
    if (state === undefined || state.length <= limit) return release;
    if (mayStay) this.#kept.set(key, state);
    const sizes = `The state of ${JSON.stringify(key)} has ${state.length} bytes, and the keyspace takes ${limit}`;
    this.#listener.onError(
      new KvorumError("too-large", `${sizes}: the key ${mayStay ? "stays here" : "moves without it"}.`),
    );
    return { ...rest, keep: mayStay, lost: !mayStay };
  }

  #withKeptState(order: Order): Order {
    const state = this.#kept.get(order.key);
    if (state === undefined || order.action === "release") return order;
    this.#kept.delete(order.key);
    return { ...order, state };
  }

  #extend({ ttl, latest }: Lease, sentAt: Millis): void {
    this.#holdFor(Math.min(ttl, Math.ceil(this.#times.ttl)), sentAt);
    if (ttl > 2 * this.#times.ttl) this.#needsNoRenewalUntil = sentAt + ttl / 2 - this.#times.ttl;
    // A watch can fall silent without an error.
    if (latest > this.#cursor) this.#poller.pollNow();
  }

  #holdFor(ttl: Millis, sentAt: Millis): void {
    this.#validUntil = Math.max(this.#validUntil, sentAt + ttl - this.#times.margin);
  }

  /** Short enough for a second attempt within the lease. */
  get #renewalTimeout(): Millis {
    return Math.min(this.#remote.timeout, this.#times.ttl / 3);
  }

  #watchExpiry(): void {
    this.#at(Math.max(this.#validUntil, this.#now() + 1), () => this.#watchExpiry());
  }

  #beatAfter(last: Millis): void {
    this.#at(last + renewalPeriod(this.#times.ttl - this.#times.margin), () => {
      const heartbeat = this.#listener.heartbeat();
      this.tendBucket();
      this.#reportImplicitKeys();
      if (this.#now() >= this.#needsNoRenewalUntil || this.#unconfirmed > 0 || heartbeat.drain === true)
        return this.renew(heartbeat, (sentAt) => this.#beatAfter(sentAt));
      this.#sendWhileHeld(
        directoryCalls.orders(this.id, this.#cursor),
        this.#renewalTimeout,
        ({ cursor }, sentAt) => {
          this.#holdFor(this.#times.ttl, sentAt);
          if (cursor > this.#cursor) this.#poller.pollNow();
          this.#beatAfter(sentAt);
        },
      );
    });
  }

  /** For operators' counts. After a failure the count still differs, so the next period repeats it. */
  #reportImplicitKeys(): void {
    const { miscounted, implicit } = this.bucket;
    if (miscounted === undefined) return;
    const call = directoryCalls.bucket(this.id, this.#cursor, miscounted.token, implicit.size);
    this.#remote.send(call, () => this.#poller.pollNow(), this.#renewalTimeout);
  }

  /** Only one of these requests is under way, so an implicit key is taken before any later order for it (BU3). */
  #poll(again: (after: Millis) => void): void {
    const step = this.bucket.nextStep;
    if (step === "open") this.#switchBucket(undefined, again);
    else if (step === "close") this.#switchBucket(this.bucket.close(), again);
    else if (step === "register") this.#acquire(true, again);
    else if (this.#asked.length === 0) this.#readOrders(again);
    else if (this.bucket.takesKeys) this.#takeImplicitly(again);
    else this.#acquire(false, again);
  }

  /** After a failure, those who have asked look their keys up, which tells them its cause. */
  #request<R>(call: DirectoryCall<R>, again: (after: Millis) => void, then: (value: R) => void): void {
    const onResult = (result: Result<R>): void => {
      if (!this.isHeld()) return;
      if (result.ok) return then(result.value);
      this.bucket.pause();
      for (const { done } of this.#asked.splice(0)) done();
      this.#readOrders(again);
    };
    this.#remote.send(call, onResult, this.#renewalTimeout);
  }

  /** Opens the bucket, or closes the one with this token. */
  #switchBucket(token: number | undefined, again: (after: Millis) => void): void {
    this.#request(directoryCalls.bucket(this.id, this.#cursor, token), again, (reply) => {
      if (token === undefined && reply.bucket === undefined) this.bucket.pause();
      this.#onOrders(reply, (after) => again(this.#asked.length > 0 ? 0 : after));
    });
  }

  #takeImplicitly(again: (after: Millis) => void): void {
    const keys = this.#asked.slice(0, MAX_ASKED_AT_ONCE).map(({ key }) => key);
    this.#request(directoryCalls.implicit(this.id, this.#cursor, keys), again, (reply: Implicit) =>
      this.#onOrders(reply, (after) => {
        const { bucket, granted, token, isTakingOver } = reply;
        // Otherwise they are asked for again, with entries.
        if (bucket?.phase === "open")
          for (const [at, { key, done }] of this.#asked.splice(0, keys.length).entries()) {
            const isTaken = granted[at]! && this.#listener.onImplicit(key, token);
            done(isTaken && !isTakingOver ? token : undefined);
          }
        again(this.#asked.length > 0 ? 0 : after);
      }),
    );
  }

  #readOrders(again: (after: Millis) => void): void {
    const call = directoryCalls.orders(this.id, this.#cursor);
    this.#sendWhileHeld(call, this.#remote.timeout, (reply) => this.#onOrders(reply, again));
  }

  #acquire(registers: boolean, again: (after: Millis) => void): void {
    const keys = this.#asked.slice(0, MAX_ASKED_AT_ONCE).map(({ key }) => key);
    const all = registers ? [...keys, ...this.bucket.toRegister(MAX_ASSIGNED_AT_ONCE - keys.length)] : keys;
    this.#request(directoryCalls.acquire(this.id, this.#cursor, all), again, (reply: Acquired) => {
      const { orders, assignedAfter, hasBuckets = false } = reply;
      this.bucket.isSupported = hasBuckets;
      const tokens = new Map<string, number>();
      for (const { key, token } of orders) if (token > assignedAfter) tokens.set(key, token);
      this.#unconfirmed = 0;
      this.#onOrders(reply, (after) => {
        for (const { key, done } of this.#asked.splice(0, keys.length)) done(tokens.get(key));
        again(this.#asked.length > 0 ? 0 : after);
      });
    });
  }

  #onOrders(reply: Orders, again: (after: Millis) => void): void {
    const { cursor, orders, dueIn } = reply;
    if (!this.bucket.onOrders(reply))
      return this.#lose(new KvorumError("fenced", "The directory no longer has this server's bucket."));
    this.#cursor = cursor;
    this.#unconfirmed += orders.length;
    this.confirming = true;
    const obey = (): void => {
      this.confirming = false;
      const completed = { ...reply, orders: orders.map((order) => this.#withKeptState(order)) };
      this.#listener.onOrders(completed, () => again(Math.max(PACE_MS, dueIn)));
    };
    // Until receipt is confirmed, the next owner would get the state unchanged. A renewal also settles what
    // is due, and announces further orders.
    const hasState = orders.some(({ state }) => state !== null);
    this.#dueSince = dueIn === 0 ? (this.#dueSince ?? this.#now()) : null;
    const delays = this.#dueSince !== null && this.#now() - this.#dueSince < (this.#times.settleDelay ?? 0);
    if (hasState || (!delays && (dueIn === 0 || this.#unconfirmed >= BATCH))) this.renew({}, obey);
    else obey();
  }

  #nextReleases(): Release[] {
    const batch: Release[] = [];
    let bytes = 0;
    for (const { release } of this.#releases) {
      bytes += release.state?.length ?? 0;
      if (batch.length === BATCH || (batch.length > 0 && bytes > BATCH_BYTES)) break;
      batch.push(release);
    }
    return batch;
  }

  #sendReleases(): void {
    const batch = this.#nextReleases();
    this.#sendWhileHeld(directoryCalls.release(this.id, batch), this.#remote.timeout, ({ backlog }) => {
      if (backlog > MAX_BACKLOG) this.#holdBack(backlog);
      const done = this.#releases.splice(0, batch.length);
      if (this.#releases.length > 0) this.#sendReleases();
      this.#listener.onReleased(done.map(({ key }) => key));
    });
  }

  /** Pauses a drain, but never for so long that the directory would consider it stalled. */
  #holdBack(backlog: number): void {
    const pause = Math.min(this.#times.handover / 4, (backlog - MAX_BACKLOG) * PAUSE_PER_ORDER_MS);
    this.#pauses++;
    this.#at(this.#now() + pause, () => {
      this.#pauses--;
      this.#listener.onReleased([]);
    });
  }

  /**
   * Repeats the call for as long as the lease holds, and calls back only while it does. The call is urgent, so it
   * passes the client's other calls.
   */
  #sendWhileHeld<R>(call: DirectoryCall<R>, timeout: Millis, then: (value: R, sentAt: Millis) => void): void {
    if (!this.isHeld()) return;
    const sentAt = this.#now();
    this.#remote.send(
      call,
      (result) => {
        if (!this.isHeld()) return;
        if (result.ok) then(result.value, sentAt);
        else if (isTransient(result.error))
          this.#at(sentAt + RETRY_MS, () => this.#sendWhileHeld(call, timeout, then));
        else this.#lose(result.error);
      },
      timeout,
      true,
    );
  }

  #at(time: Millis, task: () => void): void {
    const timer = leaseClock(this.#remote, this.#times).setTimer(Math.max(0, time - this.#now()), () => {
      this.#timers.delete(timer);
      if (this.isHeld()) task();
    });
    this.#timers.add(timer);
  }

  #lose(reason: KvorumError): void {
    this.end();
    this.#listener.onLost(reason);
  }

  #now(): Millis {
    return leaseClock(this.#remote, this.#times).now();
  }
}
