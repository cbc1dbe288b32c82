import { createHash } from "node:crypto";
import { once } from "node:events";
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { PEER_VERSION } from "../../../core/world.ts";
import { encodeChecked } from "../../../io/storage/checked-json.ts";
import { tryLockFolder } from "../../../io/world/platform/folder-lock.ts";
import * as catalogState from "../../../node/catalog/state.ts";
import { startServer } from "../../../server/start-server.ts";
import { fakeProcess } from "../../shared/context.testkit.ts";
import { freePorts } from "../../shared/launch/free-ports.ts";
import { contentsOf } from "./directories.ts";

/** Runs `work` while renames to this path fail. */
async function withFailingRename<T>(target: string, work: () => Promise<T>): Promise<T> {
  const { rename } = files;
  const spy = vi
    .spyOn(files, "rename")
    .mockImplementation((from, to) =>
      to === target ? Promise.reject(new Error("power cut")) : rename(from, to),
    );
  syncBuiltinESMExports();
  try {
    return await work();
  } finally {
    spy.mockRestore();
    syncBuiltinESMExports();
  }
}

const root = mkdtempSync(join(tmpdir(), "kvorum-doctor-"));
const original = join(root, "original");
const LARGE = "v".repeat(70_000);
let peerPort: number;
let whileRunning: Record<"cluster" | "directory" | "recover", Result>;

interface Result {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

async function kvorum(...args: string[]): Promise<Result> {
  const { run, out, err } = fakeProcess({ startServer });
  return { code: await run(...args), out: out(), err: err() };
}

const doctor = (...args: string[]): Promise<Result> =>
  kvorum("doctor", "--ignore=disk-low,node-slow", ...args);

const serve = (directory: string, port = 0): string[] => [
  ..."serve --name=n1 --resp-port=0 --http-port=0 --storage-log-segment-bytes=1MiB".split(" "),
  `--peer-port=${port}`,
  `--data-dir=${directory}`,
];

async function serving(args: string[], work: (address: string) => Promise<void>): Promise<void> {
  const server = fakeProcess({ startServer });
  const stopped = server.run(...args);
  try {
    await work((await server.printed(/redis (\S+)/))[1]!);
  } finally {
    server.signal("SIGTERM");
    await stopped;
  }
}

function copy(to = mkdtempSync(join(root, "copy-"))): string {
  cpSync(original, to, { recursive: true });
  return to;
}

const fingerprint = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: "utf8" })
    .sort()
    .map((name) => {
      const stats = statSync(join(directory, name));
      const content = stats.isFile() ? readFileSync(join(directory, name)) : "";
      return `${name} ${stats.ctimeMs} ${createHash("sha1").update(content).digest("hex")}`;
    });

const identityOf = (directory: string) =>
  JSON.parse(readFileSync(join(directory, "identity.json"), "utf8")) as { instance: string; cluster: string };

/** In the first file of the folder. */
function flip(folder: string, where: (bytes: Buffer) => number): void {
  const file = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .sort()
    .map((name) => join(folder, name))
    .find((path) => statSync(path).isFile())!;
  const bytes = readFileSync(file);
  bytes[where(bytes)]! ^= 1;
  writeFileSync(file, bytes);
}

