/** Publish/subscribe over three nodes, with the clients that people use. */
import { spawn } from "node:child_process";
import { get } from "node:http";
import { createInterface } from "node:readline";
import { Cluster, Redis } from "ioredis";
import { createClient } from "redis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { SYSTEM_GROUP } from "../../src/core/ids.ts";
import { channel, connect } from "../../src/entries/client.ts";
import { TestCluster, type TestNode, until } from "./cluster.testkit.ts";
import { lacks } from "../requirements.ts";

let cluster: TestCluster;
let nodes: readonly TestNode[];

beforeAll(async () => {
  cluster = await TestCluster.create(3, { clusterPorts: true });
  cluster.start();
  await cluster.untilReady();
  nodes = cluster.nodes;
});

afterAll(() => cluster.end());

/** An ioredis client; one of RESP2, as ioredis is. */
function connected(node: TestNode): Redis {
  const client = new Redis(node.ports.resp, "127.0.0.1");
  client.on("error", () => undefined);
  return client;
}

test("ioredis: what is published at one node is heard at the others, by channel and by pattern", async () => {
  const [publisher, named, patterned] = nodes.map(connected) as [Redis, Redis, Redis];
  const heard: string[] = [];
  named.on("message", (channel, message) => heard.push(`${channel} ${message}`));
  patterned.on("pmessage", (pattern, channel, message) => heard.push(`${pattern} ${channel} ${message}`));
  await named.subscribe("news", "total:news");
  await patterned.psubscribe("total:*", "ne?s");
  await publisher.subscribe("total:first").then(() => publisher.unsubscribe());
  await publisher.publish("news", "a");
  await publisher.publish("total:news", "b");
  await until(() => Promise.resolve(heard.length === 4), "all to hear");
  expect(heard.toSorted()).toEqual(["ne?s news a", "news a", "total:* total:news b", "total:news b"]);
  for (const client of [publisher, named, patterned]) client.disconnect();
});

test.each([2, 3] as const)(
  "node-redis over RESP%i: many publishers, one total order at all nodes",
  async (RESP) => {
    const clients = nodes.map(({ ports }) => createClient({ RESP, url: `redis://127.0.0.1:${ports.resp}` }));
    await Promise.all(clients.map((client) => client.connect()));
    const listeners = clients.map((client) => client.duplicate());
    await Promise.all(listeners.map((client) => client.connect()));
    const heard: string[][] = listeners.map(() => []);
    await Promise.all(
      listeners.map((client, at) => client.subscribe("total:x", (text) => heard[at]!.push(text))),
    );
    const messages = Array.from({ length: 150 }, (_, at) => `m${at}`);
    await Promise.all(messages.map((text, at) => clients[at % 3]!.publish("total:x", text)));
    await until(() => Promise.resolve(heard.every(({ length }) => length === 150)), "all to hear");
    expect(heard[1]).toEqual(heard[0]);
    expect(heard[2]).toEqual(heard[0]);
    expect(heard[0]!.toSorted()).toEqual(messages.toSorted());
    for (const client of [...clients, ...listeners]) client.destroy();
  },
);

test.skipIf(lacks("redis-cli"))("redis-cli subscribes, and hears", async () => {
  const cli = spawn("redis-cli", ["-p", String(nodes[1]!.ports.resp), "subscribe", "causal:a"]);
  let shown = "";
  cli.stdout.on("data", (chunk: Buffer) => (shown += chunk.toString()));
  await until(() => Promise.resolve(shown.includes("subscribe")), "the subscription");
  const publisher = connected(nodes[0]!);
  expect(await publisher.publish("causal:a", "hello")).toBe(1);
  await until(() => Promise.resolve(shown.includes("hello")), "the message");
  cli.kill();
  publisher.disconnect();
});

test("every node reports cluster-wide subscribers, but only its own to cluster clients", async () => {
  const listeners = nodes.map(connected);
  await Promise.all(listeners.map((client) => client.subscribe("room")));
  await listeners[0]!.psubscribe("roo?");
  const [client] = nodes.map(connected);
  for (const node of nodes) {
    const asking = connected(node);
    expect(await asking.pubsub("NUMSUB", "room", "other")).toEqual(["room", 3, "other", 0]);
    expect(await asking.pubsub("CHANNELS", "ro*")).toEqual(["room"]);
    expect(await asking.pubsub("NUMPAT")).toBe(1);
    asking.disconnect();
  }
  expect(await client!.publish("room", "hello")).toBe(4);
  // As Socket.IO's adapter counts its servers.
  const cluster = new Cluster([{ host: "127.0.0.1", port: nodes[0]!.ports.cluster }]);
  await cluster.get("any");
  const counts = await Promise.all(cluster.nodes().map((node) => node.pubsub("NUMSUB", "room")));
  expect(counts.reduce((sum, [, count]) => sum + Number(count), 0)).toBe(3);
  for (const other of [...listeners, client!, cluster]) other.disconnect();
});

