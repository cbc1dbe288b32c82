/** Pages and gateways of the last release beside today's, on real sockets. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { WebSocket } from "ws";
import { z } from "zod";
import type { PageOptions } from "../../../src/entries/page.ts";
import { hasRelease, RELEASE_IN_HISTORY } from "../../cluster/released.testkit.ts";
import { missing } from "../../requirements.ts";
import { type Build, released, startNode, TODAY } from "./builds.testkit.ts";

class Price {
  cents = 150;

  get euros(): number {
    return this.cents / 100;
  }
  toJSON() {
    return { euros: this.euros };
  }
}

class Room {
  lines: string[] = [];

  say(text: string): number {
    return this.lines.push(text);
  }
  async *count(): AsyncGenerator<number> {
    for (let item = 0; item < 100; item++) yield await Promise.resolve(item);
  }
}

class Hall {
  left = 0;

  exit(): void {
    this.left++;
  }
  count(): number {
    return this.left;
  }
}

const cluster = await startNode();
const BUILDS = { "today's": () => Promise.resolve(TODAY), "the released": released };
let names = 0;

/** A gateway that also serves the objects. */
async function start({ connect, served, gateway }: Build) {
  const rooms = served(Room, { shards: 1, schemas: { say: z.tuple([z.string()]) } });
  const db = await connect(cluster, { keyspaces: { rooms }, ensure: true });
  await db.rooms.serve();
  const app = gateway(db, {
    authenticate: ({ token }) => ({ id: token }),
    objects: {
      rooms: {
        expose: ["say", "count"],
        allow: () => true,
        view: ({ lines }) => lines,
        presence: { show: () => ({ price: new Price() }) },
      },
    },
    onError: () => undefined,
  });
  const server = createServer();
  app.attach(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(async () => {
    await app.close();
    server.close().closeAllConnections();
    await db.close();
  });
  return { app, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/kvorum` };
}

function open({ connectPage }: Build, url: string, options: PageOptions) {
  vi.stubGlobal("WebSocket", WebSocket);
  const page = connectPage<Awaited<ReturnType<typeof start>>["app"]>(url, { token: "ada", ...options });
  page.subscribe(() => undefined);
  onTestFinished(() => (page.close(), void vi.unstubAllGlobals()));
  return page;
}

describe.skipIf(missing(RELEASE_IN_HISTORY, !hasRelease()))("beside the last release", () => {
  describe.each([
    ["the released", "today's"],
    ["today's", "the released"],
    ["today's", "today's"],
  ] as const)("%s page at %s gateway", (ofPage, ofGateway) => {
    async function pageWith(options: PageOptions) {
      const { url } = await start(await BUILDS[ofGateway]());
      return open(await BUILDS[ofPage](), url, options);
    }

    test.each(["websocket", "http"] as const)("calls, streams and follows over %s", async (transport) => {
      const room = (await pageWith({ transport })).rooms.get(`room ${++names}`);
      room.subscribe(() => undefined);
      await room.read();
      const long = "é".repeat(30_000);
      expect(await Promise.all([room.call.say(long), room.call.say("next")])).toEqual([1, 2]);
      expect(room.view).toEqual([long, "next"]);
      let sum = 0;
      for await (const item of room.call.count()) sum += item;
      expect(sum).toBe(4950);
    });

    test.each([
      ["a foreign origin", { origin: "https://other.example" }, undefined, "forbidden", /other\.example/],
      ["a body that is not UTF-8", {}, Uint8Array.of(0xff), "bad-request", /UTF-8/],
      ["another content type", { "content-type": "text/plain" }, undefined, "bad-request", /content type/],
    ])("learns that it is refused for %s", async (_reason, headers, body, code, message) => {
      const page = await pageWith({
        transport: "http",
        fetch: (url, init) =>
          fetch(url, {
            ...init,
            ...(body && { body }),
            headers: { ...(init.headers as object), ...headers },
          }),
      });
      await expect.poll(() => page.status).toBe("closed");
      expect(page.error).toMatchObject({ code, message: expect.stringMatching(message) });
    });
  });

  test.each([
    ["the released", /Let proxies pass/],
    ["today's", /cannot be reached/],
  ] as const)("%s page goes on trying while a proxy refuses its requests", async (ofPage, message) => {
    let isRefusing = true;
    const page = open(await BUILDS[ofPage](), (await start(TODAY)).url, {
      transport: "http",
      fetch: (url, init) =>
        isRefusing && new Headers(init.headers).get("content-type") !== "application/json"
          ? Promise.resolve(new Response("Blocked\n", { status: 403 }))
          : fetch(url, init),
    });
    await expect.poll(() => page.error?.message).toMatch(message);
    isRefusing = false;
    expect(await page.rooms.get(`room ${++names}`).call.say("now")).toBe(1);
  });

  test("today's gateway refuses the instances of a released owner, where it can tell them from data", async () => {
    class Card {
      number = "1234";

      get last(): string {
        return this.number.slice(-1);
      }
    }
    class Wallet {
      take(): Card {
        return new Card();
      }
      shown(): Card {
        return new Card();
      }
    }
    const connectAs = ({ connect, served }: Build) =>
      connect(cluster, {
        keyspaces: { wallets: served(Wallet, { shards: 1, classes: { Card } }) },
        ensure: true,
      });
    const [owner, db] = [await connectAs(await released()), await connectAs(TODAY)];
    await owner.wallets.serve();
    const app = TODAY.gateway(db, {
      authenticate: () => null,
      objects: { wallets: { allow: () => true, expose: ["take"], views: { shown: true } } },
      onError: () => undefined,
    });
    onTestFinished(async () => {
      await app.close();
      await Promise.all([owner.close(), db.close()]);
    });
    const wallet = app.as({ id: "ada" }).wallets.get("w", "shown");
    await expect(wallet.call.take()).rejects.toMatchObject({ code: "internal", definite: false });
    await expect(wallet.read()).rejects.toMatchObject({ code: "internal" });
  });

  test("gateways of both builds tell each other who is present", async () => {
    const name = `room ${++names}`;
    const sites = [await start(TODAY), await start(await released())];
    const rooms = sites.map(({ url }, at) => open(TODAY, url, { token: `${at}` }).rooms.get(name));
    for (const room of rooms) room.subscribe(() => undefined);
    await expect
      .poll(() => rooms.flatMap(({ present }) => present.map(({ visitor }) => visitor.price.euros)))
      .toEqual([1.5, 1.5, 1.5, 1.5]);
  });

  test("a visit without a join method leaves once at the released server, and in the released copies", async () => {
    async function dbOf({ connect, served, replicated }: Build) {
      const keyspaces = { halls: served(Hall, { shards: 1 }), copied: replicated(Hall, { shards: 1 }) };
      const db = await connect(cluster, { keyspaces, ensure: true });
      onTestFinished(() => db.close());
      return db;
    }
    const [old, db] = [await dbOf(await released()), await dbOf(TODAY)];
    await old.halls.serve();
    await old.halls.get("hall").call.exit();
    const following = await old.copied.open("hall");
    const errors: Error[] = [];
    const exposure = { allow: () => true, view: () => 0, presence: { leave: "exit" } } as const;
    const app = TODAY.gateway(db, {
      authenticate: ({ token }) => ({ id: token }),
      objects: { halls: exposure, copied: exposure },
      onError: (error) => errors.push(error),
    });
    const page = TODAY.connectPage<typeof app>("http://127.0.0.1/kvorum", {
      token: "ada",
      transport: "http",
      fetch: (url, init) => app.fetch(new Request(url, init)),
    });
    const halls = [page.halls.get("hall"), page.copied.get("hall")];
    for (const hall of halls) hall.subscribe(() => undefined);
    await Promise.all(halls.map((hall) => hall.read()));
    await app.close();
    page.close();
    const later = await (await dbOf(await released())).copied.open("hall");
    const counts = [old.halls.get("hall"), following, later].map(({ call }) => call.count());
    expect([await Promise.all(counts), errors]).toEqual([[2, 1, 1], []]);
  });
});

test("a page that posts a hello without a revision is told to reload", async () => {
  const response = await fetch((await start(TODAY)).url, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify([{ type: "hello", protocol: 1, session: "x".repeat(32) }]),
  });
  expect(await response.json()).toMatchObject([{ type: "bye", error: { code: "outdated" }, retry: false }]);
});
