/**
 * The lifecycle of a job. A job is in exactly one tree, that of its state.
 *
 * ```
 *          its children are done,
 *          it is first in its group     it is due            take           ack               keep
 *  add ─▶ blocked ───────────▶ delayed ──────────▶ waiting ───────▶ active ─────▶ completed ──────▶ gone
 *            ▲                                                       │  │
 *            ├─────────── release, fail, the lease ends ─────────────┘  │ fail or the lease ends,
 *            └─────────── retry ─────────────────────────────── dead ◀──┘ without attempts left
 * ```
 *
 * A job passes straight through any state whose condition does not apply. One that was replaced while active
 * is either completed or gone after that attempt, for which the next job with its id waits. A dead job stays first in
 * its group.
 */
import {
  CHILD_STATES,
  type ChildState,
  DEFAULT_LEASE_MS,
  type JobState,
} from "../../../api/types/queue/limits.ts";
import { SINCE } from "../../../core/versions.ts";
import { copyOf } from "../../engine/records/slab.ts";
import { SeededRandom } from "../../engine/state/random.ts";
import { Job, type Settings, writer } from "./job.ts";
import { childId, dataId, groupId, type Queue, replacedId, resultId } from "./queue.ts";

const LEASE_ENDED = "The lease ended: the worker died, stalled or was cut off.";

/** Creates a job. It has no state until `place` is called. */
export function create(queue: Queue, name: string, settings: Settings, data: Uint8Array): Job {
  const job = new Job(++queue.totals.added, name, settings, queue.now);
  job.keepsPlace = settings.group !== "" && queue.holdsGroups;
  job.isHeldBack = queue.replaced > 0 && name !== "" && queue.pointer(replacedId(name)) !== 0;
  queue.create(job);
  queue.draft.create(dataId(job), copyOf(data));
  return job;
}

/** Removes the job from its state's tree. Call before changing anything that its rank depends on. */
export function lift(queue: Queue, job: Job): void {
  queue.trees[job.state].remove(job.rank, job.number);
  if (job.state === "active" && job.isLong) queue.long.remove(job.startedAt, job.number);
  if (job.holdsGroup) queue.heldGroups--;
}

export function enter(queue: Queue, job: Job, state: JobState): void {
  job.state = state;
  queue.trees[state].insert(job.rank, job.number);
  if (state === "active" && job.isLong) queue.long.insert(job.startedAt, job.number);
  if (job.holdsGroup) queue.heldGroups++;
  queue.update(job);
  noteStall(queue, job);
}

/** Brings `isStalled` up to date, in the job and its ancestors. */
function noteStall(queue: Queue, job: Job): void {
  for (;;) {
    const isStalled = job.state === "dead" || (job.state === "blocked" && job.waitsForDead);
    if (isStalled === job.isStalled || !queue.holdsGroups) return;
    if (job.holdsGroup) queue.heldGroups--;
    job.isStalled = isStalled;
    if (job.holdsGroup) queue.heldGroups++;
    queue.update(job);
    if (job.schedule !== "" && job.state === "blocked") reconsider(queue, job);
    const parent = job.parent === 0 ? undefined : queue.find(job.parent);
    if (parent === undefined) return;
    job = parent;
    job.stalledChildren += isStalled ? 1 : -1;
    queue.update(job);
  }
}

/** Gives a job that is to run the state that it can have now. */
export function place(queue: Queue, job: Job): void {
  if (job.isMoved && job.dueAt <= queue.now) confirmMove(queue, job);
  // A parent from an older log entry may have a child that stands behind it. A stalled run counts as dead.
  if (job.schedule === "" ? job.pending > 0 && !job.keepsPlace : job.waitsForDead) leaveGroup(queue, job);
  else joinGroup(queue, job);
  if (job.pending > 0 || job.previous !== 0 || job.isHeldBack) enter(queue, job, "blocked");
  else enter(queue, job, job.dueAt > queue.now ? "delayed" : "waiting");
}

/** Restores the old due time if the rewind that moved the job has ended: a slow clock may have caused it. */
function confirmMove({ context }: Queue, job: Job): void {
  job.isMoved = false;
  if (!context.shard.rewinds.some(({ length }) => length === job.endsAt - job.dueAt)) job.dueAt = job.endsAt;
}

