import { beforeAll, describe, expect, test, vi } from "vitest";
import { as, served } from "../../../../../test/features/queues/served.testkit.ts";
import { Failure, type Reply } from "../../../../core/reply.ts";
import { callIn } from "../../../../data/engine/database-call.ts";
import { commandCall } from "../calls.ts";
import { type JsonBytes, jsonOf } from "../inputs.ts";
import { SHOWN_BYTES } from "./shown.ts";
import { feignSibling } from "./sibling.testkit.ts";

const { ask, node } = served();

interface Shown {
  readonly data: JsonBytes;
  readonly digest: string;
}
interface Contents {
  readonly ttl: number | null;
  readonly value: Shown;
  readonly version?: number;
  readonly elements: readonly { readonly name: Shown; readonly value?: Shown }[];
}

const run = (...words: Parameters<typeof commandCall>): Promise<Reply> =>
  new Promise((done) => node().execute(callIn(0, commandCall(...words)), {}, done));

async function get<T>(path: string): Promise<T & { readonly cursor: string | null }> {
  const { status, text } = await ask(`GET /v1/keyspaces/${path}`);
  expect(status === 200 || text).toBe(true);
  return JSON.parse(text) as T & { readonly cursor: string | null };
}

async function pages<T>(path: string): Promise<T[]> {
  const all = [await get<T>(path)];
  while (all.at(-1)!.cursor !== null) all.push(await get<T>(`${path}&cursor=${all.at(-1)!.cursor}`));
  return all;
}

const found = async (path: string): Promise<JsonBytes[]> =>
  (await pages<{ keys: { key: JsonBytes }[] }>(path)).flatMap(({ keys }) => keys.map(({ key }) => key));
async function level(path: string): Promise<{ folders: JsonBytes[]; keys: JsonBytes[] }> {
  const all = await pages<{ folders: JsonBytes[]; keys: { key: JsonBytes }[] }>(path);
  return {
    folders: all.flatMap(({ folders }) => folders),
    keys: all.flatMap(({ keys }) => keys.map(({ key }) => key)),
  };
}

const deleteMatching = async (keyspace: string, body: object): Promise<{ cursor: string | null }> =>
  JSON.parse((await ask(`POST /v1/keyspaces/${keyspace}/delete-matching`, body)).text) as {
    cursor: string | null;
  };
const contents = (key: string, keyspace = "default") => get<Contents>(`${keyspace}/keys/${key}/contents`);
const edit = async (key: string, change: object, create?: object, keyspace = "default"): Promise<number> =>
  (await ask(`POST /v1/keyspaces/${keyspace}/keys/${key}/edit`, { change, create })).status;
const numbered = (count: number, name: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => name(i));

beforeAll(async () => {
  for (const spec of [
    { name: "sorted", placement: "range" },
    { name: "agreed", replication: "paxos" },
    { name: "carts", replication: "quorum", conflicts: "siblings" },
  ])
    expect(
      await ask("POST /v1/admin", { type: "keyspace-create", spec: { ...spec, shards: 2 } }),
    ).toMatchObject({ ok: true });
});

