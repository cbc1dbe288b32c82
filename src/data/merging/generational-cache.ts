/**
 * A two-generation cache of bounded weight, like the record cache. A hit in the old generation moves the
 * entry to the young one; when that is full, the old one is dropped as a whole. Only `age` evicts, so callers
 * can rely on finding an entry again until then.
 */
export class GenerationalCache<Value> {
  readonly #limit: number;
  #young = new Map<string, Value>();
  #old = new Map<string, Value>();
  #weight = 0;
  readonly #weigh: (value: Value) => number;

  /** `limit` is the weight of each generation, in the unit of `weigh`. */
  constructor(limit: number, weigh: (value: Value) => number) {
    this.#limit = limit;
    this.#weigh = weigh;
  }

  get(id: string): Value | undefined {
    const young = this.#young.get(id);
    if (young !== undefined) return young;
    const old = this.#old.get(id);
    if (old !== undefined) this.add(id, old);
    return old;
  }

  /** Like `get`, but does not promote the entry. */
  peek(id: string): Value | undefined {
    return this.#young.get(id) ?? this.#old.get(id);
  }

  add(id: string, value: Value): void {
    this.#young.set(id, value);
    this.#weight += this.#weigh(value);
  }

  age(): void {
    if (this.#weight < this.#limit) return;
    this.#old = this.#young;
    this.#young = new Map();
    this.#weight = 0;
  }
}
