import { expect, test, vi } from "vitest";
import { element, Harm } from "../../node/cluster/repair/harm.testkit.ts";
import type { Restore } from "./restore.ts";
import { Scene } from "./restore.testkit.ts";

test("a restore names the damaged keys, also of several chunks, and brings the others", async () => {
  const source = new Harm(1);
  const elements = Array.from({ length: 6000 }, (_, i) => String(i).padStart(100, "x")).join(" ");
  source.run(`rpush u:list ${elements}`, `rpush u:intact ${elements}`, "sadd u:set a b", "hset u:hash a 1");
  source.remember();
  source.run("lpop u:list", "srem u:set a");
  source.revert("n1", element("a"), element("l\0\0\0\0\0\0"));
  const scene = new Scene();
  await scene.backUp("u", source);
  const afterCheck = vi.fn<(restore: Restore) => void>();
  await scene.restore({ afterCheck });
  expect([...afterCheck.mock.lastCall![0].damagedKeys]).toEqual(["u:list", "u:set"]);
  expect(scene.do("n1", "lpush u:list a")).toMatch(/^DAMAGED/);
  expect(scene.do("n1", "lpush u:intact a")).toBe(6001);
  expect(scene.do("n1", "hget u:hash a")).toBe("1");
});
