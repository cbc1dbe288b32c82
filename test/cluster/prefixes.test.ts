/** What docs/operating/keyspaces.md says of existing and hidden keys, on a real process. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../src/cli/context.testkit.ts";
import { connect, counter } from "../../src/client/index.ts";
import { TestCluster } from "./cluster.testkit.ts";

test("keys are taken over, and those that a restore hides are named until they are", async () => {
  const cluster = await TestCluster.create(1, { shards: 2 });
  const folder = mkdtempSync(join(tmpdir(), "kvorum-prefixes-"));
  onTestFinished(async () => {
    await cluster.end();
    rmSync(folder, { recursive: true });
  });
  cluster.start();
  await cluster.untilReady();
  const cli = async (line: string): Promise<string> => {
    const env = { KVORUM_URL: `http://127.0.0.1:${cluster.nodes[0]!.ports.http}` };
    const { run, out, err } = fakeProcess({ env });
    await run(...line.replace("~", folder).split(" "));
    return out() + err();
  };

  await cli("exec mset carts:a 1 carts:b 1");
  expect(await cli("backup ~/backups")).toContain("2 keys in 1 keyspace");
  const open = () => connect(cluster.url, { keyspaces: { carts: counter() }, ensure: true });
  const clients = await Promise.all([open(), open(), open()]);
  onTestFinished(async () => void (await Promise.all(clients.map((db) => db.close()))));
  expect(await clients[0].carts.increment("a")).toBe(2);
  expect(await cli("exec dbsize")).toMatch(/\b2\n/);
  expect(await cli("doctor")).not.toContain("hidden-keys");

  await cli("exec del carts:b");
  expect(await cli("restore ~/backups")).toContain(
    "2 keys of default begin with the name of another keyspace",
  );
  expect(await cli("doctor")).toMatch(/carts hides 2 keys[^]*kvorum keyspace take-over carts/);
  expect(await cli("export ~/first.jsonl")).toMatch(
    /^error: .*left out: 2 keys of default that carts hides/m,
  );
  expect(await cli("keyspace take-over carts")).toMatch(/still hidden.*taken over 1 key/);
  expect(await cli("keyspace take-over carts --discard")).toMatch(/^ok /);
  expect(await cli("export ~/second.jsonl")).toMatch(/^ok +2 keys written\n/m);
  expect(readFileSync(join(folder, "second.jsonl"), "utf8")).toContain("carts:b");
  expect(await clients[1].carts.get("a")).toBe(2);

  await cli("backup ~/later");
  await cli("exec set copy:a 7");
  expect(await cli("restore ~/later --keyspace carts --as copy")).toContain(
    'default already has keys with the prefix "copy:"',
  );
});
