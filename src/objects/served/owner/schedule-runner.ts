/** Works off the schedule of one live object: rings its timers, and sends and receives its messages (../schedule/SPEC.md). */
import { AGAIN, type Answer } from "../../../api/objects/messages.ts";
import type { Progress } from "../../../api/objects/served.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { errorOf, type ErrorRecord, recordOf } from "../../state/errors.ts";
import { PausedError } from "./paused-error.ts";
import { ChannelSender, describe, type SendingObject } from "../messaging/channel-sender.ts";
import type { Pool } from "../capacity/pool.ts";
import type { Channel, Message, Refused, Unsent } from "../messaging/sent.ts";
import { answerOf, bodyOf, streamAsMessage } from "../messaging/wire.ts";
import { MAX_TIMERS_MS } from "./fair-order.ts";
import { Run, type RunHost } from "./run.ts";
import { type CallTask, event, isAsync, type ObjectHost, type Task } from "./tasks.ts";
import type { Fields } from "../base/fields.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { ALARM, NO_ARGUMENTS, type Timer, timerOfRefused } from "../timers/table.ts";
import { uniqueId } from "../unique-id.ts";
import { endWork, scheduleMissedEndings, startWork } from "../schedule/endings.ts";
import type { Schedule } from "../schedule/schedule.ts";
import { WaitingWork, type Why, whyOf } from "./waiting-work.ts";

const RETRIES: Backoff = { base: 1000, cap: 3_600_000 };
/** The clock is set again after this long, in case the driver's has drifted from the cluster's. */
const MAX_DELAY_MS = 60_000;

/** An object with messages or a backlog commits at each wake, so it is surveyed even without calls. */
const SURVEY_EVERY_MS = 1000;

const NONE: readonly never[] = [];

/** Timers that were due before their method had ended, with the time of that end. */
const setLateAt = new WeakMap<Timer, number>();

interface ScheduledActivation {
  readonly object: RunHost & { readonly host: ObjectHost };
  readonly loaded: LoadedState;
  readonly isClosed: boolean;
}

/** What the clock is set for. */
interface Armed {
  readonly id: string;
  readonly at: number;
  readonly handle: TimerHandle;
  /** Null for a wake, and once the timer's task has been made. */
  timer: Timer | null;
}

export class ScheduleRunner implements SendingObject {
  readonly host: ObjectHost;
  readonly #activation: ScheduledActivation;
  readonly #object: RunHost;
  readonly #loaded: LoadedState;
  #armed: Armed | null = null;
  #senders: Map<Channel, ChannelSender> | null = null;
  /** By the receivers' keyspace. */
  #windows: Map<string, Pool> | null = null;
  /** The timers that are due, but wait for the crash guard or an index. */
  #paused: readonly Timer[] = NONE;
  /** Since when endings have followed each other ahead of the queue. */
  #urgentSince: number | null = null;
  #surveyAt = 0;
  #loadedAt = 0;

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

  /** The task of the next timer, once, if that is due. A busy object asks, since the clock rings only between turns. */
  takeDueTimer(): Task | null {
    const armed = this.#armed;
    if (armed === null || armed.timer === null || !this.isDue) return null;
    const { timer } = armed;
    armed.timer = null;
    armed.handle.cancel();
    return this.#timerTask(timer);
  }

