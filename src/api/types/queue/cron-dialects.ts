/**
 * A new schedule or timer is refused if the dialects of cron disagree about it, or if it runs at other times than it
 * seems to say. Stored ones never come here, and keep the meaning that `cron.ts` gives them.
 */
import { zoneAmbiguity } from "../../../core/text/times.ts";
import { parseCron, type Refuse } from "./cron.ts";

/** By field: how many values its cycle has, and the last. Months differ in length, so no step divides their days. */
const CYCLES = [60, 60, 24, 1, 12, 7];
const LAST = [59, 59, 23, 31, 12, 6];
const DAY = 3;
const WEEKDAY = 5;

/** Queues apply log entries by this, so a further refusal needs a cluster version. */
export function refuseAmbiguous(expression: string, zone: string | undefined, refuse: Refuse): void {
  const doubt = zone === undefined ? null : zoneAmbiguity(zone);
  if (doubt !== null) refuse(doubt, zone);
  const fields = expression.trim().split(/\s+/);
  if (/=|@every/i.test(expression)) refuse("has a zone or an interval: give it as an option", expression);
  if (fields.length === 5) fields.unshift("0");
  // AWS writes "minute hour day month weekday year", always with a question mark, which then lands in our hour or month.
  if (fields.length === 7 || fields.some((field, at) => field.includes("?") && at !== DAY && at !== WEEKDAY))
    refuse("has a year, as in AWS, or a ? that is no day: leave it out", expression);
  if (parseCron(expression, refuse).eitherDay)
    refuse("has a day and a weekday, which may mean either or both: give one of them", expression);
  if (fields[DAY] === "?" && /(?:^|[,-])\d/.test(fields[WEEKDAY]!))
    refuse("may count Sunday as 1, like Quartz, or as 0: name the weekdays", expression);
  for (const [at, field] of fields.entries())
    for (const [part, first, step] of field.matchAll(/(?<=^|,)(\*|\w+)\/(\d+)/g)) {
      // Days and months begin with 1.
      const from = first === "*" ? Number(at === DAY || at === DAY + 1) : first;
      if (CYCLES[at]! % Number(step) !== 0)
        refuse(
          `is no even pace, since its count starts over: use every, or write ${from}-${LAST[at]}/${step}`,
          part,
        );
    }
}
