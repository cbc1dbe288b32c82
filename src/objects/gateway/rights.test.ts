/** All that flows to a page ends, changes and resumes with the visitor's rights. */
import { expect, test } from "vitest";
import { context, PublicError, replicated, served } from "../../entries/client.ts";
import { gateway, type LoginRequest, type Visitor } from "../../entries/gateway.ts";
import { simulate } from "../../entries/testing.ts";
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
