/** An effect in PostgreSQL happens once, because its transaction also records the job's key. */
import type { Pool, PoolClient, QueryResult } from "pg";
import type { Job } from "../client/queues/job.ts";
import { canonicalJson } from "../client/schema/canonical-json.ts";
import { KvorumError } from "../core/errors.ts";
import type { Millis } from "../core/machine.ts";
import { LONGEST_MS } from "../data/queues/limits.ts";
import { checkName, DURABLY, duration, setUp, TableNames, type TableOptions } from "./sql.ts";

export interface InboxOptions extends TableOptions {
  /** Milliseconds between two statements after which PostgreSQL ends the transaction: a frozen worker blocks the next one no longer. Default 30 000. */
  readonly idleTimeout?: Millis;
}

/** Runs inside a transaction, which it must leave open. Its result is stored as JSON. */
export type Effect<R> = (sql: PoolClient) => R | Promise<R>;

export interface Recorded<R> {
  /** True: the effect was committed before, and has not run now. */
  readonly duplicate: boolean;
  readonly result: R;
}

const MOST_KEY_BYTES = 1024;
const PRUNED_AT_ONCE = 10_000;

export class Inbox {
  /** What `setUp` runs, for a migration tool. */
  readonly ddl: string;
  readonly #pool: Pool;
  readonly #table: string;
  readonly #begin: string;

  constructor(pool: Pool, { idleTimeout = 30_000, ...options }: InboxOptions = {}) {
    const names = new TableNames("kvorum_inbox", options);
    this.#pool = pool;
    this.#table = names.qualified();
    this.#begin = `BEGIN; SET LOCAL idle_in_transaction_session_timeout = ${duration("idleTimeout", idleTimeout)}; SELECT ${DURABLY}`;
    this.ddl = `CREATE TABLE IF NOT EXISTS ${this.#table} (
  key text PRIMARY KEY,
  result json,
  recorded_at timestamptz NOT NULL DEFAULT clock_timestamp()
);
CREATE INDEX IF NOT EXISTS ${names.bare("_age")} ON ${this.#table} (recorded_at);`;
  }

  /** Creates the table unless it exists. Any number of processes may call it at once. */
  setUp(): Promise<void> {
    return setUp(this.#pool, this.#table, "key, result, recorded_at", this.ddl);
  }

  /** Commits the effect unless an earlier attempt has, and then acknowledges the job with the result of the one that did. */
  async commit<Result>(
    job: Pick<Job<unknown, Result>, "idempotencyKey" | "signal" | "ack">,
    effect: Effect<NoInfer<Result> | QueryResult | void>,
  ): Promise<void> {
    const run = async (sql: PoolClient): Promise<Result | undefined> => {
      const result = await effect(sql);
      return isQueryResult(result) ? undefined : (result as Result | undefined);
    };
    await job.ack((await this.once(job.idempotencyKey, run, job)).result);
  }

  /** Commits the effect unless one with this key has been; waits for one that is under way. The signal rolls it back. */
  async once<R>(
    key: string,
    effect: Effect<R>,
    { signal }: { readonly signal?: AbortSignal } = {},
  ): Promise<Recorded<R>> {
    checkName("key", key, MOST_KEY_BYTES);
    const sql = await this.#pool.connect();
    let broken: { readonly why: unknown } | undefined;
    // Closing the connection rolls back, and keeps an effect that still runs out of other transactions.
    const discard = (why: unknown): void => {
      if (broken !== undefined) return;
      broken = { why };
      sql.release(true);
    };
    const onAbort = (): void => discard(signal?.reason);
    sql.on("error", discard);
    signal?.addEventListener("abort", onAbort);
    try {
      signal?.throwIfAborted();
      await sql.query(this.#begin);
      const recorded = await this.#record(sql, key, effect);
      await sql.query("COMMIT");
      return recorded;
    } catch (error) {
      discard(error);
      throw broken?.why;
    } finally {
      signal?.removeEventListener("abort", onAbort);
      sql.off("error", discard);
      if (broken === undefined) sql.release();
    }
  }

  async #record<R>(sql: PoolClient, key: string, effect: Effect<R>): Promise<Recorded<R>> {
    const table = this.#table;
    // The key comes first: a second worker waits here for the outcome of the first.
    const inserted = await sql.query(`INSERT INTO ${table} (key) VALUES ($1) ON CONFLICT DO NOTHING`, [key]);
    if (inserted.rowCount === 0) {
      const { rows } = await sql.query<{ result: string | null }>(
        `SELECT result::text FROM ${table} WHERE key = $1`,
        [key],
      );
      const stored = rows[0]?.result ?? null;
      return { duplicate: true, result: (stored === null ? undefined : JSON.parse(stored)) as R };
    }
    const result = await effect(sql);
    // Also without a result: if the effect has swallowed an SQL error, this fails, where COMMIT would roll back in silence.
    const updated = await sql.query(`UPDATE ${table} SET result = $2 WHERE key = $1`, [
      key,
      result === undefined ? null : canonicalJson(result),
    ]);
    if (updated.rowCount === 0)
      throw new KvorumError(
        "bad-request",
        "The effect has rolled the inbox's transaction back. Throw instead, or use a savepoint.",
      );
    return { duplicate: false, result };
  }

  /** Forgets keys that are older than so many milliseconds, and counts them. A job that comes again after that has its effect again. */
  async prune({ olderThan }: { readonly olderThan: Millis }): Promise<number> {
    const age = duration("olderThan", olderThan, LONGEST_MS);
    for (let pruned = 0; ;) {
      const { rowCount } = await this.#pool.query(
        `DELETE FROM ${this.#table} WHERE key = ANY (ARRAY(
          SELECT key FROM ${this.#table} WHERE recorded_at < now() - $1 * interval '1 millisecond'
          ORDER BY recorded_at LIMIT ${PRUNED_AT_ONCE} FOR UPDATE SKIP LOCKED))`,
        [age],
      );
      pruned += rowCount ?? 0;
      if (rowCount !== PRUNED_AT_ONCE) return pruned;
    }
  }
}

/** `(sql) => sql.query(…)` does not mean to return anything. Several statements answer with an array. */
function isQueryResult(value: unknown): boolean {
  const first: unknown = Array.isArray(value) ? value[0] : value;
  return (
    typeof first === "object" &&
    first !== null &&
    "rowCount" in first &&
    "fields" in first &&
    "command" in first
  );
}
