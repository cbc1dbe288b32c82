import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { call, MapRecords, Shard } from "../../data.testkit.ts";
import { encodeShardState, ShardState } from "../state/shard-state.ts";
import { TrialRecords } from "../transactions/trial-records.ts";
import { atOnce } from "../work.ts";
import { SeededRandom } from "../state/random.ts";
import { chooseFromSample, MAX_RANKED_KEYS } from "./sampling.ts";

const NAMES = Array.from({ length: 2000 }, (_, i) => `user:${1000 + i}`);

function largeShard(): Shard {
  const shard = new Shard();
  shard.run("sadd", "set", ...NAMES);
  shard.run("hset", "hash", ...NAMES.flatMap((name) => [name, `of ${name}`]));
  return shard;
}

/** Each quarter of the names in byte order has about a quarter of the draws. */
function expectEven(drawn: readonly unknown[]): void {
  for (let quarter = 0; quarter < 4; quarter++) {
    const names = new Set<unknown>(NAMES.slice(500 * quarter, 500 * (quarter + 1)));
    expect(drawn.filter((name) => names.has(name)).length / drawn.length).toBeGreaterThan(0.13);
  }
}

test.each(["srandmember set", "spop set", "hrandfield hash", ".randomkey"])(
  "%s samples evenly from all elements",
  (line) => {
    const [name, ...args] = line.split(" ");
    const shard = largeShard();
    if (args.length === 0) shard.run("mset", ...NAMES.flatMap((key) => [key, 1]));
    expectEven(Array.from({ length: 100 }, () => shard.run(name!, ...args)));
  },
);

test("draws of several come in random order, with their values, and without expired fields", () => {
  const shard = largeShard();
  expectEven((shard.run("srandmember", "set", 400) as string[]).slice(0, 100));
  expectEven((shard.run("spop", "set", 400) as { set: string[] }).set.slice(0, 100));
  expect(shard.run("scard", "set")).toBe(1600);
  const due = NAMES.filter((_, at) => at % 4 === 0);
  shard.run("hpexpire", "hash", 1, "fields", due.length, ...due);
  shard.time++;
  shard.run("del", "nothing");
  for (const count of [200, -200]) {
    const pairs = shard.run("hrandfield", "hash", count, "withvalues") as [string, string][];
    expect(pairs.filter(([name, value]) => !due.includes(name) && value === `of ${name}`)).toHaveLength(200);
    expectEven(pairs.map(([name]) => name));
  }
});

test("a hash that is too large to be loaded whole gives as many fields as were loaded", () => {
  const shard = new Shard();
  shard.runUnpacked("hset", "hash", "a", 1, "b", 2, "c", 3);
  const load = shard.records.load.bind(shard.records);
  shard.records.load = (request) => load({ ...request, limit: 2 });
  expect(shard.run("hrandfield", "hash")).toMatch(/^[ab]$/);
  expect(shard.run("hrandfield", "hash", 2)).toHaveLength(2);
  expect(shard.run("hrandfield", "hash", 3)).toHaveProperty("error");
});

test("RANDOMKEY does not have the keys of a very large shard counted", () => {
  const asksForRanks = (keys: number): boolean => {
    const meta = encodeShardState(Object.assign(new ShardState(), { keys }));
    const step = new Shard(new MapRecords(), meta).machine.read(call(".randomkey"));
    return step.type === "load" && step.requests.some(({ ranks }) => ranks !== undefined);
  };
  expect([MAX_RANKED_KEYS, MAX_RANKED_KEYS + 1].map(asksForRanks)).toEqual([true, false]);
});

test("choices from a sample repeat as often as choices among all", () => {
  const random = new SeededRandom();
  random.reseed(1, 0);
  const sample = NAMES.slice(0, 1000);
  const distinct = new Set(atOnce(chooseFromSample(sample, 2000, 1000, () => random.next()))).size;
  expect(Math.abs(distinct - 2000 * (1 - Math.exp(-0.5)))).toBeLessThan(40);
});

test("SPOP in a version 4 log entry still pops from the old sampling window", () => {
  const shard = largeShard();
  shard.clusterVersion = 4;
  const popped = shard.run("spop", "set", 100) as { set: string[] };
  expect(popped.set.filter((name) => NAMES.indexOf(name) >= 1000)).toEqual([]);
});

test("an overlay answers ranks as the store does after its changes", async () => {
  const id = fc.nat(80).map(String);
  const ranks = fc.uniqueArray(fc.nat(70), { maxLength: 3 }).map((all) => all.sort((a, b) => a - b));
  const changes = fc.array(fc.tuple(id, fc.boolean()), { maxLength: 8 });
  const property = fc.property(
    fc.array(id, { maxLength: 120, size: "max" }),
    changes,
    ranks,
    (stored, changed, wanted) => {
      const records = new MapRecords();
      for (const each of stored) records.put("e", each, new Uint8Array(0));
      const trial = new TrialRecords(records);
      for (const [each, exists] of changed) trial.put("e", each, exists ? new Uint8Array(0) : null);
      const request = { space: "e", from: "", limit: wanted.length, ranks: wanted };
      const merged = trial.merge(request, records.load(trial.widen(request)));
      expect([...trial.writeTo(records)]).toEqual([]);
      expect(merged).toEqual(records.load(request));
    },
  );
  await fc.assert(property, { ...tries(1000), seed: 1 });
});
