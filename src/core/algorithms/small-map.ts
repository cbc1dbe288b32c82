/** Up to this size, a search is faster than making a `Map`. */
const SEARCHED_ENTRIES = 16;

interface Entry<Value> {
  readonly key: string;
  value: Value;
  next: Entry<Value> | null;
}

/** A map that is cheap to make, for code that makes one for each command and mostly puts a few entries in it. */
export class SmallMap<Value> {
  /** The entries are linked in the order of their insertion. */
  first: Entry<Value> | null = null;
  size = 0;
  #last: Entry<Value> | null = null;
  #index: Map<string, Entry<Value>> | null = null;

  get(key: string): Value | undefined {
    return this.#find(key)?.value;
  }

  set(key: string, value: Value): void {
    const found = this.#find(key);
    if (found !== undefined) {
      found.value = value;
      return;
    }
    const entry: Entry<Value> = { key, value, next: null };
    if (this.#last === null) this.first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.#index?.set(key, entry);
    if (++this.size <= SEARCHED_ENTRIES || this.#index !== null) return;
    this.#index = new Map();
    for (let each = this.first; each !== null; each = each.next) this.#index.set(each.key, each);
  }

  #find(key: string): Entry<Value> | undefined {
    if (this.#index !== null) return this.#index.get(key);
    for (let entry = this.first; entry !== null; entry = entry.next) if (entry.key === key) return entry;
    return undefined;
  }
}
