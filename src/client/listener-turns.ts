/**
 * Runs listeners one after another, never one within another. A listener that changes what listeners see, as by a call,
 * does not run again in the same round, where it would repeat that call without end.
 */
export class ListenerTurns {
  /** Grows with each change. */
  #changes = 0;
  /** Those that are due, or have made a change in this round. */
  readonly #round = new Map<object, () => void>();

  /** `run` must not throw. */
  tell<L extends object>(listeners: ReadonlySet<L>, run: (listener: L) => void): void {
    const round = this.#round;
    const isRunning = round.size > 0;
    this.#changes++;
    for (const listener of listeners) round.set(listener, () => listeners.has(listener) && run(listener));
    if (isRunning) return;
    for (const [listener, turn] of round) {
      const changes = this.#changes;
      turn();
      if (changes === this.#changes) round.delete(listener);
    }
    round.clear();
  }
}
