/** "Stop all nodes, and start the new version", with processes of each release, which are killed while clients write. */
import { expect, onTestFailed, onTestFinished, test, type TestContext } from "vitest";
import type { AdminRequest } from "../../src/api/admin.ts";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import { REPLICATIONS } from "../../src/core/replication/replications.ts";
import { PEER_VERSION } from "../../src/core/world.ts";
import { connect } from "../../src/entries/client.ts";
import { extent } from "../extent.ts";
import { missing } from "../requirements.ts";
import { MAIN } from "../runner/bundle.ts";
import { soakTest } from "../soak.testkit.ts";
import { WAIT_LIMIT_MS } from "../timeout.ts";
import { TestCluster, type TestNode, until } from "./cluster.testkit.ts";
import { hasRelease, mainOf, RELEASE_IN_HISTORY, RELEASES, releasesFrom } from "./released.testkit.ts";
import {
  answers,
  expectWhole,
  filesOf,
  Load,
  logOf,
  outcomeOf,
  succeeds,
  switching,
  urlOf,
} from "./upgrade.testkit.ts";

type Version = keyof typeof RELEASES;

/** It may build a release, and starts nodes a dozen times. */
const LIMIT = { timeout: 600_000 };
const STEP = /through 1\.4\.0 first/;

const isFrom = (first: Version, version: Version): boolean =>
  releasesFrom(first).some(([each]) => each === version);

/** Three nodes of the release, with every protocol that it has, under load, and held if it can hold. */
async function oldCluster(version: Version, { skip }: TestContext) {
  skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
  const old = mainOf(RELEASES[version]);
  const cluster = await TestCluster.create(3, { shards: 2 });
  const nodes = [...cluster.nodes] as [TestNode, TestNode, TestNode];
  let logs: readonly string[] = [];
  onTestFailed(() => console.error(logs.join("\n")));
  onTestFinished(() => {
    logs = nodes.map((node) => logOf(node).slice(-3000));
    return cluster.end();
  });
  const { args } = nodes[0];
  const start = (main: string, ...some: TestNode[]): void => {
    for (const node of some) {
      node.main = main;
      node.args = main === MAIN ? [...args, "--hold-upgrade"] : args;
      node.start();
    }
  };
  start(old, ...nodes);
  await cluster.untilReady();
  const protocols = isFrom("0.2.0", version) ? REPLICATIONS : (["raft", "gossip", "quorum"] as const);
  const perform = (request: AdminRequest): Promise<void> =>
    expect.poll(() => nodes[0].admin(request)).toMatchObject({ ok: true });
  for (const name of protocols)
    await perform({ type: "keyspace-create", spec: { name, replication: name, shards: 1 } });
  if (isFrom("0.4.0", version)) await perform({ type: "upgrade-hold" });
  const load = new Load(nodes, protocols);
  onTestFinished(() => load.stop());
  await load.progress();
  // The state store is written only now and then, so the logs have entries that it lacks.
  const killAll = (): Promise<unknown> => Promise.all(nodes.map((node) => node.signal("SIGKILL")));
  return { cluster, nodes, old, load, start, killAll };
}

async function expectRefusals(node: TestNode, reason: RegExp): Promise<void> {
  await answers(node, ["set", "gossip:k", "v"], new RegExp(`UPGRADEPENDING .*${reason.source}`));
  // A running client of 1.4.0 tries again only after LOADING.
  await answers(node, ["kvorum", "attach", "1"], /LOADING UPGRADEPENDING /);
  const message = expect.stringMatching(reason);
  const read = await fetch(`${urlOf(node)}/v1/keyspaces/raft/keys/k`);
  expect(await read.json()).toMatchObject({ error: { code: "upgrade-pending", message } });
  await expect(connect(`kvorum://127.0.0.1:${node.ports.resp}`)).rejects.toMatchObject({
    code: "upgrade-pending",
    message,
  });
  const probe = await fetch(`${urlOf(node)}/health/ready`);
  expect([probe.status, await probe.json()]).toMatchObject([
    503,
    { problem: "upgrade-pending", reason: message },
  ]);
  const status = fakeProcess();
  await status.run("status", "--url", urlOf(node));
  const text = (status.out() + status.err()).replaceAll(/\s+/g, " ");
  expect(text).toMatch(reason);
  expect(text).not.toMatch(/firewalls|is unreachable/);
}

const ALL = Object.keys(RELEASES) as Version[];

for (const version of extent<readonly Version[]>({ gate: ["0.1.0"], soak: ALL }))
  test(`all nodes of ${version} are killed, and start with this version`, LIMIT, async (context) => {
    const { cluster, nodes, old, load, start, killAll } = await oldCluster(version, context);
    await killAll();
    start(MAIN, ...nodes);
    await cluster.untilReady();
    expect(await nodes[0].metric("cluster_version")).toBeGreaterThanOrEqual(12);
    await load.progress();
    await expectWhole(cluster, load);
    if (isFrom("1.3.0", version)) return;

    await nodes[0].signal("SIGTERM");
    start(old, nodes[0]);
    await expect.poll(() => logOf(nodes[0])).toContain("written by a newer Kvorum");
  });

