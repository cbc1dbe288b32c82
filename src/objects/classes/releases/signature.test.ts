/** Two releases of a class side by side. The later one can post a line for one reader only. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { context, replicated, served, servedContext } from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { SimulatedCluster } from "../../../sim/simulated-cluster.ts";
import { anyArguments } from "../../../sim/workloads/objects/any-arguments.ts";
import { ReplicatedAccess } from "../../replicated/access.ts";
import { GRACE_MS } from "../../../api/objects/published.ts";

const line = (text: string, onlyFor = "all"): string => `${text} for ${onlyFor}`;

class Common {
  lines: string[] = [];

  view(): string[] {
    return this.lines;
  }
  keep(text: string, options: object): void {
    this.lines.push(line(text, Reflect.get(options, "onlyFor") as string | undefined));
  }
}

class Before extends Common {
  post(text: string): void {
    this.lines.push(line(text));
  }
  postWith(text: string, { pinned = false }: { pinned?: boolean }): void {
    this.lines.push(line(pinned ? text.toUpperCase() : text));
  }
  postMany(text: string): void {
    this.lines.push(line(text));
  }
  stamp(text: string): number {
    this.lines.push(line(text));
    return context().now;
  }
}

class After extends Common {
  post(text: string, onlyFor = "all"): void {
    this.lines.push(line(text, onlyFor));
  }
  postWith(text: string, options: { pinned?: boolean; onlyFor?: string }): void {
    this.lines.push(line(options.pinned === true ? text.toUpperCase() : text, options.onlyFor));
  }
  postMany(text: string, ...readers: string[]): void {
    this.lines.push(line(text, readers[0]));
  }
  stamp(text: string, onlyFor?: string): number {
    this.lines.push(line(text, onlyFor));
    return context().now;
  }
  whisper(text: string): void {
    this.lines.push(line(text, "bob"));
  }
}

class ServedBefore extends Before {
  preview(text: string): string {
    return line(text);
  }
  async *tell(text: string): AsyncGenerator<string> {
    yield line(text);
  }
}

class ServedAfter extends After {
  preview(text: string, onlyFor?: string): string {
    return line(text, onlyFor);
  }
  async *tell(text: string, onlyFor?: string): AsyncGenerator<string> {
    yield line(text, onlyFor);
  }
  plan(method: string, ...args: unknown[]): void {
    servedContext().timers.set(method, { after: 5000, args });
  }
}

class Sender {
  forward(text: string, onlyFor: string, keyspace: "rooms" | "boards" = "rooms"): void {
    const { send, db } = servedContext();
    send((db as Sim["db"])[keyspace as "rooms"], "a").post(text, onlyFor);
  }
}

const options = { shards: 1, readOnly: ["preview"] } as const;
const oldSchemas = anyArguments("post", "postWith");
const newSchemas = { ...oldSchemas, ...anyArguments("whisper", "postMany") };
const OLD = {
  rooms: served(ServedBefore, {
    ...options,
    schemas: { ...oldSchemas, keep: z.tuple([z.string(), z.object({ pinned: z.boolean().optional() })]) },
  }),
  boards: replicated(Before, { shards: 1, schemas: oldSchemas }),
};
const NEW = {
  rooms: served(ServedAfter, {
    ...options,
    schemas: { ...newSchemas, keep: z.tuple([z.string(), z.object({ onlyFor: z.string().optional() })]) },
  }),
  boards: replicated(After, { shards: 1, schemas: newSchemas }),
  senders: served(Sender, { shards: 1 }),
};
type Sim = Simulation<typeof NEW>;
type Calls = ReturnType<Sim["db"]["rooms"]["get"]>["call"];

const PRIVATE = "hi for bob";

function sceneOf(sim: Sim) {
  const errors: string[] = [];
  const onError = (error: unknown): void => void errors.push((error as { code: string }).code);
  let started = 0;
  const spawn = async <T>(release: typeof OLD | typeof NEW, main: (db: Sim["db"]) => T | Promise<T>) => {
    const process = sim.spawn(`process ${++started}`, main, { keyspaces: release as typeof NEW });
    return Object.assign(process, { started: await process.ready() });
  };
  const startGateway = (release: typeof OLD | typeof NEW) => {
    const expose = [
      "post",
      "postWith",
      ...(release === NEW ? (["whisper", "postMany"] as const) : []),
    ] as const;
    const exposure = { expose, view: "view", allow: () => true } as const;
    return spawn(release, (db) =>
      gateway(db, {
        authenticate: () => ({ id: "ada" }),
        onError,
        objects: { rooms: exposure, boards: exposure },
      }),
    );
  };
  const serve = async (release: typeof OLD | typeof NEW) =>
    (await spawn(release, (db) => db.rooms.serve({ onError }))).started;
  return { sim, errors, spawn, serve, startGateway, room: sim.db.rooms.get("a").call };
}

const play = (story: (scene: ReturnType<typeof sceneOf>) => Promise<void>): Promise<void> =>
  simulate({ keyspaces: NEW, nodes: 1, seed: 1, faults: [], timeLimit: 2 * GRACE_MS }, (sim) =>
    story(sceneOf(sim)),
  );

const last = async (room: Calls): Promise<unknown> => (await room.view()).at(-1);

/** Each resolves to the line that it has made. */
const CALLS: Readonly<Record<string, (room: Calls) => Promise<unknown>>> = {
  "a default parameter": (room) => room.post("hi", "bob").then(() => last(room)),
  "a rest parameter": (room) => room.postMany("hi", "bob").then(() => last(room)),
  "a field that the method reads": (room) => room.postWith("hi", { onlyFor: "bob" }).then(() => last(room)),
  "a field of the schema": (room) => room.keep("hi", { onlyFor: "bob" }).then(() => last(room)),
  "a parameter of a read": (room) => room.preview("hi", "bob"),
  "a parameter of a stream": async (room) => (await room.tell("hi", "bob").next()).value as unknown,
};

