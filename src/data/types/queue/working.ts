/**
 * Commands for workers. A take returns a receipt with each job, which identifies the lease in the other
 * commands.
 */
import {
  DEFAULT_LEASE_MS,
  MAX_DURATION_MS,
  MAX_JOBS_PER_COMMAND,
  MAX_LEASE_MS,
  MAX_NOTE_BYTES,
} from "../../../api/types/queue/limits.ts";
import { takenOf } from "../../../api/types/queue/replies.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { Failure, OK, type Reply, Status } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import type { ArgumentReader } from "../../engine/arguments/argument-reader.ts";
import type { Blocking, CommandSpec } from "../../engine/contract.ts";
import { refuse } from "../../engine/refusal.ts";
import { MAX_REMEMBERED_REPLY_BYTES } from "../../engine/sessions/remembered.ts";
import { readJobs } from "./arguments.ts";
import { checkSize, queueWrite } from "./define.ts";
import { dueIn, nextStart, settle } from "./due.ts";
import type { Job } from "./job.ts";
import { complete, extend, fail, release, start } from "./lifecycle.ts";
import { dataId, type Queue } from "./queue.ts";
import { fireSchedules } from "./schedules.ts";

/** Jobs that a take settles in addition to the number it asks for. */
const SETTLED_BY_TAKE = 128;
/** More than a job needs in a reply besides its data, id and group. */
const JOB_OVERHEAD_BYTES = 128;
/** More than the outcome of an acknowledgement needs in a reply. */
const FLAG_BYTES = 10;

interface Take {
  count: number;
  lease: number;
  wait: number | null;
}

function parseTake(words: ArgumentReader): Take {
  const request: Take = { count: 1, lease: DEFAULT_LEASE_MS, wait: null };
  while (words.more) {
    const option = words.option();
    if (option === "count") request.count = words.integer("COUNT", 1, MAX_JOBS_PER_COMMAND);
    else if (option === "lease") request.lease = words.integer("LEASE", 1, MAX_LEASE_MS);
    else if (option === "block") request.wait = words.wait();
    else words.unexpected();
  }
  return request;
}

/** `reserved`: the bytes that the reply needs for other things. */
function take(queue: Queue, { count, lease }: Omit<Take, "wait">, reserved = 0): readonly Reply[] {
  fireSchedules(queue);
  settle(queue, SETTLED_BY_TAKE + count);
  // The version survives deletion of the queue, and the queue's own counter survives a move to another shard.
  const token = Math.max(queue.lastToken + 1, queue.context.version);
  const jobs: Reply[] = [];
  // Keep the reply small enough for a session to store; the jobs of a lost reply would have to wait for their
  // leases to expire.
  let room = MAX_REMEMBERED_REPLY_BYTES - reserved;
  while (jobs.length < count && nextStart(queue) <= queue.now) {
    const job = queue.job(queue.trees.waiting.first);
    const { group, attempts } = job.settings;
    const data = queue.draft.get(dataId(job));
    room -= data.length + job.name.length + group.length + JOB_OVERHEAD_BYTES;
    if (room < 0 && jobs.length > 0) break;
    start(queue, job, token, lease);
    queue.lastToken = token;
    if (queue.rate > 0) queue.starts.insert(queue.now, queue.totals.started);
    jobs.push([
      binaryBytes(job.id),
      binaryBytes(`${token}-${job.number}`),
      data,
      job.attempt,
      attempts,
      binaryBytes(queue.idempotencyKeyOf(job)),
      group === "" ? null : binaryBytes(group),
      job.addedAt,
    ]);
  }
  return [jobs, dueIn(queue)];
}