  /**
   * The task of the next ending, if that has to run before all calls (../background/SPEC.md, BG11). One that awaits or
   * fails takes its turn like any timer, and so do all once they have delayed a call, which might otherwise time out.
   */
  urgentEnding(waiting: readonly Task[]): Task | null {
    if (!this.host.definition.endingsFirst) return null;
    const timers = this.#schedule?.timers;
    const ending = timers?.nextEnding((timer) => this.#canRun(timer));
    if (!ending || isAsync(this.host, ending.method)) return (this.#urgentSince = null);
    const now = this.host.caller.driver.clock.now();
    const since = (this.#urgentSince ??= now);
    const call = waiting.find((task) => task.kind === "call");
    if (call !== undefined && now - Math.max(since, call.receivedAt) > MAX_TIMERS_MS) return null;
    // Timers keep their order, and the earlier one must not pass a call that may cancel it.
    const first = timers!.next!;
    return first.at < ending.at && this.#canRun(first) ? null : this.#timerTask(ending);
  }

  #canRun(timer: Timer): boolean {
    return timer.failures === 0 && !this.#paused.includes(timer);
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
    // A timer may ring long after it was due, and calls with so old a stamp would be refused.
    return this.#run(task.id, task.kind === "timer" && task.timer.name !== ALARM ? null : task.stamp);
  }

  /** A generator outlasts other runs, and has to see a schedule that one of them begins. */
  beginGenerator(id: string): Run {
    this.#loaded.needSchedule();
    return this.#run(id, null);
  }

  /** The method of a timer or a message; null for other tasks. Throws what fails the run. */
  callOf(task: Task, run: Run): { readonly method: string; readonly args: string } | null {
    const { definition } = this.host;
    if (run.delivery !== null) {
      const { method } = run.delivery;
      definition.checkMethod(method);
      if (!definition.isStream(method)) return run.delivery;
      throw streamAsMessage(method);
    }
    if (task.kind !== "timer") return null;
    const { timer } = task;
    if (timer.ending !== undefined) {
      run.ended = timer.ending.ended;
      run.setCaller(timer.ending);
    }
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
    this.#loaded.needSchedule().keepTime(run.cause, run.startedAt);
    return this.updateTask(() => undefined);
  }

  /** Adds the schedule's changes to those of a task that ends. */
  save(fields: Fields): void {
    const loaded = this.#loaded;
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

  /** Takes up what a load has found. */
  resume(): void {
    const schedule = this.#schedule;
    this.#loadedAt = this.host.time();
    if (schedule === null) return;
    scheduleMissedEndings(this.host, schedule);
    this.#arm();
    for (const channel of schedule.sent.channels.values()) this.#dispatch(channel);
    this.waiting.prune();
    this.#survey();
    this.#commitNotes();
  }

  close(): void {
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
      const verdict = inbox.verdictOn(body, this.#loaded.replies.horizon);
      if (verdict !== null) return answerOf(verdict);
      const cause = `message ${body.origin} ${body.sequence}`;
      const delay =
        task.verdict instanceof PausedError ? task.verdict : this.#object.tables?.waits.reasons.get(cause);
      if (delay !== undefined) return answerOf({ kind: "later", code: delay.code, problem: delay.message });
      if (body.awaitsMethod) this.host.definition.checkMethod(body.method);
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
    if (channel.hold?.until) this.waiting.noteHeld(channel);
    else this.#dispatch(channel);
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
    const isKnown = channel.hold?.error.message === error.message;
    this.#schedule!.sent.hold(channel, error, this.host.time());
    this.waiting.noteHeld(channel);
    if (!isKnown)
      this.#reportRefusal(channel.waiting[0]!, error, "was refused, and is repeated while later ones wait");
  }

  #reportRefusal(message: Message, error: ErrorRecord, fate: string): void {
    const problem = `${describe(message, this.name)} ${fate}: ${error.message}`;
    const hint =
      "Mend the cause and use `kvorum object retry`, or discard it. The option onRefused handles refusals.";
    this.host.report(
      Object.assign(new KvorumError("aborted", problem, hint), { cause: errorOf(error) }),
      this.name,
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
    for (const work of started) {
      if (cancelled.has(work.id) && !this.host.definition.endings.has(work.method)) continue;
      startWork(this.host, this.#loaded.needSchedule(), work);
      this.#loaded.isBlank = false;
    }
    for (const id of cancelled) endWork(this.host, this.#loaded.needSchedule(), id, { outcome: "cancelled" });
    workDraft.reset();
  }

  // Timers

  #saveTimers({ timerDraft, isErasurePending }: Run): void {
    if (timerDraft === null || isErasurePending) return;
    for (const [name, timer] of timerDraft.changes) {
      if (timer === null) this.#schedule?.timers.remove(name);
      else {
        const [saved, now] = [{ ...timer, id: this.#newId() }, this.host.time()];
        if (saved.at < now) setLateAt.set(saved, now);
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
    const at = Math.min(this.host.time() + delayAfter(failures, RETRIES), run.timers.repeatsAt);
    this.#schedule!.timers.set({ ...timer, id: this.#newId(), at, failures });
    this.waiting.noteTimer(timer, whyOf(error, "failing"));
  }

  /** Sets the clock for the next timer, or for an earlier wake, which then has to move on. */
  #arm(): void {
    const { host } = this;
    const { timers } = this.#schedule!;
    if (this.#paused.length > 0)
      this.#paused = this.#paused.filter(({ name, id }) => timers.get(name)?.id === id);
    // A paused timer keeps the wake in the past.
    const wake = this.#paused.length > 0 ? null : this.#schedule!.wake;
    const next =
      this.#paused.length > 0 ? timers.nextExcept(new Set(this.#paused.map(({ id }) => id))) : timers.next;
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
      else {
        this.#armed!.timer = null;
        host.take(this.name, this.#timerTask(timer));
      }
    });
    this.#armed = { id, at, handle, timer };
  }

  /** It counts no bytes, so that an object can queue it by itself. */
  #timerTask(timer: Timer): Task {
    const readyAt = Math.max(setLateAt.get(timer) ?? timer.at, this.#loadedAt);
    return { kind: "timer", timer, readyAt, ...event(`alarm ${timer.id}`, timer.at), bytes: 0 };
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

/** Whether the index entry with this id is still valid. */
export const needsEntry = (id: string, { alarm, wake, waiting }: Progress): boolean =>
  id === alarm?.id || id === wake?.id || id === waiting?.id;
