/**
 * Small hashes return their fields in insertion order, as in Redis. Unless they are packed, the header stores the order after the
 * field count: the FNV-1a of the name of each field that was added and not removed since. Larger hashes
 * store no order and use byte order.
 *
 * Scripts see the order, so it must be equal on all replicas. It is therefore not kept for fields added
 * before all nodes were upgraded; those come first, in byte order. Two names with the same hash may swap
 * places.
 */
import { readU32, writeU32 } from "../../../core/encoding/big-endian.ts";
import { fnv1a } from "../../../core/encoding/fnv.ts";
import type { LoadedRange } from "../../../core/records.ts";
import { fieldCount, fieldOrderOffset, type Header, isPacked } from "../../engine/records/header.ts";
import { allocate } from "../../engine/records/slab.ts";

type Entries = LoadedRange["entries"];

/** Redis' hash-max-listpack-entries in its own configuration file. */
export const MAX_ORDERED_FIELDS = 128;

export function orderOf(header: Header): number[] {
  const from = fieldOrderOffset(header);
  const order: number[] = [];
  for (let at = from; at + 4 <= header.length; at += 4) order.push(readU32(header, at));
  return order;
}

/** The header of a hash whose number of fields is right already, after these came and went. */
export function withFields(header: Header, added: readonly string[], removed: readonly string[]): Header {
  const from = fieldOrderOffset(header);
  if (fieldCount(header) > MAX_ORDERED_FIELDS) return header.length === from ? header : header.slice(0, from);
  if (added.length + removed.length === 0) return header;
  const changed = allocate(header.length + 4 * added.length);
  changed.set(header);
  let end = header.length;
  for (const field of removed) {
    const hash = fnv1a(field);
    let at = from;
    while (at < end && readU32(changed, at) !== hash) at += 4;
    if (at === end) continue;
    changed.copyWithin(at, at + 4, end);
    end -= 4;
  }
  for (const field of added) {
    writeU32(changed, end, fnv1a(field));
    end += 4;
  }
  return end === changed.length ? changed : changed.slice(0, end);
}

/**
 * Scratch table for `inOrder`: open addressing from a name's hash to its 1-based position. A Map takes five
 * times as long.
 */
const places = new Uint8Array(4 * MAX_ORDERED_FIELDS);
const slotOf = (hash: number): number => hash & (places.length - 1);

/** `entries`: all fields of the hash, from `wholeEntries`. */
export function inOrder(header: Header, entries: Entries): Entries {
  if (isPacked(header)) return entries;
  const order = orderOf(header);
  if (order.length === 0) return entries;
  places.fill(0);
  order.forEach((hash, place) => {
    let slot = slotOf(hash);
    while (places[slot] !== 0) slot = slotOf(slot + 1);
    places[slot] = place + 1;
  });
  const result: Entries[number][] = [];
  const placed = order.map((): Entries[number] | null => null);
  for (const entry of entries) {
    const hash = fnv1a(entry.id);
    let slot = slotOf(hash);
    let place = places[slot]! - 1;
    while (place >= 0 && (order[place] !== hash || placed[place] !== null)) {
      slot = slotOf(slot + 1);
      place = places[slot]! - 1;
    }
    if (place < 0) result.push(entry);
    else placed[place] = entry;
  }
  for (const entry of placed) if (entry !== null) result.push(entry);
  return result;
}
