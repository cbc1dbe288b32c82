/**
 * Hash slots as an order of keys, in which a keyspace that is placed by hash is resharded
 * (src/data/shard/ranges/SPEC.md). A slot is named by two bytes, so spans of slots are spans like any other.
 */
import { hashSlotOfText, SLOTS, slotsOfShard } from "./hash-slot.ts";
import type { Span } from "./spans.ts";

export const nameOfSlot = (slot: number): string => String.fromCharCode(slot >> 8, slot & 0xff);

export const slotNamed = (name: string): number => name.charCodeAt(0) * 256 + name.charCodeAt(1);

/** `key`: a binary string. */
export const slotNameOf = (key: string): string => nameOfSlot(hashSlotOfText(key));

export const ALL_SLOTS: Span = { from: "\0\0", to: /* @__PURE__ */ nameOfSlot(SLOTS) };

export const countSlots = ({ from, to }: Span): number => slotNamed(to) - slotNamed(from);

/** The slots that a shard had before its keyspace was first resharded, from `homes` shards. */
export function firstSlotsOf(shard: number, homes: number): Span {
  if (shard >= homes) return { from: ALL_SLOTS.to, to: ALL_SLOTS.to };
  const { first, last } = slotsOfShard(shard, homes);
  return { from: nameOfSlot(first), to: nameOfSlot(last + 1) };
}
