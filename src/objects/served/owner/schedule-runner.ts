/** Works off the schedule of one live object: rings its timers, and sends and receives its messages (../schedule/SPEC.md). */
import { AGAIN, type Answer } from "../../../api/objects/messages.ts";
import type { Progress } from "../../../api/objects/served.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { LIST_ERASED } from "../../classes/listed.ts";
import { errorOf, type ErrorRecord, foundNoObject, recordOf } from "../../state/errors.ts";
import { Slots } from "../../state/parts/slots.ts";
import { PausedError } from "./paused-error.ts";
import { ChannelSender, describe, type SendingObject } from "../messaging/channel-sender.ts";
import type { Pool } from "../capacity/pool.ts";
import type { Channel, Message, Refused, Unsent } from "../messaging/sent.ts";
import { answerOf, bodyOf, streamAsMessage } from "../messaging/wire.ts";
import { arrivingRow, storeRow } from "../lists/receiving.ts";
import { rowsOf } from "../lists/rows.ts";
import { doubtLists, listOfMessage, onListErased, sendRows } from "../lists/sending.ts";
import { isAbsent } from "./existence.ts";
import { MAX_TIMERS_MS } from "./order.ts";
import { Run, type RunHost } from "./run.ts";
import { type CallTask, event, type ObjectHost, type Task } from "./tasks.ts";
import type { Fields } from "../base/fields.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { firstDueTime } from "../timers/due-times.ts";
import { ALARM, BY_HAND, isOfUser, NO_ARGUMENTS, type Timer, timerOfRefused } from "../timers/table.ts";
import { uniqueId } from "../unique-id.ts";
import { cancelWork, pendingEnding, scheduleMissedEndings, startWork } from "../schedule/endings.ts";
import { orderOldWork } from "../schedule/old-data/replacing-work.ts";
import type { Schedule } from "../schedule/schedule.ts";
import { NOT_REPEATED, WaitingWork, type Why, whyOf, whyOfFailure } from "./waiting-work.ts";

const RETRIES: Backoff = { base: 1000, cap: 3_600_000 };
/** The clock is set again after this long, in case the driver's has drifted from the cluster's. */
const MAX_DELAY_MS = 60_000;

/** An object with messages or a backlog commits at each wake, so it is surveyed even without calls. */
const SURVEY_EVERY_MS = 1000;

/** A new channel may be so much older than the load of its receiver. An older one may stem from before a restore (SM7). */
const MAX_STAMP_AGE_MS = 500;

const NONE: readonly never[] = [];

interface ScheduledActivation {
  readonly object: RunHost & { readonly host: ObjectHost; resume(): void };
  readonly loaded: LoadedState;
  readonly loadedAt: number;
  readonly isClosed: boolean;
}

/** What the clock is set for. */
interface Armed {
  readonly id: string;
  readonly at: number;
  readonly handle: TimerHandle;
}

export class ScheduleRunner implements SendingObject {
  readonly host: ObjectHost;
  awaitsReceipt = false;
  readonly #activation: ScheduledActivation;
  readonly #object: ScheduledActivation["object"];
  readonly #loaded: LoadedState;
  #armed: Armed | null = null;
  #senders: Map<Channel, ChannelSender> | null = null;
  /** By the receivers' keyspace. */
  #windows: Map<string, Pool> | null = null;
  /** The timers that are due, but wait for the crash guard or an index. */
  #paused: readonly Timer[] = NONE;
  #surveyAt = 0;
  /** While reads wait for the timers that were due at the load: its time, and what ends their wait. */
  #catchUp: { readonly time: number; readonly handle: TimerHandle } | null = null;

  constructor(activation: ScheduledActivation) {
    this.host = activation.object.host;
    this.#activation = activation;
    this.#object = activation.object;
    this.#loaded = activation.loaded;
  }

