import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Pool, type QueryConfig } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import type { Destination } from "../../../src/client/postgres/delivery.ts";
import { OutboxTables } from "../../../src/client/postgres/outbox-tables.ts";
import { TableNames } from "../../../src/client/postgres/sql.ts";
import { queue } from "../../../src/entries/client.ts";
import { Fences, Inbox, Outbox, type RelayOptions } from "../../../src/entries/postgres.ts";
import { extent } from "../../extent.ts";
import { lacksPostgres, range, useStores } from "./stores.testkit.ts";

const NEVER = 86_400_000;

/** It does not poll, so only notifications wake it. */
function start(outbox: Outbox, queues: Destination | Destination[], options?: RelayOptions) {
  const errors: string[] = [];
  const relay = outbox.relay(queues, {
    poll: NEVER,
    takeover: 20,
    onError: (error) => errors.push(String(error)),
    ...options,
  });
  onTestFinished(() => relay.stop());
  return { relay, errors };
}

async function emptied(outbox: Outbox): Promise<void> {
  await expect.poll(async () => (await outbox.stats()).filter(({ waiting }) => waiting > 0)).toEqual([]);
}

/** Its user stalls at one step, of which there is one before and one after each statement. */
function stalling(pool: Pool, at: number) {
  const [stalled, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let steps = 0;
  const step = async (): Promise<void> => {
    if (steps++ !== at) return;
    stalled.resolve();
    await resumed.promise;
  };
  const query = async (config: QueryConfig): Promise<unknown> => {
    await step();
    return pool.query(config).finally(step);
  };
  return { pool: { query } as Pool, stalled: stalled.promise, resume: resumed.resolve };
}

describe.skipIf(lacksPostgres())("the outbox", () => {
  const stores = useStores();

  async function given(settings?: string) {
    const all = await stores(settings);
    const outbox = new Outbox(all.pool);
    await outbox.setUp();
    const insert = (json: string, table = "kvorum_outbox") =>
      all.pool.query(`INSERT INTO ${table} (queue, data) VALUES ($1, $2)`, [`jobs:${all.name}`, json]);
    const waiting = async () => (await all.jobs.list("waiting")).jobs.map(({ data }) => data);
    return { ...all, outbox, insert, waiting };
  }

  test("a row that commits late is not skipped, and a rolled-back one creates no job", async () => {
    const { outbox, jobs, session, insert, waiting } = await given();
    start(outbox, jobs);
    const [late, undone] = [await session(), await session()];
    for (const sql of [late, undone]) await sql.query("BEGIN");
    await outbox.enqueue(late, jobs, "late");
    await outbox.enqueue(undone, jobs, "undone");
    await insert('"early"');
    await expect.poll(waiting).toEqual(["early"]);
    await undone.query("ROLLBACK");
    await late.query("COMMIT");
    await expect.poll(waiting).toEqual(["early", "late"]);
  });

  test("a job has its row's id, data and options, and its queue's defaults", async () => {
    const { outbox, jobs, session } = await given();
    const [sql, other] = [await session(), jobs.named("o'ther")];
    const data = [{ text: "\0'\\ 🦉" }, null];
    const at = new Date("2100-01-01T00:00:00.123Z");
    const id = await outbox.enqueue(sql, jobs, data, { group: "é", priority: -3, at });
    const delayed = await outbox.enqueue(sql, "jobs:o'ther", null, { delay: NEVER });
    start(outbox, [jobs, other]);
    await emptied(outbox);
    expect(await jobs.get(id)).toMatchObject({
      data,
      group: "é",
      priority: -3,
      dueAt: at.getTime(),
      attempts: 1000,
    });
    expect(await other.get(delayed)).toMatchObject({ state: "delayed" });
  });

  test.each(range(10))(
    "a relay that stalls at step %i holds nobody up, and repeats nothing when it wakes",
    async (step) => {
      const { outbox, pool, jobs, insert, waiting } = await given();
      await insert("1");
      const slow = stalling(pool, step);
      const { errors } = start(new Outbox(slow.pool), jobs, { listen: false, poll: 20 });
      await slow.stalled;
      // The queue forgets the ids.
      await jobs.drain();
      const { relay } = start(outbox, jobs);
      await emptied(outbox);
      await insert("2");
      await emptied(outbox);
      await relay.stop();
      await jobs.drain();
      await insert("3");
      slow.resume();
      await emptied(outbox);
      expect([await waiting(), (await jobs.stats()).totals.added, errors]).toEqual([[3], 3, []]);
    },
  );

  test.each(["read\\ committed", "serializable"])(
    "racing relays enqueue each row once and in order: %s",
    async (level) => {
      const { outbox, pool, jobs, name, insert } = await given(`-c default_transaction_isolation=${level}`);
      const count = extent({ gate: 1200, soak: 20_000 });
      let enqueued = 0;
      const relays = range(4).map(() =>
        start(outbox, jobs, { takeover: 1, onEnqueued: (ids) => void (enqueued += ids.length) }),
      );
      for (const n of range(50)) await insert(String(n));
      await pool.query(
        `INSERT INTO kvorum_outbox (queue, data) SELECT 'jobs:${name}', to_jsonb(n) FROM generate_series(50, ${count - 1}) n`,
      );
      await emptied(outbox);
      const seen: unknown[] = [];
      let cursor: string | null = null;
      do {
        const page = await jobs.list("waiting", { cursor, count: 1000 });
        seen.push(...page.jobs.map(({ data }) => data));
        cursor = page.cursor;
      } while (cursor !== null);
      expect(seen).toEqual(range(count));
      await expect.poll(() => enqueued).toBe(count);
      expect(relays.flatMap(({ errors }) => errors)).toEqual([]);
    },
  );

  test("two tables, and one that is created anew, feed a queue without losing a row", async () => {
    const { outbox, pool, jobs, insert, waiting } = await given();
    const second = new Outbox(pool, { table: "second" });
    await second.setUp();
    start(second, jobs);
    await insert("1", "second");
    await emptied(second);
    for (const dropped of ["kvorum_outbox", "kvorum_outbox, kvorum_outbox_batches"]) {
      await insert("2");
      const { relay } = start(outbox, jobs, {
        onEnqueued: async () => {
          await pool.query(`DROP TABLE ${dropped}`);
          void relay.stop();
        },
      });
      await relay.done;
      await outbox.setUp();
    }
    start(outbox, jobs);
    await insert("3");
    await expect.poll(waiting).toEqual([1, 2, 2, 3]);
  });

  test("refused rows without a group stay with their reasons, block nothing, and are relayed once fixed", async () => {
    const { outbox, pool, open, column } = await given();
    const { strict } = await open({
      strict: queue({ schema: z.string({ error: "'no\0text" }), limits: { maxValueBytes: 1024 } }),
    });
    const waiting = async () => (await strict.list("waiting")).jobs.map(({ data }) => data);
    for (const json of ['"a"', "1", "9007199254740993", `"${"x".repeat(5 * 2 ** 20)}"`, '"b"'])
      await pool.query("INSERT INTO kvorum_outbox (queue, data) VALUES ('strict', $1)", [json]);
    const { errors } = start(outbox, strict);
    await emptied(outbox);
    expect(await column("SELECT error FROM kvorum_outbox ORDER BY seq")).toEqual(
      ["no\\u0000text", "would become", "the keyspace takes"].map((why) => expect.stringContaining(why)),
    );
    await expect.poll(() => errors).toHaveLength(3);
    expect(await outbox.stats()).toMatchObject([{ waiting: 0, refused: 3, lag: 0 }]);
    await pool.query(`UPDATE kvorum_outbox SET data = '"c"', error = NULL`);
    await expect.poll(waiting).toEqual(["a", "b", "c", "c", "c"]);
  });

  /** A queue that takes only positive numbers. */
  async function picky(defaults = {}) {
    const all = await given();
    const schema = z.number().positive();
    const jobs = (await all.open({ jobs: queue({ schema, defaults }) })).jobs.named(all.name);
    /** `rows` selects data and group. */
    const insert = (rows: string) =>
      all.pool.query(
        `INSERT INTO kvorum_outbox (queue, data, job_group) SELECT 'jobs:${all.name}', to_json(n), g FROM (${rows}) AS given (n, g)`,
      );
    const work = async (): Promise<number[]> => {
      await emptied(all.outbox);
      const { waiting, blocked } = await jobs.stats();
      const done: number[] = [];
      if (waiting > 0)
        for await (const job of jobs.consume()) {
          await job.ack();
          if (done.push(job.data) === waiting + blocked) break;
        }
      return done;
    };
    return { ...all, jobs, insert, work };
  }

  test.each(["'a'", "NULL"])(
    "a refused row of the group %s holds it alone until it is mended or deleted",
    async (a) => {
      const { outbox, pool, jobs, insert, work } = await picky({ group: "a" });
      await insert(`VALUES (1, 'a'), (-2, ${a}), (3, ${a}), (-4, 'a'), (5, 'a'), (10, 'b')`);
      const { relay, errors } = start(outbox, jobs);
      expect((await work()).sort()).toEqual([1, 10]);
      await relay.stop();
      expect(errors).toHaveLength(1);
      start(outbox, jobs);
      start(outbox, jobs);
      await insert(`VALUES (6, ${a}), (11, 'b')`);
      await pool.query("UPDATE kvorum_outbox SET error = NULL WHERE error IS NOT NULL");
      expect(await work()).toEqual([11]);
      expect(await outbox.stats()).toMatchObject([{ waiting: 0, refused: 1, held: 4, lag: 0 }]);
      expect(await outbox.metrics()).toMatch(
        /^kvorum_outbox_refused_rows\{.*\} 1$.*^kvorum_outbox_held_rows\{.*\} 4$/ms,
      );
      await pool.query("UPDATE kvorum_outbox SET data = '2', error = NULL WHERE error IS NOT NULL");
      expect(await work()).toEqual([2, 3]);
      await pool.query("DELETE FROM kvorum_outbox WHERE error IS NOT NULL");
      await insert(`VALUES (7, ${a})`);
      expect(await work()).toEqual([5, 6, 7]);
    },
  );

  test("a row that is held while its group's release is not committed yet is not forgotten", async () => {
    const { outbox, jobs, session, insert, work } = await picky();
    start(outbox, jobs);
    await insert("VALUES (-1, 'a')");
    await work();
    const sql = await session();
    await sql.query("BEGIN ISOLATION LEVEL REPEATABLE READ; DELETE FROM kvorum_outbox");
    await insert("VALUES (2, 'a'), (3, 'b')");
    expect(await work()).toEqual([3]);
    await sql.query("COMMIT");
    expect(await work()).toEqual([2]);
  });

  test("an administrator can delete a rejected row in the schema of another role", async () => {
    const { outbox, session } = await picky();
    const sql = await session();
    await sql.query(
      `BEGIN; CREATE ROLE app; CREATE SCHEMA AUTHORIZATION app; SET LOCAL ROLE app; SET LOCAL search_path = "$user"`,
    );
    await sql.query(outbox.ddl);
    await sql.query(
      "INSERT INTO kvorum_outbox (queue, data, job_group, error, held_in) VALUES ('jobs', '1', 'a', 'bad', 'a')",
    );
    await sql.query("RESET ROLE; DELETE FROM app.kvorum_outbox");
    expect((await sql.query("SELECT job_group FROM app.kvorum_outbox_released")).rows).toEqual([
      { job_group: "a" },
    ]);
    await sql.query("ROLLBACK");
  });

  test("held rows and groups cost a batch nothing, and racing relays release them in order", async () => {
    const { outbox, pool, jobs, name, session, insert, column } = await picky();
    const count = extent({ gate: 1200, soak: 20_000 });
    await insert(`SELECT -n, n::text FROM generate_series(1, ${count / 2}) n`);
    await insert(`SELECT n, '1' FROM generate_series(1, ${count}) n`);
    const relays = range(2).map(() => start(outbox, jobs, { takeover: 1 }));
    await expect
      .poll(() => column("SELECT count(*)::int FROM kvorum_outbox WHERE held_in IS NULL"))
      .toEqual([0]);
    await Promise.all(relays.map(({ relay }) => relay.stop()));

    await insert("VALUES (1, 'free')");
    await pool.query("ANALYZE kvorum_outbox");
    const sql = await session();
    const fetched = `SELECT seq_tup_read + idx_tup_fetch AS rows FROM pg_stat_xact_user_tables WHERE relid = 'kvorum_outbox'::regclass`;
    const tables = new OutboxTables(sql as unknown as Pool, new TableNames("kvorum_outbox", {}));
    await sql.query("BEGIN");
    const before = Number((await sql.query(fetched)).rows[0].rows);
    await tables.claim(`jobs:${name}`, undefined);
    expect(Number((await sql.query(fetched)).rows[0].rows) - before).toBeLessThan(10);
    await sql.query("ROLLBACK");

    const order = await column(
      "SELECT id::text FROM kvorum_outbox WHERE job_group = '1' AND error IS NULL ORDER BY seq",
    );
    await pool.query("DELETE FROM kvorum_outbox WHERE error IS NOT NULL OR job_group = 'free'");
    const enqueued: string[] = [];
    for (const _ of range(2))
      start(outbox, jobs, { onEnqueued: (ids) => void enqueued.push(...ids), takeover: 1 });
    await expect.poll(() => column("SELECT count(*)::int FROM kvorum_outbox_released")).toEqual([0]);
    expect(enqueued).toEqual(order);
  });

  test("the DDL does not deadlock with a transaction that reads the table and then writes it, as a relay does", async () => {
    const { outbox, pool, jobs, session, column } = await given();
    const sql = await session();
    await sql.query("BEGIN; SELECT FROM kvorum_outbox");
    const write = async (): Promise<void> => {
      await expect.poll(() => column("SELECT mode FROM pg_locks WHERE NOT granted")).not.toEqual([]);
      await outbox.enqueue(sql, jobs, 1);
      await sql.query("COMMIT");
    };
    await Promise.all([pool.query(outbox.ddl), write()]);
    expect(await column("SELECT data FROM kvorum_outbox")).toEqual([1]);
  });

  test("tables of release 1.4 are completed, and the rows that it has refused hold their groups", async () => {
    const { outbox, pool, jobs, insert, work } = await picky();
    await pool.query(`DROP TABLE kvorum_outbox_released; DROP FUNCTION kvorum_outbox_release CASCADE;
      ALTER TABLE kvorum_outbox DROP held_in; CREATE INDEX kvorum_outbox_waiting ON kvorum_outbox (queue_key, seq) WHERE error IS NULL`);
    await insert("VALUES (-1, 'a'), (2, 'a'), (-3, 'a'), (4, 'a')");
    await pool.query("UPDATE kvorum_outbox SET error = 'no' WHERE data::text = '-1'");
    const { errors } = start(outbox, jobs);
    await expect.poll(() => errors.join()).toContain("outbox.setUp()");
    await Promise.all(range(4).map(() => outbox.setUp()));
    await pool.query(outbox.ddl);
    expect(await work()).toEqual([]);
    expect(await outbox.stats()).toMatchObject([{ refused: 1, held: 3 }]);
    await pool.query("DELETE FROM kvorum_outbox WHERE error IS NOT NULL");
    expect(await work()).toEqual([2]);
  });

  test.each([undefined, "a"])(
    "a row that release 1.4 refuses beside a running relay holds its group, by default %s",
    async (group) => {
      const { outbox, pool, jobs, name, insert, work } = await picky({ group });
      start(outbox, jobs);
      await insert("VALUES (1, 'a')");
      expect(await work()).toEqual([1]);
      await pool.query(
        "INSERT INTO kvorum_outbox (queue, data, job_group, error) VALUES ($1, '2', $2, 'no'), ($1, '-1', NULL, 'no')",
        [`jobs:${name}`, group === undefined ? "a" : null],
      );
      await insert("VALUES (3, 'a'), (10, 'b')");
      expect(await work()).toEqual([10]);
      await pool.query("UPDATE kvorum_outbox SET error = NULL WHERE error IS NOT NULL");
      expect(await work()).toEqual(group === undefined ? [2, 3] : [2]);
    },
  );

  test("a time in seconds is refused, and such a row does not fail its batch", async () => {
    const { outbox, pool, jobs, name, session, insert, work } = await picky();
    await expect(outbox.enqueue(await session(), jobs, 1, { at: 1.8e9 })).rejects.toThrow("not seconds");
    await pool.query("INSERT INTO kvorum_outbox (queue, data, run_at) VALUES ($1, '1', '1970-01-21')", [
      `jobs:${name}`,
    ]);
    await insert("VALUES (2, NULL)");
    const { errors } = start(outbox, jobs);
    expect(await work()).toEqual([2]);
    await expect.poll(() => errors.join()).toContain("not seconds");
  });

  test("a relay with a laxer schema does not delete what its dead predecessor has refused", async () => {
    const { outbox, open, jobs, name, insert, column } = await given();
    const strict = (await open({ jobs: queue({ schema: z.string() }) })).jobs.named(name);
    for (const json of ['"a"', "1"]) await insert(json);
    const die = (): never => {
      throw new Error("dead");
    };
    await expect(outbox.relay(strict, { onEnqueued: die, onError: die }).done).rejects.toThrow("dead");
    start(outbox, jobs);
    await emptied(outbox);
    expect(await column("SELECT data FROM kvorum_outbox")).toEqual([1]);
  });

  test("a row that can never be a job is refused on insert", async () => {
    const { outbox, pool, open, jobs, session } = await given();
    const sql = await session();
    const db = await open({ jobs: queue({ schema: z.number().positive() }) });
    await expect(outbox.enqueue(sql, db.jobs, -1)).rejects.toMatchObject({ code: "invalid-value" });
    await expect(outbox.enqueue(pool, jobs, 1)).rejects.toThrow("outside your transaction");
    await expect(outbox.enqueue(sql, jobs, 1, { priority: 101 })).rejects.toThrow("from -100 to 100");
    await expect(outbox.enqueue(sql, jobs, 1, { at: Infinity })).rejects.toThrow("1970 to 2200");
    await expect(
      sql.query("INSERT INTO kvorum_outbox (queue, data, job_group) VALUES ('jobs', '1', repeat('é', 129))"),
    ).rejects.toThrow("1 to 256 bytes");
  });

  test("a relay outlives crashes of both stores, listens again, and ends with its client", async () => {
    const { outbox, postgres, node, open, name, insert, waiting, column } = await given();
    const db = await open({ jobs: queue() });
    const { relay, errors } = start(outbox, db.jobs.named(name));
    const listeners = () => column("SELECT pid FROM pg_stat_activity WHERE query LIKE 'LISTEN%'");
    await expect.poll(listeners).toHaveLength(1);
    await node.signal("SIGKILL");
    await insert("1");
    await postgres.crash();
    node.start();
    await postgres.start();
    await emptied(outbox);
    await insert("2");
    await expect.poll(waiting).toEqual([1, 2]);
    expect(errors).not.toEqual([]);
    db.close();
    await relay.done;
    await expect.poll(listeners).toEqual([]);
  });

  test("an idle relay stops while PostgreSQL does not answer", async () => {
    const { jobs } = await stores();
    const sockets: Socket[] = [];
    const silent = createServer((socket) => sockets.push(socket)).listen(0, "127.0.0.1");
    await once(silent, "listening");
    const pool = new Pool({
      host: "127.0.0.1",
      port: (silent.address() as AddressInfo).port,
      user: "nobody",
    });
    onTestFinished(async () => {
      silent.close();
      for (const socket of sockets) socket.destroy();
      await pool.end();
    });
    const errors: unknown[] = [];
    const relay = new Outbox(pool).relay(jobs, { onError: (error) => errors.push(error) });
    await expect.poll(() => sockets.length).toBe(2);
    await relay.stop();
    expect(errors).toEqual([]);
  });

  test("the lag is reported even when no relay runs", async () => {
    const { outbox, pool } = await given();
    await pool.query(
      `INSERT INTO kvorum_outbox (queue, data, created_at) VALUES ('ty"po', '1', now() - interval '1000 s')`,
    );
    expect(await outbox.metrics()).toMatch(
      /^kvorum_outbox_lag_seconds\{table="kvorum_outbox",queue="ty\\"po:default"\} 1\d{3}\b/m,
    );
  });

  test("any names work, set up by many at once, and later set-ups wait for no writer", async () => {
    const { pool, jobs, session, waiting } = await given();
    await pool.query('CREATE SCHEMA "My ""Shop"');
    const named = (kind: string) => ({ schema: 'My "Shop', table: `${kind}"; '$$ $1 \\ %é` });
    const [outbox, inbox, fences] = [
      new Outbox(pool, named("O")),
      new Inbox(pool, named("I")),
      new Fences(pool, named("F")),
    ];
    await Promise.all(range(8).map(() => pool.query("SELECT pg_sleep(0.05)")));
    for (const part of [outbox, inbox, fences]) await Promise.all(range(8).map(() => part.setUp()));
    start(outbox, jobs);
    await inbox.once("key", async (sql) => {
      await fences.check(sql, { key: "lock", token: 1 });
      await outbox.enqueue(sql, jobs, 1);
      for (const part of [outbox, inbox, fences]) await part.setUp();
    });
    await outbox.enqueue(await session(), jobs, 2);
    await expect.poll(waiting).toEqual([1, 2]);
    await expect(new Outbox(pool, { table: "effects" }).setUp()).rejects.toThrow("another purpose");
    expect(() => new Outbox(pool, { table: "é".repeat(26) })).toThrow("1 to 50 bytes");
    expect(() => new Outbox(pool, { table: "shop.outbox" })).toThrow("`schema`");
  });
});
