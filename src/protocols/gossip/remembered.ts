/**
 * The removed rumors that are still remembered, at most `limit`: who is heard of again stays, who was heard of longest ago
 * is forgotten. A forgotten rumor that comes again is taken for a new one.
 */
import type { RumorId } from "./messages.ts";

export class Remembered {
  readonly #limit: number;
  /** In the order in which they were last heard of. */
  readonly #ids = new Set<RumorId>();
  /** Goes on where it was: a new iterator would have to skip the places of all that were forgotten. */
  #oldest: Iterator<RumorId, undefined> | null = null;

  constructor(limit: number) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#ids.size;
  }

  has(id: RumorId): boolean {
    return this.#ids.has(id);
  }

  add(id: RumorId): void {
    this.#ids.delete(id);
    this.#ids.add(id);
    if (this.#ids.size <= this.#limit) return;
    this.#oldest ??= this.#ids.values();
    this.#ids.delete(this.#oldest.next().value!);
  }
}
