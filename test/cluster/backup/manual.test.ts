/** The manual's commands for backups and restores, and their refusals. */
import { execFileSync, spawn } from "node:child_process";
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { RECOVERY_LEAP } from "../../../src/core/replication/recovery-leap.ts";
import { Node } from "../../../src/node/node.ts";
import { Restores } from "../../../src/server/backup/cluster/restores.ts";
import { type Cut, emptyTally } from "../../../src/server/backup/endpoint.ts";
import { BackupError } from "../../../src/server/backup/errors.ts";
import {
  examplesOf,
  root,
  MEMBERS,
  wordsOf,
  start,
  KEYSPACES,
  STORIES,
  filesOf,
  useRoot,
} from "./manual.testkit.ts";

useRoot();

const [taking, scheduling, , streaming] = examplesOf("backups.md");
const [restoring, inUse, rollingBack, ofTenant] = examplesOf("restoring.md");

let source: Awaited<ReturnType<typeof start>>;
let script: string;
beforeAll(async () => {
  source = await start();
  for (const keyspace of KEYSPACES) await source.cli(`keyspace create ${keyspace}`);
  for (const [write] of STORIES) await source.send(write);
  await source.redis.sadd(
    "carts:huge",
    Array.from({ length: MEMBERS }, (_, i) => `member-${i}`.padEnd(40, "x")),
  );
  await source.redis.set(Buffer.from([0xff, 0, 0xfe]), Buffer.alloc(3_000_000, "large"));
  await source.redis.function(
    "LOAD",
    "#!lua name=lib\nredis.register_function('seven', function() return 7 end)",
  );
  script = (await source.redis.script("LOAD", "return 8")) as string;
  for (const line of taking!) await source.cli(line);
});
const backUp = async (line: string) =>
  JSON.parse(await source.cli(`backup ${line} --json`)) as { id: string; time: string; addedBytes: number };

test("a restore into a new cluster has every key type, and fencing tokens stay increasing", async () => {
  const later = (await source.send("lock.acquire fence me 100")) as number;
  const target = await start();
  await target.cli(restoring![0]!);
  expect(await target.redis.dbsize()).toBe(0);
  expect(await target.cli(restoring![1]!)).not.toMatch(/note: (?!if it replaces a lost)/);
  for (const read of [
    ...STORIES.map((story) => story[1]),
    "smembers carts:huge",
    "fcall seven 0",
    `evalsha ${script} 0`,
  ])
    expect([read, await target.send(read)]).toEqual([read, await source.send(read)]);
  expect(await target.redis.strlen(Buffer.from([0xff, 0, 0xfe]))).toBe(3_000_000);
  await expect(target.send("lock.acquire held you 1000")).rejects.toThrow("LOCKED");
  expect(await target.send("lock.acquire fence you 100")).toBeGreaterThan(later + RECOVERY_LEAP);
  const lease = async ({ send }: typeof source): Promise<number> => {
    const joined = (await send("directory.join rooms http://127.0.0.1:2")) as unknown[];
    return joined[joined.indexOf("lease") + 1] as number;
  };
  expect(await lease(target)).toBeGreaterThan((await lease(source)) + 1_000_000);
  expect(filesOf("backups").filter((file) => (statSync(file).mode & 0o077) !== 0)).toEqual([]);

  const versionOf = async (key: string): Promise<number> => {
    const { headers } = await fetch(`http://${target.env.KVORUM_URL}/v1/keyspaces/flags/keys/${key}`);
    return Number(/\d+/.exec(headers.get("etag")!)![0]);
  };
  expect(await versionOf("b")).toBeGreaterThan(RECOVERY_LEAP);
  let fresh = 0;
  await expect
    .poll(() => target.redis.set(`flags:new${++fresh}`, "x").then(() => versionOf(`new${fresh}`)), {
      interval: 500,
    })
    .toBeGreaterThan(RECOVERY_LEAP);
  await target.cli("restore backups --keyspace events --as fenced --tokens-above 400000000000");
  expect(await target.send("lock.acquire fenced:l me 100")).toBeGreaterThan(4e11);

  const changed = ["carts:eu:1", "likes:n", "flags:b"];
  for (const key of changed) await target.redis.set(key, "newer");
  await target.redis.del("carts:eu:é", "carts:us:1");
  await expect(target.cli("restore backups")).rejects.toThrow("already has keys");
  await target.cli(inUse![0]!);
  expect(await target.redis.get("carts-old:eu:1")).toBe("a");
  expect(await target.cli(inUse![1]!)).toContain("1 key restored, 1 already there");
  expect(await target.cli("restore backups --prefix carts:us:")).toContain("1 key restored");
  expect(await target.cli("restore backups --merge")).not.toMatch(
    /[1-9] keys? restored|note: (?!if it replaces a lost)/,
  );
  for (const key of changed) expect(await target.redis.get(key)).toBe("newer");
});

