/** What docs/operating/upgrades.md promises, with processes of each release beside today's, while clients write. */
import { expect, onTestFinished, test } from "vitest";
import { REPLICATIONS } from "../../src/core/replication/replications.ts";
import { missing } from "../requirements.ts";
import { MAIN } from "../runner/bundle.ts";
import { releaseTest, soakTest } from "../soak.testkit.ts";
import { TestCluster, type TestNode } from "./cluster.testkit.ts";
import { hasRelease, LAST_RELEASE, mainOf, RELEASE_IN_HISTORY, releasesFrom } from "./released.testkit.ts";
import { expectWhole, Load, succeeds, switching } from "./upgrade.testkit.ts";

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

for (const [version, commit] of releasesFrom("1.3.0")) {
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
