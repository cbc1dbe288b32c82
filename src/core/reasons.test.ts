import { expect, test } from "vitest";
import { Failure, OK } from "./reply.ts";
import * as reasons from "./reasons.ts";

test.each([
  [reasons.tooLarge("value", ".").message, "ERR string exceeds maximum allowed size."],
  [reasons.tooLarge("collection", ".").message, "ERR the collection is too large."],
  [reasons.tooLarge("reply", ".").message, "ERR the reply would have too many elements."],
  [reasons.changedKeyText("k"), "The key k has changed since the transaction read it."],
  [reasons.shortLedger(1, 2).message, "ERR the ledger has 1 entries, not 2"],
  [reasons.damagedEntryText(3, "k", "why"), "Entry 3 of k does not fit: why."],
  [reasons.unknownCursor(4).message.split(":")[0], "ERR unknown cursor 4"],
  [reasons.needsFacts(3).message, "ERR The script needs facts from outside its shard: 3"],
  [reasons.cutOffDetail("why"), "This node is cut off: why."],
  [reasons.migratesText("users", "raft", "chain"), "users migrates from raft to chain"],
])("a sentence keeps the words that released programs read: %s", (written, released) => {
  expect(written).toBe(released);
});

test.each([
  [reasons.tooLarge("collection", "."), "too-large"],
  [new Failure(reasons.changedKeyText("unknown command"), "conflict"), "key-changed"],
  [new Failure(reasons.changedKeyText("k")), null],
  [reasons.shortLedger(1, 2), "short-ledger"],
  [reasons.unknownCursor(4), "lost-cursor"],
  [new Failure("ERR HPEXPIRETIME needs all nodes upgraded: n2 is older."), "too-new"],
  [new Failure("ERR unknown command 'HPEXPIRETIME'"), "too-new"],
  [OK, null],
])("the reply %j has the reason %s", (reply, expected) => {
  expect(reasons.reasonOfReply(reply)).toBe(expected);
});

test.each([
  ["no-leader", "This node is cut off: why.", "cut-off"],
  ["no-leader", "The node is starting.", null],
  ["unknown", "This node is cut off: why.", null],
  ["contradiction", "The keyspace was resharded: watching it needs a newer client.", "resharded"],
] as const)("a watch that ends with %s and %j has the reason %s", (code, detail, expected) => {
  expect(reasons.reasonOfWatchEnd(code, detail)).toBe(expected);
});

test.each([
  ["its leader has changed", "leader-changed"],
  ["not in doubt", "not-in-doubt"],
  ["users migrates from raft to chain", "migrating"],
  ["keyspace migrates: raft", null],
  [null, null],
])("the detail %j has the reason %s", (detail, expected) => {
  expect(reasons.reasonOfAdminDetail(detail)).toBe(expected);
});
