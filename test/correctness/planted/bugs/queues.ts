/** Bugs of queues. */
import type { PlantedBug } from "../bug.ts";

export const QUEUE_BUGS: readonly PlantedBug[] = [
  {
    name: "ack-guards-nothing",
    breaks: "A transaction commits its writes although its acknowledgement is refused.",
    file: "perform.ts",
    find: `spec.guard`,
    replace: `spec.guard && spec.name !== "queue.ack"`,
    scenarios: ["queues"],
  },
  {
    name: "any-receipt-will-do",
    breaks: "A stalled worker can settle a job that is leased to another one.",
    file: "working.ts",
    find: " && job.token === token",
    replace: "",
    scenarios: ["queues"],
  },
  {
    name: "receipt-serves-twice",
    breaks: "Acknowledging a job that is completed succeeds once more.",
    file: "working.ts",
    find: "      acknowledge(queue, leased(queue, receipt), result);",
    replace:
      '      if (queue.find(receipt[1])?.state !== "completed") acknowledge(queue, leased(queue, receipt), result);',
    scenarios: ["queues"],
  },
  {
    name: "job-dies-with-its-worker",
    breaks: "A job whose lease ends is dropped.",
    file: "lifecycle.ts",
    find: "endAttempt(queue, job, LEASE_ENDED, job.endsAt, dueAt);",
    replace: "remove(queue, job);",
    scenarios: ["queues"],
  },
  {
    name: "job-stays-leased",
    breaks: "The job of a dead worker is never handed out again.",
    file: "due.ts",
    find: "left > 0 && active.least <= now",
    replace: "false",
    scenarios: ["queues"],
  },
  {
    name: "retry-loses-its-place",
    breaks: "A job that has failed goes to the end of its group.",
    file: "lifecycle.ts",
    find: "  job.error = error;",
    replace: "  job.error = error; leaveGroup(queue, job);",
    scenarios: ["queues"],
  },
  {
    name: "group-passes-dead-job",
    breaks: "A group goes on without a job that has used up its attempts.",
    file: "lifecycle.ts",
    find: 'job.schedule !== "" || !queue.holdsGroups',
    replace: "true",
    scenarios: ["queues"],
  },
  {
    name: "group-never-moves-up",
    breaks: "The next job of a group stays blocked when the first is done.",
    file: "lifecycle.ts",
    find: "if (previous === 0) place(queue, follower);",
    replace: 'if (previous === 0) enter(queue, follower, "blocked");',
    scenarios: ["queues"],
  },
  {
    name: "idempotency-key-of-the-attempt",
    breaks: "Each attempt of a job has another idempotency key.",
    file: "working.ts",
    find: "queue.idempotencyKeyOf(job)",
    replace: "queue.idempotencyKeyOf(job) + token",
    scenarios: ["queues"],
  },
];
