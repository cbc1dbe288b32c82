/** Writes to merging keyspaces that are too large for one log entry. */
import { expect, test } from "vitest";
import { soakTest } from "../../../test/soak.testkit.ts";
import { PIECE_ITEMS } from "../../data/merging/index.ts";
import { plain } from "../stories.testkit.ts";
import { commandCall } from "../operations/workload.ts";
import { MergingCluster } from "./merging.testkit.ts";

const SIZE = PIECE_ITEMS + 10;

const words = (count: number, word: (at: number) => string = String): string =>
  Array.from({ length: count }, (_, at) => word(at)).join(" ");

function flush(story: MergingCluster): unknown {
  const host = story.host("n1");
  let answer: unknown;
  host.node!.executeOn(
    story.replica(host)!.group,
    commandCall(".flush"),
    {},
    (reply) => (answer = plain(reply)),
  );
  story.until("the flush", () => answer !== undefined);
  return answer;
}

test("a large write lets writes to other keys pass, and those to its own key keep their order", () => {
  const story = new MergingCluster({ replication: "gossip" }, { nodes: 1 });
  const lines = [`sadd m:s ${words(SIZE)}`, "set m:s v ex 0", "del m:s m:none", "sadd m:s 7", "incr m:other"];
  const asked = lines.map((line) => story.ask("n1", line));
  story.until("the other key", () => asked.at(-1)!.done);
  expect(asked[0]!.done).toBe(false);
  expect(story.answers(asked)).toEqual([SIZE, expect.stringContaining("invalid expire time"), 1, 1, 1]);
  story.expect("n1", "smembers m:s", ["7"]);
  expect(story.do("n1", `zadd m:z ${words(SIZE, (at) => `1 ${at}`)} x y`)).toContain("not a valid float");
  expect([story.do("n1", "exists m:z"), flush(story), story.do("n1", "exists m:s")]).toEqual([0, "OK", 0]);
});

soakTest("large collections of every type are replaced, deleted and flushed at all replicas", () => {
  for (const conflicts of ["latest", "timestamps"] as const) {
    const story = new MergingCluster({ replication: "quorum", conflicts }, {});
    const pairs = words(SIZE, (at) => `${at} ${at}`);
    const fill = (): void => {
      for (const line of [`sadd m:s ${pairs}`, `hset m:h ${pairs}`, `zadd m:z ch ${pairs}`])
        story.expect("n1", line, SIZE);
    };
    fill();
    story.all("n1", "set m:s 1", "mset m:h 2 m:k 3", "setex m:z 100 4");
    story.expectEverywhere({ "mget m:s m:h m:k m:z": ["1", "2", "3", "4"] });
    expect(flush(story)).toBe("OK");
    fill();
    story.expect("n1", "unlink m:s m:h m:s", 2);
    expect(flush(story)).toBe("OK");
    story.expectEverywhere({ "exists m:s m:h m:z": 0 });
  }
});

soakTest("a set that is too large to be read whole is deleted", () => {
  const story = new MergingCluster({ replication: "gossip" }, { nodes: 1 });
  for (let part = 0; part < 11; part++) story.all("n1", `sadd m:s ${words(10_000, (at) => `${part}.${at}`)}`);
  expect([story.do("n1", "del m:s"), story.do("n1", "exists m:s")]).toEqual([1, 0]);
});

soakTest("a forwarded large write outlasts the request timeout while its pieces advance", () => {
  const story = new MergingCluster(
    { replication: "quorum", quorum: { sloppy: false } },
    { nodes: 4, requestTimeout: 5000 },
  );
  const via = story.othersThan(...story.holders())[0]!.name;
  for (const host of story.cluster.hosts) host.disk.setDelay(400);
  const began = story.cluster.scheduler.now();
  expect(story.do(via, `sadd m:s ${words(7 * PIECE_ITEMS)}`)).toBe(7 * PIECE_ITEMS);
  expect(story.cluster.scheduler.now() - began).toBeGreaterThan(5000);
});
