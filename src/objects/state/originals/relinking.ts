/** Searches what a transient field holds for originals, and puts the proxies of their copies in their place. */
import { isPlain } from "../../../client/schema/canonical-json.ts";
import { type Part, partOf } from "../parts/part.ts";

/** By their originals. */
export type Copies = ReadonlyMap<object, Part | undefined>;

type AnyMap = Map<unknown, unknown>;

/** Dependencies, and values of modules. They belong to no single object, so they are left alone. */
const shared = new WeakSet<object>();

/** The objects that a search has found in a transient field, and left there. */
const held = new WeakSet<object>();

export const isShared = (value: object): boolean => shared.has(value);
export const wasHeld = (original: object): boolean => held.has(original);

export const isObject = (value: unknown): value is object => Object(value) === value;

/** Also the caches of libraries, whose entries are `#private`. */
const isMapLike = (value: object): value is AnyMap =>
  Symbol.iterator in value && "size" in value && "get" in value && "set" in value;

/** Its methods note no visits. */
const nativeOf = (collection: object): AnyMap => Object.getPrototypeOf(collection) as AnyMap;

/** Null stands for all keys. Only a native map or set can be given some. */
function entriesAt(holder: object, keys: Iterable<unknown> | null): ReturnType<typeof entriesOf> {
  if (keys === null) return entriesOf(holder);
  return [...keys]
    .filter((key) => (holder as AnyMap).has(key))
    .map((key) => [key, holder instanceof Set ? key : nativeOf(holder).get.call(holder, key)]);
}

/** Runs no getters. */
export function entriesOf(value: object): Iterable<readonly [key: unknown, value: unknown]> {
  if (isNativeCollection(value)) return nativeOf(value).entries.call(value);
  if (Array.isArray(value) || value instanceof Set) return value.entries();
  if (ArrayBuffer.isView(value) || typeof value === "function") return [];
  if (isMapLike(value)) return value;
  return Object.keys(value).map((key) => [key, Object.getOwnPropertyDescriptor(value, key)?.value]);
}

export function markShared(value: unknown): void {
  if (isObject(value)) shared.add(value);
}

/** For a trial instance: whichever of its objects turns up in another instance is shared. */
export function markAllShared(fields: object): void {
  const found = new Set([fields]);
  for (const holder of found) {
    shared.add(holder);
    for (const [, value] of entriesOf(holder))
      if (isObject(value) && !shared.has(value) && partOf(value) === undefined) found.add(value);
  }
}

/** Bounds the search of a dependency, which may lead to much of the process. */
const MAX_REACHED = 100_000;

export function isReachable(object: object, roots: readonly unknown[]): boolean {
  const found = new Set(roots.filter(isObject));
  for (const holder of found) {
    if (found.has(object) || found.size > MAX_REACHED) break;
    // Not into a state, whose caches belong to no dependency.
    for (const [, value] of entriesOf(holder))
      if (isObject(value) && partOf(value) === undefined) found.add(value);
  }
  return found.has(object);
}

const isTransparent = (value: object): boolean =>
  Array.isArray(value) || value instanceof Set || value instanceof Date || isMapLike(value) || isPlain(value);

export class Relinking {
  /** The memory of the typed arrays that were met. */
  readonly buffers = new Set<ArrayBufferLike>();
  readonly #copies: Copies;
  readonly #searchesAll: boolean;
  readonly #changed: [holder: object, keys: Iterable<unknown> | null][] = [];
  readonly #originals = new Map<unknown, object>();

  constructor(copies: Copies, searchesAll: boolean) {
    this.#searchesAll = searchesAll;
    this.#copies = copies;
  }

