/** The typed client of the last release, and one that knows no resharding, at today's nodes. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import * as today from "../../src/entries/client.ts";
import { missing } from "../requirements.ts";
import { WAIT_LIMIT_MS } from "../timeout.ts";
import { TestCluster, until } from "./cluster.testkit.ts";
import { distOf, hasRelease, LAST_RELEASE, RELEASE_IN_HISTORY, RELEASES } from "./released.testkit.ts";

const KEYS = Array.from({ length: 12 }, (_, i) => `key${i}`);

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.create(3, { shards: 1 });
  cluster.start();
  await cluster.untilReady();
});
afterAll(() => cluster.end());

/** The tests use only what has kept its types since. */
async function clientOf(commit: string): Promise<typeof today> {
  return (await import(pathToFileURL(join(distOf(commit), "client/index.js")).href)) as typeof today;
}

async function open({ connect, register }: typeof today, name: string) {
  const keyspaces = { [name]: register<number>({ shards: 2 }) };
  const db = await connect(cluster.url, { keyspaces, ensure: true, timeout: WAIT_LIMIT_MS });
  onTestFinished(() => db.close());
  return db[name]!;
}

/** The values of each key, until all have had the last one, which is negative. */
async function valuesIn(changes: AsyncIterable<today.Change<number>>): Promise<number[][]> {
  const values = KEYS.map((): number[] => []);
  for await (const change of changes) {
    if (change.kind === "set") values[KEYS.indexOf(change.key)]!.push(change.value!);
    if (values.every((each) => each.at(-1) === -1)) break;
  }
  return values;
}

async function reshardWhile(name: string, shards: number, meanwhile?: () => Promise<void>): Promise<void> {
  const node = cluster.nodes[0]!;
  expect(await node.admin({ type: "keyspace-alter", name, limits: {}, shards })).toMatchObject({ ok: true });
  await until(async () => {
    await meanwhile?.();
    const found = (await node.status())?.keyspaces.find((each) => each.name === name);
    return found?.shards === shards && found.resharding === undefined;
  }, "resharding to end");
}

test("the last release's client watches, resumes and reads its writes while shards come and go", async ({
  skip,
}) => {
  skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
  const name = "spread";
  const keyspace = await open(await clientOf(LAST_RELEASE), name);
  const newer = await open(today, name);
  const [watch, newerWatch] = [keyspace.watch(), newer.watch()];
  const [from] = await Promise.all([watch.started(), newerWatch.started()]);
  const live = Promise.all([valuesIn(watch), valuesIn(newerWatch)]);
  const written: number[] = [];
  const write = async (value: number): Promise<void> => {
    written.push(value);
    await Promise.all(KEYS.map((key) => keyspace.set(key, value)));
    const read = await Promise.all(KEYS.map((key) => keyspace.get(key, { consistency: "sequential" })));
    expect(read).toEqual(KEYS.map(() => value));
  };
  const reshard = (shards: number) => reshardWhile(name, shards, () => write(written.length));

  await write(0);
  await reshard(4);
  const middle = keyspace.watch();
  const fromMiddle = await middle.started();
  const skipped = written.length;
  await middle.return();
  await reshard(1);
  await write(-1);

  const all = KEYS.map(() => written);
  expect(await live).toEqual([all, all]);
  expect(await valuesIn(keyspace.watch({ from }))).toEqual(all);
  const rest = KEYS.map(() => written.slice(skipped));
  expect(await valuesIn(keyspace.watch({ from: fromMiddle }))).toEqual(rest);
  expect(await keyspace.getMany(KEYS)).toEqual(KEYS.map(() => -1));
  expect(await keyspace.count()).toBe(KEYS.length);
  const listed: string[] = [];
  for await (const key of keyspace.keys()) listed.push(key);
  expect(listed.sort()).toEqual(KEYS.toSorted());

  expect(await valuesIn(newer.watch({ from: fromMiddle }))).toEqual(rest);
});

test("the last release's client watches a range keyspace that gains and loses shards, and waits for locks that move", async ({
  skip,
}) => {
  skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
  const { connect, register, lock } = await clientOf(LAST_RELEASE);
  const keyspaces = {
    ranged: register<number>({ placement: "range", shards: 2 }),
    locks: lock({ shards: 1 }),
  };
  const db = await connect(cluster.url, { keyspaces, ensure: true, timeout: WAIT_LIMIT_MS });
  onTestFinished(() => db.close());
  const watch = db.ranged.watch();
  const from = await watch.started();
  const live = valuesIn(watch);
  const written: number[] = [];
  const write = async (value = written.length): Promise<void> => {
    written.push(value);
    await Promise.all(KEYS.map((key) => db.ranged.set(key, value)));
  };
  const node = cluster.nodes[0]!;
  await reshardWhile("ranged", 3, write);
  const split = await node.admin({ type: "range-split", name: "ranged", key: "key4", shard: 2 });
  expect(split).toMatchObject({ ok: true });
  await until(async () => {
    await write();
    const layout = (await node.status())?.keyspaces.find(({ name }) => name === "ranged")?.layout;
    return layout?.move === null && layout.ranges.some(({ shard }) => shard === 2);
  }, "the range to move");
  await reshardWhile("ranged", 1, write);
  await write(-1);
  expect(await live).toEqual(KEYS.map(() => written));
  expect(await valuesIn(db.ranged.watch({ from }))).toEqual(KEYS.map(() => written));

  // The leases outlast the test, so only a release can end a wait.
  const options = { ttl: 600_000 };
  const held = await Promise.all(KEYS.map((key) => db.locks.acquire(key, options)));
  const waiting = Promise.all(KEYS.map((key) => db.locks.acquire(key, options)));
  await reshardWhile("locks", 3);
  expect(await Promise.all(held.map((each) => each.release()))).not.toContain(false);
  for (const [i, { token }] of (await waiting).entries()) expect(token).toBeGreaterThan(held[i]!.token);
});

test("a client that knows no resharding is told to upgrade, where it would miss changes", async ({
  skip,
}) => {
  skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
  const keyspace = await open(await clientOf(RELEASES["0.2.0"]), "early");
  const watch = keyspace.watch();
  await watch.started();
  await reshardWhile("early", 4);
  await expect(watch.next()).rejects.toThrow("needs a newer client");
  await Promise.all(KEYS.map((key) => keyspace.set(key, 1)));
  const reads = KEYS.map((key) => keyspace.get(key, { consistency: "sequential" }));
  await expect(Promise.all(reads)).rejects.toThrow("Upgrade the library");
});