function waitForJobs({ wait }: Take, key: Uint8Array): Blocking | null {
  if (wait === null) return null;
  return {
    timeout: wait,
    // Jobs that an attempt with an unknown outcome has taken come back when their leases end.
    repeatable: true,
    notYet(reply) {
      const taken = takenOf(reply);
      return taken.jobs.length > 0 ? null : { retryAfter: taken.dueIn };
    },
    undo(reply) {
      const receipts = takenOf(reply).jobs.map(({ receipt }) => binaryBytes(receipt));
      return receipts.length === 0 ? null : { name: "queue.release", args: [key, ...receipts] };
    },
  };
}

type Receipt = readonly [token: number, number: number];

const readReceipt = (words: ArgumentReader): Receipt => words.pair("a receipt");

function findLeased(queue: Queue, [token, number]: Receipt): Job | undefined {
  const job = queue.find(number);
  return job?.state === "active" && job.token === token && job.endsAt > queue.now ? job : undefined;
}

function leased(queue: Queue, receipt: Receipt): Job {
  return (
    findLeased(queue, receipt) ??
    refuse(
      new Failure(
        `FENCED The lease ${receipt.join("-")} has ended: it ran out, or its job was settled or removed.`,
        "fenced",
      ),
    )
  );
}

interface Ack {
  readonly receipt: Receipt;
  readonly result: Uint8Array | null;
}

const readAck = (words: ArgumentReader): Ack => ({
  receipt: readReceipt(words),
  result: words.accept("result") ? words.bytes("RESULT") : null,
});

function acknowledge(queue: Queue, job: Job, result: Uint8Array | null): void {
  checkSize(queue, "the job's result", result);
  complete(queue, job, result);
}

/** For each job: 1 if its lease held. */
const acknowledgeEach = (queue: Queue, acks: readonly Ack[]): number[] =>
  acks.map(({ receipt, result }) => {
    const job = findLeased(queue, receipt);
    if (job !== undefined) acknowledge(queue, job, result);
    return job === undefined ? 0 : 1;
  });

interface Fail {
  readonly receipt: Receipt;
  error: string;
  delay: number | undefined;
}

function parseFail(words: ArgumentReader): Fail {
  const request: Fail = { receipt: readReceipt(words), error: "", delay: undefined };
  while (words.more) {
    const option = words.option();
    if (option === "error") request.error = shortened(words.bytes("ERROR"));
    else if (request.delay !== undefined) words.unexpected();
    else if (option === "delay") request.delay = words.integer("DELAY", 0, MAX_DURATION_MS);
    else if (option === "dead") request.delay = Infinity;
    else words.unexpected();
  }
  return request;
}

/** A failure is never refused for the length of its message. The cut is between two characters of UTF-8. */
function shortened(error: Uint8Array): string {
  let end = MAX_NOTE_BYTES;
  while (end > MAX_NOTE_BYTES - 3 && (error[end] ?? 0) >> 6 === 2) end--;
  return binaryString(error.subarray(0, end));
}

