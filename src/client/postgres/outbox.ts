/**
 * The transactional outbox: jobs are rows in the application's SQL transactions, which relays move to queues.
 */
import { randomUUID } from "node:crypto";
import type { Pool } from "pg";
import { metricFamily, quotedLabel } from "../../core/text/prometheus.ts";
import type { JobOptions } from "../../api/types/queue/calls.ts";
import { MAX_NAME_BYTES } from "../../api/types/queue/limits.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { INLET } from "../queues/remote.ts";
import { canonicalJson } from "../schema/canonical-json.ts";
import { checkedTime, type Destination, encoded, keyOf } from "./delivery.ts";
import { isMissing, OutboxTables } from "./outbox-tables.ts";
import { Relay, type RelayOptions } from "./relay.ts";
import {
  checkName,
  define,
  hasSqlState,
  type Queryable,
  refusePool,
  setUp,
  TableNames,
  type TableOptions,
} from "./sql.ts";

/** The other settings of a job are the `defaults` of the relay's queue. */
export type RowOptions = Pick<JobOptions<never>, "group" | "priority" | "delay" | "at">;

export interface OutboxStats {
  /** The queue's key, such as `jobs:default`. */
  readonly queue: string;
  readonly waiting: number;
  readonly refused: number;
  /** Rows that wait behind a refused row of their group. They count neither as `waiting` nor for `lag`. */
  readonly held: number;
  /** Milliseconds since the oldest waiting row was inserted; 0 without one. */
  readonly lag: Millis;
}

const GAUGES: readonly (readonly [name: string, help: string, of: (stats: OutboxStats) => number])[] = [
  ["kvorum_outbox_lag_seconds", "Age of the oldest row that waits for a relay.", ({ lag }) => lag / 1000],
  ["kvorum_outbox_waiting_rows", "Rows that wait for a relay.", ({ waiting }) => waiting],
  ["kvorum_outbox_refused_rows", "Rows that their queue does not take.", ({ refused }) => refused],
  ["kvorum_outbox_held_rows", "Rows that wait behind a refused row of their group.", ({ held }) => held],
];

export class Outbox {
  /** The DDL that `setUp` runs, for migration tools. */
  readonly ddl: string;
  readonly #pool: Pool;
  readonly #name: string;
  readonly #tables: OutboxTables;

  constructor(pool: Pool, options: TableOptions = {}) {
    const names = new TableNames("kvorum_outbox", options);
    this.#pool = pool;
    this.#name = names.shown;
    this.#tables = new OutboxTables(pool, names);
    this.ddl = this.#tables.ddl;
  }

  /** Creates the tables, or completes those of an earlier release. Any number of processes may call it at once. */
  async setUp(): Promise<void> {
    const { rows, released, holdsDdl } = this.#tables;
    await setUp(this.#pool, rows, "queue_key, seq, bytes", this.ddl);
    try {
      await this.#pool.query(`SELECT held_in FROM ${rows}, ${released} LIMIT 0`);
    } catch (error) {
      if (!isMissing(error)) throw error;
      await define(this.#pool, holdsDdl).catch((refusal: unknown) => {
        throw hasSqlState(refusal, "42501") ? this.#tables.incomplete(refusal) : refusal;
      });
    }
  }

  /**
   * Inserts a row in the transaction that is open on `sql`, and returns its id, which becomes the job's id.
   * Sends nothing to Kvorum. Given a queue rather than its name, it throws the `invalid-value` or `too-large`
   * that a relay would hit later.
   */
  async enqueue<In = unknown>(
    sql: Queryable,
    queue: Destination<In> | string,
    data: NoInfer<In>,
    { group, priority, delay, at, ...others }: RowOptions = {},
  ): Promise<string> {
    refusePool(sql);
    const [other] = Object.keys(others);
    if (other !== undefined)
      throw new KvorumError("bad-request", `A row takes group, priority, delay and at, but not ${other}.`);
    if (delay !== undefined && at !== undefined)
      throw new KvorumError("bad-request", "delay and at exclude each other.");
    if (at !== undefined) checkedTime(at.valueOf());
    if (group !== undefined) checkName("group", group, MAX_NAME_BYTES);
    const json = canonicalJson(data);
    if (typeof queue !== "string") await encoded(queue[INLET](), json);
    const id = randomUUID();
    const name = typeof queue === "string" ? queue : keyOf(queue);
    await sql.query(
      `INSERT INTO ${this.#tables.rows} (id, queue, data, job_group, priority, run_at)
      VALUES ($1::uuid, $2, $3::text::json, $4, $5, coalesce(to_timestamp($6::float8 / 1000), clock_timestamp() + $7 * interval '1 millisecond'))`,
      [id, name, json, group ?? null, priority ?? null, at?.valueOf() ?? null, delay ?? null],
    );
    return id;
  }

  /** Starts moving the rows of these queues. Any number of relays may run, in any processes. */
  relay(queues: Destination | readonly Destination[], options: RelayOptions = {}): Relay {
    return new Relay(this.#tables, [queues].flat(), this.#pool.options, options);
  }

  /**
   * Statistics for each queue that has rows or has had a relay. Read from the table, so they need no running
   * relay.
   */
  async stats(): Promise<OutboxStats[]> {
    const rows = await this.#tables.query<Record<keyof OutboxStats, string>>(
      `WITH groups AS (
        SELECT queue_key, count(error) AS refused, count(*) - count(error) AS others,
          bool_or(error IS NOT NULL AND held_in IS NOT NULL) AS is_held, min(created_at) FILTER (WHERE error IS NULL) AS since
        FROM ${this.#tables.rows} GROUP BY queue_key, coalesce(held_in, job_group)
      )
      SELECT queue_key AS queue, sum(refused)::text AS refused,
        sum(others) FILTER (WHERE is_held)::text AS held, sum(others) FILTER (WHERE NOT is_held)::text AS waiting,
        greatest(0, extract(epoch FROM clock_timestamp() - min(since) FILTER (WHERE NOT is_held)) * 1000)::text AS lag
      FROM groups FULL JOIN ${this.#tables.batches} USING (queue_key) GROUP BY 1 ORDER BY 1`,
    );
    return rows.map(({ queue, waiting, refused, held, lag }) => ({
      queue,
      waiting: Number(waiting),
      refused: Number(refused),
      held: Number(held),
      lag: Math.ceil(Number(lag)),
    }));
  }

  /** `stats` in Prometheus' text format. */
  async metrics(): Promise<string> {
    const all = await this.stats();
    const labelsOf = ({ queue }: OutboxStats): string =>
      `{table=${quotedLabel(this.#name)},queue=${quotedLabel(queue)}}`;
    return GAUGES.map(([name, help, of]) =>
      metricFamily(
        name,
        "gauge",
        help,
        all.map((stats) => `${labelsOf(stats)} ${of(stats)}`),
      ),
    ).join("\n");
  }
}
