/** What operators do with objects of both ways, on a real cluster with users. The tests share it. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { crashesKey, type Suspect } from "../../../src/api/objects/crashes.ts";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import {
  connect,
  type Database,
  register,
  replicated,
  served,
  servedContext,
  table,
} from "../../../src/entries/client.ts";
import { objectRoutes } from "../../../src/server/http/data/objects/routes.ts";
import type { DataAnswers } from "../../../src/server/http/data/routes.ts";
import { WITHOUT_ENTRIES } from "../../../src/sim/workloads/objects/limits.ts";
import { TestCluster, until } from "../../cluster/cluster.testkit.ts";
import { extent } from "../../extent.ts";

const PASSWORD = "correct horse battery";
const WAYS = ["copies", "owned"];
const HOSTILE = "<b>\u001b[2J*/ü";

/** The last value of each generator that has ended. */
const counted: number[] = [];

class Tally {
  total = 0;
  notes = new Map<string, string>();

  add(amount: number): number {
    return (this.total += amount);
  }

  note(key: string, text: string): void {
    this.notes.set(key, text);
  }

  refuse(): void {
    this.total = -1;
    throw Object.assign(new Error("Not today."), { name: "Closed", code: 7 });
  }

  describe(day: Date): unknown {
    return [day.getUTCFullYear(), Buffer.from("hi"), this.notes];
  }
}

class ServedTally extends Tally {
  async *count(to: number, padding = 0): AsyncGenerator<unknown, string> {
    let at = 0;
    try {
      while (at < Math.abs(to)) yield padding === 0 ? (this.total = ++at) : String(++at).padEnd(padding);
    } finally {
      counted.push(at);
    }
    if (to < 0) this.refuse();
    return "done";
  }
}

const directory = mkdtempSync(join(tmpdir(), "kvorum-objects-"));
let cluster: TestCluster;
let hasUsers = false;

const httpUrl = (): string => `http://127.0.0.1:${cluster.nodes[0]!.ports.http}`;

/** One at a time: the command line keeps its login in a module. */
async function attempt(user: string, ...words: string[]) {
  const login = { KVORUM_USER: user, KVORUM_PASSWORD_FILE: join(directory, "password") };
  const env = { KVORUM_URL: httpUrl(), ...(hasUsers && login) };
  const { run, out, err } = fakeProcess({ env });
  return { code: await run(...words), out: out(), err: err() };
}

async function cli(line: string): Promise<string> {
  const { code, out, err } = await attempt("root", ...line.split(" "));
  if (code !== 0) throw new Error(`${line}: ${out}${err}`);
  return out;
}

const get = (path: string, user = "root"): Promise<Response> =>
  fetch(`${httpUrl()}/v1/keyspaces/${path}`, {
    headers: { authorization: `Basic ${btoa(`${user}:${PASSWORD}`)}` },
  });

async function post(path: string, body: object, user: string, headers = {}): Promise<[number, unknown]> {
  const authorization = `Basic ${btoa(`${user}:${PASSWORD}`)}`;
  const response = await fetch(`${httpUrl()}/v1/keyspaces/${path}`, {
    method: "POST",
    headers: { authorization, "content-type": "application/json", ...headers },
    body: JSON.stringify(body),
  });
  return [response.status, await response.json()];
}

/** Checks the answer against the schema that the route publishes. */
async function answer(route: 0 | 1, path: string): Promise<unknown> {
  const response = await get(path);
  if (!response.ok) throw new Error(await response.text());
  return objectRoutes[route]!.answers[200].schema.parse(await response.json());
}

const list = (keyspace: string, query = "") =>
  answer(0, `${keyspace}/objects?${query}`) as Promise<DataAnswers["GET /objects"]>;
const show = (keyspace: string, name: string) =>
  answer(1, `${keyspace}/objects/${encodeURIComponent(name)}`) as Promise<DataAnswers["GET /objects/{name}"]>;

/** Opens the keyspaces `NAME-copies` and `NAME-owned`. As root, it creates them. */
async function open(name: string, user = "root") {
  const [copies, owned] = [`${name}-copies`, `${name}-owned`];
  const kinds = { copies: replicated(Tally, { snapshotEvery: 10 }), owned: served(ServedTally) };
  const keyspaces = { [copies]: kinds.copies, [owned]: kinds.owned };
  const db = await connect(cluster.url, { keyspaces, user, password: PASSWORD });
  onTestFinished(() => db.close());
  type Both = Awaited<ReturnType<typeof connect<typeof kinds>>>;
  return { copies: db[copies] as Both["copies"], owned: db[owned] as Both["owned"] };
}

async function create(name: string, shards = 1): ReturnType<typeof open> {
  for (const way of WAYS) await cli(`keyspace create ${name}-${way} --shards ${shards}`);
  return open(name);
}

/** A lease that outlasts the stalls of a busy machine. */
const SERVER = { name: "alpha", ttl: 10_000 };

