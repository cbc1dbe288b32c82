/** Each place that runs users' code, with each way in which that code can misbehave. */
import { AsyncLocalStorage } from "node:async_hooks";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { context, register, replicated, served, servedContext } from "../entries/client.ts";
import { gateway } from "../entries/gateway.ts";
import { simulate, type Simulation } from "../entries/testing.ts";
import { anyArguments } from "../sim/workloads/objects/any-arguments.ts";
import type { StandardSchema } from "./schema/standard-schema.ts";

function raise(thrown: unknown): never {
  throw thrown;
}
const trap = (): never => raise(new Error("boom"));
const unreadableError = (): Error =>
  Object.defineProperties(new TypeError(), { stack: { get: trap }, message: { get: trap } });
function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}
const rejectAfter = (delay: number, key: string): Promise<never> =>
  new Promise((_, reject) => setTimeout(() => reject(new Error(key)), delay));

const MISBEHAVIORS: Readonly<Record<string, (key: string) => unknown>> = {
  throws: (key) => raise(new Error(key)),
  "throws undefined": () => raise(undefined),
  "throws an object without a prototype": () => raise(Object.create(null)),
  "throws an error whose getters throw": () => raise(unreadableError()),
  "throws a revoked proxy": () => raise(revoked()),
  rejects: (key) => rejectAfter(1, key),
  "rejects with a revoked proxy": () => Promise.reject(revoked()),
  "rejects after every timeout": (key) => rejectAfter(36_000, key),
  "never settles": () => new Promise(() => undefined),
  // oxlint-disable-next-line unicorn/no-thenable
  "returns a thenable that throws": () => ({ then: trap }),
  "returns a symbol": () => Symbol("nonsense"),
};

/** The code succeeds, but leaves a promise behind that rejects. */
const FLOATS = "floats";

/** The keys for which code has misbehaved. A key is a name or a value of the form `place/misbehavior/case`. */
const reached = new Set<string>();

const requests = new AsyncLocalStorage<string>();
/** The places that have run in the context of a request. */
const inRequests = new Set<string>();

/** Misbehaves if the key names this place. */
function at<T>(place: string, key: unknown, otherwise: T): T {
  const [where, how = ""] = String(key).split("/");
  if (requests.getStore() !== undefined) inRequests.add(place);
  if (where !== place) return otherwise;
  reached.add(String(key));
  if (how === FLOATS) return (void rejectAfter(100, "floating"), otherwise);
  return MISBEHAVIORS[how]!(String(key)) as T;
}

const schemaAt = <T>(place: string): StandardSchema<T> => ({
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) => at(place, [value].flat()[0], { value: value as T }),
  },
});

/** With two checks, since zod drops the promise of the second even when it parses asynchronously. */
const lookUp = async (text: string): Promise<boolean> => (await at("zod", text, true)) === true;
const zodText = z.string().refine(lookUp).refine(lookUp);

class Card {
  text = "";

  toJSON(): unknown {
    return at("toJSON of a result", this.text, this.text);
  }
}

class Note {
  text = at("constructor", context().name, "");

  write(text: string): unknown {
    this.text = text;
    return at("method", text, text);
  }
  wrap(text: string): unknown {
    return {
      get inner() {
        return at("getter of a result", text, text);
      },
    };
  }
  list(text: string): unknown {
    return [at("part of a result", text, 1), at("part of a result", text, 2)];
  }
  check(_text: string): void {}
  fail(text: string): never {
    throw new Error(text);
  }
  join(): unknown {
    return at("join", context().name, undefined);
  }
  leave(): unknown {
    return at("leave", context().name, undefined);
  }
  view(): unknown {
    const { name } = context();
    if (name.startsWith("part")) return [at("part of a view", name, 1), at("part of a view", name, 2)];
    return at("view", name, {
      get inner() {
        return at("getter of a view", name, 1);
      },
    });
  }
}

