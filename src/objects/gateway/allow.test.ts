/** A method of the class decides for calls, views, streams and presence, for pages and for `app.as` alike. */
import { describe, expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { encodeEntry, decodeEntry, type Entry, NO_REPORT } from "../../api/objects/entry.ts";
import { context, PublicError, replicated, served, servedContext, table } from "../../entries/client.ts";
import { gateway, type LoginRequest } from "../../entries/gateway.ts";
import { simulate, type Simulation } from "../../entries/testing.ts";
import { anyArguments } from "../../sim/workloads/objects/any-arguments.ts";
import { ACCESS, type AccessCall } from "../classes/access.ts";
import { encodeArguments, encodeValue } from "../classes/encoding.ts";
import { KINDS } from "./scene.testkit.ts";

interface User {
  readonly id: string;
  readonly isBanned: boolean;
}

const sleep = (duration: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, duration));

class Club {
  roles = new Map([["ada", "writer"]]);
  lines: string[] = [];
  visits: string[] = [];

  allow({ id, isBanned }: User, method?: string): boolean {
    if (id === "eve") throw new PublicError("Not you.", "eve");
    if (method === "knock") return true;
    return !isBanned && (method === "post" ? this.roles.get(id) === "writer" : this.roles.has(id));
  }
  knock(): void {
    this.roles.set(context().caller!.id, "reader");
  }
  setRole(id: string, role: string | null, line: string): void {
    if (role === null) this.roles.delete(id);
    else this.roles.set(id, role);
    this.lines.push(line);
  }
  post(line: string): number {
    return this.lines.push(line);
  }
  count(): number {
    return this.lines.length;
  }
  size(bytes: Uint8Array): number {
    return bytes.length;
  }
  enter(): void {
    this.visits.push(`+${context().caller!.id}`);
  }
  exit(): void {
    this.visits.push(`-${context().caller!.id}`);
  }
  note(how: string): void {
    const { caller, onBehalfOf } = context();
    this.lines.push(`${how} ${caller?.id} ${onBehalfOf}`);
  }
  view() {
    return { lines: this.lines, visits: this.visits };
  }
}

class ServedClub extends Club {
  async *follow(): AsyncGenerator<string[]> {
    for (;;) yield await sleep(100).then(() => this.lines);
  }
  async *peek(): AsyncGenerator<string[]> {
    yield* this.follow();
  }
  async relay(hops: number): Promise<void> {
    const { db, send } = servedContext();
    if (hops > 0) return send(db.served, "next").relay(hops - 1);
    await db.served.get("log").call.note("call");
    const copy = await db.replicated.open("log");
    await copy.call.note("call");
    await copy.close();
    for (const kind of KINDS) send(db[kind], "log").note("message");
  }
}

const schemas = { ...anyArguments("setRole", "size"), post: z.tuple([z.string().min(1)]) };
const declared = { shards: 1, maxArgumentBytes: 2 ** 21, schemas };
const keyspaces = {
  served: served(ServedClub, {
    ...declared,
    schemas: { ...schemas, ...anyArguments("follow", "peek", "relay") },
    readOnly: ["count", "peek"],
  }),
  replicated: replicated(Club, { ...declared, readOnly: ["count"] }),
};
const EXPOSED = ["knock", "setRole", "post", "count", "size"] as const;
const FORBIDDEN = { code: "forbidden", definite: true };

type Sim = Simulation<typeof keyspaces>;
const user = (id: string): User => ({ id, isBanned: false });