test("tokens rise through a drill of an old stream, and a loss before the next backup", async () => {
  const { cli, send } = await start();
  const clock = vi.spyOn(Date, "now");
  onTestFinished(() => clock.mockRestore());
  await cli("backup - > old.kvorum");
  clock.mockImplementation(() => new Date().getTime() + 7 * 86_400_000);
  await cli("backup backups-drilled");
  const before = (await send("lock.acquire a me 100")) as number;
  await cli("restore old.kvorum --as drill");
  expect(await send("lock.acquire drill:a me 100")).toBeGreaterThan(before);
  await cli("keyspace drop drill --yes");
  const issued = (await send("lock.acquire drill:a me 100")) as number;

  const replacement = await start();
  await replacement.cli("restore backups-drilled");
  expect(await replacement.send("lock.acquire drill:a me 100")).toBeGreaterThan(issued);
});

test("backups of an empty replacement neither pass for those of the lost cluster nor displace them", async () => {
  const [lost, { cli, send }] = [await start(), await start()];
  await lost.send("set precious 1");
  await lost.cli("backup backups-lost --keep 1");
  for (let round = 0; round < 2; round++) await cli("backup backups-lost --keep 1");
  for (const flags of ["", " --dry-run", " --keyspace default"])
    await expect(cli(`restore backups-lost${flags}`)).rejects.toThrow("replaced another one");

  await send("set written-since 1");
  await cli("backup backups-lost --keep 1");
  const refusal = await cli("restore backups-lost --keyspace default --replace").catch(String);
  await cli(`restore backups-lost --merge ${/--at \S+/.exec(refusal)![0]}`);
  expect(await send("get precious")).toBe("1");
  await cli("backup backups-lost --keep 1");
  expect(await cli("restore backups-lost --merge")).toContain("2 already there");
});

test("--replace rolls back what is named, and only from an intact backup", async () => {
  const { cli, send } = await start();
  const own = (line: string): Promise<string> => cli(line.replace("backups", "backups-replaced"));
  const keys = ["carts:1", "accounts:served/{ada}", "accounts:served/{bob}"];
  const setAll = (value: string) => Promise.all(keys.map((key) => send(`set ${key} ${value}`)));
  for (const name of ["carts", "accounts"]) await cli(`keyspace create ${name} --shards 1`);
  await setAll("saved");
  await own("backup backups");
  await setAll("later");
  for (const [flags, message] of [
    ["", "what to replace"],
    [" --keyspace carts --merge", "one of the two"],
    [" --object ada", "KEYSPACE:NAME"],
    [" --object accounts:eve", "no such object"],
  ] as const)
    await expect(own(`restore backups --replace${flags}`)).rejects.toThrow(message);
  for (const line of rollingBack!) expect(await own(line)).toContain("1 key deleted, 1 key restored");
  rmSync(join(root, "backups-replaced", "chunks"), { recursive: true });
  await expect(own("restore backups --keyspace accounts --replace")).rejects.toThrow("missing");
  expect(await send(`mget ${keys.join(" ")}`)).toEqual(["saved", "saved", "later"]);
});

