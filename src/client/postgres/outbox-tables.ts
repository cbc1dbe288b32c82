/**
 * The tables of an outbox, and the relay's statements on them. Each step is one statement, so a relay that
 * freezes between steps holds no lock. Values are selected as text, to bypass any type parsers that the
 * application has given to `pg`.
 */
import { escapeLiteral, type Pool, type QueryResultRow } from "pg";
import { LATEST_TIME, MAX_NAME_BYTES, TOP_PRIORITY } from "../../api/types/queue/limits.ts";
import { DEFAULT_QUEUE } from "../../api/types/queue/calls.ts";
import { DURABLY, readCommitted, type TableNames } from "./sql.ts";

/** The NOTIFY channel of all outboxes. The payload is the queue's key. */
export const CHANNEL = "kvorum_outbox";
/** A connection that takes longer to answer is abandoned. */
export const QUERY_TIMEOUT_MS = 30_000;

/** Small enough that a session can remember the reply. */
const BATCH_ROWS = 500;
const BATCH_BYTES = 4 * 1024 * 1024;
const MAX_DATA_BYTES = 16 * 1024 * 1024;

export interface Row {
  readonly id: string;
  readonly data: string;
  readonly group: string | null;
  readonly priority: string | null;
  readonly at: string | null;
}

export interface Claim {
  /** Tells this outbox from others that feed the queue. */
  readonly source: string;
  readonly batch: string;
  readonly state: "empty" | "opened" | "busy";
}

/** The reasons why the queue refused rows, by row id. */
export type Refusals = Readonly<Record<string, string>>;

export class OutboxTables {
  readonly rows: string;
  /** One row for each queue: its latest batch, which is open while `ids` is not empty. */
  readonly batches: string;
  readonly ddl: string;
  readonly #pool: Pool;

  constructor(pool: Pool, names: TableNames) {
    this.#pool = pool;
    this.rows = names.qualified();
    this.batches = names.qualified("_batches");
    this.ddl = `CREATE TABLE IF NOT EXISTS ${this.rows} (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
  queue text NOT NULL CONSTRAINT "queue has 1 to 1024 bytes" CHECK (octet_length(queue) BETWEEN 1 AND 1024),
  data json NOT NULL,
  job_group text CONSTRAINT "job_group has 1 to ${MAX_NAME_BYTES} bytes"
    CHECK (octet_length(convert_to(job_group, 'UTF8')) BETWEEN 1 AND ${MAX_NAME_BYTES}),
  priority integer CONSTRAINT "priority is from -${TOP_PRIORITY} to ${TOP_PRIORITY}" CHECK (abs(priority) <= ${TOP_PRIORITY}),
  run_at timestamptz CONSTRAINT "run_at is from 1970 to 2200"
    CHECK (run_at BETWEEN to_timestamp(0) AND to_timestamp(${LATEST_TIME / 1000})),
  error text,
  created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  seq bigint GENERATED ALWAYS AS IDENTITY,
  queue_key text GENERATED ALWAYS AS (CASE strpos(queue, ':') WHEN 0 THEN queue || ':${DEFAULT_QUEUE}' ELSE queue END) STORED,
  bytes integer GENERATED ALWAYS AS (octet_length(data::text)) STORED
    CONSTRAINT "data has at most ${MAX_DATA_BYTES} bytes" CHECK (bytes <= ${MAX_DATA_BYTES})
);
CREATE TABLE IF NOT EXISTS ${this.batches} (
  queue_key text PRIMARY KEY,
  source uuid NOT NULL DEFAULT gen_random_uuid(),
  batch uuid NOT NULL DEFAULT gen_random_uuid(),
  ids uuid[] NOT NULL DEFAULT '{}'
);
CREATE OR REPLACE FUNCTION ${names.qualified("_notify")}() RETURNS trigger LANGUAGE plpgsql
  AS $$ BEGIN PERFORM pg_notify('${CHANNEL}', NEW.queue_key); RETURN NULL; END $$;
CREATE OR REPLACE TRIGGER notify AFTER INSERT OR UPDATE ON ${this.rows}
  FOR EACH ROW WHEN (NEW.error IS NULL) EXECUTE FUNCTION ${names.qualified("_notify")}();
CREATE INDEX IF NOT EXISTS ${names.bare("_waiting")} ON ${this.rows} (queue_key, seq) WHERE error IS NULL;`;
  }

