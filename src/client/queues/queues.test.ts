import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { type ConsumeOptions, type Database, type Job, queue } from "../../entries/client.ts";
import { FakeCluster, NO_FAULTS, passing } from "../cluster.testkit.ts";

const keyspaces = {
  jobs: queue<number>({ defaults: { backoff: 10, attempts: 3 } }),
  checked: queue({
    schema: z
      .string()
      .refine(async (text) => text !== "")
      .transform((text) => text.length),
  }),
};
type Db = Database<typeof keyspaces>;

/** A cluster in virtual time. */
class Story {
  readonly cluster = new FakeCluster(1, {});
  readonly errors: unknown[] = [];
  readonly onError = (error: unknown): void => void this.errors.push(error);

  open(): Promise<Db> {
    return this.cluster.open({
      keyspaces,
      ensure: true,
      timeout: 60_000,
    });
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.cluster.runtime.clock.setTimer(ms, resolve));
  }

  work(db: Db, options: ConsumeOptions, handler: (job: Job<number>) => unknown) {
    const consumer = db.jobs.consume({ onError: this.onError, ...options });
    const loop = async (): Promise<void> => {
      for await (const job of consumer) await job.run(() => handler(job));
    };
    return { consumer, ended: loop() };
  }

  sent(name: string): number {
    return this.cluster.seen.filter(
      ({ request: { operation } }) => operation.kind === "command" && operation.name === name,
    ).length;
  }
}

function told(tell: (db: Db, story: Story) => Promise<void>): Promise<void> {
  const story = new Story();
  return passing(
    story.cluster,
    story.open().then((db) => tell(db, story)),
  );
}

const numbers = (length: number) => Array.from({ length }, (_, data) => ({ data }));
const aborted = ({ signal }: Job<number>) =>
  new Promise((resolve) => signal.addEventListener("abort", resolve));

test("a loop that awaits run has `concurrency` handlers at work, and acknowledges them together", () =>
  told(async (db, story) => {
    const added = await db.jobs.enqueueMany(numbers(40));
    let [running, most] = [0, 0];
    story.work(db, { concurrency: 8 }, async ({ data }) => {
      most = Math.max(most, ++running);
      await story.sleep(1000);
      running--;
      return data * 2;
    });
    expect(await Promise.all(added.map(({ id }) => db.jobs.result(id)))).toEqual(
      numbers(40).map(({ data }) => data * 2),
    );
    expect(most).toBe(8);
    expect(story.sent("queue.mack") + story.sent("queue.next")).toBeLessThan(20);
    expect(story.errors).toEqual([]);
  }));

test("with a concurrency of one, run resolves after the acknowledgement, and break gives the next job back", () =>
  told(async (db, story) => {
    await db.jobs.enqueueMany(numbers(2));
    for await (const job of db.jobs.consume()) {
      await job.run(() => story.sleep(500));
      expect((await db.jobs.get(job.id))?.state).toBe("completed");
      await expect(job.run(() => 1)).rejects.toMatchObject({ code: "bad-request" });
      break;
    }
    expect(await db.jobs.get("@2")).toMatchObject({ state: "waiting", attempt: 0 });
  }));

test.each(["handler", "commit"])("a %s that hangs fails at the time limit, and frees its worker", (where) =>
  told(async (db, story) => {
    await db.jobs.enqueueMany(numbers(2).map((job) => ({ ...job, group: "g", attempts: 2 })));
    const hang = () => new Promise<never>(() => undefined);
    const hung: Job<number>[] = [];
    const { consumer } = story.work(db, { timeLimit: 1000, lease: 400 }, (job) => {
      if (job.data === 1) return story.sleep(900);
      hung.push(job);
      return where === "commit" ? job.commit(hang) : hang();
    });
    await story.sleep(900);
    expect((await db.jobs.stats()).oldestActiveAge).toBeGreaterThan(800);
    await expect(db.jobs.result("@1", { timeout: 5000 })).rejects.toMatchObject({ code: "job-dead" });
    expect(await Promise.all(hung.map(({ outcome }) => outcome))).toEqual(["failed", "dead"]);
    expect(hung.map(({ signal }) => signal.reason)).toEqual(story.errors);
    expect((await db.jobs.get("@1"))?.error).toContain("time limit of 1000 ms");
    await expect(hung[0]!.ack()).rejects.toMatchObject({ code: "fenced" });
    await db.jobs.remove("@1");
    await db.jobs.result("@2", { timeout: 5000 });
    await consumer.stop();
  }),
);

test("an idle worker does not poll, and wakes for new and for delayed jobs", () =>
  told(async (db, story) => {
    story.work(db, {}, () => story.cluster.scheduler.now());
    await story.sleep(3000);
    expect(story.sent("queue.take")).toBeLessThanOrEqual(2);
    for (const delay of [0, 2000]) {
      const due = story.cluster.scheduler.now() + delay;
      const late = Number(await db.jobs.result((await db.jobs.enqueue(1, { delay })).id)) - due;
      expect(late).toBeGreaterThanOrEqual(0);
      expect(late).toBeLessThan(200);
    }
  }));

