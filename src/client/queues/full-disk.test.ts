/** Work on disks that fill up, on whole nodes in virtual time. */
import { expect, test } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import { counter, queue, served, servedContext, stream } from "../../entries/client.ts";
import { passing } from "../cluster.testkit.ts";
import { ClientStory } from "../simulated.testkit.ts";

const MIB = 1024 * 1024;

class Volumes extends ClientStory {
  constructor() {
    super({ defaultShards: 1, peerVersion: PEER_VERSION, disk: { capacity: 100 * MIB } });
  }

  tell(story: () => Promise<void>): Promise<void> {
    return passing(this.cluster, story());
  }

  async leaveFree(mebibytes: number): Promise<void> {
    for (const { disk } of this.cluster.hosts) disk.setCapacity(disk.used() + mebibytes * MIB);
    await this.sleep(3000);
  }
}

test("no job starts, and those that run end once, in their first attempt", () => {
  const story = new Volumes();
  const keyspaces = { jobs: queue<string>(), sums: counter(), events: stream<string>() };
  const kinds = ["acks", "adds", "counts", "counts", "reads its write", "writes alone"];
  const runs: string[] = [];
  return story.tell(async () => {
    const { db } = await story.open({ keyspaces, ensure: true });
    await db.events.createGroup("e", "g");
    await db.events.append("e", "first");
    const jobs = await db.jobs.enqueueMany([...kinds, "later", "unwanted"].map((data) => ({ data })));
    const consumer = db.jobs.consume({
      concurrency: kinds.length,
      lease: 4000,
      timeLimit: 15_000,
      onError: () => {},
    });
    void (async () => {
      for await (const job of consumer)
        await job.run(async (kind) => {
          runs.push(`${kind} ${job.attempt}`);
          await story.sleep(5000);
          await job.progress(1);
          if (kind === "acks" || kind === "later") return;
          if (kind === "writes alone") return void (await db.sums.increment("alone", 1, { timeout: 2000 }));
          await job.commit(async (tx) => {
            if (kind === "counts") return tx.sums.set("counted", (await tx.sums.get("counted")) + 1);
            tx.sums.increment("added");
            if (kind === "adds") runs.push("body");
            else await tx.sums.get("added");
          });
        });
    })();
    await story.sleep(500);
    await story.leaveFree(20);
    // More writes than the client has slots for.
    const refused = Array.from({ length: 600 }, () =>
      db.jobs.enqueue("more", { timeout: 6000 }).catch(() => "refused"),
    );
    expect(new Set(await Promise.all(refused))).toEqual(new Set(["refused"]));
    await expect(db.events.take("e", { group: "g", consumer: "c" })).rejects.toMatchObject({
      code: "disk-full",
    });
    await story.sleep(40_000);
    expect(runs).toEqual([...kinds.map((kind) => `${kind} 1`), "body"]);
    expect(await db.jobs.stats()).toMatchObject({ completed: 1, active: 4 });
    await db.jobs.remove(jobs.at(-1)!.id);

    runs.length = 0;
    await story.leaveFree(80);
    await story.sleep(10_000);
    expect(runs.toSorted()).toEqual(["later 1", "writes alone 1"]);
    expect(await Promise.all(["added", "counted", "alone"].map((key) => db.sums.get(key)))).toEqual([
      2, 2, 1,
    ]);
    expect(await db.jobs.stats()).toMatchObject({ completed: 7, active: 0, dead: 0 });
    await consumer.stop();
  });
});

test("a worker that stops gives back the job whose commit waits", () => {
  const story = new Volumes();
  return story.tell(async () => {
    const { db } = await story.open({ keyspaces: { jobs: queue<string>(), sums: counter() }, ensure: true });
    await db.jobs.enqueue("one");
    const consumer = db.jobs.consume({ grace: 1000, onError: () => {} });
    const job = (await consumer.next()).value!;
    await story.leaveFree(20);
    void job.run(() => job.commit((tx) => tx.sums.increment("all")));
    await consumer.stop();
    expect(await job.outcome).toBe("released");
  });
});

test("a job with a single attempt is not given back", () => {
  const story = new Volumes();
  return story.tell(async () => {
    const { db } = await story.open({ keyspaces: { jobs: queue<string>(), sums: counter() }, ensure: true });
    await db.jobs.enqueue("mail", { attempts: 1 });
    const consumer = db.jobs.consume({ onError: () => {} });
    const job = (await consumer.next()).value!;
    await story.leaveFree(20);
    await job.run(async () => void (await db.sums.increment("sent", 1, { timeout: 2000 })));
    expect(await job.outcome).toBe("dead");
    await consumer.stop();
  });
});

test("timers, messages and background work of objects run once", () => {
  const story = new Volumes();
  const runs: string[] = [];
  let send = (): void => undefined;
  class Bell {
    rung = 0;
    later(): void {
      servedContext().timers.set("ring", { after: 5000, args: ["timer"] });
    }
    ring(why: string): void {
      runs.push(why);
      this.rung++;
    }
    async slowRing(why: string): Promise<void> {
      this.ring(why);
      await story.sleep(5000);
    }
    pass(): void {
      send();
    }
    begin(): void {
      servedContext().start("work");
    }
    async *work(): AsyncGenerator<void> {
      runs.push("work");
      for (let step = 0; step < 10; step++) {
        await story.sleep(1000);
        this.rung++;
        yield;
      }
    }
    count(): number {
      return this.rung;
    }
  }
  return story.tell(async () => {
    const { db } = await story.open({ keyspaces: { bells: served(Bell) }, ensure: true });
    send = () => void servedContext().send(db.bells, "message").slowRing("message");
    const server = await db.bells.serve({ streamTimeout: 10_000, onError: () => {} });
    const names = ["timer", "message", "work"];
    await db.bells.get("timer").call.later();
    await db.bells.get("sender").call.pass();
    await db.bells.get("work").call.begin();
    await story.leaveFree(20);
    await story.sleep(60_000);
    await story.leaveFree(80);
    await story.sleep(15_000);
    expect(runs.toSorted()).toEqual(names.toSorted());
    expect(await Promise.all(names.map((name) => db.bells.get(name).call.count()))).toEqual([1, 1, 10]);
    await server.drain();
  });
});
