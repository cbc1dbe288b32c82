import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { CodecError } from "../../core/bytes.ts";
import { describeCodec } from "../../core/encoding/codec.testkit.ts";
import { joined } from "../../core/encoding/pieces.ts";
import type { ShippingRecord } from "../log-shipping/messages.ts";
import { chainCodec } from "./codec.ts";
import type { ChainMessage } from "./messages.ts";

const number = fc.oneof(fc.nat(300), fc.nat(), fc.constant(Number.MAX_SAFE_INTEGER));
const type = <T extends string>(name: T): fc.Arbitrary<T> => fc.constant(name);

/** The messages of log shipping are tested with primary-backup replication. */
const message: fc.Arbitrary<ChainMessage> = fc.oneof(
  fc.record({ type: type("lost"), term: number }),
  fc.record({ type: type("held"), term: number, upTo: number }),
  fc.record({ type: type("question"), term: number, incarnation: number, question: number }),
  fc.record({ type: type("answer"), term: number, incarnation: number, question: number, commit: number }),
);

const record: fc.Arbitrary<ShippingRecord> = fc.oneof(
  fc.record({ type: type("term"), term: number }),
  fc.record({ type: type("incarnation"), incarnation: number }),
);

describeCodec("messages", message, chainCodec.encodeMessage, chainCodec.decodeMessage);
describeCodec("records", record, chainCodec.encodeRecord, chainCodec.decodeRecord);

test("the first byte of a record names the protocol", async () => {
  await fc.assert(
    fc.property(record, (one) => {
      expect(joined(chainCodec.encodeRecord(one))[0]! >> 4).toBe(2);
    }),
    tries(),
  );
});

test("other bytes are refused", () => {
  const noMessages = [[], [0x43, 1], [0x40], [0x40, 1, 1, 1]];
  for (const bytes of noMessages)
    expect(() => chainCodec.decodeMessage(Uint8Array.from(bytes))).toThrow(CodecError);
  const noRecords = [[], [0x10, 1], [0x2e, 1], [0x2f], [0x2f, 1, 1]];
  for (const bytes of noRecords)
    expect(() => chainCodec.decodeRecord(Uint8Array.from(bytes))).toThrow(CodecError);
});
