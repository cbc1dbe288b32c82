/** What waits for an index that cannot answer yet, without holding up its object (../../tables/SPEC.md, TB10). */
import type { StoredTables } from "../../../../api/objects/tables.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import { isLeave } from "../../../classes/visit-calls.ts";
import type { Task } from "../tasks.ts";
import type { Wait } from "../waits.ts";
import { MAX_INDEX_WAIT_MS, type UnbuiltIndexError } from "../../tables/unbuilt-index.ts";

/** Whether the task is put off: if nobody could be told to try it again, or if the index may be right. */
export function mustWait(task: Task, { isInDryRun }: UnbuiltIndexError): boolean {
  if (task.kind === "call")
    return isInDryRun || task.request.kind === "message" || isLeave(task.origin, task.sequence);
  return task.kind === "timer" || (task.kind === "socket" && task.hook !== "onConnect");
}

export class IndexWaits {
  /** Until then, tasks wait within their methods, so that a small table makes none run twice. */
  readonly graceEndsAt: Millis;
  /** By the cause of each run that was given up. A message stays with its sender, and other tasks are set aside. */
  readonly reasons = new Map<string, UnbuiltIndexError>();

  constructor(now: Millis) {
    this.graceEndsAt = now + MAX_INDEX_WAIT_MS;
  }

  waitOf(task: Task): Wait | null {
    const error = this.reasons.get(task.id);
    return error === undefined ? null : { reason: error.message, isLong: true, cause: "index" };
  }

  /** Forgets the reasons that have passed, and returns whether there were any. */
  update(stored: StoredTables): boolean {
    const { size } = this.reasons;
    for (const [cause, error] of this.reasons) if (!error.holdsFor(stored)) this.reasons.delete(cause);
    return this.reasons.size < size;
  }
}