beforeAll(async () => {
  peerPort = (await freePorts(1))[0]!;
  await serving(serve(original, peerPort), async (address) => {
    await kvorum("set", "-a", address, "large", LARGE);
    await kvorum("set", "-a", address, "greeting", "hello");
    whileRunning = {
      cluster: await doctor("--url", address, "--json"),
      directory: await doctor(original),
      recover: await kvorum("recover", original),
    };
    writeFileSync(join(root, "password"), "a long enough password");
    await kvorum(
      "user",
      "add",
      "ada",
      "--grant=admin:*",
      "--url",
      address,
      "--new-password-file",
      join(root, "password"),
    );
  });
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

test("doctor queries a running node instead of reading its directory", () => {
  const { cluster, directory, recover } = whileRunning;
  expect(cluster.code).toBe(1);
  expect(JSON.parse(cluster.out)).toMatchObject({
    problems: [{ code: "one-replica" }, { code: "no-users" }],
  });
  expect(directory).toMatchObject({
    code: 4,
    out: expect.stringContaining(`in use by process ${process.pid}.`),
  });
  expect(recover).toMatchObject({ code: 1, err: expect.stringContaining("in use") });
});

test("doctor shows what a directory holds, changes nothing, and leaves no copy", async () => {
  const before = fingerprint(original);
  const scratch = mkdtempSync(join(root, "scratch-"));
  const { code, out } = await doctor(original, "--json", "--scratch", scratch);
  expect(JSON.parse(out)).toMatchObject({
    directories: [
      { problems: [], holds: { name: "n1", users: 1, shards: [{ keyspace: "default", keys: 2 }] } },
    ],
  });
  expect(code).toBe(0);
  expect(fingerprint(original)).toEqual(before);
  expect(readdirSync(scratch)).toEqual([]);
});

test.each<[string, number, (directory: string) => void]>([
  ["log-damaged", 4, (at) => flip(join(at, "log"), (bytes) => bytes.indexOf("hello"))],
  ["log-torn", 1, (at) => flip(join(at, "log"), (bytes) => bytes.findLastIndex((byte) => byte !== 0))],
  ["state-damaged", 4, (at) => writeFileSync(join(at, "state", "CURRENT"), "nonsense")],
  ["state-damaged", 4, (at) => writeFileSync(join(at, `quarantine-${identityOf(at).instance}`), "1 {}\n")],
  ["identity-damaged", 4, (at) => rmSync(join(at, "identity.json"))],
  ["format", 4, (at) => writeFileSync(join(at, "identity.json"), encodeChecked({ format: 99 }))],
  ["permissions", 1, (at) => chmodSync(join(at, "identity.json"), 0o400)],
  ["fenced", 4, (at) => writeFileSync(join(at, "fenced.json"), "")],
])("doctor finds %s", async (finding, code, harm) => {
  const directory = copy();
  harm(directory);
  const before = fingerprint(directory);
  const result = await doctor(directory);
  expect(result).toMatchObject({ code, out: expect.stringContaining(`[${finding}]`) });
  expect(result.out).not.toContain("kvorum-copies");
  expect(fingerprint(directory)).toEqual(before);
});

test("a directory of kvorum dev or of several processes expands to its nodes' directories", async () => {
  copy(join(root, "dev", "n1"));
  const machine = copy();
  copy(join(machine, "processes", "2"));
  expect((await doctor(join(root, "dev"), machine)).out.match(/are intact/g)).toHaveLength(3);
  expect(await kvorum("recover", machine)).toMatchObject({
    code: 2,
    err: expect.stringContaining("copies of one node"),
  });
});

test.each([
  ["is not a data directory", [root]],
  ["cannot read", [join(root, "absent")]],
  ["needs --into", [original, "--confirm=yes"]],
  ["two places", [original, "--in-place", "--into", join(root, "never")]],
  ["is not empty", [original, "--into", original]],
  ["is a file", [original, "--into", join(root, "password")]],
  ["is not the word", [original, "--into", join(root, "never"), "--confirm=yes"]],
  ["there is no node", [original, "--assume-down=n9"]],
])("recover refuses: %s", async (message, args) => {
  expect(await kvorum("recover", ...args)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

test("recover skips a damaged directory only with --skip-damaged and a new confirmation word", async () => {
  const second = copy();
  const { instance, cluster } = identityOf(second);
  writeFileSync(
    join(second, "identity.json"),
    encodeChecked({ format: 4, name: "n2", node: 2, instance, cluster }),
  );
  const recover = (...args: string[]) => kvorum("recover", second, original, "--assume-down=n1", ...args);
  const [word] = /replace-\w+/.exec((await recover()).out)!;
  flip(join(second, "log"), (bytes) => bytes.indexOf("hello"));
  expect(await recover()).toMatchObject({ code: 1, err: expect.stringContaining("--skip-damaged") });
  expect(await recover("--skip-damaged")).toMatchObject({
    code: 0,
    out: expect.stringContaining("Left: n1."),
    err: expect.stringContaining("is left out. Its log is damaged"),
  });
  expect(await recover("--skip-damaged", "--into", join(root, "never"), "--confirm", word)).toMatchObject({
    code: 2,
    err: expect.stringContaining("is not the word"),
  });
});

test("recover refuses while something listens where an old node did", async () => {
  const listener = createServer((socket) => socket.destroy()).listen(peerPort, "127.0.0.1");
  await once(listener, "listening");
  const result = await kvorum("recover", original);
  listener.close();
  expect(result).toMatchObject({
    code: 1,
    err: expect.stringContaining("a majority of the old cluster still answers"),
  });
});

test("recover overwrites an unfinished attempt, keeps data and users, and only fences the original", async () => {
  const [old, into] = [copy(), join(root, "new")];
  const before = fingerprint(old);
  const recover = async (...args: string[]) =>
    JSON.parse((await kvorum("recover", old, "--json", "--assume-down=n1", ...args)).out) as {
      word: string;
      recovered: { floor: number };
    };
  mkdirSync(join(into, "state"), { recursive: true });
  writeFileSync(join(into, "state", "CURRENT"), "half");
  writeFileSync(join(into, "fenced.json"), encodeChecked({ why: "unfinished" }));
  expect(await kvorum(...serve(into))).toMatchObject({
    code: 1,
    err: expect.stringContaining("was interrupted"),
  });

  const { word } = await recover("--into", into);
  expect(fingerprint(old)).toEqual(before);
  const confirm = ["recover", old, "--assume-down=n1", "--into", join(root, "trial"), "--confirm", word];
  expect(await kvorum(...confirm)).toMatchObject({ code: 2, err: expect.stringContaining("needs --fence") });
  expect(await kvorum(...confirm, "--rehearsal")).toMatchObject({ code: 0 });
  expect(fingerprint(old)).toEqual(before);
  const first = await recover("--into", into, "--fence", "--confirm", word);
  expect(fingerprint(old).filter((line) => !line.startsWith("fenced.json "))).toEqual(before);
  expect(await kvorum(...serve(old))).toMatchObject({
    code: 1,
    err: expect.stringContaining("this node is fenced"),
  });
  await serving(serve(into), async (address) => {
    expect((await kvorum("get", "-a", address, "large")).code).toBe(1);
    expect(
      (await kvorum("get", "-a", address, "--user=ada", "--password-file", join(root, "password"), "large"))
        .out,
    ).toContain(LARGE);
  });

  const second = await recover("--into", join(old, "new"), "--scratch", old, "--fence", "--confirm", word);
  expect(second.recovered.floor).toBeGreaterThan(first.recovered.floor + 1e9);
});

test("recover --in-place is finished by the same command after a failure at any step, and keeps the owner", async () => {
  const directory = copy();
  const second = copy(join(directory, "processes", "2"));
  const { instance, cluster } = identityOf(second);
  writeFileSync(
    join(second, "identity.json"),
    encodeChecked({ format: 4, name: "n1.2", node: 2, instance, cluster }),
  );
  writeFileSync(join(directory, "node.key"), "not Kvorum's");
  if (process.geteuid?.() === 0) chownSync(join(directory, "identity.json"), 1234, 1234);
  const [{ uid }, { ino }] = [statSync(join(directory, "identity.json")), statSync(directory)];
  const recover = (...args: string[]) =>
    kvorum("recover", directory, "--in-place", "--fence", "--assume-down=n1", ...args);
  const [word] = /replace-\w+/.exec((await recover()).out)!;

  for (const target of ["log", "state", "identity.json", "recovered.json"]) {
    const failed = await withFailingRename(join(realpathSync(directory), target), () =>
      recover("--confirm", word),
    );
    expect(failed.err).toContain("power cut");
    expect(await kvorum(...serve(directory))).toMatchObject({ code: 1, err: expect.stringContaining(word) });
    if (target !== "log") continue;
    renameSync(join(directory, "recovering"), join(directory, "aside"));
    expect((await recover("--confirm", word)).err).toMatch(/node is missing[^]*Put that folder back/);
    expect(identityOf(second).cluster).toBe(cluster);
    renameSync(join(directory, "aside"), join(directory, "recovering"));
  }
  expect((await recover("--confirm=replace-other")).err).toContain(word);
  const finished = await recover("--confirm", word);
  expect(finished).toMatchObject({ code: 0, out: expect.stringContaining(identityOf(directory).cluster) });
  expect(await recover("--confirm", word)).toEqual(finished);

  expect(identityOf(directory).cluster).not.toBe(cluster);
  expect(statSync(directory).ino).toBe(ino);
  expect(new Set(contentsOf(directory).map(([, stats]) => stats.uid))).toEqual(new Set([uid]));
  expect(readdirSync(directory).filter((name) => !readdirSync(original).includes(name))).toEqual([
    "node.key",
    "processes",
    "recovered.json",
  ]);
  expect(JSON.parse((await doctor(directory, "--json")).out)).toMatchObject({
    directories: [{ problems: [], holds: { users: 1, shards: [{ keys: 2 }] } }],
  });
});

test("recover warns before the confirmation that --in-place ends the way back to an older release", async () => {
  const warnings = async (...args: string[]): Promise<string> =>
    (await kvorum("recover", original, "--assume-down=n1", ...args)).err;
  expect(await warnings("--in-place")).not.toContain("way back");
  const spy = vi.spyOn(catalogState, "clusterVersion").mockReturnValue(PEER_VERSION - 1);
  onTestFinished(() => spy.mockRestore());
  expect(await warnings("--in-place")).toContain("way back");
  expect(await warnings("--json")).toContain("way back");
  expect(await warnings("--into", join(root, "never"))).not.toContain("way back");
});

test("the working copies of a killed command are removed, and those of a running one stay", async () => {
  const scratch = mkdtempSync(join(root, "scratch-"));
  for (const name of ["killed", "running"])
    mkdirSync(join(scratch, `kvorum-copies-locked-${name}`, "n1"), { recursive: true });
  const lock = await tryLockFolder(join(scratch, "kvorum-copies-locked-running"));
  await doctor(original, "--scratch", scratch).finally(() => lock!.release());
  expect(readdirSync(scratch)).toEqual(["kvorum-copies-locked-running"]);
});
