import { describe, expect, test } from "vitest";
import { extent } from "../../test/extent.ts";
import { SINCE } from "../core/versions.ts";
import { COMMANDS, commandsForAny, Dice, type Words } from "./damage.testkit.ts";
import { call, MapRecords, type Plain, plain, Shard } from "./data.testkit.ts";
import { MissingRecord } from "./engine/keys/damage.ts";
import { elementSpace, keySpaceOf } from "./engine/records/header.ts";
import { checkRecords } from "./engine/records.testkit.ts";
import { evaluate, failure } from "./scripts/scripts.testkit.ts";

const KEYS = keySpaceOf(0);
const isRefused = (reply: Plain | undefined): boolean =>
  JSON.stringify(reply).startsWith('{"error":"DAMAGED');
const write = (shard: Shard, [name, ...words]: Words): Plain => plain(shard.write(call(name, ...words))[0]!);

/** Gives one record of the key its earlier value, or removes it. */
function damage({ records }: Shard, earlier: MapRecords, key: string, dice: Dice): void {
  const header = records.get(KEYS, key);
  if (header === undefined) return;
  const space = elementSpace(header);
  const idsIn = ({ spaces }: MapRecords): string[] => [...(spaces.get(space)?.keys() ?? [])];
  const changed = [...new Set([...idsIn(records), ...idsIn(earlier)])].filter(
    (id) => records.get(space, id) !== earlier.get(space, id),
  );
  const oldHeader = earlier.get(KEYS, key);
  const way = dice.below(8);
  if (way === 0 && oldHeader !== undefined && elementSpace(oldHeader) === space)
    return records.put(KEYS, key, oldHeader);
  // Each kind of record is as likely as any other, however many there are of it.
  const ids = way < 3 || changed.length === 0 ? idsIn(records) : changed;
  const kindOf = (id: string): string =>
    id.replace(/[^A-Za-z\xff]/g, "").slice(0, 33) + Number(id.endsWith("\0\0"));
  if (ids.length === 0) return;
  const kind = dice.pick([...new Set(ids.map(kindOf))]);
  const id = dice.pick(ids.filter((each) => kindOf(each) === kind));
  const value = ids === changed ? earlier.get(space, id) : undefined;
  if (value === undefined) records.delete(space, id);
  else records.put(space, id, value);
}

function expire(shard: Shard, dice: Dice): void {
  shard.time += dice.below(300);
  expect(write(shard, [".expire"])).toBeTypeOf("number");
}

/** Shares the values, which no command changes in place. */
function copyOf({ spaces }: MapRecords): MapRecords {
  const copy = new MapRecords();
  for (const [space, records] of spaces) copy.spaces.set(space, new Map(records));
  return copy;
}

function isSame({ spaces }: MapRecords, other: MapRecords): boolean {
  const hasSame = ([space, records]: [string, Map<string, Uint8Array>]): boolean =>
    records.size === other.spaces.get(space)?.size &&
    [...records].every(([id, value]) => other.get(space, id) === value);
  return spaces.size === other.spaces.size && [...spaces].every(hasSame);
}

/** Runs random commands on a damaged key, and then deletes it. Returns how many were refused. */
function use(shard: Shard, type: string, dice: Dice): number {
  let refusals = 0;
  for (let step = 0; step < 20; step++) {
    expire(shard, dice);
    const words = dice.pick(
      dice.below(10) === 0 ? commandsForAny("k", "other") : COMMANDS[type]!("k", "other", dice),
    );
    const [name, ...args] = words;
    const before = copyOf(shard.records);
    const way = dice.pick(["alone", "alone", "alone", "transaction", "outside the log"]);
    const reply =
      way === "alone"
        ? write(shard, words)
        : way === "transaction"
          ? [shard.transaction([call(name, ...args), call("exists", "k")])].flat()[0]
          : shard.run(name, ...args);
    dice.hear(reply);
    if (!isRefused(reply)) continue;
    refusals++;
    expect(isSame(shard.records, before), `${name} has changed nothing`).toBe(true);
    if (way !== "outside the log") expect(shard.machine.refusals).toHaveLength(1);
  }

  expect(write(shard, [".advance", 0, shard.time, 60_000, "types"])).toBe(60_000);
  shard.time += 60_000;
  expire(shard, dice);
  shard.time -= 30_000;
  expect(write(shard, [".rewind"])).toBeTypeOf("number");
  // A ledger is dropped by its root, and a directory stays while it has leases.
  shard.time += 1_000_000;
  if (type !== "ledger") expect(write(shard, ["del", "k"])).toBeTypeOf("number");
  return refusals;
}

