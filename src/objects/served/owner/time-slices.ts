/**
 * Limits how long a server starts methods in one turn of the event loop. Its heartbeats, its lease and the answers to
 * its commits all wait for the next turn (../SPEC.md, O1).
 */
import type { ClientDriver } from "../../../client/driver.ts";
import type { Millis } from "../../../core/replication/machine.ts";

const SLICE_MS = 20;

interface Waiter {
  resume(): void;
}

export class TimeSlices {
  readonly #driver: ClientDriver;
  readonly #waiters = new Set<Waiter>();
  #endsAt: Millis = -Infinity;
  /** The event loop has not turned since the slice began. */
  #isSameTurn = false;

  constructor(driver: ClientDriver) {
    this.#driver = driver;
  }

  get waiting(): number {
    return this.#waiters.size;
  }

  /** Whether more work may start in this turn. */
  hasTime(): boolean {
    if (this.#driver.clock.now() < this.#endsAt) return true;
    if (this.#isSameTurn) return false;
    this.begin();
    return true;
  }

  /**
   * Like `hasTime`, but also false while `predecessor` waits. If false, the waiter is resumed in a later slice, after
   * those that have waited longer.
   */
  admits(waiter: Waiter, predecessor?: Waiter): boolean {
    if (this.hasTime() && (predecessor === undefined || !this.#waiters.has(predecessor))) return true;
    this.#waiters.add(waiter);
    return false;
  }

  /** Begins a new slice. A caller may do so once in a turn. */
  begin(): void {
    this.#endsAt = this.#driver.clock.now() + SLICE_MS;
    if (this.#isSameTurn) return;
    this.#isSameTurn = true;
    this.#driver.defer(() => this.#onTurn());
  }

  #onTurn(): void {
    this.#isSameTurn = false;
    if (this.#waiters.size > 0) this.begin();
    for (const waiter of this.#waiters) {
      if (!this.hasTime()) return;
      this.#waiters.delete(waiter);
      waiter.resume();
    }
  }
}
