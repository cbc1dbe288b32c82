/**
 * Has callers take turns in the long queue of one object (../SPEC.md, O3). Each call gets a round: the one after its
 * caller's previous call, or else the one after the present. The queue is sorted by rounds.
 */
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import { MAX_QUEUED_CALLS } from "../options.ts";
import type { CallTask, Task } from "./tasks.ts";

/** A shorter queue keeps the order of arrival. */
export const LONG_QUEUE = 16;

export class FairOrder {
  /** By origin, the round of the latest call. */
  readonly #rounds = new RecentMap<string, number>(MAX_QUEUED_CALLS);

  /** Whether the call would pass another one. */
  passes(queue: readonly Task[], task: CallTask): boolean {
    return this.#roundOf(queue, task) < (queue.at(-1)?.round ?? 0);
  }

  /** Other tasks pass nothing: a timer must not run before an earlier call that cancels it. */
  insert(queue: Task[], task: Task): void {
    let at = queue.length;
    if (task.kind === "call") {
      const round = (task.round = this.#roundOf(queue, task));
      this.#rounds.set(task.origin, round);
      while (at > 0 && mayPass(task, round, queue[at - 1]!)) at--;
    } else task.round = queue.at(-1)?.round;
    queue.splice(at, 0, task);
  }

  #roundOf(queue: readonly Task[], { origin }: CallTask): number {
    return Math.max(queue[0]?.round ?? 0, this.#rounds.get(origin) ?? 0) + 1;
  }
}

/** The origins are compared too, since tasks that return to the queue leave it unsorted. */
const mayPass = ({ origin }: CallTask, round: number, other: Task): boolean =>
  round < (other.round ?? 0) && (other.kind !== "call" || other.origin !== origin);
