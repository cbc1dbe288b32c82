/** Divides a keyspace's size limit among its shards. */
import type { KeyspaceSpec } from "../../api/keyspaces.ts";
import { SLOTS } from "../../core/placement/hash-slot.ts";
import { slotSpansOf } from "../../core/placement/layout.ts";
import { countSlots } from "../../core/placement/slots.ts";

/** The shard's share in bytes, by its slots; 0 without a limit. Slots that move count at both of their shards. */
export function shareOf({ limits: { maxBytes = 0 }, shards, layout }: KeyspaceSpec, shard: number): number {
  if (maxBytes === 0 || layout?.bySlot !== true) return Math.ceil(maxBytes / shards);
  const spans = slotSpansOf(layout).filter((span) => span.shard === shard);
  const arriving = layout.move?.target === shard ? countSlots(layout.move) : 0;
  const slots = spans.reduce((sum, span) => sum + countSlots(span), arriving);
  return Math.max(1, Math.ceil(maxBytes * Math.min(1, slots / SLOTS)));
}