describe.each(["jobs", "likes", "sorted", "agreed", "carts"])("in %s", (keyspace) => {
  test("a search gives every match once, in order over all shards", async () => {
    const users = numbered(90, (i) => `user:${i}`).sort();
    await Promise.all(
      [...users, "", "user", "user;", "a*b", "axb"].map((key) => run("set", `${keyspace}:${key}`, "x")),
    );
    expect(await found(`${keyspace}/search?match=user:*&limit=23`)).toEqual(users);
    expect(await found(`${keyspace}/search?match=*7&limit=4`)).toEqual(
      users.filter((key) => key.endsWith("7")),
    );
    expect(await found(`${keyspace}/search?match=a%5C**`)).toEqual(["a*b"]);
    expect(await found(`${keyspace}/search?type=hash`)).toEqual([]);
    expect(await get(`${keyspace}/search?limit=1`)).toMatchObject({
      keys: [{ key: "", type: "string", size: 1, ttl: null }],
    });
    expect(await get(`${keyspace}/size`)).toEqual({ keys: 95 });
    expect(await level(`${keyspace}/tree?limit=2`)).toEqual({
      folders: ["user:"],
      keys: ["", "a*b", "axb", "user", "user;"],
    });
  });

  test("a deletion removes exactly the matching keys, binary ones too", async () => {
    const binary = Buffer.concat([Buffer.from(`${keyspace}:tmp:`), Buffer.from([0xff, 0])]);
    const names = [`${keyspace}:tmp`, `${keyspace}:tmp;`, "tmp:1", `${keyspace}:tmp:1`, binary];
    await Promise.all(names.map((key) => run("set", key, "x")));
    expect(await deleteMatching(keyspace, { match: "tmp:*", type: "hash" })).toMatchObject({ deleted: 0 });
    expect(await deleteMatching(keyspace, { match: "tmp:*" })).toEqual({
      deleted: 2,
      kept: [],
      error: null,
      cursor: null,
    });
    expect(await Promise.all(names.map((key) => run("del", key)))).toEqual([1, 1, 1, 0, 0]);
  });

  test("saving keeps the expiry, and does not overwrite a concurrent change", async () => {
    const save = (value: string, was?: string, create?: object) =>
      edit("note", { op: "setValue", value, was }, create, keyspace);
    expect(await save("a")).toBe(404);
    expect(await save("a", undefined, { ttl: "1h" })).toBe(204);
    expect(await save("z", undefined, {})).toBe(412);
    const { digest } = (await contents("note", keyspace)).value;
    expect([await save("b", digest), await save("c", digest)]).toEqual([204, 412]);
    expect(await contents("note", keyspace)).toMatchObject({ value: { data: "b" }, ttl: expect.any(Number) });
    expect(await edit("note", { op: "expire", ttl: null }, undefined, keyspace)).toBe(204);
    expect((await contents("note", keyspace)).ttl).toBeNull();
  });
});

test("counts add up over steps, also for a group that a step ends in", async () => {
  const keys = numbered(42_000, (i) => `first:{a}:${i < 30_000 ? "big" : i}:${i}`);
  await run(
    "mset",
    keys.flatMap((key) => [key, ""]),
  );
  const steps = await pages<{ keys: number; groups: { prefix: string; keys: number }[] }>(
    "first/prefixes?match={a}:*",
  );
  const sum = (counts: readonly { keys: number }[]): number =>
    counts.reduce((all, each) => all + each.keys, 0);
  expect([steps.length, sum(steps)]).toEqual([2, 42_000]);
  expect(steps[0]!.groups.length).toBeLessThanOrEqual(102);
  expect(sum(steps.flatMap(({ groups }) => groups.filter(({ prefix }) => prefix === "{a}:big:")))).toBe(
    30_000,
  );
});

test("collections come page by page", async () => {
  const names = numbered(150, (i) => String(1000 + i));
  await run(
    "hset",
    "h",
    names.flatMap((name) => [name, "v"]),
  );
  for (const prefix of ["", "likes:"]) {
    await run("sadd", `${prefix}s`, names);
    await run(
      "zadd",
      `${prefix}z`,
      names.flatMap((name) => [`-${name}.1`, name]),
    );
  }
  await run("rpush", "l", names);
  await Promise.all(names.map((name) => run("xadd", "x", `${name}-0`, "f", "v")));
  const all = async (key: string, match = "", keyspace = "default") =>
    (await pages<Contents>(`${keyspace}/keys/${key}/contents?limit=56&match=${match}`))
      .flatMap(({ elements }) => elements)
      .map(({ name, value }) => [name.data, value?.data]);
  expect(await all("h")).toEqual(names.map((name) => [name, "v"]));
  expect(await all("l")).toEqual(names.map((name, i) => [String(i), name]));
  expect(await all("x")).toEqual(names.toReversed().map((name) => [`${name}-0`, undefined]));
  for (const keyspace of ["default", "likes"]) {
    expect(await all("s", "", keyspace)).toEqual(names.map((name) => [name, undefined]));
    expect(await all("z", "", keyspace)).toEqual(names.toReversed().map((name) => [name, `-${name}.1`]));
    expect(await all("z", "*149", keyspace)).toEqual([["1149", "-1149.1"]]);
  }
});

test("large values are cut between characters, and end a page early", async () => {
  const large = "€".repeat(100_000);
  await run("set", "large", large);
  const { value } = await contents("large");
  expect(value).toMatchObject({ data: "€".repeat(SHOWN_BYTES / 3), size: 300_000, cut: true });
  expect(await edit("large", { op: "setValue", value: "", was: value.digest })).toBe(204);
  await run(
    "rpush",
    "heavy",
    numbered(6, () => "x".repeat(SHOWN_BYTES)),
  );
  expect((await contents("heavy")).elements).toHaveLength(4);
});

