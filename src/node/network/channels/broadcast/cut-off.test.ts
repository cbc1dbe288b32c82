/** Publishers and subscribers at a node that is lost or cut off. */
import { describe, expect, test } from "vitest";
import { Failure } from "../../../../core/reply.ts";
import { Story } from "../../../../sim/stories.testkit.ts";
import { partitions } from "../../../../sim/world/network-faults.ts";
import { bytes, Recorder } from "../channels.testkit.ts";
import type { Guarantee } from "../guarantees.ts";

function listening(guarantee: Guarantee, nodes = 3) {
  const story = new Story({ nodes, peerVersion: 12, defaultShards: 1 });
  const recorder = new Recorder(story, guarantee);
  for (const { name } of story.cluster.hosts) recorder.listen(name);
  story.pass(1000);
  const publish = (host: string, within: number): unknown => {
    let told: unknown;
    story.host(host).node!.channels.publish(bytes(`${guarantee}:news`), bytes("last"), (outcome) => {
      told = outcome instanceof Failure ? outcome.code : "published";
    });
    story.until("the answer", () => told !== undefined, within);
    return told;
  };
  return { story, recorder, publish };
}

describe.each(["fifo", "causal", "total"] as const)("%s", (guarantee) => {
  test("a message is answered after a round trip, and then outlives its node", () => {
    const { story, recorder, publish } = listening(guarantee);
    expect(publish("n1", 5)).toBe("published");
    story.cluster.network.block(partitions.halves(["n1"], ["n3"]));
    expect(publish("n1", 5)).toBe("published");
    story.isolate(story.host("n1"));
    story.host("n1").crash();
    story.until("the deliveries", () => ["n2", "n3"].every((name) => recorder.heard(name).length === 2));
  });

  test.each([0, 2, 3])("a minority from node %i on delivers nothing that the others lack", (from) => {
    const { story, recorder } = listening(guarantee, 5);
    const majority = story.cluster.hosts.map(({ name }) => name);
    const minority = majority.splice(from, 2);
    story.cluster.network.block(partitions.halves(minority, majority));
    for (const name of [...minority, majority[0]!]) recorder.publish(name);
    story.until("the deliveries", () => majority.every((name) => recorder.heard(name).includes("m3")));
    expect(minority.flatMap((name) => recorder.heard(name))).toEqual([]);
  });

  test("publishing fails on the minority side, definitely once the cut is noticed", () => {
    const { story, publish } = listening(guarantee, 5);
    story.cluster.network.block(partitions.halves(["n1", "n2"], ["n3", "n4", "n5"]));
    expect([publish("n3", 500), publish("n1", 6000), publish("n1", 1)]).toEqual([
      "published",
      "timeout",
      "unreachable",
    ]);
  });
});

test("only an isolated node interrupts its subscribers, once", () => {
  const { story, publish } = listening("plain");
  const dismissed: string[] = [];
  for (const { name, node } of story.cluster.hosts)
    node!.channels.subscribe(bytes("news"), { onMessage() {}, onInterrupted: () => dismissed.push(name) });
  story.isolate(story.host("n1"));
  story.pass(9000);
  expect(dismissed).toEqual(["n1"]);
  story.pass(15_000);
  expect(dismissed).toEqual(["n1"]);
  expect(publish("n1", 1)).toBe("published");
});

test("a script succeeds only once a majority has its reliable messages", () => {
  const { story, recorder } = listening("fifo");
  story.createKeyspace({ name: "one", shards: 1, replicas: 1 });
  const script = "eval redis.call('publish','fifo:news','last')return(redis.call('incr',KEYS[1])) 1 one:n";
  expect(story.do("n1", script)).toBe(1);
  const host = story.leaderOf("one:n");
  story.isolate(host);
  expect(story.do(host.name, script)).toMatch(/^UNKNOWN .*The script has run/);
  expect([story.do(host.name, "get one:n"), recorder.heard(story.othersThan(host)[0]!.name).length]).toEqual([
    "2",
    1,
  ]);
});