beforeAll(async () => {
  writeFileSync(join(directory, "password"), PASSWORD, { mode: 0o600 });
  cluster = await TestCluster.create(extent({ gate: 1, soak: 3 }), { shards: 1, args: ["--insecure"] });
  cluster.start();
  await cluster.untilWhole();
  const add = (user: string): Promise<string> =>
    cli(`user add ${user} --new-password-file ${join(directory, "password")}`);
  await add("root --admin");
  hasUsers = true;
  await add("writer --grant write:roles-* --grant write:hooks-*");
  await add("reader --grant read:roles-* --grant read:hooks-*");
  await add("caller --grant call:calls-*");
  await add("hook --grant call:hooks-*");
  await add("stranger --grant write:default");
});
afterAll(async () => {
  await cluster.end();
  rmSync(directory, { recursive: true });
});

test("HTTP and the command line list objects in pages, and show their state and log", async () => {
  const { copies, owned } = await create("seen", 2);
  const server = await owned.serve(SERVER);
  const lamp = await copies.open(HOSTILE);
  await lamp.call.note("a", HOSTILE);
  for (let round = 0; round < 12; round++)
    await Promise.all([1, 1, 1, 1, 1].map((one) => lamp.call.add(one)));
  for (const name of ["a", "b", "c", HOSTILE]) await owned.get(name).call.note("long", "x".repeat(2000));
  await owned.get("a").call.add(5);

  await expect.poll(() => list("seen-copies")).toMatchObject({ objects: [{ name: HOSTILE, calls: 61 }] });
  const shown = await show("seen-copies", HOSTILE);
  expect(JSON.parse(shown.state!.text)).toEqual({ total: 60, notes: { $map: [["a", HOSTILE]] } });
  expect(shown).toMatchObject({ way: "replicated", version: 1, owner: null, problem: null });
  expect([shown.log.length > 0, shown.log.every(({ inState }) => inState)]).toEqual([true, true]);
  await Promise.all(Array.from({ length: 70 }, (_, amount) => lamp.call.add(amount)));
  await lamp.call.add(2);
  const { log } = await show("seen-copies", HOSTILE);
  expect([log.length, log[0]!.call, log[1]!.call, log[49]!.call]).toEqual([
    50,
    "add(2)",
    "add(69)",
    "add(21)",
  ]);
  const account = await show("seen-owned", "a");
  expect(account).toMatchObject({ way: "served", version: 1, calls: 2, owner: server.name, log: [] });
  expect(JSON.parse(account.state!.text)).toMatchObject({ total: 5 });

  // Keys that are no objects', or that hold something else, hide no object.
  await cli("exec XADD seen-owned:replicated/{raw}/log * a b");
  await cli("exec HSET seen-owned:served/{broken} o nonsense m {}");
  await cli("exec SET seen-owned:served/{text} x");
  const names: string[] = [];
  for (let query = ""; ;) {
    const { objects, cursor } = await list("seen-owned", `limit=1${query}`);
    names.push(...objects.map(({ name, problem }) => (problem === null ? name : `${name}!`)));
    if (cursor === null) break;
    query = `&cursor=${cursor}`;
  }
  expect(names).toEqual(["raw", HOSTILE, "a", "broken!", "b", "c"]);
  expect((await show("seen-owned", "raw")).log).toMatchObject([{ call: null, inState: false }]);
  expect((await list("seen-owned", "prefix=*")).objects).toEqual([]);
  expect((await list("seen-owned", "prefix=%3C")).objects).toMatchObject([{ name: HOSTILE }]);

  expect(await cli("object ls seen-owned --prefix a")).toMatch(
    /seen-owned:a +served +alpha\S+ +1 +2.* KiB +2 /,
  );
  const text = await cli(`object show seen-copies:${HOSTILE}`);
  expect([text.includes("\u001b"), text]).toEqual([false, expect.stringContaining("add(2)")]);
  expect(await attempt("root", "object", "ls", "--limit", "2")).toMatchObject({
    err: "There are more: raise --limit.\n",
  });
  await expect(cli("object show seen-owned:z")).rejects.toThrow('no object "z" in the keyspace seen-owned');
  await owned.get("c").call.note("huge", "x".repeat(200_000));
  await owned.get("c").call.note("huger", "x".repeat(200_000));
  expect(await cli("object show seen-owned:c")).toContain("too large to show");
  await server.drain();
  expect(await show("seen-owned", "a")).toMatchObject({ owner: null, calls: 2 });
});

test("HTTP and the command line name the work that crashed an object's servers", async () => {
  const keyspaces = { "crashing-owned": served(ServedTally, { shards: 1 }) };
  const login = { user: "root", password: PASSWORD };
  const db = await connect(cluster.url, { keyspaces, ensure: true, ...login });
  const raw = await connect(cluster.url, {
    keyspaces: { "crashing-owned": register<Record<string, Suspect>>() },
    ...login,
  });
  onTestFinished(() => void [db.close(), raw.close()]);
  await db["crashing-owned"].serve();
  await db["crashing-owned"].get("a").call.add(1);
  const paused: Suspect = { kind: "timer", method: "add", crashes: 2, isRunning: false, at: 0, code: "" };
  await raw["crashing-owned"].set(crashesKey("a"), { paused, marked: { ...paused, crashes: 0 } });
  expect((await list("crashing-owned")).objects).toMatchObject([
    { name: "a", crashing: [{ work: "The timer add()", crashes: 2, pausedUntil: 0 }] },
  ]);
  expect(await cli("object ls crashing-owned")).toContain(
    "The timer add() of crashing-owned:a was under way at 2",
  );
});

