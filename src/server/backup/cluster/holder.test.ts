import { expect, test } from "vitest";
import { passing } from "../../../client/cluster.testkit.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { type Call, Holder } from "./holder.ts";
import { AT_SNAPSHOT } from "./journal.ts";

test("backed-up changes contain no stored replies, in metadata or in records", async () => {
  const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION });
  story.pass(1000);
  const leader = story.leaderOf("k");
  const [first, second] = story.othersThan(leader).map(({ name }) => name) as [string, string];
  story.do(first, `mset short secret keyed secret long ${"secret".repeat(1000)}`);
  const holder = new Holder(leader.node!);
  const { group } = holder.node.shards().find(({ keyspace }) => keyspace === "default")!;
  const cut = { cut: "cut", group, serial: 1 };
  const call = async (what: Call): Promise<string> =>
    binaryString(await passing(story.cluster, holder.call(null, what)));
  await call({ ...cut, type: "follow" });
  story.do(first, "getset keyed public", {
    envelope: { kind: "idempotency", key: binaryBytes("a"), lifetime: 60_000 },
  });
  story.do(first, "getdel short");
  story.do(second, "getdel long");
  expect(await call({ ...cut, type: "continue", after: AT_SNAPSHOT, isShared: false })).toContain("secret");

  const chunks: string[] = [];
  const content = { type: "changes", withMeta: true, stretch: [AT_SNAPSHOT, Infinity] } as const;
  while (chunks.at(-1) !== "")
    chunks.push(await call({ ...cut, type: "read", content, index: chunks.length }));
  holder.close();
  expect(chunks.join("")).toContain("public");
  expect(chunks.join("")).not.toContain("secret");
});
