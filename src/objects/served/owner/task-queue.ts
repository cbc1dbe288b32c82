/** The open tasks of one object: which may run, so that no call runs twice. `order.ts` chooses the next. */
import { AGAIN, type Answer, bytesOfText, LOST, refusal } from "../../../api/objects/messages.ts";
import { KvorumError } from "../../../core/errors.ts";
import { isPairedJoin, VISIT_OVER } from "../../classes/visit-calls.ts";
import { failed, positioned } from "../network/answers.ts";
import { MAX_QUEUED_CALLS } from "../options.ts";
import { type Stepping, TaskOrder } from "./order.ts";
import { needsEntry, type ScheduleRunner } from "./schedule-runner.ts";
import { KeptReplies } from "../storage/kept-replies.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import {
  callId,
  type CallTask,
  isAwaitedCall,
  isCopyOf,
  isTimer,
  isUnawaited,
  mayBeRefused,
  type ObjectHost,
  type Task,
} from "./tasks.ts";
import { TasksAside, type Wait } from "./waits.ts";

/** A circle among more calls than this ends by their timeouts. */
const MAX_WAITERS = 256;
/** A reader that is forgotten has to repeat its next call at worst. */
const KNOWN_READERS = 1024;

export interface QueueOwner {
  readonly name: string;
  readonly host: ObjectHost;
  readonly loaded: LoadedState | null;
  readonly crashes: {
    onSettled(task: Task, answer: Answer | null): void;
    clear(task: Task, hasRun?: boolean): void;
    endPause(work: { readonly method: string; readonly args: string }): void;
  };
  readonly activation: { confirm(): Promise<boolean> } | null;
  guard(step: () => unknown): void;
  resume(): void;
}

const isFirstTry = (task: Task): boolean => isTimer(task) && !task.verdict;

export class TaskQueue {
  /** Why none of them starts, although no method runs. */
  wait: Wait | null = null;
  readonly #object: QueueOwner;
  readonly #order: TaskOrder;
  #aside: TasksAside | null = null;
  /** The tasks that wait, run or commit, by id. Null without any, since most objects of a server are idle. */
  #open: Map<string, Task> | null = null;
  #reads: CallTask[] | null = null;
  /** By origin, the last read that came in its turn. No stored reply tells that to the call after it. */
  #lastReads: Map<string, number> | null = null;
  #handedOver: ReadonlySet<Task> | null = null;

  constructor(object: QueueOwner) {
    this.#object = object;
    this.#order = new TaskOrder(object.host);
  }

