/** Jobs and queues in JSON. The commands check the bounds that are not stated here. */
import { z } from "zod";
import {
  isInSeconds,
  JOB_STATES,
  MAX_ADDED_JOBS,
  TOP_PRIORITY,
  TOTALS,
} from "../../../../api/types/queue/limits.ts";
import type { JobInfo } from "../../../../api/types/queue/replies.ts";
import { bounded, bytesOut, counts, type JsonBytes, jsonOf, span, text, TIME_EXPECTED } from "../inputs.ts";
import { bytes } from "../../../schemas/fields.ts";

const time = z.int().describe("Milliseconds since 1970.");
export const state = z.enum(JOB_STATES);

const JOB = {
  data: bytes,
  id: text.optional().describe("While the queue knows this id, another job with it is a duplicate."),
  delay: span.optional(),
  at: z
    .union([time, z.iso.datetime({ offset: true }).transform((given) => Date.parse(given))], TIME_EXPECTED)
    .refine((at) => at >= 0 && !isInSeconds(at), TIME_EXPECTED)
    .optional()
    .describe("The earliest start."),
  priority: z
    .int()
    .min(-TOP_PRIORITY)
    .max(TOP_PRIORITY)
    .optional()
    .describe("Higher starts first. Default 0."),
  group: text
    .optional()
    .describe("The jobs of a group run one at a time, in order. A dead letter holds up the rest."),
  attempts: z.int().min(1).optional().describe("Default 10."),
  backoff: span.optional().describe("After the first failure; doubled for each further one. Default 1s."),
  maxBackoff: span.optional().describe("Default 1h."),
  keep: span.optional().describe("How long id and result outlast completion. Default 5m."),
  optional: z.boolean().optional().describe("Of a child: if it dies, its parent runs without it."),
};

export const NEW_JOB = {
  ...JOB,
  replace: z.boolean().optional().describe("With `id`: the newest data always runs."),
  parent: text.optional().describe("The id of an unfinished job that has to wait for this one."),
  children: bounded(MAX_ADDED_JOBS - 1, z.array(z.strictObject(JOB)))
    .optional()
    .describe("It starts when they are completed."),
};

/** What a worker and an observer both see. */
export const JOB_OUT = {
  id: z.string(),
  attempt: z.int(),
  attempts: z.int(),
  idempotencyKey: z.string().describe("The same in every attempt: for requests to other services."),
  group: z.string().nullable(),
  addedAt: time,
};

export const jobOut = z.strictObject({
  ...JOB_OUT,
  state,
  data: bytesOut.nullable().describe("Null once it is completed."),
  result: bytesOut.nullable(),
  error: z.string().nullable().describe("Of the last attempt that failed."),
  progress: bytesOut.nullable(),
  priority: z.int(),
  holdsGroup: z
    .boolean()
    .describe("It is dead, and its group waits until it is retried, replaced or removed."),
  parent: z.string().nullable(),
  children: z.int(),
  pendingChildren: z.int(),
  dueAt: time,
  startedAt: time.nullable(),
  leaseEndsAt: time.nullable(),
  finishedAt: time.nullable(),
});

export type JsonJob = z.infer<typeof jobOut>;

export const jsonOrNull = (value: Uint8Array | null): JsonBytes | null => value && jsonOf(value);

export const jsonJob = (job: JobInfo): JsonJob => ({
  ...job,
  data: jsonOrNull(job.data),
  result: jsonOrNull(job.result),
  progress: jsonOrNull(job.progress),
});

export const LIMITS = {
  concurrency: z.int().min(1).nullable().describe("Active jobs, over all workers; null: any number."),
  rate: z
    .strictObject({ max: z.int().min(1), per: z.int().min(1) })
    .nullable()
    .describe("At most `max` starts within `per` milliseconds."),
};

export const STATS = {
  ...counts(JOB_STATES),
  oldestAge: z.int().describe("Milliseconds for which the oldest waiting job has been due."),
  oldestActiveId: z.string().nullable().describe("The job whose attempt has run longest."),
  oldestActiveAge: z.int().describe("Milliseconds for which that attempt has run."),
  heldGroups: z.int().describe("Groups that wait behind a dead letter."),
  paused: z.boolean(),
  ...LIMITS,
  schedules: z.int(),
  totals: z.strictObject(counts(TOTALS)),
};