test("a lease is renewed while its worker lives, and passes on when it dies", () =>
  told(async (db, story) => {
    const { id } = await db.jobs.enqueue(1);
    const doomed = await story.open();
    const { ended } = story.work(doomed, { lease: 1000 }, async (job) => {
      await job.progress({ page: 3 });
      await aborted(job);
    });
    await story.sleep(500);
    story.work(db, {}, ({ attempt }) => attempt);
    await story.sleep(5000);
    expect(await db.jobs.get(id)).toMatchObject({ state: "active", attempt: 1, progress: { page: 3 } });
    doomed.close();
    await ended;
    expect(await db.jobs.result(id, { timeout: 1500 })).toBe(2);
  }));

test("a worker that is cut off aborts its handler within the lease, and goes on afterwards", () =>
  told(async (db, story) => {
    const { id } = await db.jobs.enqueue(1);
    const seen: Job<number>[] = [];
    story.work(db, { lease: 1000 }, (job) => (seen.push(job) === 1 ? aborted(job) : "again"));
    await story.sleep(600);
    story.cluster.faults = { ...NO_FAULTS, dropRequest: 1 };
    await story.sleep(1000);
    expect(seen[0]!.signal.reason).toMatchObject({ code: "fenced" });
    await story.sleep(3000);
    story.cluster.faults = NO_FAULTS;
    expect(await db.jobs.result(id)).toBe("again");
    expect(await Promise.all(seen.map(({ outcome }) => outcome))).toEqual(["lost", "completed"]);
    expect(seen[1]!.idempotencyKey).toBe(seen[0]!.idempotencyKey);
    await expect(seen[0]!.ack()).rejects.toMatchObject({ code: "fenced", definite: true });
  }));

test("every error of a handler is reported, and the last one stays with the dead letter", () =>
  told(async (db, story) => {
    const { id } = await db.jobs.enqueue(1);
    const { consumer } = story.work(db, {}, ({ attempt }) => Promise.reject(new Error(`broken ${attempt}`)));
    await expect(db.jobs.result(id)).rejects.toMatchObject({
      code: "job-dead",
      message: expect.stringContaining("broken 3"),
    });
    expect(story.errors).toHaveLength(3);
    await consumer.stop();
    expect(await db.jobs.retryAll()).toBe(1);
    await expect(db.jobs.result(id, { timeout: 500 })).rejects.toMatchObject({ code: "timeout" });
    await expect(db.jobs.result("nobody")).rejects.toMatchObject({ code: "unknown-job" });
  }));

test("a commit that fails is never followed by an acknowledgement, even if the handler hides it", () =>
  told(async (db, story) => {
    const { id } = await db.jobs.enqueue(1);
    story.work(
      db,
      {},
      (job) => void job.commit(() => Promise.reject(new Error("no stock"))).catch(() => undefined),
    );
    await expect(db.jobs.result(id)).rejects.toThrow("no stock");
  }));

test("a job costs one write, which acknowledges it and takes the next", () =>
  told(async (db, story) => {
    const added = await db.jobs.enqueueMany(numbers(10));
    story.work(db, {}, ({ data }) => data);
    expect(await db.jobs.result(added[9]!.id)).toBe(9);
    expect([story.sent("queue.next"), story.sent("queue.mack")]).toEqual([10, 0]);
  }));

test("a result that cannot be stored is reported, and the work is not repeated", () =>
  told(async (db, story) => {
    const { id } = await db.jobs.enqueue(1);
    story.work(db, {}, () => new Map());
    expect(await db.jobs.result(id)).toBeUndefined();
    expect(story.errors).toMatchObject([{ code: "invalid-value" }]);
  }));

test("an error thrown by onError ends the loop", () =>
  told(async (db, story) => {
    await db.jobs.enqueue(1);
    const onError = (error: unknown): never => {
      throw error;
    };
    await expect(story.work(db, { onError }, () => Promise.reject(new Error("fatal"))).ended).rejects.toThrow(
      "fatal",
    );
    expect((await db.jobs.stats()).active).toBe(0);
  }));

test("a job on which the loop itself throws uses up its attempts", () =>
  told(async (db) => {
    await db.jobs.enqueue(1, { attempts: 1 });
    const loop = async (): Promise<void> => {
      for await (const job of db.jobs.consume()) throw new Error(job.id);
    };
    await expect(loop()).rejects.toThrow("@1");
    expect((await db.jobs.stats()).dead).toBe(1);
  }));

