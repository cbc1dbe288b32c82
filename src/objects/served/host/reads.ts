/**
 * Answers the requests that only look at an object, beside its calls and without a write.
 *
 * An object that does not exist has its initial state, which with `createdBy` only views get. A caller without the class, or with only the role `call`,
 * wakes a sleeping object, which takes a write to the directory.
 */
import { type Answer, textOf } from "../../../api/objects/messages.ts";
import type { Inspection } from "../../../api/objects/served.ts";
import { inTime } from "../../../client/user-code.ts";
import { KvorumError } from "../../../core/errors.ts";
import { refusalOf } from "../../classes/allow.ts";
import type { ObjectState } from "../../classes/object-state.ts";
import { type Applied, failure } from "../../state/calls/applied.ts";
import { refusal } from "../../state/errors.ts";
import { Followers } from "../following/followers.ts";
import { errorFor, returned, threw } from "../network/answers.ts";
import { readingSource } from "../streams/sources.ts";
import { waitOfRead } from "../tables/unbuilt-index.ts";
import { Feeds } from "../views/feeds.ts";
import { checkExists } from "../owner/existence.ts";
import { Run } from "../owner/run.ts";
import { type CallTask, checkCall } from "../owner/tasks.ts";
import type { OwnedObject } from "../owner/owned-object.ts";
import type { Activation } from "./activation.ts";

export async function serveReads(activation: Activation, reads: readonly CallTask[]): Promise<void> {
  const { object } = activation;
  const tasks = reads.filter(
    (task) =>
      !object.host.deploys.diverts(task, object) &&
      (task.request.kind !== "follow" || activation.followers?.resumes(task) !== true) &&
      (task.request.kind !== "views" || activation.feeds?.take(task, false) !== true),
  );
  if (tasks.length === 0) return;
  for (let pending; (pending = object.host.pendingTime());) await pending;
  const isCurrent = await activation.confirm();
  return isCurrent ? serveConfirmed(activation, tasks) : object.retry(tasks);
}

async function serveConfirmed(activation: Activation, tasks: readonly CallTask[]): Promise<void> {
  const { object } = activation;
  const { scheduler } = object.host;
  for (let held; (held = activation.tables?.triggers.pending());) await held;
  if (activation.isClosed) return object.retry(tasks);
  for (const [at, task] of tasks.entries()) {
    const resume = (): void => object.guard(() => serveConfirmed(activation, tasks.slice(at)));
    // The end of a slice must not let a read pass the earlier calls of its caller.
    if (!scheduler.askTime({ resume }, task.request.after === 0 ? undefined : object)) return;
    const { kind } = task.request;
    const isWaiting =
      kind === "views"
        ? (activation.feeds ??= new Feeds(activation)).take(task, true)
        : kind === "follow" && (activation.followers ??= new Followers(activation)).resumes(task);
    if (!isWaiting) object.guard(() => serve(activation, task), task);
  }
}

async function serve(activation: Activation, task: CallTask): Promise<void> {
  const { object } = activation;
  // The read sees the calls that have ended, and their commits may be under way.
  const committed = object.committed();
  const { kind } = task.request;
  const answer = await (kind === "follow"
    ? activation.followers!.snapshot(task)
    : kind === "inspect"
      ? inspect(activation)
      : read(activation, task));
  if ((await committed) && answer !== null) object.queue.settle(task, answer);
  else object.retry([task]);
}

/** Null if it has to begin again. */
async function read(activation: Activation, task: CallTask): Promise<Answer | null> {
  const { object, loaded } = activation;
  const { host } = object;
  const { method } = task.request;
  const refused = refusalOf(host.definition, loaded.state, task.request);
  if (refused !== null) return threw(errorFor(task, refused, host));
  const startedAt = host.caller.driver.clock.now();
  const run = new Run(object, task, host.time(), loaded.schedule);
  run.isReadOnly = true;
  let outcome: Applied;
  try {
    checkCall(host.definition, task);
    checkExists(host, loaded, object.name, method);
    run.setCaller(task.request);
    if (host.definition.isStream(method))
      return host.streams.open(task, loaded, () => readingSource(loaded, task, run));
    outcome = await host.telemetry.run(task, run.name, method, () =>
      runRead(object, loaded.state, task, run),
    );
  } catch (thrown) {
    outcome = failure(thrown);
  }
  run.hasEnded = true;
  if (run.tableDraft?.isSuperseded === true) return null;
  host.recentCalls.add(task, run, method, startedAt, outcome);
  return outcome.ok ? returned(outcome.result) : threw(errorFor(task, outcome, host));
}

async function runRead({ host }: OwnedObject, state: ObjectState, task: CallTask, run: Run) {
  const { method } = task.request;
  let unpin: (() => void) | undefined;
  const bounded = (result: PromiseLike<unknown>): unknown => {
    unpin = host.pin(run.name);
    return inTime(host.caller.driver.clock, host.methodTimeout, result, () => {
      const detail = `${method}() did not end within methodTimeout (${host.methodTimeout} ms).`;
      const reason = refusal(new KvorumError("aborted", detail));
      run.abort(reason);
      return reason;
    });
  };
  if (run.tableDraft !== null)
    run.tableDraft.onIndexWait = waitOfRead(() => task.deadline - host.caller.driver.clock.now());
  run.tableDraft?.pin();
  const outcome = await state.readAsync(method, textOf(task.args!), run, bounded);
  run.tableDraft?.unpin();
  unpin?.();
  return outcome;
}

const MAX_INSPECTED_TIMERS = 100;

function inspect({ object, loaded }: Activation): Answer {
  const { host, name, queue, runner } = object;
  const { timers } = new Run(object, { id: "", stamp: null }, host.time(), loaded.schedule);
  const inspection: Inspection = {
    server: host.server,
    running: runner.method,
    waiting: queue.length,
    waitsFor: queue.wait?.reason ?? null,
    streams: host.streams.countOf(name),
    sockets: object.sockets().length,
    timers: timers.list().slice(0, MAX_INSPECTED_TIMERS),
    recentCalls: host.recentCalls.of(name),
  };
  return returned(JSON.stringify(inspection));
}
