/** Named views over fields, from the class to the page's real client. `lists.test.ts` has those over tables. */
import { beforeEach, describe, expect, expectTypeOf, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import {
  context,
  type Database,
  PublicError,
  replicated,
  served,
  servedContext,
} from "../../entries/client.ts";
import { gateway, paged } from "../../entries/gateway.ts";
import type { ViewOf } from "../../entries/page.ts";
import { ObjectState } from "../classes/object-state.ts";
import { RequestSender } from "../served/caller/requests.ts";
import { sitesOf, TRANSPORTS } from "./views.testkit.ts";

interface User {
  readonly id: string;
  readonly team: string;
}

const sleep = (duration: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, duration));

/** The views that have run. */
let runs: string[] = [];
beforeEach(() => void (runs = []));

class Room {
  banned = new Set<string>();
  lines: string[] = [];
  notes = new Map<string, { text: string }>();
  text = "";
  lookUps = new Map<string, number>();
  joined = (): string => this.lines.join();

  allow({ id }: User): boolean {
    return !this.banned.has(id);
  }
  ban(id: string, isBanned: boolean): void {
    this.banned[isBanned ? "add" : "delete"](id);
  }
  say(line: string): void {
    this.lines.push(line);
    this.lookUps.set("last", this.lines.length);
  }
  async sayAndFail(line: string): Promise<void> {
    this.lines.push(line);
    await sleep(500);
    throw new Error("taken back");
  }
  async *answer(question: string): AsyncGenerator<number> {
    this.lines.push(question);
    yield await sleep(300).then(() => 1);
  }
  write(key: string, text: string): void {
    const note = this.notes.get(key);
    if (note === undefined) this.notes.set(key, { text });
    else note.text = text;
  }
  type(token: string): void {
    this.text += token;
  }
  erase(): void {
    servedContext().erase();
  }

  all(): string[] {
    runs.push("all");
    return this.lines;
  }
  count(): number {
    return this.lines.length;
  }
  note(_visitor: User, key: string) {
    runs.push(`note ${key}`);
    return this.notes.get(key);
  }
  async forTeam(visitor: User) {
    runs.push("forTeam");
    const before = this.lines.length;
    await sleep(50);
    return { before, after: this.lines.length, note: this.notes.get(visitor.team)?.text };
  }
  draft(): string {
    return this.text;
  }
  cached(): number {
    return this.lookUps.get("last") ?? 0;
  }
  async broken(_visitor: User, how: string): Promise<unknown> {
    if (how === "private" && this.lines.length === 0) throw new PublicError("Not yet.", "early");
    if (how === "clock") return sleep(1).then(() => Date.now());
    if (how === "live") return this.joined();
    if (how === "write") this.lines.push("from a view");
    if (how === "call") await (servedContext().db as Database<typeof keyspaces>).rooms.get("b").call.count();
    if (how === "read") return Object.keys(servedContext().db);
    if (how === "background") return servedContext().background;
    if (how === "wait") await new Promise(() => undefined);
    return how === "time" ? context().now : how === "large" ? "x".repeat(300_000) : "fine";
  }
}

const say = z.tuple([z.string()]);
const options = { shards: 1, transient: ["lookUps", "joined"], schemas: { say, answer: say } } as const;
const keyspaces = { rooms: served(Room, options) };
const views = {
  all: true,
  count: true,
  note: z.string().transform((key) => key.toLowerCase()),
  forTeam: true,
  draft: true,
  cached: true,
  broken: z.string(),
} as const;

/** The token is an id and a team. */
const authenticate = ({ token }: { token: string }): User => ({
  id: token.split(".")[0]!,
  team: token.split(".")[1] ?? "",
});

const site = sitesOf({
  keyspaces,
  serve: (db) => db.rooms.serve(),
  gateway: (db, onError) =>
    gateway(db, {
      authenticate,
      objects: { rooms: { expose: ["say", "answer"], allow: "allow", views, presence: true } },
      limits: { viewBytes: 200_000 },
      renewEvery: 20_000,
      onError,
    }),
});

