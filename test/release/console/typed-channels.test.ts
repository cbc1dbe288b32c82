/** Channels of the typed client at real nodes: beside Redis and HTTP clients, in a browser, and through a kill. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type * as Client from "../../../src/entries/browser.ts";
import { channel, connect, KvorumError, type Subscription } from "../../../src/entries/client.ts";
import { createTestEnvironment } from "../../../src/entries/index.ts";
import { TestCluster, type TestNode } from "../../cluster/cluster.testkit.ts";
import { useBrowser } from "./browser.testkit.ts";

const keyspaces = {
  news: channel<number>(),
  userEvents: channel<number>({ order: "fifo" }),
  chat: channel<number>({ order: "causal" }),
  orders: channel<number>({ order: "total" }),
  presence: channel<number>({ spread: "rumors" }),
  ofKeyspace: channel<number>({ name: "kvorum:keyspace" }),
};

const site = createServer((_request, response) => response.setHeader("content-type", "text/html").end());
const openPage = useBrowser();
let origin: string;
let cluster: TestCluster;

beforeAll(async () => {
  await once(site.listen(0, "127.0.0.1"), "listening");
  origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  cluster = await TestCluster.create(3, { shards: 1, args: ["--insecure", `--cors-origins=${origin}`] });
  cluster.start();
  await cluster.untilReady();
});

afterAll(async () => {
  site.close();
  await cluster.end();
});

async function client(login: { readonly user?: string; readonly password?: string } = {}) {
  const db = await connect(cluster.url, { keyspaces, timeout: 30_000, ...login });
  onTestFinished(() => db.close());
  return db;
}

/** Values, the reasons of gaps, and the code of the error that ends it. */
async function record(subscription: Subscription<number>): Promise<unknown[]> {
  const heard: unknown[] = [];
  await subscription.started();
  const read = async (): Promise<void> => {
    for await (const event of subscription)
      heard.push(event.kind === "message" ? event.value : event.kind === "gap" ? event.reason : event.kind);
  };
  read().catch((error: unknown) => heard.push(error instanceof KvorumError ? error.code : error));
  return heard;
}

/** The only one at which somebody subscribes by name. */
async function subscribersNode(): Promise<TestNode> {
  const counts = () => Promise.all(cluster.nodes.map((node) => node.metric("channels")));
  await expect.poll(async () => (await counts()).filter((count) => count > 0)).toHaveLength(1);
  return cluster.nodes[(await counts()).findIndex((count) => count > 0)]!;
}

test("typed, Redis and HTTP clients receive each other's messages in every kind of channel", async () => {
  const db = await client();
  const [listener, publisher] = [await cluster.nodes[0]!.connected(), await cluster.nodes[1]!.connected()];
  onTestFinished(() => [listener, publisher].forEach((redis) => redis.disconnect()));
  const names = ["news", "fifo:user-events", "causal:chat", "total:orders", "rumor:presence"];
  const byRedis: string[] = [];
  listener.on("message", (name: string, message: string) => byRedis.push(`${name} ${message}`));
  await listener.subscribe(...names);
  for (const [at, typed] of [db.news, db.userEvents, db.chat, db.orders, db.presence].entries()) {
    const heard = await record(typed.subscribe());
    await typed.publish(1);
    await expect.poll(() => byRedis).toContain(`${names[at]} 1`);
    await publisher.publish(names[at]!, "2");
    await publisher.publish(names[at]!, "no JSON");
    await fetch(`http://127.0.0.1:${cluster.nodes[1]!.ports.http}/v1/channels/publish`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ channel: names[at], message: "3" }),
    });
    await expect.poll(() => heard).toEqual([1, 2, "invalid", 3]);
  }
});

test("a client survives kill -9 of its node: in order, no duplicates, and the gap reported", async () => {
  const db = await client();
  const heard = await record(db.userEvents.subscribe());
  const node = await subscribersNode();
  const witness = await cluster.nodes.find((other) => other !== node)!.connected();
  onTestFinished(() => witness.disconnect());
  const witnessed: number[] = [];
  witness.on("message", (_name: string, message: string) => witnessed.push(Number(message)));
  await witness.subscribe(db.userEvents.name);
  const accepted: number[] = [];
  for (let n = 1; n <= 200; n++) {
    if (n === 100) void node.signal("SIGKILL");
    await db.userEvents.publish(n).then(
      () => accepted.push(n),
      (error: unknown) => expect(error).toMatchObject({ code: "unknown" }),
    );
  }
  await expect.poll(() => [heard.at(-1), witnessed.at(-1)]).toEqual([200, 200]);
  expect(accepted.length).toBeGreaterThanOrEqual(199);
  // Its last messages may have died with the node, accepted or not.
  const lastFromKilled = witnessed.findLast((n) => n <= 100)!;
  const later = witnessed.slice(lastFromKilled);
  expect(witnessed.slice(0, lastFromKilled)).toEqual(
    Array.from({ length: lastFromKilled }, (_, at) => at + 1),
  );
  expect(later).toEqual([...new Set(later)].sort((a, b) => a - b));
  expect(later.slice(-90)).toEqual(accepted.slice(-90));
  expect(heard.filter((event) => typeof event !== "number")).toEqual(["interrupted"]);
  node.start();
  await cluster.untilReady();
});

