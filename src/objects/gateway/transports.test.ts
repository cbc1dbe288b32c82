/** One suite for both transports: the page's real client at two gateways, behind a balancer without stickiness. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import * as publishers from "../../client/channels/publisher.ts";
import { channel, context, served, servedContext } from "../../entries/client.ts";
import { gateway, type GatewayLimits } from "../../entries/gateway.ts";
import { connectPage, type PageOptions } from "../../entries/page.ts";
import { simulate, type Simulation } from "../../entries/testing.ts";
import { anyArguments } from "../../sim/workloads/objects/any-arguments.ts";
import { ACCESS, type Accessible, type ObjectAccess } from "../classes/access.ts";
import { Network } from "./network.testkit.ts";
import type { RequestHead } from "../protocol/http.ts";

const sleep = (duration: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, duration));

class Room {
  lines: string[] = [];
  visits: string[] = [];

  say(text: string): number {
    return this.lines.push(text);
  }
  async sayLater(text: string, duration: number): Promise<void> {
    await sleep(duration);
    this.say(text);
  }
  count(): number {
    return this.lines.length;
  }
  async ponder(duration: number): Promise<void> {
    await sleep(duration);
  }
  async *answer(question: string, words: number, wait: number, pause: number): AsyncGenerator<number> {
    this.lines.push(question);
    await sleep(wait);
    for (let word = 0; word < words; word++) yield await sleep(pause).then(() => word);
    this.lines.push("answer");
  }
  erase(): void {
    servedContext().erase();
  }
  join(): void {
    this.visits.push(`+${context().caller!.id}`);
  }
  leave(): void {
    this.visits.push(`-${context().caller!.id}`);
  }
  log(): string[] {
    return this.visits;
  }
}

const keyspaces = {
  rooms: served(Room, {
    shards: 1,
    readOnly: ["count"],
    schemas: anyArguments("say", "sayLater", "ponder", "answer"),
  }),
  forwarded: channel<unknown>({ name: "kvorum:keyspace:rooms:pipes" }),
};
const rooms = {
  expose: ["say", "sayLater", "count", "ponder", "answer", "erase"],
  allow: () => true,
  view: ({ lines }: { readonly lines: readonly string[] }) => lines,
  presence: {
    show: ({ id }: { id: string }) => ({ id }),
    state: z.number(),
    events: z.string(),
    join: "join",
    leave: "leave",
  },
} as const;

/** Its followers show no change while `lag.isOn`, as when the object's server is slow to tell them. */
function lagging(keyspace: Accessible, lag: { readonly isOn: boolean }): void {
  const access = keyspace[ACCESS]();
  const follow = access.follow.bind(access);
  const lagged: ObjectAccess["follow"] = (name, onChange) =>
    new Proxy(follow(name, onChange), {
      get(follower, member) {
        if (lag.isOn && member === "state") return null;
        const value: unknown = Reflect.get(follower, member);
        return typeof value === "function" ? value.bind(follower) : value;
      },
    });
  Object.defineProperty(keyspace, ACCESS, { value: () => Object.assign(access, { follow: lagged }) });
}

async function siteOf(
  sim: Simulation<typeof keyspaces>,
  transport: Transport,
  limits: Partial<GatewayLimits>,
) {
  const errors: unknown[] = [];
  const lag = { isOn: false };
  const onError = (error: unknown): void => void errors.push(error);
  await sim.spawn("server", (db) => db.rooms.serve()).ready();
  const processes = ["first", "second"].map((name) =>
    sim.spawn(name, (db) => {
      lagging(db.rooms, lag);
      return gateway(db, {
        authenticate: ({ token }) => ({ id: token }),
        objects: { rooms },
        limits,
        onError,
      });
    }),
  );
  const apps = await Promise.all(processes.map((process) => process.ready()));

  /** Its connection is at the first gateway. */
  async function open(token: string, options: PageOptions = {}) {
    const network = new Network(apps);
    network.isBuffering = transport === "buffered http";
    const page = connectPage<(typeof apps)[0]>("http://app.test/kvorum", {
      ...network.optionsFor(transport === "websocket" ? transport : "http"),
      random: { next: () => Math.random() },
      token,
      onError,
      ...options,
    });
    const room = page.rooms.get("a");
    /** When the page has lost its connection. */
    const losses: number[] = [];
    let last = page.status;
    page.subscribe(({ status }) => {
      if (status === "offline" && last !== status) losses.push(Date.now());
      last = status;
    });
    room.subscribe(() => undefined);
    await room.read();
    return { network, page, room, losses };
  }
  return { sim, errors, lag, processes, apps, open, ...(await open("ada")) };
}

