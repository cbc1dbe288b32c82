/**
 * Decides how much of a map or set is compared with its mirror. Nothing traps `Map.prototype.set.call(map, …)`,
 * and comparing a large map after each call would make every call cost its size.
 */
import type { Kind } from "../values/storable.ts";

const MAX_ALWAYS_COMPARED = 256;
const MAX_NOTED_KEYS = 4096;
/** For each method, since a rare one may be the only one that writes natively. */
const FIRST_CALLS_COMPARED = 16;
/** What later calls pay on average for the periodic comparison. */
const ENTRIES_PER_CALL = 32;

/** Code in which all maps and sets are compared whole. */
export const NATIVE_WRITE = /\b(Map|Set)\.prototype\b/;

type Mirrored = { readonly kind: Kind; readonly raw: object; readonly proxy: object };

const comparisons = new WeakMap<Mirrored, Map<string | undefined, number>>();

export const isLarge = ({ kind, raw, proxy }: Mirrored): boolean =>
  (kind === "map" || kind === "set") && raw !== proxy && (raw as Set<unknown>).size > MAX_ALWAYS_COMPARED;

/** What one call has done with a mirror. */
export class Usage {
  /** Reads of the proxy that no use of a member has followed, as in `helper(this.map)`. */
  #handedOn = 0;
  readonly #keys: unknown[] = [];

  onRead(): void {
    this.#handedOn++;
  }

  onMember(): void {
    if (this.#handedOn > 0) this.#handedOn--;
  }

  onKey(key: unknown): void {
    if (this.#keys.length < MAX_NOTED_KEYS) this.#keys.push(key);
  }

  /** The keys that are compared in every call, besides the size. Null for all. */
  get namedKeys(): Iterable<unknown> | null {
    return this.#handedOn > 0 || this.#keys.length === MAX_NOTED_KEYS ? null : this.#keys;
  }

  /** The keys to compare in this call. */
  keysToCompare(part: Mirrored, method: string | undefined): Iterable<unknown> | null {
    if (!isLarge(part) || this.namedKeys === null) return null;
    let counts = comparisons.get(part);
    if (counts === undefined) comparisons.set(part, (counts = new Map()));
    const count = counts.get(method) ?? 0;
    counts.set(method, count + 1);
    const period = Math.ceil((part.raw as Set<unknown>).size / ENTRIES_PER_CALL);
    return count < FIRST_CALLS_COMPARED || count % period === 0 ? null : this.#keys;
  }
}
