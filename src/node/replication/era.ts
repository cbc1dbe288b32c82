/** An era is the life of a group under one protocol (src/node/migration/SPEC.md). The first one, 0, is not written anywhere. */
import { ByteReader, ByteWriter } from "../../core/bytes.ts";
import type { LogIndex } from "../../core/machine.ts";
import type { RelayRecord } from "../../protocols/relay/messages.ts";

const ERA_RECORD = 0xf0;

/** Comes first in each checkpoint. */
export function encodeEra(era: number): Uint8Array {
  const writer = new ByteWriter(16);
  writer.u8(ERA_RECORD);
  writer.varint(era);
  return writer.finish();
}

/** Null: the record is a protocol's. */
export const decodeEra = (record: Uint8Array): number | null =>
  record[0] === ERA_RECORD ? new ByteReader(record.subarray(1)).varint() : null;

/** The log of a new replica under views. What earlier eras left counts as one reign, before all views. */
export const relayLogFrom = (base: LogIndex | undefined): readonly RelayRecord[] =>
  base === undefined
    ? []
    : [
        { type: "term", term: 1 },
        { type: "log-start", index: base, runs: [{ term: 1, last: base }], isVoid: false },
      ];
