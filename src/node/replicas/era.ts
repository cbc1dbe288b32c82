/**
 * Log records for protocol generations. A generation (`era`) is the period that a group spends under one
 * replication protocol (src/node/moving/migration/SPEC.md). The first one, 0, is never written.
 */
import { ByteReader, ByteWriter } from "../../core/bytes.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import type { ShippingRecord } from "../../protocols/log-shipping/messages.ts";

const ERA_RECORD = 0xf0;

/** Encodes the record that comes first in each checkpoint. */
export function encodeEra(era: number): Uint8Array {
  const writer = new ByteWriter(16);
  writer.u8(ERA_RECORD);
  writer.varint(era);
  return writer.finish();
}

/** Returns null if the record belongs to a protocol. */
export const decodeEra = (record: Uint8Array): number | null =>
  record[0] === ERA_RECORD ? new ByteReader(record.subarray(1)).varint() : null;

/**
 * The initial log of a new view-based replica. The state left by earlier generations counts as one term,
 * before all views.
 */
export const shippedLogFrom = (base: LogIndex | undefined): readonly ShippingRecord[] =>
  base === undefined
    ? []
    : [
        { type: "term", term: 1 },
        { type: "log-start", index: base, runs: [{ term: 1, last: base }], needsSnapshot: false },
      ];
