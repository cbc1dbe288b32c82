/**
 * Enqueues an outbox batch exactly once, without relying on clocks, locks or the queue's deduplication of
 * ids.
 *
 * A queue has one open batch at a time, with a random name. A *mark* stored beside the queue names the batch
 * that was enqueued last. A relay (1) reads the mark, (2) reads the batch if it is still open, (3) commits
 * the jobs and the new mark if the mark is unchanged, and (4) closes the batch. Had the batch been enqueued
 * before 1, the mark would name it, since no later one was opened until 2. Had it been enqueued after 1, step
 * 3 would conflict. Random names, unlike a counter, do not repeat after PostgreSQL is restored.
 */
import { Operation } from "../calls/operation.ts";
import { optionalNameInQueue } from "../queues/enqueue.ts";
import { INLET, type Inlet } from "../queues/remote.ts";
import { decodeText, encodeText } from "../calls/utf8.ts";
import { parseJson } from "../schema/exact-json.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Reply } from "../../core/reply.ts";
import * as hashCalls from "../../api/types/hash/calls.ts";
import * as queueCalls from "../../api/types/queue/calls.ts";
import type { NewJob } from "../../api/types/queue/calls.ts";
import { isInSeconds } from "../../api/types/queue/limits.ts";
import { transact } from "../transactions/transact.ts";
import { type Claim, HELD, type OutboxTables, type Refusals, type Row } from "./outbox-tables.ts";

/** A queue of the typed client, such as `db.jobs` or `db.jobs.named("eu")`. */
export interface Destination<In = never> {
  [INLET](): Inlet<In>;
}

export interface Delivered {
  /** The ids of the rows that this call enqueued. */
  readonly ids: readonly string[];
  readonly refusals: Refusals;
}

const MAX_ERROR_CHARACTERS = 500;

export function keyOf(queue: Destination): string {
  const { names, key } = queue[INLET]().remote;
  return `${names.keyspace}:${names.outside(key)}`;
}

/** The group of the rows that name none. */
export const standardGroupOf = (queue: Destination): string | undefined =>
  optionalNameInQueue(queue[INLET]().defaults?.group, "A group");

/**
 * Steps 1 to 3. The mark is a hash that also stores the refusals, because a relay with another schema may
 * close the batch.
 */
export function deliver(
  tables: OutboxTables,
  queue: Destination,
  { source, batch }: Claim,
  signal: AbortSignal,
): Promise<Delivered> {
  const inlet = queue[INLET]();
  const { remote } = inlet;
  const mark = remote.names.inside(`outbox:${source}`);
  return transact<unknown, Delivered>(
    remote.caller,
    async (_tx, scope) => {
      const { batch: last, ...known } = await scope.read(
        new Operation("read", "hgetall", mark, [], fieldsOf),
      );
      if (last === batch) return { ids: [], refusals: known };
      const rows = await tables.read(keyOf(queue), batch);
      if (rows.length === 0) return { ids: [], refusals: {} };
      const { jobs, refusals } = await toJobs(inlet, standardGroupOf(queue), rows);
      const fields = Object.entries({ batch, ...refusals })
        .flat()
        .map(encodeText);
      if (jobs.length > 0) scope.write(remote.operation("queue.add", queueCalls.add(jobs)));
      if (Object.keys(known).length > 0)
        scope.write(new Operation("write", "del", mark, [], () => undefined));
      scope.write(new Operation("write", "hset", mark, fields, () => undefined));
      return { ids: jobs.map(({ id }) => id!), refusals };
    },
    { signal },
  );
}

/**
 * The table's constraints, `encoded` and `checkedTime` catch every row that the queue would refuse, so no row fails its
 * batch.
 */
async function toJobs(
  inlet: Inlet<never>,
  standard: string | undefined,
  rows: readonly Row[],
): Promise<{ jobs: NewJob[]; refusals: Refusals }> {
  const jobs: NewJob[] = [];
  const refusals: Record<string, string> = {};
  const held = new Set<string | undefined>();
  for (const { id, data, group: named, priority, at } of rows) {
    const group = named ?? standard;
    if (held.has(group)) {
      refusals[id] = HELD;
      continue;
    }
    try {
      jobs.push({
        ...inlet.defaults,
        id,
        data: await encoded(inlet, data),
        group,
        priority: priority === null ? inlet.defaults?.priority : Number(priority),
        at: at === null ? undefined : checkedTime(Number(at)),
      });
    } catch (error) {
      // Any error of a schema refuses the row too: retrying would block the whole queue.
      refusals[id] = storable(error).slice(0, Math.min(MAX_ERROR_CHARACTERS, inlet.remote.maxValueBytes));
      if (group !== undefined) held.add(group);
    }
  }
  return { jobs, refusals };
}

/** From a row's JSON to a job's data. Throws `invalid-value` or `too-large`. */
export async function encoded<In>({ encode, remote }: Inlet<In>, json: string): Promise<Uint8Array> {
  const bytes = await encode(parseJson(json) as In);
  if (bytes.length <= remote.maxValueBytes) return bytes;
  throw new KvorumError(
    "too-large",
    `The job's data has ${bytes.length} bytes, and the keyspace takes ${remote.maxValueBytes}.`,
  );
}

export function checkedTime(at: number): number {
  if (isInSeconds(at)) throw new KvorumError("bad-request", "at is milliseconds (not seconds) since 1970.");
  return at;
}

/** A message may quote the data. As printable ASCII it fits a database of any encoding. */
const storable = (error: unknown): string =>
  (error instanceof Error ? error.message : String(error)).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

const fieldsOf = (reply: Reply): Record<string, string> =>
  Object.fromEntries(
    hashCalls
      .getAll()
      .decode(reply)
      .map(([field, value]) => [decodeText(field), decodeText(value)]),
  );