/** Re-places a job after the conditions that block it have changed. */
export function reconsider(queue: Queue, job: Job): void {
  lift(queue, job);
  place(queue, job);
}

export function start(queue: Queue, job: Job, token: number, leaseMs: number): void {
  queue.totals.started++;
  job.attempt++;
  job.token = token;
  extend(queue, job, leaseMs);
}

export function extend(queue: Queue, job: Job, leaseMs: number): void {
  lift(queue, job);
  if (queue.holdsGroups) {
    const isRenewal = job.state === "active";
    if (!isRenewal || job.startedAt === 0) job.startedAt = queue.now;
    job.isLong = isRenewal || leaseMs > DEFAULT_LEASE_MS;
  }
  job.endsAt = queue.now + leaseMs;
  enter(queue, job, "active");
}

export function complete(queue: Queue, job: Job, result: Uint8Array | null): void {
  lift(queue, job);
  queue.totals.completed++;
  queue.draft.delete(dataId(job));
  leaveGroup(queue, job);
  freeReplacement(queue, job);
  tellParent(queue, job, "completed", result);
  // The records of children may be many: they are left to the sweep, which has a budget.
  if (job.settings.keep === 0 && job.children === 0) return queue.delete(job);
  if (result !== null) queue.draft.create(resultId(job), copyOf(result));
  job.hasResult = result !== null;
  job.endsAt = queue.now;
  enter(queue, job, "completed");
}

/** Gives an active job back. Without a delay it keeps its old position among the waiting jobs. */
export function release(queue: Queue, job: Job, delayMs: number): void {
  if (job.isReplaced) return void remove(queue, job);
  lift(queue, job);
  job.attempt--;
  if (delayMs > 0) job.dueAt = queue.now + delayMs;
  place(queue, job);
}

/** `delayMs` replaces the backoff; infinity: no further attempt. */
export function fail(queue: Queue, job: Job, error: string, delayMs = backoffOf(queue, job)): void {
  queue.totals.failed++;
  endAttempt(queue, job, error, queue.now, queue.now + delayMs);
}

/**
 * Handles an expired lease. The first time, the job is redelivered at once. After that it backs off: the
 * jitter separates a job that crashes its workers from jobs that merely ran beside it and would otherwise die
 * with it.
 */
export function expire(queue: Queue, job: Job): void {
  queue.totals.expired++;
  const dueAt = job.hasExpired ? job.endsAt + backoffOf(queue, job) : job.dueAt;
  job.hasExpired = true;
  endAttempt(queue, job, LEASE_ENDED, job.endsAt, dueAt);
}

function endAttempt(queue: Queue, job: Job, error: string, at: number, dueAt: number): void {
  if (job.isReplaced) return void remove(queue, job);
  lift(queue, job);
  job.error = error;
  if (job.attempt < job.settings.attempts && dueAt !== Infinity) {
    job.dueAt = dueAt;
    return place(queue, job);
  }
  queue.totals.dead++;
  // The next run of a schedule has the same work to do, and must not wait for an operator.
  if (job.schedule !== "" || !queue.holdsGroups) leaveGroup(queue, job);
  if (job.optional) tellParent(queue, job, "dead", null);
  job.endsAt = at;
  enter(queue, job, "dead");
}

/**
 * Doubles with each attempt, plus up to 25% of jitter. The jitter is fixed per attempt, so a read predicts
 * what a write will do.
 */
function backoffOf({ salt }: Queue, { settings, number, attempt }: Job): number {
  const random = new SeededRandom();
  random.reseed((salt + number) >>> 0, attempt);
  const doubled = settings.backoff * 2 ** Math.min(attempt - 1, 40);
  return Math.floor(Math.min(doubled, settings.maxBackoff) * (1 + random.next() / 4));
}

/** A dead job starts over: first in its group if it holds that, and otherwise last. */
export function revive(queue: Queue, job: Job): void {
  lift(queue, job);
  job.attempt = 0;
  job.hasExpired = false;
  job.dueAt = queue.now;
  place(queue, job);
}

