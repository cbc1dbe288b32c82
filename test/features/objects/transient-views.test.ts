/** Views that read transient fields, which only the owner's methods change. */
import { expect, onTestFinished, test, vi } from "vitest";
import { served } from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { simulate } from "../../../src/entries/testing.ts";

const metrics = { edits: 0, prefix: ">" };
let runs = 0;

class Doc {
  metrics = metrics;
  text = "a";
  isLocked = false;
  banned = new Set<string>();
  stats = { edits: [0], unit: "kg" };
  length: number | null = null;
  memo = new Map<string, string>();
  units = { suffix: "!" };
  ready = new Set<string>();
  visitors = new Set<number>();
  scores: Record<string, number> = {};
  slots: string[] = [];
  titles = new Map([[0, "none"]]);
  lock: object | null = {};
  rooms = new Map([["hall", { name: "Hall", guests: new Set<string>() }]]);

  join(): void {
    this.ready.add("ada").add("bob");
    for (let id = 0; id < 1000; id++) this.visitors.add(id);
    this.scores["ada"] = 7;
    this.scores["mean"] = 0.1 + 0.2;
    this.titles.clear();
    this.slots.push("ada");
    this.lock = null;
    this.rooms.get("hall")!.guests.add("ada");
  }
  edit(): string {
    const { stats, units } = this;
    stats.edits[0]!++;
    this.text += units.suffix;
    this.length = null;
    this.isLocked = true;
    this.metrics.edits++;
    return this.html();
  }
  ban(): void {
    this.banned.add("ada");
  }
  html(): string {
    if (!this.memo.has(this.text)) this.memo.set(this.text, `<p>${this.text}`);
    return this.memo.get(this.text)!;
  }
  allow({ id }: { id: string }): boolean {
    return !this.banned.has(id);
  }
}

const docs = served(Doc, {
  shards: 1,
  transient: Object.keys(new Doc()).filter((field) => field !== "text"),
});

test.each<[string, "edit" | "ban" | "join", (doc: Doc) => unknown, string]>([
  ["a view of what a method has changed fails", "edit", (doc) => doc.stats.edits, "cannot use this.stats"],
  [
    "a view of a changed flag fails",
    "edit",
    (doc) => (doc.isLocked ? "" : doc.text),
    "cannot use this.isLocked",
  ],
  ["a view that lists a changed map fails", "edit", (doc) => [...doc.memo.keys()], "cannot use this.memo"],
  ["a view that returns it fails", "edit", ({ memo }) => ({ memo }), "cannot use this.memo"],
  ["a view that clones it fails", "edit", (doc) => structuredClone(doc.memo), "cannot use this.memo"],
  ["a view of its size fails", "edit", (doc) => [doc.memo.size], "cannot use this.memo"],
  [
    "a cache that bounds its size works",
    "edit",
    (doc) => [doc.text, doc.memo.size > 99 && doc.memo.clear()],
    "shows a!",
  ],
  ["a test for a changed key fails", "join", (doc) => doc.ready.has("ada"), "cannot use this.ready"],
  [
    "a cache of texts that only methods fill works",
    "edit",
    ({ memo, text }) => (memo.has(text) ? memo.get(text)!.trim() : `<p>${text}`),
    "shows <p>a!",
  ],
  ["so does one of numbers", "join", (doc) => doc.scores["ada"] ?? doc.text.length + 6, "shows 7"],
  ["a lookup in a large set is reported", "join", (doc) => doc.visitors.has(999), "changes to this.visitors"],
  ["a lookup in a record fails", "join", (doc) => doc.scores["ada"] ?? 0, "cannot use this.scores"],
  ["a lookup with in fails", "join", (doc) => "ada" in doc.scores, "cannot use this.scores"],
  ["hasOwn fails", "join", (doc) => Object.hasOwn(doc.scores, "ada"), "cannot use this.scores"],
  ["a lookup in an array is reported", "join", (doc) => doc.slots[0] ?? "", "changes to this.slots"],
  ["a nested lookup fails", "join", (doc) => doc.rooms.get("hall")!.guests.has("ada"), "use this.rooms"],
  ["a test for a removed object fails", "join", (doc) => doc.lock === null, "cannot use this.lock"],
  ["a wrong comparison of a size fails", "join", (doc) => doc.visitors.size === 1000, "use this.visitors"],
  ["a cache beside a counter works", "join", (doc) => [doc.scores["ada"] ?? 7, runs++], "shows 7,"],
  ["a total that is rounded otherwise works", "join", (doc) => doc.scores["mean"] ?? 0.3, "shows 0.3"],
  ["a cache in two fields works", "join", (doc) => (doc.ready.has("ada") ? doc.scores["ada"] : 7), "shows 7"],
  ["a cache that has lost its first entry works", "join", (doc) => doc.titles.get(0) ?? "none", "shows none"],
  ["a right one works", "join", (doc) => doc.ready.size > 2, "shows false"],
  ["a lookup of an unchanged key works", "join", (doc) => doc.ready.has("eve"), "shows false"],
  ["a nested constant works", "join", (doc) => doc.rooms.get("hall")!.name, "shows Hall"],
  [
    "a cache that the view fills and empties works",
    "edit",
    (doc) => [doc.html(), doc.memo.clear()],
    "shows <p>a!",
  ],
  [
    "a cache that evicts in a loop works",
    "join",
    ({ visitors, text }) => {
      while (visitors.size > 99) visitors.delete(visitors.values().next().value!);
      return text;
    },
    "shows a",
  ],
  ["a cache that the view leaves unfilled works", "edit", (doc) => doc.memo.get("") ?? doc.text, "shows a!"],
  ["a constant beside a counter works", "edit", (doc) => doc.text + doc.stats.unit, "shows a!kg"],
  ["allow fails, although no stored field has changed", "ban", (doc) => doc.text, "cannot use this.banned"],
  ["a cache that a method clears is current", "edit", (doc) => (doc.length ??= doc.text.length), "shows 2"],
  ["a cache that both fill works", "edit", (doc) => doc.html(), "shows <p>a!"],
  ["an object of a module works", "edit", (doc) => doc.metrics.prefix + doc.text, "shows >a!"],
  ["a constant that both read works", "edit", (doc) => doc.text + doc.units.suffix, "shows a!!"],
])("%s", (_title, method, view, expected) =>
  simulate({ keyspaces: { docs }, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const warn = vi.spyOn(console, "warn").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const errors: string[] = [];
    await sim.db.docs.serve();
    const app = sim.spawn("gateway", (db) =>
      gateway(db, {
        authenticate: () => ({ id: "ada" }),
        objects: { docs: { allow: "allow", view } },
        onError: ({ message }) => void errors.push(message),
      }),
    );
    const doc = sim.visit("ada", app).page.docs.get("a");
    doc.subscribe(() => undefined);
    await sim.until("the first view", () => doc.status === "live");
    await sim.db.docs.get("a").call[method]();
    await sim.sleep(5000);
    expect(doc.status === "live" ? `shows ${String(doc.view)} ${errors.join()}` : errors[0]).toContain(
      expected,
    );
  }),
);