const TRANSPORTS = ["websocket", "http", "buffered http"] as const;
type Transport = (typeof TRANSPORTS)[number];
type Site = Awaited<ReturnType<typeof siteOf>>;

const on = (transport: Transport, body: (site: Site) => Promise<void>, limits: Partial<GatewayLimits> = {}) =>
  simulate({ keyspaces, seed: 1, faults: [], nodes: 1, timeLimit: 200_000 }, async (sim) => {
    const site = await siteOf(sim, transport, limits);
    await body(site);
    expect(site.errors).toEqual([]);
  });

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);

/** The lines of the response, or the status of a refusal. */
async function post(app: Site["apps"][0], body: string): Promise<string> {
  const headers = { "content-type": "application/x-ndjson" };
  const response = await app.fetch(new Request("http://app.test", { method: "POST", headers, body }));
  return response.ok ? (await response.text()).trim() : `${response.status}`;
}

const lastRequestOf = ({ links }: Network): RequestHead =>
  JSON.parse(links.at(-1)!.sent.split("\n")[0]!) as RequestHead;

/** Counts what gateways publish for each other, and loses the message that follows `loseAfter` others. */
function watchForwarding() {
  const forwarding = { bytes: 0, lost: 0, loseAfter: -1 };
  const { publisherOf } = publishers;
  const spy = vi.spyOn(publishers, "publisherOf").mockImplementation((...owner) => {
    const publisher = publisherOf(...owner);
    const publish: typeof publisher.publish = (channel, message, ...rest) => {
      if (new TextDecoder().decode(channel).includes("pipes:")) {
        if (forwarding.loseAfter-- === 0) return Promise.resolve(++forwarding.lost);
        forwarding.bytes += (message as Uint8Array).length;
      }
      return publisher.publish(channel, message, ...rest);
    };
    return { publish } as typeof publisher;
  });
  onTestFinished(() => spy.mockRestore());
  return forwarding;
}

/** A browser without Web Locks, whose tabs all poll. */
function stubPollingTab(): void {
  vi.stubGlobal("document", { hasFocus: () => false });
  vi.stubGlobal("navigator", {});
  onTestFinished(() => void vi.unstubAllGlobals());
}