test("a page of another origin publishes and subscribes, and goes on when its node stops", async () => {
  const page = await openPage(origin);
  const bundle = await rolldown({
    input: fileURLToPath(new URL("../../../src/entries/browser.ts", import.meta.url)),
    platform: "browser",
  });
  const { output } = await bundle.generate({ format: "iife", name: "kvorum" });
  await bundle.close();
  await page.addScriptTag({ content: output[0].code });
  const address = `http://${cluster.nodes.map(({ ports }) => `127.0.0.1:${ports.http}`).join(",")}`;
  await page.evaluate(async (url) => {
    const { kvorum } = globalThis as unknown as { kvorum: typeof Client };
    const chat = kvorum.channel<number>({ order: "causal" });
    const db = await kvorum.connect(url, { keyspaces: { chat }, timeout: 30_000 });
    const questions = db.chat.topic("questions").subscribe();
    await questions.started();
    void (async () => {
      for await (const event of questions)
        await db.chat.topic("answers").publish(event.kind === "message" ? event.value * 2 : -1);
    })();
  }, address);
  const node = await subscribersNode();
  const db = await client();
  const answers = await record(db.chat.subscribe({ pattern: "a*" }));
  await db.chat.topic("questions").publish(21);
  await expect.poll(() => answers).toEqual([42]);
  db.close();
  const redis = await cluster.nodes.find((other) => other !== node)!.connected();
  const subscriber = redis.duplicate({ enableOfflineQueue: true });
  onTestFinished(() => [redis, subscriber].forEach((each) => each.disconnect()));
  const later: string[] = [];
  subscriber.on("message", (_name: string, message: string) => later.push(message));
  await subscriber.subscribe("causal:chat:answers");
  await node.signal("SIGTERM");
  await expect.poll(() => later).toEqual(["-1"]);
  await redis.publish("causal:chat:questions", "4");
  await expect.poll(() => later).toEqual(["-1", "8"]);
});

/** The last one at this cluster: from here on, everybody has to log in. */
test("publishing needs write and subscribing read in every keyspace, for as long as it lasts", async () => {
  const node = cluster.nodes.find(({ isRunning }) => isRunning)!;
  const password = "a long password";
  const putUser = async (name: string, keyspace: string, role: string): Promise<void> => {
    const login = name === "root" ? {} : { authorization: `Basic ${btoa(`root:${password}`)}` };
    const response = await fetch(`http://127.0.0.1:${node.ports.http}/v1/admin`, {
      method: "POST",
      headers: { "content-type": "application/json", ...login },
      body: JSON.stringify({ type: "user-put", name, password, grants: [{ keyspace, role }] }),
    });
    expect(await response.json()).toMatchObject({ ok: true });
  };
  await putUser("root", "*", "admin");
  await putUser("reader", "*", "read");
  await putUser("local", "default", "write");
  const [reader, local] = [
    await client({ user: "reader", password }),
    await client({ user: "local", password }),
  ];
  const heard = await record(reader.news.subscribe());
  for (const db of [reader, local])
    await expect(db.news.publish(1)).rejects.toMatchObject({ code: "forbidden", definite: true });
  await expect(local.news.subscribe().started()).rejects.toThrow("needs the role read in every keyspace");
  const [own, foreign] = [local.ofKeyspace.topic("default:x"), local.ofKeyspace.topic("other:x")];
  const heardOfOwn = await record(own.subscribe());
  await own.publish(3);
  await expect.poll(() => heardOfOwn).toEqual([3]);
  await expect(foreign.publish(3)).rejects.toMatchObject({ code: "forbidden" });
  await expect(foreign.subscribe().started()).rejects.toMatchObject({ code: "forbidden" });
  await expect(own.subscribe({ pattern: "*" }).started()).rejects.toMatchObject({ code: "forbidden" });
  await (await client({ user: "root", password })).news.publish(2);
  await expect.poll(() => heard).toEqual([2]);
  await putUser("reader", "default", "read");
  await expect.poll(() => heard).toEqual([2, expect.stringMatching(/^(forbidden|unauthenticated)$/)]);
});

test("clients of a node in their own process hear each other", async () => {
  const environment = await createTestEnvironment();
  onTestFinished(() => environment.close());
  const [one, other] = [await environment.connect({ keyspaces }), await environment.connect({ keyspaces })];
  for (const name of ["news", "orders", "presence"] as const) {
    const heard = await record(other[name].subscribe());
    expect(await Promise.all([one[name].publish(1), one[name].publish(2)])).toEqual([1, 1]);
    await expect.poll(() => heard).toEqual([1, 2]);
  }
});
