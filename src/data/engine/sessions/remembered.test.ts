import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { type Envelope, envelopeProblem, SESSION_WINDOW } from "../../../api/envelope.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { call, plain, Shard } from "../../data.testkit.ts";
import { checkRecords } from "../records.testkit.ts";
import { encodeShardState, ShardState } from "../state/shard-state.ts";
import { MAX_REMEMBERED_REPLY_BYTES, SESSION_LIFETIME_MS } from "./remembered.ts";

const inSession = (token: number, sequence: number, acknowledged = 1): Envelope => ({
  kind: "session",
  token,
  sequence,
  acknowledged,
});

const byKey = (key: string, lifetime = 60_000): Envelope => ({
  kind: "idempotency",
  key: new TextEncoder().encode(key),
  lifetime,
});

const open = (shard: Shard): number => shard.write(call(".session-open"))[0] as number;
const code = (reply: Reply | undefined): unknown => (reply instanceof Failure ? reply.code : reply);
const one = (shard: Shard, envelope: Envelope, ...words: [string, ...(string | number)[]]): unknown =>
  code(shard.deliver(envelope, call(...words))[0]);

/** A shard whose meta counts so many entries. */
const crowded = (counts: Partial<ShardState>): Shard =>
  new Shard(undefined, encodeShardState(Object.assign(new ShardState(), counts)));

