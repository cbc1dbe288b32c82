/** Releases side by side that differ only where no source shows it, and one source from two compilers. */
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { GRACE_MS, SERVES } from "../../../api/objects/published.ts";
import { context, replicated, served, servedContext } from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { keepCalls } from "../../../entries/page.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { anyArguments } from "../../../sim/workloads/objects/any-arguments.ts";
import { ReplicatedAccess } from "../../replicated/access.ts";
import { ACCESS } from "../access.ts";
import { MAX_HISTORY_ITEMS } from "./pruning.ts";
import { published, Publisher } from "./published.ts";
import type { Schemas } from "../types.ts";
import { idOfCode } from "./release.ts";

const classOf = (mark: string) =>
  class {
    lines: string[] = [];

    post({ text }: { text: string }): string {
      // The time keeps a copy from storing the effects together with the call.
      if (context().now > 0) this.lines.push(`${text} by ${mark}`);
      return mark;
    }
    plan(keyspace: string): void {
      const { timers, send, db } = servedContext();
      timers.set("post", { after: 5000, args: [{ text: "timer" }] });
      send((db as Sim["db"])[keyspace as "rooms"], "b").post({ text: "message" });
    }
    remind(after: number): void {
      servedContext().timers.set("post", { after, args: [{ text: "reminder" }] });
    }
    all(): string[] {
      return this.lines;
    }
    shape(): string {
      return mark;
    }
  };

type Options = {
  release?: string;
  version?: number;
  schemas?: Schemas<{ post(entry: { text: string }): void }>;
};
const declare = (Class: ReturnType<typeof classOf>, options: Options = {}) => ({
  rooms: served(Class, { shards: 1, readOnly: ["shape"], schemas: anyArguments("post"), ...options }),
  boards: replicated(Class, { shards: 1, ...options }),
});
const named = (release: string) => declare(classOf(release), { release });
const plain = (mark: string, options?: Options) => declare(classOf(mark), options);
/** Has another digest than `plain`. */
const rebuilt = (mark: string) => declare(class extends classOf(mark) {});
type Build = ReturnType<typeof declare>;
type Sim = Simulation<Build>;

const HI = { text: "hi", spare: true };
const INCOMPATIBLE = { code: "incompatible", definite: true };
const quiet = { onError: () => undefined };

function sceneOf(sim: Sim) {
  let count = 0;
  const spawn = async <T>(keyspaces: Build, main: (db: Sim["db"]) => T | Promise<T>) => {
    const process = sim.spawn(`process ${++count}`, main, { keyspaces });
    return Object.assign(process, { started: await process.ready() });
  };
  const serve = (build: Build) => spawn(build, (db) => db.rooms.serve(quiet));
  const room = async (keyspaces: Build, name = "a") =>
    (await sim.connect({ keyspaces })).rooms.get(name).call;
  const watch = async (build: Build, pages: { release?: string } = {}) => {
    const objects = { rooms: { views: { shape: true }, allow: () => true } } as const;
    const app = await spawn(build, (db) =>
      gateway(db, { authenticate: () => ({ id: "ada" }), objects, ...quiet, ...pages }),
    );
    const ref = sim.visit(`page ${count}`, app, pages).page.rooms.get("a", "shape");
    ref.subscribe(() => undefined);
    await sim.sleep(2000);
    return ref;
  };
  return { sim, spawn, serve, room, watch };
}

const play = (story: (scene: ReturnType<typeof sceneOf>) => Promise<void>): Promise<void> =>
  simulate({ keyspaces: named("1"), nodes: 1, seed: 1, faults: [], timeLimit: 2 * GRACE_MS }, (sim) =>
    story(sceneOf(sim)),
  );

test("a named release is answered by itself or a later one, also after an earlier one has started again", () =>
  play(async ({ serve, room }) => {
    await serve(named("1"));
    const [old, next] = [await room(named("1")), await room(named("2"))];
    await expect(next.post(HI)).rejects.toMatchObject(INCOMPATIBLE);
    await expect(next.shape()).rejects.toMatchObject(INCOMPATIBLE);
    const second = await serve(named("2"));
    expect([await next.shape(), await next.post(HI), await old.post(HI)]).toEqual(["2", "2", "2"]);
    await serve(named("1"));
    await second.started.drain();
    await expect(next.post(HI)).rejects.toMatchObject(INCOMPATIBLE);
    expect(await old.post(HI)).toBe("1");
    await serve(named("3"));
    expect(await next.post(HI)).toBe("3");
  }));

