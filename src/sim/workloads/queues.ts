/**
 * Producers enqueue in a transaction with an order; workers acknowledge in a transaction with an effect
 * (`checkers/features/jobs.ts`). A worker is a lease, whose next step any client does: soon, long after the lease has
 * ended (it stalled), or never (it died).
 */
import type { Call } from "../../api/types/call.ts";
import { JOB_STATES, MAX_JOBS_PER_COMMAND } from "../../api/types/queue/limits.ts";
import { jobOf, pageOf, takenOf } from "../../api/types/queue/replies.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { MapReply, type Reply } from "../../core/reply.ts";
import type { DatabaseCall } from "../../data/engine/database-call.ts";
import { MAX_LEAD_MS } from "../../data/engine/state/rewinds.ts";
import { type Audit, checkJobs, type Lease, type OpenJob } from "../checkers/features/jobs.ts";
import { ACCEPTED, refusedFor } from "../checkers/verdict.ts";
import {
  commandCall,
  type RandomSource,
  type MakeWorkload,
  pick,
  type PlannedOperation,
  textOf,
  commandOf,
  getCommand,
} from "../operations/workload.ts";
import * as queueCalls from "../../api/types/queue/calls.ts";

const OPEN_STATES = JOB_STATES.filter((state) => state !== "completed");
const GROUPS = ["", "", "", "a", "b", "c", "d"];
const LEASES_MS = [40, 200, 600];
/** Producers hold back beyond this, so that an audit sees all open jobs in one page. */
const MAX_OPEN_JOBS = 150;
/** The probabilities of a worker's faults before each of its steps. */
const DIES = 0.05;
const STALLS = 0.15;

interface Worker {
  readonly job: string;
  readonly token: number;
  readonly receipt: string;
}

export const queues: MakeWorkload = (prefix) => {
  // With two shards or more, {a} and {b} are in different ones.
  const all = [
    new JobQueue(`${prefix}{a}jobs`, `${prefix}{b}`),
    new JobQueue(`${prefix}{b}jobs`, `${prefix}{a}`),
  ];
  return {
    name: "queues",
    model: null,
    keys: all.map(({ key }) => key),
    pause: 15,
    plan(random, unique) {
      const queue = pick(random, all);
      const operation = queue.plan(random, unique);
      if (operation.f === "audit" || random.next() < 0.6) return operation;
      return { ...operation, repetition: "exactly-once", decider: queue.key };
    },
    lastRead: (key) => all.find((queue) => queue.key === key)!.audit(),
    verdicts: (operations, { clocksApart }) => [checkJobs(operations, clocksApart(0) > MAX_LEAD_MS)],
  };
};

/** One queue with its workers, and the strings that list its orders and effects. */
class JobQueue {
  readonly key: string;
  readonly #orders: string;
  readonly #effects: string;
  readonly #running: Worker[] = [];
  readonly #stalled: Worker[] = [];
  /** Jobs at the last audit, and those enqueued since. */
  #open = 0;

  constructor(key: string, listPrefix: string) {
    this.key = key;
    this.#orders = `${listPrefix}orders`;
    this.#effects = `${listPrefix}effects`;
  }

  plan(random: RandomSource, unique: number): PlannedOperation {
    const choice = random.next();
    if (choice < 0.02) return this.audit();
    if (choice < 0.04) return this.#step("retry", null, queueCalls.retry());
    if (choice < 0.27 && this.#open < MAX_OPEN_JOBS) return this.#enqueue(random, unique);
    const worker = choice < 0.4 ? undefined : this.#nextWorker(random);
    return worker === undefined ? this.#take(random) : this.#work(random, worker, unique);
  }

  audit(): PlannedOperation {
    const lists = OPEN_STATES.map((state) =>
      commandOf(this.key, queueCalls.list(state, { count: MAX_JOBS_PER_COMMAND })),
    );
    return {
      f: "audit",
      key: this.key,
      value: null,
      calls: [getCommand(this.#orders), getCommand(this.#effects), ...lists],
      output: (replies): Audit => {
        const [orders, effects, ...pages] = replies!;
        const open = pages.flatMap((page) => pageOf(openJobOf)(page).jobs);
        this.#open = open.length;
        return [entriesOf(orders), entriesOf(effects), open];
      },
    };
  }

  #enqueue(random: RandomSource, unique: number): PlannedOperation {
    this.#open++;
    const group = pick(random, GROUPS);
    const job = `${group}.${unique}`;
    const add = queueCalls.add([
      {
        data: binaryBytes(job),
        group: group || undefined,
        attempts: 2,
        priority: pick(random, [0, 0, 5]),
        delay: pick(random, [0, 0, 0, 100]),
        backoff: 10,
        maxBackoff: 80,
        keep: pick(random, [0, 300]),
      },
    ]);
    return this.#step("enqueue", job, add, this.#orders);
  }

  #take(random: RandomSource): PlannedOperation {
    const take = queueCalls.take({ count: pick(random, [1, 1, 3]), lease: pick(random, LEASES_MS) });
    return {
      ...this.#step("take", null, take),
      output: (replies) =>
        takenOf(replies![0]!).jobs.map(({ data, receipt, idempotencyKey }): Lease => {
          const worker = { job: binaryString(data), token: Number.parseInt(receipt, 10), receipt };
          this.#running.push(worker);
          return [worker.job, worker.token, idempotencyKey];
        }),
    };
  }

  #nextWorker(random: RandomSource): Worker | undefined {
    if (random.next() < STALLS)
      return this.#stalled.splice(Math.floor(random.next() * this.#stalled.length), 1)[0];
    const worker = this.#running.pop();
    const fate = random.next();
    if (worker === undefined || fate > DIES + STALLS) return worker;
    if (fate > DIES) this.#stalled.push(worker);
    return undefined;
  }