describe("a session", () => {
  test("runs each sequence number once, and answers retries with the first reply", () => {
    const shard = new Shard();
    const token = open(shard);
    expect(one(shard, inSession(token, 1), "incr", "hits")).toBe(1);
    expect(one(shard, inSession(token, 2), "incr", "hits")).toBe(2);
    expect(one(shard, inSession(token, 1), "incr", "hits")).toBe(1);
    // Also in one batch, and also what a command refused.
    expect(shard.deliver(inSession(token, 3), call("incr", "hits"), call("incr", "hits"))).toEqual([3, 3]);
    const refused = shard.deliver(inSession(token, 4), call("sadd", "hits", "x"))[0];
    shard.run("del", "hits");
    expect(shard.deliver(inSession(token, 4), call("sadd", "hits", "x"))[0]).toEqual(refused);
    expect(shard.run("exists", "hits")).toBe(0);
    checkRecords(shard);
  });

  test("takes numbers in any order", () => {
    const shard = new Shard();
    const token = open(shard);
    expect([3, 1, 2, 3].map((number) => one(shard, inSession(token, number), "incr", "hits"))).toEqual([
      1, 2, 3, 1,
    ]);
  });

  test("forgets acknowledged replies, and does not run those writes again", () => {
    const shard = new Shard();
    const token = open(shard);
    for (let number = 1; number <= 5; number++) one(shard, inSession(token, number), "incr", "hits");
    expect(one(shard, inSession(token, 6, 5), "incr", "hits")).toBe(6);
    checkRecords(shard);
    // A late repetition comes with the acknowledgement of its time.
    expect(one(shard, inSession(token, 4, 1), "incr", "hits")).toBe("acknowledged");
    expect(one(shard, inSession(token, 5, 1), "incr", "hits")).toBe(5);
    expect(shard.run("get", "hits")).toBe("6");
  });

  test("answers every retry and runs nothing twice, wherever the replies are kept", async () => {
    const step = fc.record({
      sequence: fc.integer({ min: 1, max: 12 }),
      acknowledged: fc.constantFrom(1, 1, 1, 2, 4, 8),
      length: fc.constantFrom(1, 300, 1000),
    });
    const property = fc.property(
      fc.constantFrom(6, 7),
      fc.array(step, { minLength: 10, maxLength: 20 }),
      (opened, steps) => {
        const shard = new Shard();
        shard.clusterVersion = opened;
        const token = open(shard);
        shard.clusterVersion = 7;
        const replies = new Map<number, string>();
        let forgotten = 1;
        for (const [at, { sequence, acknowledged, length }] of steps.entries()) {
          const value = String(at).padEnd(length);
          shard.run("set", "key", value);
          forgotten = Math.max(forgotten, Math.min(sequence, acknowledged));
          if (!replies.has(sequence)) replies.set(sequence, value);
          const envelope = inSession(token, sequence, Math.min(sequence, acknowledged));
          const reply = one(shard, envelope, "getset", "key", "");
          expect(reply instanceof Uint8Array ? plain(reply) : reply).toBe(
            sequence < forgotten ? "acknowledged" : replies.get(sequence),
          );
          checkRecords(shard);
        }
      },
    );
    await fc.assert(property, tries(30));
  });

  test.each([
    [6, 3],
    [7, 0],
  ])("of cluster version %i has %i records for three short replies", (clusterVersion, count) => {
    const shard = new Shard();
    shard.clusterVersion = clusterVersion;
    const token = open(shard);
    for (let number = 1; number <= 1000; number++)
      expect(one(shard, inSession(token, number, Math.max(1, number - 2)), "incr", "hits")).toBe(number);
    expect(Object.keys(shard.records.dump()).filter((id) => id.startsWith("r"))).toHaveLength(count);
  });

  test("refuses numbers beyond its window until earlier ones are acknowledged", () => {
    const shard = new Shard();
    const token = open(shard);
    expect(one(shard, inSession(token, SESSION_WINDOW), "incr", "hits")).toBe(1);
    expect(one(shard, inSession(token, SESSION_WINDOW + 1), "incr", "hits")).toBe("overloaded");
    expect(one(shard, inSession(token, SESSION_WINDOW + 1, 2), "incr", "hits")).toBe(2);
    // A wild acknowledgement costs no more than the window.
    expect(one(shard, inSession(token, 2 ** 50, 2 ** 50), "incr", "hits")).toBe(3);
    checkRecords(shard);
  });

  test("covers a transaction as a whole, also one that its watched keys refused", () => {
    const shard = new Shard();
    const token = open(shard);
    const watched = [shard.watch("hits")];
    const calls = [call("incr", "hits"), call("incr", "hits")];
    expect(shard.deliverTransaction(inSession(token, 1), calls, watched)).toEqual([1, 2]);
    expect(shard.deliverTransaction(inSession(token, 2), calls, watched)).toEqual({ nullArray: true });
    expect(shard.deliverTransaction(inSession(token, 1), calls, watched)).toEqual([1, 2]);
    expect(shard.deliverTransaction(inSession(token, 2), calls, [shard.watch("hits")])).toEqual({
      nullArray: true,
    });
    expect(shard.run("get", "hits")).toBe("2");
    checkRecords(shard);
  });

  test("covers commands that load ranges", () => {
    const shard = new Shard();
    const token = open(shard);
    shard.run("sadd", "pool", ..."abcdef");
    const popped = plain(shard.deliver(inSession(token, 1), call("spop", "pool"))[0]!);
    expect(plain(shard.deliver(inSession(token, 1), call("spop", "pool"))[0]!)).toBe(popped);
    expect(shard.run("scard", "pool")).toBe(5);
  });

  test("that nobody opened, that was closed, or that expired, does nothing", () => {
    const shard = new Shard();
    expect(one(shard, inSession(99, 1), "incr", "hits")).toBe("session-expired");
    const closed = open(shard);
    expect(shard.run(".session-close", closed)).toBe(1);
    expect(shard.run(".session-close", closed)).toBe(0);
    expect(one(shard, inSession(closed, 1), "incr", "hits")).toBe("session-expired");
    const idle = open(shard);
    const busy = open(shard);
    expect(shard.expiries).toContain(shard.time + SESSION_LIFETIME_MS);
    shard.time += SESSION_LIFETIME_MS - 1;
    expect(one(shard, inSession(busy, 1), "incr", "hits")).toBe(1);
    shard.time += 1;
    const next = shard.run(".expire");
    expect(next).toBe(shard.time - 1 + SESSION_LIFETIME_MS);
    expect(one(shard, inSession(idle, 1), "incr", "hits")).toBe("session-expired");
    expect(one(shard, inSession(busy, 1), "incr", "hits")).toBe(1);
    checkRecords(shard);
  });

  test.each([
    ["getdel", 6, true],
    ["getdel", 5, false],
    ["getex", 6, false],
  ])("a long reply of %s at cluster version %i is kept: %s", (name, clusterVersion, isKept) => {
    const shard = new Shard();
    shard.clusterVersion = clusterVersion;
    const token = open(shard);
    const long = "x".repeat(MAX_REMEMBERED_REPLY_BYTES);
    shard.run("set", "long", long);
    expect(plain(shard.deliver(inSession(token, 1), call(name, "long"))[0]!)).toBe(long);
    const again = one(shard, inSession(token, 1), name, "long");
    expect(again instanceof Uint8Array ? again.length : again).toBe(isKept ? long.length : "reply-forgotten");
  });

  test("outlives FLUSHALL, a snapshot and a restart", () => {
    const shard = new Shard();
    const token = open(shard);
    one(shard, inSession(token, 1), "incr", "hits");
    shard.run(".flush");
    const other = new Shard(shard.records.snapshot(), shard.machine.encodeMeta());
    expect(one(other, inSession(token, 1), "incr", "hits")).toBe(1);
    expect(other.run("exists", "hits")).toBe(0);
    checkRecords(other);
  });

  test("stays open however many others there are", () => {
    const shard = crowded({ sessions: 1_000_000 });
    const [first] = [open(shard), open(shard)];
    expect(one(shard, inSession(first, 1), "incr", "hits")).toBe(1);
  });

  test("in a log of version 5, many of them make room for one another, oldest first", () => {
    const shard = new Shard();
    shard.clusterVersion = 5;
    const [first, second, third] = [open(shard), open(shard), open(shard)];
    for (let i = 3; i < 10_000; i++) open(shard);
    one(shard, inSession(first, 1), "incr", "hits");
    shard.time += 120_000;
    // Used, so that the second one is now the oldest.
    one(shard, inSession(first, 2), "incr", "hits");
    open(shard);
    expect(one(shard, inSession(first, 3), "incr", "hits")).toBe(3);
    expect(one(shard, inSession(second, 1), "incr", "hits")).toBe("session-expired");
    expect(one(shard, inSession(third, 1), "incr", "hits")).toBe(4);
    checkRecords(shard);
  });
});

