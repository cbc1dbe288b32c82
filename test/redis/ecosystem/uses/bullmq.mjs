import assert from "node:assert/strict";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { queueFailover } from "../failovers.mjs";
import { HOUR_MS, logged, numbers, until } from "../kit.mjs";

const queueAt = (connection, name) => logged(new Queue(name, { connection }));
const work = (connection, name, handler, options) =>
  logged(new Worker(name, handler, { connection, lockDuration: HOUR_MS, ...options }));
const untilCompleted = (queue, count) => until(async () => (await queue.getCompletedCount()) >= count);

export const uses = {
  async "results and events"([a, b]) {
    const events = logged(new QueueEvents("results", { connection: b, lastEventId: "0" }));
    const progress = [];
    events.on("progress", ({ data }) => progress.push(data));
    work(b, "results", async (job) => {
      await job.updateProgress(50);
      await job.log("halfway");
      return job.data.text.toUpperCase();
    });
    const queue = queueAt(a, "results");
    const job = await queue.add("shout", { text: "čaj" });
    assert.equal(await job.waitUntilFinished(events), "ČAJ");
    await until(() => progress.includes(50));
    assert.deepEqual(await queue.getJobLogs(job.id), { logs: ["halfway"], count: 1 });
    await until(async () => (await queue.getWorkers()).length === 1);
  },
  async "priorities and deduplication"([a, b]) {
    const queue = queueAt(a, "priorities");
    for (const priority of [3, 1, 2, 1])
      await queue.add("job", priority, { priority, deduplication: { id: `p${priority}` } });
    const order = [];
    work(b, "priorities", async ({ data }) => order.push(data));
    await untilCompleted(queue, 3);
    assert.deepEqual(order, [1, 2, 3]);
  },
  async "delays and retries"([a, b]) {
    const queue = queueAt(a, "retries");
    work(b, "retries", () => Promise.reject(new Error("no tea")));
    await queue.add("job", {}, { delay: 50, attempts: 3, backoff: { type: "exponential", delay: 10 } });
    await until(async () => (await queue.getFailedCount()) === 1);
    const [job] = await queue.getFailed();
    assert.deepEqual([job.attemptsMade, job.failedReason], [3, "no tea"]);
    assert.ok(job.processedOn >= job.timestamp + 50);
  },
  async flows([a, b]) {
    const children = [1, 2, 4].map((data) => ({ name: "part", queueName: "parts", data }));
    await new FlowProducer({ connection: a }).add({ name: "sum", queueName: "sums", children });
    work(b, "sums", async (job) => Object.values(await job.getChildrenValues()).reduce((x, y) => x + y));
    work(b, "parts", async ({ data }) => data);
    const sums = queueAt(a, "sums");
    await untilCompleted(sums, 1);
    assert.equal((await sums.getCompleted())[0].returnvalue, 7);
  },
  async schedulers([a, b]) {
    const queue = queueAt(a, "ticks");
    work(b, "ticks", async () => undefined);
    await queue.upsertJobScheduler("tick", { every: 100 });
    await untilCompleted(queue, 3);
    assert.ok(await queue.removeJobScheduler("tick"));
  },
  async "rate limits"([a, b]) {
    const queue = queueAt(a, "limited");
    await queue.addBulk(numbers(5).map((data) => ({ name: "job", data })));
    work(b, "limited", async () => undefined, { concurrency: 5, limiter: { max: 2, duration: HOUR_MS } });
    await untilCompleted(queue, 2);
    assert.equal(await queue.getWaitingCount(), 3);
  },
  async "stalled jobs"([a, b]) {
    const queue = queueAt(a, "stalled");
    await queue.add("job", {});
    assert.ok(await work(a, "stalled", null, { lockDuration: 50 }).getNextJob("vanishing worker"));
    const rescuer = work(b, "stalled", async () => undefined, { stalledInterval: 100 });
    await untilCompleted(queue, 1);
    await rescuer.close();
  },
  async "pausing and cleaning"([a]) {
    const queue = queueAt(a, "cleaned");
    await queue.addBulk(numbers(30).map((data) => ({ name: "job", data, opts: { delay: HOUR_MS } })));
    await queue.pause();
    await queue.promoteJobs();
    assert.equal(await queue.count(), 30);
    await queue.resume();
    assert.equal((await queue.clean(0, 10, "wait")).length, 10);
    await queue.obliterate();
    assert.equal(await queue.count(), 0);
  },
};

export const failover = queueFailover((address, handle) => {
  // Shorter waits than the defaults. On a slow machine a job may then stall many times.
  const waits = { lockDuration: 2000, stalledInterval: 500, runRetryDelay: 200, maxStalledCount: 1000 };
  work(address, "failover", ({ data }) => handle(data.id), { concurrency: 4, ...waits });
  const queue = queueAt(address, "failover");
  return (id) => queue.add("job", { id });
});
