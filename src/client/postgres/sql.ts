/** Helpers shared by the outbox, the inbox and the fences: names, set-up, and option checks. */
import { escapeIdentifier, type Pool, type QueryResult, type QueryResultRow } from "pg";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";

/** The connection on which your transaction is open: a client of `pg`, or an adapter for another library. */
export interface Queryable {
  query(text: string, values: unknown[]): PromiseLike<unknown>;
}

/** Names are taken as they are written, letter case included. */
export interface TableOptions {
  /** Up to 50 bytes. Default: `kvorum_outbox`, `kvorum_inbox` or `kvorum_fences`. */
  readonly table?: string;
  /** It must exist. Default: by the connection's `search_path`. */
  readonly schema?: string;
}

export const TABLE_OPTIONS: OptionNames<TableOptions> = { table: "tableName", schema: "schemaName" };

/** PostgreSQL truncates longer names, which could make two of them collide. */
const MAX_IDENTIFIER_BYTES = 63;
/** Leaves room for the suffixes of indexes and functions. */
const MAX_TABLE_NAME_BYTES = 50;
/** "kvorum" in ASCII. */
const SETUP_LOCK = 0x6b766f72756d;
const DAY_MS = 86_400_000;

/**
 * An SQL expression that makes its transaction's commit wait for the disk. Kvorum must not act on data that a
 * PostgreSQL crash could undo.
 */
export const DURABLY = `CASE current_setting('synchronous_commit')
  WHEN 'off' THEN set_config('synchronous_commit', 'on', true) ELSE '' END`;

/** The quoted names of a table and of the objects that belong to it. */
export class TableNames {
  /** Unquoted, for messages. */
  readonly shown: string;
  readonly #table: string;
  readonly #prefix: string;

  constructor(standard: string, options: TableOptions) {
    checkOptions(options, TABLE_OPTIONS);
    const { table = standard, schema } = options;
    checkName("table", table, MAX_TABLE_NAME_BYTES);
    if (schema !== undefined) checkName("schema", schema, MAX_IDENTIFIER_BYTES);
    if (table.includes("."))
      throw new KvorumError("bad-request", "The table's name has a dot: give its schema as `schema`.");
    this.shown = schema === undefined ? table : `${schema}.${table}`;
    this.#table = table;
    this.#prefix = schema === undefined ? "" : `${escapeIdentifier(schema)}.`;
  }

  bare(suffix: string): string {
    return escapeIdentifier(this.#table + suffix);
  }

  qualified(suffix = ""): string {
    return this.#prefix + this.bare(suffix);
  }
}

/** The driver would replace a lone surrogate, and PostgreSQL's text has no NUL. */
export function checkName(what: string, name: string, maxBytes: number): void {
  const isText = typeof name === "string" && !name.includes("\0") && !/\p{Surrogate}/u.test(name);
  if (isText && name !== "" && Buffer.byteLength(name) <= maxBytes) return;
  throw new KvorumError("bad-request", `The ${what} must be 1 to ${maxBytes} bytes of text without NUL.`);
}

export function duration(name: string, value: Millis, most = DAY_MS): Millis {
  if (value >= 1 && value <= most) return Math.ceil(value);
  throw new KvorumError("bad-request", `${name} must be from 1 to ${most} milliseconds.`);
}

export const hasSqlState = (error: unknown, state: string): error is Error =>
  error instanceof Error && "code" in error && error.code === state;

/**
 * Runs an internal statement at READ COMMITTED, whatever the database's default. At a stricter level it could
 * fail because of a concurrent one, and its reads could abort the application's transactions. Statements that
 * are sent together form one transaction, but take no parameters.
 */
export async function readCommitted<R extends QueryResultRow>(
  pool: Pool,
  statement: string,
  options: { readonly query_timeout?: Millis } = {},
): Promise<QueryResult<R>> {
  const text = `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; ${statement}`;
  const results: unknown = await pool.query({ ...options, text });
  return (results as QueryResult<R>[])[1]!;
}

/** Statements that are sent together are one transaction. IF NOT EXISTS alone does not survive a race. */
export async function define(pool: Pool, ddl: string): Promise<void> {
  await pool.query(`SELECT pg_advisory_xact_lock(${SETUP_LOCK}); ${ddl}`);
}

/** `columns` tell our table from another one of its name. */
export async function setUp(pool: Pool, table: string, columns: string, ddl: string): Promise<void> {
  // Even DDL that changes nothing needs privileges, and waits for the table's writers.
  const { rowCount } = await pool.query("SELECT WHERE to_regclass($1) IS NOT NULL", [table]);
  if (rowCount === 0) await define(pool, ddl);
  try {
    await pool.query(`SELECT ${columns} FROM ${table} LIMIT 0`);
  } catch (error) {
    if (!hasSqlState(error, "42703")) throw error;
    throw new KvorumError("exists", `The table ${table} serves another purpose: ${error.message}.`);
  }
}

export function refusePool(sql: Queryable): void {
  if ("idleCount" in sql)
    throw new KvorumError(
      "bad-request",
      "A pool would run this outside your transaction: pass the client on which it began.",
    );
}
