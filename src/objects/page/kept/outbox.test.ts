/** Pages that keep their calls, at a real gateway in virtual time. */
import { expect, test } from "vitest";
import { z } from "zod";
import { expectOutput } from "../../../../test/output.ts";
import { extent } from "../../../../test/extent.ts";
import { context, PublicError, served } from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { connectPage, keepCalls, type PageError, type PageOptions } from "../../../entries/page.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { BrowserStorage } from "../../../sim/application/call-store.ts";
import { Network } from "../../gateway/network.testkit.ts";
import type { CallStore } from "./store.ts";

class Room {
  lines: string[] = [];

  say(text: string): number {
    if (text === "rude") throw new PublicError("No.");
    return this.lines.push(`${context().caller!.id} ${text}`);
  }

  async *count(): AsyncGenerator<number> {
    for (let next = 0; next < 100; next++) yield next;
  }

  list(): string[] {
    return this.lines;
  }
}

const keyspaces = { rooms: served(Room, { shards: 1, schemas: { say: z.tuple([z.string()]) } }) };

async function browserOf(sim: Simulation<typeof keyspaces>) {
  const app = await sim
    .spawn("server", async (db) => {
      await db.rooms.serve();
      return gateway(db, {
        authenticate: ({ token }) => (token ? { id: token } : null),
        objects: { rooms: { expose: ["say", "count"], allow: () => true, view: ({ lines }) => lines } },
      });
    })
    .ready();
  const storage = new BrowserStorage();

  function openTab(options: PageOptions = {}, change: (store: CallStore) => Partial<CallStore> = () => ({})) {
    const network = new Network([app]);
    const [outcomes, errors]: [unknown[], string[]] = [[], []];
    const sessions: string[] = [];
    let isAlive = true;
    const setTimer = (delay: number, fire: () => void) => {
      const timer = setTimeout(() => isAlive && fire(), delay);
      return { cancel: () => clearTimeout(timer) };
    };
    const clock = { now: () => Date.now(), setTimer };
    const store = storage.open(clock, () => 5);
    const hold = (session: string) => (sessions.push(session), store.hold(session));
    const note = (result: Promise<unknown>): Promise<unknown> =>
      result
        .catch(({ code, definite }: PageError) => `${code} ${definite}`)
        .then((each) => outcomes.push(each));
    const stored = {
      callStore: { ...store, hold, ...change(store) },
      viewStore: storage.openViews(clock, () => 5),
    };
    const page = connectPage<typeof app>("http://app.test/kvorum", {
      ...network.optionsFor("websocket"),
      ...stored,
      clock,
      random: { next: () => Math.random() },
      token: "ada",
      persist: keepCalls({ onRestored: ({ result }) => note(result) }),
      onError: (error) => errors.push((error as PageError).code),
      ...options,
    });
    const room = page.rooms.get("a");
    const cutOff = (): unknown => network.silent.add(app);
    return {
      page,
      room,
      network,
      outcomes,
      errors,
      say: (...texts: string[]) => texts.forEach((text) => void note(room.call.say(text))),
      /** It has logged in, and knows that it is offline. */
      async goOffline() {
        room.subscribe(() => undefined);
        await room.read();
        cutOff();
        await sim.until("it is offline", () => page.status === "offline");
      },
      cutOff,
      restore: () => network.silent.clear(),
      async crash(after = 100) {
        await sim.sleep(after);
        isAlive = false;
        cutOff();
        for (const session of sessions) storage.locks.delete(session);
      },
    };
  }

  /** Waits for the store to become empty. */
  async function lines(): Promise<string[]> {
    await sim.until("no call is kept", () => storage.calls.size === 0);
    await sim.sleep(1000);
    return sim.db.rooms.get("a").call.list();
  }
  return { sim, storage, openTab, lines };
}

const inBrowser = (body: (browser: Awaited<ReturnType<typeof browserOf>>) => Promise<void>) => () =>
  simulate({ keyspaces, seeds: 1, faults: [], timeLimit: 900_000 }, async (sim) =>
    body(await browserOf(sim)),
  );

