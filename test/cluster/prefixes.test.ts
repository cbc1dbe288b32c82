/** What docs/operating/keyspaces.md says of existing and hidden keys, on a real process. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import { connect, counter } from "../../src/entries/client.ts";
import { missing } from "../requirements.ts";
import { MAIN } from "../runner/bundle.ts";
import { soakTest } from "../soak.testkit.ts";
import { TestCluster } from "./cluster.testkit.ts";
import { hasRelease, mainOf, RELEASE_IN_HISTORY, RELEASES } from "./released.testkit.ts";

/** One node, of today or of a release. In command lines, `~` is the folder. */
async function given(release?: string) {
  const cluster = await TestCluster.create(1, { shards: 2 });
  const folder = mkdtempSync(join(tmpdir(), "kvorum-prefixes-"));
  onTestFinished(async () => {
    await cluster.end();
    rmSync(folder, { recursive: true });
  });
  if (release !== undefined) cluster.nodes[0]!.main = mainOf(release);
  cluster.start();
  await cluster.untilReady();
  const cli = async (line: string): Promise<string> => {
    const env = { KVORUM_URL: `http://127.0.0.1:${cluster.nodes[0]!.ports.http}` };
    const { run, out, err } = fakeProcess({ env });
    await run(...line.replace("~", folder).split(" "));
    return out() + err();
  };
  return { cluster, folder, cli };
}

test("a new keyspace takes over existing keys, and a restore hides none", async () => {
  const { cluster, cli } = await given();
  await cli("exec mset carts:a 1 carts:b 1");
  expect(await cli("backup ~/backups")).toContain("2 keys in 1 keyspace");
  const open = () => connect(cluster.url, { keyspaces: { carts: counter() }, ensure: true });
  const clients = await Promise.all([open(), open(), open()]);
  onTestFinished(async () => void (await Promise.all(clients.map((db) => db.close()))));
  expect(await clients[0].carts.increment("a")).toBe(2);
  expect(await cli("exec dbsize")).toMatch(/\b2\n/);
  expect(await cli("doctor")).not.toContain("hidden-keys");

  await cli("exec del carts:b");
  expect(await cli("restore ~/backups")).toContain("carts already has keys");
  expect(await cli("restore ~/backups --merge")).not.toContain("error");
  expect(await cli("doctor")).not.toContain("hidden-keys");
  expect(await clients[1].carts.get("b")).toBe(1);
  expect(await clients[1].carts.get("a")).toBe(2);

  await cli("backup ~/later");
  await cli("exec set copy:a 7");
  expect(await cli("restore ~/later --keyspace carts --as copy")).toContain(
    'default already has keys with the prefix "copy:"',
  );
});

soakTest("keys that 0.2.0 has hidden are named until they are taken over", async ({ skip }) => {
  skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
  const { cluster, folder, cli } = await given(RELEASES["0.2.0"]);
  const node = cluster.nodes[0]!;
  // Today's command refuses that release.
  const old = await node.connected();
  for (const key of ["carts:a", "carts:b"]) await old.set(key, 1);
  expect(await node.admin({ type: "keyspace-create", spec: { name: "carts", shards: 1 } })).toMatchObject({
    ok: true,
  });
  await old.set("carts:a", 2);
  old.disconnect();
  node.main = MAIN;
  await cluster.killAndRestart([node]);

  await expect.poll(() => cli("doctor")).toMatch(/carts hides 2 keys[^]*kvorum keyspace take-over carts/);
  expect(await cli("export ~/first.jsonl")).toMatch(
    /^error: .*cannot copy 2 keys of default that carts hides/m,
  );
  expect(await cli("keyspace take-over carts")).toMatch(/still hidden.*taken over 1 key/);
  expect(await cli("keyspace take-over carts --discard")).toMatch(/^ok /);
  expect(await cli("export ~/second.jsonl")).toMatch(/^ok +2 keys written\n/m);
  expect(readFileSync(join(folder, "second.jsonl"), "utf8")).toContain("carts:b");
  expect(await cli("exec get carts:a")).toContain("2");
});
