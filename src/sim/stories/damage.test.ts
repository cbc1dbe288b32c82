import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { DAMAGE_STORIES, type DamageStory, tryDamageStory } from "./damage.testkit.ts";

test.each(Object.keys(DAMAGE_STORIES) as DamageStory[])("%s", (name) => {
  for (const seed of seeds(extent({ gate: 1, soak: 10 }))) expect(tryDamageStory(name, seed)).toEqual([]);
});
