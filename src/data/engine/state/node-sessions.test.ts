import { expect, test } from "vitest";
import { call, plain, Shard, type Word } from "../../data.testkit.ts";
import { failureReply } from "../failures.ts";
import { checkRecords } from "../records.testkit.ts";
import {
  MAX_REPLIES,
  MAX_REPLY_BYTES,
  MAX_STORED_BYTES,
  NODE_REPLIES,
  OUT_OF_ORDER,
  REPLY_LIFETIME_MS,
} from "./node-sessions.ts";
import type { Serial } from "../log/serial.ts";

const FORGOTTEN = plain(failureReply("reply-forgotten"));

const numbered = (sequence: number, more: Partial<Serial> = {}): Serial => ({
  node: 1,
  epoch: 7,
  sequence,
  after: sequence - 1,
  acknowledged: 1,
  ...more,
});

const send = (shard: Shard, serial: Serial, name: string, ...words: readonly Word[]): unknown =>
  shard.order({ kind: "command", ...call(name, ...words), serial });

const restarted = (shard: Shard): Shard => new Shard(shard.records.snapshot(), shard.machine.encodeMeta());
const storedReplies = (shard: Shard): number => shard.records.spaces.get(NODE_REPLIES)?.size ?? 0;

test("a numbered write runs once, and a retry gets the first reply, also after a restart", () => {
  const shard = new Shard();
  shard.run("rpush", "list", "short", "x".repeat(5000));
  const writes: [string, ...Word[]][] = [
    ["incr", "n"],
    ["set", "s", "v"],
    ["set", "s", "w", "nx"],
    ["sadd", "s", "wrong type"],
    ["lpop", "list"],
    ["lpop", "list"],
  ];
  const sendAll = (to: Shard): unknown[] => writes.map((words, i) => send(to, numbered(i + 1), ...words));
  const replies = sendAll(shard);
  expect(replies.slice(4)).toEqual(["short", "x".repeat(5000)]);
  shard.run("del", "s");
  for (const replica of [shard, restarted(shard)]) {
    expect(sendAll(replica)).toEqual(replies);
    expect([replica.run("get", "n"), replica.run("exists", "s")]).toEqual(["1", 0]);
    expect(storedReplies(replica)).toBe(1);
    send(replica, numbered(7, { acknowledged: 7 }), "incr", "n");
    expect(storedReplies(replica)).toBe(0);
    checkRecords(replica);
  }
});

test("a write waits for its predecessor; an abandoned one never runs after a later one", () => {
  const shard = new Shard();
  expect(send(shard, numbered(2), "incr", "n")).toEqual(plain(OUT_OF_ORDER));
  expect(send(shard, numbered(1), "incr", "n")).toBe(1);
  expect(send(shard, numbered(2), "incr", "n")).toBe(2);
  expect(send(shard, numbered(4, { after: 2 }), "incr", "n")).toBe(3);
  expect(send(shard, numbered(3), "incr", "n")).toEqual(FORGOTTEN);
  expect(send(shard, numbered(4, { after: 2 }), "incr", "n")).toBe(3);
});

test("a late write of an earlier process leaves the present session alone, and restarts do not grow the meta", () => {
  const shard = new Shard();
  expect(send(shard, numbered(1), "incr", "n")).toBe(1);
  expect(send(shard, numbered(1, { epoch: 6 }), "incr", "n")).toBe(2);
  expect(send(shard, numbered(1), "incr", "n")).toBe(1);
  const sizes = Array.from({ length: 20 }, (_, i) => {
    send(shard, numbered(1, { node: 2, epoch: i }), "set", "k", "v");
    return shard.machine.encodeMeta().length;
  });
  expect(sizes.at(-1)).toBe(sizes[3]);
  expect(send(shard, numbered(1), "incr", "n")).toBe(1);
});

test("replies beyond the limits are forgotten, and their writes are still done once", () => {
  const shard = new Shard();
  const value = new Uint8Array(MAX_REPLY_BYTES - 100);
  const fitting = MAX_STORED_BYTES / MAX_REPLY_BYTES;
  const calls = [call("incr", "n"), call("get", "k")];
  const swap = (sequence: number): unknown =>
    shard.order({ kind: "transaction", watched: [], calls, serial: numbered(sequence) });
  shard.run("set", "k", value);
  for (let sequence = 1; sequence <= fitting + 1; sequence++) swap(sequence);
  expect(storedReplies(shard)).toBe(fitting);
  expect((swap(fitting) as unknown[])[0]).toBe(fitting);
  expect(swap(fitting + 1)).toEqual(FORGOTTEN);

  const far = MAX_REPLIES + fitting;
  expect(send(shard, numbered(far, { after: 1 }), "incr", "n")).toBe(fitting + 2);
  expect(storedReplies(shard)).toBe(0);
  expect(swap(1)).toEqual(FORGOTTEN);
  expect(shard.run("get", "n")).toBe(String(fitting + 2));
});

test("an unused session loses its replies but not its numbers", () => {
  const shard = new Shard();
  shard.run("set", "k", "x".repeat(5000));
  send(shard, numbered(1), "getset", "k", "first");
  shard.time += REPLY_LIFETIME_MS + 1;
  send(shard, numbered(1, { node: 2 }), "set", "k", "second");
  expect(storedReplies(shard)).toBe(0);
  expect(send(shard, numbered(1), "getset", "k", "first")).toEqual(FORGOTTEN);
  expect(shard.run("get", "k")).toBe("second");
});

test("a value in a reply expires without another write, also after a restart, and other replies set no timer", () => {
  const first = new Shard();
  send(first, numbered(1), "set", "k", "secret");
  expect(first.expiries).toEqual([]);
  send(first, numbered(2), "getdel", "k");
  const shard = restarted(first);
  shard.time = first.time + REPLY_LIFETIME_MS;
  expect([first.expiries, shard.run(".next-expiry")]).toEqual([[shard.time], shard.time]);
  expect(shard.run(".expire")).toBe(-1);
  expect(new TextDecoder().decode(shard.machine.encodeMeta())).not.toContain("secret");
});

test("a repeated pop gets its element, however large", () => {
  const shard = new Shard();
  shard.maxValueBytes = 2 * MAX_REPLY_BYTES;
  shard.run("rpush", "l", "x".repeat(MAX_REPLY_BYTES + 1));
  for (let i = 0; i < 2; i++) expect(send(shard, numbered(1), "lpop", "l")).toHaveLength(MAX_REPLY_BYTES + 1);
});