  get #schedule(): Schedule | null {
    return this.#loaded.schedule;
  }

  get name(): string {
    return this.#object.name;
  }

  get waiting(): WaitingWork {
    return new WaitingWork(this.host, this.#loaded);
  }

  /** Whether the time has come for its next timer or its wake. */
  get isDue(): boolean {
    return this.#armed !== null && this.#armed.at <= this.host.time();
  }

  /** Whether channels wait for their turn. Loading so many again would cost more than unloading them frees. */
  get isFanningOut(): boolean {
    return this.#windows !== null && [...this.#windows.values()].some(({ waiting }) => waiting > 0);
  }

  /** Whether reads still wait for a timer that was due when the object was loaded (ORDER.md). */
  get delaysReads(): boolean {
    if (this.#catchUp !== null && (this.#nextTimer?.at ?? Infinity) > this.#catchUp.time) this.#endCatchUp();
    return this.#catchUp !== null;
  }

  /** A task for the earliest timer or ending, if that is due. */
  dueTimer(): Task | null {
    const timer = this.#nextTimer;
    return timer !== null && timer.at <= this.host.time() ? timerTask(timer) : null;
  }

  get #nextTimer(): Timer | null {
    const timers = this.#schedule?.timers;
    if (timers === undefined) return null;
    return this.#paused.length > 0
      ? timers.nextExcept(new Set(this.#paused.map(({ id }) => id)))
      : timers.next;
  }

  #endCatchUp(): void {
    this.#catchUp?.handle.cancel();
    this.#catchUp = null;
  }

  // The steps of a task

  isObsolete(task: Task): boolean {
    const schedule = this.#schedule;
    if (task.kind === "timer" && task.timer.isWork) return schedule?.work.all.has(task.timer.id) !== true;
    if (task.kind === "timer") return task.timer.id !== schedule?.timers.get(task.timer.name)?.id;
    return task.kind === "update" && task.schedule !== schedule;
  }

  /** Returns the task's run, or the answer to commit if it runs no method. */
  begin(task: Task): Run | Answer {
    if (task.kind === "update") task.change();
    if (task.kind === "update" || task.kind === "due") return AGAIN;
    if (task.kind === "call" && task.request.kind === "message") return this.#receive(task);
    if (task.kind === "call") return new Run(this.#object, task, this.host.time(), this.#schedule);
    // A timer may ring long after it was due, and calls with so old a stamp would be refused.
    return this.#run(task.id, task.kind === "timer" && task.timer.name !== ALARM ? null : task.stamp);
  }

  /** A generator outlasts other runs, and has to see a schedule that one of them begins. */
  beginGenerator(id: string): Run {
    this.#loaded.needSchedule();
    const run = this.#run(id, null);
    run.repeats = "any";
    return run;
  }

  /** The method of a timer or a message; null for other tasks. Those of lists have no `args`. Throws what fails the run. */
  callOf(task: Task, run: Run): { readonly method: string; readonly args: string | null } | null {
    const { definition } = this.host;
    if (run.delivery !== null) {
      const { method } = run.delivery;
      if (method === LIST_ERASED) {
        onListErased(this.#loaded, run.delivery.args);
        return { method, args: null };
      }
      const row = arrivingRow(this.host, this.#object.tables, run.delivery);
      if (row !== null) {
        storeRow(run.tableDraft, row, isAbsent(this.host.definition, this.#loaded));
        return { method, args: null };
      }
      definition.checkMethod(method);
      if (!definition.isStream(method)) return run.delivery;
      throw streamAsMessage(method);
    }
    if (task.kind !== "timer") return null;
    // A call may have cancelled the work of an ending since its task was made.
    const timer = this.#schedule!.timers.get(task.timer.name)!;
    if (timer.ending !== undefined) {
      run.ended = timer.ending.ended;
      run.setCaller(timer.ending);
    }
    if (isOfUser(timer)) run.dueAt = firstDueTime(timer);
    if (timer.refused === undefined) {
      run.timers.ring(timer, this.host.time());
      return timer.name === ALARM && !definition.has(ALARM) ? null : timer;
    }
    const refused = this.#schedule!.sent.refused.get(timer.refused)!;
    run.messages.discard(refused);
    run.onBehalfOf = refused.message.onBehalfOf;
    run.refusal = run.messages.describe(refused);
    return { method: timer.method, args: refused.message.args };
  }

  /** `error`: null if the run has returned. Returns the answer to a message, and null for other tasks. */
  onEnded(task: Task, run: Run, error: ErrorRecord | null): Answer | null {
    this.#schedule?.forgetTime(run.cause);
    this.#schedule?.forgetTime(run.lineage);
    if (error === null) {
      this.#saveTimers(run);
      this.#saveMessages(run);
      this.#saveWork(run);
    } else if (task.kind === "timer") this.#retry(task.timer, run, error);
    return run.delivery === null
      ? null
      : answerOf(this.#loaded.needSchedule().inbox.add(run.delivery, error));
  }

  /** Stores the time of a run that has not ended, for a second run. Returns a task for the commit. */
  keepTime(run: Run): Task {
    this.#loaded.needSchedule().keepTime(run.lineage, run.startedAt);
    return this.updateTask(() => undefined);
  }

  /** Adds the schedule's changes to those of a task that ends. */
  save(fields: Fields): void {
    const loaded = this.#loaded;
    if (this.host.definition.lists.length > 0 || loaded.sentRows !== undefined || this.#hasListingNote)
      this.#list();
    // The hash of a blank object expires, with all its garbage.
    const hasUpkeep =
      (this.#object.tables?.upkeep.isDue === true && !loaded.isBlank) || loaded.tables?.backlog !== undefined;
    const schedule = hasUpkeep ? this.#loaded.needSchedule() : loaded.schedule;
    if (schedule === null) return;
    schedule.hasUpkeep = hasUpkeep;
    if (schedule.work.all.size > 0) loaded.raiseFormat(fields);
    if (schedule.waiting.size > 0) this.waiting.prune();
    if (this.host.time() >= this.#surveyAt) this.#survey();
    schedule.save(fields, this.host.time(), () => this.#newId());
    this.#arm();
  }

  get #hasListingNote(): boolean {
    const waiting = this.#schedule?.waiting;
    return waiting !== undefined && waiting.size > 0 && waiting.get("listing", "") !== undefined;
  }

  #list(): void {
    const { state, isBlank } = this.#loaded;
    if (state.graph.listedFrom !== null) return;
    const reads = new Slots();
    const rows = rowsOf(this.host.definition, this.name, this.#loaded, reads);
    if (rows instanceof Error) {
      if (this.waiting.noteListing(rows.message)) this.host.report(rows, this.name);
      return;
    }
    if (this.#hasListingNote) this.#schedule!.waiting.remove(this.#schedule!.waiting.get("listing", "")!);
    this.awaitsReceipt = sendRows(this, this.#loaded, rows);
    if (!this.awaitsReceipt && !isBlank) state.graph.listedFrom = reads;
  }

  /** Takes up what a load has found. */
  resume(): void {
    const schedule = this.#schedule;
    if (schedule === null) return;
    scheduleMissedEndings(this.host, schedule);
    orderOldWork(schedule.timers, schedule.work);
    if (this.dueTimer() !== null) {
      const handle = this.host.caller.driver.clock.setTimer(MAX_TIMERS_MS, () => {
        this.#endCatchUp();
        this.#object.resume();
      });
      this.#catchUp = { time: this.host.time(), handle };
    }
    this.#arm();
    for (const channel of schedule.sent.channels.values()) this.#dispatch(channel);
    this.waiting.prune();
    this.#survey();
    this.#commitNotes();
  }

  close(): void {
    this.#endCatchUp();
    this.#disarm();
    for (const sender of this.#senders?.values() ?? []) sender.withdraw();
  }

  /** The task cannot run for long. Notes that if it is stored work, and lets the other timers ring meanwhile. */
  onWaiting(task: Task, why: Why): void {
    if (task.kind === "step" && task.backlog !== undefined) this.waiting.noteTrigger(task.backlog, why);
    else if (task.kind === "timer") {
      this.waiting.noteTimer(task.timer, why);
      if (!this.#paused.includes(task.timer)) this.#paused = [...this.#paused, task.timer];
      this.#arm();
    } else return;
    this.#commitNotes();
  }

  #survey(): void {
    this.#surveyAt = this.host.time() + SURVEY_EVERY_MS;
    this.waiting.survey(this.#object.tables?.declared);
  }

  /** Later, since the object is in the middle of a step. */
  #commitNotes(): void {
    queueMicrotask(() => {
      if (!this.#activation.isClosed && this.#schedule?.hasChanged === true)
        void this.update(() => undefined);
    });
  }

  #run(id: string, stamp: number | null): Run {
    return new Run(this.#object, { id, stamp }, this.host.time(), this.#schedule);
  }

  // Messages

  #receive(task: CallTask): Run | Answer {
    const { inbox } = this.#loaded.needSchedule();
    try {
      const body = bodyOf(task.args!);
      if (!("sequence" in body)) {
        inbox.release(body);
        return answerOf({ kind: "done" });
      }
      const floor = Math.max(this.#loaded.replies.horizon, this.#activation.loadedAt - MAX_STAMP_AGE_MS);
      const verdict = inbox.verdictOn(body, floor);
      if (verdict !== null) return answerOf(verdict);
      const cause = `message ${body.origin} ${body.sequence}`;
      const delay =
        task.verdict instanceof PausedError ? task.verdict : this.#object.tables?.waits.reasons.get(cause);
      if (delay !== undefined) return answerOf({ kind: "later", code: delay.code, problem: delay.message });
      if (
        body.awaitsMethod &&
        body.method !== LIST_ERASED &&
        !arrivingRow(this.host, this.#object.tables, body)
      )
        this.host.definition.checkMethod(body.method);
      if (body.awaitsMethod && task.verdict instanceof KvorumError && task.verdict.code === "incompatible")
        throw task.verdict;
      const run = this.#run(cause, null);
      run.delivery = body;
      run.onBehalfOf = body.onBehalfOf;
      return run;
    } catch (error) {
      const code = error === task.verdict ? "incompatible" : "bad-request";
      return answerOf({ kind: "later", code, problem: recordOf(error).message });
    }
  }

  #saveMessages({ messageDraft }: Run): void {
    if (messageDraft === null) return;
    const { sent, timers } = this.#loaded.needSchedule();
    for (const id of messageDraft.resent) this.restart(sent.resend(sent.held.get(id)!));
    for (const id of messageDraft.discarded) {
      if (sent.held.has(id)) this.restart(sent.skip(sent.held.get(id)!, 1));
      else sent.discard(id);
      timers.remove(timerOfRefused(id));
    }
    for (const unsent of messageDraft.unsent) this.send(unsent);
  }

  send(unsent: Unsent): void {
    const channel = this.#schedule!.sent.add(unsent, this.host.time(), () => this.#newId());
    if (!channel.hold?.until) this.#dispatch(channel);
    else if (channel.hold.error.passedBy?.includes(unsent.method) && this.#letPass(channel))
      this.restart(channel);
    else this.waiting.noteHeld(channel);
  }

  #letPass(channel: Channel): boolean {
    const passed = this.#schedule!.sent.letPass(channel);
    for (const refused of passed) this.onRefused(refused);
    return passed.length > 0;
  }

  /** Begins anew with a channel whose waiting messages have changed. */
  restart(channel: Channel): void {
    this.#senders?.get(channel)?.withdraw();
    this.#senders?.delete(channel);
    this.#dispatch(channel);
  }

  sending<R>({ keyspace }: Channel, request: Promise<R>): Promise<R> {
    return this.host.scheduler.sending(keyspace, request);
  }

  inTurn({ keyspace, isClosed }: Channel, step: () => Promise<void>): Promise<void> {
    const { scheduler } = this.host;
    if (this.#senders!.size <= scheduler.limits.channels) return step();
    const windows = (this.#windows ??= new Map<string, Pool>());
    if (!windows.has(keyspace)) windows.set(keyspace, scheduler.newWindow());
    return scheduler.inWindow(windows.get(keyspace)!, isClosed ? "release" : "deliver", step);
  }

  onDelayed(channel: Channel, error: ErrorRecord): void {
    this.waiting.noteChannel(channel, whyOf(error, "receiver"));
  }

  #dispatch(channel: Channel): void {
    const sender = (this.#senders ??= new Map<Channel, ChannelSender>()).get(channel);
    if (sender === undefined)
      this.#senders.set(channel, new ChannelSender(this, this.#schedule!.sent, channel));
    else sender.onMessage();
  }

  committed(): Promise<boolean> {
    return this.#object.committed();
  }

  update(change: () => void): Promise<void> {
    return new Promise((resolve) =>
      this.host.take(
        this.name,
        this.updateTask(() => resolve(change())),
      ),
    );
  }

  onRefused({ message, error }: Refused): void {
    const { id: refused, onRefused: method } = message;
    const list = listOfMessage(message);
    if (list !== null) {
      this.#schedule!.sent.discard(refused);
      return doubtLists(this.#loaded, [list]);
    }
    if (method === undefined) {
      this.waiting.noteRefused({ message, error });
      return this.#reportRefusal(
        message,
        error,
        "was refused and overtaken, and is kept in servedContext().refused",
      );
    }
    const [name, id, at] = [timerOfRefused(refused), this.#newId(), this.host.time()];
    this.#schedule!.timers.set({ name, id, at, method, args: NO_ARGUMENTS, failures: 0, refused });
  }

  onHeld(channel: Channel, error: ErrorRecord): void {
    const isKnown = channel.hold?.error.message === error.message && !error.hasWritten;
    this.#schedule!.sent.hold(channel, error, this.host.time());
    if (this.#letPass(channel)) return;
    const since = error.hasWritten ? ", since it has written directly" : "";
    const fate =
      channel.hold!.until === BY_HAND ? `is not repeated${since}. Later` : "is repeated while later";
    this.waiting.noteHeld(channel);
    if (!isKnown) this.#reportRefusal(channel.waiting[0]!, error, `was refused, and ${fate} ones wait`);
  }

  #reportRefusal(message: Message, error: ErrorRecord, fate: string): void {
    const problem = `${describe(message, this.name)} ${fate}: ${error.message}`;
    const hint =
      "Mend the cause and use `kvorum object retry`, or discard it. The option onRefused handles refusals.";
    this.host.report(
      Object.assign(new KvorumError("aborted", problem, hint), { cause: errorOf(error) }),
      this.name,
      message.method,
    );
  }

  onReleased(channel: Channel): void {
    this.#senders!.delete(channel);
    const next = this.#schedule!.sent.remove(channel, this.host.time(), () => this.#newId());
    if (next !== null) this.#dispatch(next);
  }

  #saveWork({ workDraft, isErasurePending }: Run): void {
    if (workDraft === null || isErasurePending) return;
    const { started, cancelled } = workDraft;
    if (started.length + cancelled.size === 0) return;
    const schedule = this.#loaded.needSchedule();
    for (const work of started.filter(({ id }) => cancelled.has(id))) startWork(this.host, schedule, work);
    for (const id of cancelled) cancelWork(this.host, schedule, id);
    const after = [...cancelled].filter((id) => pendingEnding(schedule, id) !== undefined);
    const kept = started.filter(({ id }) => !cancelled.has(id));
    for (const work of kept) startWork(this.host, schedule, after.length > 0 ? { ...work, after } : work);
    if (kept.length + after.length > 0) this.#loaded.isBlank = false;
    workDraft.reset();
  }

  // Timers

  #saveTimers({ timerDraft, isErasurePending }: Run): void {
    if (timerDraft === null || isErasurePending) return;
    for (const [name, timer] of timerDraft.changes) {
      if (timer === null) this.#schedule?.timers.remove(name);
      else {
        const now = this.host.time();
        const saved = { ...timer, id: this.#newId(), setAt: timer.at < now ? now : undefined };
        this.#loaded.needSchedule().timers.set(saved);
        this.#loaded.isBlank = false;
      }
    }
  }

  #retry(rung: Timer, run: Run, error: ErrorRecord): void {
    // An operator may have retried it while its task was in the queue.
    const stored = this.#schedule!.timers.get(rung.name);
    const timer = stored?.id === rung.id ? stored : rung;
    const failures = timer.failures + 1;
    const retryAt =
      error.hasWritten || foundNoObject(error) ? BY_HAND : this.host.time() + delayAfter(failures, RETRIES);
    const at = Math.min(retryAt, run.timers.repeatsAt);
    if (at === BY_HAND && error.hasWritten)
      this.host.report(new KvorumError("aborted", NOT_REPEATED), this.name, timer.method);
    const firstAt = run.dueAt ?? timer.firstAt ?? timer.at;
    this.#schedule!.timers.set({ ...timer, id: this.#newId(), at, firstAt, failures });
    this.waiting.noteTimer(timer, whyOfFailure(error, at));
  }

  /** Sets the clock for the next timer, or for an earlier wake, which then has to move on. */
  #arm(): void {
    const { host } = this;
    const { timers } = this.#schedule!;
    if (this.#paused.length > 0)
      this.#paused = this.#paused.filter(({ name, id }) => timers.get(name)?.id === id);
    // A paused timer keeps the wake in the past.
    const wake = this.#paused.length > 0 ? null : this.#schedule!.wake;
    const next = this.#nextTimer;
    const timer = next !== null && (wake === null || next.at <= Math.max(host.time(), wake.at)) ? next : null;
    const due = timer ?? wake;
    if (due?.id === this.#armed?.id) return;
    this.#disarm();
    const { driver } = host.caller;
    if (due === null || driver.closed) return;
    const { at, id } = due;
    const handle = driver.clock.setTimer(Math.min(MAX_DELAY_MS, Math.max(0, at - host.time())), () => {
      if (host.time() < at) {
        this.#disarm();
        this.#arm();
      } else if (timer === null)
        host.take(
          this.name,
          this.updateTask(() => this.#disarm()),
        );
      else host.take(this.name, timerTask(timer));
    });
    this.#armed = { id, at, handle };
  }

  #disarm(): void {
    this.#armed?.handle.cancel();
    this.#armed = null;
  }

  updateTask(change: () => void): Task {
    return {
      kind: "update",
      schedule: this.#schedule!,
      change,
      id: this.#newId(),
      stamp: null,
      bytes: 0,
      verdict: null,
    };
  }

  #newId(): string {
    return uniqueId(this.host.caller.driver);
  }
}

/** It counts no bytes, so that an object can queue it by itself. */
const timerTask = (timer: Timer): Task => ({
  kind: "timer",
  timer,
  ...event(`alarm ${timer.id}`, timer.at),
  bytes: 0,
});

/** Whether the index entry with this id is still valid. */
export const needsEntry = (id: string, { alarm, wake, waiting }: Progress): boolean =>
  id === alarm?.id || id === wake?.id || id === waiting?.id;
