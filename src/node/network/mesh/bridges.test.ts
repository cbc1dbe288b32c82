/** Relaying around broken links: stories of whole clusters, in virtual time. */
import { expect, test } from "vitest";
import { extent } from "../../../../test/extent.ts";
import { REPLICATIONS } from "../../../core/replication/replications.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { healthReports } from "../../../sim/oracle/service.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import { type Asked, plain, Story } from "../../../sim/stories.testkit.ts";
import { watch } from "../../../sim/watching.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { meshLayout } from "../../../sim/world/meshes.ts";
import { partitions } from "../../../sim/world/network-faults.ts";
import { diagnose } from "../../report/diagnosis.ts";
import { block } from "../../requests/blocked-calls.testkit.ts";

/** A silent link is closed after a little over two seconds. */
const NOTICED_MS = 3000;

const storyOf = (options: Partial<ClusterOptions> = {}): Story =>
  new Story({ peerVersion: PEER_VERSION, defaultShards: 1, ...options });

/** n1 leads all groups, and its link to n3 is broken. */
function withBrokenLink(options: Partial<ClusterOptions> = {}): Story {
  const story = storyOf({ placement: { leadersFollowWrites: false }, ...options });
  for (const { group } of story.statusOf("n1").replicas)
    story.admin("n1", { type: "transfer-leader", group, to: "n1" });
  story.cluster.network.block(partitions.halves(["n1"], ["n3"]));
  story.pass(NOTICED_MS);
  return story;
}

const reaches = (story: Story, from: string, to: string): boolean =>
  story.statusOf(from).nodes.find(({ name }) => name === to)!.up;

test.each(extent<("halves" | "oneWay")[]>({ gate: ["oneWay"], soak: ["halves", "oneWay"] }))(
  "a broken link (%s): every protocol serves through every node",
  (kind) => {
    const story = storyOf({ realLink: true });
    for (const name of REPLICATIONS) story.createKeyspace({ name, replication: name, shards: 3 });
    story.cluster.network.block(partitions[kind](["n1"], ["n3"]));
    story.pass(NOTICED_MS);
    const keys = REPLICATIONS.flatMap((name) => ["a", "b", "c", "d"].map((key) => `${name}:${key}`));
    for (const { name } of story.cluster.hosts) {
      const ask = (command: (key: string) => string): Set<unknown> =>
        new Set(story.answers(keys.map((key) => story.ask(name, command(key), { timeout: 1000 }))));
      expect(ask((key) => `set ${key} ${name}`)).toEqual(new Set(["OK"]));
      expect(ask((key) => `get ${key}`)).toEqual(new Set([name]));
    }
    for (const { view } of healthReports(story.cluster))
      expect(diagnose(view).problems.map(({ text }) => text)).toEqual([
        "n1 cannot reach n3, though both sides are running; their traffic goes through n2.",
        "n3 cannot reach n1, though both sides are running; their traffic goes through n2.",
      ]);
  },
);

test("a node that restarts behind a broken link catches up, administers, watches, pops and transacts", () => {
  const story = withBrokenLink();
  story.host("n3").crash();
  story.createKeyspace({ name: "missed", shards: 1 });
  story.host("n3").start();
  story.ready(2000);
  expect(story.admin("n3", { type: "keyspace-create", spec: { name: "own", shards: 1 } }).ok).toBe(true);
  const watching = watch(story, "n3", "missed:a");
  const pop = block(story, "n3", "blpop list 0");
  let replies: unknown;
  const calls = [commandCall("set", "missed:a", "1"), commandCall("rpush", "list", "x")];
  story.host("n3").node!.transaction(calls, [], {}, (reply) => (replies = plain(reply)));
  story.pass(500);
  expect([replies, watching.changes, pop.answers[0]]).toEqual([["OK", 1], ["set missed:a=1"], ["list", "x"]]);
});

test("requests keep their order, and none fails, when the link is mended", () => {
  const story = withBrokenLink({ network: { delayMin: 5, delayMax: 6 } });
  story.cluster.network.heal();
  const asked: Asked[] = [];
  const increment = (): void => {
    asked.push(story.ask("n3", "incr a"));
    story.pass(3);
  };
  while (story.statusOf("n3").nodes.some(({ via }) => via !== undefined)) increment();
  for (let i = 0; i < 10; i++) increment();
  expect(story.answers(asked)).toEqual(asked.map((_, at) => at + 1));
});

test("the death of a peer behind a bridge is noticed at once", () => {
  const story = withBrokenLink();
  expect(reaches(story, "n3", "n1")).toBe(true);
  story.host("n1").crash("process");
  story.pass(20);
  expect(reaches(story, "n3", "n1")).toBe(false);
  expect(story.do("n3", "incr a", { timeout: 1000 })).toBe(1);
});

test("another node takes the place of a bridge that dies", () => {
  const story = withBrokenLink({ nodes: 4 });
  const { nodes } = story.statusOf("n3");
  story.host(nodes.find(({ id }) => nodes.some(({ via }) => via === id))!.name).crash("process");
  story.pass(100);
  expect(reaches(story, "n3", "n1")).toBe(true);
});

test("nodes in a line reach each other over several bridges, until the line breaks", () => {
  const story = storyOf({ nodes: 5 });
  const names = story.cluster.hosts.map(({ name }) => name);
  story.cluster.network.block(names.flatMap((name, at) => partitions.halves([name], names.slice(at + 2))));
  story.pass(NOTICED_MS);
  expect(names.map((name) => story.do(name, "incr a"))).toEqual([1, 2, 3, 4, 5]);
  story.host("n4").crash("process");
  story.pass(20);
  expect(names.filter((name) => reaches(story, "n1", name))).toEqual(["n1", "n2", "n3"]);
});

test("in a subset mesh, a node with a single link serves all shards", () => {
  const story = storyOf({ nodes: 8, defaultShards: 4, ...meshLayout("subset") });
  story.cluster.network.block(partitions.halves(["n8"], ["n1", "n3", "n4", "n5", "n6", "n7"]));
  story.pass(NOTICED_MS + 1000);
  for (const key of "abcdefgh") expect(story.do("n8", `incr ${key}`)).toBe(1);
});

test.each(extent({ gate: REPLICATIONS.slice(0, 1), soak: [...REPLICATIONS] }))(
  "%s: a replica moves to a new node that reaches only one of the others",
  (replication) => {
    const story = storyOf();
    story.createKeyspace({ name: "c", replication, shards: 3 });
    expect(story.do("n1", "set c:a 1")).toBe("OK");
    story.cluster.network.block(partitions.halves(["n4"], ["n1", "n3"]));
    story.cluster.addHost("n4", ["n2"]).start();
    story.ready();
    expect(story.admin("n4", { type: "node-remove", node: "n3" }).ok).toBe(true);
    story.until("n3 to be drained", () => story.statusOf("n4").nodes.length === 3);
    expect(story.do("n4", "get c:a")).toBe("1");
  },
);
