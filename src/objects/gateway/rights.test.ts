/** All that flows to a page ends, changes and resumes with the visitor's rights. */
import { expect, test } from "vitest";
import { z } from "zod";
import { context, PublicError, replicated, served, table, type TablePage } from "../../entries/client.ts";
import { gateway, type LoginRequest, paged, type Visitor } from "../../entries/gateway.ts";
import { simulate, type Simulation } from "../../entries/testing.ts";
import { anyArguments } from "../../sim/workloads/objects/any-arguments.ts";
import { HELLO, KINDS, scene } from "./scene.testkit.ts";

test("welcome tells whether the token alone has decided who the visitor is", () =>
  scene({}, async ({ logIn }) => {
    const page = await logIn("ada", "served", { cookie: "a=b" });
    expect(page.all("welcome")).toMatchObject([{ byToken: true }]);
  }).then(() =>
    scene({ authenticate: ({ cookies }) => ({ id: cookies["a"] ?? "guest" }) }, async ({ logIn }) => {
      for (const page of [await logIn(HELLO.session, "served", { cookie: "a=b" }), await logIn("")])
        expect(page.all("welcome")).toMatchObject([{ byToken: false }]);
    }),
  ));

test("without a token, a cookie may have decided the login, even if authenticate has not read it from its argument", () =>
  scene({ authenticate: () => ({ id: "ada" }) }, async ({ logIn }) => {
    expect((await logIn("", "served", { cookie: "a=b" })).all("welcome")).toMatchObject([{ byToken: false }]);
    expect((await logIn("")).all("welcome")).toMatchObject([{ byToken: true }]);
  }));

class Room {
  banned = new Set<string>();
  visits = new Set<string>();
  lastSeen: string[] = [];

  ban(id: string, isBanned: boolean): void {
    if (isBanned) this.banned.add(id);
    else this.banned.delete(id);
  }
  enter(visit: string): void {
    this.visits.add(visit);
  }
  exit(visit: string): void {
    this.visits.delete(visit);
    this.lastSeen.push(context().caller!.id);
  }
  view({ id }: Visitor) {
    if (this.banned.has(id)) throw new PublicError("You are banned.", "banned");
    return { visits: this.visits.size, lastSeen: this.lastSeen };
  }
}

class Feed extends Room {
  async *follow(): AsyncGenerator<number> {
    for (;;) yield await new Promise<number>((resolve) => setTimeout(resolve, 200, 1));
  }
}

type Use = "reads" | "reads late" | "tests" | "copies" | "clones" | "stores" | "ignores";

/** Outside the class, where its source does not show it. */
function useLevel(use: Use, item: number): unknown {
  const caller = context().caller as Visitor & { level?: number };
  if (use === "tests") return "level" in caller;
  if (use === "clones") return structuredClone(caller).level;
  if (use === "copies") return { ...caller }.level;
  return use === "reads" || (use === "reads late" && item > 25) ? caller.level : caller.id;
}

class Ticker {
  last: unknown = null;

  async *tick(use: Use): AsyncGenerator {
    if (use === "stores") this.last = context().caller;
    for (let item = 0; item < 40; item++) {
      await new Promise((resolve) => setTimeout(resolve, 200));
      yield useLevel(use, item);
    }
  }
  async *peek(use: Use): AsyncGenerator {
    yield* this.tick(use);
  }
}

