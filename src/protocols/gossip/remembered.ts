/**
 * An LRU set of removed rumors, of at most `limit` ids. A forgotten rumor that arrives again is treated as
 * new.
 */
import type { RumorId } from "./messages.ts";

export class Remembered {
  readonly #limit: number;
  /** In the order in which they were last heard of. */
  readonly #ids = new Set<RumorId>();
  /** Kept between evictions: a new iterator would have to skip all deleted slots. */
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