test("every repeated --object, --prefix and --match is restored, or none is", async () => {
  const { cli, send } = await start();
  const own = (line: string) => cli(line.replace("backups", "backups-tenant").replaceAll("'", ""));
  const keys = ["a:served/{acme/é}", "b:served/{acme/2}", "b:acme/plain", "a:served/{other/1}"];
  const setAll = (value: string) => Promise.all(keys.map((key) => send(`hset ${key} v ${value}`)));
  const values = async () => (await Promise.all(keys.map((key) => send(`hget ${key} v`)))).join("");
  for (const name of ["a", "b", "empty"]) await cli(`keyspace create ${name} --shards 2`);
  await setAll("0");
  await send(`hset ${keys[0]} t1 {"method":"escalate","at":1}`);
  await send('hset a:served/{gone} m {"isBlank":true}');
  await send("set visits 1");
  await own("backup backups");
  await setAll("1");
  for (const [flags, message] of [
    ["--replace --object a:acme/é --object b:eve", 'no such object: "b:eve"'],
    ["--replace --match *:acme/* --match *:eve/*", 'matches "*:eve/*"'],
    ["--merge --prefix b:eve --prefix b:acme", 'begins with "b:eve"'],
    ["--merge --object a:gone", "no such object"],
    ["--merge --match a:gone", "nothing in the backup"],
    ["--replace --match *:s*", "nothing in the backup"],
    ["--replace --match v*", "Add --match visits"],
    ["--match *:acme/*", "already has keys that match"],
    ["--match a:* --as c", "their own names"],
    ["--at 10:00 --at 11:00", "--at"],
  ] as const)
    await expect(own(`restore backups ${flags}`)).rejects.toThrow(message);
  expect(await own(ofTenant![0]!)).toContain("a: 1 timer escalate(), 1 due at once");
  expect(await values()).toBe("1111");
  await send("set empty:acme/new 1");
  for (const [line, expected] of [
    [ofTenant![1]!, "0001"],
    ["restore backups --replace --object a:acme/é --object b:acme/2 --object a:other/1", "0010"],
    ["restore backups --replace --prefix b:acme --prefix b:a --prefix a:served/{o", "1100"],
    ["restore backups --replace --match *:acme/é --match *:other/* --keyspace a", "0110"],
  ] as const) {
    await setAll("1");
    await own(line);
    expect(await values()).toBe(expected);
  }
  expect(await send("exists empty:acme/new")).toBe(0);
  await send(`del ${keys[3]}`);
  expect(await own("restore backups --match *:other/*")).toContain("a: 1 key restored");
  await send(`hset ${keys[0]} m {"isKept":true} q1 {}`);
  await expect(own(ofTenant![2]!)).rejects.toThrow(/not restored: 1 deleted object.*a:acme\/é/s);
  await cli("keyspace create later --shards 1");
  await send("set later:acme/1 1");
  await expect(own(ofTenant![1]!)).rejects.toThrow("later has keys that match");
});

test("--replace refuses several keyspaces if one of them is empty in the backup", async () => {
  const { cli, send } = await start();
  await cli("keyspace create p --shards 1");
  await send("set k saved");
  await cli("backup backups-empty");
  await send("mset k later p:k later");
  await expect(cli("restore backups-empty --keyspace default,p --replace")).rejects.toThrow(
    "none of these keys in p;",
  );
  expect(await send("mget k p:k")).toEqual(["later", "later"]);
});

test("--replace that fails to arm alarms keeps its keys closed, and is continued", async () => {
  const { cli, send } = await start();
  const restore = "restore backups-alarms --object default:ada";
  await send('hset served/{ada} m {"alarm":{"at":1234,"id":"a1"}}');
  await cli("backup backups-alarms");
  const spy = vi.spyOn(Restores.prototype, "alarms").mockRejectedValueOnce(new BackupError("killed", ""));
  onTestFinished(() => spy.mockRestore());
  await expect(cli(`${restore} --replace`)).rejects.toThrow("incomplete");
  await expect(send("hset served/{ada} o later")).rejects.toThrow("closed");
  await cli(`${restore} --replace`);
  expect(await send("zrange alarms 0 -1")).toEqual(["a1:ada"]);
});

test("--replace accepts a backup of half-replaced keys only by its id", async () => {
  const { cli, send } = await start();
  const replace = "restore backups-half --keyspace default --replace";
  await send("mset a saved b saved");
  await cli("backup backups-half");
  loseOneChunk(() => Promise.reject(new BackupError("killed", "")));
  await expect(cli(`${replace} --prefix a --retry-for 1ms`)).rejects.toThrow("incomplete");
  await cli("backup backups-half");
  await cli(`${replace} --prefix a`);
  const refusal = await cli(replace).catch(String);
  expect(refusal).toContain("may lack keys; nothing was changed");
  expect(await send("mget a b")).toEqual(["saved", "saved"]);
  await cli(`${replace} --at ${refusal.trim().split(/\s/).at(-1)!}`);
  expect(await send("mget a b")).toEqual([null, "saved"]);
});

