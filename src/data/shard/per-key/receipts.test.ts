import { expect, test } from "vitest";
import type { Envelope } from "../../../api/envelope.ts";
import { ByteReader } from "../../../core/bytes.ts";
import type { Reply } from "../../../core/reply.ts";
import { call } from "../../data.testkit.ts";
import { MAX_RECEIPTS, Receipts } from "./receipts.ts";

test.each<Envelope>([
  { kind: "idempotency", key: Uint8Array.of(1), lifetime: 1000 },
  { kind: "session", token: 1, sequence: 1, acknowledged: 1 },
])("a reply without room in its register is forgotten, and its write is not repeated: $kind", (envelope) => {
  const receipts = new Receipts(0, new ByteReader(new Uint8Array()));
  const operation = { kind: "command", ...call("GETDEL", "k"), envelope } as const;
  const once = (reply: Reply): Reply => receipts.once(operation, 1, true, () => reply);
  once(new Uint8Array(70_000));
  receipts.fitInto(80_000);
  expect(once(null)).toHaveLength(70_000);
  receipts.fitInto(60_000);
  expect(once(null)).toMatchObject({ code: "reply-forgotten" });
});

test("a key whose replies are not archived refuses idempotency keys beyond its limit", () => {
  const receipts = new Receipts(0, new ByteReader(new Uint8Array()));
  const once = (number: number, reply: Reply): Reply => {
    const envelope = { kind: "idempotency", key: Buffer.from(String(number)), lifetime: 1000 } as const;
    return receipts.once({ kind: "command", ...call("INCR", "k"), envelope }, 1, false, () => reply);
  };
  for (let i = 0; i < MAX_RECEIPTS; i++) expect(once(i, i)).toBe(i);
  expect(once(4, -1)).toBe(4);
  expect(once(MAX_RECEIPTS, -1)).toMatchObject({ code: "overloaded" });
});
