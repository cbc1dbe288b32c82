/** Export and import of objects, through a node that has no replica of half of them. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { WAKE_OFFSET } from "../../../../api/objects/served.ts";
import { fakeProcess } from "../../../shared/context.testkit.ts";
import type { Words } from "../../../shared/remote/resp-connection.ts";
import { PipelineSender } from "../link.ts";
import { withoutMarks } from "../marks.testkit.ts";
import { connect, context, replicated, served, servedContext, table } from "../../../../entries/client.ts";
import { createNode, type EmbeddedNode } from "../../../../entries/index.ts";
import { ACCESS, type Accessible } from "../../../../objects/classes/access.ts";
import { PAIRED_VISIT } from "../../../../objects/classes/visit-calls.ts";

class Money {
  cents = 5n;
}

const rich = () => ({
  at: new Date(86_400_000),
  map: new Map<unknown, unknown>([[1n, new Set([Number.NaN, undefined])]]),
  bytes: [Uint8Array.of(255), Buffer.from("é"), Float32Array.of(1.5)],
  money: new Money(),
  odd: [-0, 2 ** 70, { $date: 1 }, { $ref: "/at" }, "\ud800\u2028\r\n\u202e"],
});

type Message = { author: string; text: unknown };

const whileWaiting = vi.fn<() => Promise<void>>();

class Channel {
  topic: unknown = "";
  total = 0;
  messages = table<Message>({ by: ["author"] });

  rename(topic: unknown) {
    this.topic = topic;
  }
  post(author: string, text: unknown, count = 1) {
    return Array.from({ length: count }, () => this.messages.add({ author, text })).at(-1)!;
  }
  async remove(key: string) {
    const message = await this.messages.get(key);
    this.messages.delete(key);
    return message;
  }
  /** Keeps the field, the first row and the last one equal. */
  async count() {
    this.total++;
    for (const { value } of [...(await this.messages.first(1)), ...(await this.messages.last(1))])
      value.text = this.total;
  }
  async wait() {
    await whileWaiting();
    return ++this.total;
  }
  plan(to: string): void {
    const { db, send, timers } = servedContext<Db>();
    timers.set("later", { method: "rename", args: [7n], at: Date.UTC(2100, 0) });
    send(db.idle, to).post("ada", new Date(5));
  }
  onAlarm(): void {
    this.topic = servedContext().dueAt;
  }
  tell(to: "copies" | "boards"): void {
    const { db, send, name } = servedContext<Db>();
    if (to === "copies") send(db.copies, name).post("ada", "");
    else send(db.boards, name).add(1);
  }
  async read(author = "ada") {
    const rows = await this.messages.by("author", author).last(3);
    return {
      topic: this.topic,
      size: await this.messages.count(),
      texts: rows.map(({ value }) => value.text),
    };
  }
}

class Board {
  items: unknown[] = [];
  last: unknown = null;
  draft?: string = "";

  add(item: unknown) {
    this.items.push((this.last = item));
    delete this.draft;
  }
  /** Its effect is an entry of its own. */
  stamp() {
    this.items.push(context().now);
  }
}

const options = { classes: { Money }, shards: 2, replicas: 1 };
const channels = () => served(Channel, { ...options, readOnly: ["read"] });
const keyspaces = {
  channels: channels(),
  copies: channels(),
  idle: channels(),
  boards: replicated(Board, options),
};
type Db = Awaited<ReturnType<typeof open>>;

const folder = mkdtempSync(join(tmpdir(), "kvorum-objects-"));
const nodes: EmbeddedNode[] = [];
const url = () => `kvorum://${nodes[0]!.addresses.resp}`;
const open = () => connect(url(), { keyspaces, ensure: true });
let db: Db;
let redis: Redis;

beforeAll(async () => {
  for (const name of ["n1", "n2"]) {
    const seeds = nodes.map(({ addresses }) => addresses.peer);
    nodes.push(
      await createNode({ name, dataDir: join(folder, name), respPort: 0, peerPort: 0, join: seeds }),
    );
    await nodes.at(-1)!.ready();
  }
  db = await open();
  redis = new Redis(`redis://${nodes[0]!.addresses.resp}`, { protocol: 2 });
  await Promise.all([db.channels.serve(), db.copies.serve()]);
});
afterEach(() => void vi.restoreAllMocks());
afterAll(async () => {
  db.close();
  redis.disconnect();
  await Promise.all(nodes.map((node) => node.close()));
  rmSync(folder, { recursive: true });
});

