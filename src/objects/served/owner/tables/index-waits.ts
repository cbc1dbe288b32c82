/** What waits for an index that cannot answer yet, without holding up its object (../../tables/SPEC.md, T10). */
import type { StoredTables } from "../../../../api/objects/tables.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import { isLeave } from "../../../classes/visit-calls.ts";
import type { ObjectHost, Task } from "../tasks.ts";
import type { Timer } from "../../timers/table.ts";
import { MAX_INDEX_WAIT_MS, type UnbuiltIndexError } from "../../tables/unbuilt-index.ts";

/** Whether the task is put off: if nobody could be told to try it again, or if the index may be right. */
export function mustWait(task: Task, { isInDryRun }: UnbuiltIndexError): boolean {
  if (task.kind === "call")
    return isInDryRun || task.request.kind === "message" || isLeave(task.origin, task.sequence);
  return task.kind === "timer" || (task.kind === "socket" && task.hook !== "onConnect");
}

/** The tasks of one sender keep their order. Messages have their own. */
function senderOf(task: Task): string | null {
  if (task.kind === "socket") return task.socket;
  return task.kind === "call" && task.request.kind !== "message" ? task.origin : null;
}

export interface WaitingObject {
  readonly name: string;
  readonly host: ObjectHost;
  readonly scheduler: { onPaused(timer: Timer): void };
  readonly crashes: { clear(task: Task, hasRun: boolean): void };
}

export class IndexWaits {
  /** Until then, tasks wait within their methods, so that a small table makes none run twice. */
  readonly graceEndsAt: Millis;
  /** By the cause of each run that was given up. A message stays with its sender, and other tasks are held here. */
  readonly reasons = new Map<string, UnbuiltIndexError>();
  readonly #object: WaitingObject;
  readonly #held: Task[] = [];
  readonly #senders = new Set<string>();
  #unpin: (() => void) | null = null;

  constructor(object: WaitingObject) {
    this.#object = object;
    this.graceEndsAt = object.host.caller.driver.clock.now() + MAX_INDEX_WAIT_MS;
  }

  /** Takes a task whose run was given up, or that follows such a task of its sender. */
  holds(task: Task): boolean {
    const sender = senderOf(task);
    if (!this.reasons.has(task.id) && !(sender !== null && this.#senders.has(sender))) return false;
    const { host, name, scheduler, crashes } = this.#object;
    crashes.clear(task, false);
    if (sender !== null) this.#senders.add(sender);
    if (task.kind === "timer") scheduler.onPaused(task.timer);
    this.#held.push(task);
    this.#unpin ??= host.pin(name);
    return true;
  }

  /** Forgets the reasons that have passed, and returns whether there were any. */
  update(stored: StoredTables): boolean {
    const { size } = this.reasons;
    for (const [cause, error] of this.reasons) if (!error.holdsFor(stored)) this.reasons.delete(cause);
    return this.reasons.size < size;
  }

  /** Hands back the tasks that it holds, in order. */
  release(): Task[] {
    this.#senders.clear();
    this.#unpin?.();
    this.#unpin = null;
    return this.#held.splice(0);
  }
}
