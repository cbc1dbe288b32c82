/** Compares keys by content digests, independent of their encoding and of how they were split into pieces. */
import { binaryBytes } from "../../../core/bytes.ts";
import { avalanche, hash64 } from "../../../core/encoding/hash64.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { encodeId } from "../../../data/types/stream/ids.ts";
import {
  type ExpiringHash,
  type GroupValue,
  hasExpiringFields,
  type Pending,
} from "../../../data/types/value.ts";
import { ahead, BATCH_KEYS, type Items, type Piece } from "./items.ts";
import { pairsOf } from "./link.ts";
import { NameSet } from "./name-set.ts";
import { readExpecting } from "./reading.ts";
import type { Server } from "./server.ts";

/** The sum of the hashes of a key's elements. */
class Digest {
  readonly key: string;
  readonly type: string;
  readonly expiresAt: number | null;
  high = 0;
  low = 0;
  lastId = 0n;
  counters = "";
  /** Pending ids whose entries are gone. A dump can carry them, but no command. */
  pendingDeleted = 0;
  /** The fields of a hash that expire are summed apart, by the second in which they do. */
  expiring: Map<number, number> | null = null;
  /** When the last element is gone. */
  lastDeadline = 0;
  #ids: NameSet | null = null;
  /** The version of the target, which decides what can be copied of a stream. */
  readonly #version: number;

  constructor({ key, value, expiresAt }: Piece, version: number) {
    this.#version = version;
    this.key = key;
    this.type = value.type;
    this.expiresAt = expiresAt;
  }

  add({ value, offset }: Piece): void {
    if (!hasExpiringFields(value)) this.lastDeadline = Infinity;
    if (hasExpiringFields(value)) this.#expiringFields(value);
    else if (value.type === "string") this.#element([value.bytes]);
    else if (value.type === "zset")
      for (const { member, score } of value.entries) this.#element([member, binaryBytes(String(score))]);
    else if (value.type === "hash") for (const pair of pairsOf(value.elements)) this.#element(pair);
    else if (value.type !== "stream")
      value.elements.forEach((element, at) =>
        this.#element([element], value.type === "list" ? offset + at : 0),
      );
    else {
      const ids = (this.#ids ??= new NameSet());
      this.lastId = value.lastId;
      for (const { id, fields } of value.entries) {
        ids.add(String(id));
        this.#element([encodeId(id), ...fields]);
      }
      // A piece has the counters so far.
      if (this.#version >= 700) this.counters = `${value.entriesAdded} ${value.maxDeletedId}`;
      for (const group of value.groups) this.#group(group, value.entriesAdded, ids);
    }
  }

  #expiringFields({ elements, deadlines }: ExpiringHash): void {
    const sums = (this.expiring ??= new Map<number, number>());
    for (const [at, pair] of pairsOf(elements).entries()) {
      const deadline = deadlines[at]!;
      this.lastDeadline = Math.max(this.lastDeadline, deadline === 0 ? Infinity : deadline);
      if (deadline === 0) this.#element(pair);
      else {
        const second = deadline - (deadline % 1_000);
        const sum = pair.reduce(
          (hash, part) => avalanche(avalanche(hash) ^ hash64(part).low),
          deadline % 1_000,
        );
        sums.set(second, ((sums.get(second) ?? 0) + sum) | 0);
      }
    }
  }

  #group(
    { name: group, lastId, entriesRead, consumers, released }: GroupValue,
    added: number,
    ids: NameSet,
  ): void {
    this.#element([group, encodeId(lastId)]);
    if (this.#version >= 700) this.#element([group], Math.min(entriesRead ?? -1, added) + 2);
    const addPending = (owner: readonly Uint8Array[], { id, count }: Omit<Pending, "time">): void => {
      if (ids.has(String(id))) this.#element([group, ...owner, encodeId(id)], count);
      else this.pendingDeleted++;
    };
    for (const { name, pending } of consumers) {
      if (this.#version >= 602) this.#element([group, name], -1);
      for (const each of pending) addPending([name], each);
    }
    for (const each of released) addPending([EMPTY, EMPTY], each);
  }

  finish(): void {
    this.#ids = null;
  }

  #element(parts: readonly Uint8Array[], position = 0): void {
    let [high, low] = [position, position];
    for (const part of parts) {
      const hash = hash64(part);
      high = avalanche(avalanche(high) ^ hash.high);
      low = avalanche(avalanche(low) ^ hash.low);
    }
    this.high = (this.high + high) | 0;
    this.low = (this.low + low) | 0;
  }
}

async function* digests(items: Items, version: number): AsyncGenerator<Digest[]> {
  const batch: Digest[] = [];
  for await (const item of items) {
    if (item.kind === "unfit") {
      if (batch.at(-1)?.key === item.key) batch.pop();
      continue;
    }
    if (item.offset === 0) {
      batch.at(-1)?.finish();
      if (batch.length === BATCH_KEYS) yield batch.splice(0);
      batch.push(new Digest(item, version));
    }
    batch.at(-1)!.add(item);
  }
  yield batch;
}

function difference(ours: Digest, theirs: Digest | undefined, isPartial: boolean): string | null {
  const soon = Date.now() + EXPIRY_TOLERANCE_MS;
  if (theirs === undefined)
    return Math.min(ours.expiresAt ?? Infinity, ours.lastDeadline) <= soon ? null : "missing";
  if (ours.type !== theirs.type) return "another type";
  if (ours.high !== theirs.high || ours.low !== theirs.low || ours.lastId !== theirs.lastId)
    return "another value";
  const lacking = ours.pendingDeleted - theirs.pendingDeleted;
  if (ours.counters !== theirs.counters || lacking < 0 || (lacking > 0 && !isPartial)) return "another value";
  // Fields may have expired between the two readings.
  for (const second of [...(ours.expiring?.keys() ?? []), ...(theirs.expiring?.keys() ?? [])])
    if (second > soon && ours.expiring?.get(second) !== theirs.expiring?.get(second))
      return "other fields that expire";
  return Math.abs((ours.expiresAt ?? 0) - (theirs.expiresAt ?? 0)) > EXPIRY_TOLERANCE_MS
    ? "another expiry"
    : null;
}

/** Redis 6 tells only the time that is left, and clocks differ. */
const EXPIRY_TOLERANCE_MS = 2_000;

/**
 * For each key of `items`, how the target differs; null if it does not. `partial` has the keys that may lack what
 * could not be copied.
 */
export async function* compare(
  items: Items,
  target: Server,
  partial: NameSet,
): AsyncGenerator<(readonly [key: string, difference: string | null])[]> {
  for await (const batch of ahead(digests(items, target.version))) {
    const found = new Map<string, Digest>();
    for await (const some of digests(
      readExpecting(
        target,
        batch.filter(({ type }) => type !== "string").map(({ key }) => key),
        batch.filter(({ type }) => type === "string").map(({ key }) => key),
      ),
      target.version,
    ))
      for (const digest of some) found.set(digest.key, digest);
    yield batch.map((ours) => [ours.key, difference(ours, found.get(ours.key), partial.has(ours.key))]);
  }
}
