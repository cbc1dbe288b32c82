/** What pages notice of deploys and rollbacks: between builds of one release, between releases, and across a version. */
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { extent } from "../../../../test/extent.ts";
import { served, servedContext } from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { anyArguments } from "../../../sim/workloads/objects/any-arguments.ts";

class First {
  lines: string[] = [];

  sell(kind: string): number {
    return this.lines.push(kind);
  }
  note(text: string): string {
    return text;
  }
  hold(kind: string): void {
    servedContext().timers.set("sell", { after: 4000, args: [kind] });
  }
  plan(): { sold: number; last?: string | undefined } {
    return { sold: this.lines.length };
  }
  count(_visitor: unknown, kind: string): number {
    return this.lines.filter((line) => line === kind).length;
  }
  async *announce(seconds: number): AsyncGenerator<number, void> {
    for (let second = 1; second <= seconds; second++) {
      await new Promise((resolve) => setTimeout(resolve, 1000));
      yield this.lines.push("news");
    }
  }
  enter(): void {
    this.lines.push("enter");
  }
  exit(): void {
    this.lines.push("exit");
  }
}

/** Only adds things. */
class Second extends First {
  override note(text: string, to = "all"): string {
    return `${text} for ${to}`;
  }
  override plan() {
    return { ...super.plan(), last: this.lines.at(-1) };
  }
  refund(): void {
    this.lines.pop();
  }
  report(): string[] {
    return this.lines;
  }
}

interface Build {
  readonly adds?: boolean;
  readonly release?: string;
  readonly version?: number;
  /** Only the gateway names the release. */
  readonly isUnnamed?: boolean;
  readonly presence?: { readonly join?: "enter"; readonly leave?: "exit" };
}

const kindOf = ({ adds }: Build): z.ZodType<string, string> => z.enum(adds ? ["adult", "child"] : ["adult"]);

function keyspacesOf(build: Build) {
  const { adds, release = "1", version = 1, isUnnamed } = build;
  const options = {
    shards: 1,
    version,
    migrations: version > 1 ? { 2: null } : {},
    release: isUnnamed ? undefined : release,
    schemas: { ...anyArguments("note", "hold", "announce"), sell: z.tuple([kindOf(build)]) },
  };
  const Class = (adds ? Second : First) as typeof Second;
  return { shows: served(Class, options), tours: served(Class, options) };
}

type Sim = Simulation<ReturnType<typeof keyspacesOf>>;
const quiet = { onError: () => undefined };
const NAMES = ["a", "b", "c", "d", "e", "f"];

function gatewayOf(db: Sim["db"], build: Build) {
  const views = { plan: true, count: kindOf(build) } as const;
  const presence = build.presence && { presence: { ...build.presence, views: ["plan"] as const } };
  const first = {
    expose: ["sell", "note", "hold", "announce"],
    views,
    allow: () => true,
    ...presence,
  } as const;
  const second = {
    ...first,
    expose: [...first.expose, "refund"],
    views: { ...views, report: true },
  } as const;
  const all = { shows: second, tours: second };
  const objects = build.adds ? all : ({ shows: first } as unknown as typeof all);
  return gateway(db, {
    release: build.release ?? "1",
    authenticate: () => ({ id: "ada" }),
    objects,
    ...quiet,
  });
}

function sceneOf(sim: Sim) {
  let count = 0;
  const deploy = async (build: Build = {}, idle = 60_000) => {
    let server!: Awaited<ReturnType<Sim["db"]["shows"]["serve"]>>;
    const main = async (db: Sim["db"]) => {
      server = await db.shows.serve({ idle, ...quiet });
      if (build.adds) await db.tours.serve(quiet);
      return gatewayOf(db, build);
    };
    const process = sim.spawn(`server ${++count}`, main, { keyspaces: keyspacesOf(build) });
    const app = await process.ready();
    await sim.sleep(1100);
    return { process, app, server, stop: () => app.drain().then(() => server.drain()) };
  };
  const visit = (servers: readonly Awaited<ReturnType<typeof deploy>>[], release = "1") => {
    const onOutdated = vi.fn();
    const gateways = servers.map(({ process }) => process);
    const visitor = sim.visit(`page ${++count}`, gateways, { release, onOutdated, ...quiet });
    return { visitor, page: visitor.page, onOutdated };
  };
  return { sim, deploy, visit };
}

