/** Runs the tasks of one object, one at a time, and hands what they have changed to its commit queue. */
import { AGAIN, type Answer, textOf } from "../../../api/objects/messages.ts";
import { OVERDUE_MS } from "../../../api/objects/waiting.ts";
import type { Operation } from "../../../client/calls/operation.ts";
import { invariant } from "../../../core/assert.ts";
import { KvorumError } from "../../../core/errors.ts";
import { refusalOf } from "../../classes/allow.ts";
import { isEmptyJoin, isLeave } from "../../classes/visit-calls.ts";
import { ObjectState } from "../../classes/object-state.ts";
import { type Applied, failure } from "../../state/calls/applied.ts";
import { foundNoObject, isFinal, refusal } from "../../state/errors.ts";
import { withFrames } from "../../state/calls/frames.ts";
import { errorFor, failed, returned, threw } from "../network/answers.ts";
import type { ObjectSockets } from "../sockets/object-sockets.ts";
import type { Fields } from "../base/fields.ts";
import { WritingSource } from "../streams/sources.ts";
import type { StreamingObject } from "../streams/streaming-object.ts";
import { mustWait } from "../owner/tables/index-waits.ts";
import { waitOfCall } from "../tables/unbuilt-index.ts";
import type { Activation } from "./activation.ts";
import type { ObjectGrants } from "./grants.ts";
import { endingsOwed, Erasure } from "../owner/erasure.ts";
import { filledLists, tellListed, writesOfErasure } from "../lists/erasing.ts";
import type { List } from "../lists/rows.ts";
import { doubtLists } from "../lists/sending.ts";
import { checkExists, checkStaysErased, isAbsent, methodsOfAbsent } from "../owner/existence.ts";
import { Run } from "../owner/run.ts";
import { type CallTask, checkCall, methodOf, type Task } from "../owner/tasks.ts";
import { actOn } from "./retries.ts";

/** A shorter run is not worth the commit that tells operators of it. */
const LONG_RUN_MS = 1_000;

const NONE: readonly never[] = [];
const nothing = (): void => undefined;
const unchanged = (result: string): Applied => ({ ok: true, result, patch: null, undo: nothing });

const dropsEnding = (): KvorumError =>
  refusal(
    new KvorumError(
      "bad-request",
      "A generator or a trigger cannot erase an object whose background work has an ending to run.",
      "Call erase() in that ending, or in a method.",
    ),
  );

const skipsWrites = (): KvorumError =>
  refusal(
    new KvorumError(
      "idempotency-mismatch",
      "An earlier call with this key has failed after more direct writes than this one made, and may have undone some.",
      "End a method that undoes its writes with a PublicError, and then use a new key.",
    ),
  );

/** Such a task has nothing to undo in an object that is gone, and nobody to tell. */
const isFarewell = (task: Task): boolean =>
  task.kind === "socket"
    ? task.hook === "onClose"
    : task.kind === "call" && isLeave(task.origin, task.sequence);

type RunningObject = StreamingObject & {
  readonly connections: ObjectSockets;
  readonly grants: ObjectGrants;
  paceCommit(): void;
};

/** What a task comes to. Without `args`, no method runs: only triggers, or what a deletion owes. */
type Plan = { readonly method: string; readonly args: string | readonly unknown[] | null } | Applied;

/** What commits with a task besides its reply. */
interface Extras {
  readonly fields?: Fields;
  /** One that has succeeded. */
  readonly run?: Run | undefined;
  readonly kept?: Operation<unknown> | undefined;
}

export class TaskRunner {
  running: {
    readonly task: Task;
    readonly run: Run;
    readonly activation: Activation;
    isStale: boolean;
  } | null = null;
  readonly #object: RunningObject;

  constructor(object: RunningObject) {
    this.#object = object;
  }

  get method(): string | null {
    return this.running && methodOf(this.running.task);
  }

  get endingNow(): string | undefined {
    return this.running?.isStale === false ? this.running.run.ended?.id : undefined;
  }