async function sceneOf(sim: Sim, hasJoin: boolean) {
  const banned = new Set<string>();
  const errors: Error[] = [];
  const server = sim.spawn("server", async (db) => (await db.served.serve(), db));
  const db = await server.ready();
  const presence = { events: z.string(), leave: "exit", ...(hasJoin && { join: "enter" as const }) } as const;
  const process = sim.spawn("gateway", (own) =>
    gateway(own, {
      authenticate: ({ token }: LoginRequest): User => ({ id: token, isBanned: banned.has(token) }),
      onError: (error) => errors.push(error),
      renewEvery: 2_000,
      objects: {
        served: { allow: "allow", view: "view", presence, expose: [...EXPOSED, "follow", "peek", "relay"] },
        replicated: { allow: "allow", view: "view", presence, expose: EXPOSED },
      },
    }),
  );
  return { sim, db, server, process, banned, errors, app: await process.ready() };
}

type Scene = Awaited<ReturnType<typeof sceneOf>>;

const scene = (body: (scene: Scene) => Promise<void>, hasJoin = true) =>
  simulate({ keyspaces, seed: 1, faults: [], nodes: 1 }, async (sim) => {
    const made = await sceneOf(sim, hasJoin);
    await body(made);
    expect(made.errors).toEqual([]);
  });

describe.each(["websocket", "http"] as const)("over %s", (transport) => {
  function visit({ sim, process }: Scene, id: string, kind: (typeof KINDS)[number]) {
    const { page, frames } = sim.visit(id, [process], { token: id, transport });
    const club = page[kind].get("c");
    club.subscribe(() => undefined);
    return { page, frames, club };
  }

  test.each(KINDS)("%s: a stranger may knock, and then has the view at once, but cannot post", (kind) =>
    scene(async (made) => {
      const { club } = visit(made, "bob", kind);
      await expect(club.read()).rejects.toMatchObject(FORBIDDEN);
      await expect(club.call.count()).rejects.toMatchObject(FORBIDDEN);
      await club.call.knock();
      expect(club).toMatchObject({ status: "live", view: { visits: ["+bob"] } });
      await expect(club.call.post("hello")).rejects.toMatchObject(FORBIDDEN);
      expect(await club.call.count()).toBe(0);
      await expect(visit(made, "eve", kind).club.read()).rejects.toMatchObject({ code: "eve" });
    }),
  );

  test.each(KINDS.flatMap((kind) => [true, false].map((hasJoin) => [kind, hasJoin] as const)))(
    "%s: a removed member gets nothing from that commit on, and everything again when added (join: %s)",
    (kind, hasJoin) =>
      scene(async (made) => {
        const ada = visit(made, "ada", kind).club;
        await ada.call.setRole("bob", "writer", "welcome");
        const bob = visit(made, "bob", kind);
        bob.club.onEvent(() => undefined);
        await made.sim.until("both are present", () => ada.present.length === 2);

        await ada.call.setRole("bob", null, "secret");
        expect(ada.emit("secret")).toBe(true);
        await expect(bob.club.call.post("late")).rejects.toMatchObject(FORBIDDEN);
        await made.sim.sleep(500);
        expect(bob.club).toMatchObject({ status: "closed", view: undefined, present: [] });
        expect(bob.frames.join()).not.toContain("secret");
        expect([ada.present.length, ada.view!.visits.at(-1)]).toEqual([1, "-bob"]);

        await ada.call.setRole("bob", "writer", "back");
        await made.sim.sleep(500);
        expect(bob.club).toMatchObject({ status: "live", view: { lines: ["welcome", "secret", "back"] } });
        expect(ada.present).toHaveLength(2);
        expect(bob.frames.join().match(/"type":"welcome"/g)).toHaveLength(1);
      }, hasJoin),
  );

  test.each(KINDS)("%s: each call is checked against the state that the one before has left", (kind) =>
    scene(async (made) => {
      const { call } = visit(made, "ada", kind).club;
      const calls = [call.post("a"), call.setRole("ada", "reader", "b"), call.post("c"), call.count()];
      expect(await Promise.allSettled(calls)).toMatchObject([
        { value: 1 },
        {},
        { reason: FORBIDDEN },
        { value: 2 },
      ]);
    }),
  );

  test.each(["follow", "peek"] as const)(
    "the stream %s ends with the commit that removes its reader",
    (method) =>
      scene(async (made) => {
        const { page, frames } = visit(made, "ada", "served");
        const { call } = page.served.get("c");
        const stream = call[method]();
        await stream.next();
        await made.db.served.get("c").call.setRole("ada", null, "secret");
        await expect(async () => {
          for (let items = 0; items < 3; items++) await stream.next();
        }).rejects.toMatchObject({ code: "forbidden" });
        await expect(call[method]().next()).rejects.toMatchObject({ code: "forbidden" });
        expect(frames.join()).not.toContain("secret");
      }),
  );

  test("view and stream end when a renewal changes a field of the visitor that the class has read", () =>
    scene(async (made) => {
      const { page, club } = visit(made, "ada", "served");
      const stream = page.served.get("c").call.follow();
      await stream.next();
      made.banned.add("ada");
      await expect(async () => {
        for (let items = 0; items < 30; items++) await stream.next();
      }).rejects.toMatchObject({ code: "aborted" });
      expect(club.status).toBe("closed");
    }));
});

