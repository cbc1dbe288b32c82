/** For workers: taking jobs, and all that needs a receipt. */
import { z } from "zod";
import { DEFAULT_LEASE_MS, MAX_JOBS_PER_COMMAND } from "../../../../api/types/queue/limits.ts";
import { ask, block, operationKind } from "../calls.ts";
import { bounded, bytesOut, COMMON, duration, jsonOf, span, text, wait } from "../inputs.ts";
import { bytes } from "../../../schemas/fields.ts";
import { answering, type DataRoute, route } from "../route.ts";
import { optionalBody } from "../actions.ts";
import { action, group } from "./define.ts";
import { JOB_OUT, state } from "./schemas.ts";
import * as queueCalls from "../../../../api/types/queue/calls.ts";

const FENCED = "Fails with 409 `fenced` once the lease has ended.";

const receipt = text.describe("Stands for the lease.");

const lease = duration
  .refine((milliseconds) => milliseconds >= 100, "expected at least 100ms")
  .default(DEFAULT_LEASE_MS)
  .describe("From 100ms to 1d. Default 30s.");

const take = route("POST /queues/{key}/take", {
  id: "takeJobs",
  group,
  summary: "Lease the next jobs",
  description:
    "With `wait` it answers as soon as there is a job, and takes no `Idempotency-Key`. The jobs of a lost answer return when their lease ends.",
  query: { ...COMMON, wait: wait.optional() },
  headers: ["idempotency-key"],
  body: optionalBody({ count: z.int().min(1).max(MAX_JOBS_PER_COMMAND).default(1), lease }),
  answers: answering("Up to `count` jobs and 64 KiB, or one larger job, or none.", {
    jobs: z.array(z.strictObject({ ...JOB_OUT, receipt, data: bytesOut })),
  }),
  async run(request) {
    const { jobs } = await ask(
      block,
      request,
      queueCalls.take({ ...request.body, wait: request.query.wait }),
    );
    return { body: { jobs: jobs.map((job) => ({ ...job, data: jsonOf(job.data) })) } };
  },
});

const ACK = { receipt, result: bytes.optional() };

export const ackOperation = operationKind({
  takes: ACK,
  call: (ack) => queueCalls.ack(ack),
  gives: z.strictObject({}),
  result: () => ({}),
});

export const workerRoutes: readonly DataRoute[] = [
  take,
  action("renew", {
    id: "renewJobs",
    summary: "Extend leases",
    body: z.strictObject({ receipts: bounded(MAX_JOBS_PER_COMMAND, z.array(receipt).min(1)), lease }),
    call: (body) => queueCalls.renew(body.lease, body.receipts),
    answer: [
      "For each receipt, whether its lease still held. Stop working on the others.",
      z.strictObject({ renewed: z.array(z.boolean()) }),
    ],
    result: (renewed) => ({ renewed }),
  }),
  action("progress", {
    id: "reportProgress",
    summary: "Note how far a job has come",
    description: `At most 2 KiB; typed clients read it as JSON. ${FENCED}`,
    body: z.strictObject({ receipt, progress: bytes }),
    call: (body) => queueCalls.progress(body.receipt, body.progress),
  }),
  action("ack", {
    id: "ackJob",
    summary: "Complete a job",
    description:
      `${FENCED} So does a repetition without the same \`Idempotency-Key\`. ` +
      "To commit writes with it, use the operation `ack` of a transaction.",
    body: z.strictObject(ACK),
    call: queueCalls.ack,
  }),
  action("fail", {
    id: "failJob",
    summary: "End an attempt as failed",
    description: FENCED,
    body: z
      .strictObject({
        receipt,
        error: z.string().default(""),
        delay: span.optional().describe("In place of the backoff."),
        dead: z.boolean().default(false).describe("No further attempt."),
      })
      .refine(({ delay, dead }) => !dead || delay === undefined, "delay and dead exclude each other"),
    call: (body) => queueCalls.fail(body.receipt, body.error, body),
    answer: ["The job's new state.", z.strictObject({ state })],
    result: (now) => ({ state: now }),
  }),
  action("release", {
    id: "releaseJob",
    summary: "Give a job back without counting the attempt",
    description: FENCED,
    body: z.strictObject({ receipt, delay: span.optional() }),
    call: (body) => queueCalls.release(body.receipt, body.delay),
  }),
];
