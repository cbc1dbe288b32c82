/**
 * The tables of an outbox, and the relay's statements on them. Each step is one statement, so a relay that
 * freezes between steps holds no lock. Values are selected as text, to bypass any type parsers that the
 * application has given to `pg`.
 *
 * **No row passes a refused row of its group.** That row gets its group in `held_in`, and so does each further row of
 * a group that has such rows. They leave the index of ready rows, so they cost later batches nothing. When a refused
 * row is deleted or changed, a trigger notes its group as *released*. Batches then take the group's held rows in
 * order, up to the next refused one, and the note goes when there is nothing to take. Only a statement that opens or
 * closes a batch holds rows or deletes notes, and those take turns. A relay of release 1.4 refuses a row without
 * holding it: a batch takes nothing until such rows are held.
 */
import { escapeLiteral, type Pool, type QueryResultRow } from "pg";
import { LATEST_TIME, MAX_NAME_BYTES, TOP_PRIORITY } from "../../api/types/queue/limits.ts";
import { DEFAULT_QUEUE } from "../../api/types/queue/calls.ts";
import { KvorumError } from "../../core/errors.ts";
import { DURABLY, hasSqlState, readCommitted, type TableNames } from "./sql.ts";

/** The NOTIFY channel of all outboxes. The payload is the queue's key. */
export const CHANNEL = "kvorum_outbox";
/** A connection that takes longer to answer is abandoned. */
export const QUERY_TIMEOUT_MS = 30_000;

/** Small enough that a session can remember the reply. */
const BATCH_ROWS = 500;
/** Released groups leave the rest of a batch to the others. */
const RELEASED_ROWS = BATCH_ROWS / 2;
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

/** Stands among the refusals for a row that follows a refused one, so that a relay of any release keeps it. */
export const HELD = "held by an earlier row";

const groupOf = (standard: string | undefined): string =>
  `coalesce(job_group, ${standard === undefined ? "NULL" : escapeLiteral(standard)})`;

export class OutboxTables {
  readonly rows: string;
  /** One row for each queue: its latest batch, which is open while `ids` is not empty. */
  readonly batches: string;
  readonly released: string;
  readonly ddl: string;
  /** The part of `ddl` that tables of release 1.4 lack. */
  readonly holdsDdl: string;
  readonly #pool: Pool;

