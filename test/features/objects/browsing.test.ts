/** An admin reads tables and calls as a visitor, by the command line, on a real node with users. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { WebSocket } from "ws";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { connect, served, servedContext, table } from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { connectPage } from "../../../src/entries/page.ts";
import type { DataAnswers } from "../../../src/server/http/data/routes.ts";
import { TestClient } from "../../../src/server/resp/client.testkit.ts";
import { serveNode, type ServedNode } from "../../release/console/node.testkit.ts";

const PASSWORD = "correct horse battery";

type Post = { author: unknown; tags?: string[]; text?: string };

class Room {
  posts = table<Post>({ by: ["author", "tags"] });

  put(posts: Record<string, Post>): void {
    for (const [key, post] of Object.entries(posts)) this.posts.set(key, post);
  }
  who(): unknown {
    return servedContext().caller;
  }
  async *greet(): AsyncGenerator {
    yield servedContext().caller?.id;
  }
  admits({ id }: { id: string }): boolean {
    return id !== "eve";
  }
  count(): Promise<number> {
    return this.posts.count();
  }
  title(): string {
    return "A room";
  }
}

const directory = mkdtempSync(join(tmpdir(), "kvorum-browsing-"));
const passwordFile = join(directory, "password");
let node: ServedNode;
let redis: TestClient;
let db: Awaited<ReturnType<typeof open>>;

const open = () =>
  connect(`kvorum://${node.server.addresses.resp}`, {
    keyspaces: { rooms: served(Room, { shards: 1 }) },
    ensure: true,
    user: "root",
    password: PASSWORD,
  });

async function cli(line: string, user: string | null = "read"): Promise<string> {
  const login = user !== null && { KVORUM_USER: user, KVORUM_PASSWORD_FILE: passwordFile };
  const { run, out, err } = fakeProcess({
    env: { KVORUM_URL: node.url, ...login },
  });
  if ((await run(...line.split(" "))) !== 0) throw new Error(out() + err());
  return out() + err();
}

const get = (path: string, user = "read"): Promise<Response> =>
  fetch(`${node.url}/v1/keyspaces/rooms/objects/${path}`, {
    headers: { authorization: `Basic ${btoa(`${user}:${PASSWORD}`)}` },
  });

const page = async (line: string) =>
  JSON.parse(await cli(`object rows ${line} --json`)) as DataAnswers["GET /objects/{name}/rows"];
const keysOf = async (line: string): Promise<string[]> => (await page(line)).rows.map(({ key }) => key);

beforeAll(async () => {
  writeFileSync(passwordFile, PASSWORD, { mode: 0o600 });
  node = await serveNode();
  await cli(`user add root --admin --new-password-file ${passwordFile}`, null);
  for (const role of ["read", "call", "write"])
    await cli(`user add ${role} --grant ${role}:rooms --new-password-file ${passwordFile}`, "root");
  redis = await TestClient.connect(node.server.addresses.resp!);
  await redis.call("AUTH", "root", PASSWORD);
  db = await open();
  // A lease that outlasts the stalls of a busy machine.
  await db.rooms.serve({ ttl: 10_000 });
  await db.rooms.get("a/ü").call.put({
    "": { author: null },
    a: { author: "bob", tags: ["x", "y"] },
    ab: { author: "ada", tags: ["x"] },
    b: { author: 12 },
    c: { author: "12" },
    d: { author: "ada" },
    Ａ: { author: new Date("2026-01-31") },
    "😀": { author: "ada", text: "\u009b2J" },
  });
});
afterAll(async () => {
  db.close();
  redis.socket.destroy();
  await node.close();
  rmSync(directory, { recursive: true });
});

test.each([
  ["posts", ["", "a", "ab", "b", "c", "d", "Ａ", "😀"]],
  ["posts a", ["a"]],
  ["posts z", []],
  ["posts --from c --to 😀", ["c", "d", "Ａ", "😀"]],
  ["posts --by author", ["", "Ａ", "b", "c", "ab", "d", "😀", "a"]],
  ["posts --by author --from 12 --to ada", ["b", "c", "ab", "d", "😀"]],
  ["posts --by author ada --from d", ["d", "😀"]],
  ['posts --by author "12"', ["c"]],
  ["posts --by author null", [""]],
  ['posts --by author {"$date":"2026-01-31"}', ["Ａ"]],
  ["posts --by tags", ["a", "ab", "a"]],
])("`object rows` pages through %s in both directions", async (search, expected) => {
  for (const order of ["", " --reverse"]) {
    const keys: string[] = [];
    for (let more = ""; ;) {
      const { rows, cursor } = await page(`rooms:a/ü ${search} --limit 3${order}${more}`);
      keys.push(...rows.map(({ key }) => key));
      if (cursor === null) break;
      more = ` --cursor ${cursor}`;
    }
    expect(order === "" ? keys : keys.reverse()).toEqual(expected);
  }
});

test("a word is read as the type that the index has", async () => {
  await db.rooms.get("typed").call.put({
    a: { author: new Date("2026-01-31T10:00Z"), tags: ["10115"] },
    b: { author: new Date("2026-03-01"), tags: ["2026-02-01"] },
  });
  for (const search of [
    "author --to 2026-02-01",
    "author 2026-01-31T10:00",
    "tags 10115",
    "tags --to 2026-01-01",
  ])
    expect(await keysOf(`rooms:typed posts --by ${search}`)).toEqual(["a"]);
});

test("a cursor also leads back, and a wrong search or role is refused", async () => {
  const [, cursor] = /add (--cursor \S+)/.exec(await cli("object rows rooms:a/ü posts --limit 2"))!;
  expect(await keysOf(`rooms:a/ü posts --reverse ${cursor}`)).toEqual(["a", ""]);
  expect(await cli("object rows rooms:a/ü posts 😀")).not.toContain("\u009b");
  await expect(page(`rooms:a/ü posts --by tags ${cursor}`)).rejects.toThrow("not a cursor");
  await expect(page("rooms:a/ü post")).rejects.toThrow("have had a row: posts");
  await expect(page("rooms:a/ü posts --by text")).rejects.toThrow("Its indexes: author, tags");
  await expect(page("rooms:a/ü posts --by tags []")).rejects.toThrow("an index has strings");
  await expect(page("rooms:none posts")).rejects.toThrow("no served object");
  expect((await get("a%2Fü/rows?table=posts", "call")).status).toBe(403);
});

test("pages of large rows are bounded, and leave none out", async () => {
  const keys = "a b c d e f g h".split(" ");
  for (const key of keys)
    await db.rooms.get("large").call.put({ [key]: { author: "ada", text: "x".repeat(250_000) } });
  expect((await (await get("large/rows?table=posts&by=author")).text()).length).toBeLessThan(1_300_000);
  for (const by of ["", " --by author"]) expect(await keysOf(`rooms:large posts${by}`)).toEqual(keys);
});

test("an index shows no row that has left it, and only its progress while it is built", async () => {
  await db.rooms.get("half").call.put({ a: { author: "ada" }, b: { author: "ada" } });
  const hash = "rooms:served/{half}";
  await redis.call("HSET", hash, "~1:a", '1 {"author":"bob"}');
  expect(await keysOf("rooms:half posts --by author ada")).toEqual(["b"]);
  const progress = (await redis.call("HGET", hash, "m")) as string;
  const pass = '"cursor":"b","pass":{"cursor":"b","rows":1},"indexes"';
  await redis.call(
    "HSET",
    hash,
    "m",
    progress.replace('"isBuilt":true', '"isBuilt":false').replace('"indexes"', pass),
  );
  await expect(page("rooms:half posts --by author")).rejects.toThrow("1 of 2 rows done");
  for (const line of ["ls", "show rooms:half"])
    expect(await cli(`object ${line}`)).toContain("1 of 2 rows done");
});

test("an object's size includes its rows and indexes, also if the rows at its ends are unusual", async () => {
  const tags = (at: number) => Array.from({ length: Math.min(at, 200 - at) }, (_, tag) => `tag${tag}`);
  const posts = Array.from({ length: 200 }, (_, at) => [
    1000 + at,
    { author: `user${at % 7}`, tags: tags(at) },
  ]);
  await db.rooms.get("sized").call.put(Object.fromEntries(posts) as Record<string, Post>);
  const stored = ((await redis.call("HGETALL", "rooms:served/{sized}")) as string[]).join("").length;
  const [{ size }] = JSON.parse(await cli("object ls rooms --prefix sized --json")) as [{ size: number }];
  expect(size / stored).toBeCloseTo(1, 1);
});

function openGateway() {
  const ids = ["eve", "ada", "bob"];
  const app = gateway(db, {
    authenticate: () => ({ id: ids.shift()! }),
    objects: { rooms: { expose: ["who"], allow: "admits", views: { count: true, title: true } } },
  });
  onTestFinished(() => app.close());
  return app;
}

test("a call as a visitor needs `write` and the consent of the class, and a refused one lists no object", async () => {
  openGateway();
  const call = (line: string, user = "write") => cli(`object call rooms:gone-blank ${line}`, user);
  await expect.poll(() => call("who --as eve").catch(String)).toContain("has refused the visitor");
  expect(await call('who --as {"id":"ada","team":1}')).toBe('{"id":"ada","team":1}\n');
  for (const id of ["ada", "12"])
    expect(await call(`who --as ${id} --idempotency-key k`)).toBe(`{"id":"${id}"}\n`);
  expect(await call("greet --as ada")).toBe('"ada"\n');
  for (const user of ["read", "call"]) await expect(call("who --as ada", user)).rejects.toThrow("role");
  await expect(call("admits")).rejects.toThrow("add --as ID");
  await expect(call("admits --as bob")).rejects.toThrow(`first argument: '{"id":"bob"}'`);
  await expect(call("who --as {}")).rejects.toThrow("visitor.id");
  await expect(call('who --as {"id":"ada","at":{"$date":1}}')).rejects.toThrow("cannot be read");

  await db.rooms.get("gone-deleted").call.put({ a: { author: "ada" } });
  await db.rooms.delete("gone-deleted");
  expect(await cli("object ls rooms --prefix gone")).toBe("No objects.\n");
});

test("a page counts as open once, while it shows any named view of the object", async () => {
  const site = createServer().listen(0, "127.0.0.1");
  await once(site, "listening");
  const app = openGateway().attach(site);
  vi.stubGlobal("WebSocket", WebSocket);
  onTestFinished(() => {
    vi.unstubAllGlobals();
    site.close().closeAllConnections();
  });
  const visit = async () => {
    const tab = connectPage<typeof app>(`http://127.0.0.1:${(site.address() as AddressInfo).port}/kvorum`);
    onTestFinished(() => tab.close());
    const views = [tab.rooms.get("open", "count"), tab.rooms.get("open", "title")];
    const closers = views.map((view) => view.subscribe(() => undefined));
    await Promise.allSettled(views.map((view) => view.read()));
    return closers;
  };
  const [, ada, bob] = [await visit(), await visit(), await visit()];
  const visitors = async () => (await get("open/visitors")).json();
  await expect.poll(visitors).toMatchObject({ count: 2, visitors: [{ id: "ada" }, { id: "bob" }] });
  for (const close of [ada[0]!, ...bob]) close();
  await expect.poll(visitors).toMatchObject({ count: 1, visitors: [{ id: "ada" }] });
});