describe.each(TRANSPORTS)("over %s", (transport) => {
  test("calls run in order, a result never precedes its view, and a predicted effect is never shown twice", () =>
    on(transport, async ({ room, losses }) => {
      const lengths: number[] = [];
      room.subscribe(({ view }) => void lengths.push(view!.length));
      const say = async (at: number): Promise<void> => {
        expect(await room.optimistic((lines) => [...lines, "?"]).say(`${at}`)).toBe(at + 1);
        expect(room.view![at]).toBe(`${at}`);
      };
      for (const at of upTo(5)) await say(at);
      await Promise.all(upTo(100).map((at) => say(5 + at)));
      expect(lengths).toEqual(lengths.toSorted((a, b) => a - b));
      expect([lengths.at(-1), losses]).toEqual([105, []]);
    }));

  test.each([false, true])(
    "a read waits for its own page's earlier calls, and no others (reconnects: %s)",
    (reconnects) =>
      on(transport, async ({ network, processes, room, losses, open }) => {
        const other = await open("bob");
        const calls = [room.call.sayLater("a", 4_000), room.call.sayLater("b", 9_000), room.call.count()];
        await sleep(500);
        expect(await other.room.call.count()).toBe(0);
        if (reconnects) {
          processes[0]!.pause();
          network.silent.add(network.gateways.shift()!);
        }
        expect([(await Promise.all(calls))[2], losses.length]).toEqual([2, Number(reconnects)]);
      }),
  );

  test("a result waits for the view that shows its effect, unless the view is reported offline first", () =>
    on(transport, async ({ sim, room, lag, errors }) => {
      lag.isOn = true;
      const late = room.call.say("late").then(() => room.view);
      await sim.sleep(6_000);
      lag.isOn = false;
      await sim.db.rooms.get("a").call.say("next");
      expect(await late).toEqual(["late", "next"]);
      lag.isOn = true;
      expect([await room.call.say("unseen"), room.status]).toEqual([3, "offline"]);
      expect(String(errors.pop())).toContain("No view has shown the effect");
    }));

  test("a call that erases its object is answered with the empty view, and so is the next", () =>
    on(transport, async ({ room }) => {
      await room.call.say("old");
      const began = Date.now();
      await room.call.erase();
      expect(room.view).toEqual([]);
      expect([await room.call.say("new"), room.view]).toEqual([1, ["new"]]);
      expect(Date.now() - began).toBeLessThan(500);
    }));

  test.each([
    ["soon", 200],
    ["late", 3_000],
  ])("the predicted effect of a stream is never shown twice if its first item comes %s", (_, wait) =>
    on(transport, async ({ room }) => {
      const shown = new Set<string>();
      const items = room.optimistic((lines) => [...lines, "why?"]).answer("why", 3, wait, 100);
      room.subscribe(({ view }) => void shown.add(view!.join()));
      shown.add(room.view!.join());
      expect(await all(items)).toEqual([0, 1, 2]);
      expect([...shown]).toEqual(["why?", "why", "why,answer"]);
    }),
  );

  test("pages join, announce and emit, and one that closes leaves at once", () =>
    on(transport, async ({ sim, room, open, apps }) => {
      const bob = await open("bob");
      const heard: unknown[] = [];
      room.onEvent((data) => heard.push(data));
      bob.room.announce(7);
      bob.room.emit("hello");
      await sim.until("the state arrives", () => room.present[1]?.state === 7 && heard.length > 0);
      void bob.room.call.say("last").catch(() => undefined);
      await sim.sleep(0);
      bob.page.close();
      await sim.sleep(500);
      expect([room.present.length, room.view, heard]).toEqual([1, ["last"], ["hello"]]);
      expect(await sim.db.rooms.get("a").call.log()).toEqual(["+ada", "+bob", "-bob"]);
      expect(apps.map(({ status }) => status.connections)).toEqual([1, 0]);
    }));

  test("frequent announcements delay neither calls, nor events, nor other announcements", () =>
    on(
      transport,
      async ({ sim, page, room, open }) => {
        const [other, watched] = [page.rooms.get("b"), (await open("bob")).page.rooms.get("b")];
        for (const object of [other, watched]) object.subscribe(() => undefined);
        let x = 0;
        const pointer = setInterval(() => [room, other].forEach((object) => object.announce(++x)), 16);
        await sim.sleep(3_000);
        const began = Date.now();
        await room.call.say("now");
        expect(Date.now() - began).toBeLessThan(200);
        expect(room.emit("now")).toBe(true);
        expect(x - watched.present.find(({ visitor }) => visitor.id === "ada")!.state!).toBeLessThan(60);
        clearInterval(pointer);
      },
      { rate: 20 },
    ));

  test.each([
    ["wait", {}],
    ["have timed out", { timeout: 1_000 }],
  ])("calls of a slow object that %s do not hold up another object's", (_, options) =>
    on(
      transport,
      async ({ sim, open }) => {
        const { page } = await open("bob", options);
        for (const _call of upTo(10))
          page.rooms
            .get("slow")
            .call.ponder(20_000)
            .catch(() => undefined);
        await sim.sleep(1_500);
        const began = Date.now();
        expect(await Promise.all(upTo(3).map(() => page.rooms.get("b").call.say("x")))).toEqual([1, 2, 3]);
        expect(Date.now() - began).toBeLessThan(1_000);
      },
      { openCalls: 4 },
    ),
  );

  test("a large call and its large view get through a slow network without a reconnect", () =>
    on(transport, async ({ network, room, losses }) => {
      network.bytesPerSecond = 8_000;
      network.maxResponseMs = 15_000;
      network.links[0]!.cut?.();
      const text = `${"x".repeat(160_000)}${"a😀".repeat(10_000)}`;
      expect(await Promise.all([room.call.say(text), room.call.say("next")])).toEqual([1, 2]);
      expect([room.view![0] === text, losses]).toEqual([true, []]);
    }));

  test("a slow call causes no reconnect, but a call at a paused gateway moves to another within 5 s", () =>
    on(transport, async ({ sim, network, processes, apps, room, losses }) => {
      await room.call.ponder(7_000);
      expect(losses).toEqual([]);
      const began = Date.now();
      processes[0]!.pause();
      network.silent.add(apps[0]!);
      const said = room.call.say("once");
      await sim.until("the page notices", () => losses.length > 0);
      expect(losses[0]! - began).toBeLessThan(5_000);
      network.gateways.shift();
      expect(await said).toBe(1);
    }));

  test("a call moves to another gateway within 5 s if its own loses the cluster", () =>
    on(transport, async ({ processes, room, losses }) => {
      const began = Date.now();
      processes[0]!.cutOff();
      expect(await room.call.say("once")).toBe(1);
      expect(losses[0]! - began).toBeLessThan(5_000);
    }));

  test.each(["loses the cluster", "loses the page's frames"])(
    "a stream goes on without a gap at another gateway if its own %s",
    (fault) =>
      on(transport, async ({ network, processes, room }) => {
        const items = room.call.answer("why", 100, 0, 20);
        await items.next();
        if (fault === "loses the cluster") processes[0]!.cutOff();
        else for (const link of network.links) link.isSilent = true;
        expect(await all(items)).toEqual(upTo(100).slice(1));
        expect(await room.call.say("then")).toBe(3);
      }),
  );

  test("a stream whose page stays away is cancelled", () =>
    on(transport, async ({ sim, network, apps, room }) => {
      const items = room.call.answer("why", 100, 0, 20);
      await items.next();
      for (const app of apps) network.silent.add(app);
      await expect(all(items)).rejects.toMatchObject({ code: "unknown" });
      await sim.sleep(30_000);
      network.silent.clear();
      expect(await room.call.say("then")).toBe(2);
    }));

  test("a stream is paced by its reader, and completes while its gateway drains", () =>
    on(transport, async ({ sim, room, apps }) => {
      const items = room.call.answer("why", 100, 0, 10);
      await sim.sleep(2_000);
      const drained = apps[0]!.drain();
      await sim.sleep(500);
      expect(apps[0]!.status).toMatchObject({ state: "draining", connections: 1 });
      expect(await all(items)).toEqual(upTo(100));
      await drained;
      expect(await room.call.say("moved")).toBe(3);
    }));

  test("a page of a gateway that drains is soon at another, although the balancer chooses the first five more times", () =>
    on(transport, async ({ apps, network, page }) => {
      const offline = new Promise((resolve) =>
        page.subscribe(({ status }) => status === "live" || resolve(0)),
      );
      network.gateways.splice(1);
      const drained = apps[0]!.drain();
      await offline;
      const [began, links] = [Date.now(), network.links.length];
      while (network.links.length < links + 5) await sleep(1);
      network.gateways[0] = apps[1]!;
      while (page.status !== "live") await sleep(1);
      expect(Date.now() - began).toBeLessThan(transport === "buffered http" ? 1500 : 500);
      await drained;
    }));

  test("a page that goes silent leaves, and the gateway keeps nothing of it", () =>
    on(transport, async ({ sim, network, apps }) => {
      for (const app of apps) network.silent.add(app);
      await sim.sleep(22_000);
      expect(await sim.db.rooms.get("a").call.log()).toEqual(["+ada", "-ada"]);
      expect(apps[0]!.status.objects).toBe(0);
    }));
});

