/** Background work of served objects, in virtual time with `simulate`. */
import { expect, onTestFinished, test, vi } from "vitest";
import { textOf } from "../../../api/objects/messages.ts";
import {
  context,
  type ObjectServer,
  type ObjectServerOptions,
  served,
  servedContext,
  table,
} from "../../../entries/client.ts";
import { simulate, type SimulatedProcess, type Simulation } from "../../../entries/testing.ts";
import { ACCESS } from "../../classes/access.ts";
import { codeOf, refuseNextCommit } from "../room.testkit.ts";
import { Commits } from "../storage/commits.ts";

const sleep = (delay: number, signal?: AbortSignal): Promise<void> =>
  new Promise((resolve, reject) => {
    setTimeout(resolve, delay);
    signal?.addEventListener("abort", () => reject(signal.reason));
  });

/** What the generators have done outside their object. */
const events: string[] = [];

class Chat {
  draft = "";
  lines: { text: string }[] = [];
  count = 0;
  seen = new Map<string, number>();
  bytes = new Uint8Array(1);

  start(method: string, ...args: unknown[]): string {
    return servedContext().start(method, ...args);
  }
  startAndThrow(): void {
    this.start("_answer", "abc", 1);
    throw new Error("no");
  }
  cancel(work: string): boolean {
    return servedContext().cancel(work);
  }
  restart(text: string): void {
    this.cancel("_answer");
    this.start("_answer", text, 100);
  }
  erase(): void {
    servedContext().erase();
  }
  /** Changes a field, awaits, and then ends as it is told. */
  async change(field: "count" | "draft" | "lines" | "seen", delay: number, fails: boolean): Promise<void> {
    if (field === "count") this.count++;
    else if (field === "draft") this.draft += "!";
    else if (field === "seen") this.seen.set("call", 1);
    else this.lines.push({ text: "posted" });
    await sleep(delay);
    if (fails) throw new Error("no");
  }
  async editAndThrow(): Promise<void> {
    await sleep(400);
    this.lines[0]!.text = "edited";
    throw new Error("no");
  }
  async cancelSlowly(): Promise<void> {
    await sleep(1000);
    this.cancel("_answer");
  }
  read() {
    const { draft, count, lines } = this;
    const work = servedContext().background.map(({ method, error }) => error ?? method);
    return { draft, count, lines: lines.map(({ text }) => text), work };
  }
  all(): unknown[] {
    return [this.lines, this.seen, this.bytes[0]];
  }

  async *_answer(text: string, delay: number, heedsSignal = true): AsyncGenerator<void> {
    const { attempt, signal } = servedContext();
    events.push(`begin ${attempt}${context().caller?.id ?? ""}${context().onBehalfOf ?? ""}`);
    this.draft = "";
    try {
      for (const token of text) {
        await sleep(delay, heedsSignal ? signal : undefined);
        if (token === "?") throw new Error("the model failed");
        this.draft += token;
        yield;
      }
    } finally {
      events.push(`finally ${signal.aborted}`);
      this.lines.push({ text: this.draft });
      this.draft = "";
    }
  }
  async *_keepOriginal(): AsyncGenerator<void> {
    const line = { text: "" };
    await sleep(300);
    this.lines.push(line);
    this.seen.set("work", 1);
    servedContext().timers.set("change", { after: 5000, args: ["count", 0, false] });
    for (const token of "abc") {
      yield;
      await sleep(300);
      line.text += token;
      this.bytes[0]!++;
    }
  }
  async *_eraseItself(): AsyncGenerator<void> {
    this.count++;
    yield await sleep(100);
    await sleep(200);
    servedContext().erase();
    this.start("_answer", "new", 1);
  }
}

class Channel {
  draft = "";
  messages = table<{ text: string }>();

  ask(): void {
    servedContext().start("_answer");
  }
  async post(text: string, fails: boolean): Promise<void> {
    this.messages.add({ text });
    await sleep(1000);
    this.messages.add({ text: `${text} again` });
    if (fails) throw new Error("no");
  }
  async texts(): Promise<string[]> {
    return (await this.messages.first(10)).map(({ value }) => value.text);
  }
  async *_answer(): AsyncGenerator<void> {
    this.draft = `after ${await this.messages.count()}`;
    yield;
    await sleep(500);
    this.messages.add({ text: this.draft });
  }

