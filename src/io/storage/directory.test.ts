import { spawn, spawnSync } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { holdDirectory, lockDirectory } from "./directory.ts";

let root: string;
let children: ChildProcess[];
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "kvorum-lock-"));
  children = [];
});
afterEach(() => {
  for (const child of children) child.kill("SIGKILL");
  rmSync(root, { recursive: true, force: true });
});

/** Another process that takes the lock and lives on until it is killed. */
async function holder(directory: string): Promise<ChildProcess> {
  const script = `
    import { createViteServer } from "vitest/node";
    const server = await createViteServer({
      configFile: false, logLevel: "error", appType: "custom",
      server: { middlewareMode: true, watch: null, ws: false, hmr: false }, optimizeDeps: { noDiscovery: true },
    });
    const { lockDirectory } = await server.ssrLoadModule("/src/io/storage/directory.ts");
    await lockDirectory(${JSON.stringify(directory)});
    console.log("locked");
    setInterval(() => {}, 1000);
  `;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  children.push(child);
  await new Promise<void>((done, failed) => {
    child.stdout!.once("data", () => done());
    child.once("exit", (code) => failed(new Error(`the holder ended with ${code}`)));
  });
  return child;
}

test("a second process is refused and told the holder; kill -9 frees the lock", async () => {
  const directory = join(root, "data");
  const child = await holder(directory);
  await expect(lockDirectory(directory)).rejects.toMatchObject({
    kind: "locked",
    path: directory,
    message: expect.stringContaining(`is in use by process ${child.pid}. Stop it first`),
  });

  const gone = new Promise((done) => child.once("exit", done));
  child.kill("SIGKILL");
  await gone;
  expect(existsSync(join(directory, "lock"))).toBe(true);
  const lock = await lockDirectory(directory);
  await lock.release();
});

/** Runs until the test ends. Resolves once it has printed something. */
async function running(program: string, ...args: string[]): Promise<void> {
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  children.push(child);
  await once(child.stdout, "data");
}

test("the lock is seen without its socket, as from another container", async () => {
  const lock = await lockDirectory(root);
  expect(spawnSync("flock", ["-n", root, "true"]).status).toBe(1);
  await lock.release();
  await running("flock", "-n", root, "sh", "-c", "echo locked; read line");
  await expect(lockDirectory(root)).rejects.toMatchObject({ kind: "locked" });
});

test("a node of an earlier version is found by its open store, which stays as it is", async () => {
  const state = join(root, "state");
  const script = `new (require("classic-level").ClassicLevel)(process.argv[1]).open().then(() => console.log())`;
  await running(process.execPath, "-e", `${script}; process.stdin.resume()`, state);
  const files = readdirSync(root, { recursive: true });
  await expect(holdDirectory(root)).rejects.toMatchObject({ kind: "locked" });
  children[0]!.kill("SIGKILL");
  await once(children[0]!, "exit");
  await (await holdDirectory(root)).release();
  expect(readdirSync(root, { recursive: true })).toEqual(files);
});

test("without the flock program, the lock is held by a socket at the address that 1.4.0 uses on Node.js 20", async () => {
  vi.stubEnv("PATH", "/nowhere");
  const lock = await lockDirectory(root).finally(() => vi.unstubAllEnvs());
  await expect(lockDirectory(root)).rejects.toMatchObject({ kind: "locked" });
  const { dev, ino } = statSync(root, { bigint: true });
  expect(readFileSync("/proc/net/unix", "latin1")).toContain(`@kvorum-${dev}-${ino}`.padEnd(108, "@"));
  await lock.release();
});

test("a released directory has no lock file, and can be locked again", async () => {
  const first = await lockDirectory(root);
  await expect(lockDirectory(root)).rejects.toThrow(`in use by process ${process.pid}`);
  await first.release();
  expect(existsSync(join(root, "lock"))).toBe(false);
  const second = await lockDirectory(root);
  await second.release();
});

test("of many concurrent attempts to lock, one succeeds", async () => {
  const outcomes = await Promise.allSettled(Array.from({ length: 20 }, () => lockDirectory(root)));
  const locks = outcomes.filter((outcome) => outcome.status === "fulfilled");
  expect(locks).toHaveLength(1);
  await locks[0]!.value.release();
});

test("the lock holds through any path to the directory", async () => {
  const lock = await lockDirectory(root);
  const other = `${root}-link`;
  symlinkSync(root, other);
  try {
    await expect(lockDirectory(other)).rejects.toMatchObject({ kind: "locked" });
  } finally {
    rmSync(other);
    await lock.release();
  }
});

test("with an empty lock file, the error says only that another process holds it", async () => {
  const lock = await lockDirectory(root);
  writeFileSync(join(root, "lock"), "");
  await expect(lockDirectory(root)).rejects.toThrow("in use by another process");
  await lock.release();
});

test("a path that cannot be a directory says why", async () => {
  writeFileSync(join(root, "file"), "");
  await expect(lockDirectory(join(root, "file", "data"))).rejects.toMatchObject({
    name: "DiskError",
    kind: "io",
  });
});

test("data files are made private, but a directory shared with other files is not", async () => {
  const modeOf = (path: string): string => (statSync(join(root, path)).mode & 0o777).toString(8);
  mkdirSync(join(root, "old/state"), { recursive: true });
  writeFileSync(join(root, "old/state/000003.log"), "");
  const shared = join(root, "shared");
  mkdirSync(join(shared, "log"), { recursive: true });
  writeFileSync(join(shared, "letter.txt"), "");
  for (const path of ["old", "old/state", "shared", "shared/log"]) chmodSync(join(root, path), 0o755);
  for (const path of ["old/state/000003.log", "shared/letter.txt"]) chmodSync(join(root, path), 0o644);
  for (const directory of ["old", "shared", "new"]) {
    const lock = await lockDirectory(join(root, directory));
    expect(modeOf(`${directory}/lock`)).toBe("600");
    await lock.release();
  }
  expect(["old", "old/state", "old/state/000003.log", "new"].map(modeOf)).toEqual([
    "700",
    "700",
    "600",
    "700",
  ]);
  expect(["shared", "shared/letter.txt", "shared/log"].map(modeOf)).toEqual(["755", "644", "700"]);
});