describe.each(TRANSPORTS)("over %s", (transport) => {
  test("a result comes after all views of its object that show its effect, and a prediction shows once", () =>
    site(async ({ visit, opened, errors }) => {
      const { page } = visit("ada");
      const [all, count] = await Promise.all([
        opened(page.rooms.get("a", "all")),
        opened(page.rooms.get("a", "count")),
      ]);
      const shown = new Set<string>();
      all.subscribe(({ view }) => shown.add(view!.join()));
      const said = all.optimistic((lines) => [...lines, "hello"]).say("hello");
      expect([all.view, count.view, count.pending]).toEqual([["hello"], 0, 1]);
      await said;
      expect(count.view).toBe(1);
      for await (const _ of all.optimistic((lines) => [...lines, "why?"]).answer("why?"))
        expect(all.view).toHaveLength(2);
      await page.rooms.get("a").call.say("bye");
      expect([all.view, count.view]).toEqual([["hello", "why?", "bye"], 3]);
      expect([...shown]).toEqual(["hello", "hello,why?", "hello,why?,bye"]);
      expect(errors).toEqual([]);
    }, transport));

  test("views go on when their owner and their gateway are killed", () =>
    site(async ({ sim, db, visit, opened, server, processes, apps }) => {
      const { page, network } = visit("ada");
      const all = await opened(page.rooms.get("a", "all"));
      await all.call.say("one");
      await sim.spawn("next server", (own) => own.rooms.serve()).ready();
      server.kill();
      await db.rooms.get("a").call.say("two");
      await sim.until("the view shows the next owner's call", () => all.view!.length === 2);
      processes[0]!.kill();
      network.silent.add(network.gateways.shift()!);
      await all.call.say("three");
      await sim.until("the view is live again", () => all.status === "live");
      expect(all.view).toEqual(["one", "two", "three"]);
      expect(await apps[1]!.as({ id: "bob", team: "" }).rooms.get("a", "count").read()).toBe(3);
    }, transport));

  test("the class's allow ends and restores views and presence with its commit, and no gateway copies the state", () =>
    site(async ({ sim, db, visit, opened, apps }) => {
      const { page } = visit("eve");
      await db.rooms.get("a").call.say("old");
      const copies = vi.spyOn(ObjectState, "restoreInSlices");
      onTestFinished(() => copies.mockRestore());
      const [all, room] = await Promise.all([
        opened(page.rooms.get("a", "all")),
        opened(page.rooms.get("a")),
      ]);
      const other = await opened(visit("ada").page.rooms.get("a"));
      await sim.until("both are present", () => other.present.length === 2);
      const shown: unknown[] = [];
      all.subscribe(({ view }) => shown.push(view));
      runs = [];
      await Promise.all([db.rooms.get("a").call.ban("eve", true), db.rooms.get("a").call.say("secret")]);
      await sleep(500);
      expect([all.status, all.error?.code, room.status, other.present.length]).toEqual([
        "closed",
        "forbidden",
        "closed",
        1,
      ]);
      expect([shown, runs]).toEqual([[undefined], []]);
      const asEve = apps[0]!.as({ id: "eve", team: "" }).rooms.get("a", "note", "x");
      await expect(asEve.read()).rejects.toMatchObject({ code: "forbidden" });
      await db.rooms.get("a").call.ban("eve", false);
      await sleep(500);
      expect([all.view, room.status, other.present.length]).toEqual([["old", "secret"], "live", 2]);
      expect(copies).not.toHaveBeenCalled();
    }, transport));
});

test("the first update of a feed brings its view, also if another gateway has the object open", () =>
  site(async ({ visit, opened, apps }) => {
    await opened(visit("ada").page.rooms.get("a", "all"));
    const send = vi.spyOn(RequestSender.prototype, "send");
    onTestFinished(() => send.mockRestore());
    await opened(visit("bob", [apps[1]!]).page.rooms.get("a", "all"));
    // The second waits for the next change.
    expect(send.mock.calls.map(([{ kind }]) => kind)).toEqual(["views", "views"]);
  }));

test("a view is computed again only when a commit has changed what it read", () =>
  site(async ({ db, visit, opened }) => {
    const { page } = visit("ada");
    const { call } = db.rooms.get("a");
    const [x, y] = await Promise.all([
      opened(page.rooms.get("a", "note", "X")),
      opened(page.rooms.get("a", "note", "y")),
    ]);
    const runsOf = async (change: Promise<unknown>): Promise<string[]> => {
      runs = [];
      await change.then(() => sleep(100));
      return runs;
    };
    expect(await runsOf(call.say("hello"))).toEqual([]);
    expect(await runsOf(call.write("z", "other"))).toEqual([]);
    expect(await runsOf(call.write("x", "new"))).toEqual(["note x"]);
    expect(await runsOf(call.write("x", "changed in place"))).toEqual(["note x"]);
    expect([x.view, y.view]).toEqual([{ text: "changed in place" }, undefined]);
    expect(await runsOf(sleep(10_000))).toEqual([]);
    await runsOf(call.erase());
    expect([x.view, x.status]).toEqual([undefined, "live"]);
  }));

test("a view that reads a transient field follows every commit", () =>
  site(async ({ visit, opened }) => {
    const cached = await opened(visit("ada").page.rooms.get("a", "cached"));
    await cached.call.say("hello");
    expect(cached.view).toBe(1);
  }));

