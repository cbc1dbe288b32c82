/** Follows each run of a method from its start to its commit, for a server's metrics and the user's spans. */
import type { Answer } from "../../../api/objects/messages.ts";
import { inCleanContext } from "../../../client/process/contexts.ts";
import { Durations, MethodMetrics } from "../../classes/telemetry/metrics.ts";
import { traced, type TracedEnd, type TraceHook } from "../../classes/telemetry/trace.ts";
import { wellFormed } from "../../classes/telemetry/traceparent.ts";
import { outcomeOf } from "../network/answers.ts";
import type { Backend } from "../base/backend.ts";
import { isAwaitedCall, type Measurement, type Task } from "./tasks.ts";

export class Telemetry {
  /** Only names that the class has, so that callers cannot make it grow. */
  readonly methods = new Map<string, MethodMetrics>();
  readonly waits = new Durations();
  /** The calls whose timeout passed before their answer, whether or not they have run. */
  expired = 0;
  readonly #host: Backend;
  readonly #trace: TraceHook | undefined;

  constructor(host: Backend, trace: TraceHook | undefined) {
    this.#host = host;
    this.#trace = trace;
  }

  /** Runs `body`, which starts the task's method. The measurement ends when the task is settled. */
  run<R>(task: Task, object: string, method: string, body: () => R): R {
    if (task.measurement !== undefined) this.end(task.measurement, undefined);
    return this.begin(task, object, method, (measurement) => {
      task.measurement = measurement;
      return body();
    });
  }

  onSettled(task: Task, answer: Answer | null): void {
    const { measurement } = task;
    if (isAwaitedCall(task) && task.deadline <= this.#host.caller.driver.clock.now()) this.expired++;
    if (measurement === undefined) return;
    task.measurement = undefined;
    // The commit of a method that has succeeded may have been refused.
    const reply = answer?.kind === "threw" ? outcomeOf(answer) : null;
    const error = reply?.ok === false ? reply.error : task.verdict;
    const isCommitted = task.kind === "call" ? answer?.kind === "returned" : answer === null;
    this.end(measurement, error ?? (isCommitted ? measurement.error : undefined));
  }

  /** Runs `body` once and at once, in a context that has only what the user's hook puts there. */
  begin<R>(task: Task, object: string, method: string, body: (measurement: Measurement) => R): R {
    const host = this.#host;
    const { caller, definition, names } = host;
    const label = definition.has(method) ? method : "";
    let metrics = this.methods.get(label);
    if (metrics === undefined) this.methods.set(label, (metrics = new MethodMetrics()));
    const traceparent = task.kind === "call" ? wellFormed(task.request.traceparent) : undefined;
    const startedAt = caller.driver.clock.now();
    if (task.kind === "call") this.waits.observe(startedAt - task.receivedAt);
    const measurement: Measurement = { metrics, startedAt, traceparent, error: null, onEnd: null };
    const trace = this.#trace;
    if (trace === undefined) return inCleanContext(() => body(measurement));

    const call = { keyspace: names.keyspace, className: definition.name, object, method, traceparent };
    const report = (error: unknown): void => host.report(error, object, method);
    return inCleanContext(() =>
      traced(trace, call, report, (onEnd, isInSpan) => {
        measurement.onEnd = onEnd;
        if (isInSpan) measurement.traceparent = wellFormed(caller.traceparent()) ?? traceparent;
        return body(measurement);
      }),
    );
  }

  /** `error` is undefined for a run that was interrupted. */
  end({ metrics, startedAt, onEnd }: Measurement, error: TracedEnd["error"] | undefined): void {
    const outcome = error === undefined ? "interrupted" : error === null ? "ok" : "error";
    metrics.add(outcome, this.#host.caller.driver.clock.now() - startedAt);
    onEnd?.({ outcome, error: error ? { name: error.name, message: error.message } : null });
  }
}
