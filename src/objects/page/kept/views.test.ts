/** Pages that keep their views, at a real gateway in virtual time. */
import { expect, test } from "vitest";
import { z } from "zod";
import { PublicError, served, table, type TablePage } from "../../../entries/client.ts";
import { gateway, paged, type Visitor } from "../../../entries/gateway.ts";
import { keepCalls, type PageOptions } from "../../../entries/page.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";

class Room {
  said: string[] = [];
  isLocked = false;
  rows = table<string>();

  allow(): boolean {
    return !this.isLocked;
  }
  lock(): void {
    this.isLocked = true;
  }
  say(text: string): void {
    if (text === "spam") throw new PublicError("No spam.");
    this.said.push(text);
    this.rows.set(text, text);
  }
  async history(_visitor: Visitor, page: TablePage): Promise<string[]> {
    return (await this.rows.last(1, { ...page, around: "d" })).map(({ key }) => key);
  }
  notes(): string {
    throw new PublicError("Staff only.");
  }
  lines({ id }: Visitor): string[] {
    return [id, ...this.said];
  }
}

const keyspaces = { rooms: served(Room, { shards: 1, schemas: { say: z.tuple([z.string()]) } }) };
/** Until a page knows that it is offline. */
const NOTICE_MS = 11_000;

/** Ada's browser, which has shown the room. */
async function browserOf(sim: Simulation<typeof keyspaces>, namesVisitor: boolean) {
  const server = sim.spawn("server", async (db) => {
    await db.rooms.serve();
    return gateway(db, {
      authenticate: ({ token }) => (token ? { id: token.split(".")[0]! } : null),
      objects: {
        rooms: { expose: ["say"], allow: "allow", views: { lines: true, notes: true, history: paged() } },
      },
    });
  });
  const login = { user: "ada", tokens: 0 };
  const options: { -readonly [Name in keyof PageOptions]: PageOptions[Name] } = {
    token: () => login.user && `${login.user}.${namesVisitor && ++login.tokens}`,
    ...(namesVisitor && { visitor: () => login.user }),
    persist: keepCalls({ views: true }),
  };
  const visitor = sim.visit("browser", server, options);
  const room = () => visitor.page.rooms.get("a", "lines");
  const browser = {
    sim,
    visitor,
    login,
    options,
    room,
    close: (): void => undefined,
    say: (text: string) =>
      void room()
        .optimistic((lines) => [...lines, `${text}?`])
        .say(text),
    async open() {
      browser.close = room().subscribe(() => undefined);
      await sim.sleep(NOTICE_MS);
      return room().view;
    },
    async reload(isOnline = false) {
      await sim.sleep(1_000);
      if (!isOnline) visitor.disconnect();
      visitor.reload();
      return browser.open();
    },
  };
  expect(await browser.open()).toEqual(["ada"]);
  return browser;
}

type Story = (browser: Awaited<ReturnType<typeof browserOf>>) => unknown;

const play = (namesVisitor: boolean, story: Story) =>
  simulate(
    { keyspaces, seed: 1, faults: [], nodes: 1 },
    async (sim) => void (await story(await browserOf(sim, namesVisitor))),
  );

test.each([false, true])(
  "waiting calls show once through reloads, until their effects do (option visitor: %s)",
  (names) =>
    play(names, async (browser) => {
      const { sim, visitor, room, say } = browser;
      visitor.disconnect();
      say("one");
      expect([await browser.reload(), room().status]).toEqual([["ada", "one?"], "offline"]);
      say("two");
      browser.close();
      await sim.sleep(2_000);
      expect(await browser.open()).toEqual(["ada", "one?", "two?"]);
      expect(await browser.reload()).toEqual(["ada", "one?", "two?"]);
      const shown = new Set<unknown>();
      room().subscribe(({ view }) => shown.add(view?.join()));
      visitor.restore();
      await room().read();
      expect([...shown]).toEqual(["ada,one?,two?", "ada,one,two"]);
      expect(await browser.reload()).toEqual(["ada", "one", "two"]);
    }),
);

test("a live view stays kept when another view of its object is refused, or a predicted call", () =>
  play(false, async (browser) => {
    await expect(browser.visitor.page.rooms.get("a", "notes").read()).rejects.toThrow("Staff only.");
    expect(await browser.reload()).toEqual(["ada"]);
    browser.visitor.restore();
    await browser.room().read();
    await expect(
      browser
        .room()
        .optimistic(() => ["spam"])
        .say("spam"),
    ).rejects.toThrow("No spam.");
    expect(await browser.reload()).toEqual(["ada"]);
  }));

test("a kept list knows its ends, and keeps its rows when the page connects", () =>
  play(false, async ({ sim, visitor, room, reload }) => {
    for (const text of "abcdefg") await room().call.say(text);
    const list = () => visitor.page.rooms.get("a", "history");
    list().subscribe(() => undefined);
    await list().read();
    list().loadMore();
    list().loadPrevious();
    await sim.sleep(NOTICE_MS);
    await reload();
    list().subscribe(() => undefined);
    await sim.sleep(1_000);
    expect(list().snapshot()).toMatchObject({ view: [..."cdef"], hasMore: true, hasPrevious: true });
    list().loadMore();
    visitor.restore();
    expect(await list().read()).toEqual([..."cdef"]);
    await sim.until("it has the row that was asked for offline", () => list().view!.join("") === "bcdef");
  }));

const withoutOption: Story = async ({ visitor, options, reload }) => {
  await visitor.page.clearKeptCalls();
  visitor.reload({ persist: keepCalls() });
  await reload(true);
  visitor.disconnect();
  visitor.reload(options);
};

const refusedOnceClosed: Story = async ({ sim, visitor, room, close }) => {
  visitor.disconnect();
  const call = room()
    .optimistic(() => ["spam"])
    .say("spam");
  close();
  await sim.sleep(2_000);
  visitor.restore();
  await expect(call).rejects.toThrow("No spam.");
};

/** A page that is loaded with another login, after which Ada's is back. */
const between =
  (user: string): Story =>
  async (browser) => {
    browser.login.user = user;
    await browser.reload(true);
    browser.login.user = "ada";
  };

test.each<[string, boolean, Story]>([
  ["for another token", false, ({ login }) => (login.user = "bob")],
  ["for another visitor", true, ({ login }) => (login.user = "bob")],
  ["from a page without the option views", false, withoutOption],
  ["with the prediction of a failed call", false, refusedOnceClosed],
  ["for nobody", true, ({ login }) => (login.user = "")],
  ["to another release", true, ({ options }) => (options.release = "next")],
  ["after another login", true, between("bob")],
  ["after a refused login", true, between("")],
  ["after reconnect", true, ({ visitor }) => (visitor.disconnect(), visitor.page.reconnect())],
  [
    "after clearKeptCalls",
    true,
    ({ visitor, room }) => visitor.page.clearKeptCalls().then(() => room().call.say("x")),
  ],
  ["after a refusal", true, ({ sim }) => sim.db.rooms.get("a").call.lock()],
])("no kept view is shown %s", (_, names, story) =>
  play(names, async (browser) => {
    await story(browser);
    expect(await browser.reload()).toBeUndefined();
  }),
);