test("visitors at all gateways share a result when they agree in the fields that it has read, also after an await", () =>
  site(async ({ db, apps, visit, opened }) => {
    await Promise.all(["red", "blue"].map((team) => db.rooms.get("a").call.write(team, `for ${team}`)));
    const tokens = ["ada.red", "bob.blue", "eve.red", "kim.blue", "joe.red"];
    const all = await Promise.all(
      tokens.map((token, at) => opened(visit(token, [apps[at % 2]!]).page.rooms.get("a", "forTeam"))),
    );
    expect(all.map(({ view }) => view!.note)).toEqual(tokens.map((token) => `for ${token.split(".")[1]}`));
    runs = [];
    await db.rooms
      .get("a")
      .call.say("hello")
      .then(() => sleep(200));
    expect(runs).toEqual(["forTeam", "forTeam"]);
  }));

test("a view shows one committed state, while it awaits and while a method does", () =>
  site(async ({ db, visit, opened }) => {
    const { page } = visit("ada");
    const { call } = db.rooms.get("a");
    const failed = call.sayAndFail("never").catch(() => undefined);
    expect((await opened(page.rooms.get("a", "all"))).view).toEqual([]);
    await failed;
    const forTeam = await opened(page.rooms.get("a", "forTeam"));
    const shown: number[] = [];
    forTeam.subscribe(({ view }) => shown.push(view!.after - view!.before));
    for (let count = 0; count < 20; count++) await call.say("line").then(() => sleep(10));
    await sleep(500);
    expect([new Set(shown), forTeam.view!.after]).toEqual([new Set([0]), 20]);
  }));

test("a view that reads the clock runs again for a new reader, and the others get that result too", () =>
  site(async ({ visit, opened }) => {
    const early = await opened(visit("ada").page.rooms.get("a", "broken", "clock"));
    const first = early.view as number;
    await sleep(1_000);
    const late = await opened(visit("bob").page.rooms.get("a", "broken", "clock"));
    await sleep(100);
    expect(late.view).toBeGreaterThan(first + 900);
    expect(early.view).toBe(late.view);
  }));

test("a view that reaches a running call's change through a transient field fails until the call has ended", () =>
  site(async ({ sim, db, visit, opened, errors }) => {
    await db.rooms.get("a").call.say("kept");
    const failed = db.rooms
      .get("a")
      .call.sayAndFail("never")
      .catch(() => undefined);
    const live = await opened(visit("ada").page.rooms.get("a", "broken", "live"));
    expect(errors[0]).toContain("not committed");
    await failed;
    await sim.until("it opens", () => live.view === "kept");
  }));

test("a token of a 100 KB draft costs a page under 200 bytes", () =>
  site(async ({ sim, db, processes }) => {
    await db.rooms.get("a").call.type("x".repeat(100_000));
    const { page, frames } = sim.visit("ada", processes, { token: "ada" });
    const draft = page.rooms.get("a", "draft");
    draft.subscribe(() => undefined);
    await draft.read();
    const before = frames.length;
    await db.rooms.get("a").call.type(" token");
    await sim.until("the token arrives", () => draft.view!.endsWith("x token"));
    expect(frames.slice(before).join("").length).toBeLessThan(200);
  }));

test("a page watches a summary of 100 objects, and a change of one sends only that", () =>
  site(async ({ sim, db, processes }) => {
    const { page, frames } = sim.visit("ada", processes, { token: "ada" });
    const counts = Array.from({ length: 100 }, (_, at) => page.rooms.get(`room ${at}`, "count"));
    for (const count of counts) count.subscribe(() => undefined);
    await sim.until("all are live", () => counts.every(({ status }) => status === "live"));
    const before = frames.length;
    await db.rooms.get("room 7").call.say("hello");
    await sim.until("the count rises", () => counts[7]!.view === 1);
    expect(
      frames
        .slice(before)
        .join("")
        .match(/"view"/g),
    ).toHaveLength(1);
    expect(await db.rooms.exists("room 8")).toBe(false);
  }));

test("a view that refuses opens by itself once it returns", () =>
  site(async ({ visit, opened, errors }) => {
    const view = await opened(visit("ada").page.rooms.get("a", "broken", "private"));
    expect(view.error).toMatchObject({ code: "early", public: true });
    await view.call.say("hello");
    expect([view.status, view.view, errors]).toEqual(["live", "fine", []]);
  }));

test("a view that never ends does not keep the other views, or the end of a right, from a page", () =>
  site(async ({ db, visit, opened }) => {
    const { page } = visit("eve");
    const [count, room] = await Promise.all([
      opened(visit("ada").page.rooms.get("a", "count")),
      opened(page.rooms.get("a")),
    ]);
    visit("bob")
      .page.rooms.get("a", "broken", "wait")
      .subscribe(() => undefined);
    await sleep(200);
    await Promise.all([db.rooms.get("a").call.say("hello"), db.rooms.get("a").call.ban("eve", true)]);
    await sleep(2_500);
    expect([count.view, count.status, room.status]).toEqual([1, "live", "closed"]);
  }));

