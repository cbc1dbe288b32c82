/** Clusters whose data is from before 1.3.0, in virtual time. test/cluster/upgrade.test.ts has the real releases. */
import { expect, test } from "vitest";
import { groupId, SYSTEM_GROUP } from "../../../core/ids.ts";
import { OLDEST_PEER_VERSION, PEER_VERSION } from "../../../core/world.ts";
import { plain, Story } from "../../../sim/stories.testkit.ts";

const ALL = ["n1", "n2", "n3"];
const PROTOCOLS = ["raft", "primary", "chain", "active", "paxos", "gossip", "quorum"] as const;
const N3_IS_DOWN = /^UPGRADEPENDING .*Down: n3\. .*kvorum node remove NAME/;

class OldStory extends Story {
  constructor(peerVersion = OLDEST_PEER_VERSION - 1, nodes = 3) {
    super({ nodes, peerVersion, defaultShards: 1 });
    for (const name of PROTOCOLS) {
      this.createKeyspace({ name, replication: name, shards: 1 });
      this.until(`a write to ${name}`, () => this.do("n1", `set ${name}:k v`) === "OK");
    }
    this.pass(1000);
  }

  /** Stops all nodes, and starts these with the new version. */
  upgrade(names = ALL): void {
    for (const host of this.cluster.hosts) host.crash("process");
    for (const name of names) this.startNew(name);
  }

  startNew(name: string): void {
    const host = this.host(name);
    host.peerVersion = PEER_VERSION;
    host.floor = OLDEST_PEER_VERSION;
    host.start();
  }

  formatOf(name: string): number {
    const text = new TextDecoder().decode(this.host(name).disk.peek("identity.json"));
    return (JSON.parse(text) as { format: number }).format;
  }

  /** For each ordered shard at the node, the number of commands that it has applied. */
  commandsAt(name: string): unknown[] {
    return [...this.host(name).node!.running!.replicas.all()].flatMap((replica) =>
      replica.kind === "ordered" && replica.group !== SYSTEM_GROUP ? [replica.applier.commandNumber] : [],
    );
  }

  expectServed(): void {
    this.ready();
    expect(this.statusOf("n1").upgrade).toMatchObject({ state: "none", clusterVersion: PEER_VERSION });
    expect(PROTOCOLS.map((name) => this.do("n1", `get ${name}:k`))).toEqual(PROTOCOLS.map(() => "v"));
  }
}

test("a start of all nodes passes the gate with errors that clients retry", () => {
  const story = new OldStory();
  story.upgrade();
  const answers = new Set<string>();
  while (!answers.has("OK")) {
    story.pass(5);
    if (story.host("n1").node !== null) answers.add(String(story.do("n1", "set gossip:n 1")).split(" ")[0]!);
  }
  expect([...answers]).toEqual(["CLUSTERDOWN", "OK"]);
  story.expectServed();
});

test("while a member is down, clients are refused with its name, and nothing is proposed or converted", () => {
  const story = new OldStory(5);
  story.do("n1", "set raft:brief v px 3000");
  story.do("n1", "set gossip:brief v px 3000");
  story.pass(100);
  const before = story.commandsAt("n1");
  story.upgrade(["n1", "n2"]);
  story.pass(60_000);
  const node = story.host("n1").node!;

  for (const command of ["get raft:k", "set gossip:k w", "get paxos:k", "mset a 1 raft:b 2", "eval return 0"])
    expect(story.do("n1", command)).toMatch(N3_IS_DOWN);
  let published: unknown;
  node.channels.publish(Uint8Array.of(1), Uint8Array.of(2), (outcome) => (published = plain(outcome)));
  expect(published).toMatch(N3_IS_DOWN);
  for (const request of [
    { type: "keyspace-create", spec: { name: "later" } },
    { type: "verify", group: groupId(1) },
    { type: "upgrade-hold" },
  ] as const)
    expect(story.admin("n1", request)).toMatchObject({ code: "upgrade-pending" });
  expect(node.backup).toBeNull();
  expect(node.ready).toBe(false);
  expect(node.status()).toMatchObject({
    obstacle: { problem: "upgrade-pending" },
    upgrade: { state: "mixed", waitsFor: ["n3"] },
  });

  expect(story.commandsAt("n1")).toEqual(before);
  expect(story.formatOf("n1")).toBe(5);
  // Version 8 has added this mark.
  expect(node.running!.context.table().catalog.nodes.filter(({ down }) => down)).toEqual([]);

  story.startNew("n3");
  story.expectServed();
  story.pass(2000);
  expect(story.commandsAt("n1")).not.toEqual(before);
});