test("--replace accepts a restore point of half-replaced keys only by its exact time", async () => {
  const { cli, send, env } = await start();
  const replace = "restore backups-moment --keyspace default --replace";
  await send("mset a saved b saved");
  const { run, printed, signal } = fakeProcess({ env });
  const ended = run(...wordsOf("backup backups-moment --follow --resolution 100ms"));
  onTestFinished(() => signal("SIGTERM"));
  await printed(/^backup /);
  loseOneChunk(() => Promise.reject(new BackupError("killed", "")));
  await expect(cli(`${replace} --prefix a --retry-for 1ms`)).rejects.toThrow("incomplete");
  const aside = "restore backups-moment --keyspace default --as aside --dry-run";
  await expect.poll(() => cli(aside).catch(String)).toContain("is not whole");
  signal("SIGTERM");
  await ended;
  await cli(`${replace} --prefix a`);
  const refusal = await cli(replace).catch(String);
  expect(refusal).toContain("may lack keys; nothing was changed");
  expect(await send("mget a b")).toEqual(["saved", "saved"]);
  expect(await cli(`${replace} --at ${refusal.trim().split(/\s/).at(-1)!}`)).toContain("may lack keys");
  expect(await send("mget a b")).toEqual([null, "saved"]);
});

test("a database is restored by itself, and a prefix alone means database 0", async () => {
  const { cli, send } = await start();
  for (const line of ["set user:a 0", "select 1", "set user:a 1"]) await send(line);
  await cli("backup backups-numbered");
  await send("flushall");
  const values = async (): Promise<unknown[]> =>
    (await Promise.all([0, 1, 2].flatMap((db) => [send(`select ${db}`), send("get user:a")]))).filter(
      (reply) => reply !== "OK",
    );
  await cli("restore backups-numbered --prefix user:");
  expect(await values()).toEqual(["0", null, null]);
  await cli("restore backups-numbered --keyspace _db1 --as _db2");
  expect(await values()).toEqual(["0", null, "1"]);
  await cli("restore backups-numbered --keyspace _db1 --prefix user:");
  expect(await values()).toEqual(["0", "1", "1"]);
});

test("a backup is streamed and restored, and a truncated stream restores nothing", async () => {
  for (const line of streaming!) await source.cli(line);
  expect(await source.redis.scard("carts-copy:huge")).toBe(MEMBERS);
  await source.cli("keyspace drop carts-copy --yes");
  writeFileSync(join(root, "short.kvorum"), readFileSync(join(root, "carts.kvorum")).subarray(0, -1));
  await expect(source.cli("restore short.kvorum --as short")).rejects.toThrow("ends before its manifest");
  expect(await source.cli("keyspace list")).not.toContain("short");
});

test("encrypted directories and streams open only with their key", async () => {
  const keys = { "backups.key": "0123456789abcdef".repeat(4), "backups-other.key": `${"k".repeat(43)}=` };
  for (const [file, key] of Object.entries(keys)) writeFileSync(join(root, file), `${key}\r\n`);
  expect(await source.cli("backup backups-e --keyspace best --key-file backups.key --test")).toMatch(
    /encrypted with key [0-9a-f]{16}\n.*all equal/,
  );
  await source.cli("backup - --keyspace best --key-file backups.key > sealed.kvorum");
  for (const place of ["backups-e", "sealed.kvorum"]) {
    const line = `restore ${place} --as opened`;
    await expect(source.cli(line)).rejects.toThrow(/is encrypted, and no key was given[^]*--key-file/);
    await expect(source.cli(`${line} --key-file backups-other.key`)).rejects.toThrow("wrong key");
    expect(await source.cli(`${line} --key-file backups.key`)).toContain("1 key restored");
    await source.cli("keyspace drop opened --yes");
  }
  await expect(source.cli("backup backups-e")).rejects.toThrow("no key was given");
  for (const line of ["backup backups", "restore backups", "backup verify carts.kvorum"])
    await expect(source.cli(`${line} --key-file backups.key`)).rejects.toThrow("is not encrypted");
});