describe("a served call", () => {
  test("fails while no server takes its new input, and then moves its object to one that does", () =>
    play(async ({ sim, serve }) => {
      await serve(OLD);
      const classless = await sim.connect({ keyspaces: { rooms: served<ServedAfter>({ shards: 1 }) } });
      for (const [name, call] of Object.entries(CALLS)) {
        await sim.db.rooms.get(`${name} without a class`).call.post("first");
        await sim.db.rooms.get(name).call.post("first");
        await expect(call(sim.db.rooms.get(name).call)).rejects.toMatchObject({
          code: "incompatible",
          definite: true,
        });
      }
      await serve(NEW);
      for (const [name, call] of Object.entries(CALLS)) {
        expect(await call(sim.db.rooms.get(name).call)).toBe(PRIVATE);
        expect(await call(classless.rooms.get(`${name} without a class`).call)).toBe(PRIVATE);
      }
    }));

  test("succeeds with extra inputs that no release reads, and from an old caller on the new class", () =>
    play(async ({ sim, serve, room }) => {
      await serve(NEW);
      const old = (await sim.connect({ keyspaces: OLD })).rooms.get("a").call;
      await Reflect.apply(room.post, null, ["extra", "bob", 0, []]);
      await room.postWith("whole", { onlyFor: "bob", color: "red" } as object);
      await old.postWith("old", { pinned: true });
      expect(await room.view()).toEqual(["extra for bob", "whole for bob", "OLD for all"]);
    }));

  test("with a new input fails after a rollback, even from a caller without the class, while timers and messages wait", () =>
    play(async ({ sim, serve, spawn, room, errors }) => {
      const newer = await serve(NEW);
      await room.plan("post", "timer", "bob");
      await room.plan("keep", "options", { onlyFor: "bob" });
      await serve(OLD);
      await newer.drain();
      const classless = await sim.connect({ keyspaces: { rooms: served<ServedAfter>({ shards: 1 }) } });
      await expect(classless.rooms.get("a").call.post("hi", "bob")).rejects.toMatchObject({
        code: "incompatible",
      });
      await spawn(NEW, (db) => db.senders.serve({ onError: () => errors.push("message") }));
      await sim.db.senders.get("a").call.forward("message", "bob");
      await sim.sleep(7000);
      expect([await room.view(), new Set(errors)]).toEqual([[], new Set(["incompatible", "message"])]);
      await serve(NEW);
      await sim.sleep(10_000);
      expect((await room.view()).toSorted()).toEqual(["message for bob", "options for bob", "timer for bob"]);
    }));

  test("never runs without an input that its caller's class takes, whichever signatures were published", () =>
    play(async ({ sim, serve, spawn, room, errors }) => {
      const newer = await serve(NEW);
      await room.plan("keep", "timer", { onlyFor: "bob" });
      // The older class is published later, so it looks like a release that has removed the inputs.
      await newer.drain();
      await sim.sleep(GRACE_MS);
      await serve(OLD);
      const classless = await sim.connect({ keyspaces: { rooms: served<ServedAfter>({ shards: 1 }) } });
      await spawn(NEW, (db) => db.senders.serve({ onError: () => undefined }));
      await sim.db.senders.get("a").call.forward("message", "bob");
      for (const call of Object.values(CALLS))
        await expect(call(room)).rejects.toMatchObject({ code: "incompatible" });
      await expect(classless.rooms.get("a").call.post("hi", "bob")).rejects.toMatchObject({
        code: "incompatible",
      });
      await sim.sleep(3000);
      expect([await room.view(), new Set(errors)]).toEqual([[], new Set(["incompatible"])]);
    }));

  test("runs without an input that a higher version of the class has removed", () =>
    play(async ({ sim, serve, room, errors }) => {
      const earlier = await serve(NEW);
      await sim.sleep(61_000);
      await room.plan("post", "timer", "bob");
      await serve({
        ...OLD,
        rooms: served(ServedBefore, { ...options, version: 2, migrations: { 2: null } }),
      });
      await earlier.drain();
      await room.post("call", "bob");
      await sim.sleep(6000);
      expect([await room.view(), errors]).toEqual([["call for all", "timer for all"], []]);
    }));

  test("made as a callback, without the class, is refused for ten minutes after a rollback", () =>
    play(async ({ sim, serve }) => {
      await serve(OLD);
      const newer = await serve(NEW);
      await sim.sleep(70_000);
      await newer.drain();
      await sim.sleep(GRACE_MS - 30_000);
      const classless = await sim.connect({ keyspaces: { rooms: served<ServedAfter>({ shards: 1 }) } });
      const { post, view } = classless.rooms.get("a").call;
      await expect(post("hi", "bob")).rejects.toMatchObject({ code: "incompatible" });
      await sim.sleep(30_000);
      await post("hi", "bob");
      expect(await view()).toEqual(["hi for all"]);
    }));
});

