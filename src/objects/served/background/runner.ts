/** Keeps one attempt running for each piece of background work that a live object has stored (SPEC.md). */
import { AGAIN } from "../../../api/objects/messages.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { invariant } from "../../../core/assert.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { Applied } from "../../state/calls/applied.ts";
import type { Overlap } from "../../state/calls/overlap.ts";
import { recordOf } from "../../state/errors.ts";
import type { Committed } from "../../state/graph.ts";
import type { StreamingActivation, StreamingObject } from "../streams/streaming-object.ts";
import type { Run } from "../owner/run.ts";
import { event, stepTask, type TimerTask } from "../owner/tasks.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { WorkAttempt, CAUSE_PREFIX, causeOf, type AttemptEnd } from "./attempt.ts";
import { MAX_WORK } from "../schedule/work-draft.ts";
import { endWork, failWork, type Outcome, pendingEnding } from "../schedule/endings.ts";
import type { Work } from "../schedule/work-table.ts";

/** From one try at this owner to the next, from the third on. */
const PAUSES: Backoff = { base: 500, cap: 60_000 };
/** Not at its first `yield`, which work that then ends its server would reach in each attempt. */
const HARMLESS_AFTER_MS = 5_000;
const UNCHANGED: Committed = { patch: null, undo: () => undefined };

/** Work that this owner has taken up. */
interface Entry {
  readonly method: string;
  /** Set from when its next try is planned until that has ended. */
  timer: TimerHandle | null;
  attempt: WorkAttempt | null;
  /** Those that followed each other quickly. */
  tries: number;
  triedAt: Millis;
  /** A round of a drain has let its next try begin. */
  passesDrain?: boolean;
}

/** What an owner remembers of its object's work from one load to the next. */
export interface WorkMemory {
  readonly entries: Map<string, Entry>;
  /** The attempts whose triggers have failed a commit. Their work is removed once the object is loaded again. */
  readonly failed: Set<string>;
}

export type WorkingObject = StreamingObject & { workMemory: WorkMemory | null };

export class BackgroundRunner {
  /** Whether work waits for the ending of earlier work, so that each commit has to reconcile. */
  awaitsEnding = false;
  readonly #activation: StreamingActivation;
  readonly #object: StreamingObject;
  readonly #loaded: LoadedState;
  readonly #entries: WorkMemory["entries"];
  readonly #failed: WorkMemory["failed"];
  #unpin: (() => void) | null = null;
  #overlap: Overlap | null = null;

  constructor(activation: StreamingActivation & { readonly object: WorkingObject }) {
    const { entries, failed } = (activation.object.workMemory ??= { entries: new Map(), failed: new Set() });
    this.#activation = activation;
    this.#object = activation.object;
    this.#loaded = activation.loaded;
    this.#entries = entries;
    this.#failed = failed;
  }

  get #attempts(): WorkAttempt[] {
    return [...this.#entries.values()].flatMap(({ attempt }) => attempt ?? []);
  }

  get isRunning(): boolean {
    return this.#attempts.length > 0;
  }