test.each(KINDS)("%s: a repeated call keeps its outcome, whatever has become of the right", (kind) =>
  scene(async ({ db, app, sim }) => {
    const post = (sequence: number): AccessCall => ({
      name: "c",
      method: "post",
      args: encodeArguments(["line"]),
      caller: encodeValue(user("bob")),
      allow: "allow",
      id: { origin: "page", sequence, acknowledged: 1, stamp },
      timeout: 10_000,
    });
    const { call } = app.as(user("ada"))[kind].get("c");
    await call.count();
    await sim.sleep(1_000);
    const [access, stamp] = [db[kind][ACCESS](), Date.now()];
    expect(await access.call(post(1))).toMatchObject({ ok: false });
    await call.setRole("bob", "writer", "in");
    expect(await access.call(post(1))).toMatchObject({ ok: false });
    expect(await access.call(post(2))).toMatchObject({ ok: true, result: "2" });
    await call.setRole("bob", null, "out");
    expect(await access.call(post(2))).toMatchObject({ ok: true, result: "2" });
  }),
);

test("a read-only stream does not outlast its object's stay at the server, where nobody would check it", () =>
  scene(async ({ app, sim, errors }) => {
    const stream = app.as(user("ada")).served.get("c").call.peek();
    await stream.next();
    class Later extends ServedClub {
      remove(): void {
        this.roles.clear();
      }
    }
    const next = sim.spawn("next", async (own) => (await own.served.serve(), own), {
      keyspaces: { served: served(Later, { shards: 1 }) },
    });
    await (await next.ready()).served.get("c").call.remove();
    await expect(async () => {
      for (let items = 0; items < 32; items++) await stream.next();
    }).rejects.toMatchObject({ code: "unknown" });
    expect(errors.splice(0).join()).toMatch(/its object has left the server/);
  }));

test("a server whose class lacks the method never runs the call, which goes to one that has it", () =>
  simulate({ keyspaces, seed: 1, faults: [], nodes: 1 }, async (sim) => {
    class Earlier {
      lines: string[] = [];
      post(line: string): number {
        return this.lines.push(line);
      }
    }
    const earlier = { served: served(Earlier, { shards: 1, schemas: anyArguments("post") }) };
    const old = sim.spawn("old", async (db) => (await db.served.serve(), db), { keyspaces: earlier });
    await (await old.ready()).served.get("c").call.post("first");
    const process = sim.spawn("gateway", (db) => ({
      db,
      app: gateway(db, {
        authenticate: () => user("ada"),
        onError: () => undefined,
        objects: { served: { allow: "allow", expose: ["post"] } },
      }),
    }));
    const { db, app } = await process.ready();
    const post = (id: string): Promise<number> => app.as(user(id)).served.get("c").call.post("line");
    await expect(post("bob")).rejects.toMatchObject({ code: "incompatible" });
    await db.served.serve();
    await sim.sleep(1_000);
    await expect(post("bob")).rejects.toMatchObject(FORBIDDEN);
    expect(await post("ada")).toBe(2);
  }));

