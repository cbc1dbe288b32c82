/** What Kvorum does to the process that it runs in: its output, and the host of an embedded node. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, readFileSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TestCluster, type TestNode } from "./cluster.testkit.ts";
import { MAIN } from "../runner/bundle.ts";
import { ROOT } from "../runner/imports.ts";

const cwd = mkdtempSync(join(tmpdir(), "kvorum-process-"));
afterAll(() => rmSync(cwd, { recursive: true }));

/** A limit on the size of files stands for a disk that fills up. Node ignores its signal. */
const shell = (line: string) =>
  spawnSync("sh", ["-c", line.replace("kvorum", `"${process.execPath}" "${MAIN}"`)], {
    cwd,
    encoding: "utf8",
  });

test.each([
  ["takes nothing", "kvorum --help > /dev/full", "ENOSPC"],
  ["takes a part of the last write", "ulimit -f 1; kvorum --help > part", "EFBIG"],
])("a disk that %s of the output fails the command with a message", (_, line, code) => {
  expect(shell(line)).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(`^error: the output is incomplete \\(${code}`) as unknown,
  });
});

test("certificates that do not fit on the disk leave nothing in the way of the next run", () => {
  expect(shell("ulimit -f 0; kvorum certs issue n1=10.0.0.1").stderr).toContain("free space");
  expect(readdirSync(join(cwd, "kvorum-certs"))).toEqual([]);
});

test.each([
  ["stdout", "--help", 0],
  ["stderr", "nonsense", 2],
] as const)(
  "a closed pipe as %s ends `kvorum %s` quietly, with its own exit code",
  async (closed, word, code) => {
    const child = spawn(process.execPath, [MAIN, word]);
    child[closed].destroy();
    const other = child[closed === "stdout" ? "stderr" : "stdout"];
    expect(await Promise.all([text(other), once(child, "exit")])).toEqual(["", [code, null]]);
  },
);

describe("beside a node without users,", () => {
  let node: TestNode;
  let cluster: TestCluster;
  const run = (line: string) => shell(line.replace("URL", `--url kvorum://127.0.0.1:${node.ports.resp}`));
  beforeAll(async () => {
    cluster = await TestCluster.create(1, { shards: 1 });
    cluster.start();
    await cluster.untilReady();
    node = cluster.nodes[0]!;
  });
  afterAll(() => cluster.end());

  test("a command finishes its work after its reader has left", () => {
    expect(run("(yes 'incr left' | head -200 | kvorum shell URL; echo $? >&2) | true").stderr).toBe("0\n");
    expect(run("kvorum get URL left").stdout).toContain("200");
  });

  test("an export to standard output is private, and fails unless it is read", () => {
    expect(run("umask 022; kvorum export - URL > all.jsonl").status).toBe(0);
    expect(statSync(join(cwd, "all.jsonl")).mode & 0o777).toBe(0o600);
    expect(run("kvorum export - URL > all.jsonl 2>&1").status).toBe(2);
    expect(run("(kvorum export - URL; echo $? >&2) | true").stderr).toMatch(/incomplete.*\n1\n$/);
  });

  test("a login is ignored, and the search for the HTTP port leaves no warning", () => {
    const line = "KVORUM_USER=ada KVORUM_PASSWORD=password kvorum keyspace list URL";
    expect(run(line)).toMatchObject({ status: 0, stderr: "" });
    expect(readFileSync(`${node.directory}.log`, "utf8")).not.toContain("disconnected a client");
  });
});

test("createNode sets no flag of V8, and after close its host is as before", () => {
  const script = `
    import v8 from "node:v8";
    import { counter, createNode } from "${pathToFileURL(join(ROOT, "dist/entries/index.js")).href}";
    const look = () => ({
      flags: v8.cachedDataVersionTag(),
      umask: process.umask(),
      globals: Object.getOwnPropertySymbols(globalThis).map(String).filter((name) => /kvorum/.test(name)),
      listeners: process.eventNames().map((name) => String(name) + process.listenerCount(name)),
    });
    const looks = [look()];
    let threads = 0;
    process.once("worker", (thread) => (threads++, thread.ref()));
    const node = await createNode({ dataDir: "node" });
    const db = await node.connect({ keyspaces: { hits: counter() }, ensure: true });
    await db.hits.increment("a");
    await node.close();
    console.log(JSON.stringify([threads, ...looks, look()]));
  `;
  // The process ends only if the watchdog's thread does.
  const { stdout, status } = spawnSync(process.execPath, ["--input-type=module", "-e", script], {
    cwd,
    encoding: "utf8",
    timeout: 60_000,
  });
  const [threads, before, after] = JSON.parse(stdout) as unknown[];
  expect([status, threads, after]).toEqual([0, 1, before]);
});