function open<View extends { subscribe(listener: () => void): unknown }>(view: View): View {
  view.subscribe(() => undefined);
  return view;
}

function muteWarnings() {
  const warn = vi.spyOn(console, "warn").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  return warn;
}

function play(story: (scene: ReturnType<typeof sceneOf>) => Promise<void>): Promise<void> {
  muteWarnings();
  return simulate({ keyspaces: keyspacesOf({}), nodes: 1, seed: 1, faults: [], timeLimit: 900_000 }, (sim) =>
    story(sceneOf(sim)),
  );
}

test("what a canary adds works at old owners and old gateways, and its rollback strands no timer", () =>
  play(async ({ sim, deploy, visit }) => {
    const first = await deploy();
    const { page: old, onOutdated } = visit([first]);
    const plans = NAMES.map((name) => open(old.shows.get(name, "plan")));
    for (const plan of plans) await plan.call.sell("adult");
    const second = await deploy({ adds: true });
    const { page } = visit([second]);
    expect(await page.shows.get("a").call.sell("child")).toBe(2);
    expect(await page.shows.get("b", "plan").read()).toEqual({ sold: 1, last: "adult" });
    expect(await old.shows.get("c").call.sell("child")).toBe(2);
    expect(await old.shows.get("d").call.note("hi", "bob")).toBe("hi for bob");
    const invalid = { code: "invalid-value", definite: true, issues: [{ path: [0] }] };
    await expect(old.shows.get("a").call.sell("dog")).rejects.toMatchObject(invalid);
    expect(first.server.objects()).toEqual(["e", "f"]);
    await page.shows.get("f").call.hold("adult");
    await second.stop();
    await expect(old.shows.get("a").call.sell("child")).rejects.toMatchObject(invalid);
    await sim.until("the timer has run", () => plans.at(-1)!.view?.sold === 2);
    expect(onOutdated).not.toHaveBeenCalled();
  }));

test("under faults, the calls and timers of two builds take effect once through a canary and its rollback", () => {
  muteWarnings();
  return simulate({ keyspaces: keyspacesOf({}), seeds: extent({ gate: 1, soak: 10 }) }, async (sim) => {
    const { deploy, visit } = sceneOf(sim);
    const servers = [await deploy(), await deploy({ adds: true })];
    const plans = NAMES.map((name) => open(visit(servers).page.shows.get(name, "plan")));
    for (const method of ["sell", "sell", "hold"] as const) {
      await sim.sleep(1000);
      await Promise.all(plans.map(({ call }) => call[method]("adult")));
    }
    servers[1]!.process.kill();
    await sim.until("each timer has run", () => plans.every(({ view }) => view?.sold === 3));
    await sim.sleep(5000);
    for (const { call } of plans) expect(await call.sell("adult")).toBe(4);
  });
});

/** The number of items, or the code of the error. */
async function endOf(stream: AsyncIterable<number>): Promise<number | string> {
  const items: number[] = [];
  try {
    for await (const item of stream) items.push(item);
    return items.length;
  } catch (error) {
    return (error as { code: string }).code;
  }
}

test.each<Build>([{}, { isUnnamed: true }])(
  "a later build takes an object after its stream, unless a call needs that build, with %j",
  (build) =>
    play(async ({ sim, deploy, visit }) => {
      const first = await deploy(build);
      const { page: old } = visit([first]);
      const ends = ["a", "b"].map((name) => endOf(old.shows.get(name).call.announce(8)));
      await sim.sleep(500);
      const second = await deploy({ ...build, adds: true });
      const { page } = visit([second]);
      await page.shows.get("a").call.sell("adult");
      await page.shows.get("b").call.refund();
      expect(await Promise.all(ends)).toEqual([8, "unknown"]);
      await sim.sleep(200);
      await page.shows.get("a").call.sell("adult");
      expect(second.server.objects().sort()).toEqual(["a", "b"]);
    }),
);