test.each([
  [0, "4", "incompatible"],
  [MAX_HISTORY_ITEMS, "incompatible", "2"],
])("the timer of a pruned release runs; after %i more, its caller gets %s", (more, oldCall, rolledBack) =>
  play(async ({ sim, serve, room }) => {
    const access = sim.db.rooms[ACCESS]();
    const post = async (release: string) =>
      (await room(named(release), "b")).post(HI).catch(({ code }: { code: string }) => code);
    for (const release of ["1", "2", "3"]) {
      const server = await serve(named(release));
      if (release === "2") await (await room(named("2"))).remind(GRACE_MS + 30_000);
      await server.started.drain();
      server.kill();
    }
    const entries = Array.from({ length: more }, (_, at) => `${SERVES}@other-${at}`);
    const others = new Publisher(access, entries, () => 0, quiet.onError);
    await others.publish();
    others.stop();
    await sim.sleep(GRACE_MS + 1000);
    const last = await serve(named("4"));
    await sim.sleep(40_000);
    const left = (await published(access)).filter(({ entry }) => entry.startsWith(SERVES));
    expect(left.map(({ entry }) => entry).sort()).toEqual(["serves=@1", "serves=@4"]);
    expect(await sim.db.rooms.get("a").call.all()).toEqual(["reminder by 4"]);
    expect([await post("2"), await post("5")]).toEqual([oldCall, "incompatible"]);
    await serve(named("2"));
    await last.started.drain();
    expect(await post("4")).toBe(rolledBack);
  }),
);

test("after a rollback, a timer and a message to a replicated object wait for the next release", () =>
  play(async ({ sim, serve, room }) => {
    await serve(named("1"));
    const second = await serve(named("2"));
    const spy = vi.spyOn(ReplicatedAccess.prototype, "deliver").mockReturnValue(new Promise(() => undefined));
    onTestFinished(() => spy.mockRestore());
    await (await room(named("2"))).plan("boards");
    second.kill();
    spy.mockRestore();
    const board = await sim.db.boards.open("b", { onDiverged: () => undefined });
    const lines = async () => [...(await sim.db.rooms.get("a").call.all()), ...board.state.lines];
    await sim.sleep(10_000);
    expect(await lines()).toEqual([]);
    await serve(named("3"));
    await sim.sleep(20_000);
    expect(await lines()).toEqual(["timer by 3", "message by 3"]);
  }));

test("a message reaches a keyspace whose servers have skipped its release", () => {
  const build = (release: string) => ({ rooms: named(release).rooms, mail: named(release).rooms });
  return simulate({ keyspaces: build("1"), nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const serve = (keyspace: "rooms" | "mail", release: string) =>
      sim.spawn(keyspace + release, (db) => db[keyspace].serve(quiet), { keyspaces: build(release) }).ready();
    const lines = () => sim.sleep(10_000).then(() => sim.db.mail.get("b").call.all());
    await serve("mail", "1");
    await (await serve("rooms", "1")).drain();
    const second = await serve("rooms", "2");
    await sim.db.rooms.get("a").call.plan("mail");
    await serve("rooms", "3");
    await second.drain();
    expect(await lines()).toEqual([]);
    await serve("mail", "3");
    expect(await lines()).toEqual(["message by 3"]);
  });
});

test.each([
  ["1", "2", ["hi by 2"], []],
  ["2", "1", [], [{ code: "incompatible" }]],
])("a kept call of release %s that release %s restores leaves %j", (from, to, lines, failures) =>
  play(async ({ sim, spawn }) => {
    const objects = { rooms: { expose: ["post"], allow: () => true } } as const;
    const start = async (release: string) => {
      await sim.sleep(1000);
      return spawn(named(release), async (db) => {
        await db.rooms.serve(quiet);
        return gateway(db, { authenticate: () => ({ id: "ada" }), objects, release, ...quiet });
      });
    };
    const servers = [await start("1"), await start("2")];
    await sim.sleep(1000);
    servers[Number(from) - 1]!.kill();
    const errors: unknown[] = [];
    const options = {
      visitor: () => "ada",
      persist: keepCalls(),
      onError: (error: unknown) => errors.push(error),
    };
    const ada = sim.visit("ada", servers, { ...options, release: from });
    void ada.page.rooms.get("a").call.post(HI);
    await sim.sleep(1000);
    ada.reload({ release: to });
    await sim.sleep(10_000);
    expect([await sim.db.rooms.get("a").call.all(), errors]).toMatchObject([lines, failures]);
  }),
);

test("without names, calls, timers and messages move their objects to the later build", () =>
  play(async ({ sim, serve, room }) => {
    await serve(plain("1"));
    const [a, b] = [await room(plain("1")), await room(plain("1"), "b")];
    await Promise.all([a.all(), b.all()]);
    await serve(rebuilt("2"));
    await (await room(rebuilt("2"))).plan("rooms");
    await sim.sleep(6000);
    expect([await a.all(), await b.all()]).toEqual([["timer by 2"], ["message by 2"]]);
  }));

class Worker extends classOf("") {
  begin(method: string): void {
    servedContext().start(method, method);
  }
  async *_kept(line: string): AsyncGenerator<void> {
    await new Promise((resolve) => setTimeout(resolve, 3000));
    yield;
    this.lines.push(line);
  }
}
class OldWorker extends Worker {
  async *_removed(line: string): AsyncGenerator<void> {
    yield* this._kept(line);
  }
}
class NextWorker extends Worker {
  /** Only a call that the old build cannot run takes an object from its running work. */
  beginNext(method: string): void {
    this.begin(method);
  }
  async *_added(line: string): AsyncGenerator<void> {
    yield* this._kept(line);
  }
}

