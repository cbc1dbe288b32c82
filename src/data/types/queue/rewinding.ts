/**
 * Rewinds a queue's times together with its shard's log time. A job's creation time is unchanged, because its
 * idempotency key contains it.
 */
import { JOB_STATES } from "../../../api/types/queue/limits.ts";
import type { RecordWriter } from "../../../core/records.ts";
import type { Rewind } from "../../engine/state/rewinds.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { PIECE, type Work } from "../../engine/work.ts";
import { open } from "./define.ts";
import { type Job, PRIORITY_STEP } from "./job.ts";
import { enter, lift, remove } from "./lifecycle.ts";
import type { Queue } from "./queue.ts";
import { rewindSchedules } from "./schedules.ts";
import { BEFORE_ALL, type Entry, type JobTree } from "./tree.ts";

export function* rewindQueue(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  rewind: Rewind,
): Work<void> {
  const opened = (): Queue => open(records, context, key, rewind.to);
  /** Each piece is saved by itself, so that a long queue is never decoded as a whole. */
  function* change(entries: readonly Entry[], each: (queue: Queue, entry: Entry) => void): Work<void> {
    for (let at = 0; at < entries.length; at += PIECE) {
      const queue = opened();
      for (const entry of entries.slice(at, at + PIECE)) each(queue, entry);
      queue.save(records, key, true);
      yield;
    }
  }
  for (const state of JOB_STATES) {
    // The rank of a blocked job does not tell when it is due.
    const after = state === "blocked" ? -1 : rewind.to;
    yield* change(yield* datedAfter(opened().trees[state], after), (queue, { number }) =>
      rewindJob(queue, queue.job(number), rewind),
    );
  }
  yield* change(yield* datedAfter(opened().starts, rewind.to), ({ starts }, { rank, number }) => {
    starts.remove(rank, number);
    starts.insert(Math.max(0, rank - rewind.length), number);
  });
  const queue = opened();
  rewindSchedules(queue, rewind);
  // Workers that wait have to ask again when the next job is due.
  queue.touch();
  queue.save(records, key, false);
  yield;
}

export function* datedAfter(tree: JobTree, time: number): Work<Entry[]> {
  const found: Entry[] = [];
  for (let page = tree.after(BEFORE_ALL, PIECE); page.length > 0; page = tree.after(page.at(-1)!, PIECE)) {
    found.push(...page.filter(({ rank }) => rank % PRIORITY_STEP > time));
    yield;
  }
  return found;
}

function rewindJob(queue: Queue, job: Job, rewind: Rewind): void {
  if (job.state === "completed" && job.rank <= rewind.from) {
    remove(queue, job);
    return;
  }
  const endsAt = job.isMoved ? job.endsAt : rewind.setBack(job.endsAt);
  const isDue = job.dueAt <= rewind.from;
  const moves = isDue || (!job.isMoved && isCountedInLeap(job, rewind));
  const dueAt = moves ? rewind.setBack(job.dueAt) : job.dueAt;
  // Skip unchanged jobs: a log entry's writes are all in memory at once, and most delayed and blocked jobs
  // predate the clock jump.
  if (endsAt === job.endsAt && dueAt === job.dueAt) return;
  lift(queue, job);
  job.endsAt = endsAt;
  job.startedAt = rewind.setBack(job.startedAt);
  if (!isDue && dueAt < job.dueAt) {
    job.isMoved = true;
    job.endsAt = job.dueAt;
  }
  job.dueAt = dueAt;
  enter(queue, job, job.state);
}

function isCountedInLeap({ token, addedAt, dueAt, given }: Job, rewind: Rewind): boolean {
  // A job that has started is waiting for a backoff, or for the delay of its release.
  if (token !== 0) return true;
  // Older versions did not record whether the time was absolute; an absolute time would lie just after the
  // jump only by chance.
  const hasDelay = given === "unknown" ? dueAt < rewind.from + rewind.length / 10 : given === "delay";
  return addedAt > rewind.to && hasDelay;
}