test("the command line names the rows that cannot be migrated, and says when migrations can go", async () => {
  const deploy = async (version: number) => {
    class Shop {
      orders = table<{ item?: string }>({
        migrations: version > 1 ? { 2: ({ item }) => ({ item: item.trim() }) } : {},
      });
      put(key: string, order: { item?: string }): void {
        this.orders.set(key, order);
      }
    }
    const keyspaces = { shops: served(Shop, { shards: 1, version }) };
    const db = await connect(cluster.url, { keyspaces, ensure: true, user: "root", password: PASSWORD });
    onTestFinished(() => db.close());
    return { shops: db.shops, server: await db.shops.serve({ ...SERVER, onError: () => undefined }) };
  };
  const old = await deploy(1);
  await old.shops.get("a").call.put("empty", {});
  await old.server.drain();
  const { shops } = await deploy(2);
  await shops.upgrade();
  expect(await cli("object ls shops")).toMatch(
    /shops:a: 1 row of orders cannot be migrated, such as empty: .*\nshops: 1 object may still need migrations/,
  );
  await shops.get("a").call.put("empty", { item: "tea" });
  await shops.upgrade();
  expect(await cli("object ls shops")).toContain("shops: migrations up to version 2 can go");
  expect(await show("shops", "a")).toMatchObject({ migrated: 2, upkeep: [] });
});

test("a call by HTTP needs the role `call`, runs once per key and user, and says why it failed", async () => {
  const { owned } = await create("hooks");
  const path = "hooks-owned/objects/ada/call";
  const add = { method: "add", args: [5] };
  const failed = (code: string, more = {}) => [
    expect.any(Number),
    { error: { code, definite: true, ...more } },
  ];
  expect(await post(`${path}?timeout=1s`, add, "hook")).toMatchObject(failed("no-server"));
  await owned.serve(SERVER);
  const once = { "idempotency-key": "k" };
  const twice = await Promise.all([post(path, add, "hook", once), post(path, add, "hook", once)]);
  expect(twice.flat()).toEqual([200, { result: 5 }, 200, { result: 5 }]);
  expect(await post(path, add, "root", once)).toEqual([200, { result: 10 }]);
  expect(await owned.get("ada", { idempotencyKey: "k" }).call.add(5)).toBe(10);
  expect(await post(path, { ...add, args: [6] }, "hook", once)).toMatchObject(failed("idempotency-mismatch"));
  for (const user of ["reader", "stranger"])
    expect(await post(path, add, user)).toMatchObject(failed("forbidden"));

  expect(await post(path, { method: "note", args: ["a", "b"] }, "hook")).toEqual([200, {}]);
  expect(await post(path, { method: "describe", args: [{ $date: "2020-02-02" }] }, "hook")).toEqual([
    200,
    { result: [2020, { $bytes: "aGk=" }, { $map: [["a", "b"]] }] },
  ]);
  expect(await post(path, { method: "refuse" }, "hook")).toMatchObject(
    failed("method-threw", { message: "Not today.", thrown: { name: "Closed", code: 7 } }),
  );
  for (const method of ["missing", "constructor"])
    expect(await post(path, { method }, "hook")).toMatchObject(failed("bad-request"));
  expect(await post("hooks-owned/objects/a%00/call", add, "root")).toMatchObject(failed("bad-request"));
  expect(await post(path, { ...add, args: [{ $date: 1 }] }, "hook")).toMatchObject(failed("invalid-value"));
  expect(await post(path, { ...add, args: ["x".repeat(300_000)] }, "hook")).toMatchObject(
    failed("too-large"),
  );
  expect(await owned.get("ada").call.add(0)).toBe(10);
  const writer = await open("hooks", "writer");
  expect(await writer.owned.get("ada", { idempotencyKey: "k" }).call.add(5)).toBe(15);
  expect(await post(path, add, "writer", once)).toEqual([200, { result: 15 }]);
});

test("HTTP and the command line read a stream, and leaving cancels the method", async () => {
  await (await create("hooks-flow")).owned.serve(SERVER);
  const run = (...words: string[]) =>
    attempt("hook", "object", "call", "hooks-flow-owned:a", "count", ...words);
  const lines = Array.from({ length: 70 }, (_, at) => `${at + 1}\n`).join("");
  expect(await run("70")).toEqual({ code: 0, out: `${lines}"done"\n`, err: "" });
  expect((await run("1", "--json")).out).toBe('{"item":1}\n{"result":"done"}\n');
  expect(await run("-2")).toEqual({
    code: 1,
    out: "1\n2\n",
    err: expect.stringContaining("Closed: Not today."),
  });

  const count = (...args: number[]): Promise<Response> =>
    fetch(`${httpUrl()}/v1/keyspaces/hooks-flow-owned/objects/a/call`, {
      method: "POST",
      headers: { authorization: `Basic ${btoa(`hook:${PASSWORD}`)}`, "content-type": "application/json" },
      body: JSON.stringify({ method: "count", args }),
    });
  expect(await (await count(1)).text()).toContain("event: item\ndata: 1\n\n");
  const reader = (await count(1e6, 100_000)).body!.getReader();
  await reader.read();
  await reader.cancel();
  await until(async () => counted.length === 5, "the end of the method");
  expect(Math.max(...counted)).toBeLessThan(1000);
});

