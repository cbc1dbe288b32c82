import { expect, test } from "vitest";
import { type OwnReplication, REPLICATIONS } from "../../../core/replication/replications.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { Story } from "../../../sim/stories.testkit.ts";

const NODES = ["n1", "n2", "n3"];
const SECRET = "owner-4711@acme.example";
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const LIMITS = { compactAtBytes: 2 ** 22, logSegmentBytes: 2 ** 18, logRetainBytes: 2 ** 26 };

function withDeletedSecret(replication: OwnReplication = "raft"): Story {
  const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION, limits: LIMITS });
  story.pass(5000);
  story.createKeyspace({ name: "quiet", shards: 1, replication });
  // The worst moment is just after a note.
  story.pass(MINUTE);
  for (const command of ["set quiet:kept yes", `set quiet:k ${SECRET}`, "del quiet:k"]) {
    story.do("n1", command);
    story.pass(3000);
  }
  expect(holders(story)).toEqual(NODES);
  return story;
}

const holders = (story: Story): string[] =>
  NODES.filter((name) => {
    const { disk } = story.host(name);
    return disk.paths().some((path) => Buffer.from(disk.peek(path)).includes(SECRET));
  });

const segments = (story: Story): string[][] =>
  NODES.map((name) => story.host(name).disk.paths()).map((all) =>
    all.filter((path) => path.startsWith("log/")),
  );

/** Sets the wall clocks forward, and then lets the nodes run. */
function skip(story: Story, hours: number, run = 2 * MINUTE): void {
  for (const name of NODES) story.host(name).leapBy(story.host(name).leap + hours * HOUR);
  story.pass(run);
}

function restart(story: Story): void {
  for (const name of NODES) story.host(name).crash();
  for (const name of NODES) story.host(name).start();
  story.ready();
}

function expectIntactAfterCrash(story: Story): void {
  restart(story);
  story.pass(5000);
  expect([story.do("n2", "get quiet:kept"), story.do("n2", "get quiet:k")]).toEqual(["yes", null]);
}

test.each(REPLICATIONS)(
  "a deleted value leaves the logs of a quiet %s shard in 12 to 24 hours",
  (replication) => {
    const story = withDeletedSecret(replication);
    skip(story, 12);
    expect(holders(story)).toEqual(NODES);
    skip(story, 12);
    expect(holders(story)).toEqual([]);
    expectIntactAfterCrash(story);
  },
);

test("an idle node leaves its log alone", () => {
  // An ordered shard would log each step of the clocks.
  const node = { defaultKeyspace: { replication: "gossip" } } as const;
  const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION, limits: LIMITS, node });
  story.pass(MINUTE);
  const first = segments(story);
  for (let i = 0; i < 2; i++) skip(story, 12);
  const swept = segments(story);
  expect(swept).not.toEqual(first);
  for (let i = 0; i < 2; i++) skip(story, 12, MINUTE);
  expect(segments(story)).toEqual(swept);
});

test("restarts do not postpone a sweep", () => {
  const story = withDeletedSecret();
  for (let i = 0; i < 4; i++) {
    restart(story);
    skip(story, 6);
  }
  expect(holders(story)).toEqual([]);
});

test("a node that is down holds up no other, and catches up when it returns", () => {
  const story = withDeletedSecret();
  story.host("n3").crash();
  story.pass(5000);
  story.do("n1", "set quiet:later yes");
  story.pass(5000);
  for (let i = 0; i < 2; i++) skip(story, 12, 12 * MINUTE);
  expect(holders(story)).toEqual(["n3"]);
  story.host("n3").start();
  for (let i = 0; i < 2; i++) skip(story, 12);
  expect(holders(story)).toEqual([]);
  story.host("n1").crash();
  story.pass(5000);
  expect(story.do("n3", "set quiet:later no get")).toBe("yes");
});

test("a shard that can lose writes keeps its log while a node is down", () => {
  const story = withDeletedSecret("primary");
  story.host("n3").crash();
  for (let i = 0; i < 2; i++) skip(story, 12, 12 * MINUTE);
  expect(holders(story)).toEqual(NODES);
});

test.each([10, 20, 30, 40])("nodes that crash %i s into a sweep lose nothing, and repeat it", (seconds) => {
  const story = withDeletedSecret();
  skip(story, 12);
  skip(story, 12, 1000 * seconds);
  expectIntactAfterCrash(story);
  story.pass(2 * MINUTE);
  expect(holders(story)).toEqual([]);
  expectIntactAfterCrash(story);
});