  /** Reads are among them only while the object is not loaded. */
  get waiting(): readonly Task[] {
    return [...this.#order.timers, ...this.#order.others];
  }

  /** The same without timers, and without a copy. */
  get calls(): readonly Task[] {
    return this.#order.others;
  }

  get length(): number {
    return this.#order.length;
  }

  get hasTimer(): boolean {
    return this.#order.timers.length > 0;
  }

  /** Whether nobody waits for any of its tasks. */
  get isUnawaited(): boolean {
    return this.#reads === null && this.#order.others.every(isUnawaited);
  }

  get isIdle(): boolean {
    return this.#open === null && this.length === 0 && this.#aside === null;
  }

  /** The calls whose method has yet to start, including reads and those that are set aside. */
  get waitingCalls(): number {
    let count = 0;
    for (const task of this.#open?.values() ?? [])
      if (isAwaitedCall(task) && !task.hasRun && task.measurement === undefined) count++;
    return count;
  }

  has(task: Task): boolean {
    return this.#open?.has(task.id) ?? false;
  }

  /** Returns the open task that this is, or is a copy of. */
  add(task: Task): Task | null {
    const { host, name, loaded } = this.#object;
    const known = this.#open?.get(task.id);
    if (known === undefined) {
      if (this.#hasRoomFor(task) || !mayBeRefused(task)) return this.admit(task) ? task : null;
      const detail = `${MAX_QUEUED_CALLS} calls wait for ${JSON.stringify(name)}.`;
      host.settle(task, refusal(new KvorumError("overloaded", detail)));
    } else if (known.kind !== "call" || task.kind !== "call") host.settle(task, null);
    // Once the first has committed, its stored reply tells whether they differ.
    else if (!isCopyOf(task, known)) host.settle(task, AGAIN);
    else {
      host.settle(task, null);
      const isResent = known.from === task.from && known.request.number === task.request.number;
      known.copies = task.copies + (isResent ? known.copies + 1 : 0);
      known.request = task.request;
      known.from = task.from;
      if (known.isRead && loaded !== null) this.#noteRead(known, loaded);
      return known;
    }
    return null;
  }

  /** A caller that has filled the queue does not lock the others out. */
  #hasRoomFor(task: Task): boolean {
    const count = task.kind === "call" && task.isRead ? (this.#open?.size ?? 0) : this.length;
    if (count < MAX_QUEUED_CALLS) return true;
    return count < 2 * MAX_QUEUED_CALLS && task.kind === "call" && this.#order.wouldPass(task);
  }

  /** The task to start now, if any can. A due timer joins the queue here, since the clock rings only between turns. */
  next(schedule: ScheduleRunner | null, stepping: Stepping | null): Task | undefined {
    const due = schedule?.dueTimer();
    if (due && !this.has(due)) this.admit(due);
    for (let first; (first = this.#order.timers[0]) !== undefined && schedule?.isObsolete(first) !== false;)
      this.drop(first);
    return this.length === 0 ? undefined : this.#order.next(stepping);
  }

  /** Takes out a waiting task in order to start it. */
  take(task: Task): void {
    this.#order.take(task);
  }

  /** Has tasks that were taken out run before all others, in this order. */
  putBack(tasks: readonly Task[]): void {
    this.#order.putBack(tasks);
  }

  /** Takes a task out without settling it. False if it does not wait here. */
  remove(task: Task): boolean {
    return this.#order.remove(task);
  }

  /** Settles a waiting task that nobody needs any more. */
  drop(task: Task): void {
    this.#order.remove(task);
    this.settle(task, null);
  }

  /** Settles all that wait. */
  turnAway(answerTo: (task: Task) => Answer): void {
    for (const task of this.#order.takeAll()) this.settle(task, answerTo(task));
  }

  /** Queues the task, or settles it if it need not or must not run. An unloaded object cannot tell yet. */
  admit(task: Task): boolean {
    const { loaded } = this.#object;
    const answer = loaded === null ? undefined : this.#answerOf(task, loaded);
    if (answer !== undefined) {
      if (answer?.position !== undefined && task.kind === "call" && task.request.origin !== "")
        this.#replay(task, answer);
      else this.settle(task, answer);
      return false;
    }
    (this.#open ??= new Map()).set(task.id, task);
    if (loaded === null || task.kind !== "call") this.#order.add(task);
    else if (task.isRead) {
      this.#noteRead(task, loaded);
      (this.#reads ??= []).push(task);
    } else {
      this.#order.add(task);
      if (task.request.idempotencyKey !== undefined)
        (loaded.kept ??= new KeptReplies(this.#object)).lookUp(task);
    }
    return true;
  }

  /** A restore brings back a method that makes the same call, and has taken back its reply unless this state is current. */
  #replay(task: CallTask, answer: Answer): void {
    const { activation, host, crashes } = this.#object;
    this.#object.guard(async () => {
      const isCurrent = await activation!.confirm();
      // Not `settle`, since another copy may be open by then.
      crashes.onSettled(task, answer);
      host.settle(task, isCurrent ? answer : LOST);
    });
  }

  /** Judges the waiting tasks anew, after an attempt to load. */
  admitAgain(): void {
    const now = this.#object.host.caller.driver.clock.now();
    const tasks = this.#order.takeAll();
    this.#lastReads = null;
    for (const { id } of tasks) this.#open?.delete(id);
    for (const task of tasks) {
      if (this.#object.loaded === null && task.kind === "call" && task.deadline <= now)
        this.settle(task, null);
      else this.admit(task);
    }
  }

  /** A `delete` that may run before the other tasks. One with an idempotency key would need a look-up first. */
  dueDeletion(loaded: LoadedState): CallTask | undefined {
    const now = this.#object.host.caller.driver.clock.now();
    const calls = this.calls.filter((task) => task.kind === "call");
    return calls.find(
      (task) =>
        task.request.kind === "delete" &&
        task.request.idempotencyKey === undefined &&
        task.deadline > now &&
        calls.find(({ origin }) => origin === task.origin) === task &&
        this.#answerOf(task, loaded) === undefined,
    );
  }

  /** Lets others pass the task, and the later ones of its sender. `onOver` is called if the wait ends by itself. */
  setAside(task: Task, wait: Wait, onOver: () => void): void {
    (this.#aside ??= new TasksAside(this.#object.host, this.#object.name)).add(task, wait, onOver);
  }

  /** Null unless an earlier task of its sender is set aside. */
  waitBehind(task: Task): Wait | null {
    return this.#aside?.waitOf(task) ?? null;
  }

  takeAside(): Task[] {
    const tasks = this.#aside?.close() ?? [];
    this.#aside = null;
    return tasks;
  }

  takeReads(): CallTask[] | null {
    const reads = this.#reads;
    this.#reads = null;
    return reads;
  }

  /**
   * Gives the open calls to the successor of a broken object, where the culprit fails without running.
   * Without a culprit, the same error might come at once, so callers are told to try again.
   */
  handOver(successor: TaskQueue | null, culprit: Task | undefined, problem: string): void {
    const tasks = new Set(this.#open?.values());
    const moves = successor !== null && culprit !== undefined && tasks.has(culprit);
    for (const task of tasks) {
      if (task.kind === "call") task.isInDoubt ||= task.hasRun;
      if (task === culprit && task.kind === "call" && (task.isRead || task.verdict !== null))
        this.settle(task, refusal(new KvorumError("internal", problem)));
      else if (moves && (task.kind === "call" || (task === culprit && isFirstTry(task))))
        successor.admit(task);
      else this.settle(task, AGAIN);
    }
    [this.#handedOver, this.#reads] = [tasks, null];
    if (moves) culprit.verdict ??= new Error(problem);
  }

  settle(task: Task, answer: Answer | null): void {
    if (this.#handedOver?.has(task) === true) return;
    this.#open?.delete(task.id);
    if (this.#open?.size === 0) this.#open = null;
    if (task.kind === "call") task.key?.release();
    this.#object.crashes.onSettled(task, answer);
    const isReply = answer === null || answer.kind === "returned" || answer.kind === "threw";
    this.#object.host.settle(task, !isReply && task.kind === "call" && task.hasRun ? LOST : answer);
  }

  /** The running calls of other objects that wait for this one. */
  waiters(running: Task | undefined): readonly string[] {
    const waiters = new Set<string>();
    for (const task of this.#open?.values() ?? []) {
      if (task.kind !== "call" || task.isRead || (task.hasRun && task !== running)) continue;
      for (const waiter of task.request.waiters) if (waiters.size < MAX_WAITERS) waiters.add(waiter);
    }
    return [...waiters];
  }

  /** Undefined: it is to run. Null: nobody waits for it. */
  #answerOf(task: Task, loaded: LoadedState): Answer | null | undefined {
    const { replies } = loaded;
    if (task.kind === "due") return needsEntry(task.id, loaded.progress) ? null : undefined;
    if (task.kind !== "call") return undefined;
    const { origin, sequence, args, request } = task;
    if (task.isRead) return args === null ? AGAIN : undefined;
    const stored = replies.find(origin, sequence);
    if (stored !== undefined) {
      if (stored.digest === task.digest) return positioned(stored.answer, stored.call);
      if (args === null) return AGAIN;
      const detail = `The method that calls ${request.method}() ran before, and then made another call in its place.`;
      return failed("idempotency-mismatch", detail);
    }
    // A leave that is still open may fail to commit.
    if (isPairedJoin(origin, sequence) && !this.#open?.has(callId(origin, sequence + 1))) {
      const isOver = task.stamp <= replies.horizon || replies.isAcknowledged(origin, sequence);
      if (isOver) return failed(VISIT_OVER.code, VISIT_OVER.message);
    }
    if (replies.isAcknowledged(origin, sequence))
      return request.origin === ""
        ? null
        : refusal(new KvorumError("unknown", "Its caller has settled it, and its reply is forgotten."));
    if (task.stamp <= replies.horizon) return { kind: "too-old", body: bytesOfText(String(replies.horizon)) };
    return this.#isInTurn(task, loaded) && args !== null ? undefined : AGAIN;
  }

  #isInTurn({ origin, request: { after } }: CallTask, { replies }: LoadedState): boolean {
    if (after === 0) return true;
    const before = this.#open?.get(callId(origin, after));
    return (
      (before?.kind === "call" && !before.isRead) ||
      after <= (this.#lastReads?.get(origin) ?? 0) ||
      replies.find(origin, after) !== undefined ||
      replies.isAcknowledged(origin, after)
    );
  }

  #noteRead(task: CallTask, loaded: LoadedState): void {
    const { origin, sequence, request } = task;
    if (request.kind !== "call" || !this.#isInTurn(task, loaded)) return;
    if (this.#lastReads === null || this.#lastReads.size > KNOWN_READERS) this.#lastReads = new Map();
    if (sequence > (this.#lastReads.get(origin) ?? 0)) this.#lastReads.set(origin, sequence);
  }
}
