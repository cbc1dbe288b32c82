/** Lists through all three endpoints of a real node. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { failureReply } from "../../../src/data/engine/failures.ts";
import { connect, type Database, list, text } from "../../../src/entries/client.ts";
import { createNode, type EmbeddedNode } from "../../../src/entries/index.ts";
import { BlockedCalls } from "../../../src/node/requests/blocked-calls.ts";
import { encodeCommand, TestClient } from "../../../src/server/resp/client.testkit.ts";

const keyspaces = { l: list({ codec: text() }) };
let directory: string;
let node: EmbeddedNode;
let db: Database<typeof keyspaces>;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "kvorum-lists-"));
  node = await createNode({ dataDir: join(directory, "n1"), respPort: 0, httpPort: 0, defaultShards: 1 });
  await node.ready();
  db = await connect(`kvorum://${node.addresses.resp!}`, { keyspaces, ensure: true });
});

afterAll(async () => {
  await db.close();
  await node.close();
  await rm(directory, { recursive: true });
});

async function http(path: string, body?: object): Promise<unknown> {
  const post = {
    method: "POST",
    body: JSON.stringify(body),
    headers: { "content-type": "application/json" },
  };
  return (await fetch(`http://${node.addresses.http!}/v1/keyspaces/l/lists/${path}`, body && post)).json();
}

test("the typed client indexes lists as JavaScript arrays do", async () => {
  const all = [..."abcab"];
  await db.l.pushAll("a", all.slice(2));
  expect(await db.l.pushAll("a", all.slice(0, 2), { at: "head" })).toBe(5);
  for (const start of [-9, -2, 0, 1, 9])
    for (const end of [-9, -5, -1, 0, 3, Infinity])
      expect(await db.l.range("a", { start, end })).toEqual(all.slice(start, end));
  await db.l.set("a", -1, "z");
  expect([await db.l.remove("a", "a", { count: 1 }), await db.l.indexOf("a", "a")]).toEqual([1, 2]);
  await db.transaction(async (tx) => {
    tx.l.push("b", (await tx.l.get("a", 0))!);
    tx.l.pop("a");
  });
  expect(await db.l.popMany("a", 9, { at: "tail" })).toEqual(["z", "a", "c"]);
  expect([await db.l.pop("b"), await db.l.pop("b"), await db.l.popMany("b", 2)]).toEqual([
    "b",
    undefined,
    [],
  ]);
});

test("a pop waits until a value comes, its time is up, or it is aborted", async () => {
  const controller = new AbortController();
  const aborted = db.l.pop("w", { wait: Infinity, signal: controller.signal });
  const waiting = [db.l.pop("w", { wait: Infinity }), db.l.pop("w", { wait: Infinity })];
  expect(await db.l.pop("w", { wait: 20 })).toBeUndefined();
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ code: "aborted" });
  const polling = http("w/pop?wait=25s", {});
  for (const [i, waiter] of waiting.entries()) {
    await db.l.push("w", String(i));
    expect(await waiter).toBe(String(i));
  }
  await db.l.push("w", "last");
  expect(await polling).toEqual({ elements: ["last"] });
});

test("lists are read and changed over HTTP", async () => {
  expect(await http("h/pop?wait=10ms", {})).toEqual({ elements: [] });
  expect(await http("h/push", { elements: [..."abcade"], at: "head" })).toEqual({ size: 6 });
  expect(await http("h/remove", { element: "a" })).toEqual({ removed: 2 });
  await http("h/set", { index: 1, element: "ä" });
  await http("h/trim", { first: 1 });
  expect(await http("h/pop", { at: "tail" })).toEqual({ elements: ["e"] });
  expect([await http("h?first=-2"), await http("h/size")]).toEqual([{ elements: ["ä", "d"] }, { size: 2 }]);
});

test("CLIENT UNBLOCK ends a wait, and the connection goes on", async () => {
  const blocked = await TestClient.connect(node.addresses.resp!);
  const other = await TestClient.connect(node.addresses.resp!);
  const id = /^id=(\d+)/.exec((await blocked.call("CLIENT", "INFO")) as string)![1]!;
  const timedOut = await blocked.call("BLPOP", "u", "0.01");
  for (const reason of ["TIMEOUT", "ERROR"]) {
    const reply = blocked.call("BLPOP", "u", "0");
    await expect.poll(() => other.call("CLIENT", "LIST", "ID", id)).toContain("flags=b");
    expect(await other.call("INFO", "clients")).toContain("blocked_clients:1");
    await other.call("CLIENT", "UNBLOCK", id, reason);
    expect(await reply).toEqual(
      reason === "ERROR" ? "-UNBLOCKED client unblocked via CLIENT UNBLOCK" : timedOut,
    );
  }
  await Promise.all([blocked.close(), other.close()]);
});

test("pipelined pops and pushes of a key share a call, and none passes a pop that waits", async () => {
  const client = await TestClient.connect(node.addresses.resp!);
  const other = await TestClient.connect(node.addresses.resp!);
  const block = vi.spyOn(BlockedCalls.prototype, "block");
  const pop = ["BLPOP", "p", "0"];
  const replies = client.pipeline(["RPUSH", "p", "a"], pop, ["RPUSH", "p", "b"], pop, pop, [
    "RPUSH",
    "p",
    "d",
  ]);
  await expect
    .poll(() => block.mock.calls.map(([{ spec }]) => spec.name))
    .toEqual([".pop-pipeline", "blpop"]);
  block.mockRestore();
  await other.call("RPUSH", "p", "c");
  expect((await replies).filter(Array.isArray)).toEqual([..."abc"].map((element) => ["p", element]));
  expect(await other.call("LRANGE", "p", "0", "-1")).toEqual(["d"]);
  await Promise.all([client.close(), other.close()]);
});

test("a pipeline that finds no leader takes nothing for a client that has left meanwhile", async () => {
  const client = await TestClient.connect(node.addresses.resp!);
  const block = vi
    .spyOn(BlockedCalls.prototype, "block")
    .mockImplementationOnce((_call, _options, done) => () => done(failureReply("no-leader")));
  const pop = ["BLPOP", "l:left", "7"];
  client.write(Buffer.concat([["RPUSH", "l:left", "a", "b"], pop, pop].map(encodeCommand)));
  expect(await client.read()).toBe(2);
  expect(block.mock.calls[0]![1].callerTimeout).toBe(7000);
  block.mockRestore();
  client.socket.end();
  expect(await client.closed).toEqual([]);
  const other = await TestClient.connect(node.addresses.resp!);
  expect(await other.call("LLEN", "l:left")).toBe(2);
  await other.close();
});