async function run(line: string, input = "", code = 0, node = nodes[0]!): Promise<string> {
  const cli = fakeProcess({ env: { KVORUM_ADDRESS: node.addresses.resp! }, input });
  expect({ code: await cli.run(...line.split(" ")), err: cli.err() }).toEqual({ code, err: cli.err() });
  return code === 0 ? withoutMarks(cli.out()) : cli.err();
}

const exported = (name: string, keyspace = "channels", node = nodes[0]) =>
  run(`export - --keyspace ${keyspace} --strip-keyspace --match *{${name}}*`, "", 0, node);
const parsed = (text: string) =>
  text
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, unknown>);
const linesOf = (...lines: object[]) => lines.map((line) => JSON.stringify(line)).join("\n");
const INTO_COPIES = "import - --prefix copies:";

/** Runs `step` before each pipeline of the command line. */
function beforeCommands(step: (first: Words) => Promise<unknown>): void {
  const each = Reflect.get(PipelineSender.prototype, "each");
  vi.spyOn(PipelineSender.prototype, "each").mockImplementation(async function (
    this: PipelineSender,
    ...args
  ) {
    await step(args[0][0] ?? []);
    return each.apply(this, args);
  });
}

describe("a served object", () => {
  test("is plain lines, without indexes, replies, deleted objects or its servers' keys", async () => {
    const [general, gone] = [db.channels.get("general"), db.channels.get("gone")];
    await general.call.post("ada", "hello");
    for (const { name, call } of [general, gone])
      await db.channels.get(name, { idempotencyKey: "once" }).call.remove(await call.post("bob", "secret"));
    await db.channels.delete("gone");
    await redis.mset("alarms", "mine", "served/{too}", "mine");
    const object = { keyspace: "channels", object: "general" };
    const digest = expect.any(String);
    const tables = [{ name: "messages", rows: 1, by: ["author"], next: 3, digest }];
    expect(new Set(parsed(await run("export -")))).toEqual(
      new Set([
        { ...object, type: "served", version: 1, fields: { topic: "", total: 0 }, digest, tables },
        { ...object, table: "messages", key: "000000000001", value: { author: "ada", text: "hello" } },
        { key: "served/{too}", type: "string", value: "mine" },
        { key: "alarms", type: "string", value: "mine" },
      ]),
    );
  });

  test.each(["rich", "}é:{x}"])("keeps all kinds of values, its index and its next key: %s", async (name) => {
    const { call } = db.channels.get(name);
    await call.rename(rich());
    await call.remove(await call.post("ada", rich(), 2));
    const text = await exported(name);
    expect(await run(INTO_COPIES, text)).toBe("ok  1 object with 1 row written\n");
    const copy = db.copies.get(name).call;
    expect(await copy.read()).toStrictEqual({ topic: rich(), size: 1, texts: [rich()] });
    expect(await exported(name, "copies")).toBe(text);
    await run(`${INTO_COPIES} --compare-only`, text);
    expect(await copy.post("bob", "")).toBe("000000000003");
    expect(await run(`${INTO_COPIES} --compare-only`, text, 1)).toContain("other fields or rows");
  });

  test("runs its timers and sends its waiting messages without a call, each once", async () => {
    await db.channels.get("planner").call.plan("first");
    const text = await exported("planner");
    await run(INTO_COPIES, text.replace("2100-", "2001-").replaceAll('"first"', '"second"'));
    await expect.poll(() => exported("planner", "copies")).toContain('"topic":{"$bigint":"7"}');
    await db.channels.delete("planner");
    const back = "import - --prefix channels: --existing";
    for (const how of ["keep", "replace"])
      expect(await run(`${back} ${how}`, text, 1)).toContain("under way");
    await db.idle.serve();
    await expect.poll(() => db.idle.get("second").call.read()).toMatchObject({ texts: [new Date(5)] });
    const delivered = async () =>
      await expect.poll(() => redis.hexists("channels:served/{planner}", "k")).toBe(0);
    await delivered();
    const receiver = linesOf({ keyspace: "idle", object: "first" });
    // Alone, and with its receiver as it was before the message.
    for (const rest of ["", receiver]) {
      await run("import - --existing replace", text.replace("{", '{"keyspace":"channels",') + rest);
      await delivered();
      expect(await db.idle.get("first").call.read()).toMatchObject({ size: 1 });
    }
  });

  test.each(["named", "onAlarm"])("keeps the due time of the failed timer %s", async (name) => {
    const timers = [{ name, method: "onAlarm", at: "2100-01-01T00:00:00Z", failures: 1, firstAt: 77 }];
    await run("import -", linesOf({ keyspace: "channels", object: name, timers }));
    await run(INTO_COPIES, (await exported(name)).replace("2100-", "2001-"));
    await expect.poll(() => db.copies.get(name).call.read()).toMatchObject({ topic: 77 });
  });

  test("sends nothing to the later objects of its file until the import is complete", async () => {
    const timers = [{ name: "t", method: "tell", args: ["copies"], at: "2001-01-01T00:00:00Z" }];
    const receiver = { keyspace: "copies", object: "early" };
    const text = linesOf(
      { keyspace: "channels", object: "early", timers },
      receiver,
      ...Array.from({ length: 1_000 }, () => ({ ...receiver, table: "messages", value: {} })),
    );
    beforeCommands(async ([name, key]) => {
      if (name === "HSET" && String(key).startsWith("copies:")) throw new Error("interrupted");
    });
    await run("import -", text, 1);
    vi.restoreAllMocks();
    const later = await redis.zrangebyscore("channels:alarms", WAKE_OFFSET + Date.now() + 3_600_000, "+inf");
    expect(later).toContainEqual(expect.stringContaining(":early"));
    expect(await run("import - --existing keep", text)).toContain("rows written, 1 existing kept");
    await expect.poll(() => db.copies.get("early").call.read()).toMatchObject({ size: 1_001 });
  });

  test.each(["copies", "boards"] as const)(
    "is not imported if one of %s ran its message during the export",
    async (to) => {
      const name = `to-${to}`;
      const { call } = db.channels.get(name);
      await call.rename("sender");
      const all = () => run(`export - --match *{${name}}*`);
      const tell = async () => {
        await call.tell(to);
        await expect.poll(() => redis.hexists(`channels:served/{${name}}`, "k")).toBe(0);
      };
      await tell();
      expect(await all()).not.toContain("unsettled");
      beforeCommands(
        async ([command, key]) => command === "HLEN" && key === `channels:served/{${name}}` && tell(),
      );
      const cli = fakeProcess({ env: { KVORUM_ADDRESS: nodes[0]!.addresses.resp! } });
      expect(await cli.run("export", "-", "--match", `*{${name}}*`)).toBe(1);
      expect(cli.err()).toContain("an import refuses it: 1 object ran messages");
      expect(await run("import - --existing replace", cli.out(), 1)).toContain("repeat or lose");
    },
  );

  test("is read in one state while it changes, also if its snapshot is lost", async () => {
    const { call } = db.channels.get("large");
    await call.post("ada", "x".repeat(20_000), 80);
    let pages = 0;
    beforeCommands(async ([, name, key, token]) => {
      if (name !== "HSNAPSHOT") return;
      await call.count();
      if (++pages === 4) await redis.call("KVORUM", name, String(key), String(token));
    });
    for (const node of nodes) {
      const [object, ...rows] = parsed(await exported("large", "channels", node));
      const row = { value: { text: (object!["fields"] as Channel).total } };
      expect([rows.length, rows[0], rows.at(-1)]).toMatchObject([80, row, row]);
    }
    expect(pages).toBeGreaterThan(12);
  });

  test("is replaced in one step under its owner, also by an import that is interrupted and repeated", async () => {
    const { call } = db.copies.get("live");
    const row = { object: "live", table: "messages", value: { author: "ada", text: "x".repeat(20_000) } };
    const text = linesOf(
      { object: "live", fields: { topic: "new" } },
      ...Array.from({ length: 80 }, () => row),
    );
    let size = Number(await call.post("ada", "old"));
    expect(await run(INTO_COPIES, text, 1)).toContain('in the way: "copies:live"');
    expect(await run(`${INTO_COPIES} --existing keep`, text)).toContain("1 existing kept");
    beforeCommands(async ([name]) => {
      if (name !== "HSET" && name !== "EVAL") return;
      await call.post("ada", "old");
      expect(await call.read()).toMatchObject({ topic: "", size: ++size });
      if (size === 3) throw new Error("interrupted");
    });
    expect(await run(`${INTO_COPIES} --existing replace`, text, 1)).toContain("whole or unchanged");
    await run(`${INTO_COPIES} --existing replace`, text);
    await call.post("bob", "after");
    expect(await call.read("bob")).toEqual({ topic: "new", size: 81, texts: ["after"] });
    expect(await redis.keys("copies:*{live}*")).toEqual(["copies:served/{live}"]);
    expect(await redis.ttl("copies:served/{live}")).toBe(-1);
  });

  test("runs a call that was under way once, on the imported state", async () => {
    const { call } = db.copies.get("busy");
    await call.post("ada", "old", 300);
    let resume: (() => void) | undefined;
    whileWaiting.mockImplementationOnce(() => new Promise((resolve) => (resume = resolve)));
    const waiting = call.wait();
    await expect.poll(() => resume).toBeDefined();
    await run(`${INTO_COPIES} --existing replace`, linesOf({ object: "busy", fields: { total: 10 } }));
    expect(await redis.hkeys("copies:served/{busy}")).toContain("r0");
    resume!();
    expect([await waiting, await call.wait()]).toEqual([11, 12]);
  });

  test("is not replaced unasked if a call creates it during the import", async () => {
    const { call } = db.copies.get("raced");
    beforeCommands(async ([name]) => name === "EVAL" && call.rename("called"));
    expect(await run(INTO_COPIES, linesOf({ object: "raced" }), 1)).toContain("in the way");
    expect(await call.read()).toMatchObject({ topic: "called" });
  });

  test("is migrated from the versions in its lines", async () => {
    const step = (old: { from: number }, from: number) => ({ from: old.from || from });
    class Notes {
      rows = table<{ from: number }>({ by: ["from"], migrations: { 2: step, 3: step } });
      async all() {
        return (await this.rows.sortedBy("from").first(9)).map(({ key, value }) => key + value.from);
      }
    }
    const own = await connect(url(), { keyspaces: { notes: served(Notes, { version: 3 }) }, ensure: true });
    const row = { object: "n", table: "rows", value: { from: 0 } };
    const object = { object: "n", version: 2, tables: [{ name: "rows", by: ["from"] }] };
    await run(
      "import - --prefix notes:",
      linesOf(object, { ...row, key: "a" }, { ...row, key: "b", version: 1 }),
    );
    await run("import - --prefix notes: --existing replace", await exported("n", "notes"));
    await own.notes.serve();
    expect(await own.notes.get("n").call.all()).toEqual(["b1", "a2"]);
    own.close();
  });

  test("gives its trigger each row that it has not had: those of another program, and those of a backlog", async () => {
    let fails = false;
    class Sum {
      total = 0;
      rows = table<number>({ onChange: "_changed" });
      _changed(_key: string, row = 0, old = 0) {
        if (fails) throw new Error("not now");
        this.total += row - old;
      }
      clear() {
        this.rows.clear();
      }
      add(row: number) {
        this.rows.add(row);
      }
    }
    const own = await connect(url(), { keyspaces: { sums: served(Sum) }, ensure: true });
    await own.sums.serve({ onError: () => undefined });
    const load = (text: string, name: string) =>
      run("import - --prefix sums:", text.replaceAll('"s"', `"${name}"`));
    const settled = async (name: string) => {
      const { backlog, fields } = parsed(await exported(name, "sums"))[0]!;
      return backlog ?? fields;
    };
    await load(
      linesOf(
        { object: "s" },
        ...Array.from({ length: 600 }, () => ({ object: "s", table: "rows", value: 1 })),
      ),
      "s",
    );
    await expect.poll(() => settled("s")).toEqual({ total: 600 });
    await load(await exported("s", "sums"), "whole");
    await own.sums.get("whole").call.add(1);
    expect(await settled("whole")).toEqual({ total: 601 });
    const replace = "import - --prefix sums: --existing replace";
    const whole = await exported("whole", "sums");
    expect(await run(replace, linesOf({ object: "whole" }), 1)).toContain("miss the removal");
    await own.sums.delete("whole");
    await expect.poll(() => exported("whole", "sums")).toBe("");
    expect(await run(replace, whole.replace("sums:", "elsewhere:"), 1)).toContain("miss the return");
    await redis.pexpire("sums:served/{whole}", 0);
    expect(await run(replace, whole, 1)).toContain("miss the return");
    await run(replace, whole.replace(',"onChange":"_changed"', "").replace('"total":601', ""));
    await expect.poll(() => settled("whole")).toEqual({ total: 601 });
    fails = true;
    await own.sums.get("s").call.clear();
    const cleared = await exported("s", "sums");
    expect(parsed(cleared)).toHaveLength(601);
    fails = false;
    await load(cleared, "cleared");
    await expect.poll(() => settled("cleared")).toEqual({ total: 0 });
    fails = true;
    await own.sums.delete("whole");
    const erased = await exported("whole", "sums");
    expect(await run("import - --prefix sums: --existing keep", erased)).toContain("1 existing kept");
    own.close();
  });

  test("is imported from its hash, as earlier releases exported it", async () => {
    await db.channels.get("old").call.post("ada", "kept");
    const { value: hash } = parsed(
      await run("export - --db 1 --kvorum-db 0 --match channels:served/{old}"),
    )[0]!;
    await run("import -", linesOf({ key: "copies:served/{old}", type: "hash", value: hash }));
    expect(await db.copies.get("old").call.read()).toMatchObject({ texts: ["kept"] });
  });
});