test("a node that starts alone refuses its merging keyspaces too", () => {
  const story = new OldStory();
  story.upgrade(["n1"]);
  story.pass(12_000);
  expect(story.do("n1", "set gossip:k w")).toMatch(/^UPGRADEPENDING .*Down: n2, n3\. .*kvorum recover/);
  expect(story.statusOf("n1").waiting?.reason).toContain("Down: n2, n3");
});

test.each([
  [4, 3],
  [4, 4],
  [5, 3],
  [OLDEST_PEER_VERSION - 1, 4],
])("at version %i, one of %i members that is gone can be removed", (version, nodes) => {
  const story = new OldStory(version, nodes);
  const gone = `n${nodes}`;
  story.upgrade();
  story.cluster.retire(story.host(gone));
  story.pass(5000);
  expect(story.admin("n1", { type: "node-remove", node: gone })).toMatchObject({ ok: true });
  story.expectServed();
  expect(story.statusOf("n1").nodes.map(({ name }) => name)).toEqual(ALL.slice(0, nodes - 1));
});

test("a member that is gone is replaced by an empty node of its name", () => {
  const story = new OldStory();
  story.upgrade(["n1", "n2"]);
  story.host("n3").wipe();
  story.pass(15_000);
  expect(story.do("n1", "get raft:k")).toMatch(N3_IS_DOWN);
  story.startNew("n3");
  story.expectServed();
});

test.each(["the command", "the option"])("a hold by %s ends once all members can commit", (by) => {
  const story = new OldStory();
  if (by === "the command") story.admin("n1", { type: "upgrade-hold" });
  else for (const host of story.cluster.hosts) host.holdUpgrade = true;
  story.upgrade(["n1", "n2"]);
  story.pass(15_000);
  const { nodes } = story.host("n1").node!.running!.context.table().catalog;
  expect(nodes.filter(({ finishTo }) => finishTo !== undefined)).toEqual([]);
  story.startNew("n3");
  story.expectServed();
  expect(story.logged.join()).toContain("the hold of the upgrade has ended");
});

test("the first new node ends the hold of nodes that have its protocol, also if it has committed before", () => {
  const story = new OldStory();
  const late = story.cluster.addHost("n4", ["n1"]);
  late.peerVersion = PEER_VERSION;
  late.start();
  story.ready();
  expect(story.admin("n1", { type: "upgrade-hold" })).toMatchObject({ ok: true });
  for (const host of story.othersThan(late)) {
    host.crash("process");
    host.peerVersion = PEER_VERSION;
    host.start();
    story.ready();
  }
  story.pass(3000);
  expect(story.statusOf("n1").upgrade).toMatchObject({ state: "held", committed: ["n4"] });
  late.crash("process");
  story.startNew("n4");
  story.ready();
  story.pass(1000);
  story.expectServed();
});

test("a node whose directory is damaged heals under a hold, and then commits", () => {
  const story = new OldStory();
  story.admin("n1", { type: "upgrade-hold" });
  story.upgrade(["n1", "n2"]);
  story.host("n3").disk.replace("identity.json", new TextEncoder().encode("{"), () => undefined);
  story.pass(1000);
  story.startNew("n3");
  story.ready(120_000);
  story.expectServed();
  expect(story.formatOf("n3")).toBe(PEER_VERSION);
});
