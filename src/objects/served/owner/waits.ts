/**
 * How a task waits (../SPEC.md, "Waiting"). A part that delays a task only says why, with a `Wait`, and resumes the
 * object when that reason has passed. The queue keeps the task.
 */
import type { Cause } from "../../../api/objects/waiting.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { ObjectHost, Task } from "./tasks.ts";

export interface Wait {
  /** A sentence for operators. */
  readonly reason: string;
  /** The wait may be long, so the task is set aside and others pass it. Otherwise the whole queue waits. */
  readonly isLong?: true;
  /** Lists stored work that has this wait for operators, and chooses its remedy. */
  readonly cause?: Cause;
  /** The cluster's time at which a long wait ends by itself. */
  readonly until?: number;
}

export const WAITS = {
  commit: { reason: "Earlier changes have yet to commit." },
  lease: { reason: "The server has yet to renew its lease." },
  slice: { reason: "The server is busy with other methods." },
  trigger: { reason: "A trigger works off its backlog." },
  generator: { reason: "A generator has yet to reach its next yield." },
  socket: { reason: "A new socket has yet to be recorded." },
  key: { reason: "An idempotency key is being looked up." },
  release: { reason: "The object may have to move to a server of another release." },
  mark: { reason: "Work that a former owner may have begun is being recorded." },
  slot: { reason: "The server works off other timers and messages first." },
  memory: { reason: "The server has yet to find the memory to load the object." },
  sender: { reason: "An earlier call of the same caller waits.", isLong: true },
} as const satisfies Record<string, Wait>;

/** The tasks of one sender keep their order. Reads have none, and messages have that of their channel. */
function senderOf(task: Task): string | null {
  if (task.kind === "socket") return task.socket;
  return task.kind === "call" && !task.isRead && task.request.kind !== "message" ? task.origin : null;
}

/** The tasks that wait outside the queue of one object, which stays at its server meanwhile. */
export class TasksAside {
  readonly #host: ObjectHost;
  readonly #tasks: Task[] = [];
  readonly #senders = new Set<string | null>();
  readonly #timers: TimerHandle[] = [];
  readonly #unpin: () => void;

  constructor(host: ObjectHost, name: string) {
    this.#host = host;
    this.#unpin = host.pin(name);
  }

  waitOf(task: Task): Wait | null {
    const sender = senderOf(task);
    return sender !== null && this.#senders.has(sender) ? WAITS.sender : null;
  }

  add(task: Task, { until }: Wait, onOver: () => void): void {
    const host = this.#host;
    this.#tasks.push(task);
    this.#senders.add(senderOf(task));
    if (until !== undefined)
      this.#timers.push(host.caller.driver.clock.setTimer(until - host.time() + 1, onOver));
  }

  /** Returns the tasks in their order. */
  close(): Task[] {
    for (const timer of this.#timers) timer.cancel();
    this.#unpin();
    return this.#tasks;
  }
}
