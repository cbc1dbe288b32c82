/**
 * Effects in PostgreSQL: the inbox, the fences, processes that are killed on the way there, and the code of
 * docs/guides/postgres.md.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { PoolClient } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { lock as locks, queue } from "../../../src/entries/client.ts";
import { Fences, Inbox, Outbox } from "../../../src/entries/postgres.ts";
import { extent } from "../../extent.ts";
import { lacksPostgres, range, useStores } from "./stores.testkit.ts";

const guide = readFileSync(new URL("../../../docs/guides/postgres.md", import.meta.url), "utf8");
/** Without the section that reports.test.ts runs. */
const page = guide.replace(/^## Reports in SQL$[^]*?(?=^## )/m, "");
const blocksOf = (language: string): string[] =>
  [...page.matchAll(new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\``, "gm"))].map(([, block]) => block!);

const write = (n: unknown) => async (sql: PoolClient) => {
  await sql.query("INSERT INTO effects (n) VALUES ($1)", [n]);
  return n;
};

/** An effect that has written, and goes on when it is told to. */
function held(n: number) {
  const [reached, end] = [Promise.withResolvers<void>(), Promise.withResolvers<"commits" | "throws">()];
  const effect = async (sql: PoolClient): Promise<number> => {
    await write(n)(sql);
    reached.resolve();
    if ((await end.promise) === "throws") throw new Error("failed");
    return n;
  };
  return { effect, reached: reached.promise, end: end.resolve };
}

test("every block that continues the guide's program is in this file", () => {
  const plain = (code: string): string => code.replace(/^import .*/gm, "").replace(/\s+/g, " ");
  const here = plain(readFileSync(new URL(import.meta.url), "utf8"));
  expect(
    blocksOf("ts")
      .slice(1)
      .map((block) => here.includes(plain(block))),
  ).toEqual(range(4).map(() => true));
});

