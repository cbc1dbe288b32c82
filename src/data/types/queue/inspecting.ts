/** The commands that read a queue. `api/types/queue/replies.ts` decodes what they answer. */
import {
  CHILD_STATES,
  isFinished,
  JOB_STATES,
  type JobState,
  MAX_ADDED_JOBS,
  MAX_JOBS_PER_COMMAND,
  TOTALS,
} from "../../../api/types/queue/limits.ts";
import { jobOf } from "../../../api/types/queue/replies.ts";
import { binaryBytes, ByteReader } from "../../../core/bytes.ts";
import { type MapReply, type Reply, Status } from "../../../core/reply.ts";
import { type ArgumentReader, noWords } from "../../engine/arguments/argument-reader.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { mapOf } from "../../engine/replies.ts";
import { readJobIds, readName, readState } from "./arguments.ts";
import { queueRead } from "./define.ts";
import { current } from "./due.ts";
import { type Job, PRIORITY_STEP } from "./job.ts";
import { childId, dataId, type Queue, resultId } from "./queue.ts";
import { BEFORE_ALL, type Entry } from "./tree.ts";

/** A page ends with the job that takes it beyond this. */
const PAGE_BYTES = 1024 * 1024;
const DEFAULT_PAGE_JOBS = 100;

/** A delayed job is shown as waiting as soon as the reader's clock says so, without a write. */
const stateOf = ({ context }: Queue, job: Job): JobState =>
  job.state === "delayed" && job.dueAt <= context.clock ? "waiting" : job.state;

function describe(queue: Queue, job: Job): MapReply {
  return mapOf({
    id: job.id,
    state: stateOf(queue, job),
    data: job.state === "completed" ? null : queue.draft.get(dataId(job)),
    result: job.hasResult ? queue.draft.get(resultId(job)) : null,
    error: job.error || null,
    progress: job.progress || null,
    attempt: job.attempt,
    attempts: job.settings.attempts,
    priority: job.settings.priority,
    group: job.settings.group || null,
    parent: job.parent === 0 ? null : (queue.find(job.parent)?.id ?? null),
    children: job.children,
    "pending-children": job.pending,
    "added-at": job.addedAt,
    "due-at": job.dueAt,
    "lease-ends-at": job.state === "active" ? job.endsAt : null,
    "finished-at": isFinished(job.state) ? job.endsAt : null,
    "idempotency-key": queue.idempotencyKeyOf(job),
    ...(queue.holdsGroups && job.startedAt > 0 && { "started-at": job.startedAt }),
    ...(queue.holdsGroups && job.holdsGroup && { "holds-group": 1 }),
  });
}

/** The first job of each priority is its oldest. */
function oldestAge({ trees, now }: Queue): number {
  let oldest = now;
  for (let rank = 0; ;) {
    const [first] = trees.waiting.after({ rank, number: 0 }, 1);
    if (first === undefined) return now - oldest;
    const dueAt = first.rank % PRIORITY_STEP;
    oldest = Math.min(oldest, dueAt);
    rank = first.rank - dueAt + PRIORITY_STEP;
  }
}

/** Exact beyond a default lease. Below that, it can miss an older attempt that has a longer lease. */
function oldestActive(queue: Queue): Record<string, string | number | null> {
  const [oldest] = [queue.long, queue.trees.active]
    .flatMap((tree) => (tree.size === 0 ? [] : queue.job(tree.first)))
    .filter(({ startedAt }) => startedAt !== 0)
    .sort((a, b) => a.startedAt - b.startedAt);
  return {
    "oldest-active-id": oldest?.id ?? null,
    "oldest-active-age": Math.max(0, queue.now - (oldest?.startedAt ?? queue.now)),
  };
}

/** Completed jobs up to here are forgotten, though no write has swept them yet. */
const lastForgotten = ({ now }: Queue): Entry => ({ rank: now + 1, number: 0 });

/**
 * Exact unless there are more than `MAX_JOBS_PER_COMMAND` both of forgotten jobs and of kept ones. Reads no
 * job.
 */
function keptCount(queue: Queue): number {
  const { completed } = queue.trees;
  if (completed.least > queue.now) return completed.size;
  const kept = completed.after(lastForgotten(queue), MAX_JOBS_PER_COMMAND + 1).length;
  if (kept <= MAX_JOBS_PER_COMMAND) return kept;
  return (
    completed.size -
    completed.after(BEFORE_ALL, MAX_JOBS_PER_COMMAND).filter(({ rank }) => rank <= queue.now).length
  );
}

