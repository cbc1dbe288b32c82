/**
 * Spreads the writes to subscribers over turns of the event loop, oldest first. While a subscriber waits, its
 * messages gather, so the busier the node is, the larger its writes are.
 */

/** Some milliseconds. */
const TURN_BYTES = 4 << 20;
/** A system call costs as much as copying so many bytes. */
const CALL_BYTES = 16 << 10;

interface Writer {
  flush(): void;
}

export class WriteTurns {
  readonly #waiting = new Set<Writer>();
  #spent = 0;
  #isScheduled = false;
  /** The waiting writer whose turn it is. */
  #served: Writer | null = null;

  /** Whether it may write now. If not, it is flushed in a later turn. */
  admits(writer: Writer): boolean {
    if (!this.#isScheduled) setImmediate(this.#nextTurn);
    this.#isScheduled = true;
    if (this.#spent < TURN_BYTES && (this.#waiting.size === 0 || writer === this.#served)) return true;
    this.#waiting.add(writer);
    return false;
  }

  isWaiting(writer: Writer): boolean {
    return this.#waiting.has(writer);
  }

  charge(bytes: number): void {
    this.#spent += CALL_BYTES + bytes;
  }

  readonly #nextTurn = (): void => {
    this.#isScheduled = false;
    this.#spent = 0;
    for (const writer of this.#waiting) {
      if (this.#spent >= TURN_BYTES) break;
      this.#waiting.delete(writer);
      this.#served = writer;
      writer.flush();
    }
    this.#served = null;
  };
}