test.each<["tick" | "peek", Use]>([
  ["tick", "reads"],
  ["peek", "reads"],
  ["tick", "reads late"],
  ["tick", "tests"],
  ["tick", "copies"],
  ["tick", "clones"],
  ["tick", "stores"],
  ["tick", "ignores"],
])(
  "when a field of the caller changes, a stream ends unless it ignores that field (%s %s it)",
  (method, use) => {
    const tickers = served(Ticker, { shards: 1, readOnly: ["peek"], schemas: anyArguments("tick", "peek") });
    return simulate({ keyspaces: { tickers }, seed: 1, faults: [], nodes: 1 }, async (sim) => {
      let level = 2;
      const isListed = use === "copies" || use === "clones" || use === "stores";
      const process = sim.spawn("gateway", async (db) => {
        await db.tickers.serve();
        return gateway(db, {
          authenticate: () => ({
            id: "ada",
            ...((use !== "tests" || level === 1) && { level }),
            iat: Date.now(),
            seen: isListed ? 0 : Date.now(),
          }),
          renewEvery: 1_000,
          objects: { tickers: { allow: () => true, expose: ["tick", "peek"] } },
        });
      });
      await process.ready();
      let items = 0;
      const read = async (): Promise<void> => {
        for await (const _item of sim.visit("ada", [process]).page.tickers.get("t").call[method](use))
          if (++items === 15) level = 1;
      };
      const outcome = await read().then(
        () => "ended",
        (error: { code: string }) => error.code,
      );
      const [least, most] = use === "ignores" ? [40, 40] : use === "reads late" ? [26, 26] : [15, 21];
      expect(outcome).toBe(use === "ignores" ? "ended" : "aborted");
      expect(items).toBeGreaterThanOrEqual(least);
      expect(items).toBeLessThanOrEqual(most);
    });
  },
);

const declared = { shards: 1, schemas: anyArguments("ban") };
const keyspaces = { served: served(Feed, declared), replicated: replicated(Room, declared) };

type Sim = Parameters<Parameters<typeof simulate<typeof keyspaces>>[1]>[0];

async function roomsOf(sim: Sim, renewEvery: number, hasJoin = true) {
  const rights = { refused: "", name: "Ada" };
  const server = sim.spawn("server", async (db) => (await db.served.serve(), db));
  const db = await server.ready();
  const start = (name: string) =>
    sim.spawn(name, (own) => {
      const exposure = {
        allow: ({ id }: Visitor) => id !== rights.refused,
        view: "view",
        presence: {
          show: (visitor: { name: string }) => visitor.name,
          leave: "exit",
          ...(hasJoin && { join: "enter" as const }),
        },
      } as const;
      return gateway(own, {
        authenticate: ({ token }: LoginRequest) => ({
          id: token,
          name: token === "ada" ? rights.name : token,
        }),
        renewEvery,
        objects: {
          served: { ...exposure, expose: ["ban", "follow"] },
          replicated: { ...exposure, expose: ["ban"] },
        },
      });
    });
  const process = start("gateway");
  await process.ready();
  const open = async (id: string, kind: (typeof KINDS)[number]) => {
    const { page } = sim.visit(id, [process], { token: id });
    const room = page[kind].get("r");
    room.subscribe(() => undefined);
    await room.read();
    return { page, room };
  };
  return { rights, db, process, start, open };
}

const run = (body: (sim: Sim) => Promise<void>) =>
  simulate({ keyspaces, seed: 1, faults: [], nodes: 1 }, body);

test.each(["renewal", "refused call"])(
  "a visitor who has lost the right loses view, presence and stream together at the next %s",
  (cause) =>
    run(async (sim) => {
      const { rights, open } = await roomsOf(sim, cause === "renewal" ? 1_000 : 300_000);
      const [ada, bob] = [await open("ada", "served"), await open("bob", "served")];
      const stream = ada.page.served.get("r").call.follow();
      await stream.next();
      rights.refused = "ada";
      if (cause === "refused call") await ada.room.call.ban("x", true).catch(() => undefined);
      await sim.sleep(1_500);
      expect([ada.room.status, ada.room.view, bob.room.present.length]).toEqual(["closed", undefined, 1]);
      await expect(async () => {
        for (let items = 0; items < 20; items++) await stream.next();
      }).rejects.toMatchObject({ code: "forbidden", definite: false });
    }),
);

test.each(KINDS)("%s: a visitor who gets a right back sees the object again, and joins only then", (kind) =>
  run(async (sim) => {
    const { rights, open } = await roomsOf(sim, 4_000);
    const [ada, bob] = [await open("ada", kind), await open("bob", kind)];
    for (const refuse of [
      (isRefused: boolean) => void (rights.refused = isRefused ? "ada" : ""),
      (isRefused: boolean) => bob.room.call.ban("ada", isRefused),
    ]) {
      const left = bob.room.view!.lastSeen.length;
      await refuse(true);
      await sim.sleep(10_000);
      expect([ada.room.status, bob.room.view!.visits]).toEqual(["closed", 1]);
      await refuse(false);
      await sim.sleep(3_000);
      expect(ada.room).toMatchObject({ status: "live", error: null, view: { visits: 2 } });
      expect(bob.room.view!.lastSeen).toHaveLength(left + 1);
    }
    rights.name = "Ada L.";
    await sim.sleep(3_000);
    expect(bob.room.present.map(({ visitor }) => visitor)).toContain("Ada L.");
  }),
);