test("overlapping streams keep their object from a canary for five minutes", () =>
  play(async ({ sim, deploy, visit }) => {
    const { call } = visit([await deploy()]).page.shows.get("a");
    const ends = [endOf(call.announce(40))];
    await sim.sleep(500);
    const canary = await deploy({ adds: true });
    const { page } = visit([canary]);
    while (canary.server.objects().length === 0 && ends.length < 20) {
      ends.push(endOf(call.announce(40)));
      await sim.sleep(31_000);
      await page.shows.get("a").call.sell("adult");
    }
    expect(await Promise.all(ends)).toEqual([...Array.from({ length: 11 }, () => 40), "unknown"]);
  }));

test.each<Build["presence"]>([{ join: "enter", leave: "exit" }, { join: "enter" }, { leave: "exit" }])(
  "after a rollback across a version, an opening is outdated and leaves no visit behind, with %j",
  (presence) =>
    play(async ({ sim, deploy, visit }) => {
      const later = await deploy({ version: 2 });
      await visit([later]).page.shows.get("a").call.sell("adult");
      const earlier = await deploy({ presence: presence! });
      await later.stop();
      await sim.sleep(1500);
      const { page } = visit([earlier]);
      const plan = open(page.shows.get("a", "plan"));
      await expect(plan.call.sell("adult")).rejects.toMatchObject({ code: "outdated" });
      expect(plan.error?.code).toBe("outdated");
      page.close();
      const again = await deploy({ version: 2 });
      await sim.sleep(15_000);
      expect(await visit([again]).page.shows.get("a", "plan").read()).toEqual({ sold: 1 });
    }),
);

test("an old gateway sends a page on for a new keyspace, and for a view's wider schema", () =>
  play(async ({ deploy, visit }) => {
    const servers = [await deploy(), await deploy({ adds: true })];
    for (const name of NAMES) {
      const pages = [visit(servers).page, visit(servers).page, visit(servers).page] as const;
      expect(await pages[0].tours.get(name).call.sell("child")).toBe(1);
      expect(await pages[1].tours.get(name, "report").read()).toEqual(["child"]);
      expect(await pages[2].shows.get(name, "count", "child").read()).toBe(0);
      for (const page of pages) page.close();
    }
  }));

test("a page is outdated once no build has its method or its view, and goes on with the others", () =>
  play(async ({ sim, deploy, visit }) => {
    const [first, second] = [await deploy(), await deploy({ adds: true })];
    const [caller, viewer] = [visit([second]), visit([first, second])];
    await open(viewer.page.shows.get("a", "report")).read();
    await second.server.drain();
    const outdated = { code: "outdated", definite: true };
    await expect(caller.page.shows.get("a").call.refund()).rejects.toMatchObject(outdated);
    expect(await caller.page.shows.get("a").call.sell("adult")).toBe(1);
    await second.app.drain();
    await sim.sleep(9500);
    await expect(visit([first]).page.shows.get("a").call.refund()).rejects.toMatchObject(outdated);
    for (const { onOutdated } of [caller, viewer]) expect(onOutdated).toHaveBeenCalledOnce();
  }));

test.each<Build>([{}, { isUnnamed: true }, { version: 2 }])(
  "a release without traffic gets no object, neither for a view nor for a timer, with %j",
  (build) =>
    play(async ({ sim, deploy, visit }) => {
      const blue = await deploy({ ...build, version: 1 }, 1000);
      const green = await deploy({ ...build, adds: true, release: "2" });
      const { page } = visit([blue]);
      for (const name of NAMES) await page.shows.get(name).call.hold("adult");
      await sim.sleep(6000);
      for (const name of NAMES) {
        expect(await page.shows.get(name, "plan").read()).toEqual({ sold: 1 });
        expect(await page.shows.get(`new ${name}`, "plan").read()).toEqual({ sold: 0 });
      }
      expect(green.server.objects()).toEqual([]);
      await green.stop();
      await sim.sleep(5000);
      expect(blue.app.status.state).toBe("serving");
    }),
);