test("the key may come through a pipe, which can be read only once", async () => {
  const [file, pipe] = [join(root, "backups-once.key"), join(root, "backups-once.pipe")];
  writeFileSync(file, "0123456789abcdef".repeat(4));
  await source.cli("backup backups-k --keyspace best --key-file backups-once.key");
  execFileSync("mkfifo", [pipe]);
  // Later reads find it empty, as with `<(command)`.
  const writer = spawn("sh", ["-c", 'cat "$0" > "$1"; while :; do : > "$1"; done', file, pipe]);
  onTestFinished(() => void writer.kill());
  expect(await source.cli("backup verify backups-k --key-file backups-once.pipe")).toContain("sound");
});

test("later runs store only what changed; points in time; retention", async () => {
  const first = await backUp("backups-t --keyspace carts");
  await source.redis.sadd("carts:huge", "a new first member");
  const second = await backUp("backups-t --keyspace carts");
  expect(second.addedBytes).toBeLessThan(first.addedBytes / 2);
  await source.cli(`restore backups-t --as then --at ${new Date(Date.parse(second.time) - 1).toISOString()}`);
  expect(await source.redis.scard("then:huge")).toBe(MEMBERS);
  await source.cli("keyspace drop then --yes");
  const other = await backUp("backups-t --keyspace best");
  const files = filesOf("backups-t").length;
  const third = await backUp("backups-t --keyspace carts --keep 1");
  expect(third.addedBytes).toBe(0);
  expect(filesOf("backups-t").length).toBeLessThan(files - 1);
  expect(await source.cli("backup verify backups-t")).toBe(`${other.id}: sound\n${third.id}: sound\n`);
});

test("damage is found before anything is written, and the next backup does not inherit it", async () => {
  await backUp("backups-d --keyspace best");
  const [chunk, manifest] = [".gz", ".json"].map((end) =>
    filesOf("backups-d").find((file) => file.endsWith(end))!,
  );
  cpSync(
    filesOf("backups").find((file) => file.endsWith(".gz") && statSync(file).size > 1000)!,
    chunk!,
  );
  for (const line of ["backup verify backups-d", "restore backups-d --as broken"])
    await expect(source.cli(line)).rejects.toThrow("checksum");
  expect(await source.cli("keyspace list")).not.toContain("broken");
  await backUp("backups-d --keyspace best");
  await source.cli("backup verify backups-d");
  writeFileSync(manifest!, readFileSync(manifest!, "utf8").replace("max", "min"));
  await expect(source.cli("backup prune backups-d --keep 1")).rejects.toThrow("checksum");
  writeFileSync(manifest!, '{"format":5}');
  await expect(source.cli("backup list backups-d")).rejects.toThrow("has format 5");
  writeFileSync(join(root, "backups-d/lock"), `${process.ppid} on ${hostname()}`);
  await expect(source.cli("backup backups-d")).rejects.toThrow("holds");
});

/** The next restore's first chunk with the huge set in it never arrives. */
function loseOneChunk(outcome: () => Promise<ReturnType<typeof emptyTally>>): void {
  const spy = vi.spyOn(Restores.prototype, "keys").mockImplementationOnce(outcome);
  onTestFinished(() => spy.mockRestore());
}

test("a restore is continued after an interruption, and sends a collection again whose start was lost", async () => {
  const line = "restore backups --prefix carts:huge --as again";
  loseOneChunk(() => Promise.reject(new BackupError("the disk is full", "")));
  await expect(source.cli(line)).rejects.toThrow(/incomplete[^]*--merge/);
  loseOneChunk(async () => emptyTally());
  expect(await source.cli(line)).toContain("again: 1 key restored");
  expect(await source.redis.smembers("again:huge")).toHaveLength(MEMBERS);
});

