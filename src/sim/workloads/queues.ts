/**
 * Producers enqueue in a transaction with an order; workers acknowledge in a transaction with an effect
 * (`checkers/jobs.ts`). A worker is a lease, whose next step any client does: soon, long after the lease has
 * ended (it stalled), or never (it died).
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { MapReply, type Reply } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { Call } from "../../api/types/call.ts";
import * as queueCalls from "../../api/types/queue/calls.ts";
import { JOB_STATES, MAX_JOBS_PER_COMMAND, MAX_COUNT } from "../../api/types/queue/limits.ts";
import { jobOf, pageOf, takenOf } from "../../api/types/queue/replies.ts";
import { MAX_LEAD_MS } from "../../data/engine/rewinds.ts";
import { type Audit, checkJobs, type Lease, type OpenJob } from "../checkers/jobs.ts";
import {
  commandCall,
  type Dice,
  type MakeWorkload,
  pick,
  type PlannedOperation,
  textOf,
} from "./workload.ts";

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
    new Business(`${prefix}{a}jobs`, `${prefix}{b}`),
    new Business(`${prefix}{b}jobs`, `${prefix}{a}`),
  ];
  return {
    name: "queues",
    model: null,
    keys: all.map(({ key }) => key),
    pause: 15,
    plan(dice, unique) {
      const business = pick(dice, all);
      const operation = business.plan(dice, unique);
      if (operation.f === "audit" || dice.next() < 0.6) return operation;
      return { ...operation, repetition: "exactly-once", decider: business.key };
    },
    lastRead: (key) => all.find((business) => business.key === key)!.audit(),
    verdicts: (operations, { clocksApart }) => [checkJobs(operations, clocksApart(0) > MAX_LEAD_MS)],
  };
};

/** One queue with its ledgers and workers. */
class Business {
  readonly key: string;
  readonly #orders: string;
  readonly #effects: string;
  readonly #running: Worker[] = [];
  readonly #stalled: Worker[] = [];
  /** Jobs at the last audit, and those enqueued since. */
  #open = 0;

  constructor(key: string, ledgerPrefix: string) {
    this.key = key;
    this.#orders = `${ledgerPrefix}orders`;
    this.#effects = `${ledgerPrefix}effects`;
  }

  plan(dice: Dice, unique: number): PlannedOperation {
    const choice = dice.next();
    if (choice < 0.02) return this.audit();
    if (choice < 0.04) return this.#step("retry", null, queueCalls.retry());
    if (choice < 0.27 && this.#open < MAX_OPEN_JOBS) return this.#enqueue(dice, unique);
    const worker = choice < 0.4 ? undefined : this.#nextWorker(dice);
    return worker === undefined ? this.#take(dice) : this.#work(dice, worker, unique);
  }

  audit(): PlannedOperation {
    const lists = OPEN_STATES.map((state) =>
      this.#call(queueCalls.list(state, { count: MAX_JOBS_PER_COMMAND })),
    );
    return {
      f: "audit",
      key: this.key,
      value: null,
      calls: [commandCall("get", this.#orders), commandCall("get", this.#effects), ...lists],
      output: (replies): Audit => {
        const [orders, effects, ...pages] = replies!;
        const open = pages.flatMap((page) => pageOf(openJobOf)(page).jobs);
        this.#open = open.length;
        return [entriesOf(orders), entriesOf(effects), open];
      },
    };
  }

  #enqueue(dice: Dice, unique: number): PlannedOperation {
    this.#open++;
    const group = pick(dice, GROUPS);
    const job = `${group}.${unique}`;
    const add = queueCalls.add([
      {
        data: binaryBytes(job),
        // A dead letter would lose its place in a group.
        ...(group === "" ? { attempts: 2 } : { group, attempts: MAX_COUNT }),
        priority: pick(dice, [0, 0, 5]),
        delay: pick(dice, [0, 0, 0, 100]),
        backoff: 10,
        maxBackoff: 80,
        keep: pick(dice, [0, 300]),
      },
    ]);
    return this.#step("enqueue", job, add, this.#orders);
  }

  #take(dice: Dice): PlannedOperation {
    const take = queueCalls.take({ count: pick(dice, [1, 1, 3]), lease: pick(dice, LEASES_MS) });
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

  #nextWorker(dice: Dice): Worker | undefined {
    if (dice.next() < STALLS)
      return this.#stalled.splice(Math.floor(dice.next() * this.#stalled.length), 1)[0];
    const worker = this.#running.pop();
    const fate = dice.next();
    if (worker === undefined || fate > DIES + STALLS) return worker;
    if (fate > DIES) this.#stalled.push(worker);
    return undefined;
  }

  #work(dice: Dice, worker: Worker, unique: number): PlannedOperation {
    const { job, token, receipt } = worker;
    const name = `${job}/${token}/${unique}`;
    const choice = dice.next();
    // Some workers continue after settling their job, as they would after a lost reply.
    if (choice < 0.1 || dice.next() < 0.15) this.#running.unshift(worker);
    if (choice < 0.1) return this.#step("renew", name, queueCalls.renew(pick(dice, LEASES_MS), [receipt]));
    if (choice < 0.2) return this.#step("fail", name, queueCalls.fail(receipt, "no luck"));
    if (choice < 0.27) return this.#step("release", name, queueCalls.release(receipt));
    return this.#step("commit", name, queueCalls.ack({ receipt }), this.#effects);
  }

  /** With a `ledger`, a transaction that also appends the value to that. */
  #step(f: string, value: string | null, call: Call<unknown>, ledger?: string): PlannedOperation {
    const entries = ledger === undefined ? [] : [commandCall("append", ledger, `${value},`)];
    return { f, key: this.key, value, calls: [...entries, this.#call(call)], output: () => null };
  }

  #call({ name, rest }: Call<unknown>): CommandCall {
    return internalCall(name, binaryBytes(this.key), ...rest);
  }
}

const entriesOf = (ledger: Reply | undefined): string[] => (textOf(ledger) ?? "").split(",").slice(0, -1);

function openJobOf(reply: Reply): OpenJob {
  const { data, state, addedAt, dueAt, leaseEndsAt } = jobOf(Array.isArray(reply) ? paired(reply) : reply);
  return [binaryString(data!), state, addedAt, state === "delayed" ? dueAt : leaseEndsAt];
}

/** Real clusters answer in RESP2, which has no maps. */
const paired = (flat: readonly Reply[]): MapReply =>
  new MapReply(Array.from({ length: flat.length / 2 }, (_, i) => [flat[2 * i]!, flat[2 * i + 1]!]));