test("a call by the command line takes JSON or text, and prints the result or the error", async () => {
  await (await create("hooks-cli")).owned.serve(SERVER);
  const run = (line: string) =>
    attempt("hook", "object", "call", "hooks-cli-owned:a/b:ü", ...line.split(" "));
  expect(await run("add -5 --idempotency-key k")).toEqual({ code: 0, out: "-5\n", err: "" });
  expect(JSON.parse((await run("add -5 --idempotency-key k --json")).out)).toEqual({ result: -5 });
  expect(await run('note to "5" --timeout 20s')).toEqual({ code: 0, out: "", err: "" });
  expect((await show("hooks-cli-owned", "a/b:ü")).state!.text).toContain('["to","5"]');
  expect(await run("refuse")).toMatchObject({ code: 1, err: expect.stringContaining("Closed: Not today.") });
  for (const word of ["{a:1}", "9007199254740993"]) expect((await run(`add ${word}`)).code).toBe(2);
});

test("`call` allows calls of served objects and nothing else, until it is revoked", async () => {
  await (await create("calls")).owned.serve(SERVER);
  const forbidden = { code: "forbidden" };
  const { owned, copies } = await open("calls", "caller");
  expect(await owned.get("ada").call.add(5)).toBe(5);
  await expect(owned.serve()).rejects.toMatchObject(forbidden);
  await expect(copies.open("lamp")).rejects.toMatchObject(forbidden);
  for (const path of ["objects", "objects/ada", "keys", "explain"])
    expect((await get(`calls-owned/${path}`, "caller")).status).toBe(403);
  for (const command of ["hgetall", "del"]) {
    const { out, err } = await attempt("caller", "exec", command, "calls-owned:served/{ada}");
    expect(out + err).toContain("NOPERM");
  }
  await cli("user revoke caller calls-*");
  await expect.poll(() => owned.get("ada").call.add(0).catch(String)).toContain("lacks the role call");
});

test("`write` in the keyspace allows everything, `read` only a copy, and another keyspace's role nothing", async () => {
  await create("roles");
  const writer = await open("roles", "writer");
  await writer.owned.serve(SERVER);
  const own = await writer.copies.open("lamp");
  for (let calls = 0; calls < 25; calls++) await own.call.add(1);
  expect(await writer.owned.get("ada").call.add(5)).toBe(5);
  await expect.poll(async () => (await show("roles-copies", "lamp")).calls).toBeGreaterThan(0);

  const forbidden = { code: "forbidden", definite: true };
  const reader = await open("roles", "reader");
  const copy = await reader.copies.open("lamp");
  await expect(copy.call.add(100)).rejects.toMatchObject(forbidden);
  await expect(reader.owned.get("ada").call.add(100)).rejects.toMatchObject(forbidden);
  await expect(reader.owned.serve()).rejects.toMatchObject(forbidden);
  // The copy goes on following, also past the points at which it would write a snapshot if it could.
  for (let calls = 0; calls < 25; calls++) await own.call.add(1);
  await expect.poll(() => copy.state.total).toBe(50);
  await copy.sync();
  expect([copy.state.total, await writer.owned.get("ada").call.add(0)]).toEqual([50, 5]);

  await expect(open("roles", "stranger")).rejects.toThrow(/roles-/);
  const statuses = (user: string): Promise<number[]> =>
    Promise.all(
      ["roles-copies/objects", "roles-copies/objects/lamp", "roles-owned/objects/ada"].map(
        async (path) => (await get(path, user)).status,
      ),
    );
  expect([await statuses("reader"), await statuses("stranger")]).toEqual([
    [200, 200, 200],
    [403, 403, 403],
  ]);
  expect(await attempt("stranger", "object", "ls")).toMatchObject({ code: 0, out: "No objects.\n" });
});

