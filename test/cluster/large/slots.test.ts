/** Values of mixed sizes on real file systems, compared byte for byte. Needs Linux, root and loop devices. */
import { execFile, execFileSync } from "node:child_process";
import { createHash, randomInt } from "node:crypto";
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, statfsSync } from "node:fs";
import { statSync, symlinkSync, writeSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Redis } from "ioredis";
import { describe, expect, onTestFinished, test } from "vitest";
import { Volume, whyNoVolumes } from "../../../src/cli/tools/chaos/volumes.ts";
import { MIB } from "../../../src/server/options/kinds.ts";
import { extent } from "../../extent.ts";
import { missing } from "../../requirements.ts";
import { MAIN } from "../../runner/bundle.ts";
import { temporaryDirectory } from "../chaos/chaos.testkit.ts";
import { sleep, TestCluster, type TestNode, until } from "../cluster.testkit.ts";

const KEYS = Array.from({ length: 240 }, (_, i) => `k${i}`);
const WRITERS = 16;
const SIZES = [100, 3000, 16_384, 16_384, 16_384, 66_000, 72_000, 131_072, 140_000, 600_000];
const ROUNDS = extent({ gate: 2, soak: 10 });

/** Version 0 is a deletion. */
function valueOf(key: string, version: number): Buffer | null {
  if (version === 0) return null;
  const name = `${key} ${version} `;
  const outputLength = SIZES[version % SIZES.length]!;
  return Buffer.concat([Buffer.from(name), createHash("shake128", { outputLength }).update(name).digest()]);
}

/** NaN for a value that was never written to this key. */
function versionOf(key: string, value: Buffer | null): number {
  if (value === null) return 0;
  const version = Number(value.toString("latin1", 0, 30).split(" ")[1]);
  return version > 0 && value.equals(valueOf(key, version)!) ? version : NaN;
}

async function withClient<T>(node: TestNode, use: (redis: Redis) => Promise<T>): Promise<T> {
  const redis = await node.connected();
  return use(redis).finally(() => redis.disconnect());
}

const kvorum = (node: TestNode, ...args: string[]): Promise<{ stdout: string }> =>
  promisify(execFile)(process.execPath, [MAIN, ...args, `--url=http://127.0.0.1:${node.ports.http}`]);

const slotFiles = ({ directory }: TestNode): string[] =>
  readdirSync(join(directory, "state/values")).map((name) => join(directory, "state/values", name));
const slotBytes = (node: TestNode): number =>
  slotFiles(node).reduce((sum, path) => sum + statSync(path).size, 0);

class Model {
  /** The acknowledged version of each key, and those of later writes whose outcome is unknown. */
  readonly #allowed = new Map(KEYS.map((key) => [key, [0]]));
  #version = 0;
  #acknowledged = 0;

