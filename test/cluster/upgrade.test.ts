/** What docs/operating/upgrades.md promises, with processes of each release beside today's, while clients write. */
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import { REPLICATIONS } from "../../src/core/replication/replications.ts";
import { missing } from "../requirements.ts";
import { MAIN } from "../runner/bundle.ts";
import { releaseTest, soakTest } from "../soak.testkit.ts";
import { TestCluster, type TestNode, until } from "./cluster.testkit.ts";
import {
  hasRelease,
  LAST_RELEASE,
  mainOf,
  RELEASE_IN_HISTORY,
  RELEASES,
  releasesFrom,
} from "./released.testkit.ts";
import {
  answers,
  expectWhole,
  Load,
  logOf,
  PROTOCOLS,
  succeeds,
  switching,
  urlOf,
} from "./upgrade.testkit.ts";

test("a node opens the last release's data directory, with every type in every protocol", async ({
  skip,
}) => {
  skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
  const cluster = await TestCluster.create(1, { shards: 2 });
  onTestFinished(() => cluster.end());
  const node = cluster.nodes[0]!;
  node.main = mainOf(LAST_RELEASE);
  cluster.start();
  await cluster.untilReady();
  for (const name of REPLICATIONS) {
    const spec = { name, replication: name, shards: 1, replicas: 1 };
    expect(await node.admin({ type: "keyspace-create", spec })).toMatchObject({ ok: true });
  }
  const load = new Load([node], REPLICATIONS);
  onTestFinished(() => load.stop());
  await load.progress();
  await load.stop();

  node.main = MAIN;
  await cluster.killAndRestart([node]);
  await load.expectAllAt(node);
});

soakTest("the release 0.1.0 is upgraded node by node, and back until the last one", async ({ skip }) => {
  skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
  const released = mainOf(RELEASES["0.1.0"]);
  const cluster = await TestCluster.create(3, { shards: 2 });
  const [n1, n2, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
  let logs: readonly string[] = [];
  onTestFailed(() => console.error(logs.join("\n")));
  onTestFinished(() => {
    logs = cluster.nodes.map((node) => logOf(node).slice(-3000));
    return cluster.end();
  });
  for (const node of cluster.nodes) {
    node.main = released;
    // So that a node that was away soon needs a snapshot from the other version.
    node.args = [...node.args, "--storage-compact-at-bytes=64KB", "--storage-compact-forced-at-bytes=64KB"];
  }
  cluster.start();
  await cluster.untilReady();
  const create = (node: TestNode, name: string, replication: string): Promise<void> =>
    succeeds(node, "keyspace", "create", name, "--replication", replication, "--shards", "1");
  for (const protocol of PROTOCOLS) await create(n1, protocol, protocol);
  const load = new Load([n1, n2, n3]);
  onTestFinished(() => load.stop());

  const switchTo = switching(cluster, load);

  await load.progress();
  await switchTo(MAIN, n1);
  await succeeds(n1, "node", "transfer-leader", "system", "--to", "n1");
  await create(n1, "meanwhile", "raft");
  await answers(n1, ["lpush", "list", "a"], /needs all nodes upgraded: n2 .*n3 /);
  // All of these make a node ask its peers something that the release may not know.
  for (const path of [
    "v1/cluster",
    "v1/cluster/events",
    "v1/history",
    "v1/channels",
    "v1/keyspaces/raft/explain",
    "metrics",
  ])
    await until(async () => (await fetch(`${urlOf(n1)}/${path}`)).ok, path);
  await answers(n1, ["publish", "news", "hello"], /^0$|upgraded/);
  for (const node of [n1, n3]) {
    await succeeds(node, "status");
    await answers(node, ["mset", "meanwhile:{a}1", "1", "meanwhile:{a}2", "2"], /^OK$/);
    await answers(node, ["keys", "meanwhile:*1"], /^meanwhile:\{a\}1$/);
  }
  const rolling = fakeProcess();
  expect(await rolling.run("node", "restart", "--rolling", "--url", urlOf(n1))).not.toBe(0);
  expect(rolling.out()).toBe("");
  await switchTo(MAIN, n2, "SIGKILL");

  await switchTo(released, n1, "SIGKILL");
  await switchTo(released, n2);
  await load.expectAllAt(n1);

  for (const node of [n3, n2, n1]) await switchTo(MAIN, node);
  await answers(n2, ["lpush", "list", "a"], /^\d+$/);
  await create(n3, "chained", "chain");
  await expectWhole(cluster, load);

  await n1.signal("SIGTERM");
  n1.main = released;
  n1.start();
  await expect.poll(() => logOf(n1)).toContain("written by a newer Kvorum");
});

for (const [version, commit] of releasesFrom("0.2.0")) {
  const longTest = commit === LAST_RELEASE ? releaseTest : soakTest;
  longTest(`the release ${version} is upgraded node by node, with all seven protocols`, async ({ skip }) => {
    skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
    const older = mainOf(commit);
    const cluster = await TestCluster.create(3, { shards: 2 });
    onTestFinished(() => cluster.end());
    const [n1, n2, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
    for (const node of cluster.nodes) node.main = older;
    cluster.start();
    await cluster.untilReady();
    for (const name of REPLICATIONS)
      await succeeds(n1, "keyspace", "create", name, "--replication", name, "--shards", "1");
    const load = new Load([n1, n2, n3], [...REPLICATIONS, "later"]);
    onTestFinished(() => load.stop());
    const switchTo = switching(cluster, load);

    await load.progress();
    await switchTo(MAIN, n1);
    await succeeds(n1, "node", "transfer-leader", "system", "--to", "n1");
    await switchTo(MAIN, n2, "SIGKILL");
    await switchTo(older, n2);
    await load.expectAllAt(n2);
    for (const node of [n3, n2]) await switchTo(MAIN, node);
    // So far the keys of "later" went to `default`, and are taken over now.
    await succeeds(n3, "keyspace", "create", "later", "--shards", "2");
    await load.progress();
    await expectWhole(cluster, load);
  });
}