test("objects go on from a backup: under other names, one at a time, and in place", async () => {
  const first = await create("saved");
  const server = await first.owned.serve({ ...SERVER, ttl: 2000 });
  const errors: Error[] = [];
  const lamp = await first.copies.open("lamp", { onError: (error) => errors.push(error) });
  const ada = first.owned.get("ada");
  await ada.call.note("long", "x".repeat(2000));
  for (let calls = 0; calls < 25; calls++) await Promise.all([lamp.call.add(1), ada.call.add(1)]);
  const backups = join(directory, "backups");
  await cli(`backup ${backups} --keyspace saved-copies --keyspace saved-owned`);
  await Promise.all([lamp.call.add(1000), ada.call.add(1000)]);

  // The restored directory still names the server, which knows nothing of the new keyspace.
  for (const way of WAYS) await cli(`restore ${backups} --keyspace saved-${way} --as twin-${way}`);
  const twin = await open("twin");
  await twin.owned.serve(SERVER);
  expect(await (await twin.copies.open("lamp")).call.add(1)).toBe(26);
  expect(await twin.owned.get("ada").call.add(1)).toBe(26);
  expect([await lamp.call.add(0), await ada.call.add(0)]).toEqual([1025, 1025]);

  // The owner and the copy are ahead of the restored objects, and must not write their states back.
  await cli("del saved-owned:served/{ada}");
  await cli(`restore ${backups} --prefix saved-owned:served/{ada}`);
  expect(await ada.call.add(1)).toBe(26);
  await first.copies.delete("lamp");
  await cli(`restore ${backups} --prefix saved-copies:replicated/{lamp}/`);
  expect(await lamp.call.add(1)).toBe(26);

  // Its keys begin with those of "ada".
  const neighbour = first.owned.get("ada}/x");
  await neighbour.call.add(7);
  for (const object of ["saved-owned:ada", "saved-copies:lamp"])
    await cli(`restore ${backups} --object ${object} --replace`);
  await expect.poll(() => lamp.state.total).toBe(25);
  expect([await lamp.call.add(3), await ada.call.add(3), await neighbour.call.add(0)]).toEqual([28, 28, 7]);
  await cli(`restore ${backups} --keyspace saved-copies,saved-owned --replace`);
  await expect.poll(() => lamp.state.total).toBe(25);
  expect([await lamp.call.add(4), await ada.call.add(4)]).toEqual([29, 29]);
  expect(await neighbour.call.add(1)).toBe(1);

  await server.close();
  for (const way of WAYS) await cli(`keyspace drop saved-${way} --yes`);
  await cli(`restore ${backups}`);
  await first.owned.serve(SERVER);
  expect(await ada.call.add(2)).toBe(27);
  // A copy that was open all along has executed a call that the log no longer has.
  expect(await lamp.call.add(2)).toBe(27);
  expect((await first.copies.open("lamp")).state.total).toBe(27);
  // Whether it noticed that its object was gone depends on the timing.
  for (const error of errors)
    expect(error).toMatchObject({ code: expect.stringMatching(/^(deleted|unknown-keyspace)$/) });
});

test("a restore reports objects that were called before they were back, and no copy mixes two histories", async () => {
  const { copies, owned } = await create("early");
  await owned.serve(SERVER);
  const [lamp, ada] = [await copies.open("lamp"), owned.get("ada")];
  for (let calls = 0; calls < 25; calls++) await Promise.all([lamp.call.add(1), ada.call.add(1)]);
  await expect.poll(async () => (await show("early-copies", "lamp")).calls).toBeGreaterThan(0);
  await lamp.close();
  const backups = join(directory, "early");
  await cli(`backup ${backups} --keyspace early-copies --keyspace early-owned`);
  await copies.delete("lamp");
  await cli("del early-owned:served/{ada}");
  const anew = await copies.open("lamp");
  expect([await anew.call.add(1), await ada.call.add(1)]).toEqual([1, 1]);
  // Closing writes a snapshot, which an object that is still being called would not have yet.
  await anew.close();
  await cli("exec DEL early-copies:replicated/{lamp}/snapshot");

  const report = await cli(`restore ${backups} --merge`);
  for (const way of WAYS) expect(report).toContain(`note: early-${way} has objects, and `);
  expect(await ada.call.add(0)).toBe(1);
  await expect(copies.open("lamp")).rejects.toThrow("does not reach back to its snapshot");
  expect(await cli("object show early-copies:lamp")).toContain("does not reach back to its snapshot");

  await copies.delete("lamp");
  expect(await cli(`restore ${backups} --prefix early-copies:replicated/{lamp}/`)).not.toContain("note:");
  expect((await copies.open("lamp")).state.total).toBe(25);
});

test("each call takes effect once while the keyspaces change their protocol and their shards", async () => {
  const { copies, owned } = await create("moved");
  await Promise.all([owned.serve(SERVER), open("moved").then((db) => db.owned.serve(SERVER))]);
  const names = ["a", "b", "c", "d"];
  const watching = await open("moved");
  const followers = await Promise.all(names.map((name) => watching.copies.open(name)));
  const objects = [
    ...(await Promise.all(names.map((name) => copies.open(name)))),
    ...names.map((name) => owned.get(name)),
  ];
  const totals = objects.map(() => 0);
  const over = new AbortController();
  let failure: unknown;
  const calling = objects.map(async ({ call }, i) => {
    try {
      while (!over.signal.aborted) {
        expect(await call.add(1)).toBe(++totals[i]!);
        // Leaves processor time to the moves.
        await new Promise((resume) => setTimeout(resume, 25));
      }
    } catch (error) {
      failure ??= error;
    }
  });
  onTestFinished(() => over.abort());
  const changes = [
    "--replication chain",
    "--shards 2",
    ...extent({ gate: [], soak: ["--replication primary"] }),
  ];
  for (const change of changes) {
    for (const way of WAYS) await cli(`keyspace alter moved-${way} ${change}`);
    const before = [...totals];
    await until(
      async () => failure !== undefined || totals.every((total, i) => total > before[i]! + 1),
      "more calls",
    );
  }
  over.abort();
  await Promise.all(calling);
  expect(failure).toBeUndefined();
  await expect.poll(() => followers.map(({ state }) => state.total)).toEqual(totals.slice(0, names.length));
  for (const key of ["moved-copies/keys/replicated%2F{NAME}%2Flog", "moved-owned/keys/served%2F{NAME}"]) {
    const places = names.map(async (name) => (await get(`${key.replace("NAME", name)}/location`)).json());
    const shards = ((await Promise.all(places)) as { shard: number }[]).map(({ shard }) => shard);
    expect(new Set(shards)).toEqual(new Set([0, 1]));
  }
  const { objects: listed } = await list("moved-owned");
  expect(listed.map(({ calls }) => calls)).toEqual(totals.slice(names.length));
});

