/** Maps that forget what was not used for longest. Both `get` and `set` count as a use; `peek` does not. */

/** Keeps exactly the `limit` entries that were used last, and iterates from the oldest. */
export class LruMap<Key, Value> extends Map<Key, Value> {
  readonly #limit: number;
  /** Kept between evictions, since a new iterator has to skip all deleted slots. */
  #oldest: Iterator<Key, undefined> | null = null;
  #uses = 0;

  constructor(limit: number) {
    super();
    this.#limit = limit;
  }

  peek(key: Key): Value | undefined {
    return super.get(key);
  }

  override get(key: Key): Value | undefined {
    const value = super.get(key);
    if (value !== undefined) this.set(key, value);
    return value;
  }

  override set(key: Key, value: Value): this {
    // An iterator that does not advance keeps every outgrown table of the map alive.
    if (++this.#uses % this.#limit === 0) this.#oldest = null;
    this.delete(key);
    super.set(key, value);
    if (this.size > this.#limit) this.delete((this.#oldest ??= this.keys()).next().value!);
    return this;
  }
}

/** Cheaper, for hot paths: two generations of `size` entries, of which the older is dropped as a whole. */
export class RecentMap<Key, Value> {
  readonly #size: number;
  readonly #lifetimeMs: number;
  #young = new Map<Key, Value>();
  #old = new Map<Key, Value>();
  /** The time of the first `expire` in this generation. */
  #youngSince = Infinity;

  /** Without a size, only `age` and `expire` evict. */
  constructor(size = Infinity, lifetimeMs = Infinity) {
    this.#size = size;
    this.#lifetimeMs = lifetimeMs;
  }

  peek(key: Key): Value | undefined {
    return this.#young.get(key) ?? this.#old.get(key);
  }

  has(key: Key): boolean {
    return this.#young.has(key) || this.#old.has(key);
  }

  get(key: Key): Value | undefined {
    let value = this.#young.get(key);
    if (value === undefined && (value = this.#old.get(key)) !== undefined) this.set(key, value);
    return value;
  }

  set(key: Key, value: Value): void {
    if (this.#young.set(key, value).size >= this.#size) this.age();
  }

  delete(key: Key): void {
    this.#young.delete(key);
    this.#old.delete(key);
  }

  /**
   * Drops entries that were not used for the lifetime or longer. Call it before adding keys that may never come
   * again, such as callers, which would otherwise take days to fill the map.
   */
  expire(now: number): void {
    if (now - this.#youngSince > this.#lifetimeMs) this.age();
    this.#youngSince = Math.min(this.#youngSince, now);
  }

  /** Drops the entries that were not used since the previous call. */
  age(): void {
    this.#youngSince = Infinity;
    this.#old = this.#young;
    this.#young = new Map();
  }
}