test.each([
  ["other", 204, "mine"],
  ["name", 412, "theirs"],
])("a write to the field %s between check and change ends in %i", async (field, status, kept) => {
  await run("hset", field, "name", "old");
  const was = (await contents(field)).elements[0]!.value!.digest;
  const spy = vi.spyOn(node(), "transaction").mockImplementationOnce((...args) => {
    void run("hset", field, field, "theirs").then(() => node().transaction(...args));
  });
  expect(await edit(field, { op: "setField", field: "name", value: "mine", was })).toBe(status);
  spy.mockRestore();
  expect((await contents(field)).elements[0]!.value!.data).toBe(kept);
});

test("a list element is removed by index, unless the list has shifted", async () => {
  await run("rpush", "chores", "a", "b", "a", "c");
  const remove = {
    op: "removeElement",
    index: 2,
    was: (await contents("chores")).elements[2]!.value!.digest,
  };
  expect([await edit("chores", remove), await edit("chores", remove)]).toEqual([204, 412]);
  expect((await contents("chores")).elements.map(({ value }) => value!.data)).toEqual(["a", "b", "c"]);
});

test("equal elements of a list are told apart by its version", async () => {
  await run("rpush", "equal", "x", "x", "x");
  const { elements, version } = await contents("equal");
  const remove = { op: "removeElement", index: 1, was: elements[1]!.value!.digest, version };
  expect([await edit("equal", remove), await edit("equal", remove)]).toEqual([204, 412]);
  expect(await run("llen", "equal")).toBe(2);
});

test.each(["jobs", "agreed"])("in %s, an edit with an idempotency key is done once", async (keyspace) => {
  const change = { op: "increment", by: 1 };
  const send = async (key: string, create?: object): Promise<number> => {
    const route = `POST /v1/keyspaces/${keyspace}/keys/once/edit`;
    return (await ask(route, { change, create }, { ...as("root"), "idempotency-key": key })).status;
  };
  await run("set", `${keyspace}:once`, "earlier");
  await run("del", `${keyspace}:once`);
  const statuses = [await send("new", {}), await send("new", {}), await send("other", {})];
  expect([...statuses, await send("more"), await send("more")]).toEqual([204, 204, 412, 204, 204]);
  expect((await contents("once", keyspace)).value.data).toBe("2");
  await run("del", `${keyspace}:once`);
});

test("a member or an entry that is gone is not removed again", async () => {
  await run("sadd", "gone:set", "a", "b");
  await run("xadd", "gone:stream", "1-1", "f", "v");
  for (const [key, removal] of [
    ["gone:set", { op: "removeMember", member: "a" }],
    ["gone:stream", { op: "removeEntry", id: "1-1" }],
  ] as const) {
    const change = { ...removal, was: (await contents(key)).elements[0]!.name.digest };
    expect([await edit(key, change), await edit(key, change)]).toEqual([204, 412]);
  }
});

test("a set keeps its expiry when its only member is replaced, and renaming replaces no key", async () => {
  await edit("one", { op: "addMember", member: "a" }, { ttl: "1h" });
  const replace = { op: "addMember", member: "b", replaces: "a" };
  expect([await edit("one", replace), await edit("one", replace)]).toEqual([204, 412]);
  await run("set", "two", "x");
  expect(await edit("one", { op: "rename", to: "two" })).toBe(412);
  expect(await edit("one", { op: "rename", to: "three" })).toBe(204);
  expect(await contents("three")).toMatchObject({
    ttl: expect.any(Number),
    elements: [{ name: { data: "b" } }],
  });
});

test("siblings are removed only by resolving them, which keeps the expiry", async () => {
  const change = (what: object) => edit("ada", what, undefined, "carts");
  const token = async () => ((await run(".siblings", "carts:ada")) as [Uint8Array])[0];
  const nothingSeen = await token();
  await run("set", "carts:ada", "b", "EX", 3600);
  feignSibling(node(), "a");
  expect([await change({ op: "expire", ttl: "1h" }), await change({ op: "setValue", value: "c" })]).toEqual([
    412, 412,
  ]);
  expect(await contents("ada", "carts")).toMatchObject({
    siblings: { values: [{ data: "b" }, { data: "a" }] },
  });
  expect(await change({ op: "resolve", token: jsonOf(nothingSeen), value: "late" })).toBe(412);
  expect(await change({ op: "resolve", token: jsonOf(await token()), value: "ab" })).toBe(204);
  expect(await contents("ada", "carts")).toMatchObject({ value: { data: "ab" }, ttl: expect.any(Number) });
});

