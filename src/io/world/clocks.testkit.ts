/** Clocks for tests of single parts, which need no simulated cluster. */
import type { Clock, TimerHandle } from "../../core/world.ts";

/** Time passes only when told to. Timers of one moment fire in the order in which they were set. */
export class VirtualClock implements Clock {
  #now = 0;
  /** In the order in which they fire. */
  #timers: { readonly at: number; readonly fire: () => void }[] = [];

  now(): number {
    return this.#now;
  }

  wall(): number {
    return 1_700_000_000_000 + this.#now;
  }

  setTimer(delay: number, fire: () => void): TimerHandle {
    const timer = { at: this.#now + delay, fire };
    this.#timers.splice(this.#timers.findLastIndex(({ at }) => at <= timer.at) + 1, 0, timer);
    return {
      cancel: () => {
        this.#timers = this.#timers.filter((other) => other !== timer);
      },
    };
  }

  defer(task: () => void): void {
    this.setTimer(0, task);
  }

  /** The process dies: nothing that it has set will fire. */
  forgetAll(): void {
    this.#timers = [];
  }

  /** Fires the next timer; false when there is none. */
  step(): boolean {
    const timer = this.#timers.shift();
    if (timer === undefined) return false;
    this.#now = Math.max(this.#now, timer.at);
    timer.fire();
    return true;
  }

  /** Fires everything that is due within `duration`. */
  run(duration: number): void {
    const end = this.#now + duration;
    while (this.#timers.length > 0 && this.#timers[0]!.at <= end) this.step();
    this.#now = end;
  }

  /** Runs until no timer is left. */
  drain(): void {
    while (this.#timers.length > 0) this.step();
  }

  /** Runs until `done` holds; throws if no timer is left before it does. */
  runUntil(done: () => boolean): void {
    while (!done()) if (!this.step()) throw new Error("nothing is left to happen");
  }
}

export const realClock: Clock = {
  now: () => performance.now(),
  wall: () => Date.now(),
  setTimer: (delay, fire) => {
    const timer = setTimeout(fire, delay);
    return { cancel: () => clearTimeout(timer) };
  },
  defer: (task) => {
    setImmediate(task);
  },
};
