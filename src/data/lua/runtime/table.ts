/** Lua values and tables, and errors, which carry any value. */
import { hashOrder } from "./hash-order.ts";
import { allocate, charge, payForReading, SLOT_BYTES, vm, position } from "./state.ts";

/** Strings have one character for each byte; `null` is `cjson.null`. */
export type Value = undefined | null | boolean | number | string | LuaTable | LuaFunction;
/** One result, or an array of results that the receiver must not modify. */
export type Results = Value | readonly Value[] | Routine;
/** An unfinished call, which only a resumable run has: see `routines.ts`. */
export interface Routine extends Generator<unknown, Results, Results> {}
export type LuaFunction = (...args: Value[]) => Results;

export const READ_ONLY = "Attempt to modify a readonly table";

/** Comparing strings up to this length is not charged. */
export const SHORT_STRING = 64;

const TABLE_BYTES = 128;
/** V8 gives an array room for 17 elements when it first grows. */
const FIRST_GROWTH_BYTES = 144;
const ENTRY_BYTES = 96;
/** So many keys are searched faster than a Map is made. */
const SCANNED_KEYS = 16;
/** V8 hashes longer strings by their length alone, so that a look-up may compare all of them. */
const MAX_HASHED_LENGTH = 16_383;
const NO_ENTRIES: Value[] = [];
/** Where `getField` last found a key. Side by side, the sites of a script take few lines of the processor's cache. */
const lastFound = new Uint16Array(8192);

/** Traversal visits the array part, then the other keys in the order of their insertion. */
export class LuaTable {
  metatable: LuaTable | undefined = undefined;
  readOnly = false;
  /** The number of fields in the table's constructor. Lua makes room for them, which affects `hashOrder`. */
  reserved = 0;
  /** The values of 1 to `length`. The last is never nil, and `length + 1` is never among the entries. */
  readonly array: Value[];
  /** Keys and values in turn. A cleared key stays until an insertion, as a traversal may stand on it. */
  entries = NO_ENTRIES;
  private positions: Map<Value, number> | undefined = undefined;
  private hasGrown = false;
  private cleared = 0;
  /** The highest index that was cleared at the end of the array part: a traversal may stand on those too. */
  private trimmed = 0;
  /** Of the last census that came here. */
  mark = 0;

  constructor(array: Value[] = []) {
    allocate(TABLE_BYTES + SLOT_BYTES * array.length);
    this.array = array;
    this.trim();
  }

  static of(fields: Readonly<Record<string, Value>>): LuaTable {
    const table = new LuaTable();
    for (const name of Object.keys(fields)) table.set(name, fields[name]);
    return table;
  }

  get length(): number {
    return this.array.length;
  }

  /** Without the values that it refers to. */
  get bytes(): number {
    const slots = Math.max(this.array.length, this.trimmed);
    const ofArray = SLOT_BYTES * slots + (this.hasGrown ? FIRST_GROWTH_BYTES - SLOT_BYTES : 0);
    return TABLE_BYTES + ofArray + (ENTRY_BYTES / 2) * this.entries.length;
  }

  get hasOnlyArray(): boolean {
    return this.entries.length === 0;
  }

  get(key: Value): Value {
    if (this.isInArray(key)) return this.array[key - 1];
    const at = this.find(key);
    return at < 0 ? undefined : this.entries[at + 1];
  }

  /** Like `get` for a short string, with an inline cache for each `site`. The cache does not affect the charge. */
  getField(name: string, site: number): Value {
    const { entries } = this;
    const last = lastFound[site & (lastFound.length - 1)]!;
    if (last < entries.length && entries[last] === name) return entries[last + 1];
    const at = this.find(name);
    if (at < 0) return undefined;
    if (at <= 0xffff) lastFound[site & (lastFound.length - 1)] = at;
    return entries[at + 1];
  }

  set(key: Value, value: Value): void {
    if (this.readOnly) throw new LuaError(READ_ONLY);
    this.define(key, value);
  }

  /** Like `set`, also on a read-only table. */
  define(key: Value, value: Value): void {
    if (this.isInArray(key)) {
      this.array[key - 1] = value;
      if (value === undefined) this.trim();
    } else if (typeof key === "number" && key === this.array.length + 1) {
      if (value !== undefined) this.append(value);
    } else {
      const at = this.find(key);
      if (at >= 0) this.replace(at, value);
      else this.insert(key, value);
    }
  }

  next(key: Value): [Value, Value] | undefined {
    const { array, entries } = this;
    let at = 0;
    if (key === undefined || this.isInArray(key)) {
      for (let i = key ?? 0; i < array.length; i++) {
        charge(1);
        if (array[i] !== undefined) return [i + 1, array[i]];
      }
    } else {
      const found = this.find(key);
      if (found >= 0) at = found + 2;
      else if (!isIndex(key) || (key as number) > this.trimmed) throw new LuaError("invalid key to 'next'");
    }
    for (; at < entries.length; at += 2) {
      charge(1);
      if (entries[at + 1] !== undefined) return [entries[at], entries[at + 1]];
    }
    return undefined;
  }

