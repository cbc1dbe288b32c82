/** Resharding on real processes. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Cluster } from "ioredis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { choosePoint } from "../../src/cli/admin/backup/choose.ts";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import { connect, counter } from "../../src/entries/client.ts";
import { decodeChunk } from "../../src/server/backup/chunks.ts";
import { withPoint } from "../../src/server/backup/point.ts";
import { Repository } from "../../src/server/backup/repository/repository.ts";
import { Folder } from "../../src/server/backup/storage/folder.ts";
import { WAIT_LIMIT_MS } from "../timeout.ts";
import { sleep, TestCluster, until } from "./cluster.testkit.ts";

let cluster: TestCluster;
let http: string;
beforeAll(async () => {
  cluster = await TestCluster.create(3, { shards: 1, clusterPorts: true });
  cluster.start();
  await cluster.untilReady();
  http = `http://127.0.0.1:${cluster.nodes[0]!.ports.http}`;
});
afterAll(() => cluster.end());

async function cli(...words: string[]): Promise<void> {
  const { run, err } = fakeProcess({ env: { KVORUM_URL: http } });
  if ((await run(...words)) !== 0) throw new Error(err());
}

const keyspace = async (name: string) =>
  (await cluster.nodes[0]!.status())?.keyspaces.find((each) => each.name === name);

async function alter(name: string, shards: number): Promise<void> {
  const result = await cluster.nodes[0]!.admin({ type: "keyspace-alter", name, limits: {}, shards });
  expect(result).toMatchObject({ ok: true });
  await until(async () => (await keyspace(name))?.shards === shards, "the new number");
}

const settled = (name: string): Promise<void> =>
  until(async () => {
    const found = await keyspace(name);
    return found !== undefined && found.resharding === undefined;
  }, "resharding to end");

test("a cluster-aware client and a watch over HTTP follow default into three shards", async () => {
  const redis = new Cluster([{ host: "127.0.0.1", port: cluster.nodes[0]!.ports.cluster }]);
  onTestFinished(() => redis.disconnect());
  const keys = Array.from({ length: 30 }, (_, i) => `key${i}`);
  const incrementAll = (): Promise<number[]> => Promise.all(keys.map((key) => redis.incr(key)));
  const { body } = await fetch(`${http}/v1/keyspaces/default/watch`);
  // Piped at once, since fetch cancels an untouched body when its response is garbage-collected.
  const events = body!.pipeThrough(new TextDecoderStream());
  await incrementAll();
  await alter("default", 3);
  await incrementAll();
  await settled("default");
  expect(await incrementAll()).toEqual(keys.map(() => 3));
  await expect.poll(() => incrementAll().then(() => redis.nodes("master").length)).toBeGreaterThan(1);

  const counts = await Promise.all(redis.nodes("master").map((node) => node.keys("*")));
  expect(counts.flat().length).toBeGreaterThan(0);
  const plain = await cluster.nodes[1]!.connected();
  onTestFinished(() => plain.disconnect());
  expect([await plain.dbsize(), (await plain.keys("*")).sort()]).toEqual([30, keys.toSorted()]);

  let text = "";
  for await (const chunk of events) if ((text += chunk).match(/"value":"3"/g)?.length === keys.length) break;
  for (const key of keys)
    expect(text.match(new RegExp(`(?<="key":"${key}","value":")[123](?=")`, "g"))).toEqual(["1", "2", "3"]);
});

test("resharding survives killing all nodes: counters are exact, and a backup is complete", async () => {
  // Calls wait while all nodes start again.
  const db = await connect(cluster.url, {
    keyspaces: { n: counter({ shards: 2 }) },
    ensure: true,
    timeout: WAIT_LIMIT_MS,
  });
  onTestFinished(() => db.close());
  const redis = await cluster.nodes[1]!.connected();
  onTestFinished(() => redis.disconnect());
  const keys = Array.from({ length: 3000 }, (_, i) => String(100_000 + i));
  await redis.mset(keys.flatMap((key) => [`n:${key}`, "0"]));
  const load = { isOn: true, rounds: 0 };
  const busy = keys.slice(0, 16);
  const writer = (async () => {
    for (; load.isOn; load.rounds++, await sleep(20))
      await Promise.all(busy.map((key) => db.n.increment(key)));
  })();
  onTestFinished(() => void (load.isOn = false));

  await alter("n", 4);
  await until(async () => ((await keyspace("n"))?.resharding?.moved ?? 1) > 0, "the first slots to move");
  await cluster.killAndRestart(cluster.nodes);
  await settled("n");
  await alter("n", 1);
  const folder = mkdtempSync(join(tmpdir(), "kvorum-resharding-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await cli("backup", folder, "--keyspace", "n");
  const listed: string[] = [];
  for await (const key of db.n.keys()) listed.push(key);
  await settled("n");
  load.isOn = false;
  await writer;

  expect(listed.sort()).toEqual(keys);
  expect(await Promise.all(busy.map((key) => db.n.get(key)))).toEqual(busy.map(() => load.rounds));
  expect(await db.n.count()).toBe(keys.length);
  await cli("restore", folder, "--keyspace", "n", "--as", "copy");
  const copies = await cluster.nodes[2]!.connected();
  onTestFinished(() => copies.disconnect());
  expect(await copies.keys("copy:*")).toHaveLength(keys.length);
});

test("restore points of backup --follow during resharding have each key once, and whole", async () => {
  await cli("keyspace", "create", "f", "--shards", "1");
  const redis = await cluster.nodes[1]!.connected();
  onTestFinished(() => redis.disconnect());
  const keys = Array.from({ length: 3000 }, (_, i) => `f:${i}`);
  await redis.mset(keys.flatMap((key) => [key, "0"]));
  const sets = ["f:a", "f:b", "f:c", "f:d"];
  for (const set of sets) await redis.sadd(set, keys);
  const folder = mkdtempSync(join(tmpdir(), "kvorum-resharding-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { run, printed, signal } = fakeProcess({ env: { KVORUM_URL: http } });
  const ended = run("backup", folder, "--keyspace", "f", "--follow", "--resolution", "100ms");
  onTestFinished(() => signal("SIGTERM"));
  await printed(/^backup /);

  const repository = new Repository(new Folder(folder));
  const newest = async (): Promise<number> => (await choosePoint(repository, [], undefined)).time;
  const moments = new Set<number>();
  for (const shards of [3, 2]) {
    await alter("f", shards);
    await until(async () => {
      moments.add(await newest());
      return (await keyspace("f"))?.resharding === undefined;
    }, "resharding to end");
  }
  await redis.mset(keys.flatMap((key) => [key, "1"]));
  const written = Date.now();
  await until(async () => (await newest()) > written, "a moment after the last write");
  signal("SIGTERM");
  expect(await ended).toBe(0);

  const quiet = { signal: new AbortController().signal, retryForMs: 0, onRetry() {}, onProgress() {} };
  // Each replay builds a store, so a third of them has to do.
  for (const moment of [...moments].filter((_, i) => i % 3 === Math.min(2, moments.size - 1))) {
    const point = await choosePoint(repository, [], new Date(moment).toISOString());
    const found = await withPoint(repository, point, quiet, async (source, { keyspaces }) => {
      const pieces = [];
      for await (const chunk of source.getAll(keyspaces[0]!.shards.flat()))
        pieces.push(...decodeChunk(chunk));
      const names = pieces.filter(({ header }) => header !== null).map(({ key }) => key);
      return [names.length, new Set(names).size, pieces.flatMap(({ elements }) => elements).length];
    });
    expect(found).toEqual([3004, 3004, sets.length * keys.length]);
  }
  await cli("restore", folder, "--keyspace", "f", "--as", "g");
  expect(await redis.mget(keys.map((key) => key.replace("f", "g")))).toEqual(keys.map(() => "1"));
});
