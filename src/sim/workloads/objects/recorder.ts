/** What the workloads of objects share: their shape, and the record of what their callers saw. */
import type { ClientOptions, Keyspaces } from "../../../client/connect.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { PageError } from "../../../objects/page/errors.ts";
import { MethodError } from "../../../objects/state/errors.ts";
import type { Application } from "../../application/application.ts";
import type { ObjectPromises } from "../../checkers/features/objects.ts";
import type { Verdict } from "../../checkers/verdict.ts";
import type { HistoryEvent, HistoryValue } from "../../history/event.ts";
import type { Scheduler } from "../../scheduler.ts";
import type { Simulation } from "../../testing/types.ts";
import { ON_PURPOSE } from "./journal.ts";

export interface ObjectWorkload<K extends Keyspaces> {
  readonly client: ClientOptions<K>;
  readonly promises: ObjectPromises;
  /** Works until `isHealed`, then records the final state of every object. */
  test(
    simulation: Simulation<K>,
    recorder: Recorder,
    isHealed: () => boolean,
    application: Application,
  ): Promise<void>;
  /** The verdict of a checker of its own, also for a run that has not come to its end. */
  verdict?(): Verdict | undefined;
}

export interface Invocation {
  /** A copy or a caller, for one incarnation of its process. */
  readonly session: string;
  readonly f: string;
  /** The name of the object. */
  readonly key: string;
  readonly value?: HistoryValue;
}

export class Recorder {
  readonly events: HistoryEvent[] = [];
  readonly #scheduler: Scheduler;
  #lastProcess = 0;
  #lastId = 0;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  get now(): Millis {
    return this.#scheduler.now();
  }

  /** A number that no other call has. */
  nextId(): number {
    return ++this.#lastId;
  }

  /** The names of the objects that were called. */
  objects(): readonly string[] {
    return [...new Set(this.events.map(({ key }) => String(key)))];
  }

  /** Records a call and its outcome. Rejects only for a bug. */
  async call(invocation: Invocation, call: () => Promise<HistoryValue>): Promise<void> {
    const end = this.#invoke(invocation);
    try {
      end("ok", await call());
    } catch (error) {
      if (error instanceof MethodError && error.message === ON_PURPOSE) end("fail", null, error.message);
      else if ((error instanceof KvorumError || error instanceof PageError) && error.code !== "bad-request")
        end(error.definite ? "fail" : "info", null, error.code);
      else throw error;
    }
  }

  /** Records a call after the faults, and rejects if it fails: the checker accepts a history of failures. */
  async demandAppend(key: string, append: (id: number) => Promise<number>): Promise<void> {
    const value = this.nextId();
    const end = this.#invoke({ session: "test", f: "append", key, value });
    end("ok", await append(value));
  }

  /** Records something that was seen without waiting. */
  see(invocation: Invocation, output: HistoryValue): void {
    this.#invoke(invocation)("ok", output);
  }

  /** Records a broken promise that the workload has found by itself. */
  refuse(key: string, problem: string): void {
    this.see({ session: "test", f: "refused", key }, problem);
  }

  /** Each operation is a process of the history, since a session has many open at once. */
  #invoke({ session, f, key, value: input = null }: Invocation) {
    const process = ++this.#lastProcess;
    const add = (type: HistoryEvent["type"], value: HistoryValue, error?: string): void => {
      const time = this.#scheduler.now();
      this.events.push({
        process,
        session,
        type,
        f,
        key,
        value,
        time,
        ...(error !== undefined && { error }),
      });
    };
    add("invoke", input);
    return add;
  }
}
