/** The code and the commands of docs/guides/queues.md, on a real node, and through a simulated restore. */
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect, counter, type Database, queue } from "../../../src/entries/client.ts";
import { TestCluster } from "../../cluster/cluster.testkit.ts";
import { extent } from "../../extent.ts";
import { simulateOperations } from "../objects/operations.testkit.ts";

interface Order {
  readonly item: string;
  readonly count: number;
}

const page = readFileSync(new URL("../../../docs/guides/queues.md", import.meta.url), "utf8");

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.create(1, { shards: 1 });
  cluster.start();
  await cluster.untilReady();
});
afterAll(() => cluster.end());

async function redisClient() {
  const redis = await cluster.nodes[0]!.connected();
  onTestFinished(() => redis.disconnect());
  return redis;
}

test("every code block of the guide is in this file", () => {
  const plain = (code: string): string => code.replace(/\s+/g, " ");
  const here = plain(readFileSync(new URL(import.meta.url), "utf8"));
  const blocks = [...page.matchAll(/^```ts\n([^]*?)^```/gm)].map(([, block]) => plain(block!));
  expect(blocks.length).toBeGreaterThan(5);
  expect(blocks.filter((block) => !here.includes(block))).toEqual([]);
});

test("the typed client", async () => {
  const url = `kvorum://127.0.0.1:${cluster.nodes[0]!.ports.resp}`;
  const shutdown = new AbortController();
  const ship = ({ item }: Order, _options: { signal: AbortSignal; key: string }): string => {
    shutdown.abort();
    return item;
  };
  const db = await connect(url, {
    keyspaces: { jobs: queue<Order>(), stock: counter() },
    ensure: true,
  });
  await db.jobs.enqueue({ item: "lamp", count: 2 });

  for await (const job of db.jobs.consume({ concurrency: 8, signal: shutdown.signal }))
    await job.run(async (order, signal) => ship(order, { signal, key: job.idempotencyKey }));
  onTestFinished(() => db.close());
  expect(await db.jobs.result("@1")).toBe("lamp");

  await db.jobs.enqueue({ item: "lamp", count: 1 }, { id: "cart-7", delay: 60_000 });
  await db.jobs.enqueue({ item: "lamp", count: 3 }, { id: "cart-7", delay: 60_000, replace: true });
  expect((await db.jobs.list("delayed")).jobs).toMatchObject([{ id: "cart-7", data: { count: 3 } }]);
  expect(await db.jobs.remove("cart-7")).toBe(true);

  await db.stock.set("desk", 5);
  await db.transaction((tx) => {
    tx.stock.increment("reserved", 2);
    tx.jobs.enqueue({ item: "desk", count: 2 }, { id: "order-17" });
  });
  for await (const job of db.jobs.consume()) {
    await job.run((order) =>
      job.commit(async (tx) => {
        const left = (await tx.stock.get(order.item)) - order.count;
        tx.stock.set(order.item, left);
        return left;
      }),
    );
    await expect(job.commit((tx) => tx.stock.set("desk", 0))).rejects.toMatchObject({ code: "fenced" });
    break;
  }
  const left = await db.jobs.result("order-17", { timeout: 60_000 });
  expect([left, await db.stock.get("desk")]).toEqual([3, 3]);

  const parts = [{ data: { item: "leg", count: 4 } }, { data: { item: "top", count: 1 } }];
  await db.jobs.enqueue({ item: "table", count: 1 }, { id: "table", children: parts });
  for await (const job of db.jobs.consume({ concurrency: 3 })) {
    await job.ack([job.data.item, ...(await job.children()).map(({ result }) => result)]);
    if (job.id === "table") break;
  }
  expect(await db.jobs.result("table")).toEqual(["table", ["leg"], ["top"]]);

  const order = { item: "milk", count: 10 };
  await db.jobs.schedule("morning", order, { cron: "30 6 * * mon-fri", timeZone: "Europe/Berlin" });
  await db.jobs.schedule("hourly", order, { every: 3_600_000 });
  expect(await db.jobs.unschedule("hourly")).toBe(true);
  const [morning] = await db.jobs.schedules();
  expect(new Date(morning!.nextAt).toLocaleTimeString("de", { timeZone: "Europe/Berlin" })).toBe("06:30:00");

  await db.jobs.limit({ concurrency: 20, rate: { max: 100, per: 1000 } });
  await db.jobs.pause();
  const { waiting, dead, oldestAge } = await db.jobs.stats();
  await db.jobs.limit({});
  // @ts-expect-error: a schedule needs its times.
  await expect(db.jobs.schedule("never", order, {})).rejects.toThrow("either CRON or EVERY");
  expect([waiting, dead, oldestAge]).toEqual([0, 0, 0]);
  expect(await db.jobs.stats()).toMatchObject({
    paused: true,
    concurrency: 20,
    rate: { max: 100, per: 1000 },
  });
});

