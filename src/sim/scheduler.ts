// The discrete-event scheduler that drives virtual time.
import { invariant } from "../core/assert.ts";
import type { Millis } from "../core/replication/machine.ts";
import type { HistoryValue } from "./history/event.ts";
import { EventHash } from "./world/event-hash.ts";

/** A scheduled event. Cancelling one that has already run is harmless. */
export interface ScheduledEvent {
  cancel(): void;
}

/** Receives its due tasks and decides when they run. This saves a closure per event. */
export interface Receiver {
  receive(task: () => void, event: { readonly isCancelled: boolean }): void;
}

/** The heap is rebuilt without its cancelled entries once they are half of it, and at least so many. */
const CANCELLED_WORTH_A_SWEEP = 64;

class Entry implements ScheduledEvent {
  time: Millis;
  sequence: number;
  task: (() => void) | null;
  readonly receiver: Receiver | null;
  /** Also set if the entry was cancelled after it came due. */
  isCancelled = false;
  /** The next entry in the queue of the current instant. */
  next: Entry | null = null;
  readonly #scheduler: Scheduler;

  constructor(
    time: Millis,
    sequence: number,
    task: () => void,
    receiver: Receiver | null,
    scheduler: Scheduler,
  ) {
    this.time = time;
    this.sequence = sequence;
    this.task = task;
    this.receiver = receiver;
    this.#scheduler = scheduler;
  }

  cancel(): void {
    this.isCancelled = true;
    if (this.task === null) return;
    this.task = null;
    this.#scheduler.noteCancelled();
  }
}

/**
 * Virtual time. Events run one at a time, ordered by their time and, at the same time, by when they were
 * asked for; the clock jumps from one to the next. Nothing else moves it, so one program replays one history.
 *
 * Two structures hold the events: a binary heap for the future, and a plain queue for this very instant.
 * Everything in the heap for the present instant was put there before the instant began, hence runs before
 * the queue.
 */
export class Scheduler {
  #now: Millis;
  #skipped: Millis = 0;
  #sequence = 0;
  #events = 0;
  #pending = 0;
  #cancelled = 0;
  #heap: Entry[] = [];
  #first: Entry | null = null;
  #last: Entry | null = null;
  readonly #hash = new EventHash();

  constructor(start: Millis = 0) {
    this.#now = start;
  }

  now(): Millis {
    return this.#now;
  }

  /** The time that `skip` has added to the clocks of all processes. `now` leaves it out. */
  get skipped(): Millis {
    return this.#skipped;
  }

  /**
   * Lets `duration` pass for all processes in one instant. Their timers come that much sooner, in their order. Events
   * without a receiver, such as packets and faults, keep their time.
   */
  skip(duration: Millis): void {
    this.#skipped += duration;
    for (const entry of this.#heap.splice(0).sort((a, b) => (isBefore(a, b) ? -1 : 1))) {
      if (entry.receiver !== null) entry.time = Math.max(this.#now, entry.time - duration);
      entry.sequence = ++this.#sequence;
      this.#insert(entry);
    }
  }

  /** How many events have run. */
  get events(): number {
    return this.#events;
  }

  /** How many events are waiting. */
  get pending(): number {
    return this.#pending;
  }

  /**
   * Fingerprint of the history so far: of the time and number of every event that ran, and of everything
   * given to `trace`. Two runs with one seed have equal fingerprints at equal times, or something below them
   * is not deterministic.
   */
  get hash(): string {
    return this.#hash.hex;
  }

  trace(value: HistoryValue): void {
    this.#hash.add(value);
  }

  after(delay: Millis, task: () => void, receiver: Receiver | null = null): ScheduledEvent {
    return this.at(this.#now + Math.max(0, delay), task, receiver);
  }

  /** A time in the past is taken as now. */
  at(time: Millis, task: () => void, receiver: Receiver | null = null): ScheduledEvent {
    invariant(!Number.isNaN(time), "an event needs a time");
    const entry = new Entry(Math.max(time, this.#now), ++this.#sequence, task, receiver, this);
    this.#pending++;
    if (entry.time === this.#now) this.#enqueue(entry);
    else this.#insert(entry);
    return entry;
  }

  /** Runs the next event. False: there is none. */
  step(): boolean {
    const entry = this.#next(Infinity);
    if (entry === undefined) return false;
    this.#run(entry);
    return true;
  }

  /** Runs everything up to and including `until`, and leaves the clock there. Returns how many events ran. */
  run(until: Millis): number {
    const before = this.#events;
    for (let entry = this.#next(until); entry !== undefined; entry = this.#next(until)) this.#run(entry);
    this.#now = Math.max(this.#now, until);
    return this.#events - before;
  }

  /** Runs until `condition` holds after some event. False: `limit` was reached first. */
  runUntil(condition: () => boolean, limit: Millis): boolean {
    while (!condition()) {
      const entry = this.#next(limit);
      if (entry === undefined) {
        this.#now = Math.max(this.#now, limit);
        return condition();
      }
      this.#run(entry);
    }
    return true;
  }

  /**
   * Called by an entry that was cancelled before it ran. Entries stay where they are until too many are dead.
   */
  noteCancelled(): void {
    this.#pending--;
    this.#cancelled++;
    if (this.#cancelled < CANCELLED_WORTH_A_SWEEP || this.#cancelled * 2 < this.#heap.length) return;
    const alive = this.#heap.filter((entry) => entry.task !== null);
    this.#cancelled -= this.#heap.length - alive.length;
    this.#heap = [];
    for (const entry of alive) this.#insert(entry);
  }

  #run(entry: Entry): void {
    const task = entry.task!;
    entry.task = null;
    this.#now = entry.time;
    this.#pending--;
    this.#events++;
    this.#hash.addNumber(entry.time);
    this.#hash.addNumber(entry.sequence);
    if (entry.receiver === null) task();
    else entry.receiver.receive(task, entry);
  }

  /** Removes and returns the next uncancelled event, unless it is later than `until`. */
  #next(until: Millis): Entry | undefined {
    for (;;) {
      const top = this.#heap[0];
      let entry = this.#first;
      if (top !== undefined && (entry === null || top.time <= this.#now)) {
        if (top.task !== null && top.time > until) return undefined;
        this.#removeTop();
        entry = top;
      } else {
        if (entry === null || this.#now > until) return undefined;
        this.#first = entry.next;
        // Unlink, so that a caller holding the entry to cancel it does not retain all later entries.
        entry.next = null;
      }
      if (entry.task !== null) return entry;
      this.#cancelled--;
    }
  }

  #enqueue(entry: Entry): void {
    if (this.#first === null) this.#first = entry;
    else this.#last!.next = entry;
    this.#last = entry;
  }

  #insert(entry: Entry): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(entry);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent]!;
      if (isBefore(above, entry)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = entry;
  }

  #removeTop(): void {
    const heap = this.#heap;
    const last = heap.pop()!;
    if (heap.length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++;
      if (isBefore(last, heap[child]!)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
  }
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.time < b.time || (a.time === b.time && a.sequence < b.sequence);
}
