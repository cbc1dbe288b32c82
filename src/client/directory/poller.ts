/** Reads a directory whenever it has changed, one read at a time. */
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import { waitsOf } from "../watch/waiting.ts";
import type { Remote } from "./remote.ts";

/** The minimum time between reads. Every new key wakes all servers and clients, but concerns only one. */
export const PACE_MS = 25;

/** Calls back with the time after which to read again even without a change. */
type Poll = (again: (after: Millis) => void) => void;

export class Poller {
  readonly #remote: Remote;
  readonly #poll: Poll;
  #stopWatching: (() => void) | null = null;
  #state: "waiting" | "reading" | "stopped" = "waiting";
  #lastAt: Millis = -Infinity;
  #nextAt: Millis = Infinity;
  #timer: TimerHandle | null = null;

  constructor(remote: Remote, poll: Poll) {
    this.#remote = remote;
    this.#poll = poll;
  }

  /** Has no effect the second time. */
  start(): void {
    this.#stopWatching ??= waitsOf(this.#remote.driver).wait({
      keys: [this.#remote.key],
      line: null,
      timeout: Infinity,
      attempt: (tried) => {
        this.#readAt(this.#lastAt + PACE_MS);
        tried({ retryAfter: null });
      },
      ended: () => this.stop(),
    });
  }

  /** Called when a change is known to be waiting. */
  pollNow(): void {
    this.#readAt(-Infinity);
  }

  stop(): void {
    if (this.#state === "stopped") return;
    this.#state = "stopped";
    this.#timer?.cancel();
    this.#stopWatching?.();
  }

  #readAt(at: Millis): void {
    if (at >= this.#nextAt) return;
    this.#nextAt = at;
    if (this.#state === "waiting") this.#setTimer();
  }

  #setTimer(): void {
    const { driver } = this.#remote;
    const delay = this.#nextAt - driver.clock.now();
    this.#timer?.cancel();
    if (delay > 0) this.#timer = driver.clock.setTimer(delay, () => this.#read());
    else {
      // Even the shortest timer would delay a waiting request by a millisecond.
      this.#state = "reading";
      driver.defer(() => this.#state === "reading" && this.#read());
    }
  }

  #read(): void {
    const { clock } = this.#remote.driver;
    this.#state = "reading";
    this.#lastAt = clock.now();
    this.#nextAt = Infinity;
    this.#poll((after) => {
      if (this.#state === "stopped") return;
      this.#readAt(clock.now() + after);
      this.#state = "waiting";
      this.#setTimer();
    });
  }
}