  constructor(pool: Pool, names: TableNames) {
    this.#pool = pool;
    this.rows = names.qualified();
    this.batches = names.qualified("_batches");
    this.released = names.qualified("_released");
    // Another role may delete the row, and "$user" in the path would then name another schema. The SET clause undoes this.
    const noteRelease = `
BEGIN
  PERFORM set_config('search_path', quote_ident(TG_TABLE_SCHEMA), true);
  INSERT INTO ${this.released} (queue_key, job_group)
    SELECT DISTINCT key, OLD.held_in FROM unnest(ARRAY[OLD.queue_key, NEW.queue_key]) AS key WHERE key IS NOT NULL;
  PERFORM pg_notify('${CHANNEL}', OLD.queue_key);
  RETURN NULL;
END`;
    this.holdsDdl = `ALTER TABLE ${this.rows} ADD COLUMN IF NOT EXISTS held_in text;
CREATE TABLE IF NOT EXISTS ${this.released} (
  queue_key text,
  id uuid DEFAULT gen_random_uuid(),
  job_group text NOT NULL,
  PRIMARY KEY (queue_key, id)
);
CREATE OR REPLACE FUNCTION ${names.qualified("_release")}() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT
  AS ${escapeLiteral(noteRelease)};
CREATE OR REPLACE TRIGGER release AFTER UPDATE OR DELETE ON ${this.rows}
  FOR EACH ROW WHEN (OLD.error IS NOT NULL AND OLD.held_in IS NOT NULL) EXECUTE FUNCTION ${names.qualified("_release")}();
CREATE INDEX IF NOT EXISTS ${names.bare("_ready")} ON ${this.rows} (queue_key, seq) WHERE error IS NULL AND held_in IS NULL;
CREATE INDEX IF NOT EXISTS ${names.bare("_held")} ON ${this.rows} (queue_key, held_in, seq) WHERE held_in IS NOT NULL;
CREATE INDEX IF NOT EXISTS ${names.bare("_loose")} ON ${this.rows} (queue_key, job_group) WHERE error IS NOT NULL AND held_in IS NULL;
DROP INDEX IF EXISTS ${names.qualified("_waiting")};`;
    // ALTER TABLE takes the strongest lock, so it comes before the triggers: raising a lock could deadlock with a relay.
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
${this.holdsDdl}
CREATE OR REPLACE FUNCTION ${names.qualified("_notify")}() RETURNS trigger LANGUAGE plpgsql
  AS $$ BEGIN PERFORM pg_notify('${CHANNEL}', NEW.queue_key); RETURN NULL; END $$;
CREATE OR REPLACE TRIGGER notify AFTER INSERT OR UPDATE ON ${this.rows}
  FOR EACH ROW WHEN (NEW.error IS NULL) EXECUTE FUNCTION ${names.qualified("_notify")}();`;
  }

  /**
   * Opens a batch of the oldest rows, unless one is open. Uses no cursor, which could skip a row that commits
   * late. `standard` is the group of rows that name none. The batch is empty if there were only rows to hold.
   */
  async claim(queue: string, standard: string | undefined): Promise<Claim> {
    const ofQueue = `queue_key = ${escapeLiteral(queue)}`;
    const heldIn = (group: string): string =>
      `FROM ${this.rows} WHERE ${ofQueue} AND held_in = ${group} ORDER BY seq`;
    const [claim] = await this.query<Claim>(
      `WITH seen AS (SELECT * FROM ${this.batches} WHERE ${ofQueue}),
      loose AS (
        SELECT id FROM ${this.rows} WHERE ${ofQueue} AND error IS NOT NULL AND held_in IS NULL
        ${standard === undefined ? "AND job_group IS NOT NULL" : ""} ORDER BY job_group LIMIT ${BATCH_ROWS}
      ),
      notes AS (SELECT id, job_group AS name FROM ${this.released} WHERE ${ofQueue} ORDER BY id LIMIT ${RELEASED_ROWS}),
      groups AS (SELECT DISTINCT name FROM notes),
      freed AS (
        SELECT id, seq, bytes, name FROM (
          SELECT id, seq, bytes, name, count(error) OVER (PARTITION BY name ORDER BY seq) AS refused FROM groups,
          LATERAL (SELECT id, seq, bytes, error ${heldIn("name")} LIMIT ${RELEASED_ROWS} / (SELECT count(*) FROM groups)) AS front
        ) AS fronts WHERE refused = 0
      ),
      head AS (
        SELECT id, seq, bytes, (SELECT held_in ${heldIn("name")} LIMIT 1) AS held_in FROM (
          SELECT id, seq, bytes, ${groupOf(standard)} AS name FROM ${this.rows}
          WHERE ${ofQueue} AND error IS NULL AND held_in IS NULL ORDER BY seq LIMIT ${BATCH_ROWS}
        ) AS ready
      ),
      oldest AS (
        SELECT id, sum(bytes) OVER (ORDER BY seq) - bytes AS bytes_before FROM (
          SELECT id, seq, bytes FROM freed UNION ALL SELECT id, seq, bytes FROM head WHERE held_in IS NULL
          ORDER BY seq LIMIT ${BATCH_ROWS}
        ) AS taken WHERE NOT EXISTS (TABLE loose)
      ),
      work AS (SELECT FROM head UNION ALL SELECT FROM notes UNION ALL SELECT FROM loose),
      opened AS (
        UPDATE ${this.batches} AS latest
        SET batch = gen_random_uuid(), ids = ARRAY(SELECT id FROM oldest WHERE bytes_before < ${BATCH_BYTES})
        FROM seen
        WHERE latest.${ofQueue} AND latest.batch = seen.batch AND seen.ids = '{}' AND EXISTS (TABLE work)
        RETURNING latest.batch
      ),
      held AS (
        UPDATE ${this.rows} SET held_in = ${groupOf(standard)}
        WHERE EXISTS (TABLE opened) AND id = ANY (ARRAY(SELECT id FROM head WHERE held_in IS NOT NULL))
      ),
      adopted AS (
        UPDATE ${this.rows} SET held_in = ${groupOf(standard)}
        WHERE EXISTS (TABLE opened) AND id = ANY (ARRAY(TABLE loose)) AND error IS NOT NULL
      ),
      spent AS (
        DELETE FROM ${this.released}
        WHERE EXISTS (TABLE opened) AND ${ofQueue} AND id = ANY (ARRAY(SELECT id FROM notes WHERE name NOT IN (SELECT name FROM freed)))
      )
      SELECT source::text, coalesce((TABLE opened), batch)::text AS batch, ${DURABLY},
        CASE WHEN EXISTS (TABLE opened) THEN 'opened' WHEN ids <> '{}' OR EXISTS (TABLE work) THEN 'busy' ELSE 'empty' END AS state
      FROM seen`,
    );
    if (claim !== undefined) return claim;
    await this.query(
      `INSERT INTO ${this.batches} (queue_key) VALUES (${escapeLiteral(queue)}) ON CONFLICT DO NOTHING`,
    );
    return this.claim(queue, standard);
  }

  /** Returns the batch's rows; none once it is closed. */
  read(queue: string, batch: string): Promise<Row[]> {
    return this.query<Row>(
      `SELECT id::text, data::text, job_group AS group, priority::text, ceil(extract(epoch FROM run_at) * 1000)::text AS at
      FROM ${this.rows} WHERE id = ANY (${this.#idsOf(queue, batch)}) ORDER BY seq`,
    );
  }

  /** Deletes the batch's rows, but keeps refused and held ones, and records the errors. Idempotent. */
  async close(queue: string, standard: string | undefined, batch: string, refusals: Refusals): Promise<void> {
    const refused = `ARRAY[${Object.keys(refusals).map(escapeLiteral).join()}]::uuid[]`;
    const errors = Object.values(refusals).map((why) => (why === HELD ? "NULL" : escapeLiteral(why)));
    await this.query(
      `WITH closed AS (
        UPDATE ${this.batches} SET ids = '{}' WHERE queue_key = ${escapeLiteral(queue)} AND batch = ${escapeLiteral(batch)} AND ids <> '{}' RETURNING 1
      ),
      refused AS (
        UPDATE ${this.rows} SET held_in = ${groupOf(standard)}, error = (ARRAY[${errors.join()}]::text[])[array_position(${refused}, id)]
        WHERE EXISTS (TABLE closed) AND id = ANY (${refused}) RETURNING queue_key, held_in, error
      ),
      -- The refused row may have been deleted since the batch was read.
      noted AS (
        INSERT INTO ${this.released} (queue_key, job_group)
        SELECT DISTINCT queue_key, held_in FROM refused WHERE error IS NULL AND held_in IS NOT NULL
      )
      DELETE FROM ${this.rows} WHERE EXISTS (TABLE closed) AND id = ANY (${this.#idsOf(queue, batch)}) AND id <> ALL (${refused})`,
    );
  }

  #idsOf(queue: string, batch: string): string {
    return `ARRAY(SELECT unnest(ids) FROM ${this.batches} WHERE queue_key = ${escapeLiteral(queue)} AND batch = ${escapeLiteral(batch)})`;
  }

  async query<R extends QueryResultRow>(statement: string): Promise<R[]> {
    try {
      return (await readCommitted<R>(this.#pool, statement, { query_timeout: QUERY_TIMEOUT_MS })).rows;
    } catch (error) {
      throw isMissing(error) ? this.incomplete(error) : error;
    }
  }

  incomplete(cause: Error): KvorumError {
    return new KvorumError(
      "bad-request",
      `The outbox ${this.rows} is not set up for this release (${cause.message}). ` +
        "As the owner of its tables, call outbox.setUp() or run outbox.ddl.",
    );
  }
}

/** A table or a column does not exist. */
export const isMissing = (error: unknown): error is Error =>
  hasSqlState(error, "42P01") || hasSqlState(error, "42703");
