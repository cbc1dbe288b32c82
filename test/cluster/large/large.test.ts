/** Real nodes whose data lies deep in LevelDB, which the simulator replaces and small tests never make compact. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createWriteStream, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { nodeId } from "../../../src/core/ids.ts";
import { Manifest } from "../../../src/io/storage/leveldb/manifest.ts";
import { MIB } from "../../../src/server/options/kinds.ts";
import { SimulatedRandom } from "../../../src/sim/simulated-random.ts";
import { extent } from "../../extent.ts";
import { MAIN } from "../../runner/bundle.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { sleep, TestCluster, type TestNode } from "../cluster.testkit.ts";
import { Model, SLOTS, upTo, VALUE_BYTES, withClient } from "./model.testkit.ts";

const CI_MIB = 40;
/** The live data at the end. */
const SIZE_MIB = Number(process.env["TEST_LARGE_MIB"] ?? extent({ gate: CI_MIB, soak: 160 }));
const REPLACES_AND_RESTORES = SIZE_MIB > CI_MIB;
/** A node reads all its data when it starts, and copies it when it catches up. */
const WAIT_MS = WAIT_LIMIT_MS * (1 + SIZE_MIB / 256);

/** Of every eight neighbours, three are overwritten and mostly deleted. The others are written later. */
const CHURNED = SLOTS.filter((slot) => slot % 8 < 3);
const LATER = [[3], [4], [5, 6, 7]].map((places) => SLOTS.filter((slot) => places.includes(slot % 8)));
/** So many batches are treated in that way. The rest is written once, and makes up the size. */
const HOT = 200 + Math.min(Math.ceil(SIZE_MIB / 2), 1200);
const BATCHES = Math.ceil(((SIZE_MIB * MIB) / VALUE_BYTES + HOT * CHURNED.length) / SLOTS.length);

async function startCluster(size: number): Promise<TestCluster> {
  // Caches and buffers grow with the data, and have their default sizes from 4 GiB on.
  const args = [`--limits-memory-bytes=${128 + SIZE_MIB}MiB`];
  const cluster = await TestCluster.create(size, { shards: 1, optimised: true, args });
  onTestFinished(() => cluster.end());
  cluster.start();
  await cluster.untilWhole();
  return cluster;
}

/** `untilWhole` allows a lag of more entries than this test may write. */
async function untilCaughtUp(cluster: TestCluster): Promise<void> {
  const check = async (): Promise<void> => {
    const states = await Promise.all(cluster.nodes.map((node) => node.status()));
    expect(states).toMatchObject(states.map(() => ({ ready: true })));
    const applied = states.map(
      (state) => new Map(state!.replicas.map((each) => [each.group, each.appliedIndex])),
    );
    for (const each of applied) expect(each).toEqual(applied[0]);
  };
  await vi.waitFor(check, { timeout: WAIT_MS, interval: 200 });
  await cluster.untilWhole();
}

/** Starts a command. `failure` resolves to its error output, or to null if it succeeds. */
function launch(node: TestNode, ...args: string[]) {
  const child = spawn(process.execPath, [MAIN, ...args, `--url=http://127.0.0.1:${node.ports.http}`], {});
  onTestFinished(() => void child.kill("SIGKILL"));
  const ended = Promise.all([once(child, "exit"), text(child.stderr)]);
  return { stdout: child.stdout, failure: ended.then(([[code], said]) => (code === 0 ? null : said)) };
}

async function kvorum(node: TestNode, ...args: string[]) {
  const { stdout, failure } = launch(node, ...args);
  return { output: await text(stdout), failure: await failure };
}

