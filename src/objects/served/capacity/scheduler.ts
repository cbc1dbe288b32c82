/**
 * Decides when the work of one server may start (SPEC.md). Work asks for time, which ends with the turn of the event
 * loop, or for a grant, which it returns with `giveBack`. Only this class weighs one kind of work against another.
 */
import type { ClientDriver } from "../../../client/driver.ts";
import { invariant } from "../../../core/assert.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Limits } from "./limits.ts";
import { ObjectMemory } from "./memory.ts";
import { type Grant, Pool, whenHeld } from "./pool.ts";
import { TimeSlices, type Waiter } from "./time-slices.ts";

/** A distant cluster needs more slots for the same rate: so many for each millisecond of a round trip. */
const SLOTS_PER_MS = 16;
/** A cluster that is merely slow must not be given more work, so grants stall only after so many round trips. */
const STALLED_ROUND_TRIPS = 16;
/** One slow answer must not let a failed shard hold up other work for minutes. */
const MAX_STALLED_MS = 10_000;

/**
 * `wake`: loading an object that is due. `timer`: the timer of a loaded object. `finish`: the rest of work that has
 * begun, such as the commit of a timer that has awaited, or a step of a channel.
 */
export type SlotLane = "wake" | "timer" | "finish";

/** The timers that await, from when they are more than may always do so until none waits for its start. */
interface Burst {
  readonly usedBefore: number;
  /** How many have awaited at once before they had taken their part of the heap. */
  reached: number;
  /** Grows with each timer that ends before that. */
  limit: number;
}

const nothing = (): void => undefined;
const always = (): boolean => true;

export class ServerScheduler {
  readonly limits: Limits;
  readonly memory: ObjectMemory;
  readonly #driver: ClientDriver;
  readonly #slices: TimeSlices;
  readonly #slots = new Pool(({ lane }) => this.#hasSlotFor(lane));
  /** The timers that await. They are counted here, and wait when they ask for their slot. */
  readonly #timers = new Pool(always);
  /** The unanswered requests of channels, by the receivers' keyspace. */
  readonly #requests = new Map<string, Pool>();
  /** The grants that were not returned. */
  readonly #open = new Set<Grant>();
  /** Those that may yet stall, and since when they are held, oldest first. */
  readonly #heldSince = new Map<Grant, Millis>();
  /** The slots returned in this turn of the event loop. They stay taken until its end, so that calls get in between. */
  #freed: Grant[] = [];
  #burst: Burst | null = null;
  #stalledAfter: Millis;
  #roundTrip: Millis | undefined;

  constructor(driver: ClientDriver, limits: Limits) {
    this.limits = limits;
    this.#driver = driver;
    this.#stalledAfter = limits.stalledMs;
    this.memory = ObjectMemory.of(driver);
    this.memory.open(limits);
    this.#slices = new TimeSlices(driver, limits.sliceMs, this.memory);
  }

  /** No tick follows, and the process's other servers must not wait for what this one has under way. */
  close(): void {
    this.#stallUpTo(Infinity);
    this.memory.close();
  }

  // Time

  /** Whether more work may start in this turn. */
  hasTime(): boolean {
    return this.#slices.hasTime();
  }

  /**
   * Like `hasTime`, but also false while `predecessor` waits. If false, the waiter is resumed in a later slice, after
   * those that have waited longer.
   */
  askTime(waiter: Waiter, predecessor?: Waiter): boolean {
    return this.#slices.admits(waiter, predecessor);
  }