test("a keyspace without a log is refused, and so is a migration to one", async () => {
  const gossip = { replication: "gossip" } as never;
  expect(() => replicated(Tally, gossip)).toThrow(/log/);
  expect(() => served(Tally, gossip)).toThrow(/log/);
  await cli("keyspace create merging --replication gossip --shards 1");
  const login = { user: "root", password: PASSWORD };
  for (const merging of [replicated(Tally), served(Tally)])
    await expect(connect(cluster.url, { keyspaces: { merging }, ...login })).rejects.toThrow(
      "merging has replication gossip",
    );
  await expect(cli("object ls merging")).rejects.toThrow("it has no log, and so no objects");

  const kept = await create("kept");
  await (await kept.copies.open("a")).call.add(1);
  const server = await kept.owned.serve(SERVER);
  await kept.owned.get("a").call.add(1);
  await server.drain();
  for (const way of WAYS)
    await expect(cli(`keyspace alter kept-${way} --replication gossip`)).rejects.toThrow("cannot merge");
});

test("waiting work is shown with and without a server, and ends by a retry or a discard", async () => {
  let isMended = false;
  class Mailer extends Tally {
    plan(at: number): void {
      servedContext().timers.set("_mail", { at });
    }
    repeat(): void {
      servedContext().timers.set("_mail", { every: 100 });
    }
    _mail(): void {
      if (!isMended) throw new Error(`No mail for ${HOSTILE}`);
      this.total++;
    }
  }
  const keyspaces = { mail: served(Mailer) };
  const db = await connect(cluster.url, { keyspaces, user: "root", password: PASSWORD, ensure: true });
  onTestFinished(() => db.close());
  const server = await db.mail.serve({ onError: () => undefined });
  const waiting = async () =>
    JSON.parse(await cli("object waiting mail --json")) as DataAnswers["GET /waiting-work"]["objects"];
  for (const name of ["a", "b", HOSTILE]) await db.mail.get(name).call.plan(Date.now());
  await db.mail.get("well").call.plan(Date.now() + 3_600_000);
  await expect.poll(waiting).toHaveLength(3);
  await expect.poll(() => cli("status --all")).toMatch(/Work waits in 3 objects of mail, in "a" for/);
  const examined = await attempt("root", "doctor", "--json");
  expect(JSON.parse(examined.out)).toMatchObject({
    problems: expect.arrayContaining([expect.objectContaining({ code: "work-waits" })]),
  });
  for (const line of ["status --all", "object waiting", "object show mail:a"]) {
    expect(await cli(line)).toContain("No mail for");
    expect(await cli(line)).not.toContain("\u001b");
  }
  const headers = { authorization: `Basic ${btoa(`root:${PASSWORD}`)}` };
  const scrapes = cluster.nodes.map(({ ports }) =>
    fetch(`http://127.0.0.1:${ports.http}/metrics`, { headers }),
  );
  const pages = await Promise.all(scrapes.map(async (page) => (await page).text()));
  expect(pages.join("")).toContain('kvorum_waiting_objects{keyspace="mail"} 3');

  expect(await cli("object waiting --summary")).toMatch(
    /mail, timer _mail\(\): 3 tasks in 3 objects.*\n {2}3 tasks, as in mail:a: No mail/,
  );

  await db.mail.get("often").call.repeat();
  await expect.poll(() => cli("object waiting mail:often")).toContain("It repeats (every 100 ms)");
  for (const [flags, verb] of [
    [[], "would end"],
    [["--yes"], "has ended"],
  ] as const)
    expect((await attempt("root", "object", "discard", "mail:often", "--all", ...flags)).err).toContain(
      `${verb} 1 repeating schedule`,
    );

  const id = (await waiting())[0]!.work[0]!.id!;
  expect((await attempt("root", "object", "discard", "mail:a", id)).err).toContain("--yes");
  expect(await cli(`object discard mail:a ${id} --yes`)).toContain("discarded 1 task");
  expect((await attempt("root", "object", "retry", "mail:a", id)).err).toContain("retried 0 of 1 task");
  expect(await cli("object retry mail --all")).toContain("retried 2 tasks");

  await server.drain();
  await expect
    .poll(async () => (await waiting()).map(({ work }) => work[0]!.cause))
    .toEqual(["no-server", "no-server"]);
  expect((await attempt("root", "object", "retry", "mail", "--all")).err).toContain(
    "No server of its class is up",
  );
  isMended = true;
  await db.mail.serve();
  await expect.poll(waiting).toEqual([]);
  expect(await Promise.all(["a", "b"].map((name) => db.mail.get(name).call.add(0)))).toEqual([0, 1]);
});