test("rerunning a restore resumes with the same backup, until it has succeeded", async () => {
  const line = "restore backups-c --as continued";
  const { id } = await backUp("backups-c --keyspace events");
  loseOneChunk(() => Promise.reject(new BackupError("the disk is full", "")));
  await expect(source.cli(line)).rejects.toThrow("incomplete");
  await expect(source.redis.set("continued:other", 1)).rejects.toThrow("closed until");
  const newer = await backUp("backups-c --keyspace events --keep 1");
  await expect(source.cli(`${line} --merge --at ${newer.id}`)).rejects.toThrow("are being restored as of");
  expect(await source.cli(line)).toMatch(new RegExp(`${id}[^]*1 key restored`));
  await expect(source.cli(line)).rejects.toThrow("already has keys");
  expect(await source.cli("backup prune backups-c --keep 1")).toContain("removed 1 backup");
});

test("a restore does not continue in a keyspace that was reopened, while another is still closed", async () => {
  const { cli, send } = await start();
  const line = "restore backups --keyspace events,flags";
  vi.spyOn(Restores.prototype, "open").mockRejectedValueOnce(new BackupError("the disk is full", ""));
  await expect(cli(line)).rejects.toThrow("incomplete");
  await cli("keyspace reopen flags");
  await send("del flags:a");
  await expect(cli(line)).rejects.toThrow("flags already has keys");
  expect(await cli("restore backups --keyspace events --merge")).toContain("1 already there");
  expect([await send("exists flags:a"), await send("exists events:z")]).toEqual([0, 1]);
});

test("only the same command continues a restore, and one that would leave its keys closed is refused", async () => {
  const { cli } = await start();
  vi.spyOn(Restores.prototype, "open").mockRejectedValueOnce(new BackupError("the disk is full", ""));
  await expect(cli("restore backups --keyspace events --as old")).rejects.toThrow("incomplete");
  await expect(cli("restore backups --keyspace carts --as old")).rejects.toThrow("already has keys");
  await expect(cli("restore backups --prefix events:z --as old --merge")).rejects.toThrow(
    "are being restored",
  );
  vi.spyOn(Restores.prototype, "open").mockRejectedValueOnce(new BackupError("the disk is full", ""));
  await expect(cli("restore backups --prefix carts:eu: --replace")).rejects.toThrow("incomplete");
  await expect(cli("restore backups --match carts:us:* --replace")).rejects.toThrow('"carts:eu:…" are being');
});

test("a merge that has closed its keys is not finished from another moment, and one in use lets others pass", async () => {
  const { cli } = await start();
  await cli("restore backups --keyspace flags");
  const [first, second] = [
    await backUp("backups-merges --keyspace flags"),
    await backUp("backups-merges --keyspace flags"),
  ];
  const line = "restore backups-merges --match flags:a* --merge";
  vi.spyOn(Restores.prototype, "keys").mockRejectedValueOnce(new BackupError("the disk is full", ""));
  await expect(cli(line)).rejects.toThrow("incomplete");
  await expect(cli(`${line} --at ${first.id}`)).rejects.toThrow(`are being restored as of ${second.time}`);
  await cli(line);
  vi.spyOn(Restores.prototype, "create").mockImplementationOnce(async (spec) => {
    await cli("restore backups-merges --prefix flags:a --replace");
    return spec;
  });
  expect(await cli("restore backups-merges --keyspace flags --merge")).toContain("2 already there");
});

test("a restore that is given up in one keyspace is not continued, nor repeated from a backup of its half", async () => {
  const { cli, send } = await start();
  await cli("restore backups --keyspace events,flags");
  const { id } = JSON.parse(await cli("backup backups-h --json")) as { id: string };
  const line = "restore backups-h --keyspace events,flags --replace";
  vi.spyOn(Restores.prototype, "keys").mockRejectedValueOnce(new BackupError("the disk is full", ""));
  await expect(cli(line)).rejects.toThrow("incomplete");
  await cli("backup backups-h");
  await cli("keyspace reopen flags");
  await send("set flags:new v");
  await expect(cli(line)).rejects.toThrow("nothing was restored");
  await cli("keyspace drop events --yes");
  for (const flags of ["", " --merge"])
    await expect(cli(`restore backups-h --keyspace events${flags}`)).rejects.toThrow(
      "had only a part of the keys",
    );
  expect(await cli(`restore backups-h --keyspace events --at ${id}`)).toContain("1 key restored");
  expect(await send("get flags:new")).toBe("v");
});

