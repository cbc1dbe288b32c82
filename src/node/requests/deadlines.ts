/**
 * Expires requests without a timer for each: requests with the same timeout are due in arrival order. No
 * timer runs while there are no requests.
 */
import type { Millis } from "../../core/machine.ts";
import type { Clock } from "../../core/world.ts";
import type { Request } from "../replication/request.ts";

const SWEEP_INTERVAL_MS = 25;
const MAX_IDLE_QUEUES = 4;

/**
 * Requests in arrival order. A power-of-two ring buffer, since turnover is constant and the size fairly
 * stable.
 */
class Queue {
  #ring: (Request | undefined)[] = Array.from({ length: 64 });
  #head = 0;
  #length = 0;

  get first(): Request | undefined {
    return this.#length === 0 ? undefined : this.#ring[this.#head];
  }

  push(request: Request): void {
    const { length } = this.#ring;
    if (this.#length === length) {
      const ordered = [...this.#ring.slice(this.#head), ...this.#ring.slice(0, this.#head)];
      this.#ring = [...ordered, ...Array.from<undefined>({ length })];
      this.#head = 0;
    }
    this.#ring[(this.#head + this.#length) & (this.#ring.length - 1)] = request;
    this.#length++;
  }

  shift(): void {
    this.#ring[this.#head] = undefined;
    this.#head = (this.#head + 1) & (this.#ring.length - 1);
    this.#length--;
  }
}

export class Deadlines {
  readonly #clock: Clock;
  readonly #expire: (request: Request) => void;
  #state: "new" | "started" | "stopped" = "new";
  #ticking = false;
  readonly #queues = new Map<number, Queue>();

  constructor(clock: Clock, expire: (request: Request) => void) {
    this.#clock = clock;
    this.#expire = expire;
  }

  start(): void {
    this.#state = "started";
    this.#tickSoon();
  }

  stop(): void {
    this.#state = "stopped";
  }

  /** Expires all requests, because the node is closing. */
  expireAll(): void {
    for (const queue of this.#queues.values()) {
      for (let next = queue.first; next !== undefined; next = queue.first) {
        queue.shift();
        this.#expire(next);
      }
    }
    this.#queues.clear();
  }

  /**
   * `timeout` is what the request's deadline was made of. Those that differ by less than a tick share a
   * queue.
   */
  watch(request: Request, timeout: Millis): void {
    const ticks = Math.ceil(timeout / SWEEP_INTERVAL_MS);
    let queue = this.#queues.get(ticks);
    if (queue === undefined) {
      queue = new Queue();
      this.#queues.set(ticks, queue);
    }
    // Left until the next sweep, they would be copied by the garbage collector.
    while (queue.first?.settled === true) queue.shift();
    queue.push(request);
    this.#tickSoon();
  }

  #tickSoon(): void {
    if (this.#ticking || this.#state !== "started" || this.#isIdle()) return;
    this.#ticking = true;
    this.#clock.setTimer(SWEEP_INTERVAL_MS, () => {
      this.#ticking = false;
      if (this.#state !== "started") return;
      this.sweep();
      this.#tickSoon();
    });
  }

  #isIdle(): boolean {
    for (const { first } of this.#queues.values()) if (first !== undefined) return false;
    return true;
  }

  sweep(): void {
    const now = this.#clock.now();
    for (const [ticks, queue] of this.#queues) {
      for (let next = queue.first; next !== undefined; next = queue.first) {
        if (!next.settled) {
          if (next.deadline > now) break;
          this.#expire(next);
        }
        queue.shift();
      }
      // Drop only idle queues, which would pile up if every request had a different timeout.
      if (queue.first === undefined && this.#queues.size > MAX_IDLE_QUEUES) this.#queues.delete(ticks);
    }
  }
}