class ServedNote extends Note {
  lookUp(_text: string): void {}
  card(text: string): Card {
    return Object.assign(new Card(), { text });
  }
  peek(text: string): unknown {
    return at("read-only method", text, text);
  }
  async *tell(text: string): AsyncGenerator<unknown> {
    yield at("generator", text, text);
  }
  async *listen(text: string): AsyncGenerator<number> {
    servedContext().signal.addEventListener("abort", () => at("abort listener", text, undefined));
    for (;;) yield 1;
  }
  plan(method: string, text: string): void {
    servedContext().timers.set(method, { after: 1, args: [text] });
  }
  ring(text: string): unknown {
    return at("timer", text, undefined);
  }
  store(text: string): void {
    const { writes, db } = servedContext();
    writes(db as Sim["db"]).values.set(text, text);
  }
}

const schemas = { ...anyArguments("write", "fail"), check: schemaAt<[string]>("schema") };
const keyspaces = {
  served: served(ServedNote, {
    shards: 1,
    readOnly: ["peek"],
    classes: { Card },
    schemas: { ...schemas, ...anyArguments("card"), lookUp: z.tuple([zodText]) },
  }),
  replicated: replicated(Note, { shards: 1, schemas, guard: false }),
  values: register({ shards: 1, schema: schemaAt<string>("schema of a keyspace") }),
  zodValues: register({ shards: 1, schema: zodText }),
};
type Sim = Simulation<typeof keyspaces>;

const messageOf = (error: unknown): string => String((error as Error | undefined)?.message);

async function sceneOf(sim: Sim) {
  const reported: string[] = [];
  const server = sim.spawn("server", (db) =>
    db.served.serve({
      streamTimeout: 30_000,
      onError: (error) => {
        reported.push(messageOf(error));
        return at("onError of a server", messageOf((error as Error).cause), undefined);
      },
      trace: ({ object }) => at("trace", object, undefined),
    }),
  );
  await server.ready();
  const presence = {
    join: "join",
    leave: "leave",
    show: ({ id }: { id: string }) => at("show", id, id),
    state: schemaAt<string>("schema of presence"),
  } as const;
  const notes = {
    expose: ["write", "check", "fail"],
    view: "view",
    allow: (_: unknown, name: string) => at("allow", name, true),
    presence,
  } as const;
  const app = sim.spawn("gateway", (db) =>
    gateway(db, {
      authenticate: ({ token }) => at("authenticate", token, { id: token }),
      onError: ({ message, cause }) => {
        reported.push(message);
        return at("onError of a gateway", messageOf(cause), undefined);
      },
      objects: { served: { ...notes, expose: [...notes.expose, "lookUp", "card"] }, replicated: notes },
    }),
  );
  await app.ready();
  let pages = 0;
  const pageOf = (token: string, onError: (error: unknown) => void = () => undefined) =>
    sim.visit(`page ${++pages}`, app, { token, timeout: 12_000, onError }).page;
  return {
    sim,
    db: sim.db,
    reported,
    pageOf,
    callOf: (key: string) => sim.db.served.get(key, { timeout: 35_000 }).call,
    objectOf: (key: string) => pageOf(key).served.get(key),
  };
}
type Scene = Awaited<ReturnType<typeof sceneOf>>;

/** A place, and an operation that reaches it. */
type Case = readonly [place: string, operation: (scene: Scene, key: string) => Promise<unknown>];

async function migrate({ sim }: Scene, key: string): Promise<unknown> {
  const options = {
    shards: 1,
    guard: false,
    version: 2,
    migrations: { 2: (old: Note) => at("migrate", key, old) },
  };
  await (await sim.db.replicated.open(key, { onError: () => undefined })).call.write("old");
  const db = await sim.connect({ keyspaces: { replicated: replicated(Note, options) } });
  return db.replicated.open(key);
}

function announce({ pageOf }: Scene, key: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const object = pageOf(key, reject).served.get(key);
    object.subscribe(({ present }) => present.some(({ state }) => state === key) && resolve(key));
    object.announce(key);
  });
}

