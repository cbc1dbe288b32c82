/** When a timer is due. */
import type { Alarm } from "../../../api/objects/served.ts";
import { nextTime, parseCron, parseOffsets, type Refuse } from "../../../api/types/queue/cron.ts";
import { refuseAmbiguous } from "../../../api/types/queue/cron-dialects.ts";
import { isInSeconds } from "../../../api/types/queue/limits.ts";
import { offsetsOf } from "../../../api/types/queue/zones.ts";
import { KvorumError } from "../../../core/errors.ts";

/** Exactly one of `at`, `after`, `every` and `cron`. */
export interface TimerTime {
  /** Once, at this time, in milliseconds since 1970. */
  readonly at?: number | Date;
  /** Once, this many milliseconds after `now`. */
  readonly after?: number;
  /** At this interval in milliseconds, from `now` on. At least 10. */
  readonly every?: number;
  /** `[second] minute hour day month weekday`, as for the schedules of queues. */
  readonly cron?: string;
  /** The time zone of `cron`, such as `Europe/Oslo`. Default: UTC. */
  readonly timeZone?: string;
}

export type Recurrence =
  | { readonly every: number; readonly from: number }
  | { readonly cron: string; readonly timeZone?: string };

const MIN_INTERVAL_MS = 10;
const MAX_CRON_LENGTH = 1024;

const refuse: Refuse = (problem, word) => {
  const subject = word === undefined ? "" : `${JSON.stringify(word)} `;
  throw new KvorumError("bad-request", `A timer cannot be set: ${subject}${problem}.`);
};

export const isTime = (value: unknown): value is number =>
  typeof value === "number" && Math.abs(value) <= Number.MAX_SAFE_INTEGER;

/** Throws `bad-request`. */
export function firstTime(
  time: TimerTime,
  now: number,
): { readonly at: number; readonly schedule?: Recurrence } {
  const { at, after, every, cron, timeZone } = time;
  if ([at, after, every, cron].filter((each) => each !== undefined).length !== 1)
    refuse("give one of at, after, every and cron, such as { after: 1000 }");
  if (cron !== undefined) {
    if (typeof cron !== "string" || cron.length > MAX_CRON_LENGTH)
      refuse('cron is a text, such as "0 9 * * mon"');
    refuseAmbiguous(cron, timeZone, refuse);
    const schedule = { cron, ...(timeZone !== undefined && { timeZone }) };
    const first = timeAfter(schedule, now);
    return first === Infinity ? refuse("is never due", cron) : { at: first, schedule };
  }
  if (timeZone !== undefined) refuse("timeZone goes with cron");
  if (every !== undefined) {
    if (!isTime(every) || every < MIN_INTERVAL_MS)
      refuse(`every is milliseconds, at least ${MIN_INTERVAL_MS}`);
    return { at: Math.ceil(now + every), schedule: { every, from: now } };
  }
  const given = at instanceof Date ? at.getTime() : (at ?? after);
  // A test's clock may start at 0.
  if (!isTime(given) || (after === undefined && isInSeconds(given) && now > 0 && !isInSeconds(now)))
    refuse("at is a Date or milliseconds (not seconds) since 1970, and after is milliseconds");
  return { at: Math.max(now, Math.ceil(at === undefined ? now + given : given)) };
}

/** Throws `bad-request` for a time zone that this process does not know. */
export function timeAfter(schedule: Recurrence, time: number): number {
  if ("every" in schedule)
    return Math.ceil(time + schedule.every - ((time - schedule.from) % schedule.every));
  const { cron, timeZone } = schedule;
  const offsets =
    timeZone === undefined
      ? "0"
      : (offsetsOf(timeZone, time) ?? refuse('is no time zone. Use a name such as "Europe/Oslo"', timeZone));
  return nextTime(parseCron(cron, refuse), parseOffsets(offsets, refuse), time);
}

/** A retry keeps the time of the run that has failed. A repeating timer's next regular time begins a new run. */
export function firstDueTime(timer: Alarm & { readonly schedule?: Recurrence }): number {
  const { at, firstAt, schedule } = timer;
  if (firstAt === undefined) return at;
  return schedule !== undefined && timeAfter(schedule, at - 1) === at ? at : firstAt;
}