const ENDINGS = ["closes", "closes after the object was created again", "loses its gateway", "had no join"];

test.each(KINDS.flatMap((kind) => ENDINGS.map((ending) => [kind, ending] as const)))(
  "%s: no leave runs for a deleted object, if its page %s",
  (kind, ending) =>
    run(async (sim) => {
      const { db, process, start, open } = await roomsOf(sim, 300_000, ending !== "had no join");
      const own = async () => (kind === "served" ? db.served.get("r") : db.replicated.open("r"));
      const create = async (): Promise<void> => {
        const room = await own();
        await room.call.ban("eve", true);
        if ("close" in room) await room.close();
      };
      await create();
      const { page } = await open("ada", kind);
      await db[kind].delete("r");
      const isCreatedAgain = ending.includes("again");
      if (isCreatedAgain) await create();
      if (ending === "loses its gateway") {
        process.kill();
        await start("next gateway").ready();
      }
      page.close();
      await sim.sleep(ending === "loses its gateway" ? 30_000 : 3_000);
      expect(await db[kind].exists("r")).toBe(isCreatedAgain);
      expect(await (await own()).call.view({ id: "bob" })).toEqual({ visits: 0, lastSeen: [] });
    }),
);

test.each(KINDS.flatMap((kind) => [true, false].map((isDeleted) => [kind, isDeleted] as const)))(
  "%s: without a join method, leave creates a missing object, but not one deleted during the visit (deleted: %s)",
  (kind, isDeleted) =>
    run(async (sim) => {
      const { db, open } = await roomsOf(sim, 300_000, false);
      const { page, room } = await open("ada", kind);
      if (isDeleted) {
        await room.call.ban("eve", true);
        await db[kind].delete("r");
      }
      page.close();
      await sim.sleep(3_000);
      expect(await db[kind].exists("r")).toBe(!isDeleted);
    }),
);

const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
let runningStreams = 0;

class Channel {
  last = "";
  lines = table<string>();

  post(text: string): void {
    this.lines.add((this.last = text));
  }
  note(text: string): void {
    this.lines.add(text);
  }
  latest(): string {
    return this.last;
  }
  history(_visitor: Visitor, page: TablePage) {
    return this.lines.last(2, page);
  }
  async *follow(pause: number): AsyncGenerator<string> {
    runningStreams++;
    try {
      for (; ; await sleep(pause)) yield `at ${Date.now()}`;
    } finally {
      runningStreams--;
    }
  }
}

const channels = served(Channel, {
  shards: 1,
  readOnly: ["follow"],
  schemas: { follow: z.tuple([z.number()]) },
});

/** Ada's right is read when `allow` is asked, and the answer takes `rule.takes`. Bob's comes at once. */
async function channelOf(sim: Simulation<{ channels: typeof channels }>) {
  const rule = { allows: true, takes: 0, fails: false, asked: 0, underWay: 0, mostUnderWay: 0 };
  const errors: Error[] = [];
  const answer = async (allows: boolean): Promise<boolean> => {
    rule.mostUnderWay = Math.max(rule.mostUnderWay, ++rule.underWay);
    await (rule.takes === Infinity ? new Promise(() => undefined) : sleep(rule.takes));
    rule.underWay--;
    return allows;
  };
  const allow = ({ id }: Visitor): boolean | Promise<boolean> => {
    if (id !== "ada") return true;
    rule.asked++;
    if (rule.fails) throw new Error("The database is down.");
    return rule.takes === 0 ? rule.allows : answer(rule.allows);
  };
  const process = sim.spawn("gateway", async (db) => {
    await db.channels.serve();
    const presence = { views: ["latest"], state: z.string(), events: z.string() } as const;
    const views = { latest: true, history: paged() } as const;
    return gateway(db, {
      authenticate: ({ token }: LoginRequest) => ({ id: token }),
      objects: { channels: { allow, expose: ["follow"], view: "latest", views, presence } },
      onError: (error) => void errors.push(error),
    });
  });
  await process.ready();
  const visit = (token: string) => sim.visit(token, [process], { token, onError: () => undefined });
  const [ada, bob] = [visit("ada"), visit("bob")];
  const post = () => sim.db.channels.get("c").call.post(`at ${Date.now()}`);
  const open = async <T extends { subscribe(listener: () => void): unknown; read(): unknown }>(view: T) => {
    view.subscribe(() => undefined);
    await view.read();
    return view;
  };
  const repeat = async (ms: number, step: () => unknown): Promise<void> => {
    for (const end = Date.now() + ms; Date.now() < end; await sim.sleep(50)) await step();
  };
  return { sim, rule, errors, ada, bob, post, open, repeat };
}

