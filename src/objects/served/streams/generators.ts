/** The generators that run on one object and may write, and how they share it with its calls (SPEC.md). */
import { mayAwait } from "../network/answers.ts";
import type { Stepping } from "../owner/order.ts";
import { methodOf, type ObjectHost, type Task } from "../owner/tasks.ts";

/** How far behind a waiting method a call is looked for that can run before it. */
const MAX_OVERTAKEN = 256;

export interface Writer {
  /** Whether methods that await have to wait for its steps. */
  readonly delaysMethods: boolean;
  commit(): void;
  commitUntrapped(): void;
  interrupt(why: string): void;
}

export class Generators implements Stepping {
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

  delays(task: Task): boolean {
    return this.reads.size > 0 || (this.delayMethods && this.#mayAwait(task));
  }

  /** While a method waits for the steps, the synchronous calls of other callers pass it, and so do the steps' reads. */
  passing(waiting: readonly Task[]): Task | undefined {
    if (this.reads.size > 0) return undefined;
    const read = waiting.findIndex((task) => task.kind === "step" && task.readsTables === true);
    const held = new Set<string>();
    const call = waiting.slice(0, read < 0 ? MAX_OVERTAKEN : Math.min(read, MAX_OVERTAKEN)).find((task) => {
      if (task.kind !== "call") return false;
      const passes = !held.has(task.origin) && !this.#mayAwait(task);
      held.add(task.origin);
      return passes;
    });
    return call ?? waiting[read];
  }

  #mayAwait(task: Task): boolean {
    if (task.kind !== "call" && task.kind !== "timer" && task.kind !== "socket") return false;
    return mayAwait(this.#host.definition, this.#host.awaitingMethods, methodOf(task));
  }
}