test("the log names a checked call so that copies which know of no check lack its method", () => {
  const entry: Entry = {
    kind: "calls",
    version: 1,
    writer: "w",
    sequence: 1,
    report: NO_REPORT,
    calls: ["post", "[]", "post", "[]"],
    tags: [null, [["session", "page", 1, 1, 1], "{}", "allow"]],
  };
  const bytes = encodeEntry(entry);
  expect(JSON.parse(new TextDecoder().decode(bytes)).at(-1)).toEqual(["post", "[]", "?post", "[]"]);
  expect(decodeEntry(bytes)).toMatchObject(entry);
});

describe("app.as", () => {
  test.each(KINDS)("%s: it has a page's rights, schemas and errors, and reads what has committed", (kind) =>
    scene(async ({ app }) => {
      const [ada, bob] = [app.as(user("ada"))[kind].get("c"), app.as(user("bob"))[kind].get("c")];
      await expect(bob.read()).rejects.toMatchObject({ ...FORBIDDEN, name: "PageError" });
      await expect(ada.call.post("")).rejects.toMatchObject({ code: "invalid-value" });
      // @ts-expect-error It is not exposed.
      await expect(ada.call.note("x")).rejects.toMatchObject(FORBIDDEN);
      await ada.call.setRole("bob", "reader", "in");
      expect(await bob.read()).toEqual({ lines: ["in"], visits: [] });
      await ada.call.setRole("bob", null, "out");
      await expect(bob.read()).rejects.toMatchObject(FORBIDDEN);
      expectTypeOf(ada.call.post).returns.toEqualTypeOf<Promise<number>>();
    }, false),
  );

  test("it is not bound by the limits on a page's traffic, and uses none of them up", () =>
    scene(async ({ app, sim, process }) => {
      const club = () => app.as(user("ada")).served.get("c");
      expect(await club().call.size(new Uint8Array(2 ** 20))).toBe(2 ** 20);
      await expect(club().call.size(new Uint8Array(2 ** 21))).rejects.toMatchObject({ code: "too-large" });
      await Promise.all(Array.from({ length: 40 }, () => club().call.count()));
      expect(await sim.visit("ada", [process], { token: "ada" }).page.served.get("c").call.count()).toBe(0);
      await sim.until("all have hung up", () => app.status.connections === 0);
    }));

  test("a join method admits its read, and a revoked login is refused", () =>
    scene(async ({ app }) => {
      const ada = app.as({ ...user("ada"), issuedAt: Date.now() } as User).served.get("c");
      expect((await ada.read()).visits).toEqual(["+ada"]);
      await app.revoke("ada");
      await expect(ada.read()).rejects.toMatchObject({ code: "unauthenticated" });
    }));

  test("a drain lets its call end, and later ones fail at once", () =>
    scene(async ({ app }) => {
      const { call } = app.as(user("ada")).served.get("c");
      const posted = call.post("line");
      await app.drain();
      expect(await posted).toBe(1);
      await expect(call.post("line")).rejects.toMatchObject({ code: "closing", definite: true });
    }));

  test("it fails in time while no server runs", () =>
    scene(async ({ app, server, errors }) => {
      server.kill();
      const { read, call } = app.as(user("ada")).served.get("c");
      const outcomes = await Promise.allSettled([read(), call.count()]);
      expect(outcomes).toMatchObject([{ reason: { code: "unreachable" } }, { reason: { code: "timeout" } }]);
      errors.length = 0;
    }));
});

