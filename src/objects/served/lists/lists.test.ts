/** The rules of lists across objects (SPEC.md). */
import { expect, onTestFinished, test, vi } from "vitest";
import { bytesOfText } from "../../../api/objects/messages.ts";
import { MESSAGE_PREFIX, servedKey, servedSummary } from "../../../api/objects/served.ts";
import {
  context,
  type ListEntry,
  replicated,
  served,
  servedContext,
  table,
} from "../../../entries/client.ts";
import { simulate } from "../../../entries/testing.ts";
import { RequestSender } from "../caller/requests.ts";
import { SentMessages } from "../messaging/sent.ts";
import {
  build,
  Charger,
  CountingSite,
  type Fleet,
  fleetOf,
  keyspaces,
  listed,
  LoudCharger,
  PlainSite,
  type Row,
  Site,
  UNLISTED,
} from "./fleet.testkit.ts";

const IDLE = { status: "idle" };

function play(story: (fleet: Fleet) => Promise<void>): Promise<void> {
  onTestFinished(() => void vi.restoreAllMocks());
  const world = { keyspaces, nodes: 1, seed: 1, faults: [], timeLimit: 900_000 };
  return simulate(world, async (sim) => story(await fleetOf(sim)));
}

test("a row follows its object through changes, moves, deletions and a new life", () =>
  play(async ({ serve, charger, site, lists, sim, errors }) => {
    await serve();
    await Promise.all([charger("a").move("north"), charger("b").move("north"), charger("new").beat()]);
    await lists("north", { a: IDLE, b: IDLE });
    await charger("a").report("offline");
    await lists("north", { a: { status: "offline" }, b: IDLE });
    expect(await site("north").having("offline")).toEqual(["a"]);
    await charger("a").move("south");
    await Promise.all([lists("north", { b: IDLE }), lists("south", { a: { status: "offline" } })]);
    await Promise.all([charger("a").retire(), sim.db.chargers.delete("b")]);
    await Promise.all([lists("north", {}), lists("south", {})]);
    await charger("a").move("north");
    await lists("north", { a: IDLE });
    expect(errors).toEqual([]);
  }));

class SharedCharger extends Charger {
  override _listing(): ListEntry<Row> {
    return { in: this.site.split(" "), row: { status: this.status } };
  }
}

test("an object can be in several lists, and only those hear of it that gain or lose it", () =>
  play(async ({ serve, charger, lists }) => {
    await serve(build(SharedCharger));
    await charger("a").move("north south north");
    await Promise.all([lists("north", { a: IDLE }), lists("south", { a: IDLE })]);
    const sends = vi.spyOn(SentMessages.prototype, "add");
    await charger("a").move("west south");
    await Promise.all([lists("north", {}), lists("south", { a: IDLE }), lists("west", { a: IDLE })]);
    expect(sends.mock.calls.map(([{ object }]) => object)).toEqual(["west", "north"]);
  }));

test("a call that leaves its row alone sends nothing, also after its object has slept", () =>
  play(async ({ serve, charger, lists, sim }) => {
    await serve();
    await charger("a").move("north");
    await lists("north", { a: IDLE });
    const sends = vi.spyOn(SentMessages.prototype, "add");
    for (let round = 0; round < 2; round++, await sim.sleep(10_000))
      await Promise.all([charger("a").beat(), charger("a").report("idle"), charger("a").move("north")]);
    expect(sends).not.toHaveBeenCalled();
  }));

let listings = 0;

class DeepCharger extends Charger {
  plugs = new Map([["left", { status: "idle", watts: 0 }]]);

  plug(name: string, status: string, watts: number): void {
    if (!this.plugs.has(name)) this.plugs.set(name, { status, watts });
    Object.assign(this.plugs.get(name)!, { status, watts });
  }
  async plugAndFail(): Promise<void> {
    this.plug("left", "never", 0);
    await new Promise((resolve) => setTimeout(resolve, 100));
    throw new Error("failed");
  }
  override _listing(): ListEntry<Row> {
    listings++;
    return { in: this.site, row: { status: [...this.plugs.values()].map(({ status }) => status).join() } };
  }
}

