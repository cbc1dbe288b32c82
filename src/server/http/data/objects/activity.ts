/** The timers, background work and recent calls of a served object. One without an owner is not loaded for this. */
import { z } from "zod";
import { NO_BYTES, textOf } from "../../../../api/objects/messages.ts";
import { servedKey } from "../../../../api/objects/served.ts";
import { scanElements } from "../../../../api/types/key/calls.ts";
import { HttpProblem } from "../../problems.ts";
import type { Incoming } from "../route.ts";
import { OwnerRequests, parsed, resultOf } from "./owner.ts";
import { schedule, workOf } from "./schedule.ts";
import type { Keys, Summary } from "./summaries.ts";

const OWNER_TIMEOUT_MS = 3_000;
const MAX_TIMERS = 100;
/** Begins the fields that hold timers. */
const TIMER_LETTER = "t".charCodeAt(0);
const FIELDS_PER_READ = 500;
/** Twice what the most timers of one object take. */
const MAX_READS = 40;

const timer = z.object({ name: z.string(), method: z.string(), at: z.number(), failures: z.int() });
/** The timers of refused messages are not the user's. */
const usersTimer = timer.extend({ refused: z.never().optional() });

const inspection = z.object({
  timers: z.array(timer).describe(`The next ${MAX_TIMERS}. Times are milliseconds since 1970.`),
  running: z.string().nullable().describe("The method that awaits now."),
  waiting: z.int().describe("Calls in the object's queue."),
  waitsFor: z.string().nullish().describe("Why none of them starts, although no method runs."),
  recentCalls: z
    .array(
      z.object({
        method: z.string(),
        at: z.number(),
        duration: z.number().describe("In milliseconds."),
        caller: z.string().nullable().describe("The id of the visitor."),
        sender: z
          .string()
          .nullish()
          .describe("The object that has sent the message or made the call, as KEYSPACE:NAME."),
        error: z.string().nullable(),
      }),
    )
    .describe("From its owner's memory, the latest first."),
});

export const activity = inspection.extend({
  work: schedule.shape.work,
  problem: z
    .string()
    .nullable()
    .describe("Why its owner did not answer. Only `timers` and `work` are known then."),
});

type Activity = z.infer<typeof activity>;

export async function storedTimers(keys: Keys, name: string): Promise<Activity["timers"]> {
  const timers: Activity["timers"] = [];
  let from: Uint8Array | null = Uint8Array.of(TIMER_LETTER);
  for (let reads = 0; reads < MAX_READS && from?.[0] === TIMER_LETTER; reads++) {
    const scan = scanElements(".hscan", from, FIELDS_PER_READ);
    const { elements, next } = await keys(servedKey(name))(scan);
    for (let at = 0; elements[at]?.[0] === TIMER_LETTER; at += 2) {
      const found = parsed(textOf(elements[at + 1]!), usersTimer);
      if (found !== undefined) timers.push(found);
    }
    from = next;
  }
  return timers.sort((a, b) => a.at - b.at).slice(0, MAX_TIMERS);
}

export async function activityOf(incoming: Incoming, keys: Keys, object: Summary): Promise<Activity> {
  const { work } = await workOf(keys, object.name);
  let problem: string | null = null;
  if (object.owner !== null) {
    const request = { object: object.name, method: "", args: NO_BYTES, timeout: OWNER_TIMEOUT_MS };
    const owner = new OwnerRequests(incoming, null);
    const outcome = await owner.ask({ kind: "inspect", ...request });
    owner.close();
    try {
      const live = resultOf(outcome, inspection);
      // The alarm is in the object's summary.
      return { ...live, timers: live.timers.filter(({ name }) => name !== "onAlarm"), work, problem };
    } catch (error) {
      if (!(error instanceof HttpProblem)) throw error;
      problem = error.message;
    }
  }
  return {
    // The endings of background work can be overdue, but are not the user's timers.
    timers: (await storedTimers(keys, object.name)).filter(({ name }) => !name.startsWith("\0")),
    work,
    running: null,
    waiting: 0,
    recentCalls: [],
    problem,
  };
}