const BELOW_FLOOR = ALL.filter((version) => !isFrom("1.3.0", version));

for (const version of extent<readonly Version[]>({ gate: ["1.2.0"], soak: BELOW_FLOOR }))
  test(
    `beside a node of ${version}, two upgraded ones name the step, and go back or remove it`,
    LIMIT,
    async (context) => {
      const { cluster, nodes, old, load, start, killAll } = await oldCluster(version, context);
      const [n1, n2, n3] = nodes;
      const files = filesOf(n1);

      await n1.signal("SIGKILL");
      start(MAIN, n1);
      await expectRefusals(n1, /Older than 1\.3\.0: n2, n3\. Stop all nodes/);
      expect(logOf(n1)).toMatch(STEP);
      await expect.poll(() => logOf(n2)).toContain("upgrade the older of the two");
      const joiner = await cluster.join("n4");
      await expect.poll(async () => (await joiner.status())?.waiting?.reason).toMatch(STEP);
      await cluster.nodes.pop()!.signal("SIGKILL");
      await load.progress();

      // Now the new version has the majority, elects leaders, and applies the logs.
      await n2.signal("SIGKILL");
      start(MAIN, n2);
      await until(async () => {
        const replicas = (await n1.status())?.replicas ?? [];
        return replicas.some(({ group, leader }) => group === 0 && leader !== null);
      }, "a leader of the system group");
      await expectRefusals(n2, /Older than 1\.3\.0: n3\./);
      await n3.signal("SIGKILL");
      await expectRefusals(n2, /Down: n3\. .*kvorum node remove NAME/);
      expect(filesOf(n1).filter((file) => !files.includes(file))).toEqual([]);

      await killAll();
      start(old, ...nodes);
      await cluster.untilReady();
      await load.progress();
      await load.expectAllAt(n1);
      expect((await n1.status())?.upgrade?.state).toBe(isFrom("0.4.0", version) ? "next-held" : undefined);

      await killAll();
      cluster.nodes.pop();
      start(MAIN, n1, n2);
      // A leader that has not seen n3 down before its removal gives it a minute to come back (planner/SPEC.md).
      await expect
        .poll(() => outcomeOf(n1, "node", "remove", "n3", "--timeout", "2m"), {
          interval: 500,
          timeout: 60_000 + WAIT_LIMIT_MS,
        })
        .toBe("ok");
      await cluster.untilReady();
      expect(await n1.metric("cluster_version")).toBe(PEER_VERSION);
      await load.progress();
      await load.stop();
      await load.expectAllAt(n2);
      await succeeds(n1, "verify");
      for (const node of nodes) expect(logOf(node)).not.toMatch(/storage failed|replicas differ|malformed/);
    },
  );

for (const version of BELOW_FLOOR)
  soakTest(`a directory of ${version} is recovered by this version`, async (context) => {
    const { cluster, nodes, load, start, killAll } = await oldCluster(version, context);
    await load.stop();
    for (const node of nodes) await load.expectAllAt(node);
    await killAll();
    const preview = fakeProcess();
    await preview.run("recover", nodes[0].directory, "--in-place");
    const [word] = /replace-\w+/.exec(preview.out() + preview.err())!;
    const recovery = fakeProcess();
    const code = await recovery.run(
      "recover",
      nodes[0].directory,
      "--in-place",
      "--fence",
      "--confirm",
      word,
    );
    expect(code, `${recovery.out()}${recovery.err()}`).toBe(0);
    start(MAIN, nodes[0]);
    await cluster.untilReady();
    await load.expectAllAt(nodes[0]);
  });

soakTest("the first node of this version ends a hold that 1.4.0 keeps for 1.2.0", async (context) => {
  const { cluster, nodes, load, start, killAll } = await oldCluster("1.2.0", context);
  await killAll();
  start(mainOf(RELEASES["1.4.0"]), ...nodes);
  await cluster.untilReady();
  expect((await nodes[1].status())?.upgrade).toMatchObject({ state: "held", clusterVersion: 11 });
  await nodes[0].signal("SIGTERM");
  start(MAIN, nodes[0]);
  await cluster.untilReady();
  expect(logOf(nodes[0])).toContain("the hold of the upgrade has ended");
  await expect.poll(() => nodes[1].metric("cluster_version")).toBe(12);
  await load.progress();
  for (const node of nodes.slice(1)) await switching(cluster, load)(MAIN, node);
  await expectWhole(cluster, load);
});
