/** The waiting tasks of one object, and the choice of the next. ORDER.md has the rules and their reasons. */
import { invariant } from "../../../core/assert.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { compareTimers, dueAt } from "../timers/table.ts";
import { FairOrder, LONG_QUEUE } from "./fair-order.ts";
import {
  type CallTask,
  isTimer,
  type ObjectHost,
  type SocketTask,
  type Task,
  type TimerTask,
} from "./tasks.ts";

/** How long timers may keep calls waiting. A time and not a number of timers, since each may await a slow service. */
export const MAX_TIMERS_MS = 1000;

/** The generators that are on their way to a `yield` (../streams/generators.ts). */
export interface Stepping {
  /** Whether the task cannot start before they have got there. */
  delays(task: Task): boolean;
  /** The first of these tasks that may pass one which is delayed. */
  passing(tasks: readonly Task[]): Task | undefined;
}

/** To the order, an event of a socket is a call. */
type Call = CallTask | SocketTask;

const isCall = (task: Task): task is Call => task.kind === "call" || task.kind === "socket";

export class TaskOrder {
  readonly #host: ObjectHost;
  /** The timers and endings that are due, the earliest first. Nearly always there is at most one. */
  readonly #timers: TimerTask[] = [];
  #others: Task[] = [];
  /** Null while the queue is short. */
  #turns: FairOrder | null = null;
  /** The cluster's time since which timers have started ahead of a waiting call, with no call between them. */
  #heldSince: number | null = null;
  /** The calls that have arrived by this time pass all timers. */
  #passingUntil = -Infinity;
  #wasLastInternal = false;

  constructor(host: ObjectHost) {
    this.#host = host;
  }

  get length(): number {
    return this.#timers.length + this.#others.length;
  }

  get timers(): readonly TimerTask[] {
    return this.#timers;
  }

  get others(): readonly Task[] {
    return this.#others;
  }

  /** Undefined if all have to wait for a generator. */
  next(stepping: Stepping | null): Task | undefined {
    if (this.#others.length >= LONG_QUEUE) this.#turns?.giveTurn(this.#others, this.#now);
    const [timer, other] = [this.#timers[0], this.#others[0]];
    const inTurn = timer !== undefined && this.#isTurnOf(timer, other) ? timer : other!;
    if (stepping?.delays(inTurn) !== true) return inTurn;
    const passing = stepping.passing(this.#others);
    const passesTimer = timer !== undefined && passing?.kind === "call" && this.#precedes(timer, passing);
    return passesTimer && !stepping.delays(timer) ? timer : passing;
  }

  #isTurnOf(timer: TimerTask, other: Task | undefined): boolean {
    // Steps of generators and receipts of messages take turns with timers, so that neither starves.
    if (other !== undefined && !isCall(other) && !this.#wasLastInternal) return false;
    const call = this.#others.find(isCall);
    return call === undefined || this.#precedes(timer, call);
  }

  #precedes({ timer }: TimerTask, call: Call): boolean {
    // The socket was closed when its former owner ended.
    if (call.kind === "socket" && call.connection === null) return false;
    const [time, arrivedAt] = [this.#host.time(), this.#arrivalOf(call)];
    if (time - Math.max(this.#heldSince ?? time, arrivedAt) >= MAX_TIMERS_MS) this.#passingUntil = time;
    if (arrivedAt <= this.#passingUntil) return false;
    if (timer.ending !== undefined && timer.failures === 0) return true;
    return dueAt(timer) < (hasOwnStamp(call) ? Math.min(call.stamp, arrivedAt) : arrivedAt);
  }

  /** Takes out the task that is going to start. */
  take(task: Task): void {
    invariant(this.remove(task), "A task starts that has not waited.");
    this.#turns?.onStart(task, this.#now);
    this.#wasLastInternal = !isTimer(task) && !isCall(task);
    if (isCall(task)) this.#heldSince = null;
    else if (isTimer(task))
      this.#heldSince = this.#others.some(isCall) ? (this.#heldSince ?? this.#host.time()) : null;
  }

  add(task: Task): void {
    if (this.#others.length < LONG_QUEUE) this.#turns = null;
    if (isTimer(task)) this.#addTimer(task);
    else if (task.kind === "call" && this.#others.length >= LONG_QUEUE)
      (this.#turns ??= new FairOrder()).insert(this.#others, task);
    else this.#others.push(task);
  }

  /** Whether a new call would wait ahead of another. */
  wouldPass(task: CallTask): boolean {
    return this.#turns?.passes(this.#others, task) === true;
  }

  /** Tasks that have to run again return to the front, in their order. */
  putBack(tasks: readonly Task[]): void {
    if (tasks.length === 0) return;
    for (const task of tasks) if (isTimer(task)) this.#addTimer(task);
    this.#others = [...tasks.filter((task) => !isTimer(task)), ...this.#others];
  }

  /** False if the task does not wait here. */
  remove(task: Task): boolean {
    const tasks: Task[] = isTimer(task) ? this.#timers : this.#others;
    const at = tasks.indexOf(task);
    if (at === 0) tasks.shift();
    else if (at > 0) tasks.splice(at, 1);
    return at >= 0;
  }

  takeAll(): Task[] {
    this.#heldSince = null;
    return [...this.#timers.splice(0), ...this.#others.splice(0)];
  }

  #addTimer(task: TimerTask): void {
    this.#timers.push(task);
    this.#timers.sort((one, other) => compareTimers(one.timer, other.timer));
  }

  #arrivalOf(call: Call): number {
    return call.kind === "socket" ? call.stamp : this.#host.time() - Math.ceil(this.#now - call.receivedAt);
  }

  get #now(): Millis {
    return this.#host.caller.driver.clock.now();
  }
}

/** A page or a user with only the role `call` could backdate its stamp, and a method's call has that of its cause. */
const hasOwnStamp = (call: Call): boolean =>
  call.kind === "call" &&
  call.request.origin === "" &&
  (call.request.caller ?? call.request.user) === undefined;
