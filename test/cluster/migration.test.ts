/** The commands of docs/operating/keyspaces.md, on a real process. */
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import { connect, counter } from "../../src/entries/client.ts";
import { TestCluster } from "./cluster.testkit.ts";

const page = readFileSync(new URL("../../docs/operating/keyspaces.md", import.meta.url), "utf8");

test("the manual's migration commands work, and open typed clients keep working", async () => {
  const cluster = await TestCluster.create(1, { shards: 1 });
  onTestFinished(() => cluster.end());
  cluster.start();
  await cluster.untilReady();
  const { ports } = cluster.nodes[0]!;
  const cli = async (line: string): Promise<string> => {
    const { run, out, err } = fakeProcess({ env: { KVORUM_URL: `http://127.0.0.1:${ports.http}` } });
    await run(...line.split(" ").slice(1));
    return out() + err();
  };
  const says = async (line: string | undefined, words: RegExp): Promise<void> => {
    expect(await cli(line!)).toMatch(words);
  };
  const open = () => connect(cluster.url, { keyspaces: { carts: counter() } });
  const [create, chain, primary, gossip, describe, cancel] = page.match(/^kvorum .*/gm)!;

  await says(create, /1 shard/);
  const db = await open();
  onTestFinished(() => db.close());
  await db.carts.increment("a");
  await says(chain, /has migrated from raft to chain/);
  await Promise.all([db.carts.increment("a"), says(primary, /ok .* primary \(ack all\)/)]);
  const late = await open();
  expect(await late.carts.get("a")).toBe(2);
  await late.close();

  await says(gossip, /ok .* gossip/);
  await db.carts.increment("a");
  expect(await db.carts.get("a")).toBe(3);
  await expect(open()).rejects.toThrow("carts has replication gossip, declared is raft");
  await says(describe, /has migrated from primary to gossip/);
  await says(cancel, /switched to gossip already/);
});