test("--match takes the names of objects, of both kinds", async () => {
  for (const name of ["acme-a", "acme-ab", "not-acme-a"]) await db.channels.get(name).call.rename("x");
  await (await db.boards.open("acme-b")).call.add(1);
  const tenant = await run("export - --match *:acme-*");
  expect(new Set(parsed(tenant).map((line) => line["object"]))).toEqual(
    new Set(["acme-a", "acme-ab", "acme-b"]),
  );
  expect(parsed(await run("export - --match channels:acme-a"))).toMatchObject([{ object: "acme-a" }]);
  expect(await run("import - --existing replace --match *:acme-?", tenant)).toContain("2 objects written");
});

test("a replicated object has the calls in its log, and open copies follow an import", async () => {
  const [board, empty] = await Promise.all([db.boards.open("b"), db.boards.open("empty")]);
  await board.call.stamp();
  await board.call.add(rich());
  const [text, time] = [await exported("b", "boards"), board.state.items[0]];
  expect(parsed(text)).toMatchObject([{ fields: { last: { $ref: "/items/1" } }, deletedFields: ["draft"] }]);
  await board.call.add("replaced");
  await run("import - --prefix boards: --existing replace", text + text.replace('"b"', '"empty"'));
  expect(await exported("b", "boards")).toBe(text);
  await expect.poll(() => board.state.items.length).toBe(2);
  for (const copy of [board, empty]) {
    await copy.call.stamp();
    expect(copy.state.items).toEqual([time, rich(), expect.any(Number)]);
    expect([copy.state.last === copy.state.items[1], "draft" in copy.state]).toEqual([true, false]);
  }
  expect(await exported("b", "boards")).toContain(`,${String(board.state.items[2])}]`);
});