const FAILING: readonly Case[] = [
  ["method", ({ callOf }, key) => callOf(key).write(key)],
  ["method", async ({ db }, key) => (await db.replicated.open(key)).call.write(key)],
  ["read-only method", ({ callOf }, key) => callOf(key).peek(key)],
  ["getter of a result", ({ callOf }, key) => callOf(key).wrap(key)],
  ["part of a result", ({ callOf }, key) => callOf(key).list(key)],
  ["toJSON of a result", ({ objectOf }, key) => objectOf(key).call.card(key)],
  ["generator", ({ callOf }, key) => callOf(key).tell(key).next()],
  ["constructor", ({ callOf }, key) => callOf(key).write("text")],
  ["migrate", migrate],
  ["schema", ({ callOf }, key) => callOf(key).check(key)],
  ["schema", async ({ db }, key) => (await db.replicated.open(key)).call.check(key)],
  ["schema", ({ objectOf }, key) => objectOf(key).call.check(key)],
  ["zod", ({ objectOf }, key) => objectOf(key).call.lookUp(key)],
  ["zod", ({ db }, key) => db.zodValues.set(key, key)],
  ["schema of a keyspace", ({ db }, key) => db.values.set(key, key)],
  ["schema of a keyspace", ({ callOf }, key) => callOf(key).store(key)],
  ["schema of presence", announce],
  ["authenticate", ({ objectOf }, key) => objectOf(key).call.write("text")],
  ["allow", ({ objectOf }, key) => objectOf(key).call.write("text")],
  ["view", ({ objectOf }, key) => objectOf(key).read()],
  ["getter of a view", ({ objectOf }, key) => objectOf(key).read()],
  ["part of a view", ({ objectOf }, key) => objectOf(key).read()],
  ["show", ({ objectOf }, key) => objectOf(key).read()],
  ["join", ({ pageOf }, key) => pageOf(key).replicated.get(key).read()],
];

async function stopListening({ callOf }: Scene, key: string): Promise<void> {
  for await (const _ of callOf(key).listen(key)) break;
}

async function subscribeToCopy({ db }: Scene, key: string): Promise<unknown> {
  const copy = await db.replicated.open(key, { onError: () => at("onError of a copy", key, undefined) });
  copy.subscribe(() => at("subscriber of a copy", key, undefined));
  copy.subscribe(trap);
  return copy.call.write(key);
}

async function subscribeToPage({ pageOf }: Scene, key: string): Promise<unknown> {
  const object = pageOf(key, () => at("onError of a page", key, undefined)).served.get(key);
  object.subscribe(() => at("subscriber of a page", key, undefined));
  object.subscribe(trap);
  await object.read();
  return object.optimistic((view) => at("prediction", key, view)).write(key);
}

async function serve({ sim }: Scene, key: string): Promise<unknown> {
  const db = await sim.connect({ keyspaces: { other: served(Note, { shards: 1 }) } });
  const onStatus = (): void => at("onStatus", key, undefined);
  return (await db.other.serve({ onStatus, onError: () => undefined })).drain();
}

/** A gateway passes on ten errors a second. */
async function failAtGateway({ sim, objectOf }: Scene, key: string): Promise<void> {
  do {
    await expect(objectOf(key).call.fail(key)).rejects.toMatchObject({ code: "internal" });
    await sim.sleep(1000);
  } while (key.includes("/") && !reached.has(key));
}

const LISTENING: readonly Case[] = [
  ["timer", ({ callOf }, key) => callOf(key).plan("ring", key)],
  ["leave", ({ pageOf }, key) => pageOf(key).replicated.get(key).read()],
  ["abort listener", stopListening],
  ["trace", ({ callOf }, key) => callOf(key).write(key)],
  ["onStatus", serve],
  ["onError of a server", ({ callOf }, key) => callOf(key).plan("fail", key)],
  ["onError of a gateway", failAtGateway],
  ["subscriber of a copy", subscribeToCopy],
  ["onError of a copy", subscribeToCopy],
  ["subscriber of a page", subscribeToPage],
  ["onError of a page", subscribeToPage],
  ["prediction", subscribeToPage],
];