test("a backup that has caught the restore of one prefix still restores another", async () => {
  const { cli, send } = await start();
  await cli("restore backups --keyspace flags");
  const line = "restore backups --prefix flags:a --replace";
  vi.spyOn(Restores.prototype, "keys").mockRejectedValueOnce(new BackupError("the disk is full", ""));
  await expect(cli(line)).rejects.toThrow("incomplete");
  await cli("backup backups-t --keyspace flags");
  await cli(line);
  await send("del flags:b");
  expect(await cli("restore backups-t --prefix flags:b --merge")).toContain("1 key restored");
});

test("keys that a release up to 1.1.0 has left closed are finished only from a moment that is named", async () => {
  const readied = vi.spyOn(Node.prototype, "whenReady");
  const { cli, send } = await start();
  const node = readied.mock.contexts.at(-1) as Node;
  readied.mockRestore();
  const line = "restore backups-b --keyspace flags";
  const { id } = await backUp("backups-b --keyspace flags");
  await cli(line);
  await send("del flags:b");
  await new Restores(node).close([{ keyspace: "flags", prefix: "" }]);
  await backUp("backups-b --keyspace flags");
  for (const flags of ["", " --merge"])
    await expect(cli(line + flags)).rejects.toThrow(/does not know its moment[^]*--merge and --at/);
  expect(await cli(`${line} --merge --at ${id}`)).toContain("1 key restored, 1 already there");
  expect(await send("get flags:b")).toBe("1");
});

test("commands up to 1.1.0 are told to upgrade, and those of 1.4.0 see what they look for", async () => {
  const post = async (path: string, body: unknown): Promise<unknown> => {
    const isChunk = body instanceof Uint8Array;
    const answer = await fetch(`http://${source.env.KVORUM_URL}/v1/${path}`, {
      method: "POST",
      headers: { "content-type": isChunk ? "application/octet-stream" : "application/json" },
      body: isChunk ? Buffer.from(body) : JSON.stringify(body),
    });
    return answer.status === 204 ? null : answer.json();
  };
  const cut = { keyspaces: ["carts"], attempt: 1, follow: true };
  const { id, feed, cursor } = (await post("backup/cut", cut)) as Required<Cut>;
  const { scope: _scope, ...unscoped } = cursor;
  for (const [path, body] of [
    ["backup/changes", { feed }],
    ["backup/changes", { feed, cursor }],
    ["backup/changes", { feed, cursor: unscoped }],
    ["restore/inspect", { keyspace: "flags", prefix: "flags:" }],
    ["restore/close", [{ keyspace: "flags", prefix: "" }]],
    ["restore/settle", { keyspace: "flags", floor: 0, token: `${id}/1/flags` }],
    [`restore/keys?keyspace=flags&floor=0&token=${id}`, new Uint8Array(1)],
  ] as const)
    expect(await post(path, body)).toMatchObject({ error: { hint: expect.stringContaining("Install") } });
  for (const each of [id, feed]) await post("backup/release", { cut: each });
  expect(
    await post("restore/inspect?readsPackedHashes=true", { keyspace: "flags", prefix: "flags:" }),
  ).toMatchObject({
    closes: true,
    matches: true,
    hasDenseSerials: true,
    unfinished: [],
  });
});

test("a restore whose backup is removed in spite of its pin says so, and its advice works", async () => {
  const line = "restore backups-p --as unpinned";
  const { id } = await backUp("backups-p --keyspace events");
  loseOneChunk(async () => {
    await backUp("backups-p --keyspace events");
    rmSync(join(root, `backups-p/manifests/${id}.json`));
    throw new BackupError("a chunk is missing", "");
  });
  await expect(source.cli(line)).rejects.toThrow(/was removed[^]*with --merge and without --at/);
  await expect(source.cli(line)).rejects.toThrow("are being restored as of");
  expect(await source.cli(`${line} --merge`)).toContain("unpinned: 1 key restored");
});

test("a damaged manifest does not hide the backups before it", async () => {
  const first = await backUp("backups-m --keyspace best");
  writeFileSync(join(root, "backups-m/manifests/29990101T000000000Z-0.json"), "{");
  const line = "restore backups-m --as earlier --dry-run";
  await expect(source.cli(line)).rejects.toThrow("is not a manifest");
  expect(await source.cli(`${line} --at ${first.time}`)).toContain(first.id);
});