describe.skipIf(lacksPostgres())("effects in PostgreSQL", () => {
  const stores = useStores();

  async function given(settings?: string) {
    const all = await stores(settings);
    const { pool } = all;
    const outbox = new Outbox(pool);
    const inbox = new Inbox(pool);
    const fences = new Fences(pool);
    await Promise.all([outbox.setUp(), inbox.setUp(), fences.setUp()]);
    return { ...all, outbox, inbox, fences };
  }

  // The gate takes the steps around the two commits.
  const steps = extent({ gate: [7, 8, 9], soak: range(12) });
  test.each(["relay", "worker"].flatMap((role) => steps.map((step) => [role, step] as const)))(
    "a %s is killed at step %i: each effect once, in the order of its group",
    async (role, step) => {
      const { outbox, inbox, jobs, session, effects, url, sqlUrl, name } = await given();
      const sql = await session();
      for (const n of range(5)) await outbox.enqueue(sql, jobs, n, { group: "one" });
      const relay = (): void => {
        const running = outbox.relay(jobs, { takeover: 20 });
        onTestFinished(() => running.stop());
      };
      if (role === "worker") relay();
      const victim = fork(
        new URL("victim.testkit.mjs", import.meta.url),
        [role, url, sqlUrl, name, String(step)],
        { execArgv: [] },
      );
      expect(await once(victim, "exit")).toEqual([null, "SIGKILL"]);

      const consumer = jobs.consume({ concurrency: 4 });
      const working = (async () => {
        for await (const job of consumer) await job.run((n) => inbox.commit(job, write(n)));
      })();
      const unfinished = () => jobs.stats().then(({ totals }) => totals.added - totals.completed);
      // The queue has forgotten the jobs by the time the next relay comes.
      await expect.poll(unfinished).toBe(0);
      relay();
      await expect.poll(() => outbox.stats()).toMatchObject([{ waiting: 0 }]);
      await expect.poll(unfinished).toBe(0);
      await Promise.all([consumer.stop(), working]);
      expect(await effects()).toEqual(range(5));
    },
  );

  const at = (level: string): string => `-c default_transaction_isolation=${level.replace(" ", "\\ ")}`;

  test("under SERIALIZABLE, jobs with different keys do not abort each other", async () => {
    const { inbox, effects } = await given(at("serializable"));
    const all = range(6).map(held);
    const recorded = all.map(({ effect }, n) => inbox.once(`job ${n}`, effect));
    await Promise.all(all.map(({ reached }) => reached));
    for (const { end } of all) end("commits");
    expect(await Promise.all(recorded)).toEqual(range(6).map((result) => ({ duplicate: false, result })));
    expect(await effects()).toHaveLength(6);
    expect(await inbox.once("job 4", write(9))).toEqual({ duplicate: true, result: 4 });
  });

  test.each([
    ["commits", "read committed", 1],
    ["throws", "read committed", 2],
    ["commits", "repeatable read", 1],
    ["commits", "serializable", 1],
    ["throws", "serializable", 2],
  ] as const)(
    "a second worker with the same job waits for the first, which %s (%s)",
    async (end, level, winner) => {
      const { inbox, effects, waiters } = await given(at(level));
      const slow = held(1);
      const first = inbox.once("job", slow.effect).catch(String);
      await slow.reached;
      const second = inbox.once("job", write(2));
      await expect.poll(waiters).toBe(1);
      slow.end(end);
      expect(await first).toEqual(winner === 1 ? { duplicate: false, result: 1 } : "Error: failed");
      expect(await second).toEqual({ duplicate: winner === 1, result: winner });
      expect(await effects()).toEqual([winner]);
    },
  );

  test("a worker that loses its lease gives way at once", async () => {
    const { inbox, effects } = await given();
    const [slow, lease] = [held(1), new AbortController()];
    const first = inbox.once("job", slow.effect, lease);
    await slow.reached;
    lease.abort(new Error("lost"));
    await inbox.once("job", write(2));
    slow.end("commits");
    await expect(first).rejects.toThrow("lost");
    expect(await effects()).toEqual([2]);
  });

  test("PostgreSQL ends the transaction of a frozen worker", async () => {
    const { pool, inbox } = await given();
    const frozen = new Inbox(pool, { idleTimeout: 200 }).once("job", async () => {
      await inbox.once("job", write(2));
      return 1;
    });
    await expect(frozen).rejects.toThrow(/idle-in-transaction|ECONNRESET|EPIPE|terminated/);
    expect((await inbox.once("job", write(2))).result).toBe(2);
  });

  test.each([
    ["SELECT 1 / 0", "is aborted"],
    ["ROLLBACK", "rolled"],
  ])("an effect that swallows its %s is not recorded as done", async (text, why) => {
    const { inbox } = await given();
    await expect(
      inbox.once("job", async (sql) => void (await Promise.allSettled([sql.query(text)]))),
    ).rejects.toThrow(why);
    expect((await inbox.once("job", write(1))).duplicate).toBe(false);
  });

  test("an effect survives a crash, also where commits do not wait for the disk", async () => {
    const { inbox, postgres, effects } = await given("-c synchronous_commit=off");
    await inbox.once("job", write(1));
    await postgres.crash();
    await postgres.start();
    expect(await effects()).toEqual([1]);
  });

  test("pruning forgets all old keys, and no others", async () => {
    const { inbox, pool, column } = await given();
    await pool.query(
      "INSERT INTO kvorum_inbox SELECT n, NULL, now() - interval '2 days' FROM generate_series(1, 10001) n",
    );
    await inbox.once("new", write(1));
    expect(await inbox.prune({ olderThan: 86_400_000 })).toBe(10_001);
    expect(await column("SELECT key FROM kvorum_inbox")).toEqual(["new"]);
  });

  test("a new holder waits for the old one's transaction, and shuts out its later ones", async () => {
    const { fences, session, effects, waiters } = await given();
    const [old, next] = [await session(), await session()];
    const begin = async (sql: PoolClient, token: number, key = "report"): Promise<void> => {
      await sql.query("BEGIN");
      await write(token)(sql);
      await fences.check(sql, { key, token });
    };
    await begin(old, 1);
    const waiting = begin(next, 2);
    await expect.poll(waiters).toBe(1);
    await old.query("COMMIT");
    await waiting;
    await next.query("COMMIT");
    await expect(begin(old, 1)).rejects.toMatchObject({ code: "fenced" });
    await old.query("COMMIT");
    expect(await effects()).toEqual([1, 2]);
    await expect(fences.check(old, { key: "report", token: 3 })).rejects.toThrow("BEGIN");
    await begin(next, 2);
    await begin(old, 1, "another");
  });

  test("through a deploy and a restore of the queue, each order is paid once", async () => {
    const { outbox, inbox, jobs, session, column, effects, url } = await given();
    const directory = mkdtempSync(join(tmpdir(), "kvorum-postgres-restore-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const { run, err } = fakeProcess({ env: { KVORUM_URL: url } });
    const kvorum = async (command: string, ...flags: string[]): Promise<void> => {
      const code = await run(command, join(directory, "backups"), "--keyspace", "jobs", ...flags);
      if (code !== 0) throw new Error(err());
    };
    const sql = await session();
    const order = async (n: number): Promise<void> => {
      await outbox.enqueue(sql, jobs, n);
      await expect.poll(() => outbox.stats()).toMatchObject([{ waiting: 0 }]);
    };
    /** Starts a relay and a worker, and returns the function that stops them. */
    function start(): () => Promise<unknown> {
      const [relay, consumer] = [outbox.relay(jobs), jobs.consume()];
      const working = (async () => {
        for await (const job of consumer) await job.run((n) => inbox.commit(job, write(n)));
      })();
      return () => Promise.all([relay.stop(), consumer.stop(), working]);
    }
    const resume = async (): Promise<void> => {
      await jobs.resume();
      await expect.poll(() => jobs.stats().then(({ totals }) => totals.added - totals.completed)).toBe(0);
    };

    const stopOld = start();
    await jobs.pause();
    await order(1);
    await kvorum("backup");
    await jobs.resume();
    const stopNew = start();
    await Promise.all([order(2), stopOld()]);
    await resume();
    await jobs.pause();
    await order(3);
    await kvorum("restore", "--replace");
    await order(4);
    await resume();
    expect(await effects()).toEqual([1, 2, 4]);

    for (const n of await column("SELECT generate_series(1, 4) EXCEPT SELECT n FROM effects"))
      await order(n as number);
    await resume();
    await stopNew();
    expect(await effects()).toEqual([1, 2, 4, 3]);
  });

  test("the manual's examples of outbox, inbox and fences work", async () => {
    const { outbox, inbox, fences, pool, open, session, column } = await given();
    const db = await open({ jobs: queue<{ order: number }>(), locks: locks() });
    const sql = await session();
    await sql.query("CREATE TABLE orders (id integer, paid boolean, reported boolean)");

    await sql.query("BEGIN");
    await sql.query("INSERT INTO orders (id) VALUES (17)");
    await outbox.enqueue(sql, db.jobs, { order: 17 }, { group: "customer-4" });
    await sql.query("COMMIT");
    for (const block of blocksOf("sql")) await pool.query(block);

    const relay = outbox.relay(db.jobs);
    const shutdown = new AbortController();
    const work = async (): Promise<void> => {
      for await (const job of db.jobs.consume({ concurrency: 8, signal: shutdown.signal }))
        await job.run(({ order }) =>
          inbox.commit(job, (sql) => sql.query("UPDATE orders SET paid = true WHERE id = $1", [order])),
        );
    };
    const working = work();
    await expect.poll(async () => (await db.jobs.stats()).totals.completed).toBe(2);
    shutdown.abort();
    await Promise.all([working, relay.stop()]);

    const lock = await db.locks.acquire("report", { ttl: 10_000 });
    await sql.query("BEGIN");
    await fences.check(sql, lock);
    await sql.query("UPDATE orders SET reported = true");
    await sql.query("COMMIT");
    await lock.release();
    expect(await column("TABLE orders")).toEqual([17, true, true]);
  });
});
