/** `kvorum lost` against a real HTTP endpoint and a real folder. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { groupId } from "../../../core/ids.ts";
import { splitLine } from "../../../core/text/split-line.ts";
import { call } from "../../../data/data.testkit.ts";
import { BatchBuilder } from "../../../data/shard/batch-codec.ts";
import { describeLost } from "../../../node/replicas/log/lost-writes.ts";
import { lostFilesIn } from "../../../server/diagnostics/lost-folder.ts";
import { type FakeNode, fakeNode } from "../../../server/http/fake-node.testkit.ts";
import { type HttpServer, startHttpServer } from "../../../server/http/http-server.ts";
import { memoryLog } from "../../../server/resp/client.testkit.ts";
import { Security } from "../../../server/security/security.ts";
import { fakeProcess } from "../../shared/context.testkit.ts";

let directory: string;
let node: FakeNode;
let server: HttpServer;

/** Words, quotes, line breaks, letters of all kinds, and no text at all. */
const VALUES = [
  "plain",
  'a "b" \\n',
  "two\nlines",
  "Grüße, 世界",
  "\u202e",
  "",
  Uint8Array.of(0, 255, 10, 34),
];

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "kvorum-lost-"));
  node = fakeNode();
  node.lost = lostFilesIn(directory);
  const { log } = memoryLog();
  const security = new Security({ node, log });
  const options = { host: "127.0.0.1", port: 0, allowedHosts: [], corsOrigins: [], security };
  server = await startHttpServer(node, options, log);
  node.state = {
    ...node.state,
    nodes: node.state.nodes.slice(0, 1).map((one) => ({ ...one, http: `127.0.0.1:${server.address.port}` })),
  };
});

afterEach(async () => {
  await server.close();
  rmSync(directory, { recursive: true });
});

async function lose(database = 0): Promise<void> {
  const batch = new BatchBuilder();
  for (const value of VALUES) batch.add({ kind: "command", ...call("set", "carts:a", Buffer.from(value)) });
  batch.add({ kind: "command", ...call(".expire") });
  const command = batch.finish({ time: Date.parse("2026-01-02T03:04:05.678Z"), seed: 1, maxValueBytes: 100 });
  const { writes, text } = describeLost([{ kind: "command", index: 7, command, request: null }], database);
  expect(writes).toBe(VALUES.length);
  await new Promise((resolve) => node.lost.keep(groupId(1), 7, text, resolve));
}

async function lost(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  const { run, out, err } = fakeProcess();
  const code = await run("lost", ...args);
  return { code, out: out(), err: err() };
}

const online = (): [string, string] => ["--url", `http://127.0.0.1:${server.address.port}`];

test("lost writes are printed as commands that replay them byte for byte", async () => {
  expect(await lost(...online())).toMatchObject({ code: 0, out: "# no lost writes are kept\n" });
  await lose();
  for (const [from, title] of [
    [online(), "# n1: 7 writes to default/0, lost/group-1-from-7.jsonl"],
    [["--data", directory], `# ${directory}: 7 writes to group 1, lost/group-1-from-7.jsonl`],
  ] as const) {
    const { code, out } = await lost(...from);
    expect(code).toBe(0);
    const lines = out.trimEnd().split("\n");
    expect(lines.slice(0, 3)).toEqual([title, "# 2026-01-02T03:04:05.678Z", "set carts:a plain"]);
    expect(lines).toContain('set carts:a "Grüße, 世界"');
    const again = lines
      .slice(2)
      .map((line) => splitLine(line)!.map((word) => Buffer.from(word).toString("hex")));
    expect(again).toEqual(
      VALUES.map((value) =>
        ["set", "carts:a", value].map((word) => Buffer.from(word as string).toString("hex")),
      ),
    );
  }
});

test("lost writes of another database are replayed in that database", async () => {
  await lose(3);
  const lines = (await lost("--data", directory)).out.trimEnd().split("\n");
  expect([lines[1], lines[3], lines.at(-1)]).toEqual(["select 3", "set carts:a plain", "select 0"]);
});

test("as JSON, an object for each write", async () => {
  await lose();
  const { out } = await lost("--json", ...online());
  const writes = out
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as { command: readonly unknown[] });
  expect(writes[0]).toEqual({
    node: "n1",
    file: "group-1-from-7.jsonl",
    group: 1,
    keyspace: "default",
    at: "2026-01-02T03:04:05.678Z",
    command: ["set", "carts:a", "plain"],
  });
  expect(writes.map(({ command }) => command[2])).toEqual([...VALUES.slice(0, -1), { base64: "AP8KIg==" }]);
});

test("--done moves lost writes to their own folder, so they are not listed again", async () => {
  for (const from of [online(), ["--data", directory]]) {
    await lose();
    expect((await lost("--done", ...from)).out).toMatch(/7 writes/);
    expect((await lost(...from)).out).toBe("# no lost writes are kept\n");
    expect(readdirSync(join(directory, "lost", "done"))).toEqual(["group-1-from-7.jsonl"]);
  }
});

test("no other file of a node is read or moved", async () => {
  mkdirSync(join(directory, "lost"));
  writeFileSync(join(directory, "identity.json"), "secret");
  const url = `${online()[1]}/v1/lost/${encodeURIComponent("../identity.json")}`;
  for (const method of ["GET", "DELETE"]) expect((await fetch(url, { method })).status).toBe(404);
  expect(readdirSync(directory)).toContain("identity.json");
});

test("an unreachable node is named after the lost writes of the other nodes", async () => {
  await lose();
  const [first] = node.state.nodes;
  node.state = {
    ...node.state,
    nodes: [{ ...first!, id: 9 as never, name: "n9", http: "127.0.0.1:1" }, first!],
  };
  const { code, out, err } = await lost(...online());
  expect([code, out]).toEqual([3, expect.stringContaining("7 writes")]);
  expect(err).toMatch(/not everybody could be asked: n9 \(.*--data/s);
});

test("a folder that is no data directory is refused", async () => {
  expect(await lost("--data", join(directory, "nowhere"))).toMatchObject({
    code: 2,
    err: expect.stringContaining("identity.json"),
  });
});
