/**
 * Limits how long a server starts methods in one turn of the event loop (SPEC.md, "Time"). Its heartbeats, its lease
 * and the answers to its commits all wait for the next turn.
 */
import type { ClientDriver } from "../../../client/driver.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { HEARTBEAT_MS } from "../network/relay-link.ts";

export interface Waiter {
  resume(): void;
}

/** For each process, the sum of all slices that its servers have begun. */
const totals = /* @__PURE__ */ new WeakMap<object, { time: Millis }>();

export class TimeSlices {
  /** Of the present slice. */
  length: Millis;
  readonly #driver: ClientDriver;
  readonly #minLength: Millis;
  readonly #waiters = new Set<Waiter>();
  readonly #total: { time: Millis };
  #endsAt: Millis = -Infinity;
  #totalAtBegin: Millis = 0;
  /** The event loop has not turned since the slice began. */
  #isSameTurn = false;

  /** `process` is the same object for all servers that share an event loop. */
  constructor(driver: ClientDriver, minLength: Millis, process: object) {
    this.#total = totals.get(process) ?? { time: 0 };
    totals.set(process, this.#total);
    this.#driver = driver;
    this.length = this.#minLength = minLength;
  }

  get waiting(): number {
    return this.#waiters.size;
  }

  hasTime(): boolean {
    if (this.#driver.clock.now() < this.#endsAt) return true;
    if (this.#isSameTurn) return false;
    this.begin();
    return true;
  }

  admits(waiter: Waiter, predecessor?: Waiter): boolean {
    if (this.hasTime() && (predecessor === undefined || !this.#waiters.has(predecessor))) return true;
    this.#waiters.add(waiter);
    return false;
  }

  /** Begins a new slice. A caller may do so once in a turn. */
  begin(): void {
    this.#endsAt = this.#driver.clock.now() + this.length;
    this.#totalAtBegin = this.#total.time += this.length;
    if (this.#isSameTurn) return;
    this.#isSameTurn = true;
    this.#driver.defer(() => this.#onTurn());
  }

  #onTurn(): void {
    // The loop does not idle while this callback is pending, so the time since the slice's end was other work.
    // The slices of other servers do not count, or they would lengthen each other.
    const otherWork = this.#driver.clock.now() - this.#endsAt - (this.#total.time - this.#totalAtBegin);
    this.length = Math.max(this.#minLength, Math.min(HEARTBEAT_MS, otherWork / 2));
    this.#isSameTurn = false;
    if (this.#waiters.size > 0) this.begin();
    for (const waiter of this.#waiters) {
      if (!this.hasTime()) return;
      this.#waiters.delete(waiter);
      waiter.resume();
    }
  }
}
