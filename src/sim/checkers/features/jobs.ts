/**
 * Checks the guarantees of queues. An operation's key is its queue. A job is named `group.number`, or
 * `.number` without a group. An effect is `job/token/number`.
 *
 * | f | input | output |
 * |---|---|---|
 * | `enqueue` | the job, which the same transaction appends to the *orders* | |
 * | `take` | | `Lease[]` |
 * | `commit` | an effect, which the acknowledging transaction appends to the *effects* | |
 * | `audit` | | `Audit`, read in one transaction |
 */
import { describeOperation } from "../../history/describe.ts";
import type { Operation } from "../../history/event.ts";
import { partitionByKey } from "../models/arguments.ts";
import { ACCEPTED, type Refused, refused, undecided, type Verdict, worst } from "../verdict.ts";

export type Lease = readonly [job: string, token: number, idempotencyKey: string];
/** A job that is not completed. `until`: the end of its lease or delay. Times are the queue's own. */
export type OpenJob = readonly [job: string, state: string, addedAt: number, until: number | null];
export type Audit = readonly [
  orders: readonly string[],
  effects: readonly string[],
  open: readonly OpenJob[],
];

const groupOf = (job: string): string => job.split(".")[0]!;
const jobOf = (effect: string): string => effect.split("/")[0]!;
const tokenOf = (effect: string): number => Number(effect.split("/")[1]);

type Named = (f: string) => readonly Operation[];
type Fault = readonly [job: string, what: string];

/** `mayRewind`: a log time may have been set back, so the date of a job tells nothing about the present. */
export function checkJobs(history: readonly Operation[], mayRewind = false): Verdict {
  return worst(
    partitionByKey(history).map(({ label, operations }) => checkQueue(label, operations, mayRewind)),
  );
}

function checkQueue(label: string, operations: readonly Operation[], mayRewind: boolean): Verdict {
  const named: Named = (name) => operations.filter(({ f }) => f === name);
  const audits = named("audit").filter(({ outcome }) => outcome === "ok");
  if (audits.length === 0) return undecided(`${label} was never audited`);
  const leases = named("take").flatMap(leasesOf);
  for (const operation of audits) {
    const audit = operation.output as Audit;
    const [orders, effects] = audit;
    const fault =
      unbalanced(audit) ??
      misreported(orders, named("enqueue"), operation) ??
      misreported(effects, named("commit"), operation) ??
      outOfOrder(audit) ??
      (mayRewind ? null : stuck(audit)) ??
      (operation === audits.at(-1) ? leasedWrongly(leases, effects) : null);
    if (fault !== null) return refusal(label, fault, operations, operation);
  }
  return ACCEPTED;
}

const leasesOf = ({ f, output }: Operation): readonly Lease[] =>
  f === "take" ? ((output ?? []) as readonly Lease[]) : [];

function refusal(
  label: string,
  [job, what]: Fault,
  operations: readonly Operation[],
  audit: Operation,
): Refused {
  const story = operations.filter(
    (each) =>
      (typeof each.input === "string" && jobOf(each.input) === job) ||
      leasesOf(each).some(([taken]) => taken === job),
  );
  return refused(
    `jobs: ${job} of ${label} ${what}`,
    [...story.map(describeOperation), `found by the audit in line ${audit.call}`],
    [...story, audit],
  );
}

/** Every order is either in the queue or has had its effect, once. */
function unbalanced([orders, effects, open]: Audit): Fault | null {
  const statesOf = new Map<string, string[]>();
  for (const job of orders) {
    if (statesOf.has(job)) return [job, "was ordered twice"];
    statesOf.set(job, []);
  }
  for (const [job, state] of [...effects.map((effect) => [jobOf(effect), "done"] as const), ...open]) {
    const states = statesOf.get(job);
    if (states === undefined) return [job, `is ${state} without its order`];
    if (states.push(state) > 1) return [job, `is there twice: ${states.join(" and ")}`];
  }
  const lost = orders.find((job) => statesOf.get(job)!.length === 0);
  return lost === undefined ? null : [lost, "is lost: it is not in the queue, and has had no effect"];
}

/**
 * Checks that an audited list has everything acknowledged before the audit, and nothing refused or not yet
 * requested.
 */
function misreported(
  ledger: readonly string[],
  writes: readonly Operation[],
  audit: Operation,
): Fault | null {
  const unexplained = new Set(ledger);
  for (const write of writes) {
    if (write.outcome === "fail" || write.call > audit.return) continue;
    const entry = write.input as string;
    if (!unexplained.delete(entry) && write.return < audit.call)
      return [jobOf(entry), `has lost its acknowledged ${write.f}`];
  }
  const [entry] = unexplained;
  return entry === undefined
    ? null
    : [jobOf(entry), `has the entry ${entry}, which was refused or never written`];
}

/**
 * Checks that a group's effects are a prefix of its orders, and that all remaining jobs but the first are
 * blocked, also if that one is dead.
 */
function outOfOrder([orders, effects, open]: Audit): Fault | null {
  // Each list is reversed: its first job is last.
  const lines = new Map<string, string[]>();
  for (const job of orders.toReversed()) {
    if (!lines.has(groupOf(job))) lines.set(groupOf(job), []);
    lines.get(groupOf(job))!.push(job);
  }
  lines.delete("");
  for (const job of effects.map(jobOf)) {
    const first = lines.get(groupOf(job))?.pop() ?? job;
    if (first !== job) return [job, `was done before ${first}, which is ahead of it in its group`];
  }
  for (const [job, state] of open) {
    const first = lines.get(groupOf(job))?.at(-1) ?? job;
    if (first === job && state === "blocked") return [job, "is blocked, and nothing is ahead of it"];
    if (first !== job && state !== "blocked")
      return [job, `is ${state} while ${first} is ahead of it in its group`];
  }
  return null;
}

/** Trusts no clock: the newest job gives a lower bound on the queue's time. */
function stuck([, , open]: Audit): Fault | null {
  const now = Math.max(...open.map(([, , addedAt]) => addedAt));
  const overdue = open.find(([, , , until]) => until !== null && until <= now);
  return overdue === undefined ? null : [overdue[0], `is still ${overdue[1]} after its time`];
}

function leasedWrongly(leases: readonly Lease[], effects: readonly string[]): Fault | null {
  const committed = new Map(effects.map((effect) => [jobOf(effect), tokenOf(effect)]));
  const receipts = new Set<string>();
  const keys = new Map<string, string>();
  const owners = new Map<string, string>();
  for (const [job, token, key] of leases) {
    if (receipts.has(`${job}/${token}`)) return [job, `was leased twice with the token ${token}`];
    if (token > (committed.get(job) ?? Infinity))
      return [job, `was committed with the token ${committed.get(job)}, which ${token} had replaced`];
    if ((keys.get(job) ?? key) !== key) return [job, "has two idempotency keys"];
    if ((owners.get(key) ?? job) !== job) return [job, `has the idempotency key of ${owners.get(key)}`];
    receipts.add(`${job}/${token}`);
    keys.set(job, key);
    owners.set(key, job);
  }
  return null;
}
