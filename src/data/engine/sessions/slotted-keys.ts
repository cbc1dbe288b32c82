/** Idempotency keys that lie in a slot, and move with it (data/shard/ranges/SPEC.md, S5). */
import type { Envelope, IdempotencyEnvelope } from "../../../api/envelope.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { fnv1a } from "../../../core/encoding/fnv.ts";
import { KEY_GROUPS, keyGroupOf, SLOTS } from "../../../core/placement/hash-slot.ts";
import { nameOfSlot } from "../../../core/placement/slots.ts";
import type { Span } from "../../../core/placement/spans.ts";

/** A node puts this byte, which no text has, and the name of the slot before the key. */
const SLOT_MARK = 0xff;
const MARK = String.fromCharCode(SLOT_MARK);
const GROUP_SLOTS = SLOTS / KEY_GROUPS;

/** Puts the idempotency key into a slot of the key's group. They spread evenly there, so no slice has too many. */
export function slottedBeside(key: Uint8Array, envelope: IdempotencyEnvelope): IdempotencyEnvelope {
  const name = binaryString(envelope.key);
  const slot = keyGroupOf(key) * GROUP_SLOTS + (fnv1a(name) % GROUP_SLOTS);
  return {
    kind: "idempotency",
    key: binaryBytes(MARK + nameOfSlot(slot) + name),
    lifetime: envelope.lifetime,
  };
}

/** The name of the slot, from the id of a remembered reply. */
export const slotOfId = (id: string): string => id.slice(1, 3);

/** Null: the envelope stays in its shard. */
export const slotOfEnvelope = (envelope: Envelope | undefined): string | null =>
  envelope?.kind === "idempotency" && envelope.key[0] === SLOT_MARK
    ? slotOfId(binaryString(envelope.key))
    : null;

/** The envelope as its caller gave it. */
export const unslotted = (envelope: Envelope): Envelope =>
  envelope.kind === "idempotency" && envelope.key[0] === SLOT_MARK
    ? { ...envelope, key: envelope.key.subarray(3) }
    : envelope;

/** The ids of the replies that are remembered in these slots. */
export const idsOfSlots = ({ from, to }: Span): Span => ({ from: MARK + from, to: MARK + to });