  /** Returns false if the field may still lead to an original. */
  relink(fields: AnyMap, name: unknown): boolean {
    const holders = new Set<object>([fields]);
    let isComplete = true;
    const linked = (value: unknown): unknown => {
      if (!isObject(value)) return value;
      const copy = this.#copies.get(value);
      const result = copy !== undefined && copy.references > 0 && !shared.has(value) ? copy.proxy : value;
      if (ArrayBuffer.isView(result)) this.buffers.add(result.buffer);
      if (result !== value) this.#originals.set(result, value);
      else if (partOf(value) === undefined && !shared.has(value)) {
        holders.add(value);
        held.add(value);
        isComplete &&= isTransparent(value) && (copy !== undefined || !this.#copies.has(value));
      }
      return result;
    };
    for (const holder of holders) {
      const visited = holder === fields ? [name] : takeVisitedKeys(holder, fields);
      const keys = this.#searchesAll && holder !== fields ? null : visited;
      if (!replaceIn(holder, entriesAt(holder, keys), linked)) continue;
      this.#changed.push([
        holder,
        keys && [...keys].map((key) => this.#copies.get(key as object)?.proxy ?? key),
      ]);
      isComplete &&= !Object.isFrozen(holder);
    }
    return isComplete;
  }

  undo(): void {
    for (const [holder, keys] of this.#changed)
      replaceIn(holder, entriesAt(holder, keys), (value) => this.#originals.get(value) ?? value);
  }
}

/** Returns whether there was anything to replace. */
function replaceIn(
  holder: object,
  entries: ReturnType<typeof entriesOf>,
  replacement: (value: unknown) => unknown,
): boolean {
  const changed: [unknown, unknown][] = [];
  let changesKeys = false;
  for (const [key, value] of entries) {
    if (isObject(key) && replacement(key) !== key) changesKeys = true;
    if (isObject(value) && replacement(value) !== value) changed.push([key, replacement(value)]);
  }
  if (changesKeys) {
    // Filled anew, to keep the order.
    const all = [...entriesOf(holder)];
    for (const [key] of all) (holder as AnyMap).delete(key);
    for (const [key, value] of all)
      if (holder instanceof Set) holder.add(replacement(key));
      else (holder as AnyMap).set(replacement(key), replacement(value));
  } else
    for (const [key, value] of changed)
      if (isMapLike(holder)) holder.set(key, value);
      else Reflect.set(holder, key as PropertyKey, value);
  return changesKeys || changed.length > 0;
}

const MAX_ALWAYS_SEARCHED = 64;

/**
 * The entries of a large transient map or set that were used since the last search. Searching all of an index would
 * make each insertion cost its size.
 */
interface Visits {
  readonly searcher: object;
  readonly size: number;
  /** Null stands for all. */
  keys: Set<unknown> | null;
}

const visits = new WeakMap<object, Visits>();

const isNativeCollection = (value: object): value is AnyMap =>
  Object.getPrototypeOf(value) === Map.prototype || Object.getPrototypeOf(value) === Set.prototype;

function override(collection: AnyMap, name: PropertyKey, takesKey: boolean): void {
  const native = Reflect.get(collection, name) as ((...args: unknown[]) => unknown) | undefined;
  if (native === undefined) return;
  function value(this: AnyMap, ...args: unknown[]): unknown {
    const noted = visits.get(collection)!;
    if (takesKey && noted.keys !== null && noted.keys.size < noted.size) noted.keys.add(args[0]);
    else noted.keys = null;
    return native!.apply(this, args);
  }
  Object.defineProperty(collection, name, { value, writable: true, configurable: true });
}

/** The keys that were used since this searcher last asked, or null if any may have been. */
function takeVisitedKeys(holder: object, searcher: object): Iterable<unknown> | null {
  if (!isNativeCollection(holder)) return null;
  const last = visits.get(holder);
  if (last === undefined) {
    if (holder.size <= MAX_ALWAYS_SEARCHED || !Object.isExtensible(holder)) return null;
    for (const name of ["get", "set", "add", "getOrInsert", "getOrInsertComputed"])
      override(holder, name, true);
    for (const name of ["values", "entries", "forEach", Symbol.iterator]) override(holder, name, false);
  }
  visits.set(holder, { searcher, size: holder.size, keys: new Set() });
  // Further growth has gone past the overrides.
  return last?.searcher === searcher && holder.size <= last.size + (last.keys?.size ?? 0) ? last.keys : null;
}
