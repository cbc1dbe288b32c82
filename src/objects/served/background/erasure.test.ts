/** The endings of work whose object is erased (SPEC.md, BG11), in virtual time. */
import { expect, test } from "vitest";
import { served, type ServedKeyspace, servedContext, table } from "../../../entries/client.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));
const here = () => servedContext<{ books: ServedKeyspace<Book> }>();

class Book {
  lines: string[] = [];

  note(line: string): void {
    this.lines.push(line);
  }
  read(): string {
    return this.lines.join(", ");
  }
}

class Chat {
  readonly prices = table<number>();
  isBroken = false;
  /** What each ending starts. */
  next: string[] = [];

  ask(label: string, duration = 60_000, ...next: string[]): void {
    this.prices.set(label, label.length);
    this.next = next;
    here().start("_answer", label, duration);
  }
  setBroken(isBroken: boolean): void {
    this.isBroken = isBroken;
  }
  clear(): void {
    here().erase();
    here().timers.set("_greet", { after: 60_000 });
  }
  traces(): string[] {
    const { background, timers } = here();
    return [...background, ...timers.list()].map(({ method }) => method);
  }
  async *_answer(label: string, duration: number): AsyncGenerator<void> {
    yield sleep(duration);
    if (label === "erasing") here().erase();
  }
  async _onAnswered(label: string, duration: number): Promise<void> {
    const { db, send, start, timers, ended, background, erase } = here();
    const price = await this.prices.get(label);
    if (this.isBroken) throw new Error("broken");
    if (label === "silent") return void start("_answer", label, duration);
    send(db.books, "book").note(`${label} ${ended!.outcome} for ${price} beside ${background.length}`);
    timers.set("_remind", { after: 60_000, method: "_greet" });
    if (label === "last") erase();
    if (label === "again") start("_answer", label, duration);
    for (const next of this.next.splice(0, 1)) start("_answer", next, duration);
  }
  _greet(): void {}
}

const keyspaces = {
  books: served(Book, { shards: 1 }),
  chats: served(Chat, { shards: 1, endings: { _answer: "_onAnswered" } }),
};
type Sim = Simulation<typeof keyspaces>;

interface Scene extends Sim {
  readonly call: ReturnType<Sim["db"]["chats"]["get"]>["call"];
  book(): Promise<string>;
}

const play = (story: (scene: Scene) => Promise<void>): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const terms = { onError: () => undefined };
    await sim.spawn("server", (db) => Promise.all([db.books.serve(terms), db.chats.serve(terms)])).ready();
    const book = (): Promise<string> => sleep(2000).then(() => sim.db.books.get("book").call.read());
    await story({ ...sim, call: sim.db.chats.get("chat").call, book });
  });

test.each([
  ["delete", ({ db }: Scene) => expect(db.chats.delete("chat")).resolves.toBe(true), []],
  ["erase()", ({ call }: Scene) => call.clear(), ["_greet"]],
])("%s cancels the work, whose endings still find the rows, and leave nothing behind", (_, erase, traces) =>
  play(async (scene) => {
    const { call, book } = scene;
    await Promise.all([call.ask("a"), call.ask("bb")]);
    await erase(scene);
    expect(await book()).toBe("a cancelled for 1 beside 1, bb cancelled for 2 beside 0");
    expect(await call.traces()).toEqual(traces);
  }),
);

test("an ending that erases its object runs the other endings, and not itself again", () =>
  play(async ({ call, book }) => {
    await Promise.all([call.ask("a"), call.ask("last", 100)]);
    expect([await book(), await call.traces()]).toEqual([
      "last returned for 4 beside 1, a cancelled for 1 beside 0",
      [],
    ]);
  }));

test("work that these endings start has its ending too, also with the same arguments", () =>
  play(async ({ db, call, book }) => {
    await call.ask("a", 60_000, "a", "b", "silent");
    await db.chats.delete("chat");
    expect((await book()).match(/\w+ cancelled/g)).toEqual(["a cancelled", "a cancelled", "b cancelled"]);
    expect(await call.traces()).toEqual([]);
  }));

test("an ending that sends and starts without end refuses the erasure", () =>
  play(async ({ db, call, book }) => {
    await call.ask("again");
    await expect(db.chats.delete("chat")).rejects.toThrow("has started further work 1000 times");
    expect([await book(), await call.traces()]).toEqual(["", ["_answer"]]);
  }));

test("if an ending fails, nothing is erased, and the work goes on", () =>
  play(async ({ db, call, book }) => {
    await Promise.all([call.setBroken(true), call.ask("a", 10), call.ask("bb")]);
    await sleep(500);
    await expect(db.chats.delete("chat")).rejects.toMatchObject({
      code: "aborted",
      definite: true,
      message: expect.stringContaining(
        '"chat" is not erased, because its ending _onAnswered() has failed: broken',
      ),
    });
    expect(await call.traces()).toEqual(["_answer", "_answer"]);
    await Promise.all([call.setBroken(false), db.chats.delete("chat")]);
    expect(await book()).toBe("a returned for 1 beside 1, bb cancelled for 2 beside 0");
  }));

test("a generator cannot erase its object past an ending", () =>
  play(async ({ call, book }) => {
    await call.ask("erasing", 10);
    expect(await book()).toBe("erasing threw for 7 beside 0");
  }));
