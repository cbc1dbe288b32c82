/** Job queues (RECORDS.md). */
import { TYPES } from "../../../api/types/table.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { indexScan } from "../../engine/keys/scan-steps.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { PIECE, type Work } from "../../engine/work.ts";
import { boundToShard, type ClockStep, type DataType } from "../descriptor.ts";
import { addCommand } from "./adding.ts";
import { open } from "./define.ts";
import { inspectingCommands } from "./inspecting.ts";
import { type Job, PRIORITY_STEP } from "./job.ts";
import { enter, lift } from "./lifecycle.ts";
import { managingCommands } from "./managing.ts";
import type { Queue } from "./queue.ts";
import { datedAfter, rewindQueue } from "./rewinding.ts";
import { scheduleCommands } from "./schedules.ts";
import { workingCommands } from "./working.ts";

/** Takes a queue's leases, backoffs and recent delays over a forward step of the clocks. */
function* advanceQueue(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  step: ClockStep,
): Work<number> {
  const opened = (): Queue => open(records, context, key, context.time);
  let moved = 0;
  for (const state of ["active", "delayed", "blocked", "completed"] as const) {
    // The rank of a blocked job does not tell when it is due.
    const entries = yield* datedAfter(opened().trees[state], state === "blocked" ? -1 : context.time);
    for (let at = 0; at < entries.length && moved < step.room; at += PIECE) {
      const queue = opened();
      for (const { number } of entries.slice(at, at + PIECE)) {
        const job = queue.job(number);
        const time = sparedTime(job, context.time, step.since);
        if (time === null || job[time] + step.length >= PRIORITY_STEP) continue;
        lift(queue, job);
        job[time] += step.length;
        if (state === "active" && job.startedAt !== 0) job.startedAt += step.length;
        enter(queue, job, state);
        moved++;
      }
      queue.save(records, key, true);
      yield;
    }
  }
  return moved;
}

/** A job does not note when its lease or backoff began, so all of those are spared. */
function sparedTime(job: Job, now: number, since: number): "endsAt" | "dueAt" | null {
  if (job.state === "active") return "endsAt";
  if (job.state === "completed") return job.endsAt >= since ? "endsAt" : null;
  const isRecent = job.token !== 0 || (job.given === "delay" && job.addedAt >= since);
  return isRecent && job.dueAt > now && !job.isMoved ? "dueAt" : null;
}

export const queueType: DataType<"queue"> = {
  commands: [
    addCommand,
    ...workingCommands,
    ...managingCommands,
    ...inspectingCommands,
    ...scheduleCommands,
    indexScan(TYPES.queue, 495),
  ],
  ...boundToShard("queue"),
  rewind: rewindQueue,
  advance: advanceQueue,
};