/** Removes a job in any state; its children keep running. Returns the work done, in jobs. */
export function remove(queue: Queue, job: Job): number {
  lift(queue, job);
  leaveGroup(queue, job);
  freeReplacement(queue, job);
  tellParent(queue, job, "removed", null);
  if (job.state !== "completed") queue.draft.delete(dataId(job));
  if (job.hasResult) queue.draft.delete(resultId(job));
  for (let position = 0; position < job.children; position++) queue.draft.delete(childId(job, position));
  queue.delete(job);
  return 1 + job.children;
}

/** Takes the id from an active job. No job with that id starts until the attempt has ended. */
export function supersede(queue: Queue, job: Job): void {
  job.isReplaced = queue.context.clusterVersion >= SINCE.replacedJobs;
  if (queue.holdsGroups) {
    job.formerId = job.name;
    queue.point(replacedId(job.name), job.number, false);
    queue.replaced++;
  }
  queue.unname(job);
}

function freeReplacement(queue: Queue, job: Job): void {
  if (job.formerId === "") return;
  const replacement = queue.findById(job.formerId);
  queue.draft.delete(replacedId(job.formerId));
  queue.replaced--;
  job.formerId = "";
  if (replacement === undefined) return;
  replacement.isHeldBack = false;
  reconsider(queue, replacement);
}

function joinGroup(queue: Queue, job: Job): void {
  const id = job.inGroup ? "" : groupId(job);
  if (id === "") return;
  job.inGroup = true;
  job.previous = queue.pointer(id);
  queue.point(id, job.number, job.previous !== 0);
  if (job.previous !== 0) setNext(queue, job.previous, job.number);
}

/** Puts a new job into its group right behind another. */
export function joinBehind(queue: Queue, job: Job, ahead: Job): void {
  job.inGroup = true;
  job.previous = ahead.number;
  job.next = ahead.next;
  setNext(queue, ahead.number, job.number);
  if (job.next === 0) return queue.point(groupId(job), job.number, true);
  const follower = queue.job(job.next);
  follower.previous = job.number;
  queue.update(follower);
}

export function leaveGroup(queue: Queue, job: Job): void {
  if (!job.inGroup) return;
  const { previous, next } = job;
  job.inGroup = false;
  job.previous = 0;
  job.next = 0;
  if (previous !== 0) setNext(queue, previous, next);
  if (next !== 0) {
    const follower = queue.job(next);
    if (previous === 0) lift(queue, follower);
    follower.previous = previous;
    if (previous === 0) place(queue, follower);
    else queue.update(follower);
  } else if (previous !== 0) {
    queue.point(groupId(job), previous, true);
  } else {
    queue.draft.delete(groupId(job));
  }
}

function setNext(queue: Queue, number: number, next: number): void {
  const job = queue.job(number);
  job.next = next;
  queue.update(job);
}

/** An active parent keeps its lease, and waits for its children if it is given back. */
export function adopt(queue: Queue, parent: Job, child: Job): void {
  child.parent = parent.number;
  child.position = parent.children++;
  child.keepsPlace ||= parent.keepsPlace;
  queue.draft.create(childId(parent, child.position), childRecord(child, "pending", null));
  queue.update(parent);
  const stays = parent.state === "active" || (parent.state === "blocked" && parent.keepsPlace);
  if (parent.pending++ === 0 && !stays) reconsider(queue, parent);
  else if (parent.isStalled) noteStall(queue, parent);
}

/** The parent gets a copy of the outcome, which has to outlive the child's retention. */
function tellParent(queue: Queue, child: Job, state: ChildState, result: Uint8Array | null): void {
  const parent = child.parent === 0 ? undefined : queue.find(child.parent);
  child.parent = 0;
  if (parent === undefined) return;
  queue.draft.update(childId(parent, child.position), childRecord(child, state, result));
  queue.update(parent);
  if (child.isStalled) parent.stalledChildren--;
  if (--parent.pending === 0 && parent.state === "blocked") reconsider(queue, parent);
  else noteStall(queue, parent);
}

function childRecord(child: Job, state: ChildState, result: Uint8Array | null): Uint8Array {
  writer.binary(child.id);
  writer.u8(CHILD_STATES.indexOf(state));
  writer.binary(state === "dead" ? child.error : "");
  if (result !== null) writer.bytes(result);
  return writer.finish();
}
