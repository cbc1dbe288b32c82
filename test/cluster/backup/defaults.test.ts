/** What backups and restores keep safe without being asked: tokens, users, intact backups, and file modes. */
import { execFile } from "node:child_process";
import { cpSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import * as http from "../../../src/cli/shared/remote/http-request.ts";
import { RECOVERY_LEAP } from "../../../src/core/replication/recovery-leap.ts";
import { PIECE } from "../../../src/data/engine/work.ts";
import { firstSerialOf } from "../../../src/data/types/directory/serials.ts";
import { Backups } from "../../../src/server/backup/cluster/backups.ts";
import { Restores } from "../../../src/server/backup/cluster/restores.ts";
import { BackupError, Interruption } from "../../../src/server/backup/errors.ts";
import { damageNote } from "../../../src/server/backup/repository/flaws.ts";
import { Restore } from "../../../src/server/backup/restore.ts";
import { Folder } from "../../../src/server/backup/storage/folder.ts";
import { missing } from "../../requirements.ts";
import { MAIN } from "../../runner/bundle.ts";
import { filesOf, root, start, useRoot, wordsOf } from "./manual.testkit.ts";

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

/** Until it is restored, each cut finds closed keys in `default`. */
function closeKeys() {
  const spy = vi.spyOn(Backups.prototype, "cut").mockImplementation(async function (this: Backups, request) {
    return { ...(await cut.call(this, request)), notes: [damageNote("default")] };
  });
  onTestFinished(() => spy.mockRestore());
  return spy;
}
const cut = Object.getOwnPropertyDescriptor(Backups.prototype, "cut")!.value as Backups["cut"];

/** Runs a restore that ends before its first key. */
async function interrupt({ cli }: Cluster, line: string): Promise<void> {
  const spy = vi.spyOn(Restores.prototype, "keys").mockRejectedValue(new BackupError("killed", ""));
  await expect(cli(line).finally(() => spy.mockRestore())).rejects.toThrow("incomplete");
}

test("a second restore of one backup outruns the first one's cluster and its recoveries", async () => {
  const [source, first, second] = await Promise.all([start(), start(), start()]);
  await source.cli("backup backups-twice");
  expect(await first.cli("restore backups-twice")).toContain("take a new backup of this cluster");
  const { lock } = await tokensOf(first);
  await source.cli("backup backups-twice --keep 1");
  await second.cli("restore backups-twice");
  const [reached, next] = [lock + 2 * RECOVERY_LEAP, await tokensOf(second)];
  expect(next.lock).toBeGreaterThan(reached);
  expect(next.lease).toBeGreaterThan(firstSerialOf(reached));
});

test("a restore from a fresh copy of the backups outruns a cluster that has repeated its restore", async () => {
  const [source, first, second] = await Promise.all([start(), start(), start()]);
  await source.cli("backup backups-copied");
  cpSync(join(root, "backups-copied"), join(root, "backups-fresh"), { recursive: true });
  await first.cli("restore backups-copied");
  await first.cli("restore backups-copied --merge");
  const { lock } = await tokensOf(first);
  await second.cli("restore backups-fresh");
  expect((await tokensOf(second)).lock).toBeGreaterThan(lock);
});

test("no time chooses between the backups of clusters that ran side by side", async () => {
  const [production, staging, fresh] = await Promise.all([start(), start(), start()]);
  await production.send("set a real");
  await production.cli("backup backups-shared");
  await staging.cli("restore backups-shared");
  await staging.send("set a staged");
  await staging.cli("backup backups-shared");
  const rollback = "restore backups-shared --keyspace default --replace";
  const refusal = await production.cli(rollback).catch(String);
  const [, own] = /--at (\S+) for this cluster's own/.exec(refusal)!;
  await production.cli(`${rollback} --at ${own}`);
  expect(await production.send("get a")).toBe("real");
  await production.cli("backup backups-shared");
  await production.cli(rollback);
  await expect(fresh.cli("restore backups-shared")).rejects.toThrow("ran side by side");
  await expect(fresh.cli("restore backups-shared --keyspace default --as a:b")).rejects.toThrow(
    "not a keyspace's name",
  );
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
  expect(await target.cli("restore backups-asked --tokens-above 0")).toContain("1 key restored");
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

test.each([
  ["no user", false],
  ["the same administrator", true],
])("a replacement that began with %s gets no deleted user from an older backup", async (_, hasRoot) => {
  const [lost, { cli }] = await Promise.all([start(), start()]);
  const place = `backups-returning-${hasRoot}`;
  await lost.cli("user add root --admin");
  await lost.cli("user add bob --admin", "root");
  const { id } = JSON.parse(await lost.cli(`backup ${place} --json`, "root")) as { id: string };
  await lost.cli("user delete bob", "root");
  await lost.cli(`backup ${place}`, "root");
  if (hasRoot) await cli("user add root --admin");
  await cli(`restore ${place}`, "root");
  expect(await cli(`restore ${place} --merge --at ${id}`, "root")).toMatch(/users left out.*: bob /);
  expect(await cli("user list", "root")).not.toContain("bob");
});

test("a restore that has added only some of its users adds the others when it is repeated", async () => {
  const [lost, { cli }] = await Promise.all([start(), start()]);
  await lost.cli("user add root --admin");
  await lost.cli("user add ada --admin", "root");
  await lost.cli("backup backups-resumed", "root");
  const spy = vi.spyOn(Restores.prototype, "users").mockImplementation(async function (this: Restores, all) {
    spy.mockRestore();
    // The list is whole for its digest, but only its first user is found to be missing.
    await this.users(Object.assign([...all], { filter: () => all.slice(0, 1) }));
    throw new BackupError("killed", "");
  });
  onTestFinished(() => spy.mockRestore());
  await expect(cli("restore backups-resumed")).rejects.toThrow("incomplete");
  const output = await cli("restore backups-resumed", "root");
  expect(output).toContain("users restored: ada");
  expect(output).not.toContain("left out");
});

test("a restore whose last reply is lost still names the users that it has added", async () => {
  const [source, target] = await Promise.all([start(), start()]);
  for (const { cli } of [source, target]) await cli("user add root --admin");
  await source.cli("user add ada --admin", "root");
  await source.cli("backup backups-unanswered", "root");
  const { requestJson } = http;
  let finishes = 0;
  const spy = vi.spyOn(http, "requestJson").mockImplementation(async (...args) => {
    const answer = await requestJson(...args);
    if (args[1].endsWith("/restore/finish") && ++finishes === 1) throw new Error("socket hang up");
    return answer;
  });
  onTestFinished(() => spy.mockRestore());
  expect(await target.cli("restore backups-unanswered", "root")).toMatch(/users restored: ada$/m);
  expect(finishes).toBe(2);
});

test("a restore without a login opens its keys, although it is interrupted after the first user", async () => {
  const [source, target] = await Promise.all([start(), start()]);
  await source.send("set k v");
  await source.cli("user add root --admin");
  await source.cli("backup backups-election", "root");
  const spy = vi.spyOn(Restores.prototype, "open").mockRejectedValueOnce(new Interruption("no leader"));
  onTestFinished(() => spy.mockRestore());
  expect(await target.cli("restore backups-election")).toMatch(/users restored: root$/m);
  expect(spy).toHaveBeenCalledTimes(2);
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

test.each([
  ["--every 1s --test", findDamage, 'holds 1 damaged key: "jobs"'],
  ["--follow --every 1s --test", findDamage, 'holds 1 damaged key: "jobs"'],
  ["--every 1s", closeKeys, "is stored, but is not whole"],
  ["--follow --every 1s", closeKeys, "is stored, but is not whole"],
])("backup %s goes on after damage, which pushes out no intact backup", async (schedule, harm, error) => {
  const { cli, env } = await start();
  const place = `backups-${schedule.length}`;
  const { id } = JSON.parse(await cli(`backup ${place} --json`)) as { id: string };
  const damage = harm();
  const { run, err, signal } = fakeProcess({ env });
  const ended = run(...wordsOf(`backup ${place} ${schedule} --keep 1`));
  onTestFinished(() => signal("SIGTERM"));
  await expect.poll(() => err().split(error).length).toBeGreaterThan(2);
  signal("SIGTERM");
  expect(await ended).toBe(0);
  expect(await cli(`backup list ${place}`)).toContain(id);
  damage.mockRestore();
  await cli(`backup ${place} --test --keep 1`);
  expect(readdirSync(join(root, place)).filter((name) => name.endsWith(".failed"))).toEqual([]);
});

test("after a failed test, backups are tested unasked until one passes", async () => {
  const { cli } = await start();
  const { id } = JSON.parse(await cli("backup backups-doubted --json")) as { id: string };
  const damage = findDamage();
  for (const flags of [" --test", "", ""])
    await expect(cli(`backup backups-doubted --keep 1${flags}`)).rejects.toThrow("holds 1 damaged key");
  damage.mockRejectedValue(new BackupError("no room for the test", ""));
  await expect(cli("backup backups-doubted")).rejects.toThrow("no room");
  damage.mockRestore();
  expect(await cli("backup prune backups-doubted --keep 1")).toContain("removed 0 backups");
  expect(await cli("backup backups-doubted --keep 2")).toContain("all equal");
  const output = await cli("backup backups-doubted --keep 2");
  expect(output).toContain(`removed ${id}`);
  expect(output).not.toContain("test restore");
});

test("a backup that is not whole is not the cluster's last backup", async () => {
  const [source, target] = await Promise.all([start(), start()]);
  await source.send("set a 1");
  await source.cli("backup backups-status");
  await interrupt(target, "restore backups-status");
  const finished = vi.spyOn(Backups.prototype, "finished");
  onTestFinished(() => finished.mockRestore());
  await target.cli("backup backups-status-half --test");
  expect(finished).not.toHaveBeenCalled();
  await target.cli("restore backups-status");
  await target.cli("backup backups-status-half");
  expect(finished).toHaveBeenCalledOnce();
});

/** Each adds a backup to the place, and lets a command find out that it is not whole. */
const FLAWS: Record<string, (cluster: Cluster, place: string) => Promise<void>> = {
  async "has failed its own test"({ cli }, place) {
    const damage = findDamage();
    await expect(cli(`backup ${place} --test --keep 1`)).rejects.toThrow("holds 1 damaged key");
    damage.mockRestore();
  },
  async "has failed a later test"({ cli }, place) {
    await cli(`backup ${place}`);
    const damage = findDamage();
    await expect(cli(`backup verify ${place} --test`)).rejects.toThrow("holds 1 damaged key");
    damage.mockRestore();
  },
  async "has closed keys"({ cli }, place) {
    const damage = closeKeys();
    for (const line of [`backup ${place} --keep 1`, "backup - > closed.kvorum"])
      await expect(cli(line)).rejects.toThrow("is stored, but is not whole");
    damage.mockRestore();
  },
  async "has caught a rollback"(cluster, place) {
    await cluster.cli(`backup ${place}-other`);
    await interrupt(cluster, `restore ${place}-other --keyspace default --replace`);
    await cluster.cli(`backup ${place} --test --keep 1`);
  },
};

test.each(Object.keys(FLAWS))(
  "a backup that %s is shown, not counted, and restored only by name",
  async (flaw) => {
    const [source, { cli, send }] = await Promise.all([start(), start()]);
    const place = `backups-${flaw.replaceAll(" ", "-")}`;
    await source.send("set a 1");
    await source.cli(`backup ${place}`);
    await FLAWS[flaw]!(source, place);
    expect(await cli(`backup prune ${place} --keep 1`)).toContain("removed 0 backups");
    const [intact, flawed] = JSON.parse(await cli(`backup list ${place} --json`)) as {
      id: string;
      time: string;
    }[];
    expect([intact, flawed]).toMatchObject([{ flaws: [] }, { flaws: [expect.any(String)] }]);
    expect(await cli(`backup list ${place}`)).toContain("NOT WHOLE");
    await expect(cli(`backup verify ${place}`)).rejects.toThrow("1 of 2 backups is not whole");
    for (const flags of ["", " --keyspace default", ` --at ${flawed!.time}`])
      await expect(cli(`restore ${place}${flags}`)).rejects.toThrow("this backup is not whole");
    await cli(`restore ${place} --at ${flawed!.id}`);
    await cli(`restore ${place} --merge --at ${intact!.id}`);
    expect(await send("get a")).toBe("1");
  },
);

test("a backup that has lost a file pushes out no other, until the file is back", async () => {
  const { cli, send } = await start();
  await cli("backup backups-torn");
  const earlier = filesOf("backups-torn");
  await send("set a 1");
  const { id } = JSON.parse(await cli("backup backups-torn --json")) as { id: string };
  rmSync(filesOf("backups-torn").find((file) => file.endsWith(".gz") && !earlier.includes(file))!);
  await expect(cli("backup verify backups-torn")).rejects.toThrow("is missing");
  expect(await cli("backup prune backups-torn --keep 1")).toContain("removed 0 backups");
  await cli("backup backups-torn");
  expect(await cli("backup verify backups-torn")).toContain(`${id}: sound`);
});

test("closed keys hold up no other keyspace, and a command that would overlook them gets no cut", async () => {
  const { cli, send, env } = await start();
  await cli("keyspace create orders --shards 1");
  await send("set orders:1 a");
  closeKeys();
  await expect(cli("backup backups-closed")).rejects.toThrow("not whole");
  expect(await cli("restore backups-closed --keyspace orders --as copy")).toContain("1 key restored");
  const answer = await fetch(`http://${env.KVORUM_URL}/v1/backup/cut`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ keyspaces: [], attempt: 1 }),
  });
  expect([answer.ok, await answer.text()]).toEqual([false, expect.stringContaining("closed as damaged")]);
});

test("a replacement's backup stands for the lost cluster only in the keyspaces that it had got by then", async () => {
  const [lost, first, second] = await Promise.all([start(), start(), start()]);
  await lost.cli("keyspace create orders --shards 1");
  for (const key of ["a", "orders:1"]) await lost.send(`set ${key} 1`);
  const { id } = JSON.parse(await lost.cli("backup backups-heirs --json")) as { id: string };
  const isRefused = async (flags = ""): Promise<boolean> => {
    const answer = await second.cli(`restore backups-heirs --merge --dry-run${flags}`).catch(String);
    expect(answer).toMatch(/has replaced another one|would restore/);
    return !answer.includes("would restore");
  };
  await interrupt(first, "restore backups-heirs");
  await first.cli("backup backups-heirs");
  expect(await isRefused()).toBe(true);
  await first.cli("restore backups-heirs");
  expect(await isRefused()).toBe(true);

  await second.cli(`restore backups-heirs --keyspace orders --at ${id}`);
  await second.cli(`restore backups-heirs --prefix a --at ${id}`);
  await second.cli("backup backups-heirs");
  expect([await isRefused(), await isRefused(" --keyspace orders")]).toEqual([true, false]);
  await second.cli(`restore backups-heirs --keyspace default --merge --at ${id}`);
  expect(await isRefused()).toBe(true);
  await second.cli("backup backups-heirs");
  expect(await isRefused()).toBe(false);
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
