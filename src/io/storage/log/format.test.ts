import { crc32 } from "node:zlib";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { Pieces } from "../../../core/encoding/pieces.ts";
import { groupId } from "../../../core/ids.ts";
import {
  batchBytes,
  checksumSeed,
  decodeRecords,
  decodeSegmentHeader,
  encodeBatch,
  encodeEndMark,
  encodeSegmentHeader,
  findHeader,
  readBatch,
  segmentName,
  segmentNumber,
} from "./format.ts";
import type { LogRecord } from "./format.ts";
import { INSTANCE, records, show } from "./log.testkit.ts";

const SEED = checksumSeed(INSTANCE);
const hex = (...parts: Uint8Array[]): string => Buffer.concat(parts).toString("hex");

const anyRecord: fc.Arbitrary<LogRecord> = fc.record({
  group: fc.nat(0xffffffff).map(groupId),
  checkpoint: fc.boolean(),
  bytes: fc.oneof(
    fc.uint8Array({ maxLength: 40 }),
    fc.integer({ min: 4090, max: 4100 }).map((length) => new Uint8Array(length).fill(length)),
  ),
});

describe("the bytes on the disk do not change from version to version", () => {
  test("of a segment's header", () => {
    const header = encodeSegmentHeader(3, INSTANCE, 16 << 20);
    expect(header).toHaveLength(512);
    expect(hex(header.subarray(0, 40))).toBe(
      `4b564f52554d574c 00000001 4008000000000000 ${INSTANCE} c51db8d5`.replaceAll(" ", ""),
    );
    expect(hex(header.subarray(40, 52))).toBe("41700000000000001d09ac25");
    expect(header.subarray(52).every((byte) => byte === 0)).toBe(true);
  });

  test("of an end mark", () => {
    const mark = encodeEndMark(SEED, { segment: 3, offset: 512, sequence: 17 });
    expect(hex(mark)).toBe(
      "4b564e4400000000403100000000000040080000000000000000020000000000000000005f7240c4",
    );
  });

  test("of a batch", () => {
    const place = { segment: 3, offset: 512, sequence: 17 };
    const header = "4b564254 00000015 4031000000000000 4008000000000000 00000200 00000002 903180ad 28bfc4d2";
    const payload = "00000001 00 00000002 6162  00000102 01 00000001 63";
    expect(hex(...encodeBatch(SEED, place, records("1:ab", "258!c")))).toBe(
      `${header} ${payload} 000000`.replaceAll(" ", ""),
    );
  });
});

test("records in pieces make the same batch", async () => {
  const place = { segment: 3, offset: 512, sequence: 17 };
  const property = fc.property(fc.array(anyRecord, { minLength: 1, maxLength: 5 }), (batch) => {
    const cut = batch.map((record) => {
      const { bytes } = record;
      return bytes.length < 8
        ? record
        : { ...record, bytes: new Pieces([bytes.slice(0, 7), bytes.slice(7)]) };
    });
    expect(hex(...encodeBatch(SEED, place, cut))).toBe(hex(...encodeBatch(SEED, place, batch)));
  });
  await fc.assert(property, tries(100));
});

test("a batch round-trips, and is valid only at its own position", async () => {
  await fc.assert(
    fc.property(
      fc.array(anyRecord, { minLength: 1, maxLength: 12 }),
      fc.integer({ min: 0, max: 5 }),
      fc.nat(Number.MAX_SAFE_INTEGER),
      (batch, slots, sequence) => {
        const offset = slots * 8;
        const pieces = encodeBatch(SEED, { segment: 7, offset, sequence }, batch);
        const segment = new Uint8Array(
          Buffer.concat([new Uint8Array(offset), ...pieces, new Uint8Array(48)]),
        );
        const reading = readBatch(segment, 7, offset, sequence, SEED);
        if (reading.type !== "batch") throw new Error(JSON.stringify(reading));
        expect(reading.bytes).toBe(batchBytes(batch));
        expect(reading.bytes).toBe(segment.length - offset - 48);
        expect(decodeRecords(reading.payload, batch.length)!.map(show)).toEqual(batch.map(show));
        expect(decodeRecords(reading.payload, batch.length + 1)).toBeNull();

        expect(readBatch(segment, 7, offset, null, SEED).type).toBe("batch");
        expect(readBatch(segment, 8, offset, sequence, SEED).type).toBe("invalid");
        expect(readBatch(segment, 7, offset, sequence + 1, SEED).type).toBe("invalid");
        expect(readBatch(segment, 7, offset, sequence, SEED + 1).type).toBe("invalid");
        expect(readBatch(segment, 7, offset + reading.bytes, null, SEED).type).toBe("nothing");
        expect(findHeader(segment, 0, SEED)?.sequence).toBe(sequence);
        expect(findHeader(segment, offset + 1, SEED)).toBeNull();

        const end = offset + reading.bytes;
        segment.set(encodeEndMark(SEED, { segment: 7, offset: end, sequence: sequence + 1 }), end);
        expect(readBatch(segment, 7, end, sequence + 1, SEED).type).toBe("end");
        expect(readBatch(segment, 7, end, sequence, SEED).type).toBe("invalid");
        expect(findHeader(segment, offset + 1, SEED)?.offset).toBe(end);
      },
    ),
    tries(),
  );
});

test("a payload that does not divide into records is rejected", () => {
  expect(decodeRecords(Uint8Array.of(0, 0, 0, 1, 0, 0, 0, 0), 1)).toBeNull();
  expect(decodeRecords(Uint8Array.of(0, 0, 0, 1, 0, 0, 0, 0, 5, 1), 1)).toBeNull();
});

test("segments are named so that they sort; other names are not segments", () => {
  for (const number of [1, 999_999, 1_000_000, 123_456_789])
    expect(segmentNumber(segmentName(number))).toBe(number);
  for (const name of ["1.log", "0000001.log", "000001.log.tmp", "x000001.log", "identity.json"]) {
    expect(segmentNumber(name)).toBeNull();
  }
});

test("a header says which segment of which directory it belongs to, or that it is damaged, or newer", () => {
  const header = Buffer.from(encodeSegmentHeader(4_000_000_000, INSTANCE, 4096));
  const valid = { type: "valid", number: 4_000_000_000, instance: INSTANCE };
  expect(decodeSegmentHeader(header)).toEqual({ ...valid, bytes: 4096 });
  expect(decodeSegmentHeader(Buffer.from(header).fill(0, 40))).toEqual({ ...valid, bytes: null });
  for (let at = 0; at < 52; at++) {
    const damaged = Buffer.from(header);
    damaged[at]! ^= 4;
    expect(decodeSegmentHeader(damaged)).toEqual({ type: "damaged" });
  }
  expect(decodeSegmentHeader(header.subarray(0, 100))).toEqual({ type: "damaged" });
  expect(decodeSegmentHeader(new Uint8Array(512))).toEqual({ type: "damaged" });
  header[11] = 9;
  expect(decodeSegmentHeader(header)).toEqual({ type: "damaged" });
  header.writeUInt32BE(crc32(header.subarray(0, 36)), 36);
  expect(decodeSegmentHeader(header)).toEqual({ type: "newer", version: 9 });
});
