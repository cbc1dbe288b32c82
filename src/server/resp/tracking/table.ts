/** Which clients of this node may have cached which keys. Nothing is watched while none of them tracks. */
import { binaryString } from "../../../core/bytes.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { RespOptions } from "../../options/resp-limits.ts";
import { ChangedKeys } from "./feed.ts";

/** Keys are binary strings. As in Redis, a change in any database invalidates the name. */
export interface Cache {
  /** The changed keys that the client wants reported without having read them. */
  broadcast(keys: readonly string[], database: number): readonly string[];
  /** Called once for each change that would be reported to the client. */
  skips(key: string): boolean;
  /** Null: all keys. */
  invalidate(keys: readonly string[] | null): void;
}

type Limits = Pick<RespOptions, "maxSubscriberBytes">;

const MAX_BYTES = 64 * 1024 * 1024;
/** The total weight of keys invalidated by name in one turn, which may happen during an election. */
const MAX_NAMED_BYTES = 4 * 1024 * 1024;
/** The cost of tracking one key for one client; at least the size of its invalidation message. */
const weightOf = (key: string): number => key.length + 256;

export class TrackingTable {
  readonly #node: KvorumNode;
  readonly #limits: Limits;
  readonly #maxBytes: number;
  readonly #keysOf = new Map<Cache, Set<string>>();
  readonly #broadcasts = new Set<Cache>();
  /** Oldest first. */
  readonly #readers = new Map<string, Set<Cache>>();
  #bytes = 0;
  #maxKeys = 1_000_000;
  #feed: ChangedKeys | null = null;

  constructor(node: KvorumNode, limits: Limits, maxBytes = MAX_BYTES) {
    this.#node = node;
    this.#limits = limits;
    this.#maxBytes = Math.min(maxBytes, MAX_BYTES);
  }

  /** 0: only their bytes are bounded. */
  get maxKeys(): number {
    return this.#maxKeys;
  }

  set maxKeys(most: number) {
    this.#maxKeys = most;
    this.#makeRoom();
  }

  get keys(): number {
    return this.#readers.size;
  }

  /** Counts a key once for each of its readers. */
  get items(): number {
    return [...this.#keysOf.values()].reduce((sum, { size }) => sum + size, 0);
  }

  join(cache: Cache, isBroadcast: boolean): void {
    this.#feed ??= new ChangedKeys(this.#node, this);
    this.#keysOf.set(cache, new Set());
    if (isBroadcast) this.#broadcasts.add(cache);
  }

  forgetAllOf(cache: Cache): void {
    for (const key of this.#keysOf.get(cache) ?? []) this.forget(cache, key);
  }

  leave(cache: Cache): void {
    this.forgetAllOf(cache);
    this.#keysOf.delete(cache);
    this.#broadcasts.delete(cache);
    if (this.#keysOf.size > 0) return;
    this.#feed?.close();
    this.#feed = null;
  }

  follow(): void {
    this.#feed?.follow();
  }

  covers(key: Uint8Array, database: number): boolean {
    return this.#feed?.covers(key, database) === true;
  }

  remember(cache: Cache, key: string): void {
    const keys = this.#keysOf.get(cache);
    if (keys === undefined || keys.has(key)) return;
    keys.add(key);
    this.#readers.set(key, (this.#readers.get(key) ?? new Set<Cache>()).add(cache));
    this.#bytes += weightOf(key);
    this.#makeRoom();
  }

  #makeRoom(): void {
    if (this.#isOver(1)) this.#invalidate(this.#oldest(), () => false);
  }

  #isOver(share: number): boolean {
    return this.#bytes > this.#maxBytes * share || this.keys > Math.ceil((this.#maxKeys || Infinity) * share);
  }

  has(cache: Cache, key: string): boolean {
    return this.#keysOf.get(cache)?.has(key) === true;
  }

  /** False: it was not remembered. */
  forget(cache: Cache, key: string): boolean {
    if (this.#keysOf.get(cache)?.delete(key) !== true) return false;
    const readers = this.#readers.get(key)!;
    readers.delete(cache);
    if (readers.size === 0) this.#readers.delete(key);
    this.#bytes -= weightOf(key);
    return true;
  }

  changed(changed: readonly Uint8Array[], database: number): void {
    const keys = changed.map(binaryString);
    this.#invalidate(keys, (cache, key) => cache.skips(key));
    for (const cache of this.#broadcasts)
      cache.invalidate([...new Set(cache.broadcast(keys, database).filter((key) => !cache.skips(key)))]);
  }

  flushed(): void {
    for (const cache of this.#forgetAll().keys()) cache.invalidate(null);
  }

  /**
   * Invalidates by name where possible: before 6.4, node-redis does not apply "all keys" to an in-flight
   * read, and caches its reply forever. All clients share the budget for names, since they may redirect to
   * one client, which too many names would disconnect.
   */
  anyMayHaveChanged(): void {
    let room = Math.min(MAX_NAMED_BYTES, this.#limits.maxSubscriberBytes / 2);
    for (const [cache, keys] of this.#forgetAll()) {
      let weight = 0;
      for (const key of keys) weight += weightOf(key);
      const isNamed = weight <= room && !this.#broadcasts.has(cache);
      if (isNamed) room -= weight;
      cache.invalidate(isNamed ? [...keys] : null);
    }
  }

  /** Returns what was remembered. */
  #forgetAll(): ReadonlyMap<Cache, ReadonlySet<string>> {
    const remembered = new Map(this.#keysOf);
    for (const cache of remembered.keys()) this.#keysOf.set(cache, new Set());
    this.#readers.clear();
    this.#bytes = 0;
    return remembered;
  }

  /** Many at a time: finding the front of a Map takes longer with each deletion. */
  *#oldest(): Iterable<string> {
    for (const key of this.#readers.keys()) {
      if (!this.#isOver(0.99)) return;
      yield key;
    }
  }

  #invalidate(keys: Iterable<string>, skips: (cache: Cache, key: string) => boolean): void {
    const stale = new Map<Cache, string[]>();
    for (const key of keys) {
      for (const cache of this.#readers.get(key) ?? []) {
        if (skips(cache, key)) continue;
        this.forget(cache, key);
        if (!stale.has(cache)) stale.set(cache, []);
        stale.get(cache)!.push(key);
      }
    }
    for (const [cache, its] of stale) cache.invalidate(its);
  }
}
