/**
 * A two-generation cache of heap objects, with one size limit for the whole node. A hit in the old half moves
 * to the young half; when the young half is full, the old one is discarded. This approximates LRU without a
 * list.
 */

export interface Weighed {
  readonly bytes: number;
}

export class HeapBudget {
  readonly #limit: number;
  readonly #age: () => void;
  youngBytes = 0;
  oldBytes = 0;

  /** `age` ages all `Halves` of this budget. */
  constructor(limitBytes: number, age: () => void) {
    this.#limit = limitBytes;
    this.#age = age;
  }

  get bytes(): number {
    return this.youngBytes + this.oldBytes;
  }

  /** Too large an object would push out everything else. */
  admits(bytes: number): boolean {
    return bytes * 8 <= this.#limit;
  }

  /** Ages everything if `bytes` more would not fit into the young half. */
  makeRoom(bytes: number): void {
    if ((this.youngBytes + bytes) * 2 <= this.#limit) return;
    this.#age();
    this.oldBytes = this.youngBytes;
    this.youngBytes = 0;
  }
}

export class Halves<T extends Weighed> {
  readonly #budget: HeapBudget;
  #young = new Map<string, T>();
  #old = new Map<string, T>();

  constructor(budget: HeapBudget) {
    this.#budget = budget;
  }

  get isEmpty(): boolean {
    return this.#young.size + this.#old.size === 0;
  }

  get(name: string): T | undefined {
    const young = this.#young.get(name);
    if (young !== undefined || this.#old.size === 0) return young;
    const old = this.take(name);
    if (old !== undefined) this.add(name, old);
    return old;
  }

  /** `name` must not be present. */
  add(name: string, cached: T): void {
    if (!this.#budget.admits(cached.bytes)) return;
    this.#budget.makeRoom(cached.bytes);
    this.#young.set(name, cached);
    this.#budget.youngBytes += cached.bytes;
  }

  /** Removes and returns the object. */
  take(name: string): T | undefined {
    const cached = this.#young.get(name) ?? this.#old.get(name);
    if (cached === undefined) return undefined;
    if (this.#young.delete(name)) this.#budget.youngBytes -= cached.bytes;
    if (this.#old.delete(name)) this.#budget.oldBytes -= cached.bytes;
    return cached;
  }

  /** Removes and returns all objects. */
  clear(): T[] {
    return [...this.#young.keys(), ...this.#old.keys()].map((name) => this.take(name)!);
  }

  age(): void {
    this.#old = this.#young;
    this.#young = new Map();
  }
}
