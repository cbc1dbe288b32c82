import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { binaryString } from "../../../core/bytes.ts";
import { call, MapRecords, Shard, type Word } from "../../data.testkit.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { MAX_WAITERS, placeLease } from "../../../api/types/lock/limits.ts";
import { infoOf, type Standing, standingOf } from "../../../api/types/lock/replies.ts";

const queue = (shard: Shard, owner: string, ttl = 5000, ...options: Word[]): Standing =>
  standingOf(shard.write(call(".lock-claim", "l", owner, ttl, "BLOCK", 0, ...options))[0]!);
const acquire = (shard: Shard, owner: string, ttl = 5000, ...options: Word[]): number =>
  shard.run("lock.acquire", "l", owner, ttl, ...options) as number;
const info = (shard: Shard) => infoOf(shard.read(call("lock.info", "l"), shard.time));
const holders = (shard: Shard): string[] => info(shard).holders.map(({ owner }) => binaryString(owner));
const refusal = (text: string) => ({ error: expect.stringContaining(text) });

test("a lock has one holder, whom errors name, and a refusal changes nothing", () => {
  const shard = new Shard();
  const token = acquire(shard, "ann\r\n");
  expect(acquire(shard, "ann\r\n")).toBe(token);
  const before = shard.records.dump();
  const by = `held by "ann\\x0d\\x0a" (token ${token}).`;
  expect(acquire(shard, "bob", 5000, "block", 0)).toEqual({ error: `LOCKED The lock is ${by}` });
  expect(shard.run("lock.renew", "l", 99, 5000)).toEqual(refusal(by));
  expect(shard.run("lock.check", "l", 99)).toEqual(refusal("FENCED"));
  expect(shard.run("lock.release", "l", 99)).toBe(0);
  expect(acquire(shard, "ann\r\n", 5000, "shared")).toEqual(refusal("another mode"));
  expect(shard.records.dump()).toEqual(before);
  expect(shard.run("lock.check", "l", token)).toEqual({ status: "OK" });
  expect(shard.run("lock.release", "l", token)).toBe(1);
  expect(shard.records.dump()).toEqual({});
});

test.each([["del", "l"], [".flush"], ["pexpire", "l", "0"]])("tokens grow after %s", (name, ...args) => {
  const shard = new Shard();
  const token = acquire(shard, "ann");
  shard.run(name, ...args);
  expect(acquire(shard, "ann")).toBeGreaterThan(token);
  expect(shard.run("lock.check", "l", token)).toEqual(refusal("FENCED"));
  checkRecords(shard);
});

test("readers share, and none overtakes a waiting writer", () => {
  const shard = new Shard();
  const readers = ["r1", "r2"].map((owner) => acquire(shard, owner, 5000, "SHARED"));
  const writer = queue(shard, "w");
  expect(shard.run("lock.check", "l", writer.token)).toEqual(refusal("and 1 more"));
  expect(acquire(shard, "r3", 5000, "SHARED")).toEqual(refusal("LOCKED"));
  for (const owner of ["r3", "r4"]) queue(shard, owner, 5000, "SHARED");
  for (const token of readers) shard.run("lock.release", "l", token);
  expect(holders(shard)).toEqual(["w"]);
  shard.run("lock.release", "l", writer.token);
  expect(holders(shard)).toEqual(["r3", "r4"]);
});

test("watchers hear of holders, values and shortened leases, not of renewals and waiters", () => {
  const shard = new Shard();
  const heard = (): number => shard.machine.history.after(0, "", 1 << 20).events.length;
  const token = acquire(shard, "ann", 5000, "VALUE", "a");
  const { state } = info(shard);
  shard.time += 10;
  shard.run("lock.renew", "l", token, 5000, "VALUE", "a");
  queue(shard, "bob");
  shard.run(".lock-leave", "l", "bob");
  expect([heard(), info(shard).state]).toEqual([1, state]);
  shard.run("lock.renew", "l", token, 5000, "VALUE", "b");
  shard.run("lock.renew", "l", token, 100);
  expect(heard()).toBe(3);
  expect(info(shard).state).not.toEqual(state);
});