// Workers are what empties a queue, so a size limit does not stop them.
export const workingCommands: readonly CommandSpec[] = [
  queueWrite({
    id: 449,
    name: "queue.take",
    syntax: "key [COUNT count] [LEASE milliseconds] [BLOCK milliseconds]",
    summary: "Leases the next jobs to a worker",
    arity: -2,
    frees: true,
    lasting: true,
    quiet: true,
    parse: parseTake,
    waits: waitForJobs,
    run: take,
  }),
  queueWrite({
    id: 450,
    name: "queue.ack",
    syntax: "key receipt [RESULT result]",
    summary: "Completes a job; a transaction that contains it commits only while the lease holds",
    arity: -3,
    frees: true,
    guard: true,
    parse: readAck,
    run(queue, { receipt, result }) {
      acknowledge(queue, leased(queue, receipt), result);
      return OK;
    },
  }),
  queueWrite({
    id: 451,
    name: "queue.mack",
    syntax: "key receipt [RESULT result] [receipt ...]",
    summary: "Completes each of several jobs whose lease holds",
    arity: -3,
    frees: true,
    parse: (words) => readJobs(words, readAck),
    run: acknowledgeEach,
  }),
  queueWrite({
    id: 874,
    name: "queue.next",
    syntax: "key count milliseconds receipt [RESULT result] [receipt ...]",
    summary: "Completes jobs as QUEUE.MACK does, and then leases the next ones as QUEUE.TAKE does",
    arity: -5,
    frees: true,
    lasting: true,
    peerVersion: SINCE.combinedAcks,
    parse: (words) => ({
      count: words.integer(
        "the count",
        words.clusterVersion < SINCE.nextWithoutJobs ? 1 : 0,
        MAX_JOBS_PER_COMMAND,
      ),
      lease: words.integer("the lease", 1, MAX_LEASE_MS),
      acks: readJobs(words, readAck),
    }),
    run(queue, request) {
      const held = acknowledgeEach(queue, request.acks);
      return [...take(queue, request, held.length * FLAG_BYTES), held];
    },
  }),
  queueWrite({
    id: 875,
    name: "queue.ackall",
    syntax: "key receipt [RESULT result] [receipt ...]",
    summary:
      "Completes several jobs; a transaction that contains it commits only while all their leases hold",
    arity: -3,
    frees: true,
    guard: true,
    peerVersion: SINCE.combinedAcks,
    parse: (words) => readJobs(words, readAck),
    run(queue, acks) {
      for (const ack of acks) acknowledge(queue, leased(queue, ack.receipt), ack.result);
      return OK;
    },
  }),
  queueWrite({
    id: 452,
    name: "queue.fail",
    syntax: "key receipt [ERROR message] [DELAY milliseconds|DEAD]",
    summary: "Ends an attempt: the job is retried after its backoff, or becomes a dead letter",
    arity: -3,
    frees: true,
    guard: true,
    parse: parseFail,
    run(queue, { receipt, error, delay }) {
      const job = leased(queue, receipt);
      fail(queue, job, error, delay);
      // A replaced job is gone. Of the states that clients know, only this one promises no retry.
      return new Status(job.isReplaced ? "dead" : job.state);
    },
  }),
  queueWrite({
    id: 453,
    name: "queue.release",
    syntax: "key receipt [receipt ...] [DELAY milliseconds]",
    summary: "Gives jobs back without counting the attempt",
    arity: -3,
    frees: true,
    guard: true,
    parse: (words) => ({
      receipts: readJobs(words, readReceipt, "delay"),
      delay: words.accept("delay") ? words.integer("DELAY", 0, MAX_DURATION_MS) : 0,
    }),
    run(queue, { receipts, delay }) {
      if (receipts.length === 0) refuse("a receipt is missing");
      for (const receipt of receipts) release(queue, leased(queue, receipt), delay);
      return OK;
    },
  }),
  queueWrite({
    id: 454,
    name: "queue.renew",
    syntax: "key milliseconds receipt [receipt ...]",
    summary: "Extends each of several leases that still holds",
    arity: -4,
    frees: true,
    lasting: true,
    housekeeping: true,
    quiet: true,
    parse: (words) => ({
      lease: words.integer("the lease", 1, MAX_LEASE_MS),
      receipts: readJobs(words, readReceipt),
    }),
    run: (queue, { lease, receipts }) =>
      receipts.map((receipt) => {
        const job = findLeased(queue, receipt);
        if (job !== undefined && job.endsAt < queue.now + lease) extend(queue, job, lease);
        return job === undefined ? 0 : 1;
      }),
  }),
  queueWrite({
    id: 455,
    name: "queue.progress",
    syntax: "key receipt progress",
    summary: "Notes how far a job has come",
    arity: 4,
    guard: true,
    parse: (words) => ({
      receipt: readReceipt(words),
      progress: words.text("the progress", MAX_NOTE_BYTES),
    }),
    run(queue, { receipt, progress }) {
      const job = leased(queue, receipt);
      job.progress = progress;
      queue.update(job);
      return OK;
    },
  }),
];