  #work(random: RandomSource, worker: Worker, unique: number): PlannedOperation {
    const { job, token, receipt } = worker;
    const name = `${job}/${token}/${unique}`;
    const choice = random.next();
    // Some workers continue after settling their job, as they would after a lost reply.
    if (choice < 0.1 || random.next() < 0.15) this.#running.unshift(worker);
    if (choice < 0.1) return this.#step("renew", name, queueCalls.renew(pick(random, LEASES_MS), [receipt]));
    if (choice < 0.2) return this.#step("fail", name, queueCalls.fail(receipt, "no luck"));
    if (choice < 0.27) return this.#step("release", name, queueCalls.release(receipt));
    return this.#step("commit", name, queueCalls.ack({ receipt }), this.#effects);
  }

  /** With a `list`, a transaction that also appends the value to that. */
  #step(f: string, value: string | null, call: Call<unknown>, list?: string): PlannedOperation {
    const entries = list === undefined ? [] : [commandCall("append", list, `${value},`)];
    return { f, key: this.key, value, calls: [...entries, commandOf(this.key, call)], output: () => null };
  }
}

const entriesOf = (list: Reply | undefined): string[] => (textOf(list) ?? "").split(",").slice(0, -1);

function openJobOf(reply: Reply): OpenJob {
  const { data, state, addedAt, dueAt, leaseEndsAt } = jobOf(Array.isArray(reply) ? paired(reply) : reply);
  return [binaryString(data!), state, addedAt, state === "delayed" ? dueAt : leaseEndsAt];
}

/** Real clusters answer in RESP2, which has no maps. */
const paired = (flat: readonly Reply[]): MapReply =>
  new MapReply(Array.from({ length: flat.length / 2 }, (_, i) => [flat[2 * i]!, flat[2 * i + 1]!]));

/**
 * Producers replace one job again and again, while its workers fail, release it or die. The transaction that
 * replaces it notes the new data, and the one that takes a job reads that note: the two must agree.
 */
export const replacedJobs: MakeWorkload = (prefix) => {
  const [key, newest] = [`${prefix}{a}pages`, `${prefix}{a}newest`];
  const receipts: string[] = [];
  const step = (f: string, ...calls: DatabaseCall[]): PlannedOperation => ({
    f,
    key,
    value: null,
    calls,
    output: () => null,
  });
  /** Its output is the data of the replaced jobs that it got, and of any that then ran beside another. */
  const take = (): PlannedOperation => ({
    ...step(
      "take",
      getCommand(newest),
      commandOf(key, queueCalls.take({ count: 3, lease: 100 })),
      commandOf(key, queueCalls.list("active")),
    ),
    output(replies) {
      const { jobs } = takenOf(replies![1]!);
      receipts.push(...jobs.map(({ receipt }) => receipt));
      const overlaps = pageOf(openJobOf)(replies![2]!).jobs.length > 1;
      return jobs
        .map(({ data }) => binaryString(data))
        .filter((data) => overlaps || data !== textOf(replies![0]));
    },
  });
  return {
    name: "replaced-jobs",
    model: null,
    keys: [key],
    pause: 30,
    plan(random, unique) {
      const choice = random.next();
      if (choice < 0.05) return step("retry", commandOf(key, queueCalls.retry()));
      if (choice < 0.35) {
        const job = { data: binaryBytes(`${unique}`), id: "page", replace: true, attempts: 2, backoff: 10 };
        return step(
          "replace",
          commandCall("set", newest, `${unique}`),
          commandOf(key, queueCalls.add([job])),
        );
      }
      const receipt = choice < 0.8 ? undefined : receipts.pop();
      if (receipt === undefined) return take();
      const endings = [
        queueCalls.ack({ receipt }),
        queueCalls.fail(receipt, "no luck"),
        queueCalls.release(receipt),
      ];
      return step("settle", commandOf(key, pick(random, endings)));
    },
    lastRead: take,
    verdicts(operations) {
      const stale = operations.find(({ output }) => Array.isArray(output) && output.length > 0);
      if (stale === undefined) return [ACCEPTED];
      return [
        refusedFor(
          "jobs: an attempt has started with data that was replaced, or beside the job that it replaces",
          [stale],
        ),
      ];
    },
  };
};