describe("an idempotency key", () => {
  test("does a request once while it lives, and again after that", () => {
    const shard = new Shard();
    expect(one(shard, byKey("a"), "incr", "hits")).toBe(1);
    expect(one(shard, byKey("a"), "incr", "hits")).toBe(1);
    expect(one(shard, byKey("b"), "incr", "hits")).toBe(2);
    expect(shard.expiries).toContain(shard.time + 60_000);
    shard.time += 60_000;
    expect(one(shard, byKey("a"), "incr", "hits")).toBe(3);
    checkRecords(shard);
    shard.time += 60_000;
    expect(shard.run(".expire")).toBe(-1);
    expect(Object.keys(shard.records.dump()).filter((id) => /^[dj]/.test(id))).toEqual([]);
    checkRecords(shard);
  });

  test("is taken however many there are, except in a log of version 5", () => {
    const shard = crowded({ idempotencyKeys: 100_000 });
    shard.clusterVersion = 5;
    expect(one(shard, byKey("a"), "incr", "hits")).toBe("overloaded");
    shard.clusterVersion = 6;
    expect(["a", "b", "a"].map((key) => one(shard, byKey(key), "incr", "hits"))).toEqual([1, 2, 1]);
  });

  test("of another request is refused", () => {
    const shard = new Shard();
    one(shard, byKey("a"), "incrby", "hits", 1);
    expect(one(shard, byKey("a"), "incrby", "hits", 2)).toBe("idempotency-mismatch");
    expect(one(shard, byKey("a"), "incrby", "hit", "s1")).toBe("idempotency-mismatch");
    expect(shard.run("get", "hits")).toBe("1");
  });

  test("a new leader learns when the next one expires", () => {
    const shard = new Shard();
    expect(shard.run(".next-expiry")).toBe(-1);
    one(shard, byKey("a", 5000), "incr", "hits");
    expect(shard.run(".next-expiry")).toBe(shard.time + 5000);
  });
});

test("with arbitrary retries, each increment counts once, and replicas agree", async () => {
  const step = fc.record({
    session: fc.nat({ max: 2 }),
    sequence: fc.integer({ min: 1, max: 12 }),
    acknowledged: fc.integer({ min: 1, max: 12 }),
    minutes: fc.constantFrom(0, 0, 0, 1, 20),
    expire: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const shard = new Shard();
      const tokens = [open(shard), open(shard), open(shard)];
      const done = new Set<string>();
      for (const { session, sequence, acknowledged, minutes, expire } of steps) {
        shard.time += minutes * 60_000;
        if (expire) shard.run(".expire");
        const reply = one(shard, inSession(tokens[session]!, sequence, acknowledged), "incr", "hits");
        if (typeof reply === "number" && reply > done.size) done.add(`${session}/${sequence}`);
        expect(Number(shard.run("get", "hits") ?? 0)).toBe(done.size);
        checkRecords(shard);
      }
      const replica = new Shard();
      for (const payload of shard.log) replica.apply(payload);
      expect(replica.records.dump()).toEqual(shard.records.dump());
      expect(replica.machine.encodeMeta()).toEqual(shard.machine.encodeMeta());
    }),
    tries(),
  );
});

test("an invalid envelope is refused with the reason", () => {
  expect(envelopeProblem(inSession(1, 1))).toBeNull();
  expect(envelopeProblem(inSession(0, 1))).toMatch(/from 1 on/);
  expect(envelopeProblem(inSession(1, 1.5))).toMatch(/whole/);
  expect(envelopeProblem(inSession(1, 1, 2))).toMatch(/acknowledged already/);
  expect(envelopeProblem(byKey(""))).toMatch(/1 to 256 bytes/);
  expect(envelopeProblem(byKey("k".repeat(257)))).toMatch(/has 257/);
  expect(envelopeProblem(byKey("k", 0))).toMatch(/lives for/);
});
