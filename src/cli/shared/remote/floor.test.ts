import { afterEach, expect, test, vi } from "vitest";
import type { NodeStatus } from "../../../api/status.ts";
import type { UpgradeStatus } from "../../../api/upgrade.ts";
import { BEHIND } from "../../../node/requests/catalog-reader.ts";
import { cleanUp, cluster } from "../../program.testkit.ts";
import { fakeProcess } from "../context.testkit.ts";

afterEach(async () => {
  vi.restoreAllMocks();
  await cleanUp();
});

const upgrade = (clusterVersion: number, nodeVersion = 12): UpgradeStatus => ({
  state: clusterVersion === nodeVersion ? "none" : "held",
  clusterVersion,
  nodeVersion,
  waitsFor: [],
  committed: [],
});

async function clusterWith(change: Partial<NodeStatus>) {
  const { url, nodes } = await cluster();
  const node = nodes[0]!;
  node.state = { ...node.state, ...change };
  async function cli(line: string): Promise<string> {
    const { run, out, err } = fakeProcess({ env: { KVORUM_URL: url } });
    const exitCode = await run(...line.split(" "));
    return `${exitCode} ${out()}${err()}`;
  }
  return { node, nodes, cli };
}

/** Makes every wait for the cluster run out after its first attempt. */
function hurry(): void {
  const now = performance.now.bind(performance);
  let skipped = 0;
  vi.spyOn(performance, "now").mockImplementation(() => now() + (skipped += 5000));
}

test.each<Partial<NodeStatus>>([{ version: "0.3.0" }, { version: "1.2.0", upgrade: upgrade(11, 11) }])(
  "every command names the step at a node of $version",
  async (change) => {
    const { cli } = await clusterWith(change);
    for (const line of ["status", "doctor", "upgrade finish", "node remove n3", "keyspace list"])
      expect(await cli(line)).toMatch(new RegExp(`^1 error: n1 runs ${change.version}[^]*to 1.4.0 first`));
  },
);

test("status names another node whose release is too old, and no command turns to it", async () => {
  const obstacle = { problem: "upgrade-pending", reason: "the upgrade of n2", milliseconds: 0 } as const;
  const { cli, node, nodes } = await clusterWith({ ready: false, obstacle });
  nodes[1]!.state = { ...nodes[1]!.state, version: "1.2.0", upgrade: upgrade(11, 11) };
  expect(await cli("status --all")).toMatch(/n2 runs 1.2.0[^]*error: .*\n +n1 waits for the upgrade of n2/);
  vi.spyOn(node.catalog, "catchUp").mockImplementation((done) => done(BEHIND));
  expect(await cli("node list")).toContain("no majority confirms what n1 knows");
});

test("a command waits for a cluster that is about to reach the floor", async () => {
  const { cli, node } = await clusterWith({ upgrade: upgrade(11) });
  const listed = cli("keyspace list");
  const asked = vi.spyOn(node, "status");
  await expect.poll(() => asked.mock.calls.length).toBeGreaterThan(2);
  node.state = { ...node.state, upgrade: upgrade(12) };
  expect(await listed).toMatch(/^0 KEYSPACE/);
});

test.each<[string, Partial<NodeStatus>, string]>([
  ["is held at 1.4.0", {}, "kvorum upgrade finish"],
  [
    "lacks a member",
    { ready: false, obstacle: { problem: "upgrade-pending", reason: "n3, which is down", milliseconds: 0 } },
    "n1 waits for n3, which is down",
  ],
])("below the floor, only commands for the upgrade work in a cluster that %s", async (_, change, step) => {
  const { cli } = await clusterWith({ ...change, upgrade: upgrade(11) });
  hurry();
  for (const line of [
    "keyspace list",
    "user list",
    "restore nowhere",
    "node ok-to-stop n2",
    "node restart --rolling",
  ])
    expect(await cli(line)).toMatch(new RegExp(`^1 error: upgrade-pending[^]*${step}`));
  expect(await cli("upgrade status")).toMatch(/^0 The upgrade from cluster version 11 to 12/);
  expect(await cli("node list")).toMatch(/^0 NODE/);
});

test("a deletion by pattern is refused until the cluster has the version of 2.0", async () => {
  const { cli } = await clusterWith({ upgrade: upgrade(12, 13) });
  expect(await cli("object delete --match *:acme/* --yes")).toMatch(
    /^1 error: upgrade-pending: --match needs cluster version 13; nothing was done[^]*kvorum upgrade finish/,
  );
});