  start(method: string): void {
    this.messages.set("row", { text: "" });
    servedContext().start(method);
  }
  async *_grow(): AsyncGenerator<void> {
    const row = (await this.messages.get("row"))!;
    row.text = String(servedContext().attempt);
    for (const token of "ab") {
      yield;
      await sleep(400);
      row.text += token;
    }
  }
  async holdRow(key: string, fails: boolean): Promise<void> {
    const row = await this.messages.get(key);
    if (row !== undefined) row.text += "!";
    await sleep(500);
    if (fails) throw new Error("no");
  }
  async append(text: string, delay: number): Promise<void> {
    const row = await this.messages.get("row");
    await sleep(delay);
    row!.text += text;
  }
  async *_append(): AsyncGenerator<void> {
    for (let count = 0; count < 20; count++) {
      await sleep(7);
      const [row] = await Promise.all([this.messages.get("row"), this.messages.count()]);
      this.messages.set("row", { text: `${row!.text}w` });
      yield;
    }
  }
  async *_replace(): AsyncGenerator<void> {
    yield await sleep(500);
    await sleep(500);
    this.messages.clear();
    this.messages.set("row", { text: "work" });
  }
  async appendLate(fails: boolean): Promise<void> {
    await sleep(1000);
    await this.append(" call", 0);
    this.messages.add({ text: "added" });
    if (fails) throw new Error("no");
  }
}

const keyspaces = {
  channels: served(Channel, { shards: 1 }),
  chats: served(Chat, { shards: 1, readOnly: ["read", "all"] }),
};
type Sim = Simulation<typeof keyspaces>;

interface Scene extends Sim {
  readonly call: ReturnType<Sim["db"]["chats"]["get"]>["call"];
  /** The messages that `onError` has got. */
  readonly errors: string[];
  serve(options?: ObjectServerOptions<[]>): Promise<SimulatedProcess<ObjectServer>>;
}

const play = (story: (scene: Scene) => Promise<void>): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, (sim) => {
    const errors: string[] = [];
    const onError = (error: unknown): void => void errors.push((error as Error).message);
    let servers = 0;
    events.length = 0;
    return story({
      ...sim,
      errors,
      call: sim.db.chats.get("chat").call,
      async serve(options) {
        const server = sim.spawn(`server ${++servers}`, (db) => db.chats.serve({ onError, ...options }));
        await server.ready();
        return server;
      },
    });
  });

const idle = (lines: string[], count = 0) => ({ draft: "", count, lines, work: [] });

test("work runs once its call has committed, keeps its object loaded, and delays no call", () =>
  play(async ({ call, serve, errors }) => {
    await serve({ idle: 300 });
    await expect(call.startAndThrow()).rejects.toThrow("no");
    await expect(call.start("read")).rejects.toThrow("async generator");
    await call.start("_answer", "ab", 3000);
    await sleep(3500);
    const start = Date.now();
    await call.change("count", 10, false);
    expect(Date.now() - start).toBeLessThan(200);
    expect(await call.read()).toEqual({ draft: "a", count: 1, lines: [], work: ["_answer"] });
    await sleep(3000);
    expect([await call.read(), events, errors]).toEqual([idle(["ab"], 1), ["begin 1", "finally false"], []]);
  }));

test("work has the caller of the call that started it, also at the next owner", () =>
  play(async ({ db, serve }) => {
    const first = await serve();
    const id = { origin: "page", sequence: 1, acknowledged: 1, stamp: Date.now() };
    const args = JSON.stringify(["_answer", "ab", 1000]);
    await db.chats[ACCESS]().call({
      name: "chat",
      method: "start",
      args,
      caller: '{"id":" ada"}',
      id,
      timeout: 5000,
    });
    await serve();
    await sleep(200);
    first.kill();
    await sleep(4000);
    expect(events.slice(0, 2)).toEqual(["begin 1 ada ada", "begin 2 ada ada"]);
  }));

test.each([
  ["count", false, idle(["abcd"], 1), 1],
  ["count", true, idle(["abcd"]), 1],
  ["draft", false, idle(["a!bcd"]), 1],
  ["draft", true, idle(["abcd"]), 2],
] as const)(
  "a token comes while a method that has changed %s awaits (it fails: %s)",
  (field, fails, end, attempts) =>
    play(async ({ call, serve, errors }) => {
      const first = await serve();
      await call.start("_answer", "abcd", 400);
      await sleep(600);
      await codeOf(call.change(field, 1000, fails));
      await sleep(3000);
      await serve();
      first.kill();
      expect([await call.read(), errors]).toEqual([end, []]);
      expect(events.filter((event) => event.startsWith("begin"))).toHaveLength(attempts);
    }),
);

test.each([false, true])(
  "new objects, maps, bytes and timers of work outlast a method that awaits (it fails: %s)",
  (fails) =>
    play(async ({ call, serve, errors }) => {
      const first = await serve();
      await call.start("_keepOriginal");
      await sleep(100);
      await codeOf(call.change("seen", 400, fails));
      await call.change("count", 500, false);
      await sleep(6000);
      await serve();
      first.kill();
      const seen = new Map([...(fails ? [] : [["call", 1] as const]), ["work", 1]]);
      expect([await call.all(), (await call.read()).count, errors]).toEqual([
        [[{ text: "abc" }], seen, 3],
        2,
        [],
      ]);
    }),
);

