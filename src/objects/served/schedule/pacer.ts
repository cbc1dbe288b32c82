/**
 * Limits how many objects of a server load or commit for work that no caller awaits, so that calls do not queue behind
 * it (../host/SPEC.md, "Pacing"). Such an object needs a slot.
 */
import type { ClientDriver } from "../../../client/driver.ts";
import { type Linked, LinkedList } from "../../../core/algorithms/linked-list.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { RunningTimers, type TimersMemory } from "./running-timers.ts";

export const SLOTS = 64;
/** A distant cluster needs more slots for the same rate: so many for each millisecond of a round trip. */
const SLOTS_PER_MS = 16;
const MAX_SLOTS = 1024;
/** While more channels than this await one class, or methods await the processor, new work gets few slots. */
const MAX_SENDING = 256;
const FEW_SLOTS = 8;
/** A load, a commit or a message that takes longer waits for something that has failed, and no longer counts. */
const STALLED_MS = 1000;
/** A cluster that is merely slow must not be given more work, so that time grows with its round trips. */
const STALLED_ROUND_TRIPS = 16;
const MAX_STALLED_MS = 10_000;

/**
 * `finish`: the commit of a timer that has awaited, or a step of a channel. `timer`: that of a loaded object.
 * `wake`: loading an object that is due. `renew`: moving an index entry on.
 */
export type Lane = "finish" | "timer" | "wake" | "renew";

/** The lanes take turns, so that none starves. Work that has begun has several steps left, and gets more turns. */
const ROTATION: readonly Lane[] = [
  "finish",
  "finish",
  "timer",
  "finish",
  "finish",
  "wake",
  "finish",
  "renew",
];

/** A place in the queue for a slot. */
export interface Ticket extends Linked<Ticket> {
  readonly object: string;
  readonly lane: Lane;
  readonly start: () => void;
}

export class WorkPacer {
  readonly timers: RunningTimers;
  stalledAfter: Millis = STALLED_MS;
  readonly #driver: ClientDriver;
  readonly #slices: { readonly waiting: number };
  /** The objects that have a slot, and since when. */
  readonly #slots = new Map<string, Millis>();
  readonly #lanes: Record<Lane, LinkedList<Ticket>> = {
    finish: new LinkedList(),
    timer: new LinkedList(),
    wake: new LinkedList(),
    renew: new LinkedList(),
  };
  /** The unanswered requests of channels by the receiver's keyspace, oldest first. */
  readonly #sending = new Map<string, Set<{ readonly since: Millis }>>();
  /** The slots freed in this turn of the event loop. They stay taken until its end, so that calls get in between. */
  #freed = 0;
  #position = 0;
  #roundTrip: Millis | undefined;

  constructor(driver: ClientDriver, slices: { readonly waiting: number }, memory: TimersMemory) {
    this.#driver = driver;
    this.#slices = slices;
    this.timers = new RunningTimers(memory);
  }

  has(object: string): boolean {
    return this.#slots.size > 0 && this.#slots.has(object);
  }

  /** Whether the object has a slot, or could take one without waiting. */
  tryTake(object: string, lane: Lane): boolean {
    if (this.#lanes[lane].size === 0 && this.#admits(lane)) this.take(object);
    return this.has(object);
  }

  /** Takes a slot even if none is free. */
  take(object: string): void {
    if (!this.has(object)) this.#slots.set(object, this.#driver.clock.now());
  }

  /** Calls `start` once the object has a slot. */
  enqueue(object: string, lane: Lane, start: () => void): Ticket {
    const ticket = { object, lane, start, previous: null, next: null };
    this.#lanes[lane].add(ticket);
    return ticket;
  }

  cancel(ticket: Ticket): void {
    this.#lanes[ticket.lane].delete(ticket);
  }

  free(object: string): void {
    if (this.#slots.size === 0 || !this.#slots.delete(object) || this.#freed++ > 0) return;
    this.#driver.defer(() => {
      this.#freed = 0;
      this.#advance();
    });
  }

  /** Counts a channel's request until it has settled. */
  sending<R>(keyspace: string, request: Promise<R>): Promise<R> {
    const entry = { since: this.#driver.clock.now() };
    const open = this.#sending.get(keyspace) ?? new Set();
    this.#sending.set(keyspace, open.add(entry));
    return request.finally(() => open.delete(entry));
  }

  /** The shortest round trip tells the distance to the cluster, unless all were measured in a backlog. */
  onRoundTrip(duration: Millis, isIdle: boolean): void {
    if (isIdle) this.#roundTrip = Math.min(duration, this.#roundTrip ?? duration);
    const expected = Math.max(STALLED_MS, STALLED_ROUND_TRIPS * duration, this.stalledAfter / 2);
    this.stalledAfter = Math.min(MAX_STALLED_MS, expected);
  }

  /** Called four times a second. */
  tick(): void {
    if (this.#lanes.timer.size + this.#lanes.wake.size === 0) this.timers.onCaughtUp();
    for (const [object, since] of this.#slots) if (this.#isStalled(since)) this.#slots.delete(object);
    this.#advance();
  }

  #isStalled(since: Millis): boolean {
    return this.#driver.clock.now() - since >= this.stalledAfter;
  }

  #admits(lane: Lane): boolean {
    const taken = this.#slots.size + this.#freed;
    if (taken >= Math.max(SLOTS, Math.min(MAX_SLOTS, SLOTS_PER_MS * (this.#roundTrip ?? 0)))) return false;
    if ((lane === "wake" || lane === "timer") && !this.timers.admitsAnother) return false;
    if (lane === "finish" || taken < FEW_SLOTS) return true;
    if (this.#slices.waiting > FEW_SLOTS) return false;
    for (const open of this.#sending.values())
      if (open.size > MAX_SENDING && !this.#isStalled(open.values().next().value!.since)) return false;
    return true;
  }

  #advance(): void {
    for (let passed = 0; passed < ROTATION.length; passed++) {
      this.#position = (this.#position + 1) % ROTATION.length;
      const ticket = this.#lanes[ROTATION[this.#position]!].first;
      if (ticket === null || !this.#admits(ticket.lane)) continue;
      passed = -1;
      this.cancel(ticket);
      this.take(ticket.object);
      ticket.start();
    }
  }
}