test("a listing runs again only when a call has changed something that it has read, however deep", () =>
  play(async ({ serve, charger, lists, complete }) => {
    await serve(build(DeepCharger));
    await complete();
    const deep = charger("a") as unknown as Record<"plug" | "plugAndFail", (...args: unknown[]) => unknown>;
    await charger("a").move("north");
    await lists("north", { a: IDLE });
    const before = listings;
    await Promise.all([charger("a").beat(), charger("a").report("unread"), deep.plug("left", "idle", 7)]);
    await expect(deep.plugAndFail()).rejects.toThrow("failed");
    expect(listings).toBe(before);
    await deep.plug("left", "busy", 7);
    await lists("north", { a: { status: "busy" } });
    await deep.plug("right", "idle", 0);
    await lists("north", { a: { status: "busy,idle" } });
  }));

test("during an outage of its list one row waits, and the latest follows it", () =>
  play(async ({ serve, charger, lists, records }) => {
    const first = await serve(build(), ["chargers"]);
    await charger("a").move("north");
    for (let at = 1; at <= 30; at++) await charger("a").report(`status ${at}`);
    expect(await records("a", MESSAGE_PREFIX)).toHaveLength(1);
    first.process.kill();
    await serve();
    await lists("north", { a: { status: "status 30" } });
  }));

test("the latest row does not wait for its channel to close", () =>
  play(async ({ serve, charger, site, sim, lists }) => {
    await serve();
    await charger("a").move("north");
    await lists("north", { a: IDLE });
    await sim.sleep(1000);
    await Promise.all(["one", "two"].map((status) => charger("a").report(status)));
    await sim.sleep(300);
    expect(await site("north").rows()).toEqual({ a: { status: "two" } });
  }));

test("a newer row replaces a refused one, which no discard can lose, and triggers see each", () =>
  play(async ({ serve, charger, site, lists, notes, comesTo, records, sim }) => {
    await serve(build(Charger, CountingSite));
    await charger("a").move("north");
    await charger("a").report("bad");
    const waits = [{ what: "The row for chargers of sites:north", reason: "a bad status" }];
    const reasons = async () => (await notes("a")).map(({ what, reason }) => ({ what, reason }));
    await comesTo(reasons, waits);
    await expect(sim.db.chargers.relist()).rejects.toThrow("has not reached its list");

    const send = Reflect.get(RequestSender.prototype, "send");
    vi.spyOn(RequestSender.prototype, "send").mockImplementationOnce(function (
      this: RequestSender,
      call,
      done,
    ) {
      send.call(this, { ...call, kind: "discard", method: "", args: bytesOfText("null") }, done);
    });
    expect(await charger("a").beat()).toBe(1);
    expect(await records("a", MESSAGE_PREFIX)).toHaveLength(1);
    await comesTo(reasons, waits);

    await charger("a").report("offline");
    await lists("north", { a: { status: "offline" } });
    await sim.sleep(20_000);
    expect([await notes("a"), await records("a", MESSAGE_PREFIX)]).toEqual([[], []]);
    expect(await (site("north") as unknown as CountingSite).total()).toBe(1);
  }));

const MISTAKES: Record<string, [(charger: Charger) => unknown, string]> = {
  throws: [() => JSON.parse("{"), "JSON"],
  writes: [(charger) => charger.beats++, "cannot change the state"],
  awaits: [() => Promise.resolve(), "cannot await"],
  "reads the clock": [() => ({ in: "north", row: Date.now() }), "reads a clock"],
  "reads now": [() => ({ in: "north", row: context().now }), "has no time"],
  "returns a bare row": [() => IDLE, "has to return { in: name, row }"],
  "names too many": [
    () => ({ in: Array.from({ length: 1001 }, (_, at) => `s${at}`), row: 1 }),
    "limit is 1000",
  ],
  "sends too much": [
    () => ({ in: Array.from({ length: 100 }, (_, at) => `s${at}`), row: "x".repeat(50_000) }),
    "over 4 MiB",
  ],
  "is too large": [() => ({ in: "north", row: "x".repeat(70_000) }), "the limit is 65536"],
};

