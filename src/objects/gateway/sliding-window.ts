/** A limit on what each visitor may do within any period of a given length. */
import type { Millis } from "../../core/replication/machine.ts";

/** Beyond these, the visitor who has been quiet for longest is forgotten. */
const MAX_VISITORS = 100_000;

interface Uses {
  /** Oldest first. `takers` have counted it, and not given it back. */
  readonly byId: Map<string | object, { readonly at: Millis; takers: number }>;
  readonly lastAt: Millis;
}

export class SlidingWindow {
  readonly max: number;
  readonly #periodMs: Millis;
  /** In the order of `lastAt`. */
  readonly #visitors = new Map<string, Uses>();

  constructor(max: number, periodMs: Millis) {
    this.max = max;
    this.#periodMs = periodMs;
  }

  /** Counts each id once. Returns the function that gives it back, or null if the visitor is at the limit. */
  take(now: Millis, visitor: string, id: string | object): (() => void) | null {
    const { byId } = this.#usesOf(now, visitor);
    if (!byId.has(id) && byId.size >= this.max) return null;
    const use = byId.get(id) ?? { at: now, takers: 0 };
    byId.set(id, use);
    use.takers++;
    return () => {
      if (--use.takers === 0 && byId.get(id) === use) byId.delete(id);
    };
  }

  has(now: Millis, visitor: string, id: string): boolean {
    return now - (this.#visitors.get(visitor)?.byId.get(id)?.at ?? -Infinity) < this.#periodMs;
  }

  /** Forgets what has left the window. */
  #usesOf(now: Millis, visitor: string): Uses {
    const uses: Uses = { byId: this.#visitors.get(visitor)?.byId ?? new Map(), lastAt: now };
    this.#visitors.delete(visitor);
    this.#visitors.set(visitor, uses);
    for (const [other, { lastAt }] of this.#visitors) {
      if (now - lastAt < this.#periodMs && this.#visitors.size <= MAX_VISITORS) break;
      this.#visitors.delete(other);
    }
    for (const [id, { at }] of uses.byId) {
      if (now - at < this.#periodMs) break;
      uses.byId.delete(id);
    }
    return uses;
  }
}