test(
  "two new tabs both send the calls of two ended ones, which run once, in order and before their own",
  inBrowser(async ({ sim, openTab, lines }) => {
    const first = openTab();
    await first.goOffline();
    first.say("1", "rude", "2");
    await first.crash();
    // This one never logs in, so its token has to tell whose call it is.
    const second = openTab();
    second.cutOff();
    second.say("3");
    await second.crash();
    const [third, fourth] = [openTab(), openTab()];
    third.say("4");
    expect(await lines()).toEqual(["ada 1", "ada 2", "ada 3", "ada 4"]);
    // The store is empty once either tab has the outcomes.
    await sim.until("the other tab has them too", () => fourth.outcomes.length === 4);
    expect(fourth.outcomes.toSorted()).toEqual([1, 2, 3, expect.stringMatching(/ true$/)]);
  }),
);

test(
  "an open tab leaves the calls of a living one alone, and takes them when it has crashed",
  inBrowser(async ({ sim, openTab, lines }) => {
    const [first, second] = [openTab(), openTab()];
    second.room.subscribe(() => undefined);
    await first.goOffline();
    first.say("1");
    await sim.sleep(20_000);
    expect(second.room.view).toEqual([]);
    await first.crash();
    expect([await lines(), second.outcomes]).toEqual([["ada 1"], [1]]);
  }),
);

test(
  "without locks, a tab whose call another has taken still learns its outcome",
  inBrowser(async ({ sim, openTab, lines }) => {
    const noLocks = () => ({ held: () => Promise.resolve(undefined) });
    const first = openTab({}, noLocks);
    await first.goOffline();
    first.say("1");
    await sim.sleep(100);
    openTab({}, noLocks);
    await lines();
    first.restore();
    await sim.until("it has an outcome", () => first.outcomes.length > 0);
    expect([await lines(), first.outcomes]).toEqual([["ada 1"], [1]]);
  }),
);

test(
  "calls outlast a logout, are hidden from the next visitor, and run when theirs is back",
  inBrowser(async ({ sim, openTab, lines }) => {
    let token = "ada";
    const tab = openTab({ token: () => token });
    await tab.goOffline();
    tab.say("1");
    await sim.sleep(100);
    tab.restore();
    for (token of ["", "bob"]) {
      tab.page.reconnect();
      await sim.sleep(10_000);
    }
    await tab.room.call.say("2");
    expect([tab.room.view, tab.outcomes]).toEqual([["bob 2"], ["unknown false"]]);
    token = "ada";
    tab.page.reconnect();
    expect([await lines(), tab.outcomes.at(-1)]).toEqual([["bob 2", "ada 1"], 2]);
  }),
);

test(
  "a call whose visitor no login can prove is reported, and not sent",
  inBrowser(async ({ openTab, lines }) => {
    const first = openTab();
    first.cutOff();
    first.say("1");
    await first.crash();
    const second = openTab({ token: "bob" });
    expect([await lines(), second.outcomes, second.errors]).toEqual([[], [], ["aborted"]]);
  }),
);

test(
  "a call that is no longer stored never runs, though the object does not know it",
  inBrowser(async ({ sim, storage, openTab, lines }) => {
    const tab = openTab();
    await tab.goOffline();
    tab.say("1");
    await tab.page.clearKeptCalls();
    expect(storage.calls.size).toBe(0);
    expectOutput(/so old that the object no longer knows/);
    tab.restore();
    await sim.until("it has an outcome", () => tab.outcomes.length > 0);
    expect([await lines(), tab.outcomes]).toEqual([[], ["unknown false"]]);
  }),
);

test.each(["ada", "bob"])("a page of %s deletes an expired call of ada, and reports it", (token) =>
  inBrowser(async ({ openTab, lines }) => {
    const first = openTab({ persist: keepCalls({ maxAge: 1000 }) });
    await first.goOffline();
    first.say("1");
    await first.crash(2000);
    const second = openTab({ token });
    expect([await lines(), second.errors]).toEqual([[], ["aborted"]]);
    expect(second.outcomes).toEqual(token === "ada" ? ["aborted true"] : []);
  })(),
);