class FaultyCharger extends Charger {
  override _listing(): ListEntry<Row> {
    return this.status in MISTAKES ? (MISTAKES[this.status]![0](this) as ListEntry<Row>) : super._listing();
  }
}

test("a listing that fails lets its call commit, keeps the old row, and is waiting work until it succeeds", () =>
  play(async ({ serve, charger, site, lists, notes, errors }) => {
    await serve(build(FaultyCharger));
    await charger("a").move("north");
    await lists("north", { a: IDLE });
    for (const [status, [, reason]] of Object.entries(MISTAKES)) {
      await Promise.all([charger("a").report(status), charger("a").report(status)]);
      expect(await charger("a").read()).toEqual({ site: "north", status });
      expect(await notes("a")).toMatchObject([{ kind: "listing", reason: expect.stringContaining(reason) }]);
    }
    expect(errors).toHaveLength(Object.keys(MISTAKES).length);
    expect(await site("north").rows()).toEqual({ a: IDLE });
    await charger("a").report("busy");
    await lists("north", { a: { status: "busy" } });
    expect(await notes("a")).toEqual([]);
  }));

test("a deploy that mends a failing listing reaches the objects that sleep", () =>
  play(async ({ serve, charger, lists, notes, comesTo, sim }) => {
    const faulty = await serve(build(FaultyCharger));
    await charger("a").move("north");
    await charger("a").report("throws");
    expect(await notes("a")).toHaveLength(1);
    await expect(sim.db.chargers.relist()).rejects.toThrow('"a" cannot be listed: _listing() has failed');
    await faulty.drain();
    await serve();
    await lists("north", { a: { status: "throws" } });
    await comesTo(() => notes("a"), []);
  }));

test("deploys that add and change a listing are reported until the sleeping objects are listed", () =>
  play(async ({ serve, charger, site, incomplete, complete, sim }) => {
    const names = Array.from({ length: 300 }, (_, at) => `c${at}`);
    const plain = await serve(UNLISTED);
    await Promise.all(names.map((name) => charger(name).move("north")));
    await charger("c0").report("broken");
    expect(await incomplete()).toBeNull();

    const first = await serve();
    expect(await incomplete()).toMatchObject({ lists: ["sites.chargers"] });
    await sim.sleep(10_000);
    expect(await incomplete()).toMatchObject({ state: "stuck", reason: expect.stringContaining("deploy") });
    await plain.drain();
    await complete();
    expect(await site("north").rows()).toEqual({
      ...Object.fromEntries(names.map((name) => [name, IDLE])),
      c0: { status: "broken" },
    });

    await first.drain();
    await serve(build(LoudCharger));
    expect(await incomplete()).not.toBeNull();
    await complete();
    expect(await site("north").rows()).toEqual(
      Object.fromEntries(names.slice(1).map((name) => [name, { ...IDLE, loud: "IDLE" }])),
    );
  }));

class WorkingCharger extends Charger {
  begin(): void {
    servedContext().start("_work");
  }
  async *_work(): AsyncGenerator<void> {
    yield await new Promise<void>((resolve) => setTimeout(resolve, 15_000));
  }
}

test("the check waits for a draining server, whose objects would send their old rows again", () =>
  play(async ({ serve, charger, site, complete }) => {
    const old = await serve(build(WorkingCharger));
    await charger("a").move("north");
    await (charger("a") as unknown as { begin(): Promise<void> }).begin();
    await serve(build(LoudCharger));
    const drained = old.drain();
    await complete();
    expect(await site("north").rows()).toEqual({ a: { ...IDLE, loud: "IDLE" } });
    await drained;
  }));