describe("over http alone", () => {
  test("where no proxy buffers, the first response stays open, also for a page that opens nothing", () =>
    on("http", async ({ sim, apps }) => {
      const network = new Network(apps);
      const page = connectPage("http://app.test/kvorum", { ...network.optionsFor("http"), token: "bob" });
      page.subscribe(() => undefined);
      await sim.sleep(12_000);
      expect(network.links.filter(({ sent }) => sent.includes('"listen"'))).toHaveLength(1);
    }));

  test("a large call takes few round trips", () =>
    on("http", async ({ network, room }) => {
      await room.call.say("語".repeat(80_000));
      expect(network.links.filter(({ sent }) => sent.includes("語")).length).toBeLessThan(4);
    }));

  test.each(["http", "buffered http"] as const)(
    "over %s, the connection survives the loss of any one message between gateways",
    (transport) =>
      on(transport, async ({ sim, network, room, losses }) => {
        network.gateways.shift();
        network.links[0]!.cut!();
        const forwarding = watchForwarding();
        for (const at of upTo(24)) {
          await sim.sleep(1_300);
          forwarding.loseAfter = at % 12;
          const began = Date.now();
          expect(await room.call.say(at < 12 ? "short" : "long".repeat(1_000))).toBe(at + 1);
          expect(Date.now() - began).toBeLessThan(4_000);
        }
        expect(losses).toEqual([]);
        expect(forwarding.lost).toBeGreaterThan(12);
      }),
  );

  test("a long request is forwarded to another gateway only if its page is logged in", () =>
    on("http", async ({ network, apps }) => {
      const anonymous = { key: "x".repeat(32), mode: "send", sent: 0, received: 0 };
      const { home } = JSON.parse(await post(apps[0]!, JSON.stringify(anonymous))) as RequestHead;
      const forwarding = watchForwarding();
      const upload = (request: object): Promise<string> =>
        post(
          apps[1]!,
          `${JSON.stringify({ ...request, home, mode: "send", sent: 0 })}\n${"x".repeat(250_000)}`,
        );
      expect([await upload(anonymous), await upload({ ...anonymous, key: "y".repeat(32) })]).toEqual([
        "",
        "{}",
      ]);
      expect(forwarding.bytes).toBeLessThan(2_000);
      const repeated = await Promise.all(upTo(50).map(() => upload(lastRequestOf(network))));
      expect(repeated.filter((answer) => answer.includes("home"))).toHaveLength(41);
    }));

  test("no item, view or visit is lost when a proxy cuts responses, whichever gateway gets the next request", () =>
    on("http", async ({ sim, network, open }) => {
      const cutting = new Network(network.gateways);
      cutting.maxResponseMs = 700;
      const { room, losses } = await open("bob", cutting.optionsFor("http"));
      expect(await all(room.call.answer("why", 100, 0, 50))).toEqual(upTo(100));
      expect([room.view, losses]).toEqual([["why", "answer"], []]);
      expect(await sim.db.rooms.get("a").call.log()).toEqual(["+ada", "+bob"]);
      const listening = cutting.links.filter(({ sent }) => sent.includes('"listen"'));
      expect(new Set(listening.map((link) => link.gateway)).size).toBe(2);
    }));

  test("a view that exceeds the size of one message between gateways is forwarded whole", () =>
    on("http", async ({ sim, network, open }) => {
      const cutting = new Network(network.gateways);
      cutting.maxResponseMs = 1_000;
      const { room, losses } = await open("bob", cutting.optionsFor("http"));
      cutting.gateways.shift();
      await sim.sleep(1_500);
      await Promise.all(upTo(6).map(() => sim.db.rooms.get("a").call.say("é".repeat(100_000))));
      await sim.until("the view arrives", () => room.view!.length === 6);
      expect([room.view!.join("").length, losses]).toEqual([600_000, []]);
    }));

  test.each(["arrives", "does not arrive"])(
    "an unanswered request that %s is repeated, and its call runs once",
    (how) =>
      on("http", async ({ sim, network, room, losses, open }) => {
        const heard: unknown[] = [];
        (await open("bob")).room.onEvent((data) => heard.push(data));
        network.onSent = (link, text) => {
          if (!text.includes('"call"')) return;
          network.onSent = () => undefined;
          setTimeout(() => (link.isSilent = true), how === "arrives" ? 15 : 0);
        };
        room.emit("hello");
        expect([await room.call.say("first"), await room.call.say("second"), losses]).toEqual([1, 2, []]);
        await sim.sleep(2_000);
        expect(heard).toEqual(["hello"]);
      }),
  );

  test("a paused gateway behind the balancer delays a call by less than a second", () =>
    on("http", async ({ network, apps, room, losses }) => {
      network.silent.add(apps[1]!);
      for (const at of upTo(6)) {
        const began = Date.now();
        expect(await room.call.say("x")).toBe(at + 1);
        expect(Date.now() - began).toBeLessThan(1_000);
      }
      expect(losses).toEqual([]);
    }));

  test("a page reconnects if the response that carries its views goes silent, although other requests are answered", () =>
    on("http", async ({ network, room, losses }) => {
      network.links[0]!.isSilent = true;
      expect([await room.call.say("once"), room.view, losses.length]).toEqual([1, ["once"], 1]);
    }));

  test("a page connects although a proxy has emptied its first request", () =>
    on("http", async ({ apps, open }) => {
      const { fetch } = new Network(apps).optionsFor("http");
      let requests = 0;
      const { room } = await open("bob", {
        fetch: (url, init) => fetch!(url, requests++ === 0 ? { ...init, body: "" } : init),
      });
      expect(await room.call.say("here")).toBe(1);
    }));

  test("a request that is malformed, names no connection or skips frames changes nothing", () =>
    on("http", async ({ network, apps, room, losses }) => {
      const known = lastRequestOf(network);
      const answerTo = (body: string): Promise<string> => post(apps[1]!, body);
      const wrong = [{ key: "x".repeat(32) }, { sent: 99 }, { received: 99 }, { home: "none" }, { sent: -1 }];
      const bodies = wrong.map((fields) => JSON.stringify({ ...known, mode: "close", ...fields }));
      const answers = await Promise.all([...bodies, "null", "x".repeat(300_000)].map(answerTo));
      expect(answers).toEqual(["{}", "{}", "{}", "{}", "400", "400", "413"]);
      expect([await room.call.say("still here"), losses]).toEqual([1, []]);
    }));

  test("a user of the cluster can neither read nor forge what gateways forward to each other", () =>
    on("http", async ({ sim, network, apps, room, losses }) => {
      const heard: unknown[] = [];
      const subscription = sim.db.forwarded.subscribe({ pattern: "*" });
      await subscription.started();
      const topics = new Set<string>();
      const listening = (async (): Promise<void> => {
        for await (const event of subscription)
          if (event.kind === "message") {
            heard.push(event.value);
            topics.add(event.topic!);
          }
      })();
      network.gateways.shift();
      await room.call.say("private");
      const known = lastRequestOf(network);
      await post(apps[1]!, JSON.stringify({ ...known, mode: "poll" }));
      subscription.close();
      await listening;
      expect(topics.size).toBe(2);
      expect(JSON.stringify(heard)).not.toMatch(new RegExp(`private|${known.key}`));

      const forged = heard.map((message) => ({ ...(message as object), from: "other" }));
      for (const topic of topics)
        for (const message of [null, { type: "request" }, ...forged])
          await sim.db.forwarded.topic(topic).publish(message);
      expect([await room.call.say("next"), losses]).toEqual([2, []]);
    }));

  test("a new connection is refused if its key is already in use", () =>
    on("http", async ({ network, apps }) => {
      const { key } = lastRequestOf(network);
      expect(await post(apps[0]!, JSON.stringify({ key, mode: "poll", sent: 0, received: 0 }))).toBe("{}");
    }));

  test("the sockets of ended connections are limited in number, and expire despite further requests", () =>
    on(
      "http",
      async ({ sim, apps }) => {
        const request = (at: number): RequestHead => ({
          key: `${at}`.repeat(16),
          mode: "send",
          sent: 0,
          received: 0,
        });
        const answers: string[] = [];
        for (const at of upTo(5))
          answers.push(await post(apps[1]!, `${JSON.stringify(request(at))}\nnonsense`));
        expect(answers.map((answer) => answer.includes("home"))).toEqual([true, true, true, true, false]);
        const again = JSON.stringify({ ...request(0), ...(JSON.parse(answers[0]!) as object) });
        await sim.sleep(5_000);
        expect(await post(apps[1]!, again)).toBe(answers[0]);
        await sim.sleep(5_000);
        expect(await post(apps[1]!, again)).toBe("{}");
      },
      { totalConnections: 2 },
    ));

  test("the rate at which a page can have unconfirmed frames sent again is limited", () =>
    on("http", async ({ sim, network, apps }) => {
      await sim.db.rooms.get("a").call.say("large");
      await sim.sleep(100);
      const again = JSON.stringify({ ...lastRequestOf(network), mode: "poll" });
      const answers = await Promise.all(upTo(300).map(() => post(apps[0]!, again)));
      expect(answers.filter((answer) => answer.includes("large")).length).toBe(100);
    }));

  test("a tab that polls gets the end of a stream from a gateway that drains", () => {
    stubPollingTab();
    return on("http", async ({ sim, apps, room }) => {
      const items = all(room.call.answer("why", 10, 0, 110));
      await sim.sleep(500);
      await apps[0]!.drain();
      expect(await items).toEqual(upTo(10));
    });
  });

  test("a tab that polls gets a large view over a slow network", () => {
    stubPollingTab();
    return on("http", async ({ sim, network, room, losses }) => {
      network.bytesPerSecond = 8_000;
      await sim.db.rooms.get("a").call.say("語".repeat(40_000));
      await sim.sleep(20_000);
      expect([room.view!.length, losses]).toEqual([1, []]);
    });
  });
});
