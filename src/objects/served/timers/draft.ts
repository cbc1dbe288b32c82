/** The timers as one run sees them: the stored ones, and its own changes, which count once it returns. */
import { checkOptions, type OptionNames } from "../../../client/calls/check-options.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Definition } from "../../classes/definition.ts";
import { encodeArguments } from "../../classes/encoding.ts";
import { refusal } from "../../state/errors.ts";
import { firstTime, timeAfter, type TimerTime } from "./due-times.ts";
import { ALARM, isOfUser, NO_ARGUMENTS, type Timer, type TimerTable } from "./table.ts";

export interface TimerOptions extends TimerTime {
  /** The method to run, which callers need not be allowed to call. Default: the timer's name. */
  readonly method?: string;
  readonly args?: readonly unknown[];
}

export interface TimerInfo extends Pick<TimerTime, "every" | "cron" | "timeZone"> {
  readonly name: string;
  readonly method: string;
  /** When it is due next, in milliseconds since 1970. */
  readonly at: number;
  /** How often in a row its method has thrown. */
  readonly failures: number;
}

export interface Timers {
  /**
   * Sets a timer in place of any of this name. Setting the same `every` or `cron` again keeps its pace. Throws
   * `too-large` past 10,000 timers or 4 MiB of their arguments.
   */
  set(name: string, options: TimerOptions): void;
  /** Returns whether there was such a timer. */
  cancel(name: string): boolean;
  get(name: string): TimerInfo | undefined;
  /** The earliest first. */
  list(): TimerInfo[];
}

const TIMER_OPTIONS: OptionNames<TimerOptions> = {
  at: "time when",
  after: "delay in",
  every: "interval",
  cron: "pattern",
  timeZone: "tz",
  method: "call",
  args: "arguments data",
};

const MAX_TIMERS = 10_000;
const MAX_ARGUMENTS_LENGTH = 4 * 2 ** 20;
const MAX_NAME_LENGTH = 512;

/** What a draft needs of its run. */
export interface Drafting {
  readonly startedAt: number;
  readonly definition: Definition;
  readonly erases: boolean;
  readonly onBehalfOf: string | undefined;
  /** Throws unless the run may still change something. */
  check(what: string): void;
}

type Unsaved = Omit<Timer, "id">;

const badRequest = (problem: string): KvorumError => new KvorumError("bad-request", problem);

export class TimerDraft implements Timers {
  /** Null cancels. */
  readonly changes = new Map<string, Unsaved | null>();
  /** When the ringing timer is due again. */
  repeatsAt = Infinity;
  readonly #run: Drafting;
  readonly #table: TimerTable | undefined;
  #count = 0;
  #length = 0;

  constructor(run: Drafting, table: TimerTable | undefined) {
    this.#run = run;
    this.#table = table;
    this.reset();
  }

  get #stored(): TimerTable | undefined {
    return this.#run.erases ? undefined : this.#table;
  }

  /** Starts from the stored timers, or after `erase()` from none. */
  reset(): void {
    this.changes.clear();
    this.#count = this.#stored?.count ?? 0;
    this.#length = this.#stored?.length ?? 0;
  }

  /** The run is this timer's. Times that were missed are skipped. */
  ring(timer: Timer, now: number): void {
    const at = timer.schedule === undefined ? Infinity : timeAfter(timer.schedule, Math.max(now, timer.at));
    this.repeatsAt = at;
    this.#change(timer.name, at === Infinity ? null : { ...timer, at, firstAt: undefined, failures: 0 });
  }

  set(name: string, options: TimerOptions): void {
    const { definition, startedAt } = this.#run;
    this.#run.check("timers");
    if (typeof name !== "string" || name === "" || name.length > MAX_NAME_LENGTH || name.includes("\0"))
      throw badRequest(`A timer's name has 1 to ${MAX_NAME_LENGTH} characters, and no NUL.`);
    if (typeof options !== "object" || options === null)
      throw badRequest('A timer needs options: timers.set("expire", { after: 1000 }).');
    checkOptions(options, TIMER_OPTIONS);
    const { method = name, args: given = [] } = options;
    if (!definition.has(method))
      throw badRequest(
        `${definition.name} has no method "${method}". Name the timer's in the option method.`,
      );
    if (definition.isStream(method))
      throw badRequest(`${method}() streams, and a timer has nobody to read that.`);
    if (!Array.isArray(given)) throw badRequest("args is the array of the method's arguments.");
    const args = encodeArguments(given, definition.maxArgumentBytes, definition.classes);
    definition.checkArguments(method, args);
    const time = firstTime(options, startedAt);
    if (name === ALARM && (method !== ALARM || args !== NO_ARGUMENTS || time.schedule !== undefined))
      throw badRequest(`The timer "${ALARM}" is the alarm, which takes only at or after. Use another name.`);
    const signature = name === ALARM ? undefined : definition.storedSignature(method, given);
    const old = this.#find(name);
    if (old?.schedule === undefined || !hasSchedule(infoOf(old), options))
      this.#change(name, { ...time, name, method, args, signature, failures: 0 });
    else if (old.method !== method || old.args !== args || old.signature !== signature)
      this.#change(name, { ...old, method, args, signature });
  }

  cancel(name: string): boolean {
    this.#run.check("timers");
    if (this.#find(name) === undefined) return false;
    this.#change(name, null);
    return true;
  }

  get(name: string): TimerInfo | undefined {
    const timer = this.#find(name);
    return timer === undefined ? undefined : infoOf(timer);
  }

  list(): TimerInfo[] {
    const names = new Set([...(this.#stored?.names() ?? []), ...this.changes.keys()]);
    return [...names].flatMap((name) => this.get(name) ?? []).sort((a, b) => a.at - b.at);
  }

  #find(name: string): Unsaved | undefined {
    const timer = this.changes.has(name) ? this.changes.get(name) : this.#stored?.get(name);
    return timer && isOfUser(timer) ? timer : undefined;
  }

  #change(name: string, timer: Unsaved | null): void {
    const old = this.#find(name);
    const count = this.#count + Number(timer !== null) - Number(old !== undefined);
    const length = this.#length + (timer?.args.length ?? 0) - (old?.args.length ?? 0);
    if (count > Math.max(MAX_TIMERS, this.#count) || length > Math.max(MAX_ARGUMENTS_LENGTH, this.#length)) {
      const problem = `An object has at most ${MAX_TIMERS} timers, with 4 MiB of arguments. Cancel some.`;
      throw refusal(new KvorumError("too-large", problem));
    }
    this.#count = count;
    this.#length = length;
    this.changes.set(name, timer);
  }
}

const hasSchedule = (timer: TimerInfo, { every, cron, timeZone }: TimerTime): boolean =>
  timer.every === every && timer.cron === cron && timer.timeZone === timeZone;

function infoOf({ name, method, at, failures, schedule }: Unsaved): TimerInfo {
  const repeats = schedule !== undefined && "every" in schedule ? { every: schedule.every } : schedule;
  return { name, method, at, failures, ...repeats };
}
