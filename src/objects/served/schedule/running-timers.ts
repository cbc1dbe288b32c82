/** Limits the timers that await side by side. They have no slot, but they hold memory (../host/SPEC.md, H11). */

/** So many may always run. */
const FEW = 64;
/** A timer may take memory long after its start, as for the answer of a service. */
const RESERVED_BYTES = 512 * 1024;

export interface TimersMemory {
  readonly isTight: boolean;
  readonly freeBytes: number;
  /** Returns a test of whether work that begins now has taken its part of the heap. */
  allowance(): (running: number) => boolean;
}

interface Burst {
  readonly isSpent: (running: number) => boolean;
  /** How many have run at once before the allowance was spent. */
  reached: number;
  /** Grows with each timer that ends before that. */
  limit: number;
}

export class RunningTimers {
  readonly #memory: TimersMemory;
  #count = 0;
  #burst: Burst | null = null;

  constructor(memory: TimersMemory) {
    this.#memory = memory;
  }

  get admitsAnother(): boolean {
    if (this.#count < FEW) return true;
    const memory = this.#memory;
    if (memory.isTight) return false;
    const burst = (this.#burst ??= {
      isSpent: memory.allowance(),
      reached: 0,
      limit: Math.max(FEW, memory.freeBytes / RESERVED_BYTES),
    });
    if (this.#count < burst.reached) return true;
    if (this.#count >= burst.limit || burst.isSpent(this.#count)) return false;
    burst.reached = this.#count + 1;
    return true;
  }

  onBegun(): void {
    this.#count++;
  }

  /** The limit grows by only half, since the next timers may all take their memory at the same time. */
  onEnded(): void {
    this.#count--;
    if (this.#burst?.isSpent(this.#count) === false) this.#burst.limit += 0.5;
  }

  /** No timer waits for its start. */
  onCaughtUp(): void {
    if (this.#count < FEW) this.#burst = null;
  }
}