describe.each(["rooms", "boards"] as const)("a page's call of %s at an old gateway", (keyspace) => {
  test("is passed on to a new gateway, and keeps its order", () =>
    play(async ({ sim, serve, startGateway }) => {
      await serve(NEW);
      const old = await startGateway(OLD);
      await sim.sleep(100);
      const fresh = await startGateway(NEW);
      await sim.sleep(100);
      for (const first of ["whisper", "post", "postWith"] as const) {
        fresh.pause();
        const object = sim.visit(first, [old, fresh]).page[keyspace].get(first);
        const args = { whisper: ["hi"], post: ["hi", "bob"], postWith: ["hi", { onlyFor: "bob" }] }[first];
        const calls = Promise.all([Reflect.apply(object.call[first], null, args), object.call.post("next")]);
        await sim.sleep(1000);
        fresh.restore();
        await calls;
        expect(await object.read()).toEqual([PRIVATE, "next for all"]);
      }
    }));

  test("waits for a new gateway if only that one exposes the method", () =>
    play(async ({ sim, serve, startGateway }) => {
      await serve(NEW);
      const old = await startGateway(OLD);
      await sim.sleep(100);
      const fresh = await startGateway(NEW);
      await sim.sleep(100);
      fresh.pause();
      const object = sim.visit("page", [old, fresh]).page[keyspace].get("a");
      await object.call.post("first");
      const call = object.call.postMany("hi", "bob");
      await sim.sleep(1000);
      fresh.restore();
      await call;
      expect(await object.read()).toEqual(["first for all", PRIVATE]);
    }));

  test("runs with spare arguments that no release has ever taken", () =>
    play(async ({ sim, serve, startGateway }) => {
      await serve(OLD);
      const object = sim.visit("page", await startGateway(OLD)).page[keyspace].get("a");
      await Promise.all(["one", "two"].map(object.call.post as (text: string) => Promise<void>));
      await object.call.post("three", "spare");
      expect(await object.read()).toEqual(["one for all", "two for all", "three for all"]);
    }));

  test("fails as incompatible if no new gateway starts, and as forbidden if no release has the method", () =>
    play(async ({ sim, serve, startGateway }) => {
      await serve(OLD);
      const { call } = sim.visit("page", await startGateway(OLD)).page[keyspace].get("a");
      await expect(call.whisper("hi")).rejects.toMatchObject({ code: "forbidden" });
      const fresh = await startGateway(NEW);
      await sim.sleep(100);
      fresh.kill();
      await expect(call.whisper("hi")).rejects.toMatchObject({ code: "incompatible" });
      await expect(call.post("hi", "bob")).rejects.toMatchObject({ code: "incompatible" });
      await call.post("hi");
    }));
});

