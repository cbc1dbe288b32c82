/** The stored timers of one object. */
import type { Alarm } from "../../../api/objects/served.ts";
import { countWhile } from "../../../core/algorithms/search.ts";
import { type Records, recordsIn } from "../base/records.ts";
import type { StoredFields } from "../base/fields.ts";
import type { Recurrence } from "./due-times.ts";

/** The name and the method of the timer that `setAlarm` sets. It is stored in the progress. */
export const ALARM = "onAlarm";
export const NO_ARGUMENTS = "[]";
/** The time of an ending whose work has not ended. It still fits into its part of the index of due objects. */
export const NEVER: number = 2 ** 47;
/** The time of a retry that only an operator starts. */
export const BY_HAND: number = NEVER - 1;
const FEW = 4;

/** What a method of the option `endings` learns of its background work. */
export interface EndedWork {
  /** What `start` returned. */
  readonly id: string;
  /** The name of the generator. */
  readonly method: string;
  /** `timed-out`: by `streamTimeout`. `discarded`: by an operator. `unknown`: under code without this ending. */
  readonly outcome: "returned" | "threw" | "cancelled" | "timed-out" | "discarded" | "unknown";
  /** After `threw`: the first 1,000 characters of the error's message. */
  readonly error?: string | undefined;
}

export interface Timer extends Alarm {
  readonly name: string;
  readonly method: string;
  readonly args: string;
  /** The signature of the method in the class that set the timer, if it has arguments. */
  readonly signature?: string | undefined;
  readonly schedule?: Recurrence;
  /** The end of the method that has set it, if its time had passed by then. It is not stored. */
  readonly setAt?: number | undefined;
  /** The id of the refused message whose `onRefused` this runs. Such a timer is not the user's. */
  readonly refused?: number;
  /** The background work whose ending this runs, and who started it. Such a timer is not the user's either. */
  readonly ending?: {
    readonly ended: EndedWork;
    readonly caller: string | undefined;
    readonly onBehalfOf: string | undefined;
    /** That of the work. Servers up to 1.4.0 do not store it. */
    readonly startedAt?: number;
  };
  /** It is not stored, and only begins the background work with its id. */
  readonly isWork?: true;
}

/** No name of a user's timer has a NUL. */
export const timerOfRefused = (id: number): string => `\0${id}`;

export const isOfUser = ({ refused, ending }: Omit<Timer, "id">): boolean =>
  (refused ?? ending) === undefined;

/** The name of the timer that runs the ending of this work. */
export const timerOfEnding = (work: string): string => `\0${work}`;

/** A timer is due no earlier than the end of the method that set it, so a call that came meanwhile can cancel it. */
export const dueAt = ({ at, setAt = at }: Timer): number => Math.max(at, setAt);

/** The order in which timers run. */
export const compareTimers = (one: Timer, other: Timer): number =>
  dueAt(one) - dueAt(other) ||
  Number(one.ending === undefined) - Number(other.ending === undefined) ||
  one.at - other.at;

export class TimerTable {
  alarm: Alarm | null;
  /** The number of the user's timers, and the characters of their arguments. */
  count = 0;
  length = 0;
  readonly #records: Records;
  readonly #timers = new Map<string, Timer>();
  /** Null until there is one, as in most objects. */
  #endings: Set<Timer> | null = null;
  /** In the order in which they are to run. */
  readonly #sorted: Timer[] = [];

  constructor(records: Records, stored: StoredFields, alarm: Alarm | null) {
    this.#records = records;
    this.alarm = alarm;
    for (const timer of recordsIn<Timer>(stored, "timer").values()) this.#insert(timer);
    if (alarm !== null) this.#insert({ ...alarm, name: ALARM, method: ALARM, args: NO_ARGUMENTS });
  }

  /** The earliest but for the alarm. */
  get nextNamed(): Timer | null {
    return this.#sorted.find(({ name }) => name !== ALARM) ?? null;
  }

  /** The ids of the named timers. Undefined if there are none, or too many to write with each commit. */
  get fewIds(): string[] | undefined {
    if (this.#timers.size > FEW || this.nextNamed === null) return undefined;
    return [...this.#timers.values()].filter(({ name }) => name !== ALARM).map(({ id }) => id);
  }

  get next(): Timer | null {
    return this.#sorted[0] ?? null;
  }

  get endings(): Timer[] {
    return [...(this.#endings ?? [])];
  }

  /** The endings whose work has ended. */
  get pendingEndings(): Timer[] {
    return this.endings.filter(({ at }) => at !== NEVER);
  }

  /** The earliest but for those with these ids. */
  nextExcept(ids: ReadonlySet<string>): Timer | null {
    return this.#sorted.find(({ id }) => !ids.has(id)) ?? null;
  }

  get(name: string): Timer | undefined {
    return this.#timers.get(name);
  }

  all(): Iterable<Timer> {
    return this.#timers.values();
  }

  /** The names of the user's timers. */
  names(): string[] {
    return [...this.#timers.values()].flatMap((timer) => (isOfUser(timer) ? timer.name : []));
  }

  set(timer: Timer): void {
    const { name, at, id, failures, firstAt } = timer;
    this.remove(name);
    this.#insert(timer);
    if (name === ALARM) this.alarm = { at, id, failures, firstAt };
    else this.#records.put("timer", id, timer.setAt === undefined ? timer : { ...timer, setAt: undefined });
  }

  remove(name: string): void {
    const timer = this.#timers.get(name);
    if (timer === undefined) return;
    this.#timers.delete(name);
    this.#endings?.delete(timer);
    this.#count(timer, -1);
    const first = countWhile(this.#sorted, (other) => compareTimers(other, timer) < 0);
    this.#sorted.splice(this.#sorted.indexOf(timer, first), 1);
    if (name === ALARM) this.alarm = null;
    else this.#records.remove("timer", timer.id);
  }

  erase(): void {
    for (const name of this.names()) this.remove(name);
    for (const { name } of this.endings) this.remove(name);
  }

  #insert(timer: Timer): void {
    this.#timers.set(timer.name, timer);
    if (timer.ending !== undefined) (this.#endings ??= new Set()).add(timer);
    this.#count(timer, 1);
    this.#sorted.splice(
      countWhile(this.#sorted, (other) => compareTimers(other, timer) <= 0),
      0,
      timer,
    );
  }

  #count(timer: Timer, sign: 1 | -1): void {
    if (!isOfUser(timer)) return;
    this.count += sign;
    this.length += sign * timer.args.length;
  }
}
