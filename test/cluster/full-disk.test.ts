/**
 * A volume that somebody else fills to the last byte, under a node and before its start. Small volumes can be made by
 * root only.
 */
import { spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Store } from "../../src/core/world.ts";
import { openLevelStore } from "../../src/io/storage/state/level-store.ts";
import { call } from "../../src/io/storage/state/world.testkit.ts";
import { TestCluster, type TestNode, until } from "./cluster.testkit.ts";
import { missing } from "../requirements.ts";

const MIB = 1024 * 1024;

let cluster: TestCluster;
let node: TestNode;
let isMounted = false;

beforeAll(async () => {
  cluster = await TestCluster.create(1, { shards: 2 });
  node = cluster.nodes[0]!;
  mkdirSync(node.directory);
  isMounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=160m", "none", node.directory]).status === 0;
});

afterAll(async () => {
  await node.signal("SIGKILL");
  if (isMounted) spawnSync("umount", [node.directory]);
  await cluster.end();
});

const filler = (): string => join(node.directory, "of-somebody-else");

function fillVolume(): void {
  for (let bytes = MIB; bytes > 0; bytes = Math.floor(bytes / 2)) {
    try {
      for (;;) appendFileSync(filler(), new Uint8Array(bytes));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    }
  }
}

test("a store whose write failed on a full volume takes writes again once it was opened anew, and has lost nothing", async (context) => {
  context.skip(missing("the right to mount a volume", !isMounted));
  const folder = join(node.directory, "store");
  mkdirSync(folder);
  const value = new Uint8Array(MIB).fill(7);
  const write = (store: Store, i: number): Promise<void> =>
    call((done) => store.write([{ type: "put", key: Uint8Array.of(i), value }], done));
  const store = await call<Store>((done) => openLevelStore(folder, done));
  await write(store, 0);
  fillVolume();
  await expect(write(store, 1)).rejects.toMatchObject({ kind: "full" });
  rmSync(filler());
  await expect(write(store, 1)).rejects.toMatchObject({ kind: "full" });
  expect(store.isStuck).toBe(true);
  await call((done) => store.close(done));
  const anew = await call<Store>((done) => openLevelStore(folder, done));
  await write(anew, 2);
  expect([0, 2].map((i) => anew.get(Uint8Array.of(i))?.length)).toEqual([MIB, MIB]);
  await call((done) => anew.close(done));
  rmSync(folder, { recursive: true });
});

const problem = async (): Promise<string | undefined> => (await node.status())?.obstacle?.problem;

test("a node goes on by itself when a full volume has room again, and has everything that it acknowledged", async (context) => {
  context.skip(missing("the right to mount a volume", !isMounted));
  node.start();
  await cluster.untilReady();
  const redis = node.client();
  await until(async () => redis.status === "ready", "a connection");
  const acknowledged: string[] = [];
  const write = async (key: string): Promise<boolean> => {
    const [outcome] = await Promise.allSettled([redis.set(key, key.padEnd(2000))]);
    if (outcome.status === "fulfilled") acknowledged.push(key);
    return outcome.status === "fulfilled";
  };
  await Promise.all(Array.from({ length: 500 }, (_, i) => write(`before-${i}`)));
  fillVolume();
  // What was acknowledged has to be stored now, and cannot.
  await until(async () => !(await write(`during-${acknowledged.length}`)), "a refusal");
  expect(await problem()).toBe("disk-full");
  rmSync(filler());
  await until(() => write(`after-${acknowledged.length}`), "a write");
  await until(async () => (await node.status())?.storage.overlayBytes === 0, "all to be stored");

  await node.signal("SIGKILL");
  rmSync(join(node.directory, "ballast"), { force: true });
  fillVolume();
  node.start();
  await until(async () => (await problem()) === "disk-full", "the node to say what it waits for");
  rmSync(filler());
  await cluster.untilReady();
  await until(async () => redis.status === "ready", "a connection");
  const values = await Promise.all(acknowledged.map((key) => redis.get(key)));
  expect(values).toEqual(acknowledged.map((key) => key.padEnd(2000)));
  redis.disconnect();
});

test.for(["running", "stopped"])(
  "deleting gets a node out of a volume that was filled to the last byte while it was %s",
  async (state, context) => {
    context.skip(missing("the right to mount a volume", !isMounted));
    cluster.start();
    await cluster.untilReady();
    const redis = await node.connected();
    const ballast = (): number | undefined =>
      statSync(join(node.directory, "ballast"), { throwIfNoEntry: false })?.size;
    await until(async () => ballast() === 20 * MIB, "the ballast");
    const keys = Array.from({ length: 20 }, (_, i) => `large-${i}`);
    for (const key of keys) await redis.setrange(key, 2 * MIB, "x");
    // Deleting frees only what is on the disk, and writes resume only above the reserve.
    await until(async () => (await node.status())?.storage.overlayBytes === 0, "all to be stored");
    // A node that ran meanwhile could remove its ballast, whose room the filler would then take too.
    await node.signal(state === "stopped" ? "SIGTERM" : "SIGSTOP");
    fillVolume();
    if (state === "running") await node.signal("SIGCONT");
    cluster.start();
    await until(
      async () => (await problem()) === "disk-full" && redis.status === "ready",
      "the disk to be full",
    );
    const succeeds = async (call: Promise<unknown>): Promise<boolean> =>
      (await Promise.allSettled([call]))[0].status === "fulfilled";
    await until(() => succeeds(redis.del(keys)), "a deletion");
    await until(() => succeeds(redis.set("after", "x")), "a write");
    expect(await redis.exists(keys)).toBe(0);
    redis.disconnect();
    rmSync(filler());
  },
);