test("a page whose object a later release uses hears so within 10 s, once, and gets it back afterwards", () =>
  play(async ({ sim, deploy, visit }) => {
    const [blue, green] = [await deploy(), await deploy({ release: "2" })];
    const [old, next, stray] = [visit([blue]), visit([green], "2"), visit([green])];
    const [taken, other] = [open(old.page.shows.get("a", "plan")), open(old.page.shows.get("b", "plan"))];
    await Promise.all([taken.read(), other.read()]);
    const statuses = new Set<string>();
    const unsubscribe = other.subscribe(({ status }) => statuses.add(status));
    for (const { page } of [next, stray]) open(page.shows.get("a", "plan"));
    await sim.sleep(10_000);
    await other.call.sell("adult");
    unsubscribe();
    expect([taken.error?.code, ...statuses]).toEqual(["outdated", "live"]);
    for (const { onOutdated } of [old, stray]) expect(onOutdated).toHaveBeenCalledOnce();
    old.visitor.reload();
    const again = open(old.visitor.page.shows.get("a", "plan"));
    await sim.sleep(10_000);
    expect(old.onOutdated).toHaveBeenCalledOnce();
    expect(green.server.objects()).toEqual(["a"]);
    next.page.close();
    await sim.until("the object is back", () => again.status === "live");
  }));

test("an old server works beside a later version, and is outdated without it until that is back", () =>
  play(async ({ sim, deploy, visit }) => {
    const second = await deploy({ version: 2 });
    await visit([second]).page.shows.get("a").call.sell("adult");
    const first = await deploy();
    const { call } = visit([first]).page.shows.get("a");
    expect([await call.sell("adult"), first.app.status.state]).toEqual([2, "serving"]);
    await second.stop();
    await sim.sleep(1500);
    expect(first.app.status).toMatchObject({
      state: "outdated",
      reason: expect.stringContaining("run version 2"),
    });
    await expect(call.sell("adult")).rejects.toMatchObject({ code: "outdated", definite: true });
    await deploy({ version: 2 });
    expect([await call.sell("adult"), first.app.status.state]).toEqual([3, "serving"]);
  }));

test.each(["shows", "tours"] as const)(
  "a withdrawn canary of %s leaves earlier gateways serving with a reason, and later ones outdated",
  (keyspace) =>
    play(async ({ sim, deploy }) => {
      // Pages cannot reach tours, whose server starts after the gateway.
      const earlier = gatewayOf(sim.db, {});
      for (const each of [sim.db.shows, sim.db.tours]) await each.serve(quiet);
      const canary = await deploy({ adds: true, version: 2 });
      await canary.app.as({ id: "ada" })[keyspace].get("a").call.sell("adult");
      await sim.sleep(500);
      canary.process.kill();
      const later = gatewayOf(sim.db, {});
      await sim.sleep(15_000);
      const reason = expect.stringContaining(`"${keyspace}" have version 2`);
      expect([earlier.status, later.status]).toMatchObject([
        { state: "serving", reason },
        { state: "outdated", reason },
      ]);
      for (const app of [earlier, later]) await app.as({ id: "ada" }).shows.get("b").call.sell("adult");
      await deploy({ adds: true, version: 2 });
      await sim.sleep(1500);
      for (const { status } of [earlier, later])
        expect([status.state, status.reason]).toEqual(["serving", undefined]);
    }),
);

test("a rollback across the version of a class that pages cannot reach fails the health of its servers only", () =>
  play(async ({ sim, deploy }) => {
    const second = await deploy({ adds: true, version: 2 });
    await second.app.as({ id: "ada" }).tours.get("a").call.sell("adult");
    // The server records the version after its reply.
    await sim.sleep(500);
    second.process.kill();
    const [bystander, app] = [await deploy(), gatewayOf(sim.db, {})];
    await sim.db.tours.serve(quiet);
    await sim.sleep(15_000);
    expect(app.status).toMatchObject({ state: "outdated", reason: expect.stringContaining('"tours"') });
    expect(bystander.app.status.state).toBe("serving");
  }));

test("a client that is closed while it looks for its view does not reload the page", () =>
  play(async ({ sim, deploy, visit }) => {
    const [blue, green] = [await deploy(), await deploy({ release: "2" })];
    await open(visit([green], "2").page.shows.get("a", "plan")).read();
    const { page, onOutdated } = visit([blue]);
    const plan = open(page.shows.get("a", "plan"));
    await sim.until("the view is refused", () => plan.error?.code === "outdated");
    page.close();
    await sim.sleep(10_000);
    expect(onOutdated).not.toHaveBeenCalled();
  }));