async function verify(node: TestNode, ...keyspace: string[]): Promise<void> {
  const { output, failure } = await kvorum(node, "verify", ...keyspace);
  expect(output).not.toMatch(/wrong|differ/);
  // A replica has five seconds to flush and take its snapshot, and a compaction can hold it up for longer.
  if (/unknown \(it (did not answer|was busy)/.test(output)) return verify(node, ...keyspace);
  expect(output).toMatch(/hashes\/0 +equal +n\d n\d n\d/);
  expect(failure).toBeNull();
}

/** Resolves once the backup has its snapshots. It then trickles into the file, until the result is called. */
async function beginSlowBackup(node: TestNode, path: string): Promise<() => Promise<void>> {
  const { stdout, failure } = launch(node, "backup", "-");
  const file = createWriteStream(path);
  let isSlow = true;
  async function* trickle(): AsyncGenerator<Buffer> {
    for await (const piece of stdout) {
      yield piece;
      if (isSlow) await sleep(1000);
    }
  }
  const saved = pipeline(trickle, file);
  await expect.poll(() => file.bytesWritten).toBeGreaterThan(VALUE_BYTES);
  return async () => {
    const early = file.bytesWritten;
    isSlow = false;
    await saved;
    expect(await failure).toBeNull();
    expect(early, "the backup has outlasted the writes").toBeLessThan(file.bytesWritten / 2);
  };
}

async function manifestIn(directory: string): Promise<Manifest> {
  const manifest = new Manifest(join(directory, "state"));
  expect(await manifest.read()).toBeNull();
  return manifest;
}

/** The tables that compactions have replaced. They stay on the disk for as long as any reader is open. */
async function replacedTablesIn(directory: string): Promise<number> {
  const stored = readdirSync(join(directory, "state")).filter((name) => name.endsWith(".ldb"));
  return stored.length - (await manifestIn(directory)).tables.size;
}

async function expectAsModel(cluster: TestCluster, model: Model): Promise<void> {
  // Empties the caches.
  await Promise.all(cluster.nodes.map((node) => node.signal("SIGTERM")));
  for (const { name, directory } of cluster.nodes)
    expect
      .soft((await manifestIn(directory)).hasEverSplit, `${name} had a key in two tables of a level`)
      .toBe(false);
  cluster.start();
  await untilCaughtUp(cluster);
  for (const node of cluster.nodes) {
    expect(await node.metric("snapshot_bytes_total"), "bytes of snapshots after a restart").toBe(0);
    const forwarded = await node.metric("requests_forwarded_total");
    expect((await model.wrongAt(node)).slice(0, 20), `wrong at ${node.name}`).toEqual([]);
    expect((await node.metric("requests_forwarded_total")) - forwarded, "reads of other replicas").toBe(0);
  }
  expect((await withClient(cluster, (db) => model.wrongRows(db))).slice(0, 20)).toEqual([]);
}

async function expectDeepAndUndamaged({ directory }: TestNode): Promise<void> {
  const log = readFileSync(`${directory}.log`, "utf8");
  expect(log.split("\n").filter((line) => /"level":[56]0|damaged|repair/.test(line))).toEqual([]);
  const manifest = await manifestIn(directory);
  const bytesFrom = (level: number): number =>
    [...manifest.tables.values()].reduce((sum, table) => sum + (table.level >= level ? table.size : 0), 0);
  // LevelDB's block cache adds at most a quarter.
  const cacheBytes = 1.25 * Number(/"recordCacheBytes":(\d+)/.exec(log)![1]);
  expect(bytesFrom(0), "bytes in LevelDB").toBeGreaterThan(3 * cacheBytes);
  expect(bytesFrom(2), "bytes in its third level and below").toBeGreaterThan(cacheBytes);
}

test(`${SIZE_MIB} MiB stay as written and deleted`, { timeout: 10 * WAIT_MS }, async () => {
  const cluster = await startCluster(3);
  const [n1, n2, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
  const ids = () => Promise.all(cluster.nodes.map(async (node) => (await node.status())!.id));
  const firstIds = await ids();
  const backup = `${n1.directory}.backup`;
  const random = new SimulatedRandom(1);
  const model = new Model(upTo(BATCHES).map(() => new Uint8Array(SLOTS.length)));
  const hot = random.shuffle(upTo(BATCHES)).slice(0, HOT);

  const backedUp = await withClient(cluster, async (db) => {
    const write = (version: number, slots: () => number[]) =>
      model.write(db, random.shuffle(hot), version, slots);
    await model.write(db, upTo(BATCHES), 1, (batch) => (hot.includes(batch) ? CHURNED : SLOTS));
    await untilCaughtUp(cluster);
    const finishBackup = await beginSlowBackup(n1, backup);
    const atBackup = model.copy();

    await Promise.all([verify(n1, "hashes"), write(2, () => CHURNED)]);

    const sent = async () =>
      (await n1.metric("snapshot_bytes_total")) + (await n2.metric("snapshot_bytes_total"));
    const sentBefore = await sent();
    expect(n3.isRunning).toBe(true);
    await Promise.all([write(3, () => CHURNED), n3.signal("SIGKILL")]);
    n3.start();
    await expect.poll(sent, { timeout: WAIT_MS }).toBeGreaterThan(sentBefore);
    await write(0, () => CHURNED.filter(() => random.chance(6 / 7)));

    // Another write to a deleted record would hide that it has returned. Its neighbours push it down instead.
    for (const slots of LATER.slice(0, 2)) await write(1, () => slots);
    await untilCaughtUp(cluster);
    expect((await sent()) - sentBefore, "bytes of snapshots").toBeGreaterThan(atBackup.liveBytes / 2);
    await finishBackup();

    if (REPLACES_AND_RESTORES) {
      await n2.signal("SIGKILL");
      rmSync(n2.directory, { recursive: true });
      n2.start();
    }
    // Writes in the order of the keys make narrow compactions, which take a table without its neighbours.
    await model.write(
      db,
      hot.toSorted((a, b) => a - b),
      1,
      () => LATER[2]!,
    );
    await untilCaughtUp(cluster);
    return atBackup;
  });

  await expectAsModel(cluster, model);
  await verify(n1);
  for (const { directory } of cluster.nodes)
    await expect.poll(() => replacedTablesIn(directory), { timeout: WAIT_MS }).toBe(0);
  // A node that repairs itself gets a new id too.
  expect(await ids()).toEqual(REPLACES_AND_RESTORES ? firstIds.with(1, nodeId(4)) : firstIds);
  await Promise.all(cluster.nodes.map((node) => node.signal("SIGKILL")));
  for (const node of cluster.nodes) await expectDeepAndUndamaged(node);

  if (!REPLACES_AND_RESTORES) return;
  const restored = await startCluster(1);
  expect(await kvorum(restored.nodes[0]!, "restore", backup)).toMatchObject({ failure: null });
  await expectAsModel(restored, backedUp);
});
