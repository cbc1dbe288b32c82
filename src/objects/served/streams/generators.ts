/** The generators that run on one object and may write, and how they share it with its calls (SPEC.md). */
import { isAsync, methodOf, type ObjectHost, type Task } from "../owner/tasks.ts";

/** How far behind a waiting method a call is looked for that can run before it. */
const MAX_OVERTAKEN = 256;

export interface Writer {
  /** Whether methods that await have to wait for its steps. */
  readonly delaysMethods: boolean;
  commit(): void;
  commitUntrapped(): void;
  interrupt(why: string): void;
}

export class Generators {
  readonly all = new Set<Writer>();
  /** Those on their way to a `yield`, whose code can run at any moment. */
  readonly stepping = new Set<Writer>();
  /** The turn in which one of them reads tables. No task starts meanwhile. */
  readonly reads = new Set<object>();
  /** The one that has written, and not yet committed. */
  writer: Writer | null = null;
  readonly #host: ObjectHost;

  constructor(host: ObjectHost) {
    this.#host = host;
  }

  get delayMethods(): boolean {
    for (const { delaysMethods } of this.stepping) if (delaysMethods) return true;
    return false;
  }

  /** Commits all that generators have written, so that the next call cannot take it back. `next` makes that call. */
  commitOpen(next?: Writer): void {
    this.writer?.commit();
    for (const source of this.stepping) if (source !== next) source.commitUntrapped();
  }

  interruptAll(why: string): void {
    for (const source of this.all) source.interrupt(why);
  }

  /** The index of the task to start, or -1. While a method waits for the steps, other callers may pass it. */
  nextToRun(waiting: readonly Task[]): number {
    if (this.reads.size > 0) return -1;
    if (!this.delayMethods || !this.#mayAwait(waiting[0]!)) return 0;
    const read = waiting.findIndex((task) => task.kind === "step" && task.readsTables === true);
    const held = new Set<string>();
    const call = waiting
      .slice(0, read < 0 ? MAX_OVERTAKEN : Math.min(read, MAX_OVERTAKEN))
      .findIndex((task) => {
        if (task.kind !== "call") return false;
        const passes = !held.has(task.origin) && !this.#mayAwait(task);
        held.add(task.origin);
        return passes;
      });
    return call < 0 ? read : call;
  }

  #mayAwait(task: Task): boolean {
    const method = methodOf(task);
    return this.#host.awaitingMethods.has(method) || isAsync(this.#host, method);
  }
}
