/**
 * Where a task enters the queue of a busy object, so that nobody starves (../capacity/SPEC.md, CP7 and CP8). Calls form
 * two groups, which take turns: those of pages, and the program's own. Within its group, each call gets a round: the one
 * after its caller's previous call, or else the one after the present. A group's calls are sorted by rounds.
 */
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import { MAX_QUEUED_CALLS } from "../options.ts";
import type { CallTask, Task } from "./tasks.ts";

/** A shorter queue keeps the calls' order of arrival. */
export const LONG_QUEUE = 16;
/** A page's call often causes further work, such as a job's result and a webhook. So much may go before each page. */
const WORK_PER_PAGE = 2;

type Group = "pages" | "program";

const groupOf = ({ request }: CallTask): Group => (request.caller === undefined ? "program" : "pages");

export class FairOrder {
  /** By origin, the round of the latest call. */
  readonly #rounds = new RecentMap<string, number>(MAX_QUEUED_CALLS);
  /** The present round of a group of which no call waits. */
  readonly #lastRounds: Record<Group, number> = { pages: 0, program: 0 };

  /** Whether the call would pass another one. */
  passes(queue: readonly Task[], task: CallTask): boolean {
    return placeOfCall(queue, task, this.#roundOf(queue, task)) < queue.length;
  }

  insert(queue: Task[], task: CallTask): void {
    const [group, round] = [groupOf(task), this.#roundOf(queue, task)];
    task.round = round;
    this.#rounds.set(task.origin, round);
    this.#lastRounds[group] = Math.max(this.#lastRounds[group], round);
    queue.splice(placeOfCall(queue, task, round), 0, task);
  }

  #roundOf(queue: readonly Task[], task: CallTask): number {
    const group = groupOf(task);
    const first = queue.find((other): other is CallTask => other.kind === "call" && groupOf(other) === group);
    return Math.max(first?.round ?? this.#lastRounds[group], this.#rounds.get(task.origin) ?? 0) + 1;
  }
}

function placeOfCall(queue: readonly Task[], task: CallTask, round: number): number {
  const group = groupOf(task);
  // The origins are compared too, since tasks that return to the queue leave it unsorted.
  const goesFirst = (other: Task): boolean =>
    other.kind === "call" &&
    (other.origin === task.origin || (groupOf(other) === group && other.round <= round));
  let place = queue.findLastIndex(goesFirst) + 1;
  for (let at = place, turns = group === "pages" ? WORK_PER_PAGE : 1; at < queue.length && turns > 0; at++) {
    const other = queue[at]!;
    if (other.kind === "call" && groupOf(other) !== group) [place, turns] = [at + 1, turns - 1];
  }
  // Other tasks are passed only together with a call before them.
  while (place < queue.length && queue[place]!.kind !== "call") place++;
  return place;
}

/** Puts a timer ahead of the tasks that came after it fell due. It must not pass an earlier call, which may cancel it. */
export function insertTimer(queue: Task[], timer: Task, cameLater: (task: Task) => boolean): void {
  const most = WORK_PER_PAGE * (queue.length - 1);
  let place = queue.length;
  for (; place > 0; place--) {
    const other = queue[place - 1]!;
    const passedBy = other.passedBy ?? 0;
    if (passedBy >= most || !cameLater(other)) break;
    other.passedBy = passedBy + 1;
  }
  queue.splice(place, 0, timer);
}