  /** Begins the work that a drain has held so far. */
  beginRound(): void {
    for (const entry of this.#entries.values()) entry.passesDrain = entry.attempt === null;
    this.reconcile();
  }

  /** Cancels what is no longer stored, and plans a try of what is not running. */
  reconcile(): void {
    const { schedule } = this.#loaded;
    const { host, name } = this.#object;
    const stored = schedule?.work.all ?? new Map<string, Work>();
    if (schedule !== null) schedule.work.hasChanged = false;
    const stopping = new Set<string>();
    this.awaitsEnding = false;
    for (const [id, { timer, attempt, method }] of this.#entries) {
      if (stored.has(id)) continue;
      timer?.cancel();
      attempt?.stop();
      if (attempt === null) this.#entries.delete(id);
      else stopping.add(method);
    }
    // The `finally` blocks and endings of earlier work come before the work that replaces it.
    for (const work of stored.values())
      if (this.#followsEnding(work)) this.awaitsEnding = true;
      else if (!stopping.has(work.method)) this.#plan(work);
    if (this.#entries.size > 0) this.#unpin ??= host.pin(name);
    else this.#release();
  }

  /** Whether an ending has yet to commit whose work its starting call has cancelled (BG9). */
  #followsEnding({ after }: Work): boolean {
    return after?.some((id) => pendingEnding(this.#loaded.schedule!, id) !== undefined) === true;
  }

  close(why: string): void {
    this.#overlap = null;
    for (const entry of this.#entries.values()) {
      entry.attempt?.abandon(why);
      entry.timer?.cancel();
      entry.timer = null;
    }
    this.#release();
  }

  /** The task stays open until the attempt has ended, so that the crash guard and the metrics cover all of it. */
  start(task: TimerTask): void {
    const { host, name, queue } = this.#object;
    const table = this.#loaded.schedule!.work;
    const stored = table.all.get(task.timer.id)!;
    const entry = this.#entryOf(stored);
    invariant(!this.#followsEnding(stored), "Work begins before the ending of the work that it replaces.");
    // A drain may have begun while the task waited.
    if (this.#isHeld(entry)) {
      entry.timer?.cancel();
      entry.timer = null;
      return queue.settle(task, AGAIN);
    }
    const now = host.caller.driver.clock.now();
    entry.tries = now - entry.triedAt > 2 * PAUSES.cap ? 1 : entry.tries + 1;
    entry.triedAt = now;
    entry.passesDrain = false;
    entry.timer?.cancel();
    if (this.#failed.delete(causeOf(stored))) return this.#onEnded(task, stored, { kind: "trigger" });
    if (task.verdict !== null || !host.definition.isStream(stored.method)) {
      this.#report(stored, `waits for a server that can run it. ${task.verdict?.message ?? ""}`);
      const reason = task.verdict?.message ?? `The running class has no generator ${stored.method}().`;
      this.#activation.scheduleRunner.onWaiting(task, { cause: "release", reason });
      queue.settle(task, AGAIN);
      entry.timer = null;
      return this.#plan(stored);
    }
    const work = { ...stored, attempts: stored.attempts + 1 };
    const attempt = (entry.attempt = new WorkAttempt(this.#activation, work, {
      onProgress: () => {
        if (host.caller.driver.clock.now() - now >= HARMLESS_AFTER_MS) this.#object.crashes.clear(task);
      },
      onStalled: () => {
        this.#report(
          work,
          `is cancelled, since it yielded nothing within streamTimeout (${host.streams.timeout} ms).`,
        );
        this.#remove(work, { outcome: "timed-out" });
      },
      onEnded: (end) => this.#onEnded(task, work, end),
    }));
    table.set(work);
    this.#commit(UNCHANGED);
    this.#object.guard(() => host.telemetry.run(task, name, work.method, () => attempt.run()));
  }

  /** The ending of this work begins. A cancelled attempt that has not returned yet changes nothing more (BG9). */
  abandon(id: string): void {
    this.#entries.get(id)?.attempt?.abandon("it was cancelled");
  }

  /** Has the next `reconcile` try the work without a pause. */
  retry(id: string): void {
    const entry = this.#entries.get(id);
    if (entry?.attempt !== null) return;
    entry.timer?.cancel();
    [entry.timer, entry.tries] = [null, 0];
  }

  /** Work ends as if it had thrown itself. Each further attempt would interrupt all other generators again. */
  onTriggerFailed(cause: string): void {
    if (cause.startsWith(CAUSE_PREFIX)) this.#failed.add(cause);
  }

  /** A method has begun to await. */
  share(run: Run): void {
    const attempts = this.#attempts.filter(({ scope }) => scope !== null);
    if (attempts.length === 0) return;
    this.#overlap = this.#loaded.state.graph.share(new Set(attempts.map(({ scope }) => scope!)));
    for (const attempt of attempts) {
      attempt.overlap = this.#overlap;
      if (attempt.tableDraft !== null) attempt.tableDraft.shared = run.tableDraft;
    }
  }

  /** Has a method's call end by `finish`, in one commit with all that the attempts have done meanwhile. */
  endCall(finish: () => Applied): void {
    const overlap = this.#overlap;
    if (overlap === null) return void finish();
    this.#overlap = null;
    const { commitQueue, host } = this.#object;
    if (this.#attempts.some(({ isJoined }) => isJoined)) commitQueue.hold(host.caller.driver);
    const { ok } = finish();
    for (const { scope, tableDraft } of this.#attempts) {
      if (tableDraft?.objects.isUndone !== true) continue;
      overlap.users.add(scope!);
      overlap.isRolledBack = overlap.isDependent = true;
    }
    if (overlap.isRolledBack) this.#redo(overlap);
    for (const attempt of this.#attempts) attempt.onCallEnded(ok);
  }

  #redo(overlap: Overlap): void {
    const users = this.#attempts.filter(({ scope }) => overlap.users.has(scope!));
    if (overlap.isDependent)
      for (const attempt of users) attempt.abandon("it used a change of a call that then failed");
    else if (overlap.changes.length > 0)
      try {
        this.#commit(this.#loaded.state.graph.redo(overlap));
      } catch (error) {
        for (const attempt of users) attempt.fail(error);
      }
  }

  /** `trigger`: one has failed on the changes of an earlier attempt, and that was reported. */
  #onEnded(task: TimerTask, work: Work, end: AttemptEnd | { kind: "trigger" }): void {
    const object = this.#object;
    const entry = this.#entries.get(work.id)!;
    entry.attempt = entry.timer = null;
    if (end.kind === "threw") {
      object.host.report(end.error, object.name, work.method);
      if (task.measurement !== undefined) task.measurement.error = recordOf(end.error);
      this.#remove(work, { outcome: "threw", error: recordOf(end.error).message });
    } else if (end.kind === "returned") this.#remove(work, { outcome: "returned" });
    else if (end.kind === "trigger")
      this.#remove(work, { outcome: "threw", error: "A trigger has failed on its changes." });
    else if (entry.tries > 1 && this.#loaded.schedule!.work.all.has(work.id))
      this.#report(work, `begins again, because ${end.why}.`);
    // Settled before a failed commit has the object loaded again, whose next try has the same id.
    if (this.#loaded.schedule!.work.all.has(work.id) || this.#activation.isClosed)
      object.queue.settle(task, AGAIN);
    else void object.commitQueue.committed().then((is) => object.queue.settle(task, is ? null : AGAIN));
    if (!this.#activation.isClosed) this.reconcile();
  }

  #plan(work: Work): void {
    const { host, name } = this.#object;
    const { clock } = host.caller.driver;
    const entry = this.#entryOf(work);
    if (entry.timer !== null || entry.attempt !== null || this.#isHeld(entry) || host.caller.driver.closed)
      return;
    const { id, method, args, signature, startedAt: at } = work;
    const timer = { name: id, id, at, failures: 0, method, args, signature, isWork: true } as const;
    const pause = entry.tries < 2 ? 0 : entry.triedAt + delayAfter(entry.tries - 1, PAUSES) - clock.now();
    entry.timer = clock.setTimer(Math.max(0, pause), () =>
      host.take(name, { kind: "timer", timer, ...event(`work ${id}`, at) }),
    );
  }

  /** A drain holds no work that would soon have `start` refused (../host/SPEC.md, HS4). */
  #isHeld({ passesDrain }: Entry): boolean {
    return this.#object.host.drain.holdsWork && passesDrain !== true && this.#entries.size < MAX_WORK / 2;
  }

  #entryOf({ id, method }: Work): Entry {
    const entry = this.#entries.get(id) ?? {
      method,
      timer: null,
      attempt: null,
      tries: 0,
      triedAt: -Infinity,
    };
    this.#entries.set(id, entry);
    return entry;
  }

  #remove({ id }: Work, outcome: Outcome): void {
    const schedule = this.#loaded.schedule!;
    if (!schedule.work.all.has(id)) return;
    (outcome.outcome === "returned" ? endWork : failWork)(this.#object.host, schedule, id, outcome);
    const failed = schedule.work.failed.get(id);
    if (failed !== undefined) this.#activation.scheduleRunner.waiting.noteFailed(failed);
    this.#commit(UNCHANGED);
  }

  /** Commits these changes of the state, and those of the schedule. */
  #commit({ patch, undo }: Committed): void {
    const { host, runner } = this.#object;
    const task = stepTask(host);
    runner.finish(task, this.#activation.scheduleRunner.beginGenerator(task.id), this.#activation, {
      ok: true,
      result: "",
      patch,
      undo,
    });
  }

  #report({ method }: Work, problem: string): void {
    const { host, name, keyspace } = this.#object;
    const subject = `The background work ${method}() of ${JSON.stringify(name)} in "${keyspace}"`;
    host.report(new KvorumError("aborted", `${subject} ${problem}`.trimEnd()), name, method);
  }

  #release(): void {
    this.#unpin?.();
    this.#unpin = null;
  }
}