type ChannelScene = Awaited<ReturnType<typeof channelOf>>;

const inChannel = (body: (scene: ChannelScene) => Promise<void>) =>
  simulate({ keyspaces: { channels }, seed: 1, faults: [], nodes: 1 }, async (sim) =>
    body(await channelOf(sim)),
  );

/** Each opens a way for data to or from Ada, and returns what sends the time along it, and who gets that. */
const FLOWS: Record<string, (scene: ChannelScene) => Promise<[() => unknown, "ada" | "bob"]>> = {
  "single view": async ({ ada, open, post }) => (await open(ada.page.channels.get("c")), [post, "ada"]),
  "named view": async ({ ada, open, post }) => (
    await open(ada.page.channels.get("c", "latest")),
    [post, "ada"]
  ),
  "paged view": async ({ ada, open, post }) => (
    await open(ada.page.channels.get("c", "history")),
    [post, "ada"]
  ),
  async stream({ ada }) {
    const stream = ada.page.channels.get("c").call.follow(50);
    await stream.next();
    void (async () => {
      while (!(await stream.next()).done);
    })().catch((error: unknown) => expect(error).toMatchObject({ name: "PageError" }));
    return [() => undefined, "ada"];
  },
};
for (const verb of ["emit", "announce"] as const)
  for (const [from, to] of [["ada", "bob"] as const, ["bob", "ada"] as const])
    FLOWS[`${verb} of ${from}`] = async (scene) => {
      const sender = await scene.open(scene[from].page.channels.get("c", "latest"));
      await scene.open(scene[to].page.channels.get("c", "latest"));
      return [() => sender[verb](`at ${Date.now()}`), to];
    };

const timesIn = (received: unknown): number[] =>
  Array.from(JSON.stringify(received).matchAll(/at (\d+)/g), ([, time]) => Number(time));

test.each(Object.keys(FLOWS).flatMap((flow) => [0, 20, 1_500, 4_000].map((takes) => [flow, takes] as const)))(
  "%s: with an allow that takes %i ms, data flows while the right lasts, and none that is a second newer",
  (flow, takes) =>
    inChannel(async (scene) => {
      const { sim, rule, repeat } = scene;
      rule.takes = takes;
      const [send, receiver] = await FLOWS[flow]!(scene);
      await sim.sleep(10_000);
      const began = Date.now();
      await repeat(9_000, send);
      rule.allows = false;
      const ended = Date.now();
      await repeat(10_000, send);
      const newest = Math.max(...timesIn(scene[receiver].frames));
      expect(newest).toBeGreaterThan(takes < 1_000 ? ended - 200 : flow === "stream" ? 0 : began);
      expect(newest).toBeLessThanOrEqual(ended + Math.min(1_100 + takes, 1_500));
      expect(rule.mostUnderWay).toBeLessThanOrEqual(1);
    }),
);

test.each(Object.keys(FLOWS).filter((flow) => flow !== "stream"))(
  "%s: while it is quiet allow is not asked, and the first data after that waits for the answer",
  (flow) =>
    inChannel(async (scene) => {
      const { sim, rule } = scene;
      rule.takes = 20;
      const [send, receiver] = await FLOWS[flow]!(scene);
      for (const allows of [true, false]) {
        await sim.sleep(1_000);
        const { asked } = Object.assign(rule, { allows });
        await sim.sleep(10_000);
        expect(rule.asked).toBe(asked);
        const sentAt = Date.now();
        await send();
        await sim.sleep(500);
        expect(timesIn(scene[receiver].frames).some((time) => time >= sentAt)).toBe(allows);
      }
    }),
);

