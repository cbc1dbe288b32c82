/** Single views of a class with fields that only its owner has. */
import { expect, test } from "vitest";
import { served } from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { simulate } from "../../../src/entries/testing.ts";

class Index {
  words = new Set<string>();
}

class Doc {
  text = "";
  index = new Index();
  banned = new Set<string>();

  edit(): void {
    this.text += "tea";
    this.index.words.add("tea");
  }
  ban(): void {
    this.banned.add("ada");
  }
  shown() {
    return { text: this.text, words: this.index.words.size };
  }
  toJSON(): number {
    return this.index.words.size;
  }
  allow({ id }: { id: string }, _method?: string, view?: string): boolean {
    return view !== undefined || !this.banned.has(id);
  }
}

class Counter {
  readonly tally: { hits: number };

  constructor(tally: { hits: number }) {
    this.tally = tally;
  }
  hit(): void {
    this.tally.hits++;
  }
  shown(): number {
    return this.tally.hits;
  }
}

const docs = served(Doc, { shards: 1, transient: ["index", "banned"] });
const calm = { nodes: 1, seed: 1, faults: [] } as const;
const authenticate = () => ({ id: "ada" });

test("a method runs at the owner, where allow is asked for the object and not for a named view", () =>
  simulate({ keyspaces: { docs }, ...calm }, async (sim) => {
    await sim.db.docs.serve();
    const app = sim.spawn("gateway", (db) =>
      gateway(db, {
        authenticate,
        objects: { docs: { allow: "allow", expose: ["edit"], view: "shown", presence: true } },
      }),
    );
    const doc = sim.visit("ada", app).page.docs.get("a");
    doc.subscribe(() => undefined);
    await doc.read();
    await doc.call.edit();
    expect([doc.view, doc.present.length]).toEqual([{ text: "tea", words: 1 }, 1]);
    await sim.db.docs.get("a").call.ban();
    await sim.sleep(200);
    expect([doc.status, doc.error?.code]).toEqual(["closed", "forbidden"]);
  }));

test("a method sees the owner's dependencies", () =>
  simulate({ keyspaces: { counters: served(Counter, { shards: 1 }) }, ...calm }, async (sim) => {
    await sim.db.counters.serve({ dependencies: [{ hits: 0 }] });
    const app = sim.spawn("gateway", (db) =>
      gateway(db, { authenticate, objects: { counters: { allow: () => true, view: "shown" } } }),
    );
    await sim.db.counters.get("a").call.hit();
    expect(await sim.visit("ada", app).page.counters.get("a").read()).toBe(1);
  }));

test.each<[string, "allow" | (() => boolean), (doc: Doc) => unknown, string]>([
  ["a function that reads a transient field fails", () => true, (doc) => doc.shown(), "use this.index"],
  ["so does a toJSON in its result", () => true, (doc) => doc, "use this.index"],
  ["so does allow beside a function", "allow", (doc) => doc.text, "use this.banned"],
  ["a function of stored fields works", () => true, (doc) => doc.text, "shows tea"],
])("%s", (_title, allow, view, expected) =>
  simulate({ keyspaces: { docs }, ...calm }, async (sim) => {
    const errors: string[] = [];
    await sim.db.docs.serve();
    const onError = ({ message }: Error): void => void errors.push(message);
    const app = sim.spawn("gateway", (db) =>
      gateway(db, { authenticate, objects: { docs: { allow, view } }, onError }),
    );
    const doc = sim.visit("ada", app).page.docs.get("a");
    doc.subscribe(() => undefined);
    await sim.db.docs.get("a").call.edit();
    await sim.sleep(2000);
    expect(doc.status === "live" ? `shows ${String(doc.view)}` : errors[0]).toContain(expected);
  }),
);

test("a gateway does not start with a single view that runs at the owner, unless callers may call it", () => {
  class Cached {
    cache = new Map<string, number>();
    clear(): void {}
    shown(): number {
      return this.cache.size;
    }
  }
  const keyspaces = { all: served(Cached, { transient: ["cache"], methods: ["clear"] }) };
  return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, ({ db }) => {
    const objects = { all: { allow: () => true, view: "shown" } } as const;
    expect(() => gateway(db, { authenticate: () => null, objects })).toThrow("among its option methods");
  });
});