test.each([0, 1000])("the last changes of work commit with its end (a method awaits for %i ms)", (delay) =>
  play(async ({ call, serve }) => {
    await serve();
    const commits = vi.spyOn(Commits.prototype, "commit");
    onTestFinished(() => commits.mockRestore());
    await call.start("_answer", "?", 400);
    await sleep(200);
    await call.change("count", delay, false);
    await sleep(1000);
    const written = commits.mock.calls.map(([, { fields }]) => [...fields]);
    const hasLine = written.findIndex((fields) =>
      fields.some(([, value]) => value && textOf(value).includes('"text"')),
    );
    const hasEnd = written.findIndex((fields) =>
      fields.some(([field, value]) => field[0] === "b" && textOf(value!).includes("failure")),
    );
    expect([hasLine > 0, hasEnd]).toEqual([true, hasLine]);
  }),
);

test.each([false, true])(
  "work reads and adds rows, beside a method that adds others (it fails: %s)",
  (fails) =>
    play(async ({ db }) => {
      await db.channels.serve();
      const { call } = db.channels.get("channel");
      await call.post("first", false);
      await call.ask();
      await sleep(200);
      await codeOf(call.post("second", fails));
      const others = fails ? ["after 2"] : ["second", "after 2", "second again"];
      expect(await call.texts()).toEqual(["first", "first again", ...others]);
    }),
);

test("work that reads a row and stores it again undoes no call, nor other work", () =>
  play(async ({ db }) => {
    await db.channels.serve();
    const { call } = db.channels.get("channel");
    await Promise.all([call.start("_append"), call.start("_append")]);
    for (let count = 0; count < 20; count++) await call.append("c", count);
    await sleep(3000);
    const [text] = await call.texts();
    expect([...text!].sort().join("")).toBe("c".repeat(20) + "w".repeat(40));
  }));

test.each([false, true])(
  "a method sees the rows that work has written while it awaited (it fails: %s)",
  (fails) =>
    play(async ({ db }) => {
      await db.channels.serve();
      const { call } = db.channels.get("channel");
      await call.start("_replace");
      await sleep(700);
      await codeOf(call.appendLate(fails));
      expect((await call.texts()).sort()).toEqual(fails ? ["work"] : ["added", "work call"]);
    }),
);

test.each([
  ["row", false, "1!ab"],
  ["row", true, "2ab"],
  ["other", true, "1ab"],
])("work changes its row in place while a method holds the key %s (it fails: %s)", (key, fails, text) =>
  play(async ({ db }) => {
    await db.channels.serve();
    const { call } = db.channels.get("channel");
    await call.start("_grow");
    await sleep(200);
    await codeOf(call.holdRow(key, fails));
    await sleep(2000);
    expect(await call.texts()).toEqual([text]);
  }),
);

test("a method that fails keeps no change to an object that work has just added", () =>
  play(async ({ call, serve }) => {
    await serve();
    await call.start("_keepOriginal");
    await sleep(100);
    await codeOf(call.editAndThrow());
    await sleep(3000);
    expect((await call.read()).lines).toEqual(["abc"]);
  }));

test("work that is cancelled while it waits at a yield returns from there", () =>
  play(async ({ call, serve, errors }) => {
    await serve();
    await call.start("_answer", "abc", 400, false);
    await sleep(100);
    // Its second step is queued behind the call that cancels it.
    await Promise.all([call.change("count", 600, false), call.cancelSlowly()]);
    await sleep(2000);
    expect([await call.read(), errors]).toEqual([idle(["a"], 1), []]);
  }));

test("work that throws keeps its changes, is reported, and stays as failed until it is cancelled or erased", () =>
  play(async ({ call, serve, errors }) => {
    const server = await serve();
    const id = await call.start("_answer", "a?b", 100);
    await sleep(5000);
    server.kill();
    await serve();
    const failed = { ...idle(["a"]), work: ["the model failed"] };
    expect([await call.read(), errors]).toEqual([failed, ['_answer() of "chat" in chats: the model failed']]);
    await call.start("_answer", "?", 100);
    await sleep(60_000);
    expect(await call.cancel(id)).toBe(true);
    expect(await call.read()).toEqual({ ...failed, lines: ["a", ""] });
    await call.erase();
    expect([await call.read(), events.length]).toEqual([idle([]), 4]);
  }));

test("failed work has a limit of its own, which stops only its generator", () =>
  play(async ({ call, serve }) => {
    await serve();
    for (let round = 0; round < 10; round++) {
      await Promise.all(Array.from({ length: 100 }, () => call.start("_answer", "?", 1)));
      await sleep(1000);
    }
    await expect(call.start("_answer", "a", 1)).rejects.toThrow("_answer() has failed: the model failed");
    await call.start("_keepOriginal");
    await call.restart("a");
  }));

