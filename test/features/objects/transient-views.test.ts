/** Views that read transient fields, which only the owner's methods change. */
import { expect, onTestFinished, test, vi } from "vitest";
import { served } from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { simulate } from "../../../src/entries/testing.ts";

const metrics = { edits: 0, prefix: ">" };

class Doc {
  metrics = metrics;
  text = "a";
  isLocked = false;
  banned = new Set<string>();
  stats = { edits: [0], unit: "kg" };
  length: number | null = null;
  memo = new Map<string, string>();
  units = { suffix: "!" };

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
  transient: ["isLocked", "banned", "stats", "length", "memo", "units", "metrics"],
});

test.each<[string, "edit" | "ban", (doc: Doc) => unknown, string]>([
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
  ["a lookup in it is reported", "edit", (doc) => doc.memo.has(doc.text), "changes to this.memo"],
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
