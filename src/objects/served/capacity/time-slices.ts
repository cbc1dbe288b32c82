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

export class TimeSlices {
  /** Of the present slice. */
  length: Millis;
  readonly #driver: ClientDriver;
  readonly #minLength: Millis;
  readonly #waiters = new Set<Waiter>();
  #endsAt: Millis = -Infinity;
  /** The event loop has not turned since the slice began. */
  #isSameTurn = false;

  constructor(driver: ClientDriver, minLength: Millis) {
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
    if (this.#isSameTurn) return;
    this.#isSameTurn = true;
    this.#driver.defer(() => this.#onTurn());
  }

  #onTurn(): void {
    // The loop does not idle while this callback is pending, so the time since the slice's end was other work.
    const otherWork = this.#driver.clock.now() - this.#endsAt;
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
