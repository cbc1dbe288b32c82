/** Channels of the typed client in a simulated cluster. At real nodes: test/release/console/typed-channels.test.ts. */
import { describe, expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { soakTest } from "../../../test/soak.testkit.ts";
import { nodeId } from "../../core/ids.ts";
import { PEER_VERSION } from "../../core/world.ts";
import {
  channel,
  type ChannelEvent,
  type ClientTransport,
  openClient,
  type Subscription,
  text,
} from "../../entries/client.ts";
import { MISSED } from "../../node/network/channels/guarantees.ts";
import { ChannelSession } from "../../node/requests/channel-session.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { partitions } from "../../sim/world/network-faults.ts";
import { passing } from "../cluster.testkit.ts";

const HOSTS = ["n1", "n2", "n3"];
/** The cluster version at which a node can be behind what a client has published elsewhere. */
const WITH_GROUPS = 12;
const keyspaces = {
  plain: channel<number>(),
  jobs: channel<number>({ order: "fifo" }),
  chat: channel<number>({ order: "causal" }),
  orders: channel<number>({ order: "total" }),
  news: channel<number>({ spread: "rumors" }),
  words: channel({ codec: text(), name: "plain" }),
  slow: channel({ schema: z.number().refine(async (n) => n > 0), name: "plain" }),
};

/** A client whose link leads to the host that the test says, and breaks when the test says so. */
async function clientAt(story: Story, host: string) {
  const { scheduler, random } = story.cluster;
  const way = {
    host,
    unsentBytes: 0,
    answers: true,
    lose: (): void => undefined,
    shutDown() {},
  };
  let tell = (): void => undefined;
  const transport: ClientTransport = {
    listen(listener) {
      const clusterVersion = story.host(host).peerVersion;
      tell = () => listener.onTopology({ nodes: [nodeId(1)], keyspaces: [], clusterVersion });
      scheduler.after(1, tell);
    },
    refresh: () => void scheduler.after(1, tell),
    send: () => expect.unreachable(),
    watch: () => expect.unreachable(),
    createKeyspace: () => expect.unreachable(),
    close() {},
    channels(_node, listener) {
      let isOpen = true;
      let isRead = true;
      const carry = (task: () => void): void => void scheduler.after(1, () => isOpen && task());
      const session = new ChannelSession({
        channels: story.host(way.host).node!.channels,
        send: (notice) => way.answers && carry(() => listener.onNotice(notice)),
        unsentBytes: () => way.unsentBytes,
        refusal: () => null,
      });
      const close = (): void => {
        isOpen = false;
        session.close();
      };
      way.lose = () => {
        close();
        listener.onEnd("unreachable", "");
      };
      way.shutDown = () => {
        isRead = false;
        session.shutDown();
      };
      const send = (request: Uint8Array): void =>
        carry(() => isRead && session.onRequest(request, () => undefined));
      carry(() => listener.onOpen({ send, close }));
    },
  };
  const clock = {
    now: () => scheduler.now(),
    setTimer: (ms: number, fire: () => void) => scheduler.after(ms, fire),
  };
  const db = await passing(story.cluster, openClient(transport, { clock, random }, { keyspaces }));
  const moveTo = (next: string): void => {
    way.host = next;
    way.lose();
  };
  return { db, way, moveTo };
}

function scene(peerVersion = PEER_VERSION) {
  const story = new Story({ defaultShards: 1, peerVersion });
  const run = <T>(promise: Promise<T>): Promise<T> => passing(story.cluster, promise);
  const pass = (ms: number) => run(new Promise<void>((done) => story.cluster.scheduler.after(ms, done)));
  /** Values, and the reasons of gaps. */
  async function record<T>(subscription: Subscription<T>): Promise<unknown[]> {
    const heard: unknown[] = [];
    await run(subscription.started());
    await pass(500);
    void (async () => {
      for await (const event of subscription)
        heard.push(event.kind === "message" ? event.value : event.kind === "gap" ? event.reason : event.kind);
    })();
    return heard;
  }
  return { story, run, pass, record };
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

test("each kind of channel carries a burst from one node to another, in the order of the calls", async () => {
  const { story, run, pass, record } = scene();
  const [one, other] = [await clientAt(story, "n1"), await clientAt(story, "n2")];
  for (const name of ["plain", "jobs", "chat", "orders", "news"] as const) {
    // More than a reliable channel takes at a time, and than is spread by rumors.
    const numbers = upTo(name === "jobs" || name === "news" ? 1200 : 20);
    const heard = await record(other.db[name].subscribe());
    expect(await run(Promise.all(numbers.map((n) => one.db[name].publish(n))))).toEqual(numbers.map(() => 1));
    await pass(300);
    expect(heard).toEqual(numbers);
  }
});

test("the order of the calls holds across channels with different prefixes, in one round trip", async () => {
  const { story, run, pass } = scene();
  const { db } = await clientAt(story, "n1");
  const heard: number[] = [];
  await run(db.plain.publish(0));
  story.host("n1").node!.channels.subscribePattern(Buffer.from("*"), {
    onMessage: (_channel, message) => heard.push(Number(Buffer.from(message).toString())),
    onInterrupted: () => expect.unreachable(),
  });
  await run(
    Promise.all(upTo(100).map((n) => (n % 2 === 0 ? db.plain : db.orders).publish(n, { timeout: 50 }))),
  );
  await pass(10);
  expect(heard).toEqual(upTo(100));
});

test("topics, patterns, schemas, and messages that cannot be read", async () => {
  const { story, run, pass, record } = scene();
  const { db } = await clientAt(story, "n1");
  expect([db.chat.topic("a").topic("b").name, db.news.name]).toEqual(["causal:chat:a:b", "rumor:news"]);
  const rooms = db.chat.topic("[x]").subscribe({ pattern: "r*" });
  expectTypeOf(rooms).toExtend<AsyncIterable<ChannelEvent<number>>>();
  const heard = await record(db.plain.subscribe());
  for (const [at, topic] of ["x:r1", "[x]:s", "[x]:r2"].entries())
    await run(db.chat.topic(topic).publish(at));
  expect((await run(rooms.next())).value).toEqual({ kind: "message", topic: "[x]:r2", value: 2 });
  const calls = [db.slow.publish(1), db.slow.publish(-1), db.words.publish("{"), db.plain.publish(2)];
  const [, refused] = await run(Promise.allSettled(calls));
  expect(refused).toMatchObject({ reason: { code: "invalid-value" } });
  await pass(10);
  expect(heard).toEqual([1, "invalid", 2]);
  await expect(db.words.publish("x".repeat(50 << 20))).rejects.toMatchObject({ code: "too-large" });
  expect(() => db.chat.topic(undefined as never)).toThrow("A topic must be");
  expect(() => db.chat.subscribe({ match: "*" } as never)).toThrow("did you mean pattern");
  // @ts-expect-error Rumors have no order to choose.
  expect(() => channel<number>({ spread: "rumors", order: "total" })).toThrow("choose one");
});

describe("after a client switches nodes", () => {
  test.each(["jobs", "chat", "orders"] as const)(
    "a publisher of %s keeps its messages in order",
    async (name) => {
      const { story, run, pass, record } = scene(WITH_GROUPS);
      const publisher = await clientAt(story, "n1");
      const heard = await record((await clientAt(story, "n3")).db[name].subscribe());
      await run(publisher.db[name].publish(1));
      await pass(300);
      story.cluster.network.block(partitions.isolate(HOSTS, "n2"));
      await run(publisher.db[name].publish(2));
      publisher.moveTo("n2");
      await expect(run(publisher.db[name].publish(0, { timeout: 330 }))).rejects.toMatchObject({
        code: "behind",
      });
      const third = publisher.db[name].publish(3);
      await pass(100);
      story.cluster.network.heal();
      await run(third);
      await pass(1000);
      expect(heard).toEqual([1, 2, 3]);
    },
  );

  test("messages with one prefix do not wait for the positions of another", async () => {
    const { story, run, pass } = scene(WITH_GROUPS);
    const { db, moveTo } = await clientAt(story, "n1");
    await run(Promise.all([db.jobs.publish(1), ...upTo(5).map((n) => db.orders.publish(n))]));
    await pass(1000);
    moveTo("n2");
    expect(await run(Promise.all([db.jobs.publish(2), db.chat.publish(1)]))).toEqual([0, 0]);
  });

  test("a FIFO publisher also waits for nodes that lack messages which its new node has", async () => {
    const { story, run, pass, record } = scene(WITH_GROUPS);
    const publisher = await clientAt(story, "n1");
    await record((await clientAt(story, "n3")).db.jobs.subscribe());
    story.cluster.network.block(partitions.isolate(HOSTS, "n3"));
    await run(publisher.db.jobs.publish(1));
    await pass(50);
    publisher.moveTo("n2");
    await expect(run(publisher.db.jobs.publish(2, { timeout: 330 }))).rejects.toMatchObject({
      code: "behind",
    });
  });

  test("a reply does not overtake the message that was received at the former node", async () => {
    const { story, run, pass, record } = scene();
    const [asker, answerer] = [await clientAt(story, "n1"), await clientAt(story, "n1")];
    const heard = await record((await clientAt(story, "n2")).db.chat.subscribe());
    const questions = await record(answerer.db.chat.subscribe());
    story.cluster.network.block(partitions.isolate(HOSTS, "n2"));
    const question = asker.db.chat.publish(1);
    await pass(10);
    expect(questions).toEqual([1]);
    answerer.moveTo("n2");
    const answer = answerer.db.chat.publish(2);
    await pass(400);
    story.cluster.network.heal();
    await run(Promise.all([question, answer]));
    await pass(1000);
    expect(heard).toEqual([1, 2]);
    // Its new node has delivered the question too.
    expect(questions).toEqual([1, "interrupted", 2]);
  });

  test("a message lost with its node blocks nothing once that node is removed", async () => {
    const { story, run, pass, record } = scene();
    const { db, moveTo } = await clientAt(story, "n1");
    const heard = await record(db.jobs.subscribe());
    story.cluster.network.block(partitions.isolate(HOSTS, "n1"));
    await expect(run(db.jobs.publish(1, { timeout: 100 }))).rejects.toMatchObject({ code: "timeout" });
    story.host("n1").crash();
    moveTo("n2");
    await run(db.jobs.publish(2, { timeout: 25_000 }));
    await pass(10);
    expect(heard).toEqual(["interrupted", 2]);
  });

  test("ordering is given up, and reported, after 30 s at a node that stays behind", async () => {
    const { story, run, pass, record } = scene(WITH_GROUPS);
    const { db, moveTo } = await clientAt(story, "n1");
    const heard = await record((await clientAt(story, "n2")).db.chat.subscribe());
    story.host("n2").node!.channels.follows = () => false;
    await run(db.chat.publish(1));
    moveTo("n2");
    await expect(run(db.chat.publish(2, { timeout: 330 }))).rejects.toMatchObject({ code: "behind" });
    await pass(2000);
    moveTo("n2");
    const began = story.cluster.scheduler.now();
    await expect(run(db.chat.publish(3, { timeout: 40_000 }))).rejects.toThrow("That order is given up");
    expect(story.cluster.scheduler.now() - began).toBeGreaterThanOrEqual(30_000);
    await run(db.chat.publish(4));
    await pass(10);
    expect(heard).toEqual([1, 4]);
  });

  test("an unanswered publish is unknown and not retried, unless the node said it would stop", async () => {
    const { story, run, pass, record } = scene();
    const { db, way, moveTo } = await clientAt(story, "n1");
    const heard = await record((await clientAt(story, "n3")).db.jobs.subscribe());
    await run(db.jobs.publish(1));
    way.answers = false;
    const unanswered = db.jobs.publish(2).catch((error: unknown) => error);
    await pass(10);
    const queued = db.jobs.publish(3);
    way.answers = true;
    moveTo("n2");
    expect(await unanswered).toMatchObject({ code: "unknown", definite: false });
    expect(await unanswered).toHaveProperty("hint", expect.stringContaining("Publish it again only if"));
    await run(queued);
    way.host = "n1";
    way.shutDown();
    await run(db.jobs.publish(4));
    await pass(300);
    expect(heard).toEqual([1, 2, 3, 4]);
  });
});

test("a slow reader and a slow connection get gaps, and the newest messages", async () => {
  const { story, run, pass, record } = scene();
  const { db, way } = await clientAt(story, "n1");
  const slow = db.plain.subscribe({ bufferBytes: 300 });
  await run(slow.started());
  await run(Promise.all(upTo(50).map((n) => db.plain.publish(n))));
  const heard = await record(slow);
  way.unsentBytes = Infinity;
  await run(db.plain.publish(51));
  way.unsentBytes = 0;
  await pass(200);
  await run(db.plain.publish(52));
  await pass(10);
  expect(heard).toEqual(["overflow", 49, 50, "overflow", 52]);
});

test("large messages in a row are no gap, and missed ones are", async () => {
  const { story, run, pass } = scene();
  const { db } = await clientAt(story, "n1");
  const words = db.words.subscribe();
  await run(words.started());
  const { channels } = story.host("n1").node!;
  for (let i = 0; i < 3; i++) channels.tellHere(Buffer.from("plain"), Buffer.alloc(5 << 20, "x"));
  channels.interruptHere("", MISSED);
  await pass(500);
  const kinds: unknown[] = [];
  for (let i = 0; i < 4; i++) kinds.push((await run(words.next())).value?.kind);
  expect(kinds).toEqual(["message", "message", "message", "gap"]);
});

soakTest("waiting messages and subscriptions are limited, and the client goes on", async () => {
  const { story, run } = scene();
  const { db } = await clientAt(story, "n1");
  const controller = new AbortController();
  const waiting = upTo(16_384).map((n) => db.plain.publish(n, { signal: controller.signal }).catch(() => n));
  const refused = db.plain.publish(0);
  controller.abort();
  await expect(refused).rejects.toMatchObject({ code: "overloaded", definite: true });
  await Promise.all(waiting);
  const all = upTo(10_000).map(() => db.plain.subscribe());
  await expect(run(db.plain.subscribe().started())).rejects.toThrow("at most 10000 subscriptions");
  all[0]!.close();
  await run(db.plain.subscribe().started());
  expect(await run(db.plain.publish(1))).toBe(10_000);
});

test("a signal, leaving the loop and closing the client end subscriptions at the node too", async () => {
  const { story, run, pass } = scene();
  const { db } = await clientAt(story, "n1");
  const controller = new AbortController();
  const all = [db.plain.subscribe({ signal: controller.signal }), db.jobs.subscribe(), db.chat.subscribe()];
  await run(Promise.all(all.map((each) => each.started())));
  controller.abort();
  await expect(all[0]!.next()).rejects.toMatchObject({ code: "aborted" });
  await all[1]!.return();
  await pass(10);
  expect(story.host("n1").node!.channels.describe().channels).toBe(1);
  const unsent = db.plain.publish(1);
  db.close();
  await expect(unsent).rejects.toMatchObject({ code: "aborted", definite: true });
  await expect(all[2]!.next()).rejects.toThrow("The client is closed.");
  await expect(db.plain.subscribe().started()).rejects.toThrow("The client is closed.");
});