  /** Overwrites and deletes keys. `event` begins once that is well under way, and the writes end with it. */
  async writeDuring(node: TestNode, event: () => Promise<unknown>): Promise<void> {
    const over = new AbortController();
    const write = async (redis: Redis, writer: number): Promise<void> => {
      while (!over.signal.aborted) {
        const key = KEYS[writer + WRITERS * randomInt(KEYS.length / WRITERS)]!;
        if (!(await this.write(redis, key, randomInt(10) === 0 ? 0 : ++this.#version))) await sleep(200);
      }
    };
    const writers = Array.from({ length: WRITERS }, (_, i) => withClient(node, (redis) => write(redis, i)));
    const enough = this.#acknowledged + KEYS.length + randomInt(100);
    await until(async () => this.#acknowledged > enough, "writes")
      .then(event)
      .finally(() => over.abort());
    await Promise.all(writers);
  }

  async write(redis: Redis, key: string, version: number): Promise<boolean> {
    const value = valueOf(key, version);
    const isDone = await (value === null ? redis.del(key) : redis.set(key, value)).then(
      () => true,
      () => false,
    );
    this.#allowed.set(key, isDone ? [version] : [...this.#allowed.get(key)!, version]);
    this.#acknowledged += Number(isDone);
    return isDone;
  }

  async wrongAt(node: TestNode): Promise<string[]> {
    return (await versionsAt(node)).flatMap((version, i) =>
      this.#allowed.get(KEYS[i]!)!.includes(version) ? [] : `${KEYS[i]} has version ${version}`,
    );
  }
}

const versionsAt = (node: TestNode): Promise<number[]> =>
  withClient(node, async (redis) => {
    const versions: number[] = [];
    for (const key of KEYS) versions.push(versionOf(key, await redis.getBuffer(key)));
    return versions;
  });

async function startOnVolumes(size: number): Promise<{ cluster: TestCluster; volumes: Volume[] }> {
  const folder = temporaryDirectory();
  const cluster = await TestCluster.create(size, { shards: 2, optimised: true });
  const volumes: Volume[] = [];
  onTestFinished(() => cluster.end().finally(() => volumes.forEach((volume) => volume.remove())));
  for (const { name, directory } of cluster.nodes) {
    volumes.push(new Volume(join(folder, name)));
    mkdirSync(join(volumes.at(-1)!.path, "data"));
    symlinkSync(join(volumes.at(-1)!.path, "data"), directory);
  }
  cluster.start();
  await cluster.untilWhole();
  return { cluster, volumes };
}

function fillUpTo({ path }: Volume, freeBytes: number): void {
  const { bavail, bsize } = statfsSync(path);
  execFileSync("fallocate", ["-l", String(bavail * bsize - freeBytes), join(path, `filler-${freeBytes}`)]);
}

describe.skipIf(missing("loop devices with ext4", whyNoVolumes() !== null))("values in slots", () => {
  test(
    "outlast power cuts and kills, and a full disk gets their space back",
    { timeout: 600_000 },
    async () => {
      const { cluster, volumes } = await startOnVolumes(1);
      const [node, volume, model] = [cluster.nodes[0]!, volumes[0]!, new Model()];
      for (let round = 0; round < 2 * ROUNDS; round++) {
        const cutsPower = round % 2 === 0;
        await model.writeDuring(node, () => {
          if (cutsPower) volume.cutPower();
          return node.signal("SIGKILL");
        });
        if (cutsPower) volume.restorePower();
        node.start();
        await cluster.untilReady();
        expect(await model.wrongAt(node)).toEqual([]);
      }
      // A young node makes its ballast only near its reserve. Without it, writes under way can take the last room.
      fillUpTo(volume, 1024 * MIB);
      const ballast = join(node.directory, "ballast");
      await until(async () => statSync(ballast, { throwIfNoEntry: false })?.size === 64 * MIB, "the ballast");
      await model.writeDuring(node, async () => {
        fillUpTo(volume, 40 * MIB);
        await withClient(node, (redis) =>
          until(
            () =>
              redis.set("small", "1").then(
                () => false,
                () => true,
              ),
            "writes to be refused",
          ),
        );
      });
      expect([await model.wrongAt(node), slotBytes(node) > 8 * MIB]).toEqual([[], true]);
      await withClient(node, async (redis) => {
        for (const key of KEYS.slice(6)) await until(() => model.write(redis, key, 0), "a deletion");
      });
      await until(async () => slotBytes(node) < 4 * MIB, "the files to shrink");
      await node.signal("SIGKILL");
      node.start();
      // Its disk is still full, so it does not call itself ready.
      await until(async () => (await node.status())?.waiting === null, "the start");
      expect(await model.wrongAt(node)).toEqual([]);
    },
  );

  test("are backed up, and copied to a damaged node, beside overwrites", { timeout: 600_000 }, async () => {
    const { cluster } = await startOnVolumes(3);
    const [first, , damaged] = cluster.nodes as [TestNode, TestNode, TestNode];
    const [model, backups] = [new Model(), join(temporaryDirectory(), "backups")];
    await withClient(first, (redis) => redis.set("deleted", Buffer.alloc(72_000, "secret")));
    const hasSecret = (path: string): boolean => readFileSync(path).includes("secretsecret");
    await model.writeDuring(first, () => until(async () => slotFiles(first).some(hasSecret), "a flush"));
    await withClient(first, (redis) => redis.del("deleted"));
    await model.writeDuring(first, () => kvorum(first, "backup", backups));

    const { id } = (await damaged.status())!;
    await damaged.signal("SIGTERM");
    const path = slotFiles(damaged).find((each) => each.endsWith("147456.slots"))!;
    const [bytes, file] = [readFileSync(path), openSync(path, "r+")];
    for (let at = 5000; at < bytes.length; at += 147_456)
      writeSync(file, Buffer.of(bytes[at]! ^ 1), 0, 1, at);
    closeSync(file);
    rmSync(join(damaged.directory, "state/VERIFIED"));
    damaged.start();
    await model.writeDuring(first, () =>
      until(async () => {
        const status = await damaged.status();
        return status?.ready === true && status.id !== id && status.replicas.length > 2;
      }, "the repair"),
    );
    await cluster.untilWhole();
    const areEqual = async (): Promise<boolean> => {
      const { stdout } = await kvorum(first, "verify").catch((error: { stdout: string }) => error);
      expect(stdout).not.toMatch(/wrong|differ/);
      return stdout.match(/default\/\d +equal +n\d n\d n\d/g)?.length === 2;
    };
    await until(areEqual, "a comparison of all replicas");
    expect(await model.wrongAt(first)).toEqual([]);

    await kvorum(first, "restore", backups, "--keyspace=default", "--replace");
    const restored = await versionsAt(first);
    expect([restored.filter(Number.isNaN), restored.filter(Boolean).length > 100]).toEqual([[], true]);
    expect(await withClient(first, (redis) => redis.exists("deleted"))).toBe(0);
  });
});