let suffix = "";

class SuffixCharger extends Charger {
  override _listing(): ListEntry<Row> {
    return { in: this.site, row: { status: this.status + (this.status === "idle" ? suffix : "") } };
  }
}

test("a new server finds a change in code that the listing calls, and wakes only the objects that it concerns", () =>
  play(async ({ serve, charger, lists, complete, readKey, sim }) => {
    suffix = "";
    const first = await serve(build(SuffixCharger));
    await Promise.all([charger("a").move("north"), charger("b").move("north"), charger("b").report("busy")]);
    await Promise.all([complete(), sim.sleep(10_000)]);
    const summary = () => readKey("chargers", servedKey("b"), servedSummary());
    const before = await summary();
    await first.drain();
    suffix = "!";
    await serve(build(SuffixCharger));
    await lists("north", { a: { status: "idle!" }, b: { status: "busy" } });
    expect(await summary()).toEqual(before);

    suffix = "?";
    await sim.sleep(10_000);
    await sim.db.chargers.relist();
    expect(await sim.db.sites.get("north").call.having("idle?")).toEqual(["a"]);
  }));

test("a withdrawn canary leaves no rows behind, although its class has the same text", () =>
  play(async ({ serve, charger, lists, sim, complete }) => {
    suffix = "";
    await serve(build(SuffixCharger));
    await complete();
    const canary = await serve(build(SuffixCharger));
    await sim.sleep(5000);
    suffix = "!";
    await charger("a").move("north");
    await lists("north", { a: { status: "idle!" } });
    await sim.sleep(10_000);
    suffix = "";
    await canary.drain();
    await sim.sleep(5000);
    expect(await sim.db.sites.get("north").call.rows()).toEqual({ a: IDLE });
  }));

test("a listing that reads a transient field fails", () =>
  play(async ({ serve, charger, notes }) => {
    await serve({ ...build(), chargers: served(Charger, { shards: 2, listed, transient: ["status"] }) });
    await charger("a").move("north");
    expect(await notes("a")).toMatchObject([{ reason: expect.stringContaining("It reads this.status") }]);
  }));

test("a build without the option removes the rows of what it changes or deletes, and a roll forward mends the rest", () =>
  play(async ({ serve, charger, site, lists, sim, complete, incomplete }) => {
    await serve({ ...build(), chargers: served<Charger>({ shards: 2 }) }, ["sites"]);
    const first = await serve(build(), ["chargers"]);
    await Promise.all(["a", "b", "c"].map((name) => charger(name).move("north")));
    await Promise.all([lists("north", { a: IDLE, b: IDLE, c: IDLE }), complete()]);
    await first.drain();
    const rolledBack = await serve({ ...UNLISTED, sites: served<Site>({ shards: 1 }) }, ["chargers"]);
    await Promise.all([charger("a").move("south"), sim.db.chargers.delete("b")]);
    await lists("north", { c: IDLE });
    await rolledBack.drain();
    await serve(build(), ["chargers"]);
    expect(await incomplete()).toMatchObject({ state: "under-way" });
    await complete();
    expect([await site("north").rows(), await site("south").rows()]).toEqual([{ c: IDLE }, { a: IDLE }]);
  }));

test("lists are incomplete while only their own servers are rolled back, and then lose the deleted objects", () =>
  play(async ({ serve, charger, site, lists, sim, complete, incomplete }) => {
    const first = await serve(build(), ["sites"]);
    await serve(build(), ["chargers"]);
    await Promise.all(["a", "b"].map((name) => charger(name).move("north")));
    await Promise.all([lists("north", { a: IDLE, b: IDLE }), complete()]);
    await first.drain();
    const rolledBack = await serve(UNLISTED, ["sites"]);
    await sim.db.chargers.delete("a");
    await sim.sleep(5000);
    expect(await incomplete()).toMatchObject({ state: "stuck", reason: expect.stringContaining("tables") });
    await rolledBack.drain();
    await serve(build(), ["sites"]);
    await complete();
    expect(await site("north").rows()).toEqual({ b: IDLE });
  }));