test("in a keyspace that is created anew, an old gateway still refuses the argument of a new one that has gone", () => {
  const start = vi.spyOn(SimulatedCluster.prototype, "start");
  onTestFinished(() => start.mockRestore());
  return play(async ({ sim, startGateway }) => {
    const { node } = (start.mock.contexts.at(-1) as SimulatedCluster).host("n1");
    const [old, fresh] = [await startGateway(OLD), await startGateway(NEW)];
    const { call } = sim.visit("page", old).page.boards.get("a");
    await sim.sleep(100);
    await expect(call.post("hi", "bob")).rejects.toMatchObject({ code: "incompatible" });
    fresh.kill();
    await new Promise((done) => node!.admin({ type: "keyspace-drop", name: "boards" }, done));
    await new Promise((done) =>
      node!.admin({ type: "keyspace-create", spec: { name: "boards", shards: 1 } }, done),
    );
    // A request brings the gateway the new topology.
    await Promise.allSettled([sim.visit("page 0", old).page.boards.get("b").call.post("first")]);
    await sim.sleep(1000);
    await expect(call.post("hi", "bob")).rejects.toMatchObject({ code: "incompatible" });
  });
});

test.each(["rooms", "boards"] as const)(
  "a message to %s keeps its new argument after its sender's rollback",
  (keyspace) =>
    play(async ({ sim, spawn, serve }) => {
      const serveSenders = (release: typeof OLD | typeof NEW) =>
        spawn({ ...release, senders: NEW.senders }, (db) => db.senders.serve({ onError: () => undefined }));
      const newer = await serveSenders(NEW);
      // The process ends before the delivery. `rooms` has no server yet.
      const spy = vi
        .spyOn(ReplicatedAccess.prototype, "deliver")
        .mockReturnValue(new Promise(() => undefined));
      onTestFinished(() => spy.mockRestore());
      await sim.db.senders.get("a").call.forward("hi", "bob", keyspace);
      newer.kill();
      spy.mockRestore();
      await serve(OLD);
      const older = await serveSenders(OLD);
      await sim.sleep(10_000);
      const board = await sim.db.boards.open("a");
      const lines = () => (keyspace === "rooms" ? sim.db.rooms.get("a") : board).call.view();
      expect([older.started.objects(), await lines()]).toEqual([["a"], []]);
      await Promise.all([serve(NEW), serveSenders(NEW)]);
      await older.started.drain();
      await sim.until("it arrives", async () => (await lines()).includes(PRIVATE));
    }),
);

