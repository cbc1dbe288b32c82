/** Rolling upgrades, in virtual time. */
import { expect, test } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import { Story } from "../../sim/stories.testkit.ts";

const ACROSS = "mset k0 a k1 b k2 c";
const LOCK = "lock.acquire report me 1000";

/**
 * Three old nodes. The simulated network has one version for all connections: it is raised with the last
 * node.
 */
function oldCluster(): { story: Story; upgrade: (name: string) => void } {
  const versions = { min: 1, max: 3 };
  const story = new Story({ peerVersion: 1, tcp: { versions } });
  const upgrade = (name: string): void => {
    story.host(name).peerVersion = PEER_VERSION;
    if (story.cluster.hosts.every(({ peerVersion }) => peerVersion === PEER_VERSION))
      versions.max = PEER_VERSION;
    restart(story, name);
  };
  return { story, upgrade };
}

function restart(story: Story, ...names: string[]): void {
  for (const name of names) story.host(name).crash("process");
  for (const name of names) story.host(name).start();
  story.ready();
  story.pass(3000);
}

function formatOf(story: Story, name: string): number {
  const text = new TextDecoder().decode(story.host(name).disk.peek("identity.json"));
  return (JSON.parse(text) as { format: number }).format;
}

test("a new command is refused, naming the old member, even while it is down", () => {
  const { story, upgrade } = oldCluster();
  const command = "hexpire h 100 FIELDS 1 f";
  upgrade("n1");
  expect(story.do("n1", command)).toMatch(/^UPGRADEPENDING .*n3 runs an older version. It was not done/);
  story.host("n3").crash("process");
  restart(story, "n1");
  expect(story.do("n1", command)).toMatch(/^UPGRADEPENDING .*n3 is down/);
  expect(formatOf(story, "n1")).toBe(1);
});

test("after the upgrade, new features survive failures, and old nodes cannot join", () => {
  const { story, upgrade } = oldCluster();
  for (const name of ["n1", "n2", "n3"]) upgrade(name);
  expect(["n1", "n2", "n3"].map((name) => formatOf(story, name))).toEqual(
    Array.from({ length: 3 }, () => PEER_VERSION),
  );
  story.host("n3").crash("process");
  restart(story, "n1", "n2");
  expect(story.do("n1", ACROSS)).toBe("OK");

  const joiner = story.cluster.addHost("n4", ["n1"]);
  joiner.start();
  story.pass(3000);
  expect(joiner.node!.status().waiting?.reason).toContain("n4 runs an older version");
  upgrade("n4");
  expect(formatOf(story, "n4")).toBe(PEER_VERSION);
  expect(story.do("n4", LOCK)).toEqual(expect.any(Number));
});

test("a keyspace with a new policy for conflicts waits for the last node", () => {
  const { story, upgrade } = oldCluster();
  const spec = { name: "high", replication: "gossip", conflicts: "max", shards: 1 } as const;
  upgrade("n1");
  expect(story.admin("n1", { type: "keyspace-create", spec })).toMatchObject({ code: "upgrade-pending" });
  upgrade("n2");
  upgrade("n3");
  expect(story.admin("n1", { type: "keyspace-create", spec })).toMatchObject({ ok: true });
});

test("hashes keep the order of their fields only from the end of the upgrade, so that scripts see the same on all replicas", () => {
  const { story, upgrade } = oldCluster();
  for (const name of ["n1", "n2"]) upgrade(name);
  story.do("n1", "hset h d 1 c 1");
  upgrade("n3");
  story.do("n1", "hset h b 1 a 1");
  story.do("n1", "eval redis.call('set','{h}names',table.concat(redis.call('hkeys','h'))) 1 h");
  story.pass(500);
  for (const name of ["n1", "n2", "n3"])
    expect(story.do(name, "get {h}names", { consistency: "stale" })).toBe("cdba");
});