/** Builds a collection, and damages copies of it in several ways. */
function play(type: string, seed: number): number {
  const dice = new Dice(seed);
  const intact = new Shard();
  const build = (steps: number): void => {
    for (let step = 0; step < steps; step++) {
      expire(intact, dice);
      dice.hear(write(intact, dice.pick(COMMANDS[type]!("k", "other", dice))));
      expect(intact.machine.refusals).toEqual([]);
    }
  };
  build(40);
  const earlier = copyOf(intact.records);
  build(1 + dice.below(15));
  let refusals = 0;
  for (let round = 0; round < 6; round++) {
    const shard = new Shard(copyOf(intact.records), intact.machine.encodeMeta());
    shard.time = intact.time;
    for (let count = dice.below(3); count >= 0; count--) damage(shard, earlier, "k", dice);
    refusals += use(shard, type, dice);
  }
  return refusals;
}

/** Seeds that take a count below zero, or beyond the end of a tree. */
const PAST_FAILURES: Readonly<Record<string, readonly number[]>> = {
  hash: [236],
  queue: [30, 165],
  lock: [153],
};

test.each(Object.keys(COMMANDS))(
  "damage to a %s throws nowhere, and what is refused changes nothing",
  (type) => {
    const seeds = Array.from({ length: extent({ gate: 6, soak: 200 }) }, (_, i) => i + 1);
    let refusals = 0;
    for (const seed of [...seeds, ...(PAST_FAILURES[type] ?? [])]) {
      try {
        refusals += play(type, seed);
      } catch (cause) {
        throw new Error(`seed ${seed}`, { cause });
      }
    }
    // A ledger calls its damage `tampered`, and no write reads its records.
    expect(refusals > 0).toBe(type !== "ledger");
  },
);

describe("a list whose last page is an older one", () => {
  function harmed(): Shard {
    const shard = new Shard();
    shard.run("rpush", "k", ...Array.from({ length: 600 }, (_, i) => i));
    const earlier = copyOf(shard.records);
    shard.run("rpush", "k", "x", "y");
    const space = elementSpace(shard.records.get(KEYS, "k")!);
    for (const [id, page] of earlier.spaces.get(space)!)
      if (!id.endsWith("\0".repeat(6))) shard.records.put(space, id, page);
    return shard;
  }

  test("stops an entry of an older cluster version, as it does on older nodes", () => {
    const shard = harmed();
    shard.clusterVersion = SINCE.refusedDamage - 1;
    expect(() => shard.run("rpush", "k", "z")).toThrow(MissingRecord);
  });

  test("ends a pipeline's command alone, and keeps what came before it", () => {
    const shard = harmed();
    const replies = shard.run(
      ".pop-pipeline",
      "k",
      "lpush",
      1,
      "a",
      "rpush",
      1,
      "b",
      "lpush",
      1,
      "c",
    ) as Plain[];
    expect(replies.map((reply) => isRefused(reply) || reply)).toEqual([603, true, 604]);
    expect(shard.run("lrange", "k", 0, 2)).toEqual(["c", "a", "0"]);
    checkRecords(shard);
  });

  test("is not popped for a waiter, who learns of the damage itself", () => {
    const shard = harmed();
    const wait = (): Plain => shard.run(".wish-turn", "node:1", "brpop", "w", 0);
    wait();
    expect(shard.run("rename", "k", "w")).toEqual({ status: "OK" });
    expect([shard.machine.refusals.length, shard.run("llen", "w"), isRefused(wait())]).toEqual([
      1,
      602,
      true,
    ]);
  });

  test("does not call a script undone that has written before", () => {
    const push = "return redis.call('rpush', 'k', 'z')";
    const shard = harmed();
    expect(evaluate(shard, push)).toEqual(failure(/^DAMAGED .* It was not done/));
    expect(evaluate(shard, `redis.call('set', 'seen', 1) ${push}`)).toEqual(
      failure(/^DAMAGED .* disagree\. The script's earlier writes remain\. Run /),
    );
    expect(shard.run("get", "seen")).toBe("1");
  });

  test("is an error that a script can catch", () => {
    const shard = harmed();
    const script = "redis.call('set', 'seen', redis.pcall('rpush', 'k', 'z').err)";
    evaluate(shard, script);
    expect(shard.machine.refusals).toHaveLength(1);
    expect(shard.run("get", "seen")).toMatch(/^DAMAGED/);
  });
});