test("a method that an earlier gateway exposes is forbidden at one that does not", () =>
  play(async ({ sim, startGateway }) => {
    await startGateway(NEW);
    await sim.sleep(100);
    const { call } = sim.visit("page", await startGateway(OLD)).page.boards.get("a");
    await expect(call.postMany("hi")).rejects.toMatchObject({ code: "forbidden" });
  }));

test("an old copy neither shows nor takes over a call whose argument it would ignore", async () => {
  const endings = new Set<string>();
  for (let lifetime = 0; lifetime <= 12; lifetime++)
    await play(async ({ sim, spawn }) => {
      const old = (await spawn(OLD, (db) => db.boards.open("a", { onDiverged: () => undefined }))).started;
      sim.always("the line is private", () => !old.state.lines.includes("hi for all"));
      const writer = await spawn(NEW, (db) => db.boards.open("a"));
      await writer.started.call.stamp("first");
      void writer.started.call.stamp("hi", "bob");
      await sim.sleep(lifetime);
      writer.kill();
      await sim.sleep(100);
      await old.call.post("last");
      endings.add(`${old.calls} calls, ${old.state.lines.length} lines`);
    });
  // In some run, the call was logged without its effects.
  expect(endings).toContain("3 calls, 2 lines");
});

describe("a gateway with a newer class", () => {
  const watch = async <T extends Common>(
    { sim }: ReturnType<typeof sceneOf>,
    rooms: ReturnType<typeof served<T>>,
    view: (state: T) => unknown,
  ) => {
    const objects = { rooms: { view, allow: () => true } };
    const app = sim.spawn(
      "gateway",
      (db) => gateway(db, { authenticate: () => ({ id: "ada" }), objects } as never),
      { keyspaces: { rooms } },
    );
    await app.ready();
    const object = (
      sim.visit("page", app).page as never as {
        rooms: { get(name: string): { view: unknown; subscribe(listener: () => void): void } };
      }
    ).rooms.get("a");
    object.subscribe(() => undefined);
    return (expected: string) => sim.until(`the view is ${expected}`, () => object.view === expected);
  };

  test.each([1, 2])("of version %i adds its new fields without building the state again", (version) =>
    play(async (scene) => {
      let constructed = 0;
      class Titled extends ServedBefore {
        title = (constructed++, "untitled");
      }
      await scene.serve(OLD);
      const shows = await watch(
        scene,
        served(Titled, { shards: 1, version, migrations: version > 1 ? { 2: null } : {} }),
        ({ title, lines }) => `${title} ${lines.length}`,
      );
      await shows("untitled 0");
      constructed = 0;
      for (let count = 1; count <= 3; count++)
        await scene.room.post("hi").then(() => shows(`untitled ${count}`));
      expect(constructed).toBe(0);
    }),
  );

  test("has a server of its version migrate the object, once", () =>
    play(async (scene) => {
      const migrate = vi.fn(({ lines }: Common) => ({ lines: ["migrated", ...lines] }));
      const rooms = served(ServedAfter, { shards: 1, version: 2, migrations: { 2: migrate } });
      await scene.serve(OLD);
      const shows = await watch(scene, rooms, ({ lines }) => String(lines.length));
      await scene.room.post("hi").then(() => shows("2"));
      await scene.serve({ ...NEW, rooms });
      await scene.sim.sleep(6000);
      migrate.mockClear();
      for (let count = 3; count <= 5; count++) await scene.room.post("hi").then(() => shows(String(count)));
      expect(migrate).not.toHaveBeenCalled();
    }));
});