  /** All keys and values in turn, in the order of `next`. */
  pairs(): Value[] {
    const { array, entries } = this;
    charge(4 + 2 * array.length + entries.length);
    const all: Value[] = [];
    for (let i = 0; i < array.length; i++) if (array[i] !== undefined) all.push(i + 1, array[i]);
    for (let at = 0; at < entries.length; at += 2) {
      if (entries[at + 1] !== undefined) all.push(entries[at], entries[at + 1]);
    }
    return all;
  }

  /** Like `pairs`, but in Redis' order if the run asks for that and all keys are strings. */
  pairsToEncode(): Value[] {
    const { entries } = this;
    if (vm.options?.encodesInHashOrder !== true || this.array.length > 0) return this.pairs();
    // Cleared keys count, as they keep their slots in Lua.
    const keys = entries.filter((_, at) => at % 2 === 0);
    if (!keys.every((key) => typeof key === "string")) return this.pairs();
    charge(keys.reduce((steps, key) => steps + 12 + (key.length >> 2), 4 + this.reserved));
    const all: Value[] = [];
    for (const i of hashOrder(keys, this.reserved)) {
      if (entries[2 * i + 1] !== undefined) all.push(keys[i], entries[2 * i + 1]);
    }
    return all;
  }

  private isInArray(key: Value): key is number & { readonly inArray: true } {
    return typeof key === "number" && (key | 0) === key && key > 0 && key <= this.array.length;
  }

  private find(key: Value): number {
    const { entries, positions } = this;
    if (typeof key === "string" && key.length > SHORT_STRING) {
      payForReading(key);
      charge((key.length >> 4) * (key.length > MAX_HASHED_LENGTH ? 1 + (entries.length >> 4) : 1));
    }
    if (positions !== undefined) return positions.get(key) ?? -1;
    for (let at = 0; at < entries.length; at += 2) if (entries[at] === key) return at;
    return -1;
  }

  private replace(at: number, value: Value): void {
    if (this.entries[at + 1] === undefined) this.cleared--;
    if (value === undefined) this.cleared++;
    this.entries[at + 1] = value;
  }

  private insert(key: Value, value: Value): void {
    const problem = keyProblem(key);
    if (problem !== undefined) throw new LuaError(problem);
    if (value === undefined) return;
    allocate(ENTRY_BYTES);
    if (this.cleared * 4 > this.entries.length) this.compact();
    this.addEntry(key, value);
  }

  private addEntry(key: Value, value: Value): void {
    const { entries } = this;
    if (entries === NO_ENTRIES) {
      this.entries = [key, value];
      return;
    }
    if (entries.length === 2 * SCANNED_KEYS) {
      this.positions = new Map();
      for (let at = 0; at < entries.length; at += 2) {
        if (!Number.isNaN(entries[at])) this.positions.set(entries[at], at);
      }
    }
    this.positions?.set(key, entries.length);
    entries.push(key, value);
  }

  private compact(): void {
    const old = this.entries;
    this.entries = NO_ENTRIES;
    this.positions = undefined;
    this.cleared = 0;
    for (let at = 0; at < old.length; at += 2) {
      // The look-up finds nothing, but charges for a long key.
      if (old[at + 1] !== undefined && this.find(old[at]) < 0) this.addEntry(old[at], old[at + 1]);
    }
  }

  private append(first: Value): void {
    const { array } = this;
    for (let value = first; value !== undefined; value = this.take(array.length + 1)) {
      allocate(this.hasGrown ? SLOT_BYTES : FIRST_GROWTH_BYTES);
      this.hasGrown = true;
      array.push(value);
    }
  }

  /** Removes an entry with its key, which is replaced by NaN, as that equals nothing. */
  private take(key: number): Value {
    const at = this.find(key);
    if (at < 0) return undefined;
    const value = this.entries[at + 1];
    this.replace(at, undefined);
    this.entries[at] = NaN;
    this.positions?.delete(key);
    return value;
  }

  private trim(): void {
    const { array } = this;
    while (array.length > 0 && array[array.length - 1] === undefined) {
      this.trimmed = Math.max(this.trimmed, array.length);
      array.pop();
    }
  }
}

export function isIndex(key: Value): boolean {
  return typeof key === "number" && key >= 1 && Math.floor(key) === key;
}

export function keyProblem(key: Value): string | undefined {
  if (key === undefined) return "table index is nil";
  return Number.isNaN(key) ? "table index is NaN" : undefined;
}

export class LuaError {
  readonly value: Value;
  readonly chunk: string | undefined;
  readonly line: number | undefined;

  constructor(value: Value) {
    let frame = vm.frame;
    while (frame.sites.length === 0 && frame.parent !== undefined) frame = frame.parent;
    const site = frame.sites[frame.at];
    this.value = value;
    this.chunk = site?.chunk;
    this.line = site?.line;
  }
}

export function fail(message: string): never {
  throw new LuaError(position(1) + message);
}
