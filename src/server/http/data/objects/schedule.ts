/** The stored timers, sent messages and background work of a served object (src/objects/served/schedule/SPEC.md). */
import { z } from "zod";
import { textOf } from "../../../../api/objects/messages.ts";
import {
  CHANNEL_PREFIX,
  MESSAGE_PREFIX,
  REFUSAL_PREFIX,
  servedKey,
  TIMER_PREFIX,
  WORK_PREFIX,
} from "../../../../api/objects/served.ts";
import { fieldRange } from "../../../../api/objects/tables.ts";
import { errorOfWork } from "../../../../api/objects/waiting.ts";
import { callText } from "./contents.ts";
import { parsed } from "./owner.ts";
import type { Keys } from "./summaries.ts";

const MAX_LISTED = 100;
const FIELDS_PER_READ = 500;

const recurrence = z.union([
  z.object({ every: z.number().describe("In milliseconds.") }),
  z.object({ cron: z.string(), timeZone: z.string().optional() }),
]);
const timer = z.object({
  name: z.string(),
  at: z.number(),
  failures: z.int(),
  schedule: recurrence.optional(),
});
const message = z.object({ keyspace: z.string(), object: z.string(), sentAt: z.number() });
const work = z.object({
  id: z.string(),
  startedAt: z.number(),
  attempts: z.int().describe("How often it has begun to run."),
});
const call = z.string().describe('Such as `remind("ada")`, cut if it is long.');

const storedCall = { method: z.string(), args: z.string() };
/** The timers of refused messages and of endings are not the user's. */
const storedTimer = timer.extend({
  ...storedCall,
  refused: z.never().optional(),
  ending: z.never().optional(),
});
const storedMessage = message.extend({ ...storedCall, id: z.int() });
const storedWork = work.extend({
  ...storedCall,
  failure: z.object({ attempt: z.int(), error: z.string() }).optional(),
});
const storedRefusal = z.object({ message: z.string() });
const heldChannel = z.object({ hold: z.object({ id: z.int(), error: storedRefusal }) });

export const schedule = z.strictObject({
  timers: z
    .array(timer.extend({ call }))
    .describe(`The next ${MAX_LISTED}. Times are milliseconds since 1970.`),
  timerCount: z.int(),
  messages: z
    .array(message.extend({ call, refusal: z.string().nullable().describe("The receiver's error.") }))
    .describe(`The oldest ${MAX_LISTED} that it has sent, and that are undelivered or refused.`),
  messageCount: z.int(),
  work: z
    .array(work.extend({ call, error: z.string().optional().describe("Present if it has failed.") }))
    .describe(`Background work that has not ended, or has failed: the oldest ${MAX_LISTED}.`),
  workCount: z.int(),
});

type Schedule = z.infer<typeof schedule>;

/** The fields that begin with `letter`, by the rest of their names. */
export async function records<T>(
  keys: Keys,
  name: string,
  letter: string,
  schema: z.ZodType<T>,
): Promise<Map<string, T>> {
  const found = new Map<string, T>();
  for (let from = letter; ;) {
    const page = await keys(servedKey(name))(fieldRange({ from, to: `${letter}~` }, FIELDS_PER_READ));
    for (const [field, value] of page.fields) {
      const record = parsed(textOf(value), schema);
      if (record !== undefined) found.set(field.slice(1), record);
      from = `${field}\0`;
    }
    if (!page.hasMore) return found;
  }
}

/** The receivers of the messages that an object still has, as KEYSPACE:NAME, by the ids of the messages. */
export async function receiversOf(keys: Keys, name: string): Promise<Map<string, string>> {
  const messages = await records(keys, name, MESSAGE_PREFIX, message);
  return new Map([...messages].map(([id, { keyspace, object }]) => [id, `${keyspace}:${object}`]));
}

export async function workOf(keys: Keys, name: string): Promise<Pick<Schedule, "work" | "workCount">> {
  const all = await records(keys, name, WORK_PREFIX, storedWork);
  return {
    work: [...all.values()]
      .sort((a, b) => a.startedAt - b.startedAt)
      .slice(0, MAX_LISTED)
      .map(({ method, args, failure, ...rest }) => ({
        ...rest,
        call: callText(method, args),
        error: errorOfWork({ attempts: rest.attempts, failure }),
      })),
    workCount: all.size,
  };
}

export async function scheduleOf(keys: Keys, name: string): Promise<Schedule> {
  const [timers, messages, refusals, held, background] = await Promise.all([
    records(keys, name, TIMER_PREFIX, storedTimer),
    records(keys, name, MESSAGE_PREFIX, storedMessage),
    records(keys, name, REFUSAL_PREFIX, storedRefusal),
    records(keys, name, CHANNEL_PREFIX, heldChannel),
    workOf(keys, name),
  ]);
  for (const { hold } of held.values()) refusals.set(String(hold.id), hold.error);
  return {
    timers: [...timers.values()]
      .sort((a, b) => a.at - b.at)
      .slice(0, MAX_LISTED)
      .map(({ method, args, ...rest }) => ({ ...rest, call: callText(method, args) })),
    timerCount: timers.size,
    messages: [...messages.values()]
      .sort((a, b) => a.id - b.id)
      .slice(0, MAX_LISTED)
      .map(({ id, method, args, ...rest }) => ({
        ...rest,
        call: callText(method, args),
        refusal: refusals.get(String(id))?.message ?? null,
      })),
    messageCount: messages.size,
    ...background,
  };
}