  /** Begins the slice in which waiting calls become tasks, once in a turn. Returns how many may. */
  beginAdmission(): number {
    const { startsPerSlice, sliceMs } = this.limits;
    this.#slices.begin();
    return (startsPerSlice * this.#slices.length) / sliceMs;
  }

  /**
   * Whether the call of a client with many under way may become a task. `arriving`: how many objects wait for the
   * directory, if its object is not here. Methods that await do not count, so they may call each other.
   */
  admitsCall(shard: GroupId | null, arriving: number | null): boolean {
    const { memory } = this;
    // Clients take no turns in the queue for memory. In a full heap, calls have to get as far as their refusal.
    if (arriving !== null && !memory.isFull && !memory.admits(arriving + 1)) return false;
    if (this.#slices.waiting + (arriving ?? 0) >= this.limits.pendingObjects) return false;
    return shard === null || !this.#driver.isBacklogged(shard);
  }

  // Grants. Each is held at once, or else calls `onHeld` later.

  askSlot(lane: SlotLane, onHeld: () => void): Grant {
    return this.#ask(this.#slots, onHeld, lane);
  }

  askLoad(onHeld: () => void): Grant {
    return this.#ask(this.memory.loads, onHeld);
  }

  askDecoding(bytes: number, onHeld: () => void): Grant {
    return this.#ask(this.memory.decoding, onHeld, "", bytes);
  }

  /** For a timer that has begun to await. It never stalls, since the timer keeps its memory. */
  takeTimer(): Grant {
    const grant = this.#timers.ask(nothing);
    this.#open.add(grant);
    return grant;
  }

  /** Counts a channel's request until it has settled. */
  sending<R>(keyspace: string, request: Promise<R>): Promise<R> {
    if (!this.#requests.has(keyspace)) this.#requests.set(keyspace, new Pool(always));
    const grant = this.#ask(this.#requests.get(keyspace)!, nothing);
    return request.finally(() => this.giveBack(grant));
  }

  /** For the channels from one object to very many receivers of one class. */
  newWindow(): Pool {
    return new Pool(({ pool }) => pool.held < this.limits.channels);
  }

  /** Runs a step of a channel in its turn. Releases have a lane, so that they find their receivers still loaded. */
  async inWindow(window: Pool, lane: "deliver" | "release", step: () => Promise<void>): Promise<void> {
    const grant = await whenHeld((onHeld) => this.#ask(window, onHeld, lane));
    await step().finally(() => this.giveBack(grant));
  }

  /** Ends a grant, or the wait for it. */
  giveBack(grant: Grant): void {
    const { pool } = grant;
    invariant(this.#open.delete(grant), "A grant was returned twice.");
    this.#heldSince.delete(grant);
    if (pool === this.#slots && grant.state === "held") {
      if (this.#freed.push(grant) === 1) this.#driver.defer(() => this.#freeSlots());
    } else if (pool === this.memory.loads) this.memory.endLoad(grant);
    else pool.giveBack(grant);
    // The limit grows by only half with each wave, since the next timers may all take their memory at the same time.
    if (pool === this.#timers && this.#burst !== null && !this.#isSpent(this.#burst))
      this.#burst.limit += 0.5;
  }

  /** For a server without objects and tasks. Takes back what is left, and then throws. Requests end by themselves. */
  checkIdle(): void {
    const pools = [this.#slots, this.#timers, this.memory.loads, this.memory.decoding];
    const left = [...this.#open].filter(({ pool }) => pools.includes(pool));
    for (const grant of left) if (this.#open.has(grant)) this.giveBack(grant);
    invariant(left.length === 0, `An idle server has ${left.length} grants.`);
  }

  /** The shortest round trip tells the distance to the cluster, unless all were measured in a backlog. */
  onRoundTrip(duration: Millis, isIdle: boolean): void {
    if (isIdle) this.#roundTrip = Math.min(duration, this.#roundTrip ?? duration);
    const expected = Math.max(STALLED_ROUND_TRIPS * duration, this.#stalledAfter / 2);
    this.#stalledAfter = Math.max(this.limits.stalledMs, Math.min(MAX_STALLED_MS, expected));
  }

  /** Called four times a second. */
  tick(): void {
    const [slots, now] = [this.#slots, this.#driver.clock.now()];
    const hasCaughtUp = slots.waitingIn("timer") + slots.waitingIn("wake") === 0;
    if (hasCaughtUp && this.#timers.held < this.limits.slots) this.#burst = null;
    this.#stallUpTo(now - this.#stalledAfter);
    this.memory.tick();
    slots.advance();
  }

  #stallUpTo(time: Millis): void {
    for (const [grant, since] of this.#heldSince) {
      if (since > time) return;
      this.#heldSince.delete(grant);
      grant.pool.stall(grant);
    }
  }

  #ask(pool: Pool, onHeld: () => void, lane?: string, amount?: number): Grant {
    const note = (): unknown => this.#heldSince.set(grant, this.#driver.clock.now());
    const onWaited = (): void => {
      note();
      onHeld();
    };
    const grant: Grant = pool.ask(onWaited, lane, amount);
    this.#open.add(grant);
    if (grant.state === "held") note();
    return grant;
  }

  #freeSlots(): void {
    const freed = this.#freed;
    this.#freed = [];
    for (const grant of freed) this.#slots.giveBack(grant);
  }

  #hasSlotFor(lane: string): boolean {
    const [slots, { slots: near, few, many }] = [this.#slots, this.limits];
    if (slots.held >= Math.max(near, Math.min(many, SLOTS_PER_MS * (this.#roundTrip ?? 0)))) return false;
    if (lane === "finish") return true;
    return (slots.held - slots.heldIn("finish") < few || !this.#isBehind) && this.#hasRoomForTimer();
  }

  /** Whether work that has begun piles up. Receivers that do not answer at all are not waited for. */
  get #isBehind(): boolean {
    if (this.#slots.waitingIn("finish") > 0 || this.#slices.waiting > this.limits.few) return true;
    for (const { held, stalled } of this.#requests.values())
      if (held > this.limits.channels && stalled === 0) return true;
    return false;
  }

  #hasRoomForTimer(): boolean {
    const [{ memory }, running] = [this, this.#timers.held];
    if (running < this.limits.slots) return true;
    if (memory.isTight) return false;
    const burst = (this.#burst ??= {
      usedBefore: memory.used,
      reached: 0,
      limit: Math.max(this.limits.slots, memory.timersThatFit),
    });
    if (running < burst.reached) return true;
    if (running >= burst.limit || this.#isSpent(burst)) return false;
    burst.reached = running + 1;
    return true;
  }

  #isSpent({ usedBefore }: Burst): boolean {
    return this.memory.isTakenByTimers(usedBefore, this.#timers.held);
  }
}
