import { mkdtemp, readFile, readdir, rm, stat, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import type { Store } from "../../../core/world.ts";
import { realClock, VirtualClock } from "../../world/clocks.testkit.ts";
import { openLevelStore } from "./level-store.ts";
import { SimulatedStoreDisk } from "../../../sim/world/simulated-store.ts";
import { describeStore } from "./store.testkit.ts";
import { bytes, call, text } from "./world.testkit.ts";
import { extent, seeds } from "../../../../test/extent.ts";

describeStore("the level store", async () => {
  const folder = await mkdtemp(join(tmpdir(), "kvorum-store-"));
  return {
    open: () => call<Store>((done) => openLevelStore(join(folder, "state"), done)),
    remove: () => rm(folder, { recursive: true }),
  };
});

describeStore("the simulated store", async () => {
  const random = new SeededRandom(1);
  const disk = new SimulatedStoreDisk({ clock: realClock, random, latency: { min: 0, max: 0 } });
  return {
    open: () => call<Store>((done) => disk.open(done)),
    remove: async () => undefined,
  };
});

test("a level store whose description is damaged is refused, and says so", async () => {
  const folder = await mkdtemp(join(tmpdir(), "kvorum-store-"));
  const path = join(folder, "state");
  const store = await call<Store>((done) => openLevelStore(path, done));
  await call<void>((done) => store.write([{ type: "put", key: bytes("a"), value: bytes("1") }], done));
  await call<void>((done) => store.close(done));
  const manifest = (await readdir(path)).find((name) => name.startsWith("MANIFEST"))!;
  await truncate(join(path, manifest), 10);
  await expect(call<Store>((done) => openLevelStore(path, done))).rejects.toMatchObject({
    name: "DiskError",
    kind: "corrupt",
  });
  await rm(folder, { recursive: true });
});

test("a level store whose description is damaged in its last record is refused with file and place", async () => {
  const folder = await mkdtemp(join(tmpdir(), "kvorum-store-"));
  const path = join(folder, "state");
  await call<void>((done) =>
    openLevelStore(path, (error, store) => (error ? done(error) : store!.close(done))),
  );
  const manifest = join(
    path,
    (await readdir(path)).find((name) => name.startsWith("MANIFEST"))!,
  );
  const content = await readFile(manifest);
  content[content.length - 1]! ^= 1;
  await writeFile(manifest, content);
  await expect(call<Store>((done) => openLevelStore(path, done))).rejects.toMatchObject({
    kind: "corrupt",
    path: manifest,
    message: expect.stringMatching(/offset \d+: checksum mismatch/),
  });
  await rm(folder, { recursive: true });
});

test("a level store where a file is in the way is refused as an input/output error with the path", async () => {
  const folder = await mkdtemp(join(tmpdir(), "kvorum-store-"));
  await writeFile(join(folder, "state"), "not a folder");
  const opening = call<Store>((done) => openLevelStore(join(folder, "state"), done));
  await expect(opening).rejects.toMatchObject({ kind: "io", path: join(folder, "state") });
  await rm(folder, { recursive: true });
});

test("a simulated crash keeps completed writes, and a prefix of pending ones, each whole", () => {
  const outcomes = new Set<string>();
  for (const seed of seeds(extent({ gate: 200, soak: 5000 }))) {
    const clock = new VirtualClock();
    const random = new SeededRandom(seed);
    const disk = new SimulatedStoreDisk({ clock, random });
    let store: Store | undefined;
    const open = (): Store => {
      store = undefined;
      disk.open((_, opened) => (store = opened));
      clock.runUntil(() => store !== undefined);
      return store!;
    };
    const first = open();
    let completed = 0;
    for (let i = 1; i <= 5; i++) {
      const value = bytes(`${i}`);
      first.write(
        [
          { type: "put", key: bytes("a"), value },
          { type: "put", key: bytes("b"), value },
        ],
        () => (completed = i),
      );
    }
    clock.run(random.next() * 25);
    const before = completed;
    disk.crash();
    clock.run(1000);
    expect(completed).toBe(before);
    const second = open();
    const a = Number(text(second.get(bytes("a"))) ?? 0);
    expect(Number(text(second.get(bytes("b"))) ?? 0)).toBe(a);
    expect(a).toBeGreaterThanOrEqual(before);
    outcomes.add(`${a - before}`);
    expect(() => first.get(bytes("a"))).toThrow("closed");
  }
  expect(outcomes.size).toBeGreaterThan(3);
});

test("a full simulated disk refuses writes until there is space; a failed write is the handle's last", () => {
  const clock = new VirtualClock();
  const disk = new SimulatedStoreDisk({ clock, random: new SeededRandom(1) });
  const results: string[] = [];
  disk.open((_, store) => {
    const write = (value: string) =>
      store!.write([{ type: "put", key: bytes("k"), value: bytes(value) }], (error) =>
        results.push(error === null ? value : `${value}: ${error.kind}`),
      );
    disk.setFull(true);
    write("1");
    clock.setTimer(100, () => {
      disk.setFull(false);
      write("2");
    });
    clock.setTimer(200, () => {
      disk.failNextWrite();
      write("3");
      write("4");
    });
  });
  clock.run(1000);
  expect(results).toEqual(["1: full", "2", "3: io", "4: io"]);
});

test("a stalled simulated disk answers once it goes on", () => {
  const clock = new VirtualClock();
  const disk = new SimulatedStoreDisk({ clock, random: new SeededRandom(1) });
  let done = false;
  disk.open((_, store) => {
    disk.setDelay(Infinity);
    store!.write([], () => (done = true));
  });
  clock.run(10_000);
  expect(done).toBe(false);
  disk.setDelay(0);
  clock.run(10);
  expect(done).toBe(true);
});

test("a level store gives back the room of deleted records when it is asked to, also of those that a former process deleted", async () => {
  const folder = await mkdtemp(join(tmpdir(), "kvorum-store-"));
  const path = join(folder, "state");
  // Small enough for tables to be made; with four of them LevelDB would merge by itself.
  const open = (): Promise<Store> =>
    call<Store>((done) => openLevelStore(path, done, { writeBufferBytes: 262_144 }));
  const size = async (): Promise<number> => {
    const files = (await readdir(path)).filter((name) => name.endsWith(".ldb"));
    const sizes = await Promise.all(files.map((name) => stat(join(path, name))));
    return sizes.reduce((sum, file) => sum + file.size, 0);
  };
  const random = new SeededRandom(1);
  const keys = Array.from({ length: 60 }, (_, i) => bytes(`key ${i}`));
  for (const isReopened of [false, true]) {
    let store = await open();
    const puts = keys.map((key) => ({ type: "put", key, value: random.bytes(10_000) }) as const);
    for (const put of puts) await call<void>((done) => store.write([put], done));
    const deletes = keys.slice(1).map((key) => ({ type: "delete", key }) as const);
    await call<void>((done) => store.write(deletes, done));
    if (isReopened) {
      await call<void>((done) => store.close(done));
      store = await open();
    }
    // Tables are written and deleted in the background.
    await expect.poll(size).toBeGreaterThan(300_000);
    await call<void>((done) => store.reclaim!(done));
    await expect.poll(size).toBeLessThan(100_000);
    expect(new Uint8Array(store.get(keys[0]!)!)).toEqual(puts[0]!.value);
    await call<void>((done) => store.close(done));
  }
  await rm(folder, { recursive: true });
});
