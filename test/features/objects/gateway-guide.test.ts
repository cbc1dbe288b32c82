/** The code of docs/guides/gateway.md, on a real node. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import express, { type Request } from "express";
import { jwtVerify, SignJWT } from "jose";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import {
  bytes,
  connect,
  context,
  PublicError,
  register,
  served,
  servedContext,
} from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { connectPage } from "../../../src/entries/page.ts";
import { PASSWORD, served as realNode } from "../queues/served.testkit.ts";

const node = realNode("gateway");

test("the guide's server and page code are in this file", () => {
  const plain = (code: string): string => code.replace(/^import .*|^export /gm, "").replace(/\s+/g, "");
  const guide = readFileSync(new URL("../../../docs/guides/gateway.md", import.meta.url), "utf8");
  const [, server, page] = /```ts\n([^]*?)```[^]*?```ts\n([^]*?)```/.exec(guide)!;
  const here = plain(readFileSync(new URL(import.meta.url), "utf8"));
  expect(here).toContain(plain(server!.replace(/^app\.attach.*/m, "")));
  expect(here).toContain(plain(page!.replace('"/kvorum"', "address")));
  for (const part of /## Uploads[^]*?```ts\n([^]*?)```/.exec(guide)![1]!.split("\n\n"))
    expect(here).toContain(plain(part));
});

test("a visitor with a JWT from jose bids once, and a wrong or revoked token is refused", async () => {
  const env = {
    KVORUM_URL: `kvorum://root:${encodeURIComponent(PASSWORD)}@${node.addresses().resp}`,
    SECRET: "s".repeat(32),
  };
  const process: { env: Partial<Record<string, string>> } = { env };
  const console = { log: vi.fn<(view: unknown) => void>() };

  class Auction {
    bids = new Map<string, number>();

    bid(amount: number) {
      const { id } = context().caller!;
      if (this.bids.has(id)) throw new PublicError("You have already bid.", "twice");
      this.bids.set(id, amount);
    }
    bidding(visitor: { id: string }) {
      return { mine: this.bids.get(visitor.id), bidders: this.bids.size };
    }
  }

  const auctions = served(Auction, { schemas: { bid: z.tuple([z.number().positive()]) } });
  const url = process.env["KVORUM_URL"] ?? "kvorum://127.0.0.1:7410";
  const db = await connect(url, { keyspaces: { auctions }, ensure: true });
  await db.auctions.serve();

  const secret = new TextEncoder().encode(process.env["SECRET"]);
  // Your login route returns this to the page, once it knows who the user is.
  const tokenFor = (id: string) =>
    new SignJWT({ sub: id })
      .setProtectedHeader({ alg: "HS256" })
      .setIssuedAt()
      .setExpirationTime("15m")
      .sign(secret);

  const app = gateway(db, {
    async authenticate({ token }) {
      const { payload } = await jwtVerify(token, secret);
      return { id: payload.sub! };
    },
    objects: {
      auctions: {
        expose: ["bid"],
        allow: (_visitor, name) => name.startsWith("lot-"),
        views: { bidding: true },
      },
    },
  });
  type App = typeof app;

  const server = createServer((_request, response) => response.end("Your site"));
  await new Promise<void>((resolve) => void app.attach(server.listen(0, "127.0.0.1", resolve)));

  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}/kvorum`;
  let token = await tokenFor("ada");
  const fetchToken = (): string => token;

  const page = connectPage<App>(address, { token: fetchToken });
  const lot = page.auctions.get("lot-7", "bidding");
  await lot.call.bid(120);
  console.log(await lot.read()); // { mine: 120, bidders: 1 }

  onTestFinished(async () => {
    page.close();
    await app.close();
    server.close().closeAllConnections();
    db.close();
  });
  expect(console.log).toHaveBeenCalledWith({ mine: 120, bidders: 1 });
  await app.revoke("ada");
  page.reconnect();
  await expect(lot.call.bid(1)).rejects.toThrow("revoked");
  token = `${await tokenFor("bob")}x`;
  page.reconnect();
  const bid = lot.call.bid(1);
  await expect.poll(() => page.error?.message).toContain("refused");
  token = await tokenFor("ada");
  await expect(bid).rejects.toMatchObject({ code: "aborted", definite: true });
  await expect(lot.call.bid(1)).rejects.toMatchObject({ code: "twice" });
});

test("an upload of 5 MB is stored once, and Express answers each refusal with its status", async () => {
  class Album {
    attached = 0;
    attach(file: Uint8Array) {
      const { db, name, writes } = servedContext();
      const key = `${name}/${++this.attached}`;
      writes(db).files.set(key, file);
      return key;
    }
  }
  const schemas = { attach: z.tuple([z.instanceof(Uint8Array)]) };
  const albums = served(Album, { schemas, maxArgumentBytes: 8e6 });
  const files = register({ codec: bytes() });

  const db = await connect(`kvorum://${node.addresses().resp}`, {
    user: "root",
    password: PASSWORD,
    keyspaces: { albums, files },
    ensure: true,
  });
  await db.albums.serve();
  const app = gateway(db, {
    authenticate: () => ({ id: "" }),
    objects: { albums: { expose: ["attach"], allow: ({ id }) => id === "ada" } },
  });
  onTestFinished(() => app.close().then(() => db.close()));
  const userOf = (request: Request) => ({ id: request.get("User")! });
  const routes = express();
  routes.post("/albums/:name", express.raw({ type: "*/*", limit: 5e6 }), async (request, response) => {
    const idempotencyKey = request.get("Idempotency-Key");
    const album = app.as(userOf(request)).albums.get(request.params.name, { idempotencyKey });
    response.json(await album.call.attach(request.body));
  });
  const server = routes.listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  async function post(user: string, body: Uint8Array<ArrayBuffer>): Promise<unknown> {
    const headers = { user, "content-type": "image/png", "idempotency-key": "first" };
    const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/albums/a`, {
      method: "POST",
      headers,
      body,
    });
    return response.ok ? response.json() : response.status;
  }

  const photo = Buffer.alloc(5e6, "\0é");
  expect([await post("ada", photo), await post("ada", photo)]).toEqual(["a/1", "a/1"]);
  expect(photo.equals((await db.files.get("a/1"))!)).toBe(true);
  expect([await post("ada", Buffer.of(1)), await post("eve", Buffer.of(1))]).toEqual([422, 403]);
});