test.each([
  ["0.5.0 has kept runs", {}, ["1"]],
  ["0.6.0 has kept expires", { maxAge: undefined }, []],
])("after eight days, a call that %s", (_title, stored, expected) =>
  inBrowser(async ({ storage, openTab, lines }) => {
    const first = openTab();
    await first.goOffline();
    first.say("1");
    await first.crash(2000);
    for (const [id, { maxAge: _maxAge, ...call }] of storage.calls)
      storage.calls.set(id, { ...call, ...stored, madeAt: call.madeAt - 8 * 86_400_000 });
    openTab();
    expect((await lines()).length).toBe(expected.length);
  })(),
);

test.each(["at the start", "later", "with an unstamped call"])(
  "storage that stalls %s holds up no view, and no call that it could bring back without its stamp",
  (when) =>
    inBrowser(async ({ sim, storage, openTab, lines }) => {
      let resume!: () => void;
      const stall = new Promise<void>((resolve) => (resume = resolve));
      let gate = when === "at the start" ? stall : Promise.resolve();
      const tab = openTab({}, (store) => ({
        read: () => gate.then(() => store.read()),
        write: (changes) => gate.then(() => store.write(changes)),
      }));
      const waits = when === "with an unstamped call";
      if (when !== "at the start") await (waits ? tab.goOffline() : tab.room.read());
      gate = stall;
      tab.say("1", "rude", "2");
      tab.restore();
      await tab.room.read();
      await sim.sleep(8000);
      expect([tab.outcomes.length, tab.errors]).toEqual([waits ? 0 : 3, ["storage-failed"]]);
      await expect(
        openTab({}, () => ({ read: () => new Promise(() => undefined) })).page.clearKeptCalls(),
      ).rejects.toMatchObject({ code: "storage-failed" });
      resume();
      await sim.sleep(1000);
      expect(await lines()).toEqual(["ada 1", "ada 2"]);
      await tab.goOffline();
      tab.say("3");
      await sim.until("calls are kept again", () => storage.calls.size === 1);
    })(),
);

const FORGOTTEN = extent<[number, unknown][]>({ gate: [], soak: [[11 * 60_000, "unknown false"]] });

test.each([[1000, 1], ...FORGOTTEN])(
  "a call that has run unanswered does not run again %i ms later",
  (pause, outcome) =>
    inBrowser(async ({ sim, openTab, lines }) => {
      const first = openTab();
      await first.room.read();
      first.network.onSent = (_link, text) => text.includes('"call"') && setTimeout(first.cutOff, 11);
      first.say("1");
      await first.crash();
      await sim.sleep(pause);
      const other = openTab({ token: "bob" });
      await other.room.call.say("2");
      const second = openTab();
      expect([await lines(), second.outcomes]).toEqual([["ada 1", "bob 2"], [outcome]]);
    })(),
);

test(
  "after a reload, the first view has the effect of a call that was predicted",
  inBrowser(async ({ sim, openTab }) => {
    const first = openTab();
    await first.goOffline();
    void first.room.optimistic((view) => [...view, "ada 1"]).say("1");
    await first.crash();
    const views = new Set<unknown>();
    const second = openTab({}, (store) => ({
      write: (changes) => sim.sleep(500).then(() => store.write(changes)),
    }));
    second.room.subscribe(({ view }) => view && views.add(view));
    await second.room.read();
    expect([...views]).toEqual([["ada 1"]]);
  }),
);

test(
  "a stream that has begun is no longer kept, and goes on after a break",
  inBrowser(async ({ sim, storage, openTab }) => {
    const tab = openTab();
    const stream = tab.room.call.count();
    await stream.next();
    await sim.until("it is not kept", () => storage.calls.size === 0);
    tab.network.links[0]!.isSilent = true;
    let last = 0;
    for await (const item of stream) expect(item).toBe(++last);
    expect(last).toBe(99);
  }),
);

test(
  "a call that has timed out is not sent by a later page",
  inBrowser(async ({ sim, storage, openTab }) => {
    const tab = openTab({ timeout: 1000 });
    await tab.goOffline();
    tab.say("1");
    await sim.until("it has failed", () => tab.outcomes.length > 0);
    expect([tab.outcomes, storage.calls.size]).toEqual([["unreachable true"], 0]);
  }),
);