const receiptOf = (taken: unknown): string => (taken as string[][][])[0]![0]![1]!;

test("the table of commands", async () => {
  const redis = await redisClient();
  const replies: unknown[] = [];
  for (const [, name, rest] of page.matchAll(/^\| `(QUEUE\.\w+) (.*?)`/gm))
    replies.push(await redis.call(name!, rest!.replace("receipt", () => receiptOf(replies[1])).split(" ")));
  const [added, , renewed, acknowledged, next, job, nextAt] = replies;
  expect([added, renewed, acknowledged]).toEqual([["@1", "added", "@2", "added"], [1], "OK"]);
  expect(next).toEqual([expect.any(Array), expect.any(Number), [0]]);
  expect(JSON.stringify(job)).toMatch(/"result"."sent"/);
  expect(new Date(nextAt as number).getUTCHours()).toBe(15);
});

test("a blocked take gets the next job, and an acknowledgement guards its MULTI", async () => {
  const [worker, producer] = [await redisClient(), await redisClient()];
  const taken = worker.call("QUEUE.TAKE", "q", "BLOCK", 0);
  await expect.poll(() => producer.info("clients")).toContain("blocked_clients:1");
  await producer.call("QUEUE.ADD", "q", "x");
  const receipt = receiptOf(await taken);
  const commit = () => worker.multi().incr("effects").call("QUEUE.ACK", "q", receipt).exec();
  await commit();
  await expect(commit()).rejects.toThrow("FENCED");
  expect(await worker.get("effects")).toBe("1");
});

test("through a deploy and a restore, a service that knows the jobs' keys ships each order once", () => {
  const keyspaces = { jobs: queue<Order>({ shards: 1 }) };
  const seeds = extent({ gate: 1, soak: 10 });
  return simulateOperations({ keyspaces, seeds }, async ({ db, until, backUp, deploy }) => {
    const shipped = new Map<string, string>();
    let requests = 0;
    const ship = ({ item }: Order, { key }: { signal: AbortSignal; key: string }): void => {
      if (item === "saved") requests++;
      if (!shipped.has(key)) shipped.set(key, item);
    };
    async function work(own: Database<typeof keyspaces>, stop: AbortSignal): Promise<void> {
      for await (const job of own.jobs.consume({ concurrency: 8, signal: stop, onError: () => {} }))
        await job.run(async (order, signal) => ship(order, { signal, key: job.idempotencyKey }));
    }
    const deployWorkers = () => deploy(keyspaces, (own, stop) => [work(own, stop)]);
    const finish = async (item: string): Promise<void> => {
      await db.jobs.enqueue({ item, count: 1 });
      await until("all jobs are done", async () => {
        const { totals } = await db.jobs.stats();
        return totals.added === totals.completed;
      });
    };

    await db.jobs.enqueue({ item: "saved", count: 1 });
    const restore = await backUp();
    await deployWorkers();
    await Promise.all([deployWorkers(), finish("undone")]);
    await restore({ keyspace: ["jobs"] });
    await finish("then");

    expect(requests).toBeGreaterThan(1);
    expect([...shipped.values()].sort()).toEqual(["saved", "then", "undone"]);
  });
});
