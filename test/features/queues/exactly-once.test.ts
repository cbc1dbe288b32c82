/**
 * Each effect exactly once through `job.commit`, on real processes: workers are killed with -9 or paused for twice
 * their lease, and the busiest node or all nodes are killed. `npm run exactly-once -- 100000 jobs` does more of it.
 */
import { type ChildProcess, fork } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { connect, counter, queue } from "../../../src/entries/client.ts";
import { TestCluster, until } from "../../cluster/cluster.testkit.ts";
import { extent } from "../../extent.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";

const asked = Number(process.env["EXACTLY_ONCE_JOBS"] ?? 0);
const JOBS = asked || extent({ gate: 300, soak: 10_000 });
const IS_LONG = asked > 0 || extent({ gate: false, soak: true });
const WORKERS = IS_LONG ? 10 : 3;
const BLOWS = Math.max(6, Math.ceil(JOBS / 1000));
const GROUPS = 50;
const LEASE_MS = 1500;
/** A run of a size that was asked for may take any time. */
const OPTIONS = asked > 0 ? { timeout: 0 } : {};

class Workers {
  /** Exit codes of those that ended by themselves. */
  readonly crashes: number[] = [];
  readonly #url: string;
  readonly #all: ChildProcess[];

  constructor(url: string) {
    this.#url = url;
    this.#all = Array.from({ length: WORKERS }, () => this.#start());
  }

  replaceOldest(): void {
    this.#all.shift()!.kill("SIGKILL");
    this.#all.push(this.#start());
  }

  pauseOldest(): void {
    const worker = this.#all.shift()!;
    this.#all.push(worker);
    worker.kill("SIGSTOP");
    setTimeout(() => worker.kill("SIGCONT"), 2 * LEASE_MS);
  }

  end(): void {
    for (const worker of this.#all) worker.kill("SIGKILL");
  }

  #start(): ChildProcess {
    const program = new URL("worker.testkit.mjs", import.meta.url);
    return fork(program, [this.#url, String(LEASE_MS)], { execArgv: [] }).once("exit", (code) => {
      if (code !== null) this.crashes.push(code);
    });
  }
}

/** Every fourth is in a group, and knows its place there. */
const jobOf = (number: number) => ({
  data: { number, place: Math.floor(number / 4 / GROUPS) },
  group: number % 4 === 0 ? `group ${(number / 4) % GROUPS}` : undefined,
});

test(
  "every job has its effect once, and in the order of its group, whatever is killed",
  OPTIONS,
  async () => {
    const cluster = await TestCluster.create(3, { shards: 1, optimised: IS_LONG });
    onTestFinished(() => cluster.end());
    cluster.start();
    await cluster.untilReady();
    const { url } = cluster;
    const keyspaces = {
      jobs: queue({ defaults: { attempts: 1000, backoff: 0 } }),
      effects: counter({ shards: 4 }),
    };
    // The soak enqueues thousands of jobs in one call, and its ten workers starve the nodes as they start.
    const db = await connect(url, { keyspaces, ensure: true, timeout: WAIT_LIMIT_MS });
    onTestFinished(() => db.close());
    const numbers = Array.from({ length: JOBS }, (_, number) => number);
    await db.jobs.enqueueMany(numbers.map(jobOf));

    const began = performance.now();
    const workers = new Workers(url);
    onTestFinished(() => workers.end());
    const completed = (count: number): Promise<void> =>
      until(async () => (await db.jobs.stats()).totals.completed >= count, `${count} completed jobs`);
    for (let blow = 0; blow < BLOWS; blow++) {
      await completed((JOBS * (blow + 1)) / (BLOWS + 1));
      if (blow % 20 === 3) await cluster.killAndRestart(cluster.nodes);
      else if (blow % 10 === 5) await cluster.killAndRestart([await cluster.busiestLeader()]);
      else if (blow % 5 === 1) workers.pauseOldest();
      else workers.replaceOldest();
    }
    await completed(JOBS);
    const seconds = (performance.now() - began) / 1000;

    for (let from = 0; from < JOBS; from += 1000) {
      const some = numbers.slice(from, from + 1000);
      const effects = await Promise.all(some.map((number) => db.effects.get(`job ${number}`)));
      expect(some.filter((_number, i) => effects[i] !== 1)).toEqual([]);
    }
    expect(await db.effects.get("out of order")).toBe(0);
    expect(workers.crashes).toEqual([]);
    const { totals } = await db.jobs.stats();
    expect(totals).toMatchObject({ added: JOBS, completed: JOBS, dead: 0 });
    expect(totals.expired).toBeGreaterThan(0);
    if (asked > 0)
      console.log(
        `${JOBS} jobs, each effect once, in ${seconds.toFixed(1)} s: ${WORKERS} workers, ${BLOWS} kills and pauses, ${totals.expired} leases lost`,
      );
  },
);
