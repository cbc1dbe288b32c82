import { expect, test } from "vitest";
import { type Spec, specSchema } from "../repository/manifest.ts";
import { ViewStory } from "../../../node/views/views.testkit.ts";
import { Restores } from "./restores.ts";

test.each([
  ["a keyspace that is older than the option", {}, 1],
  ["the default", { minInSync: "majority" }, 2],
  ["a number", { minInSync: 3 }, 3],
  ["a number that this cluster is too small for", { replicas: 5, minInSync: 4 }, 3],
] as const)("a restore keeps the minimum of replicas: %s", async (_name, saved, minimum) => {
  const story = new ViewStory({ replication: "chain" }, 3);
  const node = story.witness.node!;
  const named = (name: string) => node.keyspaces().find((keyspace) => keyspace.name === name)!;
  const { minInSync: _default, ...chain } = specSchema.parse(named("c"));
  const spec: Spec = specSchema.parse({ ...chain, ...saved, name: "restored" });

  const restore = { isOver: false };
  const creating = new Restores(node).create(spec).finally(() => (restore.isOver = true));
  while (!restore.isOver) await Promise.resolve(story.pass(10));
  await creating;
  expect(named("restored").shardList[0]!.inSync).toMatchObject({ minimum });
});