test.each([true, false])(
  "cancelled work runs its finally block before its successor (it heeds its signal: %s)",
  (heeds) =>
    play(async ({ call, serve, errors }) => {
      await serve();
      const id = await call.start("_answer", "abc", 1000, heeds);
      await sleep(1500);
      await call.restart("xy");
      expect(await call.cancel(id)).toBe(false);
      await sleep(2000);
      expect(events).toEqual(["begin 1", "finally true", "begin 1", "finally false"]);
      expect([await call.read(), errors]).toEqual([idle([heeds ? "a" : "ab", "xy"]), []]);
    }),
);

test("work that yields nothing fails after streamTimeout, and is ended after methodTimeout", () =>
  play(async ({ call, serve, errors }) => {
    await serve({ streamTimeout: 1000, methodTimeout: 1000 });
    await call.start("_answer", "a", 5000, false);
    await sleep(1500);
    await call.start("_answer", "b", 10);
    await sleep(5000);
    const why = [expect.stringContaining("streamTimeout")];
    expect([await call.read(), errors]).toEqual([{ ...idle(["b"]), work: why }, why]);
  }));

test("an erasure ends work, whose finally block changes nothing; work can erase its own object", () =>
  play(async ({ call, serve, errors }) => {
    await serve();
    await call.start("_answer", "abc", 1000);
    await sleep(1500);
    await call.erase();
    await sleep(5000);
    expect([await call.read(), events]).toEqual([idle([]), ["begin 1", "finally true"]]);
    await call.start("_eraseItself");
    await sleep(200);
    await call.change("lines", 500, false);
    await sleep(500);
    expect([await call.read(), errors]).toEqual([idle(["new"]), []]);
  }));

test.each(["kill", "drain", "failed commit"])("after a %s, work begins again without any call", (fault) =>
  play(async ({ call, serve }) => {
    const first = await serve();
    await call.start("_answer", "abc", 1000);
    await serve();
    await sleep(1200);
    if (fault === "kill") first.kill();
    else if (fault === "drain") await first.value!.drain({ timeout: 0 });
    else refuseNextCommit();
    await sleep(8000);
    expect(events.slice(-2)).toEqual(["begin 2", "finally false"]);
    expect(await call.read()).toEqual(idle(["abc"]));
  }),
);

test("work that ends one server after another is paused", () =>
  play(async ({ call, serve, errors }) => {
    let server = await serve();
    await call.start("_answer", "a", 60_000);
    for (let attempt = 1; attempt <= 2; attempt++) {
      const next = await serve();
      while (!events.includes(`begin ${attempt}`)) await sleep(100);
      server.kill();
      await sleep(300);
      await call.read();
      server = next;
    }
    await sleep(1000);
    expect([events, errors]).toEqual([["begin 1", "begin 2"], [expect.stringContaining("_answer")]]);
    await sleep(4000);
    expect(events.at(-1)).toBe("begin 3");
  }));

test.each([
  ["is not blamed for the death of its server", 6_000, 0],
  ["is paused if that was only for a moment", 1_000, 2],
])("work that has made progress %s", (_, duration, pauses) =>
  play(async ({ call, serve, errors }) => {
    let server = await serve();
    await call.start("_answer", "a".repeat(100), 400, false);
    for (let attempt = 2; attempt <= 4; attempt++) {
      const next = await serve();
      await sleep(duration);
      server.kill();
      while (!events.includes(`begin ${attempt}`)) await sleep(100);
      server = next;
    }
    expect(errors).toHaveLength(pauses);
  }),
);

test("work waits for a server whose class has its method", () =>
  play(async ({ call, serve, spawn }) => {
    const first = await serve();
    await call.start("_answer", "ab", 1000);
    const problems: string[] = [];
    const older = served(
      class Older {
        draft = "";
      },
      { shards: 1 },
    );
    const onError = (error: unknown): void => void problems.push((error as Error).message);
    await spawn("older", (db) => db.chats.serve({ onError }), { keyspaces: { chats: older } }).ready();
    await first.value!.drain({ timeout: 0 });
    await sleep(3000);
    expect(problems[0]).toContain("waits for a server");
    await serve();
    await sleep(10_000);
    expect(events.slice(-2)).toEqual(["begin 2", "finally false"]);
  }));

test("an object runs at most 100 generators", () =>
  play(async ({ call, serve }) => {
    await serve();
    const codes = await Promise.all(
      Array.from({ length: 101 }, () => codeOf(call.start("_answer", "a", 5000))),
    );
    expect(codes.indexOf("overloaded")).toBe(100);
    await sleep(6000);
    expect((await call.read()).lines).toHaveLength(100);
  }));
