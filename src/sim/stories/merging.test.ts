/** What keyspaces that merge make of partitions, absences, lost disks, moves and clocks. */
import { describe, expect, test } from "vitest";
import { MERGING_STORIES, type MergingStory, tryMergingStory } from "./merging.testkit.ts";
import { Story } from "../stories.testkit.ts";
import { extent, seeds } from "../../../test/extent.ts";

describe.each(Object.keys(MERGING_STORIES) as MergingStory[])("%s", (name) => {
  test(`${MERGING_STORIES[name].meaning}`, () => {
    for (const seed of seeds(extent({ gate: 1, soak: 20 }))) expect(tryMergingStory(name, seed)).toEqual([]);
  });
});

test("a fallback node acknowledges its first hinted write without a retry", () => {
  const story = new Story({ nodes: 5, defaultShards: 1 });
  story.admin("n1", {
    type: "keyspace-create",
    spec: { name: "m", shards: 1, replication: "quorum", quorum: { sloppy: true } },
  });
  story.pass(3000);
  const [left, ...lost] = story.cluster.hosts.filter(({ node }) =>
    node!.status().replicas.some(({ keyspace }) => keyspace === "m"),
  );
  for (const host of lost) host.crash("process");
  story.pass(500);
  const write = story.ask(left!.name, "set m:k 1");
  story.pass(100);
  expect(write.answer).toBe("OK");
});
