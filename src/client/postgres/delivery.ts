/**
 * Enqueues a batch of an outbox once, without a clock, a lock, or the queue's memory of ids.
 *
 * A queue has one open batch at a time, with a random name. Beside the queue lies a *mark*: the name of the batch that was enqueued last.
 * A relay (1) reads the mark, (2) reads the batch if it is still open, (3) commits the jobs and the new mark if the mark has not changed,
 * and (4) closes the batch. Had the batch been enqueued before 1, the mark would name it, since no later one was opened until 2. Had it
 * been enqueued after 1, step 3 would conflict. Random names, unlike a counter, do not come again after PostgreSQL is restored.
 */
import { Operation } from "../calls/operation.ts";
import { bytesOf } from "../calls/replies.ts";
import { INLET, type Inlet } from "../queues/remote.ts";
import { decodeText, encodeText } from "../schema/codec.ts";
import { parseJson } from "../schema/exact-json.ts";
import { KvorumError } from "../../core/errors.ts";
import { MapReply, type Reply } from "../../core/reply.ts";
import { type NewJob, queueCalls } from "../../data/types/queue/calls.ts";
import type { Claim, OutboxTables, Refusals, Row } from "./outbox-tables.ts";

/** A queue of the typed client, such as `db.jobs` or `db.jobs.named("eu")`. */
export interface Destination<In = never> {
  [INLET](): Inlet<In>;
}

export interface Delivered {
  /** Of the rows that this call has enqueued. */
  readonly ids: readonly string[];
  readonly refusals: Refusals;
}

const MOST_ERROR_CHARACTERS = 500;

export function keyOf(queue: Destination): string {
  const { names, key } = queue[INLET]().remote;
  return `${names.keyspace}:${names.outside(key)}`;
}

/** Steps 1 to 3. The mark is a hash that also has the refusals, as a relay with another schema may be the one to close the batch. */
export function deliver(
  tables: OutboxTables,
  queue: Destination,
  { source, batch }: Claim,
  signal: AbortSignal,
): Promise<Delivered> {
  const inlet = queue[INLET]();
  const { remote } = inlet;
  const mark = remote.names.inside(`outbox:${source}`);
  return remote.caller.transact<unknown, Delivered>(
    async (_tx, scope) => {
      const { batch: last, ...known } = await scope.read(
        new Operation("read", "hgetall", mark, [], fieldsOf),
      );
      if (last === batch) return { ids: [], refusals: known };
      const rows = await tables.read(keyOf(queue), batch);
      if (rows.length === 0) return { ids: [], refusals: {} };
      const { jobs, refusals } = await sortOut(inlet, rows);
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

/** The table's constraints and `encoded` catch all that the queue could have against one row, so none spoils its batch. */
async function sortOut(
  inlet: Inlet<never>,
  rows: readonly Row[],
): Promise<{ jobs: NewJob[]; refusals: Refusals }> {
  const jobs: NewJob[] = [];
  const refusals: Record<string, string> = {};
  for (const { id, data, group, priority, at } of rows) {
    try {
      jobs.push({
        ...inlet.defaults,
        id,
        data: await encoded(inlet, data),
        group: group ?? inlet.defaults?.group,
        priority: priority === null ? inlet.defaults?.priority : Number(priority),
        at: at === null ? undefined : Number(at),
      });
    } catch (error) {
      // Also whatever a schema throws: retrying would hold up the whole queue.
      refusals[id] = storable(error).slice(0, Math.min(MOST_ERROR_CHARACTERS, inlet.remote.maxValueBytes));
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

/** A message may quote the data. As printable ASCII it fits a database of any encoding. */
const storable = (error: unknown): string =>
  (error instanceof Error ? error.message : String(error)).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

function fieldsOf(reply: Reply): Record<string, string> {
  if (!(reply instanceof MapReply)) throw new KvorumError("internal", "HGETALL answered no map.");
  const text = (word: Reply): string => decodeText(bytesOf(word));
  return Object.fromEntries(reply.pairs.map(([field, value]) => [text(field), text(value)]));
}