test("a test restore notices keys that did not arrive", async () => {
  loseOneChunk(async () => emptyTally());
  await expect(source.cli("backup backups-r --keyspace events --test")).rejects.toThrow(
    "differs from the backup in events",
  );
});

test("a test restore needs neither the regions nor the replicas of a keyspace, and a dry run checks its pin", async () => {
  const { cli, send } = await start("eu");
  await cli("keyspace create local --shards 1 --replicas 3 --regions eu --leader-region eu");
  await cli("keyspace create votes --shards 1 --replicas 3 --replication quorum");
  for (const key of ["local:a", "votes:a"]) await send(`set ${key} 1`);
  expect(await cli("backup backups-eu --test")).toContain("2 keys, all equal");
  await expect(source.cli("restore backups-eu --keyspace local --dry-run")).rejects.toThrow(
    "local is pinned to eu",
  );
  expect(await cli("restore backups-eu --keyspace local --as copy --dry-run")).toContain(
    "would restore copy",
  );
});

test("a schedule runs until it is stopped", async () => {
  const { run, printed, signal } = fakeProcess({ env: source.env });
  const ended = run(
    ...wordsOf(scheduling![0]!.replace("backups", "backups-s").replace("1h --keep 48", "1s --keep 1")),
    "--keyspace",
    "best",
  );
  await printed(/all equal\nremoved/);
  signal("SIGTERM");
  expect(await ended).toBe(0);
});

test("users come back with their passwords and roles; only administrators may back up or restore", async () => {
  const [old, fresh] = await Promise.all([start(), start()]);
  await old.cli("user add root --admin");
  await old.cli("user add app --grant write:*", "root");
  await old.cli("backup backups-u --test", "root");
  expect(await fresh.cli("restore backups-u")).toContain("users restored: root, app");
  for (const line of ["backup backups-u", "restore backups-u"])
    await expect(fresh.cli(line, "app")).rejects.toThrow("lacks the role");
});

test.each([
  ["backup backups --keyspace nothing", 'no keyspace "nothing"'],
  ["backup backups --keep 0", "--keep"],
  ["backup - --every 1h", "need a directory"],
  ["backup - --follow", "need a directory"],
  ["backup backups --resolution 1s", "needs --follow"],
  ["backup backups --follow --resolution 2m", "at most a minute"],
  ["backup backups --follow --keyspace flags", "cannot be followed"],
  ["restore backups --tokens-above many", "not a fencing token"],
  ["restore backups --as x", "one keyspace"],
  ["restore backups --keyspace nothing", "no backup has"],
  ["restore backups --keyspace carts --as likes", "cannot hold"],
  ["restore backups --keyspace carts --as flags", "cannot hold"],
  ["restore backups --keyspace carts --prefix eu:", "none of the keyspaces"],
  ["restore backups --prefix carts:*", "no key of this backup"],
  ["restore backups --at 2001-01-01T00:00Z", "the oldest backup is of"],
  ["restore backups --at 2999-01-01T00:00+01:00", "changes are kept up to"],
  ["restore backups --at 2026-02-30T00:00", "neither a time"],
  ["restore -", "not a Kvorum backup"],
])("%s is refused", (line, reason) => expect(source.cli(line)).rejects.toThrow(reason));

test("--keep spares the backup just taken, though another is dated later", async () => {
  const { cli } = source;
  const take = async () =>
    (JSON.parse(await cli("backup backups-clock --keyspace best --keep 1 --json")) as { id: string }).id;
  const manifests = join(root, "backups-clock/manifests");
  cpSync(join(manifests, `${await take()}.json`), join(manifests, "29990101T000000000Z-0.json"));
  const id = await take();
  expect(readdirSync(manifests)).toEqual([`${id}.json`]);
});

test("another program's file named lock is left alone", async () => {
  const { cli } = source;
  const directory = mkdtempSync(join(root, "shared-"));
  const file = join(directory, "lock");
  writeFileSync(file, "mine");
  utimesSync(file, 0, 0);
  await expect(cli(`backup ${directory}`)).rejects.toThrow("is not the lock of a backup");
  expect(readFileSync(file, "utf8")).toBe("mine");
});
