/** What the restore points of `kvorum backup --follow` hold. */
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { choosePoint } from "../../../src/cli/admin/backup/choose.ts";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { call } from "../../../src/data/data.testkit.ts";
import { callIn } from "../../../src/data/engine/database-call.ts";
import { linkTo, type Piece } from "../../../src/data/engine/keys/backup-pieces.ts";
import { newCollectionHeader } from "../../../src/data/engine/records/header.ts";
import { SET } from "../../../src/data/types/set/sets.ts";
import { Node } from "../../../src/node/node.ts";
import { encodeChunk } from "../../../src/server/backup/chunks.ts";
import { withPoint } from "../../../src/server/backup/point.ts";
import type { Manifest } from "../../../src/server/backup/repository/manifest.ts";
import { Repository } from "../../../src/server/backup/repository/repository.ts";
import { Folder } from "../../../src/server/backup/storage/folder.ts";
import { examplesOf, root, wordsOf, start, KEYSPACES, STORIES, filesOf, useRoot } from "./manual.testkit.ts";

useRoot();

const [, , following] = examplesOf("backups.md");

test("each restore point of --follow equals a backup taken then, even after a keyspace drop", async () => {
  const { cli, send, redis, env } = await start();
  for (const keyspace of KEYSPACES) await cli(`keyspace create ${keyspace}`);
  await redis.sadd(
    "{s}old",
    Array.from({ length: 700 }, (_, i) => String(i).padEnd(1000, "x")),
  );
  await send("sadd likes:old a b");
  // A collection that is half restored when the first backup is taken.
  const half = { key: "staged", follows: "", elements: [{ id: "a", value: Buffer.alloc(0) }], header: null };
  const other = {
    ...half,
    follows: linkTo(half),
    elements: [{ id: "b", value: Buffer.alloc(0) }],
    header: newCollectionHeader(SET, 1, 2),
  };
  const post = (path: string, body: Uint8Array | string) =>
    fetch(`http://${env.KVORUM_URL}/v1/restore/${path}`, { method: "POST", body: Buffer.from(body) });
  const stage = async (piece: Piece) =>
    (await post("keys?keyspace=default&floor=0&token=run/r", encodeChunk([piece]))).json();
  const owner = { id: "r", command: "", backup: "", time: 0, startedAt: 0 };
  const keys = { keyspace: "default", prefix: "staged", owner };
  await post("close", JSON.stringify([{ ...keys, succeeds: [] }]));
  await stage(half);

  const { run, printed, signal, err } = fakeProcess({ env });
  const lines = following!.map((line) => line.replace("backups", "backups-f"));
  const ended = run(...wordsOf(`${lines[0]!.replace("48", "1")} --resolution 100ms`));
  onTestFinished(() => signal("SIGTERM"));
  await printed(/^backup /);
  const [followed, plain] = ["backups-f", "backups-p"].map(
    (name) => new Repository(new Folder(join(root, name))),
  ) as [Repository, Repository];
  const nextMoment = async (): Promise<string> => {
    const newest = async () => (await choosePoint(followed, [], undefined)).time;
    // Twice: replicas that merge are marked before a moment's time is read.
    for (const _ of [1, 2]) await expect.poll(newest).toBeGreaterThan(Date.now());
    return new Date(await newest()).toISOString();
  };
  const sendAll = async (...writes: string[]): Promise<void> => {
    for (const write of writes) await send(write);
  };
  const moments: { at: string; id: string }[] = [];
  expect(await stage(other)).toMatchObject({ restored: 1 });
  await post("open", JSON.stringify([keys]));
  for (const step of [
    () =>
      sendAll(...STORIES.map(([write]) => write).filter((write) => !/flags:|directory|ledger/.test(write))),
    () =>
      sendAll(
        "rename {s}old {s}new",
        "sadd {s}new y",
        "hset {s}old f v",
        "lpop list",
        "srem likes:old a",
        "del likes:h carts:us:1",
      ),
    () => redis.set(Buffer.from([0xff, 0, 0xfe]), Buffer.alloc(1_500_000, "large")),
    () => sendAll("flushall", "rpush list anew", "ledger.append log a"),
  ]) {
    await step();
    const at = await nextMoment();
    moments.push({ at, id: (JSON.parse(await cli("backup backups-p --json")) as { id: string }).id });
  }
  await cli("keyspace drop carts --yes");
  await nextMoment();
  expect(await cli("status --all")).toMatch(/Last backup: .* ago; changes are kept up to .* ago/);
  signal("SIGTERM");
  expect(await ended).toBe(0);
  expect(err()).toMatch(/flags \(paxos\) are not kept/);
  expect(await followed.ids()).toHaveLength(1);

  const quiet = { signal: new AbortController().signal, retryForMs: 0, onRetry() {}, onProgress() {} };
  const contentOf = ({ keyspaces }: Manifest) =>
    keyspaces.map(({ spec, keys, shards }) => [spec.name, keys, shards]);
  for (const { at, id } of moments) {
    const replayed = await withPoint(
      followed,
      await choosePoint(followed, [], at),
      quiet,
      async (_, manifest) => manifest,
    );
    expect(contentOf(replayed)).toEqual(contentOf(await plain.manifest(id)));
  }
  expect(await cli(lines[1]!.replace("14:03:19Z", moments[0]!.at))).toContain("carts: 1 key restored");
  expect(await redis.get("carts:eu:1")).toBe("a");
  expect(await cli("backup verify backups-f")).toContain("sound");
  await cli("backup backups-f --keep 1");
  expect(filesOf("backups-f/changes")).toEqual([]);
});

test("backups and restore points include elements that no blocked client has collected", async () => {
  const readied = vi.spyOn(Node.prototype, "whenReady");
  const { cli, send, env } = await start();
  const node = readied.mock.contexts.at(-1) as Node;
  readied.mockRestore();
  /** An attempt of a waiter whose node does nothing else. */
  const attempt = (waiter: string, key: string) =>
    new Promise((done) =>
      node.execute(callIn(0, call(".wish-turn", waiter.padEnd(11, "-"), "blpop", key, 0)), {}, done),
    );
  for (const key of ["early", "taken", "late"]) await attempt(key, key);
  await send("rpush early a");
  await send("rpush taken a b");
  const { run, printed, signal } = fakeProcess({ env });
  const ended = run(...wordsOf("backup backups-o --follow --resolution 100ms"));
  onTestFinished(() => signal("SIGTERM"));
  await printed(/^backup /);
  const repository = new Repository(new Folder(join(root, "backups-o")));
  const [first] = await repository.ids();
  await attempt("taken", "taken");
  await send("rpush late a b");
  const pushedAt = Date.now();
  await expect
    .poll(async () => (await choosePoint(repository, [], undefined)).time)
    .toBeGreaterThan(pushedAt);
  signal("SIGTERM");
  expect(await ended).toBe(0);

  const restored = async (flags: string): Promise<unknown[]> => {
    await send("flushall");
    await cli(`restore backups-o${flags}`);
    return Promise.all(["early", "taken", "late"].map((key) => send(`lrange ${key} 0 -1`)));
  };
  expect(await restored(` --at ${first}`)).toEqual([["a"], ["a", "b"], []]);
  expect(await restored("")).toEqual([["a"], ["b"], ["a", "b"]]);
});
