/**
 * The order of a busy object's queue, in which nobody starves (../capacity/SPEC.md, CP7). Each call gets a round:
 * the one after its caller's previous call, or else the one after the present. The queue is sorted by rounds. Since every
 * page is a caller, the program's calls also pass those of pages that came later.
 */
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { DEFAULT_CALL_TIMEOUT_MS, MAX_QUEUED_CALLS } from "../options.ts";
import type { CallTask, Task } from "./tasks.ts";

/** A shorter queue keeps the calls' order of arrival. */
export const LONG_QUEUE = 16;
/** A page's call often causes further work, such as a job's result and a webhook. So much may go before each page. */
const WORK_PER_PAGE = 2;
/** Work with over so many times a page's timeout, and the default one, is bulk work. */
const BULK_FACTOR = 4;
/** Once a page's call has waited for this share of its timeout, far less work passes it, or it might expire. */
const YIELDING_SHARE = 1 / 3;
const WORK_PER_LATE_PAGE = 1 / 4;
/** No work passes if the pages alone will make the last of them wait for this share of its timeout. */
const STOPPING_SHARE = 0.8;

/** Where calls expire anyway, one with less than this share of its timeout left would be answered too late. */
const SPARE_SHARE = 0.1;

type Group = "pages" | "program";

/** A page's call may also arrive through another object, such as a cart. */
const groupOf = ({ request }: CallTask): Group =>
  (request.caller ?? request.onBehalfOf) === undefined ? "program" : "pages";

const isOf =
  (group: Group) =>
  (task: Task): task is CallTask =>
    task.kind === "call" && groupOf(task) === group;

const timeoutOf = ({ deadline, receivedAt }: CallTask): Millis => deadline - receivedAt;
const hasWaited = (share: number, call: CallTask, now: Millis): boolean =>
  now - call.receivedAt >= share * timeoutOf(call);

export class FairOrder {
  /** By origin, the round of the latest call. */
  readonly #rounds = new RecentMap<string, number>(MAX_QUEUED_CALLS);
  #lastRound = 0;
  /** How many of the program's calls may go before a page's, and how many have gone that pages have not made up for. */
  #share = WORK_PER_PAGE;
  #ahead = 0;
  #hasExpired = false;
  /** The group of the latest task, if it is a call, when it started, and how long each group's previous call took. */
  #running: Group | null = null;
  #since: Millis = 0;
  readonly #pace: Record<Group, Millis> = { pages: 0, program: 0 };

  /** Whether the call would pass another one. */
  passes(queue: readonly Task[], task: CallTask): boolean {
    if (placeOfCall(queue, task, this.#roundOf(queue, task)) < queue.length) return true;
    return (WORK_PER_PAGE + 1) * queue.filter(isOf(groupOf(task))).length < queue.length;
  }

  insert(queue: Task[], task: CallTask): void {
    const round = (task.round = this.#roundOf(queue, task));
    this.#rounds.set(task.origin, round);
    this.#lastRound = Math.max(this.#lastRound, round);
    queue.splice(placeOfCall(queue, task, round), 0, task);
  }

  /** If a call is next, puts first the call whose turn it is, or one that has expired. */
  giveTurn(queue: Task[], now: Millis): void {
    const head = queue[0];
    if (head?.kind !== "call") return;
    const first = this.#workBefore(head, queue, now) ?? head;
    const isInTime = (task: Task): task is CallTask =>
      isOf(groupOf(first))(task) && task.deadline - now > SPARE_SHARE * timeoutOf(task);
    if (first.deadline <= now) this.#hasExpired = true;
    const next = (this.#hasExpired && first.deadline > now ? queue.find(isInTime) : undefined) ?? first;
    const at = queue.findIndex((other) => other.kind === "call" && other.origin === next.origin);
    const [moved] = queue.splice(at, 1) as [CallTask];
    moved.round = head.round;
    queue.unshift(moved);
  }

  onStart(task: Task, now: Millis): void {
    if (this.#running !== null) this.#pace[this.#running] = now - this.#since;
    this.#running = task.kind === "call" ? groupOf(task) : null;
    this.#since = now;
    if (this.#running === null) return;
    const ahead = this.#ahead + (this.#running === "pages" ? -this.#share : 1);
    this.#ahead = Math.max(0, Math.min(WORK_PER_PAGE, ahead));
  }

  /** The program's call that passes this one, if any. */
  #workBefore(call: CallTask, queue: readonly Task[], now: Millis): CallTask | undefined {
    if (groupOf(call) === "program") return undefined;
    const wouldStarve = this.#hasExpired && !this.#canWait(call, queue, now);
    this.#share = wouldStarve || !hasWaited(YIELDING_SHARE, call, now) ? WORK_PER_PAGE : WORK_PER_LATE_PAGE;
    if (this.#ahead >= this.#share) return undefined;
    const work = queue.find(
      (task): task is CallTask => isOf("program")(task) && task.receivedAt < call.receivedAt,
    );
    if (work === undefined || wouldStarve) return work;
    const pages = queue.filter(isOf("pages"));
    return hasWaited(STOPPING_SHARE, pages.at(-1)!, now + pages.length * this.#pace.pages) ? undefined : work;
  }

  /** Whether all the program's calls are bulk work that stays in time even if a page's call follows each. */
  #canWait(page: CallTask, queue: readonly Task[], now: Millis): boolean {
    const calls = queue.filter(isOf("program"));
    const ordinary = BULK_FACTOR * Math.max(timeoutOf(page), DEFAULT_CALL_TIMEOUT_MS);
    const end = now + calls.length * (this.#pace.program + this.#pace.pages);
    const hasTime = (call: CallTask): boolean =>
      timeoutOf(call) > ordinary && !hasWaited(STOPPING_SHARE, call, end);
    return calls.length > 0 && calls.every(hasTime);
  }

  #roundOf(queue: readonly Task[], task: CallTask): number {
    const present = queue.find((other) => other.kind === "call")?.round ?? this.#lastRound;
    return Math.max(present, this.#rounds.get(task.origin) ?? 0) + 1;
  }
}

/** Before the first call that has a later round, or else at the end. */
function placeOfCall(queue: readonly Task[], task: CallTask, round: number): number {
  let place = queue.length;
  for (let at = place - 1; at >= 0; at--) {
    const other = queue[at]!;
    if (other.kind !== "call") continue;
    // The origins are compared too, since tasks that return to the queue leave it unsorted.
    if (other.origin === task.origin || other.round <= round) break;
    place = at;
  }
  return place;
}