// An uncaught error or an unhandled rejection fails the simulation.
test.each([
  ["fails its operation, and no other", FAILING, "failed"],
  ["fails nothing, if no operation waits for it", LISTENING, "succeeded"],
])("code that misbehaves %s", (_, cases, expected) => {
  const log = vi.spyOn(console, "error").mockImplementation(() => undefined);
  onTestFinished(() => log.mockRestore());
  return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const scene = await sceneOf(sim);
    const unexpected: string[] = [];
    const runs = cases.flatMap(([place, operation], index) =>
      Object.keys(MISBEHAVIORS).map(async (how) => {
        const key = `${place}/${how}/${index}`;
        const outcome = await operation(scene, key).then(
          () => "succeeded",
          () => "failed",
        );
        await sim.until(key, () => reached.has(key));
        if (outcome !== expected) unexpected.push(key);
      }),
    );
    await Promise.all([...runs, sim.sleep(40_000)]);
    expect(unexpected).toEqual([]);
    await Promise.all(cases.map(([, operation], index) => operation(scene, `good ${index}`)));
  });
});

test("a promise that code leaves floating in a server or a gateway is reported, and fails nothing", () => {
  const log = vi.spyOn(console, "error").mockImplementation(() => undefined);
  onTestFinished(() => log.mockRestore());
  // These run in the caller's own program.
  const elsewhere = /^(schema|zod|prediction)$|of a (keyspace|copy|page)/;
  const cases: readonly Case[] = [
    ...[...FAILING, ...LISTENING].filter(([place]) => !elsewhere.test(place)),
    ["schema", ({ objectOf }, key) => objectOf(key).call.check(key)],
  ];
  return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const scene = await sceneOf(sim);
    for (const [index, [place, operation]] of cases.entries()) {
      const key = `${place}/${FLOATS}/${index}`;
      await operation(scene, key);
      await sim.until(key, () => reached.has(key));
      await sim.sleep(1000);
    }
    for (const code of ["write()", "allow", "a view", "show"])
      expect(scene.reported).toContainEqual(
        expect.stringContaining(`A promise that ${code} did not await failed: floating`),
      );
    expect(log).toHaveBeenCalledWith(
      "kvorum: A promise that onError did not await failed:",
      expect.any(Error),
    );
  });
});

test("code runs in the asynchronous context of its own request or of none, even if a request starts the server", () =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const { db } = sim;
    onTestFinished(() => requests.disable());
    const allow = ({ id }: { id: string }): boolean => requests.getStore() === id;
    const notes = { expose: ["write"], view: "view", allow } as const;
    const app = await requests.run("first", async () => {
      await db.served.serve({ trace: ({ object }) => at("trace", object, undefined) });
      return gateway(db, { authenticate: () => null, objects: { served: notes, replicated: notes } });
    });
    const request = async (id: string): Promise<void> => {
      for (const note of [app.as({ id }).served.get("a"), app.as({ id }).replicated.get("a")])
        await Promise.all([note.call.write(id), note.read()]);
      const { call } = db.served.get("a");
      await Promise.all([call.wrap(id), call.peek(id), call.plan("ring", id), call.tell(id).next()]);
      await sim.sleep(100);
      expect(requests.getStore()).toBe(id);
    };
    await Promise.all(["ada", "bob"].map((id) => requests.run(id, request, id)));
    expect([...inRequests]).toEqual([]);
  }));

test("the application's own unhandled rejection still ends its process", async () => {
  const run = simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    await sim.spawn("server", (db) => db.served.serve().then(() => void rejectAfter(1, "own"))).ready();
    await sim.sleep(100);
  });
  await expect(run).rejects.toThrow("own");
});
