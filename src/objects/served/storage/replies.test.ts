import { expect, test } from "vitest";
import { type Answer, bytesOfText } from "../../../api/objects/messages.ts";
import { PAIRED_VISIT } from "../../classes/visit-calls.ts";
import type { Fields } from "../base/fields.ts";
import { type ReplyLimits, ReplyTable } from "./replies.ts";

const LIMITS: ReplyLimits = { replies: 3, bytes: 100, age: 1000 };
const answer = (text: string): Answer => ({ kind: "returned", body: bytesOfText(text) });

/** Replies that are loaded anew from their fields, packed and unpacked before each step. */
class StoredFields {
  readonly fields = new Map<string, Uint8Array>();
  #horizon = 0;
  #calls = 0;

  get replies(): ReplyTable {
    return ReplyTable.unpack(new ReplyTable(this.#horizon, this.fields).pack(), LIMITS);
  }

  add(origin: string, sequence: number, { acknowledged = 0, stamp = 1, time = 0, text = "" } = {}): Fields {
    const { replies } = this;
    const changed: Fields = new Map();
    replies.add(
      { origin, sequence, acknowledged, stamp, digest: 0 },
      answer(text),
      ++this.#calls,
      time,
      changed,
    );
    for (const [field, value] of changed) {
      if (value === null) this.fields.delete(field);
      else this.fields.set(field, value);
    }
    this.#horizon = replies.horizon;
    return changed;
  }
}

test("a reply takes the slot of the one that its caller has acknowledged", () => {
  const stored = new StoredFields();
  stored.add("ada", 1, { acknowledged: 1, text: "one" });
  expect(stored.replies.find("ada", 1)?.answer).toEqual(answer("one"));
  expect([...stored.add("ada", 2, { acknowledged: 2 })]).toEqual([["r0", expect.any(Uint8Array)]]);
  const { replies } = stored;
  expect([replies.find("ada", 1), replies.isAcknowledged("ada", 1), replies.horizon]).toEqual([
    undefined,
    true,
    0,
  ]);
  expect([replies.isAcknowledged("ada", 2), replies.isAcknowledged("bob", 1)]).toEqual([false, false]);
});

test.each([
  ["count", {}, 3],
  ["bytes", { text: "x".repeat(60) }, 1],
  ["age", { time: 1001 }, 1],
])(
  "dropping a caller's replies at the limit of %s makes all its earlier calls too old to run",
  (_limit, later, others) => {
    const stored = new StoredFields();
    stored.add("ada", 1, { stamp: 70 });
    // The caller's clock has gone back.
    stored.add("ada", 2, { acknowledged: 2, stamp: 50, text: "x".repeat(60) });
    for (let other = 0; other < others; other++) {
      expect(stored.replies.horizon).toBe(0);
      stored.add(`other ${other}`, 1, { stamp: 80, ...later });
    }
    expect([stored.replies.find("ada", 2), stored.replies.horizon]).toEqual([undefined, 70]);
    expect(stored.fields.size).toBe(others);
  },
);

test("the reply to a visitor's join is kept beyond the limits of age and count, until the visitor leaves", () => {
  const stored = new StoredFields();
  const visit = `${PAIRED_VISIT}ada`;
  stored.add(visit, 1, { acknowledged: 1 });
  for (let other = 0; other < 5; other++) stored.add(`other ${other}`, 1, { time: 2000 });
  expect([stored.replies.find(visit, 1)?.answer, stored.replies.openVisits]).toEqual([answer(""), 1]);
  stored.add(visit, 2, { acknowledged: 2, time: 2000 });
  stored.add("last", 1, { time: 4000 });
  expect([stored.fields.size, stored.replies.openVisits]).toEqual([1, 0]);
});
