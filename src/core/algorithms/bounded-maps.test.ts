import * as fc from "fast-check";
import { expect, test } from "vitest";
import { LruMap, RecentMap } from "./bounded-maps.ts";

const steps = fc.array(fc.tuple(fc.constantFrom("set", "set", "get", "peek", "delete"), fc.nat(9)), {
  size: "medium",
  maxLength: 200,
});

test("an LruMap holds exactly the entries that were used last, oldest first", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 6 }), steps, (limit, all) => {
      const map = new LruMap<number, true>(limit);
      let latest: number[] = [];
      for (const [step, key] of all) {
        const others = latest.filter((other) => other !== key);
        if (step === "set" || (step === "get" && latest.includes(key)))
          latest = [...others, key].slice(-limit);
        else if (step === "delete") latest = others;
        map[step](key, true);
        expect([...map.keys()]).toEqual(latest);
      }
    }),
    { seed: 1 },
  );
});

test("a RecentMap forgets an entry after two generations without a use", () => {
  const map = new RecentMap<string, number>(3);
  for (const key of ["read", "peeked", "idle"]) map.set(key, 1);
  expect([map.get("read"), map.peek("peeked")]).toEqual([1, 1]);
  map.age();
  expect(["read", "peeked", "idle"].filter((key) => map.has(key))).toEqual(["read"]);
});

test("a RecentMap keeps an unused entry for its lifetime, and drops it after two", () => {
  const map = new RecentMap<string, number>(Infinity, 100);
  const droppedAfter: number[] = [];
  for (let now = 0; now < 1000; now++) {
    map.expire(now);
    map.set(`once ${now}`, now);
    map.set("always", now);
    while (!map.has(`once ${droppedAfter.length}`)) droppedAfter.push(now - droppedAfter.length);
  }
  expect([Math.min(...droppedAfter), Math.max(...droppedAfter)]).toEqual([102, 202]);
  expect(map.has("always")).toBe(true);
});
