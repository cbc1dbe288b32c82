/**
 * Keyspaces that merge over three real nodes: what one node is told by HTTP or RESP, the others show, and a node that
 * is killed stops nobody.
 */
import { Redis } from "ioredis";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { bigint, connect, max, min, set, sortedSet, text } from "../../src/entries/client.ts";
import { TestCluster, type TestNode, until } from "./cluster.testkit.ts";

const MERGING = ["gossip", "quorum"] as const;

let cluster: TestCluster;
let nodes: readonly [TestNode, TestNode, TestNode];

beforeAll(async () => {
  cluster = await TestCluster.create(3, { shards: 1 });
  cluster.start();
  await cluster.untilReady();
  nodes = cluster.nodes as unknown as typeof nodes;
  for (const replication of MERGING) {
    const spec = { name: replication, replication, shards: 2 };
    expect(await nodes[0].admin({ type: "keyspace-create", spec })).toMatchObject({ ok: true });
  }
  await cluster.untilWhole();
});

afterAll(() => cluster.end());

async function ask(node: TestNode, method: string, path: string, body?: unknown): Promise<unknown> {
  const json = body !== undefined && typeof body !== "string";
  const response = await fetch(`http://127.0.0.1:${node.ports.http}/v1/keyspaces/${path}`, {
    method,
    ...(body === undefined ? {} : { body: json ? JSON.stringify(body) : (body as string) }),
    headers: json ? { "content-type": "application/json" } : {},
  });
  const text = await response.text();
  return response.headers.get("content-type")?.startsWith("application/json") === true
    ? JSON.parse(text)
    : `${response.status} ${text}`.trim();
}

const shows = (node: TestNode, path: string, expected: unknown): Promise<void> =>
  until(
    async () => JSON.stringify(await ask(node, "GET", path)) === JSON.stringify(expected),
    `${path} to be ${JSON.stringify(expected)}`,
  );

describe.each(MERGING)("a %s keyspace", (replication) => {
  test("is written and read by HTTP at any node: values, counters, sets and maps", async () => {
    const [a, b, c] = nodes;
    expect(await ask(a, "PUT", `${replication}/keys/v`, "hello")).toBe("204");
    await shows(b, `${replication}/keys/v`, "200 hello");
    expect(await ask(c, "DELETE", `${replication}/keys/v`)).toEqual({ deleted: true });
    await until(
      async () => JSON.stringify(await ask(a, "GET", `${replication}/keys/v`)).includes("no-such-key"),
      "the key to be gone",
    );
    await ask(a, "POST", `${replication}/counters/n/increment`, { by: 2 });
    await ask(b, "POST", `${replication}/counters/n/increment`, { by: 3 });
    await shows(c, `${replication}/counters/n`, { value: 5 });
    await ask(a, "POST", `${replication}/sets/s/add`, { members: ["x"] });
    await ask(b, "PUT", `${replication}/maps/m/fields/f`, "1");
    await shows(c, `${replication}/sets/s/members/x`, { member: true });
    await shows(c, `${replication}/maps/m`, { fields: [{ name: "f", value: "1" }], cursor: null });
  });

  test("refuses HTTP operations that need a total order, and says why", async () => {
    const url = `http://127.0.0.1:${nodes[0].ports.http}/v1/keyspaces/${replication}/keys/w`;
    const onlyNew = await fetch(url, { method: "PUT", body: "1", headers: { "if-none-match": "*" } });
    expect(await onlyNew.json()).toMatchObject({ error: { code: "contradiction", definite: true } });
    const once = await fetch(url, { method: "PUT", body: "1", headers: { "idempotency-key": "a-click-1" } });
    expect(await once.json()).toMatchObject({ error: { code: "contradiction", definite: true } });
  });
});

test("quorum and gossip keyspaces keep serving while a node is dead, and it catches up later", async () => {
  const [a, b, c] = nodes;
  await c.signal("SIGKILL");
  const client = new Redis(a.ports.resp, "127.0.0.1");
  for (const replication of MERGING) {
    for (let i = 1; i <= 20; i++) expect(await client.incr(`${replication}:k`)).toBe(i);
    await shows(b, `${replication}/counters/k`, { value: 20 });
  }
  client.disconnect();
  c.start();
  await cluster.untilReady();
  for (const replication of MERGING) await shows(c, `${replication}/counters/k`, { value: 20 });
});

describe.each(MERGING)("policies for conflicts with %s", (replication) => {
  const options = { replication, shards: 1 };
  const url = (): string => `kvorum://127.0.0.1:${nodes[0].ports.resp}`;

  /** Closes the client, and frees the names for the next replication. */
  function dropLater(db: { close(): unknown }, ...names: string[]): void {
    onTestFinished(async () => {
      await db.close();
      for (const name of names) await nodes[0].admin({ type: "keyspace-drop", name });
    });
  }

  function redis(): Redis {
    const client = new Redis(nodes[0].ports.resp, "127.0.0.1");
    onTestFinished(() => client.disconnect());
    return client;
  }

  test("max and min, by the typed client, RESP and HTTP", async () => {
    const keyspaces = { high: max(options), low: min({ ...options, codec: bigint() }) };
    const db = await connect(url(), { keyspaces, ensure: true });
    dropLater(db, "high", "low");
    await db.high.set("ada", 70);
    await db.high.set("ada", 50);
    await redis().set("high:ada", 8);
    expect(await ask(nodes[0], "PUT", "high/keys/ada", "9")).toBe("204");
    expect(await db.high.get("ada")).toBe(70);
    await shows(nodes[0], "high/keys/ada", "200 70");
    for (const more of [2n, 1n, 3n]) await db.low.set("k", 2n ** 60n + more);
    expect(await db.low.get("k")).toBe(2n ** 60n + 1n);
    expect(JSON.stringify(await ask(nodes[0], "GET", "low/explain"))).toContain("only a lower one");
  });

  test("sets decided by timestamps", async () => {
    const keyspaces = { likes: set({ ...options, conflicts: "timestamps", codec: text() }) };
    const db = await connect(url(), { keyspaces, ensure: true });
    dropLater(db, "likes");
    await db.likes.addAll("post", ["ada", "bob"]);
    await shows(nodes[0], "likes/sets/post/members/bob", { member: true });
    expect(await redis().srem("likes:post", "bob", "eve")).toBe(1);
    await expect.poll(() => db.likes.all("post")).toEqual(["ada"]);
    expect(await ask(nodes[0], "GET", "likes/explain")).toMatchObject({
      conflicts: { policy: "timestamps" },
    });
  });

  test("sorted sets", async () => {
    const keyspaces = { board: sortedSet({ ...options, codec: text() }) };
    const db = await connect(url(), { keyspaces, ensure: true });
    dropLater(db, "board");
    await db.board.add("week", "ada", 1.5);
    await db.board.increment("week", "bob", 2);
    expect(await db.board.range("week", { reverse: true, limit: 1 })).toEqual([{ member: "bob", score: 2 }]);
    await shows(nodes[0], "board/sorted-sets/week/count", { count: 2 });
    expect(await redis().zrevrange("board:week", 0, -1, "WITHSCORES")).toEqual(["bob", "2", "ada", "1.5"]);
    await expect(db.board.increment("week", "bob", 0.5)).rejects.toThrow("whole increments");
  });
});
