// The per-process clock of the simulator, with skew, drift, pauses and kills.
import { invariant } from "../core/assert.ts";
import type { Millis } from "../core/replication/machine.ts";
import { type Clock, DiskError, type TimerHandle } from "../core/world.ts";
import type { Receiver, Scheduler } from "./scheduler.ts";

export interface ClockOptions {
  /** What `now` shows when the process starts. Processes do not share a zero. Default 0. */
  readonly skew?: Millis;
  /**
   * Milliseconds of this clock per millisecond of virtual time. Default 1; a crystal is within 1 ± 0.0001.
   */
  readonly rate?: number;
  /** What `wall` shows at virtual time 0. Default 2026-01-01. */
  readonly wallStart?: Millis;
}

/**
 * An injected exception that kills its process if uncaught. Any other exception is a bug and ends the
 * simulation.
 */
export class PlantedException extends Error {
  readonly onUncaught: () => void;

  constructor(onUncaught: () => void) {
    super("a planted exception");
    this.onUncaught = onUncaught;
  }
}

/** Unwinds the stack of a process that has died. No request is blamed for an error of this class. */
export class Unwinding extends DiskError {
  constructor() {
    super("io", "process", "it has died");
  }
}

/** How long a stall is remembered, as in `measureLoopLag`. */
const STALL_REMEMBERED: Millis = 1000;

const DEFAULT_WALL_START = Date.UTC(2026, 0, 1);

/**
 * The clock of one simulated process, and the gate through which everything reaches it: while the process is
 * paused (SIGSTOP, a long garbage collection) what comes due for it is held and delivered at `resume`, in
 * order; once it is killed nothing reaches it any more. Its time goes on meanwhile, as a machine's does.
 */
export class SimulatedClock implements Clock, Receiver {
  readonly #scheduler: Scheduler;
  #rate: number;
  /** `#local` is #localBase at virtual time #virtualBase and goes on from there at #rate. */
  #localBase: Millis;
  #virtualBase: Millis;
  #wallOffset: Millis;
  readonly #wallStart: Millis;
  #state: "running" | "paused" | "killed" = "running";
  /** Called before each delivery to the process; it may kill the process. */
  onDelivery: (() => void) | null = null;
  /** The sum of all pauses so far. */
  stalledTime: Millis = 0;
  resumedAt: Millis | undefined;
  #held: (() => void)[] = [];
  #heldAt = 0;
  #draining = false;
  #pausedAt: Millis = 0;
  #isSuspended = false;
  #lastStall: { readonly length: Millis; readonly end: Millis } | null = null;

