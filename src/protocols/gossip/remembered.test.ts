import { expect, test } from "vitest";
import { seededChance } from "../merging/chance.ts";
import { Remembered } from "./remembered.ts";

test("the rumors that were heard of last are remembered, however many were forgotten before", () => {
  const chance = seededChance(1);
  const remembered = new Remembered(8);
  let latest: readonly string[] = [];
  for (let step = 0; step < 1000; step++) {
    const id = `r${Math.floor(chance() * 20)}`;
    remembered.add(id);
    latest = [...latest.filter((other) => other !== id), id].slice(-8);
    expect(remembered.size).toBe(latest.length);
    expect(latest.every((other) => remembered.has(other))).toBe(true);
  }
});