test.each([
  ["_kept", {}, {}],
  ["_added", {}, {}],
  ["_kept", { release: "1" }, { release: "2" }],
])("work that the next release lacks ends, and so does that release's work %s, with %j", (method, one, two) =>
  play(async ({ sim, serve }) => {
    const begin = async (Class: typeof Worker, options: Options, work: string): Promise<void> => {
      await serve(declare(Class, options));
      const db = await sim.connect({
        keyspaces: {
          rooms: served(Class as typeof NextWorker, { shards: 1, readOnly: ["shape"], ...options }),
        },
      });
      await db.rooms.get("a").call[Class === OldWorker ? "begin" : "beginNext"](work);
    };
    await begin(OldWorker, one, "_removed");
    await begin(NextWorker, two, method);
    await sim.sleep(20_000);
    const db = await sim.connect({ keyspaces: declare(OldWorker, one) });
    expect((await db.rooms.get("a").call.all()).toSorted()).toEqual([method, "_removed"]);
  }),
);

test("another compiler's build is answered, before it has had a server and after that has gone", () =>
  play(async ({ sim, serve, room, watch }) => {
    await serve(plain("1"));
    const [other, ref] = [await room(rebuilt("1")), await watch(rebuilt("1"), { release: "1" })];
    await other.post(HI);
    const { started } = await serve(rebuilt("1"));
    await sim.sleep(1000);
    await other.plan("rooms");
    await started.drain();
    await sim.sleep(6000);
    expect([await other.all(), ref.status, ref.view]).toEqual([["hi by 1", "timer by 1"], "live", "1"]);
  }));

test("a call that only a wider schema accepts is incompatible until a server has that schema", () =>
  play(async ({ serve, room }) => {
    const taking = (...texts: string[]) =>
      plain(texts.join(), { schemas: { post: z.tuple([z.object({ text: z.enum(texts) })]) } });
    await serve(taking("ho"));
    const next = await room(taking("ho", "hi"));
    await next.post({ text: "ho" });
    await expect(next.post({ text: "hi" })).rejects.toMatchObject(INCOMPATIBLE);
    await serve(taking("ho", "hi"));
    expect(await next.post({ text: "hi" })).toBe("ho,hi");
  }));

test("a schema with a random default and a circle has one digest", () => {
  const digest = (most: number): string => {
    const tree = z.object({
      id: z
        .string()
        .max(most)
        .default(() => crypto.randomUUID()),
      get children() {
        return z.array(tree);
      },
    });
    return idOfCode(classOf("1"), { post: z.tuple([tree]) });
  };
  expect(digest(40)).toBe(digest(40));
  expect(digest(40)).not.toBe(digest(41));
});

test.each([
  ["the class's release", named("1"), named("2"), {}, {}],
  ["the release and the version", named("1"), plain("2", { release: "2", version: 2 }), {}, {}],
  ["the gateway's release", plain("1"), rebuilt("2"), { release: "1" }, { release: "2" }],
])("a page gets no named view from a server that differs in %s", (_what, old, next, oldPages, nextPages) =>
  play(async ({ sim, serve, watch }) => {
    await serve(old);
    const before = await watch(old, oldPages);
    await serve(next);
    const after = await watch(next, nextPages);
    await sim.sleep(5000);
    expect([before.view, before.error?.code, after.view]).toEqual(["1", "outdated", "2"]);
  }),
);

test("a page's named view waits for a server of its release, and returns after a rollback", () =>
  play(async ({ sim, serve, watch }) => {
    await serve(named("1"));
    const [before, after] = [await watch(named("1")), await watch(named("2"))];
    expect([before.view, after.view]).toEqual(["1", undefined]);
    const { started } = await serve(named("2"));
    await sim.until("the object has moved", () => after.view === "2" && before.status !== "live");
    await started.drain();
    await sim.until("it is back", () => before.status === "live" && after.status !== "live");
    expect([before.view, after.view]).toEqual(["1", "2"]);
  }));

test("a copy does not take over the call of another release", async () => {
  const endings = new Set<string>();
  for (let lifetime = 0; lifetime <= 12; lifetime += 2)
    await play(async ({ sim, spawn }) => {
      const old = await sim.db.boards.open("a", { onDiverged: () => undefined });
      const writer = await spawn(named("2"), (db) => db.boards.open("a"));
      await writer.started.call.post({ text: "first" });
      void writer.started.call.post(HI);
      await sim.sleep(lifetime);
      writer.kill();
      await sim.sleep(100);
      await old.call.post({ text: "last" });
      expect(old.state.lines).not.toContain("hi by 1");
      endings.add(`${old.calls} calls, ${old.state.lines.length} lines`);
    });
  // In some run, the call was logged without its effects.
  expect(endings).toContain("3 calls, 2 lines");
});