test.each(["full", "forbidden"])(
  "with storage that is %s, calls go on from memory, which is reported",
  (state) =>
    inBrowser(async ({ sim, openTab, lines }) => {
      let isBroken = state === "forbidden";
      const refuse = (): Promise<never> => Promise.reject(new Error(state));
      const tab = openTab({}, (store) => ({
        ...(state === "forbidden" && { read: refuse }),
        write: (changes) =>
          isBroken && (state === "forbidden" || changes.some(([, change]) => change))
            ? refuse()
            : store.write(changes),
      }));
      await tab.goOffline();
      tab.say("1");
      await sim.sleep(100);
      isBroken = true;
      tab.say("2");
      tab.restore();
      await sim.until("both have outcomes", () => tab.outcomes.length === 2);
      expect([await lines(), tab.outcomes, tab.errors]).toEqual([
        ["ada 1", "ada 2"],
        [1, 2],
        ["storage-failed"],
      ]);
    })(),
);

test.each(["is answered", "loses its answer", "was sent by another tab", "cannot be noted"])(
  "storage is lost while a call waits, which %s: no page gives it a later stamp",
  (fate) =>
    inBrowser(async ({ sim, storage, openTab, lines }) => {
      let isLost = false;
      const refuse = (): Promise<never> => Promise.reject(new Error("lost"));
      const first = openTab({}, (store) => ({
        read: () => (isLost ? refuse() : store.read()),
        write: (changes) => (isLost ? refuse() : store.write(changes)),
        ...(fate === "cannot be noted" && { setNote: () => undefined }),
      }));
      // An object that has forgotten a call would run it again with a later stamp.
      const stamps: number[] = [];
      const watched = (tab: typeof first): typeof first => {
        tab.network.onSent = (_link, text) => {
          const stamp = Number(/"stamp":(\d+)/.exec(text)?.[1]);
          if (stamp > 0) stamps.push(stamp);
          if (stamp > 0 && tab === first && fate === "loses its answer") setTimeout(first.cutOff, 11);
        };
        return tab;
      };
      await watched(first).goOffline();
      first.say("1");
      await sim.sleep(100);
      isLost = true;
      if (fate === "was sent by another tab") {
        storage.locks.clear();
        watched(openTab());
        await lines();
      }
      if (fate === "cannot be noted") expectOutput(/so old that the object no longer knows/);
      first.restore();
      await sim.until("it is sent", () => (fate === "loses its answer" ? stamps : first.outcomes).length > 0);
      await first.crash();
      const second = watched(openTab());
      expect(await lines()).toEqual(["ada 1"]);
      expect([...first.outcomes, ...second.outcomes]).toEqual(
        fate === "cannot be noted" ? ["unknown false", 1] : [1],
      );
      expect(Math.max(...stamps)).toBe(stamps[0]);
      // A page that cannot read the store also notes a call that is gone already.
      expect(storage.notes.size).toBe(fate === "was sent by another tab" ? 1 : 0);
    })(),
);

test(
  "a page that has lost its storage leaves an old call of an earlier page to the next one",
  inBrowser(async ({ sim, openTab, lines }) => {
    const first = openTab();
    await first.goOffline();
    first.say("1");
    await first.crash();
    await sim.sleep(660_000);
    expectOutput(/so old that the object no longer knows/);
    const second = openTab({}, () => ({ write: () => Promise.reject(new Error("lost")) }));
    await sim.until("it has an outcome", () => second.outcomes.length > 0);
    await second.crash();
    const third = openTab();
    expect([await lines(), second.outcomes, third.outcomes]).toEqual([["ada 1"], ["unknown false"], [1]]);
  }),
);

test("a kept view expires after maxAge, however often it is shown", () =>
  simulate({ keyspaces, seed: 1, faults: [], nodes: 1 }, async (sim) => {
    const { openTab } = await browserOf(sim);
    const shown: unknown[] = [];
    for (const isOffline of [false, true, true]) {
      const tab = openTab({ persist: keepCalls({ maxAge: 25_000, views: true }) });
      if (isOffline) tab.cutOff();
      tab.room.subscribe(() => undefined);
      await tab.crash(11_000);
      shown.push(tab.room.view);
    }
    expect(shown).toEqual([[], [], undefined]);
  }));
