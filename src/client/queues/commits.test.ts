/** Commits of jobs that write to another shard, on whole nodes in virtual time. */
import { expect, onTestFinished, test, vi } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import { counter, type Job, queue, type Transaction } from "../../entries/client.ts";
import { Caller } from "../calls/caller.ts";
import { passing } from "../cluster.testkit.ts";
import { ClientStory } from "../simulated.testkit.ts";

const keyspaces = { jobs: queue<number>(), sums: counter() };
type Taken = Job<number, unknown, Transaction<typeof keyspaces>>;

test("commits that come together share a transaction, and each has its own outcome", () => {
  const story = new ClientStory({ defaultShards: 1 });
  const write = vi.spyOn(Caller.prototype, "write");
  onTestFinished(() => write.mockRestore());
  const nextSecond = (): Promise<void> => story.sleep(1000 - (story.cluster.scheduler.now() % 1000));
  const adding = (job: Taken): Promise<number> =>
    job.commit((tx) => {
      tx.sums.increment("all", 10 ** job.data);
      return job.data;
    });

  async function tell(): Promise<void> {
    const { db } = await story.open({ keyspaces, ensure: true, timeout: 60_000 });
    const take = async (): Promise<Taken[]> => {
      await db.jobs.enqueueMany([0, 1, 2, 3].map((data) => ({ data })));
      const consumer = db.jobs.consume({ concurrency: 4 });
      const jobs: Taken[] = [];
      while (jobs.length < 4) jobs.push((await consumer.next()).value!);
      void consumer.stop();
      return jobs;
    };

    const whole = await take();
    expect(await Promise.all(whole.map(adding))).toEqual([0, 1, 2, 3]);
    expect(write.mock.calls.filter(([, { kind }]) => kind === "transaction")).toHaveLength(1);
    expect(await Promise.all(whole.map(({ id }) => db.jobs.result(id)))).toEqual([0, 1, 2, 3]);

    const withoutThird = await take();
    await db.jobs.remove(withoutThird[2]!.id);
    const outcomes = withoutThird.map((job) => adding(job).catch(({ code }: { code: string }) => code));
    expect([await Promise.all(outcomes), await db.sums.get("all")]).toEqual([[0, 1, "fenced", 3], 2122]);

    // Commits that read what the others write must not lose updates.
    const counting = (job: Taken): Promise<void> =>
      job.commit(async (tx) => {
        const count = await tx.sums.get("read");
        await nextSecond();
        tx.sums.set("read", count + 1);
      });
    await Promise.all((await take()).map(counting));
    expect(await db.sums.get("read")).toBe(4);
  }
  return passing(story.cluster, tell());
});

test("a commit that needs a shard which is down does not fail those that came with it", () => {
  const story = new ClientStory({ defaultShards: 1, peerVersion: PEER_VERSION });
  async function tell(): Promise<void> {
    const all = { ...keyspaces, lonely: counter({ replicas: 1, shards: 1 }) };
    const { db } = await story.open({ keyspaces: all, ensure: true, timeout: 60_000 });
    await db.lonely.increment("n");
    await db.jobs.enqueueMany([{ data: 0 }, { data: 1 }]);
    const consumer = db.jobs.consume({ concurrency: 2, onError() {} });
    const [first, second] = [(await consumer.next()).value!, (await consumer.next()).value!];
    story.leaderOf("lonely:n").crash();
    await story.sleep(3000);
    const outcomes = await Promise.allSettled([
      first.commit((tx) => void tx.lonely.increment("n")),
      second.commit((tx) => void tx.sums.increment("n")),
    ]);
    expect(outcomes.map(({ status }) => status)).toEqual(["rejected", "fulfilled"]);
    expect(await db.sums.get("n")).toBe(1);
  }
  return passing(story.cluster, tell());
});