test.each(["ada", undefined])("nested calls and messages have no caller, but are on behalf of %s", (id) =>
  scene(async ({ app, db, sim }) => {
    await (id === undefined ? db : app.as(user(id))).served.get("c").call.relay(1);
    await sim.sleep(2_000);
    const lines = [`call undefined ${id}`, `message undefined ${id}`];
    expect((await db.served.get("log").call.view()).lines).toEqual(lines);
    expect((await db.replicated.open("log")).state.lines).toEqual(lines);
  }),
);

class Misfit {
  calls = 0;
  members = table<boolean>();

  /** A rate limiter, which has nothing to do with visitors. */
  allow(): boolean {
    return ++this.calls <= 1;
  }
  async later(): Promise<boolean> {
    return Promise.resolve(true);
  }
  promise(): boolean {
    return this.later() as never;
  }
  date(): boolean {
    return Date.now() > 0;
  }
  clock(): boolean {
    return context().now > 0;
  }
  rows({ id }: User): boolean {
    return this.members.get(id) !== undefined;
  }
  truthy(): string {
    return "yes";
  }
  onlyCalls(_visitor: User, method: string): boolean {
    return method.length > 0;
  }
  ping(): void {}
}

test("a method that cannot decide is refused by the types, at the start or in the call, and never allows", () =>
  simulate({ keyspaces: { misfits: served(Misfit) }, seed: 1, faults: [], nodes: 1 }, async (sim) => {
    const db = await sim.spawn("server", async (own) => (await own.misfits.serve(), own)).ready();
    const errors: string[] = [];
    const common = { authenticate: () => user("ada"), onError: ({ message }: Error) => errors.push(message) };
    const expose = ["ping"] as const;
    // @ts-expect-error It awaits.
    expect(() => gateway(db, { ...common, objects: { misfits: { allow: "later" } } })).toThrow(/at once/);
    // @ts-expect-error There is no such method.
    expect(() => gateway(db, { ...common, objects: { misfits: { allow: "alow" } } })).toThrow(/no method/);
    // @ts-expect-error It forgets that opening has no method.
    gateway(db, { ...common, objects: { misfits: { allow: "onlyCalls" } } });
    expect(() =>
      gateway(db, { ...common, objects: { misfits: { allow: "allow", expose: ["allow"] } } }),
    ).toThrow(/Remove it/);
    // @ts-expect-error It returns no boolean.
    const truthy = gateway(db, { ...common, objects: { misfits: { allow: "truthy", expose } } });
    await expect(truthy.as(user("ada")).misfits.get("m").call.ping()).rejects.toMatchObject(FORBIDDEN);

    const problems = {
      allow: /read-only|cannot change/i,
      promise: /cannot await/,
      clock: /no time/,
      date: /no time/,
      rows: /what allow needs in fields/,
    };
    for (const allow of ["allow", "promise", "clock", "date", "rows"] as const) {
      const app = gateway(db, { ...common, objects: { misfits: { allow, expose } } });
      const misfit = app.as(user("ada")).misfits.get("m");
      for (const use of [() => misfit.call.ping(), misfit.read]) {
        await expect(use()).rejects.toMatchObject({ code: "internal" });
        expect(errors.splice(0)[0]).toMatch(problems[allow]);
      }
    }

    const unrelated = gateway(db, {
      ...common,
      objects: { misfits: { allow: () => true, expose: ["allow"] } },
    });
    const { call } = unrelated.as(user("ada")).misfits.get("m");
    expect([await call.allow(), await call.allow()]).toEqual([true, false]);
  }));

test.each(KINDS)("%s: a call with a key keeps its outcome after it has ended the visitor's right", (kind) =>
  scene(async ({ app }) => {
    const leave = async (idempotencyKey: string) =>
      app.as(user("ada"))[kind].get("c", { idempotencyKey }).call.setRole("ada", null, "bye");
    await leave("k");
    await expect(leave("k")).resolves.toBeUndefined();
    await expect(leave("l")).rejects.toMatchObject(FORBIDDEN);
  }),
);