test.each([
  ["write", "internal", /read-only|cannot change/i],
  ["time", "internal", /no time/],
  ["call", "internal", /cannot use other objects/],
  ["read", "internal", /cannot use other objects or keyspaces/],
  ["background", "internal", /cannot use the list of background work/],
  ["wait", "internal", /awaits something other than a table/],
  ["large", "too-large", /limits\.viewBytes \(200000\)/],
])("a view that fails by a %s tells the page only a code, and onError why", (how, code, reason) =>
  site(async ({ visit, errors }) => {
    await expect(visit("ada").page.rooms.get("a", "broken", how).read()).rejects.toMatchObject({ code });
    expect(errors[0]).toMatch(reason);
  }),
);

test("a page gets only declared views, with arguments that their schemas pass", () =>
  site(async ({ visit }) => {
    const { rooms } = visit("ada").page;
    const codeOf = (view: { read(): Promise<unknown> }) =>
      view.read().catch(({ code }: { code: string }) => code);
    expectTypeOf<ViewOf<typeof rooms, "note">>().toEqualTypeOf<{ readonly text: string } | undefined>();
    expectTypeOf(rooms.get("a", "forTeam").view?.after).toEqualTypeOf<number | undefined>();
    // @ts-expect-error It is a method, but no view.
    expect(await codeOf(rooms.get("a", "erase"))).toBe("forbidden");
    // @ts-expect-error Its argument is a string.
    expect(await codeOf(rooms.get("a", "note", 1))).toBe("invalid-value");
    // @ts-expect-error It needs an argument.
    expect(await codeOf(rooms.get("a", "note"))).toBe("invalid-value");
    // @ts-expect-error It takes none.
    expect(await codeOf(rooms.get("a", "all", 1))).toBe("invalid-value");
    expect(await codeOf(rooms.get("a", "note", "x".repeat(5_000)))).toBe("too-large");
    expect(["a"].map(rooms.get)[0]!.view).toBeUndefined();
    expect(runs).toEqual([]);
  }));

test("views that cannot work do not compile, or are refused at the start", () =>
  site(async ({ sim, db }) => {
    const allow = "allow";
    const expose = ["all"] as const;
    expect(() => gateway(db, { authenticate, objects: { rooms: { allow, expose, views } } })).toThrow(
      /as anybody/,
    );
    expect(() =>
      // @ts-expect-error A generator.
      gateway(db, { authenticate, objects: { rooms: { allow, views: { answer: true } } } }),
    ).toThrow(/generator/);
    expect(() =>
      // @ts-expect-error No method.
      gateway(db, { authenticate, objects: { rooms: { allow, views: { lines: true } } } }),
    ).toThrow(/no method/);
    // @ts-expect-error No schema.
    expect(() => gateway(db, { authenticate, objects: { rooms: { allow, views: { all: {} } } } })).toThrow(
      /Schema/,
    );
    class Tally {
      total = (): number => 0;
      count(): number {
        return 0;
      }
    }
    const copies = await sim.connect({
      keyspaces: { tallies: replicated(Tally, { transient: ["total"] }) },
      ensure: true,
    });
    const tallies = { allow: () => true, views: { count: true } } as const;
    expect(() => gateway(copies, { authenticate, objects: { tallies } })).toThrow(/needs a served class/);
    void (() => [
      // @ts-expect-error The method takes a string.
      gateway(db, { authenticate, objects: { rooms: { allow, views: { note: z.number() } } } }),
      // @ts-expect-error It returns no array.
      gateway(db, { authenticate, objects: { rooms: { allow, views: { count: paged() } } } }),
      gateway(db, {
        // @ts-expect-error The visitor lacks `team`.
        authenticate: () => ({ id: "", name: "" }),
        objects: { rooms: { allow: () => true, views } },
      }),
    ]);
  }));

test("a view of the next release moves its page to a gateway, and its object to a server, that has it", () =>
  site(async ({ sim, db, apps, visit }) => {
    class NextRoom extends Room {
      first(): string | undefined {
        return this.lines[0];
      }
    }
    await db.rooms.get("a").call.say("hello");
    const next = await sim
      .spawn(
        "next",
        async (own) => {
          await own.rooms.serve();
          return gateway(own, {
            authenticate,
            objects: { rooms: { allow: "allow", views: { first: true } } },
          });
        },
        { keyspaces: { rooms: served(NextRoom, options) } },
      )
      .ready();
    await sleep(100);
    const { page } = visit("ada", [apps[0]!, next]);
    expect(await page.rooms.get("a", "first" as "count").read()).toBe("hello");
  }));