class NamedSite extends Site {
  label = context().name;
}

test("lists become complete in a class whose constructor needs its object's name", () =>
  play(async ({ serve, charger, site, sim }) => {
    await serve(build(Charger, NamedSite));
    await charger("a").move("north");
    await sim.db.chargers.relist();
    expect(await site("north").rows()).toEqual({ a: IDLE });
  }));

test.each([3, 501])("a deleted list gets its %i rows again, and only a long one needs a check", (count) =>
  play(async ({ serve, charger, lists, sim, complete, incomplete }) => {
    await serve();
    const names = Array.from({ length: count }, (_, at) => `c${at}`);
    const rows = Object.fromEntries(names.map((name) => [name, IDLE]));
    await Promise.all(names.map((name) => charger(name).move("north")));
    await Promise.all([lists("north", rows), complete()]);
    expect(await sim.db.sites.delete("north")).toBe(true);
    expect((await incomplete()) !== null).toBe(count > 500);
    await Promise.all([lists("north", rows), complete()]);
  }),
);

test("a list that is deleted right after its objects stays deleted", () =>
  play(async ({ serve, charger, lists, sim, records }) => {
    const { running } = await serve(build(), ["chargers"]);
    const sites = await serve(build(), ["sites"]);
    await charger("a").move("north");
    await lists("north", { a: IDLE });
    await sites.drain();
    await sim.db.chargers.delete("a");
    await running[0]!.drain();
    await serve(build(), ["sites"]);
    await sim.db.sites.delete("north");
    await serve();
    await sim.sleep(40_000);
    const exist = [await sim.db.sites.exists("north"), await sim.db.chargers.exists("a")];
    expect([exist, await records("a", MESSAGE_PREFIX)]).toEqual([[false, false], []]);
  }));

test("an absent object keeps the rows of its lists and their totals, and only createdBy creates it", () =>
  play(async ({ serve, charger, site, lists, sim, notes, complete, errors, readKey }) => {
    await serve(build(Charger, CountingSite, { createdBy: ["open"] }));
    const north = site("north") as unknown as CountingSite;
    await Promise.all([
      charger("a").move("north"),
      charger("a").report("offline"),
      charger("b").move("typo"),
    ]);
    await sim.db.chargers.relist();
    await sim.sleep(5000);
    await sim.fastForward(3_600_000);
    await expect(site("north").rows()).rejects.toMatchObject({ code: "no-object" });
    await charger("b").move("north");
    await site("north").open();
    await lists("north", { a: { status: "offline" }, b: IDLE });
    await sim.sleep(1000);
    expect([await north.total(), await notes("a")]).toEqual([1, []]);

    await sim.db.sites.delete("north");
    await Promise.all([sim.sleep(5000), complete()]);
    expect(await sim.db.sites.exists("north")).toBe(false);
    await site("north").open();
    await sim.sleep(1000);
    expect([await site("north").having("idle"), await north.total()]).toEqual([["b"], 1]);
    await sim.fastForward(3_600_000);
    await sim.sleep(5000);
    expect(await readKey("sites", servedKey("typo"), servedSummary())).toBeNull();
    expect(errors.filter((error) => /row/.test(error))).toEqual([]);
  }));

const triggered: string[] = [];

class VerifiedSite extends Site {
  override chargers = table<Row>({ of: "chargers", onChange: "_note" });
  isVerified = false;

  _note(name: string, row?: Row, old?: Row): void {
    triggered.push(`${name}: ${old?.status} to ${row?.status}`);
  }
  verified(): boolean {
    return this.isVerified;
  }
}