test("a stop lets handlers finish, and gives back those that outlast the grace", () =>
  told(async (db, story) => {
    await db.jobs.enqueueMany(numbers(3));
    const stop = new AbortController();
    const options = { concurrency: 2, grace: 2000, signal: stop.signal };
    const { ended } = story.work(db, options, (job) => (job.data === 0 ? story.sleep(1000) : aborted(job)));
    await story.sleep(500);
    stop.abort();
    await ended;
    expect(await db.jobs.stats()).toMatchObject({
      completed: 1,
      waiting: 2,
      active: 0,
      totals: { started: 2, failed: 0 },
    });
  }));

test.each([
  [
    "no node is up",
    0,
    (cluster: FakeCluster) => cluster.topology().nodes.forEach((node) => cluster.down.add(node)),
  ],
  [
    "no request is answered",
    1000,
    (cluster: FakeCluster) => (cluster.faults = { ...NO_FAULTS, dropRequest: 1 }),
  ],
])("while %s, a worker without a job stops in %i ms", (_, bound, strike) =>
  told(async (db, story) => {
    await db.jobs.drain();
    strike(story.cluster);
    const { consumer, ended } = story.work(db, {}, () => undefined);
    await story.sleep(1000);
    const began = story.cluster.scheduler.now();
    await Promise.all([consumer.stop(), ended]);
    expect(story.cluster.scheduler.now() - began).toBeLessThan(bound + 20);
  }),
);

test("a take whose answer comes after the stop gives its job back, with all its attempts", () =>
  told(async (db, story) => {
    const { id } = await db.jobs.enqueue(1);
    story.cluster.faults = { ...NO_FAULTS, dropReply: 1 };
    const { consumer } = story.work(db, {}, () => undefined);
    await story.sleep(100);
    await consumer.stop();
    story.cluster.faults = NO_FAULTS;
    await story.sleep(10_000);
    expect(await db.jobs.get(id)).toMatchObject({ state: "waiting", attempt: 0 });
    expect(story.sent("queue.release")).toBe(1);
  }));

test("a dead letter names the cause of its error", () =>
  told(async (db, story) => {
    const { id } = await db.jobs.enqueue(1, { attempts: 1 });
    story.work(db, {}, () => Promise.reject(new Error("not billed", { cause: new Error("card declined") })));
    await expect(db.jobs.result(id)).rejects.toMatchObject({ code: "job-dead" });
    expect((await db.jobs.get(id))?.error).toMatch(
      /^Error: not billed\n +at .*^Caused by: Error: card declined/ms,
    );
  }));

test("lost and repeated messages neither repeat a job nor disturb its group", () =>
  told(async (db, story) => {
    const workers = [db, await story.open()];
    story.cluster.faults = {
      ...NO_FAULTS,
      dropRequest: 0.05,
      dropReply: 0.05,
      repeatRequest: 0.1,
      lostConnection: 0.1,
    };
    const done: number[][] = [[], [], []];
    for (const worker of workers)
      story.work(worker, { concurrency: 4 }, ({ data, attempt }) => {
        if (data % 5 === 0 && attempt === 1) throw new Error("not yet");
        done[data % 3]!.push(data);
      });
    const added = await db.jobs.enqueueMany(
      numbers(60).map(({ data }) => ({ data, group: `größe ${data % 3}` })),
    );
    await Promise.all(added.slice(-3).map(({ id }) => db.jobs.result(id)));
    expect(done).toEqual([0, 1, 2].map((first) => numbers(20).map(({ data }) => first + 3 * data)));
  }));

test("many jobs are enqueued in batches, and an error says how many were enqueued", () =>
  told(async (db) => {
    expect(await db.jobs.enqueueMany([])).toEqual([]);
    expect((await db.jobs.enqueueMany(numbers(2500))).at(-1)).toEqual({ id: "@2500", outcome: "added" });
    await expect(db.jobs.enqueueMany([...numbers(1000), { data: 0, priority: 0.5 }])).rejects.toMatchObject({
      definite: false,
      message: expect.stringMatching(/first 1000 of 1001.*PRIORITY/),
    });
    expect([await db.jobs.named("other").drain(), await db.jobs.drain([]), await db.jobs.drain()]).toEqual([
      0, 0, 3500,
    ]);
  }));

test("a schema checks jobs and their children, and gives them their types", () =>
  told(async (db) => {
    await expect(db.checked.enqueue("a", { children: [{ data: "" }] })).rejects.toMatchObject({
      code: "invalid-value",
    });
    const { id } = await db.checked.enqueue("four", { id: "\ufeffü" });
    const job = await db.checked.get(id);
    expectTypeOf(job!.data).toEqualTypeOf<number | null>();
    expect(job).toMatchObject({ id: "\ufeffü", data: 4 });
    expect(() => db.checked.consume({ concurrency: 0 })).toThrow("concurrency must be");
  }));