/** What three subscribers of `steps` hear: numbers, and null where they are told. The typed one chooses its node. */
async function subscribeEachWay(node: TestNode): Promise<readonly (readonly (number | null)[])[]> {
  const [redis, http, typed]: [(number | null)[], (number | null)[], (number | null)[]] = [[], [], []];
  const client = connected(node);
  onTestFinished(() => client.disconnect());
  await client.subscribe("steps");
  client.on("message", (_, text) => redis.push(Number(text))).on("close", () => redis.push(null));

  await new Promise((started) => {
    const request = get(`http://127.0.0.1:${node.ports.http}/v1/channels/listen?channel=steps`, (input) =>
      createInterface({ input })
        .on("error", () => http.push(null))
        .on("line", (line) => {
          if (line === "event: start") started(null);
          else if (line === "event: gap") http.push(null);
          else if (line.startsWith('data: {"channel"')) http.push(Number(JSON.parse(line.slice(6)).message));
        }),
    );
    onTestFinished(() => void request.destroy());
  });

  const db = await connect(cluster.url, { keyspaces: { steps: channel<number>() } });
  const events = db.steps.subscribe();
  await events.started();
  const reading = (async () => {
    for await (const event of events) typed.push(event.kind === "message" ? event.value : null);
  })();
  onTestFinished(async () => {
    events.close();
    await reading;
    await db.close();
  });
  return [redis, http, typed];
}

test("subscribers hear every message in order through a stall of their node and the death of the leader", async () => {
  const states = await Promise.all(nodes.map((node) => node.status()));
  const leader = nodes.find((_, i) =>
    states[i]!.replicas.some(({ group, role }) => group === SYSTEM_GROUP && role === "leader"),
  )!;
  const [stalled, other] = nodes.filter((node) => node !== leader) as [TestNode, TestNode];
  const [redis, http, typed] = await subscribeEachWay(stalled);
  const publisher = connected(other);
  onTestFinished(() => publisher.disconnect());
  const sent: number[] = [];
  const publish = (count: number): Promise<unknown> =>
    Promise.all(
      Array.from({ length: count }, () => publisher.publish("steps", String(sent.push(sent.length + 1)))),
    );
  await publish(10);
  await stalled.signal("SIGSTOP");
  onTestFinished(() => stalled.signal("SIGCONT"));
  await publish(3000);
  // Until the others have given it up.
  await until(
    async () => (await other.status())!.nodes.some(({ membership }) => membership === "dead"),
    "a verdict",
  );
  await publish(10);
  await stalled.signal("SIGCONT");
  await until(() => Promise.resolve(redis!.length >= sent.length), "the stalled node to catch up");
  await leader.signal("SIGKILL");
  await publish(1);
  await until(async () => {
    if ([redis, http, typed].every((heard) => heard!.at(-1) === sent.at(-1))) return true;
    // The typed client may have been between two nodes.
    await publish(1);
    return false;
  }, "all to hear the last message");
  expect(redis).toEqual(sent);
  expect(http).toEqual(sent);
  // It may have lost its node, but then it was told.
  expect(
    typed!.filter((step, i) => step !== null && typed![i - 1] !== null && step !== (typed![i - 1] ?? 0) + 1),
  ).toEqual([]);
  cluster.start();
  await cluster.untilWhole();
});

test("killing a node does not disturb subscribers and publishers at other nodes", async () => {
  const publisher = connected(nodes[0]!);
  const listener = connected(nodes[1]!);
  const heard: string[] = [];
  listener.on("message", (channel, message) => heard.push(`${channel} ${message}`));
  await listener.subscribe("plain", "fifo:a");
  await nodes[2]!.signal("SIGKILL");
  await publisher.publish("plain", "1");
  await publisher.publish("fifo:a", "2");
  await until(() => Promise.resolve(heard.length === 2), "both to be heard");
  expect(heard).toEqual(["plain 1", "fifo:a 2"]);
  publisher.disconnect();
  listener.disconnect();
});