test("a list gets no further rows after its right has ended, and gets them once the right is back", () =>
  inChannel(async ({ sim, rule, ada, open, post, repeat }) => {
    await repeat(500, post);
    const list = await open(ada.page.channels.get("c", "history"));
    rule.allows = false;
    await sim.sleep(1_101);
    const { length } = timesIn(ada.frames);
    list.loadMore();
    await sim.sleep(500);
    expect([list.status, list.error?.code, timesIn(ada.frames).length]).toEqual([
      "closed",
      "forbidden",
      length,
    ]);
    rule.allows = true;
    await sim.sleep(3_000);
    expect([list.status, list.view?.length]).toEqual(["live", 4]);
  }));

test.each([0, 20])(
  "when an allow that takes %i ms refuses one view, the visitor also leaves through a quiet one, and few questions follow",
  (takes) =>
    inChannel(async ({ sim, rule, ada, bob, open, post }) => {
      rule.takes = takes;
      await post();
      const quiet = await open(ada.page.channels.get("c", "latest"));
      await open(ada.page.channels.get("c", "history"));
      const seen = await open(bob.page.channels.get("c", "latest"));
      await sim.sleep(2_000);
      expect(seen.present).toHaveLength(2);
      const { asked } = Object.assign(rule, { allows: false });
      await sim.db.channels.get("c").call.note("Only the history shows this.");
      await sim.sleep(500);
      expect([quiet.status, seen.present.length, rule.asked - asked]).toEqual(["closed", 1, 2]);
    }),
);

test("a stream that yields nothing is stopped when its right ends", () =>
  inChannel(async ({ sim, rule, ada }) => {
    const stream = ada.page.channels.get("c").call.follow(5_000);
    await stream.next();
    const [running, ended] = [runningStreams, Date.now()];
    rule.allows = false;
    await expect(stream.next()).rejects.toMatchObject({ code: "forbidden", definite: false });
    expect(Date.now() - ended).toBeLessThan(2_000);
    await sim.sleep(6_000);
    expect(runningStreams).toBe(running - 1);
  }));

test("a busy view never waits for an allow that takes 200 ms, which is asked about once a second", () =>
  inChannel(async ({ sim, rule, ada, open, post, repeat }) => {
    rule.takes = 200;
    const view = await open(ada.page.channels.get("c", "latest"));
    const { asked } = rule;
    await repeat(10_000, async () => {
      const sentAt = Date.now();
      await post();
      await sim.sleep(30);
      expect(timesIn(view.view)[0]).toBeGreaterThanOrEqual(sentAt);
    });
    expect(rule.asked - asked).toBeLessThanOrEqual(13);
  }));

test.each([{ fails: true }, { takes: Infinity }])(
  "while allow has the fault %o, nothing flows, views are offline, onError hears it once, and all recovers",
  (fault) =>
    inChannel(async (scene) => {
      const { sim, rule, errors, ada, open, post, repeat } = scene;
      const view = await open(ada.page.channels.get("c", "latest"));
      await FLOWS["stream"]!(scene);
      const [emit] = await FLOWS["emit of bob"]!(scene);
      const [began, { asked }] = [Date.now(), Object.assign(rule, fault)];
      await repeat(3_300, post);
      await repeat(20_000, async () => {
        emit();
        await post();
        expect(view.status).toBe("offline");
      });
      expect(Math.max(...timesIn(ada.frames))).toBeLessThanOrEqual(began + 1_500);
      expect(rule.asked - asked).toBeLessThan("fails" in fault ? 2 * 25 : 2 * 4);
      expect(errors).toHaveLength(1);
      Object.assign(rule, { fails: false, takes: 0 });
      await sim.sleep(12_000);
      expect([view.status, view.view]).toEqual(["live", await sim.db.channels.get("c").call.latest()]);
      expect(Math.max(...timesIn(ada.frames))).toBeGreaterThan(Date.now() - 1_000);
    }),
);
