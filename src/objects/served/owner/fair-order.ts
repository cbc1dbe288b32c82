/**
 * The order of a busy object's queue, in which nobody starves (../capacity/SPEC.md, CP7 and CP8). Calls form two groups:
 * those of pages, and the program's own. Within its group, each call gets a round: the one after its caller's previous
 * call, or else the one after the present. A group's calls are sorted by rounds. The groups take turns as calls start,
 * so a call that expires uses no turn.
 */
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { MAX_QUEUED_CALLS } from "../options.ts";
import type { CallTask, Task } from "./tasks.ts";

/** A shorter queue keeps the calls' order of arrival. */
export const LONG_QUEUE = 16;
/** A page's call often causes further work, such as a job's result and a webhook. So much may go before each page. */
const WORK_PER_PAGE = 2;
/** Once a page's call has waited for this share of its timeout, later work no longer passes it, or it might expire. */
const YIELDING_SHARE = 0.2;

/** Where calls expire anyway, one with less than this share of its timeout left would be answered too late. */
const SPARE_SHARE = 0.1;
/** A time and not a number of timers, since each may await a slow service. */
const MAX_TIMERS_MS = 1000;

type Group = "pages" | "program";

/** A page's call may also arrive through another object, such as a cart. */
const groupOf = ({ request }: CallTask): Group =>
  (request.caller ?? request.onBehalfOf) === undefined ? "program" : "pages";

const isOf =
  (group: Group) =>
  (task: Task): task is CallTask =>
    task.kind === "call" && groupOf(task) === group;

const yields = ({ receivedAt, deadline }: CallTask, work: CallTask, now: Millis): boolean =>
  work.receivedAt <= receivedAt || now - receivedAt < YIELDING_SHARE * (deadline - receivedAt);

export class FairOrder {
  /** By origin, the round of the latest call. */
  readonly #rounds = new RecentMap<string, number>(MAX_QUEUED_CALLS);
  /** The present round of a group of which no call waits. */
  readonly #lastRounds: Record<Group, number> = { pages: 0, program: 0 };
  /** The program's calls that have started since a page's did. */
  #sincePage = 0;
  #hasExpired = false;

  /** Whether the call would pass another one. */
  passes(queue: readonly Task[], task: CallTask): boolean {
    if (placeOfCall(queue, task, this.#roundOf(queue, task)) < queue.length) return true;
    return (WORK_PER_PAGE + 1) * queue.filter(isOf(groupOf(task))).length < queue.length;
  }

  insert(queue: Task[], task: CallTask): void {
    const [group, round] = [groupOf(task), this.#roundOf(queue, task)];
    task.round = round;
    this.#rounds.set(task.origin, round);
    this.#lastRounds[group] = Math.max(this.#lastRounds[group], round);
    queue.splice(placeOfCall(queue, task, round), 0, task);
  }

  /** If a call is next, puts first the call whose turn it is, or one that has expired. */
  giveTurn(queue: Task[], now: Millis): void {
    const head = queue[0];
    if (head?.kind !== "call") return;
    const work = this.#sincePage < WORK_PER_PAGE ? queue.find(isOf("program")) : undefined;
    const page = queue.find(isOf("pages"));
    const first = work && (!page || this.#hasExpired || yields(page, work, now)) ? work : (page ?? head);
    const isInTime = (task: Task): task is CallTask =>
      isOf(groupOf(first))(task) && task.deadline - now > SPARE_SHARE * (task.deadline - task.receivedAt);
    if (first.deadline <= now) this.#hasExpired = true;
    const next = (this.#hasExpired && first.deadline > now ? queue.find(isInTime) : undefined) ?? first;
    const at = queue.findIndex((other) => other.kind === "call" && other.origin === next.origin);
    if (at > 0) queue.unshift(...queue.splice(at, 1));
  }

  onStart(task: Task): void {
    if (task.kind === "call") this.#sincePage = groupOf(task) === "pages" ? 0 : this.#sincePage + 1;
  }

  #roundOf(queue: readonly Task[], task: CallTask): number {
    const group = groupOf(task);
    const present = queue.find(isOf(group))?.round ?? this.#lastRounds[group];
    return Math.max(present, this.#rounds.get(task.origin) ?? 0) + 1;
  }
}

/** Before the first call of its group that has a later round, or else at the end. */
function placeOfCall(queue: readonly Task[], task: CallTask, round: number): number {
  let place = queue.length;
  for (let at = place - 1; at >= 0; at--) {
    const other = queue[at]!;
    if (other.kind !== "call") continue;
    // The origins are compared too, since tasks that return to the queue leave it unsorted.
    if (other.origin === task.origin) break;
    if (groupOf(other) !== groupOf(task)) continue;
    if (other.round <= round) break;
    place = at;
  }
  return place;
}

/** Puts a timer ahead of the tasks that came after it fell due. It must not pass an earlier call, which may cancel it. */
export function insertTimer(queue: Task[], timer: Task, cameLater: (task: Task) => boolean): void {
  queue.splice(queue.findLastIndex((other) => !cameLater(other)) + 1, 0, timer);
}

/** Until when timers that begin now may follow each other ahead of the queue. They at most double a call's wait. */
export function endOfTimers(queue: readonly Task[], now: Millis): Millis {
  const first = queue.find((task) => task.kind === "call");
  return now + Math.min(MAX_TIMERS_MS, now - (first?.receivedAt ?? now));
}