  start(task: Task, activation: Activation): void {
    const { host, connections } = this.#object;
    const { loaded, scheduleRunner, generators, tables } = activation;
    generators?.commitOpen();
    if (task.kind === "step") return task.start();
    if (task.kind === "timer" && task.timer.isWork) return activation.background!.start(task);
    if (task.kind === "timer" && task.timer.ending)
      activation.background?.abandon(task.timer.ending.ended.id);
    if (task.kind === "call" && this.#endsWithoutRun(task, activation)) return;
    const run = scheduleRunner.begin(task);
    if (!(run instanceof Run)) return this.#end(task, activation, run);
    connections.onStart(task);
    const plan = this.#plan(task, run, activation);
    if ("ok" in plan) return void this.finish(task, run, activation, plan);
    const startedAt = host.caller.driver.clock.now();
    const running = (this.running = { task, run, activation, isStale: false });
    if (tables !== null) this.#putOffForIndexes(task, run);
    // Not a promise: neither a read nor a generator may find the state ahead of the commit queue.
    const onEnded = (ended: Applied): void => {
      const outcome = plan.args === null && ended.ok ? { ...ended, result: String(!loaded.isBlank) } : ended;
      run.hasEnded = true;
      this.running = null;
      const hasAwaited = host.running.delete(this.#object);
      if (!running.isStale) {
        if (!outcome.ok && task.measurement !== undefined) task.measurement.error = outcome.error;
        host.recentCalls.add(task, run, plan.method, startedAt, outcome);
        if (hasAwaited && task.kind === "timer") this.#object.paceCommit();
        if (activation.background === null) this.finish(task, run, activation, outcome);
        else activation.background.endCall(() => this.finish(task, run, activation, outcome));
      } else {
        run.tableDraft?.release(!outcome.ok);
        if (!outcome.ok) activation.background?.endCall(() => outcome);
      }
      if (hasAwaited) queueMicrotask(() => this.#object.resume());
    };
    let erasure: Erasure | undefined;
    let owesListed = tables !== null && filledLists(tables).length > 0;
    const settle = (instance: object): Promise<void> | null => {
      if (run.erases) erasure ??= new Erasure(run, activation);
      const awaited =
        erasure?.step(instance) ??
        (tables?.hasTriggers === true ? run.tableDraft!.triggers.settle(instance) : null);
      if (awaited !== null || !run.erases || !owesListed) return awaited;
      owesListed = false;
      return tellListed(run, tables!);
    };
    host.telemetry.run(task, run.name, plan.method, () =>
      loaded.state.run(
        plan.method,
        plan.args,
        run,
        (outcome) => this.#object.guard(() => onEnded(outcome), task),
        tables?.hasTriggers === true || loaded.schedule !== null || owesListed ? settle : undefined,
      ),
    );
    if (this.running !== running) return;
    host.running.set(this.#object, startedAt);
    if (task.kind === "timer") this.#object.grants.onTimerAwaits();
    host.awaitingMethods.add(methodOf(task));
    if (generators?.delayMethods !== true) return activation.background?.share(run);
    // It is not declared `async`, and so was taken to end at once. A generator must not see its unfinished changes.
    this.requeue();
    this.abort(new KvorumError("aborted", "The method runs again between two items of a stream."));
  }

  /** The run is aborted, so that it cannot take a missing index for an error, and its task begins again later. */
  #putOffForIndexes(task: Task, run: Run): void {
    const { host, tables } = this.#object;
    run.tableDraft!.onIndexWait = (error, waited) => {
      if (this.running?.run !== run) throw error;
      if (!mustWait(task, error)) return waitOfCall(error, waited);
      if (host.caller.driver.clock.now() < tables!.waits.graceEndsAt) return;
      tables!.waits.reasons.set(run.cause, error);
      this.requeue();
      this.abort(error);
      throw error;
    };
  }

  /** Fails the running method. */
  abort(reason: KvorumError): void {
    if (this.running === null) return;
    const { run, activation } = this.running;
    this.#object.guard(() => activation.loaded.state.abort(reason));
    run.abort(reason);
  }

  /** Has the running task run again, and ignores how its present run ends. */
  requeue(): void {
    if (this.running === null || this.running.isStale) return;
    this.running.isStale = true;
    this.#object.queue.putBack([this.running.task]);
  }

  keepTime(run: Run): void {
    const { running } = this;
    if (running?.run === run && !running.isStale)
      this.#end(running.activation.scheduleRunner.keepTime(run), running.activation, AGAIN);
  }

  /** Commits that a timer is running, before nodes would list it as overdue (../schedule/SPEC.md, SW5). */
  noteLongRun(): void {
    if (this.running === null || this.running.isStale) return;
    const { task, run, activation } = this.running;
    const [{ host }, { loaded, scheduleRunner }] = [this.#object, activation];
    if (
      task.kind !== "timer" ||
      host.time() < Math.max(run.startedAt + LONG_RUN_MS, task.timer.at + OVERDUE_MS / 2)
    )
      return;
    const until = run.startedAt + host.methodTimeout + OVERDUE_MS;
    if (loaded.schedule!.running?.until === until) return;
    loaded.schedule!.running = { timer: task.timer.name, server: host.server, until };
    this.#object.grants.takeSlot();
    this.#end(scheduleRunner.updateTask(nothing), activation, AGAIN);
  }

  /** Fails a queued call for which the running one waits. The failure commits, so that no copy runs later. */
  breakCircle(task: CallTask): void {
    const { running } = this;
    const { name, queue } = this.#object;
    const { waiters, method } = task.request;
    if (running === null || running.isStale || waiters.length === 0) return;
    if (!waiters.includes(running.run.origin) || !queue.remove(task)) return;
    const detail = `Calls wait for each other in a circle: ${method}() waits for ${JSON.stringify(name)}, whose running ${this.method}() waits for it.`;
    this.#end(task, running.activation, failed("deadlock", detail));
  }

  /**
   * Ends a call whose key has a reply, that comes too late for its order, that is not allowed, or that opens a
   * stream.
   */
  #endsWithoutRun(task: CallTask, activation: Activation): boolean {
    if (task.verdict !== null) return false;
    const [{ host }, { loaded }] = [this.#object, activation];
    const { definition, streams } = host;
    const { kind, method, caller } = task.request;
    let answer: Answer | null;
    let kept: Operation<unknown> | undefined;
    try {
      answer = task.key?.answerTo(task) ?? null;
      if (caller !== undefined && loaded.replies.hasLater(task.origin, task.sequence))
        throw new KvorumError("aborted", "A later call of the same visitor has run.");
      // A call that has run keeps its outcome, even if it has taken the visitor's right away.
      const refused = answer === null ? refusalOf(definition, loaded.state, task.request) : null;
      if (refused !== null) answer = threw(errorFor(task, refused, host));
      if (answer === null && kind === "call" && definition.isStream(method)) {
        checkCall(definition, task);
        checkExists(host, loaded, this.#object.name, method);
        const call = {
          id: task.id,
          method,
          args: textOf(task.args!),
          caller,
          onBehalfOf: task.request.onBehalfOf,
        };
        answer = streams.open(task, loaded, (fail) => new WritingSource(this.#object, call, fail));
        kept = task.key?.keep(task, answer);
      }
    } catch (thrown) {
      task.verdict = thrown instanceof KvorumError ? refusal(thrown) : (thrown as Error);
      return false;
    }
    if (answer !== null) this.#end(task, activation, answer, { kept });
    return answer !== null;
  }

  #plan(task: Task, run: Run, activation: Activation): Plan {
    const [{ host, name }, { loaded }] = [this.#object, activation];
    if (task.verdict !== null) return failure(task.verdict);
    try {
      const plan =
        activation.scheduleRunner.callOf(task, run) ??
        (task.kind === "call" ? this.#planCall(task, run, activation) : this.#planEvent(task, activation));
      if ("ok" in plan || plan.args === null || !isAbsent(host.definition, loaded)) return plan;
      if (isFarewell(task)) return unchanged("null");
      checkExists(host, loaded, name, plan.method);
      run.creates = true;
      return plan;
    } catch (thrown) {
      return failure(thrown);
    }
  }

  #planEvent(task: Task, { loaded }: Activation): Plan {
    const { host, connections, name } = this.#object;
    // A socket must not stay open at an absent object for want of an `onConnect`.
    if (task.kind === "socket" && task.hook === "onConnect") checkExists(host, loaded, name, task.hook);
    const args =
      task.kind === "socket" && host.definition.has(task.hook) ? connections.argumentsOf(task, loaded) : null;
    return args === null ? unchanged("") : { method: methodOf(task), args };
  }

  #planCall(task: CallTask, run: Run, activation: Activation): Plan {
    const { loaded, tables } = activation;
    const { kind, method } = task.request;
    if (kind === "delete") {
      run.erases = true;
      const hasListed = tables !== null && filledLists(tables).length > 0;
      if (!hasListed && endingsOwed(run, loaded.schedule).length === 0)
        return unchanged(String(!loaded.isBlank));
      task.hasRun = true;
      return { method: kind, args: null };
    }
    if (loaded.replies.isErasedVisit(task)) return unchanged("null");
    if (kind === "retry" || kind === "discard")
      return unchanged(String(actOn(activation, kind, textOf(task.args!))));
    if (kind === "relist") {
      doubtLists(loaded, JSON.parse(textOf(task.args!)) as List[]);
      return unchanged("null");
    }
    if (kind === "upgrade") {
      tables?.upkeep.retry();
      tables?.triggers.resume(true);
      return unchanged(JSON.stringify([...(tables?.declared.keys() ?? [])]));
    }
    if (isEmptyJoin(method, task.origin, task.sequence)) return { method, args: null };
    checkCall(this.#object.host.definition, task);
    run.setCaller(task.request);
    run.setKey(task.key);
    task.hasRun = true;
    return { method, args: textOf(task.args!) };
  }

  /** Commits the outcome of a run, or one step of a generator. Returns it, or why it could not be stored. */
  finish(task: Task, run: Run, activation: Activation, applied: Applied): Applied {
    try {
      invariant(!activation.isClosed, "A run commits after its object was unloaded.");
      const { host, connections } = this.#object;
      const { loaded, scheduleRunner } = activation;
      const fields: Fields = new Map();
      const wasAbsent = isAbsent(host.definition, loaded);
      const outcome = applied.ok ? this.#save(run, activation, applied, fields) : applied;
      run.tableDraft?.release(!outcome.ok);
      let error = outcome.ok ? null : outcome.error;
      if (!outcome.ok && run.delivery !== null) error = withFrames(outcome.error, outcome.thrown);
      if (error !== null && run.directWriteCount > 0) error = { ...error, hasWritten: true };
      if (error !== null && run.delivery !== null && foundNoObject(error))
        error = { ...error, passedBy: methodsOfAbsent(host.definition) };
      const receipt = scheduleRunner.onEnded(task, run, error);
      if (wasAbsent) loaded.isBlank = !(outcome.ok && run.creates && !run.erases);
      if (wasAbsent && !loaded.isBlank) activation.tables?.onCreated(fields);
      if (!outcome.ok && task.kind !== "call" && task.kind !== "step")
        host.report(outcome.thrown, run.name, methodOf(task));
      if (!outcome.ok) connections.onThrew(task);
      let answer = receipt ?? AGAIN;
      let kept: Operation<unknown> | undefined;
      if (receipt === null && task.kind === "call") {
        answer = outcome.ok ? returned(outcome.result) : threw(errorFor(task, outcome, host));
        if (applied.ok ? outcome.ok || run.skipsEarlierWrites : isFinal(applied.error))
          kept = task.key?.keep(task, answer);
        else if (run.firstRun !== null) kept = task.key?.keep(task, answer, run.firstRun);
      }
      this.#end(task, activation, answer, { fields, run: outcome.ok ? run : undefined, kept });
      if (outcome.ok && (outcome.patch !== null || run.erases)) host.streams.recheck(loaded);
      return outcome;
    } catch (error) {
      this.#object.onBroken(error, task);
      return failure(error);
    }
  }

  #save(run: Run, activation: Activation, applied: Extract<Applied, { ok: true }>, fields: Fields): Applied {
    const { host, name } = this.#object;
    const { loaded, followers, generators, tables } = activation;
    const erases = run.erases && !run.isErasurePending;
    const { state } = loaded;
    try {
      if (erases && !run.hasEndedWork && endingsOwed(run, loaded.schedule).length > 0) throw dropsEnding();
      if (run.skipsEarlierWrites) throw skipsWrites();
      if (erases) checkStaysErased(run);
      const blank = erases ? ObjectState.create(host.definition, name) : null;
      // An erasure has to remove the rows that triggers have got.
      if (!erases || run.tableDraft?.triggers.hasRun === true) tables?.save(run.tableDraft!, fields);
      if (blank !== null) loaded.erase(blank, fields);
    } catch (thrown) {
      applied.undo();
      return failure(thrown);
    }
    if (erases) {
      if (tables !== null && !run.hasToldListed) run.operations.push(...writesOfErasure(tables));
      tables?.erase(state, fields);
      followers?.onErased();
      generators?.interruptAll("its object was erased");
    } else if (applied.patch !== null) {
      loaded.change(applied.patch, fields);
      followers?.onPatch(applied.patch, loaded.calls + 1);
    }
    return applied;
  }

  #end(
    task: Task,
    activation: Activation,
    answer: Answer,
    { fields = new Map(), run, kept }: Extras = {},
  ): void {
    const { host, connections, commitQueue } = this.#object;
    const { loaded, scheduleRunner, tables } = activation;
    if (task.kind !== "due" && task.kind !== "update") loaded.calls++;
    scheduleRunner.save(fields);
    if (task.kind === "call") {
      task.hasRun = true;
      loaded.replies.add(task, answer, loaded.calls, host.time(), fields);
    }
    connections.onEnded(task, loaded, fields, run?.effects.splice(0) ?? NONE);
    commitQueue.add({
      task,
      answer,
      fields,
      saving: loaded.saving,
      admitsNext:
        loaded.saving !== null && loaded.pendingSnapshots === 0 && tables?.revisions.hasRoom === true,
      progress: loaded.progress,
      writes: run?.operations.splice(0) ?? NONE,
      kept,
    });
    if (loaded.schedule?.work.hasChanged === true || activation.background?.awaitsEnding === true)
      activation.reconcileWork();
  }
}