test("dead waiters do not pile up behind a living one, and an abandoned lock leaves nothing", () => {
  const shard = new Shard();
  acquire(shard, "leader", 3_600_000);
  for (let i = 0; i < 500; i++) {
    shard.time += 1000;
    queue(shard, "standby");
    queue(shard, `crashed ${i}`);
  }
  expect(info(shard).waiting).toBeLessThan(10);
  shard.time += 3_600_000;
  shard.run(".expire");
  expect(shard.records.dump()).toEqual({});
});

test("a hand-over reads a few records however many wait, and the line has a bound", () => {
  let reads = 0;
  class Counted extends MapRecords {
    override get(space: string, id: string): Uint8Array | undefined {
      reads++;
      return super.get(space, id);
    }
  }
  const shard = new Shard(new Counted());
  const token = acquire(shard, "ann");
  shard.write(...Array.from({ length: MAX_WAITERS }, (_, i) => call(".lock-claim", "l", i, 500, "BLOCK", 0)));
  expect(shard.run(".lock-claim", "l", "late", 500, "BLOCK", 0)).toEqual(refusal("At most 10000"));
  reads = 0;
  shard.run("lock.release", "l", token);
  expect(reads).toBeLessThan(10);
  expect(holders(shard)).toEqual(["0"]);
});

test("generic key commands handle locks", () => {
  const shard = new Shard();
  acquire(shard, "ann");
  expect(shard.run("type", "l")).toEqual({ status: "lock" });
  expect(shard.run("object", "encoding", "l")).toBe("lock");
  expect(shard.run("pttl", "l")).toBe(5000);
  expect(shard.run(".weight", "l")).toEqual([2, expect.any(Number)]);
  for (const name of ["rename", "renamenx", "copy", "sadd"])
    expect(shard.run(name, "l", "m")).toEqual(refusal("WRONGTYPE"));
  shard.run("set", "l", "text");
  expect(acquire(shard, "ann")).toEqual(refusal("WRONGTYPE"));
  checkRecords(shard);
});

test.each<[Word[], string]>([
  [["o", 30], "in milliseconds, must be a whole number from 100"],
  [["", 500], "1 to 256 bytes"],
  [["o", 500, "PERMITS", 1001], "from 1 to 1000"],
  [["o", 500, "PERMITS", 2, "SHARED"], "syntax"],
  [["o", 500, "BLOCK"], "syntax"],
  [["o", 500, "BLOCK", -1], "from 0 on"],
  [["o", 500, "VALUE", "x".repeat(8193)], "at most 8192 bytes"],
])("malformed arguments are refused: %#", (args, text) => {
  expect(new Shard().run("lock.acquire", "l", ...args)).toEqual(refusal(text));
});

test("the linked records behave like a plain list", async () => {
  const step = fc.record({
    action: fc.constantFrom("queue", "queue", "again", "leave"),
    pick: fc.nat(20),
    permits: fc.constantFrom(1, 2, 2, 1000),
    ttl: fc.constantFrom(500, 3000, 20_000),
    pause: fc.constantFrom(0, 0, 100, 1000),
  });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 60 }), (steps) => {
      const shard = new Shard();
      let line: { owner: string; permits: number; until: number; held: boolean }[] = [];
      const admit = (): void => {
        line = line.filter(({ until }) => until > shard.time);
        for (const [i, claim] of line.entries())
          claim.held =
            i === 0 || (line[i - 1]!.held && claim.permits === line[0]!.permits && i < claim.permits);
      };
      for (const [i, { action, pick, permits, ttl, pause }] of steps.entries()) {
        shard.time += pause;
        admit();
        const isNew = action === "queue" || line.length === 0;
        if (isNew) line.push({ owner: `o${i}`, permits, until: Infinity, held: false });
        const own = line.at(isNew ? -1 : pick % line.length)!;
        if (action === "leave") {
          shard.run(".lock-leave", "l", own.owner);
          own.until = 0;
        } else {
          queue(shard, own.owner, ttl, "PERMITS", own.permits);
          admit();
          own.until = shard.time + (own.held ? ttl : placeLease(ttl));
        }
        admit();
        expect(holders(shard)).toEqual(line.filter(({ held }) => held).map(({ owner }) => owner));
      }
      checkRecords(shard);
    }),
    tries(40, 1000),
  );
});