test("browsing and editing are limited by the user's roles", async () => {
  const status = async (route: string, body?: object) => (await ask(route, body, as("reader"))).status;
  expect(await status("GET /v1/keyspaces/jobs/keys/a/location")).toBe(200);
  expect(await status("GET /v1/keyspaces/default/search")).toBe(403);
  expect(await status("POST /v1/keyspaces/jobs/keys/a/edit", { change: { op: "increment", by: 1 } })).toBe(
    403,
  );
  expect(await edit("any", { op: "rename", to: "jobs:taken" })).toBe(400);
});

describe("many keys", () => {
  const fill = (count: number, name: (i: number) => string): Promise<Reply> =>
    run(
      "mset",
      numbered(count, name).flatMap((key) => [key, "x"]),
    );

  test("a tree names each folder once, and does not read what is in it", async () => {
    await fill(3000, (i) => `tree:${"abc"[i % 3]}:${i}`);
    await fill(2, (i) => `tree:${["", "b"][i]}`);
    const reads = vi.spyOn(node(), "executeOn");
    const expected = { folders: ["tree:a:", "tree:b:", "tree:c:"], keys: ["tree:", "tree:b"] };
    expect(await level("default/tree?match=tree:*&limit=8")).toEqual(expected);
    const looked = reads.mock.calls.map(([, { args }]) => Number(Buffer.from(args[1]!).toString()));
    reads.mockRestore();
    expect(looked.reduce((sum, count) => sum + count)).toBeLessThan(1000);
    expect(await level("default/tree?match=tree:*&limit=1")).toEqual(expected);
  });

  test("a deletion goes in steps, past protected keys, and resumes at a key that failed", async () => {
    await fill(1200, (i) => `old:${1000 + i}`);
    await run("ledger.append", "old:1000-audit", "first");
    const first = await deleteMatching("default", { match: "old:*" });
    expect(first).toMatchObject({
      deleted: 999,
      kept: [{ key: "old:1000-audit", reason: expect.stringContaining("append-only") }],
    });
    const refusing = vi
      .spyOn(node(), "execute")
      .mockImplementationOnce((_call, options, done) =>
        node().execute(callIn(0, commandCall("exists", "old")), options, (_reply, seen) =>
          done(new Failure("ERR no leader", "no-leader"), seen),
        ),
      );
    const second = await deleteMatching("default", { match: "old:*", cursor: first.cursor });
    refusing.mockRestore();
    expect(second).toMatchObject({ deleted: 200, kept: [], error: { code: "no-leader" } });
    expect(await deleteMatching("default", { match: "old:*", cursor: second.cursor })).toMatchObject({
      deleted: 1,
      cursor: null,
    });
    expect(await found("default/search?match=old:*")).toEqual(["old:1000-audit"]);
  });

  test("a deletion by names spares other keys, and those of another type", async () => {
    await fill(3, (i) => `named:${i}`);
    await run("sadd", "named:set", "a");
    const { keys } = await get<{ keys: string[] }>("default/names?match=named:*");
    await run("set", "named:late", "x");
    const { text } = await ask("POST /v1/keyspaces/default/delete-named", { keys, type: "string" });
    expect(JSON.parse(text)).toEqual({ deleted: 3, kept: [], error: null, handled: 4 });
    expect(await found("default/search?match=named:*")).toEqual(["named:late", "named:set"]);
  });

  test("a deletion needs a pattern and the role write", async () => {
    await run("set", "jobs:stays", "x");
    const route = "POST /v1/keyspaces/jobs/delete-matching";
    const answers = [
      await ask(route, {}),
      await ask(`${route}?keyEncoding=base64url`, { match: "=" }),
      await ask(route, { match: "*" }, as("reader")),
    ];
    expect(answers.map(({ status }) => status)).toEqual([400, 400, 403]);
    expect(await run("exists", "jobs:stays")).toBe(1);
  });
});
