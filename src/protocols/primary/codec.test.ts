import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { CodecError } from "../../core/bytes.ts";
import { decodedOrNull, describeCodec } from "../../core/encoding/codec.testkit.ts";
import { joined } from "../../core/encoding/pieces.ts";
import type { LogEntry } from "../../core/replication/ordered.ts";
import type { Run } from "../log-shipping/history.ts";
import type { ShippingRecord } from "../log-shipping/messages.ts";
import { primaryCodec } from "./codec.ts";
import type { PrimaryMessage } from "./messages.ts";

const number = fc.oneof(fc.nat(300), fc.nat(), fc.constant(Number.MAX_SAFE_INTEGER));
const payload = fc.uint8Array({ maxLength: 300 });
const flag = fc.boolean();
const type = <T extends string>(name: T): fc.Arbitrary<T> => fc.constant(name);

const TERM = 70_000;
const entries = fc.array(
  fc.oneof(
    payload.map((command): LogEntry => ({ kind: "command", term: TERM, command })),
    fc.constant<LogEntry>({ kind: "noop", term: TERM }),
  ),
  { maxLength: 5 },
);
const runs = fc
  .array(fc.tuple(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 900 })), { maxLength: 6 })
  .map((steps) => {
    const made: Run[] = [];
    for (const [term, length] of steps) {
      const before = made.at(-1) ?? { term: 0, last: 0 };
      made.push({ term: before.term + term, last: before.last + length });
    }
    return made;
  });
const endOf = (made: readonly Run[]): number => made.at(-1)?.last ?? 0;
const snapshotId = fc.string({ unit: "grapheme-ascii" });
const chunk = fc.record({ cursor: payload, data: payload, next: fc.option(payload) });

const message: fc.Arbitrary<PrimaryMessage> = fc.oneof(
  fc.record({ type: fc.constantFrom("ask", "fetch", "lost", "stale"), term: number }),
  fc.record({ type: type("tell"), term: number, lastIndex: number, lastTerm: number }),
  fc.record({ type: type("follow"), term: fc.constant(TERM), round: number, runs }),
  fc.record({
    type: type("append"),
    term: fc.constant(TERM),
    prevIndex: number,
    prevTerm: fc.nat(TERM),
    commit: number,
    entries,
  }),
  fc
    .record({
      type: type("have"),
      term: number,
      round: number,
      match: fc.nat(50),
      last: number,
      commit: number,
      needsSnapshot: flag,
    })
    .map((have) => ({ ...have, last: Math.max(have.last, have.match) })),
  fc.tuple(snapshotId, runs, fc.option(chunk)).map(([id, made, piece]): PrimaryMessage => {
    const snapshot = { id, index: endOf(made) };
    return { type: "snapshot", term: TERM, snapshot, runs: made, chunk: piece };
  }),
  fc.record({
    type: type("snapshot-response"),
    term: number,
    snapshot: fc.record({ id: snapshotId, index: number }),
    cursor: payload,
  }),
);

const record: fc.Arbitrary<ShippingRecord> = fc.oneof(
  fc.record({ type: type("term"), term: number }),
  fc.record({ type: type("entries"), start: fc.integer({ min: 1, max: 1e9 }), entries }),
  fc.tuple(runs, flag).map(([made, needsSnapshot]): ShippingRecord => ({
    type: "log-start",
    index: endOf(made),
    runs: made,
    needsSnapshot,
  })),
  runs.map((made): ShippingRecord => ({ type: "installing", index: endOf(made), runs: made })),
);

describeCodec("messages", message, primaryCodec.encodeMessage, primaryCodec.decodeMessage);
describeCodec("records", record, primaryCodec.encodeRecord, primaryCodec.decodeRecord);

test("the first byte of a record names the protocol", async () => {
  await fc.assert(
    fc.property(record, (one) => {
      expect(joined(primaryCodec.encodeRecord(one))[0]! >> 4).toBe(1);
    }),
    tries(),
  );
});

test("damaged bytes are refused, or read as something else that could have been written", async () => {
  const damaged = fc.tuple(message, fc.nat(), fc.nat(255)).map(([one, at, byte]) => {
    const bytes = joined(primaryCodec.encodeMessage(one)).slice();
    bytes[at % bytes.length] = byte;
    return bytes;
  });
  await fc.assert(
    fc.property(fc.oneof(damaged, payload), (bytes) => {
      const decoded = decodedOrNull(primaryCodec.decodeMessage, bytes);
      if (decoded === null) return;
      expect(primaryCodec.decodeMessage(joined(primaryCodec.encodeMessage(decoded)))).toEqual(decoded);
    }),
    tries(300),
  );
});

test("what contradicts itself is refused", () => {
  const contradictions: readonly PrimaryMessage[] = [
    { type: "have", term: 1, round: 0, match: 5, last: 4, commit: 0, needsSnapshot: false },
    { type: "follow", term: 1, round: 1, runs: [{ term: 2, last: 3 }] },
    {
      type: "follow",
      term: 9,
      round: 1,
      runs: [
        { term: 2, last: 3 },
        { term: 2, last: 4 },
      ],
    },
    { type: "snapshot", term: 9, snapshot: { id: "s", index: 4 }, runs: [{ term: 2, last: 3 }], chunk: null },
    {
      type: "append",
      term: 1,
      prevIndex: 0,
      prevTerm: 0,
      commit: 0,
      entries: [{ kind: "noop", term: 2 }],
    },
  ];
  for (const one of contradictions) {
    expect(() => primaryCodec.decodeMessage(joined(primaryCodec.encodeMessage(one)))).toThrow(CodecError);
  }
});
