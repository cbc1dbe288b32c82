import { expect, test } from "vitest";
import { coversChannel } from "../../data/commands/channel-grants.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { PEER_VERSION } from "../../core/world.ts";

test.each([
  ["a", "ab", false],
  ["a:*", "a:", true],
  ["a*a", "a", false],
  ["*:a:*:z", "total:a:b:z", true],
  ["*:a:*:z", "total:a:z", false],
  ["*shard", "b\0\xffshard", false],
  ["*", "kvorum:keyspace:b:presence", false],
  ["*", "__keyevent@0__:del", false],
  ["*", "+switch-master", false],
])("a grant to publish to %j covers %j: %s", (pattern, channel, covers) => {
  expect(coversChannel([pattern], "publish", channel)).toBe(covers);
});

test("a new leader has applied scripts with the grants that their caller had", () => {
  const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
  const script = "redis.call('publish',ARGV[1],'m');return(redis.call('incr',KEYS[1]))";
  const leader = story.leaderOf("k");
  const { name } = story.othersThan(leader)[0]!;
  const publish = (channel: string): unknown =>
    story.do(name, `eval ${script} 1 k ${channel}`, { mayPublish: false, publishesTo: ["a:*"] });
  expect(publish("a:1")).toBe(1);
  expect(JSON.stringify(publish("b:1"))).toContain("can't publish");
  story.isolate(leader);
  story.pass(10_000);
  expect(publish("a:2")).toBe(2);
});
