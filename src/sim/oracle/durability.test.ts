import { expect, test } from "vitest";
import { binaryBytes } from "../../core/bytes.ts";
import type { Replication } from "../../core/replication/replications.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { commandCall } from "../operations/workload.ts";
import { DurabilityChecker } from "./durability.ts";

/** `APPEND key v7` is answered after these bytes have become durable, as `host bytes`. Two disks are promised. */
function isAccepted(replication: Replication, durable: readonly string[], reply: Reply = 2): unknown {
  const checker = new DurabilityChecker([{ replication, quorum: null, conflicts: null }]);
  checker.onDurable("n3", binaryBytes("earlier: key v7"));
  const write = checker.begin(commandCall("append", "key", "v7"))!;
  for (const line of durable) checker.onDurable(line.slice(0, 2), binaryBytes(line.slice(3)));
  checker.end(write, reply, 2, 0);
  return checker.verdict().ok;
}

test("a write on as many disks as promised is accepted", () => {
  expect(isAccepted("raft", ["n1 kkey v7", "n2 ..key..v7"])).toBe(true);
  expect(isAccepted("paxos", ["n1 key", "n2 key"])).toBe(true);
});

test("each disk counts once, and only if it has this very write", () => {
  expect(isAccepted("raft", ["n1 key v7", "n1 key v7"])).toBe(false);
  expect(isAccepted("raft", ["n1 key v7", "n2 key v8"])).toBe(false);
  expect(isAccepted("paxos", ["n1 key", "n2 ke"])).toBe(false);
});

test("nothing is promised for a failure, or for a write that leaves a state as it was", () => {
  expect(isAccepted("raft", [], new Failure("TIMEOUT", "timeout"))).toBe(true);
  expect(isAccepted("paxos", [], 0)).toBe(true);
  expect(isAccepted("raft", [], 0)).toBe(false);
});