test("messages are found by their receiver, which names their senders, and are reported after its deletion", async () => {
  class Peer extends Tally {
    tell(names: string[], method: "refuse" | "add"): void {
      const { db, send } = servedContext<Database<typeof keyspaces>>();
      this.total++;
      for (const name of names) send(db.peers, name)[method](1);
    }
    async ask(name: string): Promise<void> {
      await servedContext<Database<typeof keyspaces>>().db.peers.get(name).call.add(2);
    }
  }
  const keyspaces = { peers: served(Peer, { shards: 1 }) };
  const db = await connect(cluster.url, { keyspaces, user: "root", password: PASSWORD, ensure: true });
  onTestFinished(() => db.close());
  await db.peers.serve({ ...SERVER, onError: () => undefined });
  await db.peers.get(HOSTILE).call.tell(["acme/ü"], "add");
  await expect.poll(() => db.peers.exists("acme/ü")).toBe(true);
  await db.peers.get("asker").call.ask("acme/ü");
  await db.peers.get("acme/ü").call.add(3);
  expect(JSON.parse(await cli("object show peers:acme/ü --json"))).toMatchObject({
    recentCalls: [{ sender: null }, { sender: "peers:asker" }, { sender: `peers:${HOSTILE}` }],
  });
  expect(await cli("object show peers:acme/ü")).toMatch(/add +peers:asker/);

  // More than the notes that are listed for one object.
  const others = Array.from({ length: 120 }, (_, at) => `other/${at}`);
  await db.peers.get("fan").call.tell([...others, "acme/ü"], "refuse");
  const waitingFor = async (to: string) =>
    (
      JSON.parse(await cli(`object waiting --to ${to} --json`)) as DataAnswers["GET /waiting-work"]["objects"]
    ).flatMap(({ work }) => work.map(({ what }) => what));
  for (const name of ["acme/ü", ...others.slice(0, 20)])
    await expect.poll(() => waitingFor(`peers:${name}`)).toEqual([`The message refuse() to peers:${name}`]);
  expect(await waitingFor("*:acme/*")).toHaveLength(1);
  await expect.poll(() => waitingFor("peers")).toHaveLength(100);
  expect(await waitingFor("peers:fan")).toEqual([]);
  await expect(waitingFor("pears:fan")).rejects.toThrow("names no keyspace");

  await expect(cli("object delete --match *:acme/* --wait 0s --yes")).rejects.toThrow(
    "a message of peers:fan waits for one",
  );
  // The record of crashes outlasts its object, but does not count as one.
  const login = { user: "root", password: PASSWORD };
  const raw = await connect(cluster.url, { keyspaces: { peers: register<object>() }, ...login });
  onTestFinished(() => raw.close());
  const paused: Suspect = { kind: "timer", method: "add", crashes: 2, isRunning: false, at: 0, code: "" };
  await db.peers.get("marked").call.add(1);
  await db.peers.delete("marked");
  await raw.peers.set(crashesKey("marked"), { paused });
  expect((await list("peers")).objects).toContainEqual(
    expect.objectContaining({ name: "marked", exists: false }),
  );
  expect(await cli("object delete --match peers:* --wait 1s --yes")).toBe("deleted 2 objects\n");
});

test("the tools show which objects a busy server owns without entries, and a look wakes none", async () => {
  const keyspaces = { crowd: served(Tally, { shards: 1 }) };
  const db = await connect(cluster.url, { keyspaces, user: "root", password: PASSWORD, ensure: true });
  onTestFinished(() => db.close());
  const former = await db.crowd.serve(SERVER);
  await db.crowd.get("asleep").call.add(1);
  await former.drain();
  const server = await db.crowd.serve({ ...SERVER, ...WITHOUT_ENTRIES });
  const directory = db.directory("crowd:servers");
  let name = "";
  // A call that is slow makes an entry.
  await until(async () => {
    await db.crowd.get((name += "x")).call.add(1);
    return (await directory.owners(name)).length === 0;
  }, "an object without an entry");
  const shown = async (object: string): Promise<unknown> =>
    JSON.parse(await cli(`object show crowd:${object} --json`));
  const listed = JSON.parse(await cli("object ls crowd --json")) as unknown;
  expect(listed).toContainEqual(expect.objectContaining({ name, owner: server.name }));
  expect(listed).toContainEqual(expect.objectContaining({ name: "asleep", owner: null }));
  expect(await cli(`directory lookup crowd:servers ${name}`)).toContain(server.name);
  expect(await cli("directory lookup crowd:servers asleep")).toBe("No owners.\n");
  expect(await shown("asleep")).toMatchObject({ owner: null, recentCalls: [], ownerProblem: null });
  expect(await directory.owners("asleep")).toEqual([]);
  expect(await shown(name)).toMatchObject({ owner: server.name, recentCalls: [{ sender: null }] });
  expect(server.objects()).not.toContain("asleep");
  do await db.crowd.get((name += "x")).call.add(1);
  while ((await directory.owners(name)).length > 0);
  await cli(`object delete crowd:${name} --yes`);
  expect(await db.crowd.get(name).call.add(5)).toBe(5);
});