function stats(queue: Queue): Reply {
  return mapOf({
    ...Object.fromEntries(JOB_STATES.map((state) => [state, queue.trees[state].size])),
    completed: keptCount(queue),
    "oldest-age": oldestAge(queue),
    paused: queue.paused ? 1 : 0,
    concurrency: queue.concurrency,
    rate: queue.rate,
    per: queue.per,
    schedules: queue.schedules.size,
    ...Object.fromEntries(TOTALS.map((total) => [`total-${total}`, queue.totals[total]])),
    ...(queue.holdsGroups && { "held-groups": queue.heldGroups, ...oldestActive(queue) }),
  });
}

interface Listing {
  readonly state: JobState;
  cursor: Entry;
  count: number;
}

function parseListing(words: ArgumentReader): Listing {
  const listing: Listing = { state: readState(words), cursor: BEFORE_ALL, count: DEFAULT_PAGE_JOBS };
  while (words.more) {
    const option = words.option();
    if (option === "count") {
      listing.count = words.integer("COUNT", 1, MAX_JOBS_PER_COMMAND);
    } else if (option === "cursor") {
      const [rank, number] = words.pair("a cursor");
      listing.cursor = { rank, number };
    } else {
      words.unexpected();
    }
  }
  return listing;
}

/** Up to `count` items. */
function pageOf(count: number, itemAt: (index: number) => MapReply): MapReply[] {
  const items: MapReply[] = [];
  for (let bytes = 0; items.length < count && bytes < PAGE_BYTES;) {
    const item = itemAt(items.length);
    for (const [, value] of item.pairs) if (value instanceof Uint8Array) bytes += value.length;
    items.push(item);
  }
  return items;
}

function list(queue: Queue, { state, cursor, count }: Listing): Reply {
  const from = state === "completed" && cursor.rank <= queue.now ? lastForgotten(queue) : cursor;
  const entries = queue.trees[state].after(from, count + 1);
  const jobs = pageOf(Math.min(count, entries.length), (at) =>
    describe(queue, queue.job(entries[at]!.number)),
  );
  if (jobs.length === entries.length) return [null, jobs];
  const last = entries[jobs.length - 1]!;
  return [binaryBytes(`${last.rank}-${last.number}`), jobs];
}

function children(queue: Queue, { id, from }: { readonly id: string; readonly from: number }): Reply {
  const parent = current(queue, id);
  if (parent === undefined) return [null, []];
  const page = pageOf(Math.min(MAX_JOBS_PER_COMMAND, parent.children - from), (at) => {
    const reader = new ByteReader(queue.draft.get(childId(parent, from + at)));
    return mapOf({
      id: reader.binary(),
      state: CHILD_STATES[reader.u8()]!,
      error: reader.binary() || null,
      result: reader.remaining === 0 ? null : reader.bytes(),
    });
  });
  const next = from + page.length;
  return [next < parent.children ? binaryBytes(String(next)) : null, page];
}

export const inspectingCommands: readonly CommandSpec[] = [
  queueRead({
    id: 462,
    name: "queue.stats",
    syntax: "key",
    summary:
      "Counts the jobs in each state, and tells totals, limits, held groups and the ages of the oldest jobs",
    arity: 2,
    overview: true,
    parse: noWords,
    run: stats,
  }),
  queueRead({
    id: 463,
    name: "queue.list",
    syntax: "key state [CURSOR cursor] [COUNT count]",
    summary: "Pages through the jobs in a state",
    arity: -3,
    overview: true,
    parse: parseListing,
    run: list,
  }),
  queueRead({
    id: 464,
    name: "queue.job",
    syntax: "key id [BLOCK milliseconds]",
    summary: "Reads a job with its progress and result; can wait until it is finished",
    arity: -3,
    parse: (words) => ({ id: readName(words, "an id"), wait: words.accept("block") ? words.wait() : null }),
    waits({ id, wait }) {
      if (wait === null) return null;
      return {
        timeout: wait,
        line: `queue.job ${id}`,
        repeatable: true,
        notYet: (reply) => (reply === null || isFinished(jobOf(reply).state) ? null : { retryAfter: null }),
      };
    },
    run(queue, { id }) {
      const job = current(queue, id);
      return job === undefined ? null : describe(queue, job);
    },
  }),
  queueRead({
    id: 465,
    name: "queue.states",
    syntax: "key id [id ...]",
    summary: "Tells the state of each job",
    arity: -3,
    parse: readJobIds,
    run: (queue, ids) =>
      ids.map((id) => {
        const job = current(queue, id);
        return job === undefined ? null : new Status(stateOf(queue, job));
      }),
  }),
  queueRead({
    id: 466,
    name: "queue.children",
    syntax: "key id [CURSOR cursor]",
    summary: "Pages through the children of a job, with their results",
    arity: -3,
    parse: (words) => ({
      id: readName(words, "an id"),
      from: words.accept("cursor") ? words.integer("CURSOR", 0, MAX_ADDED_JOBS) : 0,
    }),
    run: children,
  }),
];