  /**
   * Opens a batch of the oldest rows, unless one is open. Uses no cursor, which could skip a row that commits
   * late.
   */
  async claim(queue: string): Promise<Claim> {
    const [claim] = await this.query<Claim>(
      `WITH seen AS (SELECT * FROM ${this.batches} WHERE queue_key = ${escapeLiteral(queue)}),
      oldest AS (
        SELECT id, sum(bytes) OVER (ORDER BY seq) - bytes AS bytes_before FROM (
          SELECT id, seq, bytes FROM ${this.rows} WHERE queue_key = ${escapeLiteral(queue)} AND error IS NULL ORDER BY seq LIMIT ${BATCH_ROWS}
        ) AS head
      ),
      opened AS (
        UPDATE ${this.batches} AS latest
        SET batch = gen_random_uuid(), ids = ARRAY(SELECT id FROM oldest WHERE bytes_before < ${BATCH_BYTES})
        FROM seen
        WHERE latest.queue_key = ${escapeLiteral(queue)} AND latest.batch = seen.batch AND seen.ids = '{}' AND EXISTS (TABLE oldest)
        RETURNING latest.batch
      )
      SELECT source::text, coalesce((TABLE opened), batch)::text AS batch, ${DURABLY},
        CASE WHEN EXISTS (TABLE opened) THEN 'opened' WHEN EXISTS (TABLE oldest) THEN 'busy' ELSE 'empty' END AS state
      FROM seen`,
    );
    if (claim !== undefined) return claim;
    await this.query(
      `INSERT INTO ${this.batches} (queue_key) VALUES (${escapeLiteral(queue)}) ON CONFLICT DO NOTHING`,
    );
    return this.claim(queue);
  }

  /** Returns the batch's rows; none once it is closed. */
  read(queue: string, batch: string): Promise<Row[]> {
    return this.query<Row>(
      `SELECT id::text, data::text, job_group AS group, priority::text, ceil(extract(epoch FROM run_at) * 1000)::text AS at
      FROM ${this.rows} WHERE id = ANY (${this.#idsOf(queue, batch)}) ORDER BY seq`,
    );
  }

  /** Deletes the batch's rows, but keeps refused ones and records their errors. Idempotent. */
  async close(queue: string, batch: string, refusals: Refusals): Promise<void> {
    const refused = `ARRAY[${Object.keys(refusals).map(escapeLiteral).join()}]::uuid[]`;
    await this.query(
      `WITH closed AS (
        UPDATE ${this.batches} SET ids = '{}' WHERE queue_key = ${escapeLiteral(queue)} AND batch = ${escapeLiteral(batch)} AND ids <> '{}' RETURNING 1
      ),
      refused AS (
        UPDATE ${this.rows} SET error = (ARRAY[${Object.values(refusals).map(escapeLiteral).join()}]::text[])[array_position(${refused}, id)]
        WHERE EXISTS (TABLE closed) AND id = ANY (${refused})
      )
      DELETE FROM ${this.rows} WHERE EXISTS (TABLE closed) AND id = ANY (${this.#idsOf(queue, batch)}) AND id <> ALL (${refused})`,
    );
  }

  #idsOf(queue: string, batch: string): string {
    return `ARRAY(SELECT unnest(ids) FROM ${this.batches} WHERE queue_key = ${escapeLiteral(queue)} AND batch = ${escapeLiteral(batch)})`;
  }

  async query<R extends QueryResultRow>(statement: string): Promise<R[]> {
    return (await readCommitted<R>(this.#pool, statement, { query_timeout: QUERY_TIMEOUT_MS })).rows;
  }
}
