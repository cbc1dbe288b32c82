import { expect, test } from "vitest";
import { NullArray, type Reply } from "../../core/reply.ts";
import type { ClusterOptions } from "../../sim/simulated-cluster.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import type { DatabaseWatch } from "../../data/engine/database-call.ts";

const KEY = new TextEncoder().encode("x");
/** In the shard of `x`, and in every class of removed keys. */
const others = Array.from({ length: 400 }, (_, i) => `{x}${i}`);
const setOthers = `mset ${others.map((key) => `${key} v`).join(" ")}`;
const deleteOthers = `del ${others.join(" ")}`;

/** Whether a transaction runs that watches `x`, which is absent, while these commands are done. */
function runs(commands: readonly string[], options: Partial<ClusterOptions> = {}): boolean {
  const story = new Story({ defaultShards: 1, ...options });
  const watched: DatabaseWatch = { key: KEY, database: 0, version: story.do("n1", ".version x") as number };
  const { node } = story.host("n3");
  for (const command of commands) {
    if (command === "flushall")
      for (const { group } of node!.shards())
        node!.executeOn(group, commandCall(".flush"), {}, () => undefined);
    else story.do("n2", command);
  }
  let answer: Reply | undefined;
  node!.transaction([commandCall("set", "{x}done", "1")], [watched], {}, (reply) => (answer = reply));
  story.until("the answer", () => answer !== undefined);
  expect(story.do("n1", "exists {x}done")).toBe(answer instanceof NullArray ? 0 : 1);
  return !(answer instanceof NullArray);
}

test("watching an absent key does not abort a transaction when other keys are deleted", () => {
  expect(runs([setOthers, deleteOthers])).toBe(true);
  expect(runs(["flushall"])).toBe(true);
});

test("a watched key that was created and deleted aborts it, even beyond the history", () => {
  expect(runs(["set x 1", "del x"])).toBe(false);
  expect(runs(["set x 1", "flushall"])).toBe(false);
  expect(runs(["set x 1 px 1", setOthers, deleteOthers])).toBe(false);
  const limits = { watchHistoryChanges: 4 };
  expect(runs(["set x 1", "del x", setOthers, deleteOthers], { limits })).toBe(false);
});
