/** Export and import of a large object by users who are no admins, while its node restarts and its shards change. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { WAIT_LIMIT_MS } from "../../../../../test/timeout.ts";
import { createNode, type EmbeddedNode } from "../../../../entries/index.ts";
import { fakeProcess } from "../../../shared/context.testkit.ts";
import { PipelineSender } from "../link.ts";
import { withoutMarks } from "../marks.testkit.ts";

const PASSWORD = "the password of all users";
const folder = mkdtempSync(join(tmpdir(), "kvorum-objects-"));
const passwordFile = join(folder, "password");
let node: EmbeddedNode;

async function start(respPort = 0, peerPort = 0): Promise<void> {
  node = await createNode({
    dataDir: join(folder, "data"),
    respPort,
    peerPort,
    httpPort: 0,
    adminPasswordFile: passwordFile,
  });
  await node.ready();
}

async function run(user: string, line: string, input = "", code = 0): Promise<string> {
  const env = { KVORUM_ADDRESS: node.addresses.resp!, KVORUM_USER: user, KVORUM_PASSWORD: PASSWORD };
  const cli = fakeProcess({ env, input });
  expect({ code: await cli.run(...line.split(" ")), err: cli.err() }).toEqual({ code, err: cli.err() });
  return code === 0 ? withoutMarks(cli.out()).replaceAll(/,"digest":"[^"]*"/g, "") : cli.err();
}

function linesOf(object: string): string {
  const address = { keyspace: "notes", object };
  const row = (at: number) => ({ ...address, table: "rows", key: `k${10 + at}`, value: "x".repeat(20_000) });
  const tables = [{ name: "rows", rows: 60, by: [], next: 1 }];
  const head = { ...address, type: "served", version: 1, fields: {}, tables };
  return [head, ...Array.from({ length: 60 }, (_, at) => row(at))]
    .map((line) => `${JSON.stringify(line)}\n`)
    .join("");
}

beforeAll(async () => {
  writeFileSync(passwordFile, PASSWORD, { mode: 0o600 });
  await start();
  // The node is ready before it has stored its first user, for which a login waits only two seconds.
  await vi.waitFor(() => run("admin", "user list"), WAIT_LIMIT_MS);
  await run("admin", "keyspace create notes --shards 1 --replicas 1");
  for (const [user, grant] of Object.entries({
    writer: "write:notes",
    reader: "read:notes",
    other: "read:default",
  }))
    await run("admin", `user add ${user} --grant ${grant} --new-password-file ${passwordFile}`);
});
afterEach(() => void vi.restoreAllMocks());
afterAll(async () => {
  await node.close();
  rmSync(folder, { recursive: true });
});

test("an import needs the right to write, and an export only that to read", async () => {
  const text = linesOf("rights");
  expect(await run("reader", "import -", text, 1)).toContain("NOPERM");
  await run("writer", "import -", text);
  expect(await run("reader", "export - --match *{rights}*")).toBe(text);
  expect(await run("other", "export - --no-functions")).toBe("");
});

let shards = 1;
const FAULTS = {
  async restart() {
    const ports = [node.addresses.resp!, node.addresses.peer].map((each) => Number(each.split(":").at(-1)));
    await node.close();
    await start(...ports);
  },
  resharding: () => run("admin", `keyspace alter notes --shards ${++shards}`),
};

test.each(["restart", "resharding"] as const)("an object stays whole across a %s", async (fault) => {
  // Each follows a command whose reply is then lost: a part, the publication, and a page of the snapshot.
  const due = [/^HSET/, /^EVAL,/, /^KVORUM,HSNAPSHOT,.*,~/];
  const each = Reflect.get(PipelineSender.prototype, "each");
  vi.spyOn(PipelineSender.prototype, "each").mockImplementation(async function (
    this: PipelineSender,
    ...args
  ) {
    if (due[0]?.test(String(args[0][0]))) {
      due.shift();
      await each.apply(this, args);
      await FAULTS[fault]();
    }
    return each.apply(this, args);
  });
  await run("writer", "import -", linesOf(fault));
  expect(await run("reader", `export - --match *{${fault}}*`)).toBe(linesOf(fault));
  expect(due).toEqual([]);
});
