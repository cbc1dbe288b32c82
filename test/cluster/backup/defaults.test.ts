/** What backups and restores keep safe without being asked: tokens, users, intact backups, and file modes. */
import { execFile } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { RECOVERY_LEAP } from "../../../src/core/replication/recovery-leap.ts";
import { PIECE } from "../../../src/data/engine/work.ts";
import { firstSerialOf } from "../../../src/data/types/directory/serials.ts";
import { Restore } from "../../../src/server/backup/restore.ts";
import { Folder } from "../../../src/server/backup/storage/folder.ts";
import { missing } from "../../requirements.ts";
import { MAIN } from "../../runner/bundle.ts";
import { root, start, useRoot, wordsOf } from "./manual.testkit.ts";

useRoot();

type Cluster = Awaited<ReturnType<typeof start>>;

async function tokensOf({ send }: Cluster): Promise<{ lock: number; lease: number }> {
  const joined = (await send("directory.join rooms http://127.0.0.1:1")) as unknown[];
  const lock = (await send("lock.acquire report me 1000")) as number;
  return { lock, lease: joined[joined.indexOf("lease") + 1] as number };
}

/** Until it is restored, each restore finds a damaged key. */
function findDamage() {
  const spy = vi.spyOn(Restore.prototype, "close").mockImplementation(function (this: Restore) {
    this.damagedKeys.add("jobs");
    return close.call(this);
  });
  onTestFinished(() => spy.mockRestore());
  return spy;
}
const close = Object.getOwnPropertyDescriptor(Restore.prototype, "close")!.value as Restore["close"];

test("a second restore of one backup outruns the first one's cluster and its recoveries", async () => {
  const [source, first, second] = await Promise.all([start(), start(), start()]);
  await source.cli("backup backups-twice");
  await first.cli("restore backups-twice");
  const { lock } = await tokensOf(first);
  await source.cli("backup backups-twice --keep 1");
  await second.cli("restore backups-twice");
  const [reached, next] = [lock + 2 * RECOVERY_LEAP, await tokensOf(second)];
  expect(next.lock).toBeGreaterThan(reached);
  expect(next.lease).toBeGreaterThan(firstSerialOf(reached));
});

test("tokens that an operator has named in the source count in later restores", async () => {
  const [source, target] = await Promise.all([start(), start()]);
  await source.cli("backup backups-named");
  await source.cli("restore backups-named --merge --tokens-above 900000000000");
  await target.cli("restore backups-named");
  expect((await tokensOf(target)).lock).toBeGreaterThan(9e11);
});

test("where no record can be kept, a restore into another cluster asks for the highest token", async () => {
  const [source, target] = await Promise.all([start(), start()]);
  await source.send("set a 1");
  await source.cli("backup - > asked.kvorum");
  await source.cli("backup backups-asked");
  const spy = vi.spyOn(Folder.prototype, "touch");
  onTestFinished(() => spy.mockRestore());
  for (const line of ["restore asked.kvorum", "restore asked.kvorum --dry-run"])
    await expect(target.cli(line)).rejects.toThrow(/a stream keeps no record[^]*--tokens-above/);
  spy.mockRejectedValue(new Error("read-only"));
  await expect(target.cli("restore backups-asked")).rejects.toThrow("cannot be written");
  expect(await target.send("get a")).toBe(null);
  expect(await source.cli("restore backups-asked --merge")).toContain("1 already there");
  expect(await target.cli("restore backups-asked --tokens-above 0")).toContain(
    "note: the backup holds 1 damaged key",
  );
});

test("a restore adds users until the cluster has deleted one", async () => {
  const [source, target] = await Promise.all([start(), start()]);
  for (const { cli } of [source, target]) await cli("user add root --admin");
  await source.cli("user add former --admin", "root");
  await source.cli("backup backups-users", "root");
  expect(await target.cli("restore backups-users", "root")).toContain("users restored: former");
  for (const { cli } of [source, target]) {
    await cli("user delete former", "root");
    expect(await cli("restore backups-users --merge", "root")).toMatch(/users left out.*: former /);
    expect(await cli("user list", "root")).not.toContain("former");
  }
});

test("a rollback of a keyspace forgets the idempotency keys of the writes that it undoes", async () => {
  const { cli, send, env } = await start();
  const add = async (key: string): Promise<void> => {
    const response = await fetch(`http://${env.KVORUM_URL}/v1/keyspaces/p/counters/n/increment`, {
      method: "POST",
      headers: { "content-type": "application/json", "idempotency-key": key },
      body: "{}",
    });
    expect([response.status, await response.text()]).toEqual([200, expect.any(String)]);
  };
  const addLater = async (): Promise<void> => {
    for (let at = 0; at <= PIECE; at++) await add(`later-${at}`);
  };
  await cli("keyspace create p --shards 1");
  await add("saved");
  await send("set p:other 1");
  await cli("backup backups-undone");
  await addLater();
  await cli("restore backups-undone --prefix p:other --replace");
  await add("later-0");
  expect(await send("get p:n")).toBe(String(PIECE + 2));
  await cli("restore backups-undone --keyspace p --replace");
  await add("saved");
  expect(await send("get p:n")).toBe("1");
  await addLater();
  expect(await send("get p:n")).toBe(String(PIECE + 2));
});

test.each(["--every 1s", "--follow --every 1s"])(
  "backup %s goes on after failed tests, which push out no intact backup",
  async (schedule) => {
    const { cli, env } = await start();
    const place = `backups-${schedule.length}`;
    const { id } = JSON.parse(await cli(`backup ${place} --json`)) as { id: string };
    const damage = findDamage();
    const { run, err, signal } = fakeProcess({ env });
    const ended = run(...wordsOf(`backup ${place} ${schedule} --test --keep 1`));
    onTestFinished(() => signal("SIGTERM"));
    await expect.poll(() => err().split('holds 1 damaged key: "jobs"').length).toBeGreaterThan(2);
    signal("SIGTERM");
    expect(await ended).toBe(0);
    expect(await cli(`backup list ${place}`)).toContain(id);
    damage.mockRestore();
    await cli(`backup ${place} --test --keep 1`);
    expect(readdirSync(join(root, place)).filter((name) => name.endsWith(".failed"))).toEqual([]);
  },
);

test("damage fails a test, a restore names it, and the intact backup survives pruning", async () => {
  const { cli } = await start();
  await cli("backup backups-damaged");
  findDamage();
  await expect(cli("backup backups-damaged --test --keep 1")).rejects.toThrow("holds 1 damaged key");
  expect(await cli("backup prune backups-damaged --keep 1")).toContain("removed 0 backups");
  expect(await cli("restore backups-damaged")).toContain("note: the backup holds 1 damaged key");
});

test.skipIf(missing("a POSIX shell", process.platform === "win32"))(
  "a stream that is redirected to a file is private",
  async () => {
    const { env } = await start();
    const file = join(root, "private.kvorum");
    const script = 'umask 022; "$0" "$1" backup - > "$2"';
    await promisify(execFile)("sh", ["-c", script, process.execPath, MAIN, file], {
      env: { ...process.env, ...env },
    });
    expect(statSync(file).mode & 0o777).toBe(0o600);
  },
);
