/** Has a view that has read a clock run again within a second, so that `live` means current. Other views get no timer. */
import type { ClientDriver } from "../../client/driver.ts";
import type { TimerHandle } from "../../core/world.ts";

const TICK_MS = 1_000;

/** Shared by the results that have read a clock since the last tick. */
export interface Second {
  hasPassed: boolean;
}

export class Ticker {
  readonly #clock: ClientDriver["clock"];
  readonly #onTick: () => void;
  #second: Second | null = null;
  #timer: TimerHandle | null = null;

  constructor(clock: ClientDriver["clock"], onTick: () => void) {
    this.#clock = clock;
    this.#onTick = onTick;
  }

  /** Asks for one tick. Not from within a view, whose context the timer would keep. */
  next(): Second {
    if (this.#second !== null) return this.#second;
    const second: Second = (this.#second = { hasPassed: false });
    this.#timer = this.#clock.setTimer(TICK_MS, () => {
      [second.hasPassed, this.#second] = [true, null];
      this.#onTick();
    });
    return second;
  }

  /** For good. */
  stop(): void {
    this.#timer?.cancel();
    this.#second = { hasPassed: false };
  }
}