  constructor(scheduler: Scheduler, options: ClockOptions = {}) {
    this.#scheduler = scheduler;
    this.#rate = options.rate ?? 1;
    invariant(this.#rate > 0, "a clock goes forward");
    this.#localBase = options.skew ?? 0;
    this.#virtualBase = scheduler.now();
    this.#wallStart = options.wallStart ?? DEFAULT_WALL_START;
    this.#wallOffset = this.#wallStart + scheduler.now() - this.#local;
  }

  now(): Millis {
    return this.#local + this.#scheduler.skipped;
  }

  /** Leaves out skipped time, in which clocks do not drift apart. */
  get #local(): Millis {
    if (this.#isSuspended) return this.#localBase;
    return this.#localBase + (this.#scheduler.now() - this.#virtualBase) * this.#rate;
  }

  wall(): Millis {
    return this.now() + this.#wallOffset;
  }

  setTimer(delay: Millis, fire: () => void): TimerHandle {
    if (this.#state === "killed") return DEAD_TIMER;
    return this.#scheduler.after(delay / this.#rate, fire, this);
  }

  /** Runs within the same virtual instant, after what is queued for that instant by now. */
  defer(task: () => void): void {
    if (this.#state === "killed") return;
    this.#scheduler.after(0, task, this);
  }

  receive(task: () => void, event: { readonly isCancelled: boolean }): void {
    if (this.#state === "killed") return;
    if (this.#holdsBack()) this.#holdUnlessCancelled(task, event);
    else this.#run(task);
  }

  /** A timer that came due in a pause can still be cancelled by what is delivered before it. */
  #holdUnlessCancelled(task: () => void, event: { readonly isCancelled: boolean }): void {
    this.#held.push(() => {
      if (!event.isCancelled) task();
    });
  }

  /**
   * Runs `task` as this process: now when it is running, at `resume` when it is paused, never when it was
   * killed.
   */
  deliver(task: () => void): void {
    if (this.#state === "killed") return;
    if (this.#holdsBack()) this.#held.push(task);
    else this.#run(task);
  }

  /** Whether a delivery must wait, either for `resume` or behind tasks that are already held. */
  #holdsBack(): boolean {
    return this.#state === "paused" || this.#held.length > 0;
  }

  #run(task: () => void): void {
    this.onDelivery?.();
    try {
      if (this.#state !== "killed") task();
    } catch (error) {
      if (error instanceof PlantedException) error.onUncaught();
      else if (!(error instanceof Unwinding)) throw error;
    }
  }

  get paused(): boolean {
    return this.#state === "paused";
  }

  get killed(): boolean {
    return this.#state === "killed";
  }

  pause(): void {
    if (this.#state !== "running") return;
    this.#state = "paused";
    this.#pausedAt = this.#scheduler.now();
  }

  /** As `pause`, for the whole machine: `now` leaves the time out, and `wall` is put right at `resume`. */
  suspend(): void {
    if (this.#state !== "running") return;
    this.pause();
    this.#localBase = this.#local;
    this.#isSuspended = true;
  }

  /** As `suspend`, but `wall` leaves the time out too. Returns the function that resumes, and yields the time lost. */
  freeze(): () => Millis {
    const since = this.#scheduler.now();
    this.suspend();
    return () => {
      const lost = this.#isSuspended ? this.#scheduler.now() - since : 0;
      this.resume();
      this.jumpWall(-lost);
      return lost;
    };
  }

  /** The longest recent pause, which a real process would measure as event loop lag. */
  get stall(): Millis {
    const { length, end } = this.#lastStall ?? { length: 0, end: 0 };
    return this.#scheduler.now() - end < STALL_REMEMBERED ? length : 0;
  }

  /** Delivers all held tasks at this instant, in the order in which they came due. */
  resume(): void {
    if (this.#state !== "paused") return;
    this.#state = "running";
    const end = this.#scheduler.now();
    this.resumedAt = end;
    this.stalledTime += end - this.#pausedAt;
    if (end - this.#pausedAt >= this.stall) this.#lastStall = { length: end - this.#pausedAt, end };
    if (this.#isSuspended) {
      this.#isSuspended = false;
      this.#virtualBase = end;
      this.#wallOffset += end - this.#pausedAt;
    }
    this.#drain();
  }

  /**
   * kill -9: no timer fires and no deferred task runs from now on, for ever. A restarted process has a clock
   * of its own.
   */
  kill(): void {
    this.#state = "killed";
    this.#held = [];
    this.#heldAt = 0;
  }

  /** The clock goes faster or slower from now on; timers that are set keep the moment they were set for. */
  setRate(rate: number): void {
    invariant(rate > 0, "a clock goes forward");
    this.#localBase = this.#local;
    this.#virtualBase = this.#scheduler.now();
    this.#rate = rate;
  }

  /**
   * The wall clock jumps, backwards when negative, as when an operator or NTP sets it. `now` does not notice.
   */
  jumpWall(by: Millis): void {
    this.#wallOffset += by;
  }

  /** Offsets the wall clock from its correct value by this amount from now on. */
  setWallOffset(by: Millis): void {
    this.#wallOffset = this.#wallStart + this.#scheduler.now() - this.#local + by;
  }

  /** One event of the scheduler for each held task, so that each is counted and can be stopped at. */
  #drain(): void {
    if (this.#draining || this.#held.length === 0) return;
    this.#draining = true;
    this.#scheduler.after(0, () => {
      this.#draining = false;
      if (this.#state !== "running") return;
      const task = this.#held[this.#heldAt++]!;
      if (this.#heldAt === this.#held.length) {
        this.#held = [];
        this.#heldAt = 0;
      }
      this.#run(task);
      this.#drain();
    });
  }
}

const DEAD_TIMER: TimerHandle = { cancel: () => undefined };