test("objects are deleted by name with the role `write`, and by a pattern with `admin`, once confirmed", async () => {
  const { copies, owned } = await create("roles-gone");
  await owned.serve(SERVER);
  for (const name of [HOSTILE, "gone/1", "gone/2", "kept"]) {
    await owned.get(name).call.add(1);
    const copy = await copies.open(name);
    await copy.call.add(1);
    await copy.close();
  }
  const left = async () =>
    (await Promise.all(WAYS.map((way) => list(`roles-gone-${way}`)))).map(({ objects }) => objects.length);
  const remove = (user: string, ...words: string[]) => attempt(user, "object", "delete", ...words);
  const named = WAYS.map((way) => `roles-gone-${way}:${HOSTILE}`);
  const match = ["--match", "*:gone/*", "--wait", "1s"];
  expect((await remove("writer", ...named)).err).toContain("this would delete 2 objects");
  expect((await remove("root", ...match)).err).toMatch(
    /roles-gone-owned: 2 objects.*would delete 4 objects/s,
  );
  for (const [user, words] of [
    ["reader", [named[0]!]],
    ["reader", [named[1]!]],
    ["writer", match],
    ["root", ["roles-gone-owned"]],
    ["root", ["--match", "gone/*"]],
    ["root", ["--match", "roles-gone:*"]],
  ] as const)
    expect((await remove(user, ...words, "--yes")).code).not.toBe(0);
  const stdin = Object.assign(new PassThrough(), { isTTY: true });
  const env = { KVORUM_URL: httpUrl(), KVORUM_USER: "root", KVORUM_PASSWORD: PASSWORD };
  const terminal = fakeProcess({ env, stdin, isTTY: true });
  const asking = terminal.run("object", "delete", ...match);
  await expect.poll(terminal.err).toContain("[y/N]");
  terminal.signal("SIGINT");
  expect(await asking).toBe(1);
  expect(terminal.err()).toMatch(/interrupted.*Nothing was deleted/s);
  expect(await left()).toEqual([4, 4]);

  expect(await remove("writer", ...named, "--yes")).toMatchObject({ code: 0, out: "deleted 2 objects\n" });
  expect(await remove("writer", ...named, "--yes")).toMatchObject({ code: 0, out: "deleted 0 objects\n" });
  expect(await remove("root", ...match, "--yes")).toMatchObject({ code: 0, out: "deleted 4 objects\n" });
  expect(await left()).toEqual([1, 1]);

  const deleting = remove("root", "--match", "roles-gone-owned:k*", "--wait", "3s", "--yes");
  await expect.poll(async () => (await get("roles-gone-owned/objects/kept")).text()).toContain("are closed");
  await owned.get("kept").call.add(1);
  expect(await deleting).toMatchObject({ code: 1, err: expect.stringContaining("created 1 object anew") });
});

test("object show lists background work, timers and messages, also without a server", async () => {
  class Planner extends Tally {
    plan(): void {
      const { db, send, timers } = servedContext<Database<typeof keyspaces>>();
      timers.set(HOSTILE, { every: 3_600_000, method: "add", args: [7] });
      timers.set("refuse", { cron: "0 9 29 2 *", timeZone: "Europe/Oslo" });
      send(db.plans, "b").refuse();
      for (let amount = 0; amount < 600; amount++) send(db.unserved, "c").add(amount);
      servedContext().start("_think", "hard");
    }
    async *_think(_how: string): AsyncGenerator<unknown> {
      yield await new Promise((resolve) => servedContext().signal.addEventListener("abort", resolve));
    }
  }
  const keyspaces = { plans: served(Planner, { shards: 1 }), unserved: served(Tally, { shards: 1 }) };
  const db = await connect(cluster.url, { keyspaces, user: "root", password: PASSWORD, ensure: true });
  onTestFinished(() => db.close());
  const server = await db.plans.serve({ onError: () => undefined });
  await db.plans.get("a").call.plan();
  await expect.poll(() => cli("object show plans:a")).toMatch(/plans:b .* refused +refuse\(\)/);
  await server.drain();
  const text = await cli("object show plans:a");
  expect(text).toMatch(/every 1 h +0 +add\(7\)/);
  expect(text).toMatch(/BACKGROUND WORK.*\n.* 1 +_think\("hard"\)/);
  expect(text).toContain("0 9 29 2 * (Europe/Oslo)");
  expect(text).toMatch(/unserved:c .* undelivered +add\(98\)\nand 501 more/);
  expect(text).not.toContain("\u001b");
  const { timerCount, messages } = JSON.parse(
    await cli("object show plans:a --json"),
  ) as DataAnswers["GET /objects/{name}/schedule"];
  expect([timerCount, messages[0]!.refusal]).toEqual([2, "Not today."]);
});
