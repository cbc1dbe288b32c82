/** Readers that wait for streams, in virtual time. */
import { expect, test } from "vitest";
import { MapReply, type Reply } from "../../core/reply.ts";
import { entriesOf } from "../../api/types/stream/replies.ts";
import { plain, Story } from "../../sim/stories.testkit.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import { block, followers } from "./blocked-calls.testkit.ts";

/** Asks again and again, and collects ids and errors. `LAST` stands for the last id that it saw. */
function reader(story: Story, host: string, text: string): string[] {
  const seen: string[] = [];
  const ask = (): void => {
    const [name, ...args] = text.replace("LAST", seen.at(-1) ?? "$").split(" ");
    story.host(host).node!.block(commandCall(name!, ...args), {}, (reply) => {
      if (!(reply instanceof MapReply)) return void seen.push(JSON.stringify(plain(reply)));
      seen.push(...entriesOf(reply.pairs[0]![1]).map(({ id }) => id));
      return ask();
    });
  };
  ask();
  return seen;
}

test.each([0, 3, 6, 10, 15, 25])(
  "readers miss nothing when the leader dies %i ms after an entry",
  (delay) => {
    const story = new Story({ defaultShards: 2 });
    const shardOf = (key: string) => story.host("n1").node!.groupOfKey(Buffer.from(key), 0);
    const far = [..."abcdefgh"].find((key) => shardOf(key) !== shardOf("l"))!;
    story.do("n1", "xadd l 1-0 too old");
    for (const key of ["l", far]) story.do("n1", `xgroup create ${key} g $ mkstream`);
    const [one, other] = followers(story) as [string, string];
    const alone = reader(story, one, "xread block 0 streams l LAST");
    const across = reader(story, other, `xread block 0 streams ${far} l $ LAST`);
    const ann = reader(story, one, "xreadgroup group g ann count 1 block 0 streams l >");
    const bob = reader(story, other, `xreadgroup group g bob count 1 block 0 streams ${far} l > >`);
    story.pass(1000);
    for (let i = 0; i < 3; i++) story.ask(one, "xadd l 1-* in doubt");
    story.pass(delay);
    story.leaderOf("l").crash();
    story.pass(10_000);
    for (let i = 0; i < 4; i++) story.do(other, "xadd l 1-* for sure");
    story.pass(2000);
    const ids = (story.do(one, "xrange l 1-1 +") as string[][]).map(([id]) => id);
    expect(ids.length).toBeGreaterThanOrEqual(4);
    expect([alone, across, [...ann, ...bob].sort()]).toEqual([ids, ids, ids]);
  },
);

test("a consumer is told when its group or its stream goes; other readers stay, and do not hold up each other", () => {
  const story = new Story();
  for (const group of "gh") story.do("n1", `xgroup create l ${group} $ mkstream`);
  const [g, h] = [..."gh"].map((group) =>
    block(story, "n2", `xreadgroup group ${group} ann block 0 streams l >`),
  );
  const [ahead, alone] = [..."9$"].map((id) => block(story, "n2", `xread block 0 streams l ${id}`));
  story.do("n1", "xgroup destroy l h");
  expect(h!.answer(200)).toMatch(/^NOGROUP No such key 'l' or consumer group 'h'/);
  story.do("n1", "set l text");
  expect(g!.answer(200)).toMatch(/^WRONGTYPE/);
  story.do("n1", "del l");
  story.do("n1", "xadd l 1 f v");
  expect(plain((alone!.answer(200) as MapReply).pairs as Reply)).toEqual([["l", [["1-0", ["f", "v"]]]]]);
  expect(ahead!.answers).toEqual([]);
});

test.each([
  ["del l", /^NOGROUP No such key 'l' or consumer group 'g'/],
  ["xgroup destroy l g", /^NOGROUP No such key 'l' or consumer group 'g'/],
  ["set l text", /^WRONGTYPE/],
])("%s gives a blocked consumer the error of Redis 8", (command, error) => {
  const story = new Story({ nodes: 1, defaultShards: 1 });
  story.do("n1", "xgroup create l g $ mkstream");
  const consumer = block(story, "n1", "xreadgroup group g ann block 0 streams l >");
  story.do("n1", command);
  expect(consumer.answer(200)).toMatch(error);
});