test("neither a trigger nor a step runs in an absent object, and the trigger then gets each row once", () =>
  play(async ({ serve, charger, site, sim }) => {
    triggered.length = 0;
    const first = await serve(build(Charger, VerifiedSite, { createdBy: ["open"] }));
    await charger("a").move("north");
    await sim.sleep(5000);
    await first.drain();
    const migrations = { 2: (old: object) => ({ ...old, isVerified: true }) };
    await serve(build(Charger, VerifiedSite, { createdBy: ["open"], version: 2, migrations }));
    await charger("a").report("busy");
    await sim.sleep(5000);
    expect(triggered).toEqual([]);
    await site("north").open();
    await sim.sleep(1000);
    expect(await (site("north") as unknown as VerifiedSite).verified()).toBe(false);
    await charger("a").report("idle");
    await sim.sleep(1000);
    await sim.db.sites.delete("north");
    await sim.sleep(10_000);
    expect(triggered).toEqual(["a: undefined to busy", "a: busy to idle", "a: idle to undefined"]);
    await site("north").open();
    await sim.sleep(1000);
    expect(triggered.slice(3)).toEqual(["a: undefined to idle"]);
  }));

class TellingCharger extends Charger {
  tell(): void {
    const { db, send } = servedContext();
    send(db.sites, this.site).having("idle");
  }
}

test("a row passes a message that its absent list has refused", () =>
  play(async ({ serve, charger, site, sim, lists, notes }) => {
    await serve(build(TellingCharger, Site, { createdBy: ["open"] }));
    await charger("a").move("north");
    await (charger("a") as unknown as { tell(): Promise<void> }).tell();
    await sim.sleep(5000);
    await Promise.all([charger("a").report("busy"), site("north").open()]);
    await lists("north", { a: { status: "busy" } });
    expect(await notes("a")).toMatchObject([{ method: "having", cause: "refused" }]);
  }));

class MeddlingSite extends Site {
  remove(): void {
    // @ts-expect-error: a list has no such method.
    this.chargers.delete("a");
  }
  async edit(): Promise<void> {
    (await this.chargers.get("a"))!.status = "edited";
  }
}

test("neither a method nor a caller can write to a list", () =>
  play(async ({ serve, charger, site, lists }) => {
    await serve(build(Charger, MeddlingSite));
    await charger("a").move("north");
    await lists("north", { a: IDLE });
    const north = site("north") as unknown as Record<string, (...args: unknown[]) => Promise<unknown>>;
    await expect(north["remove"]!()).rejects.toThrow("chargers is a list");
    await expect(north["edit"]!()).rejects.toThrow("chargers is a list");
    await expect(north["row:chargers"]!("chargers", "a", null)).rejects.toThrow("has no method");
    expect(await site("north").rows()).toEqual({ a: IDLE });
  }));

test("a declaration with only one end of a list is refused", () =>
  play(async ({ sim }) => {
    const { chargers, sites } = build();
    const serving = async (declared: object, name: "chargers" | "sites") =>
      (await sim.connect({ keyspaces: declared as typeof keyspaces }))[name].serve();
    await expect(serving({ chargers }, "chargers")).rejects.toThrow("Declare that with served()");
    await expect(serving({ ...UNLISTED, chargers }, "chargers")).rejects.toThrow('table({ of: "chargers" })');
    await expect(serving({ ...UNLISTED, sites }, "sites")).rejects.toThrow("nothing fills it");
    await expect(sim.db.chargers.relist()).rejects.toThrow("has had the option listed");
    expect(() => served(Charger, { listed: { _listng: "sites.chargers" } })).toThrow("which the class lacks");
    expect(() => served(Charger, { listed: { _listing: "sites" as never } })).toThrow(
      "a keyspace and its table",
    );
    expect(() => served(Site, { listed: { rows: "sites.chargers" } })).toThrow("cannot await");
    expect(() => replicated(PlainSite, { listed } as never)).toThrow("for served classes");
    expect(() => table({ of: "chargers", migrations: { 2: null } })).toThrow("A list has no migrations");
  }));