test.each([
  ["channels", "count"],
  ["boards", "stamp"],
] as const)("a visitor who has joined can be made to leave after an import: %s", async (keyspace, method) => {
  const access = (db[keyspace] as object as Accessible)[ACCESS]();
  const [stamp, caller, key] = [Date.now(), '{"id":"ada"}', `${keyspace}:visits`];
  const visit = (sequence: number) => {
    const id = {
      origin: `${PAIRED_VISIT}v`,
      sequence,
      acknowledged: sequence,
      stamp: sequence === 1 ? stamp : Date.now() + 99,
    };
    return access.call({ name: "visited", method, args: '["v"]', caller, id, timeout: 20_000 });
  };
  const record = JSON.stringify(["v", "visited", caller, stamp]);
  await redis.zadd(key, 9, record);
  await visit(1);
  const text = await exported("visited", keyspace);
  await redis.del(key);
  await run(`import - --prefix ${keyspace}: --existing replace`, text);
  expect(await redis.zscore(key, record)).toBe("0");
  expect(await visit(1)).toMatchObject({ ok: true });
  expect(parsed(await exported("visited", keyspace))[0]!["fields"]).toEqual(parsed(text)[0]!["fields"]);
  expect(await visit(2)).toMatchObject({ ok: true });
});

describe("lines of another program", () => {
  test("are taken in any order, among keys, as Windows saves them", async () => {
    const manual = readFileSync("docs/operating/import-export.md", "utf8");
    const lines = [
      ...manual.match(/^\{"keyspace":"channels".*/gm)!.toReversed(),
      '{"key": "object", "value": 1}',
    ];
    await run("import -", `\ufeff${lines.join("\r\n \r\n")}`);
    expect(await db.channels.get("news").call.read()).toMatchObject({ size: 1, texts: ["hi"] });
    expect(await redis.get("object")).toBe("1");
  });

  test("are compared without regard to the order of members", async () => {
    const lines = (fields: object, value: object) =>
      linesOf({ object: "o", fields }, { object: "o", table: "messages", value });
    const command = `${INTO_COPIES} --as-written`;
    await run(command, lines({ topic: { a: 1, b: 2 }, total: { $ref: "/topic" } }, { a: [1, 2], b: 2 }));
    const fields = { total: { b: 2, a: 1 }, topic: { $ref: "/total" } };
    await run(`${command} --compare-only`, lines(fields, { b: 2, a: [1, 2] }));
    expect(await run(`${command} --compare-only`, lines(fields, { b: 2, a: [2, 1] }), 1)).toContain(
      "other fields or rows",
    );
  });

  const row = '{"object":"d","table":"messages",';
  test.each([
    [`${row}"value":{"text":"cut`, "JSON"],
    [`${row}"key":"a","value":{}}`, "occurs twice"],
    [`${row}"key":7,"value":2}`, "key: "],
    [`${row}"Key":"b","value":2}`, '"Key"'],
    [`${row}"key":"b"}`, "value: "],
    [`${row}"value":{"$date":"soon"}}`, "$date is malformed"],
    [`${row}"value":{"$date": "2031-01-31T12:00:00"}}`, "with its zone"],
    ['{"object":"e","fields":{"at":{"$date":"2031-02-31"}}}', "$date is malformed"],
    [`${row}"value":9007199254740993}`, "would be rounded"],
    ['{"object":"e","version":2}', "the servers have 1"],
    ['{"object":"e","type":"replicated"}', "is served"],
    ['{"object":"e","fields":{"messages":[]}}', "is a table of the class"],
    ['{"object":"e","tables":[{"name":"mesages"}]}', "no table mesages"],
    ['{"object":"d"}', "occurs twice"],
    ['{"object":"e","table":"messages","value":{}}', "no line of its own"],
    ['{"object":"e","tables":[{"name":"messages","rows":2}]}', "the file has 0 rows"],
    ['{"object":"e","fields":{"a":[{"$ref":"/a"}]}}', "contains it"],
    ['{"object":"e","fields":{"a":{"$ref":"/__proto__"}}}', "leads to no object"],
    ['{"object":"e","timers":[{"name":"t","method":"t","at":"2031-01-31"}]}', "a time with its zone"],
  ])("are refused with the number of a damaged one, and nothing is written: %s", async (line, why) => {
    const good = ['{"key":"{d}","value":1}', '{"object":"d"}', "", `${row}"key":"a","value":{}}`];
    const error = await run(INTO_COPIES, [...good, line].join("\n"), 1);
    expect([error, error]).toEqual([expect.stringContaining("line 5: "), expect.stringContaining(why)]);
    expect(await redis.keys("copies:*{d}*")).toEqual([]);
  });
});
