/**
 * Reads the waiting work of served objects from their hashes. It needs no server, wakes no
 * object, and reads none that is well (src/objects/served/schedule/SPEC.md).
 */
import { z } from "zod";
import { crashesKey, pauseText, suspects, workText } from "../../../../api/objects/crashes.ts";
import { textOf } from "../../../../api/objects/messages.ts";
import {
  type Progress,
  SERVERS_KEY,
  servedKey,
  servedProgress,
  servedSummary,
  versionOf,
} from "../../../../api/objects/served.ts";
import { fieldRange } from "../../../../api/objects/tables.ts";
import {
  type Cause,
  OVERDUE_MS,
  REMEDIES,
  timerText,
  WAITING_PREFIX,
} from "../../../../api/objects/waiting.ts";
import * as directoryCalls from "../../../../api/types/directory/calls.ts";
import type { ErrorCode } from "../../../../core/errors.ts";
import { reasonOfRefusal } from "../../../../core/reasons.ts";
import { compileGlob } from "../../../../data/engine/arguments/glob.ts";
import { binaryOf } from "../../../backup/selection.ts";
import { HttpProblem } from "../../problems.ts";
import { storedTimers } from "./activity.ts";
import { parsed } from "./owner.ts";
import { receiversOf, records } from "./schedule.ts";
import { type Keys, problemOf } from "./summaries.ts";

const MAX_LISTED = 100;
const OBJECTS_AT_ONCE = 50;

const note = z.object({
  id: z.string().nullable().describe("For a retry or a discard. Null if no server has taken the work up."),
  kind: z.enum(["timer", "message", "work", "trigger", "listing"]),
  what: z.string().describe("Such as: The timer expire()"),
  method: z.string().optional(),
  repeats: z.string().optional().describe("The schedule of a repeating timer, which a discard ends."),
  cause: z.enum(Object.keys(REMEDIES) as Cause[]),
  reason: z.string(),
  since: z.number().describe("In milliseconds since 1970."),
});

type Note = z.infer<typeof note>;

export const waitingObject = z.strictObject({
  name: z.string(),
  since: z.number().describe("Of its oldest waiting work, in milliseconds since 1970."),
  work: z
    .array(note.extend({ ageMilliseconds: z.number(), remedy: z.string() }))
    .describe("The oldest first."),
  hasMore: z.boolean().describe(`It has more than the ${MAX_LISTED} that are listed.`),
});

export type WaitingObject = z.infer<typeof waitingObject>;

/** Keys that hold something else have no waiting work. The object's summary tells that they are damaged. */
export async function unlessMalformed<T>(read: Promise<T>): Promise<T | null> {
  try {
    return await read;
  } catch (error) {
    // Rethrows a failed read.
    problemOf(error);
    return null;
  }
}

const LATE = {
  cause: "overdue",
  reason: "It is due, but has not run yet. The object or its server may be busy.",
} as const;

async function whyOverdue(keys: Keys, name: string): Promise<Pick<Note, "cause" | "reason">> {
  const [{ servers }, stored, marks] = await Promise.all([
    keys(SERVERS_KEY)(directoryCalls.info()),
    keys(servedKey(name))(servedSummary()),
    keys(crashesKey(name))(suspects()),
  ]);
  const [up, version] = [servers.filter(({ status }) => status === "up"), stored?.version ?? 0];
  if (up.length === 0) return { cause: "no-server", reason: "No server of its class is up." };
  if (up.every((server) => versionOf(server.name) < version))
    return {
      cause: "no-server",
      reason: `The object has version ${version}, and all servers have earlier ones.`,
    };
  const load = [...marks.values()].find(({ kind, crashes }) => kind === "load" && crashes > 0);
  const pause = load && `${workText(load)} ${pauseText(load.crashes, new Date(load.at).toJSON())}`;
  return pause === undefined ? LATE : { cause: "overdue", reason: pause };
}

/** The work that no owner has noted, because none has come to it. */
async function overdueWork(
  keys: Keys,
  name: string,
  { alarm, wake, tables }: Progress,
  before: number,
  running?: string,
) {
  const timers = [...(await storedTimers(keys, name))];
  if (alarm !== null) timers.push({ name: "onAlarm", method: "onAlarm", ...alarm });
  const found: Pick<Note, "kind" | "what" | "method" | "since">[] = timers
    .filter((timer) => timer.at <= before && timer.name !== running)
    .map((timer) => ({ kind: "timer", what: timerText(timer), method: timer.method, since: timer.at }));
  // The wake cannot move on while a timer runs.
  if (wake === undefined || wake.at > before || running !== undefined) return found;
  // A wake alone proves nothing, since it stays when its timer is postponed.
  for (const [kind, what, from] of [
    ["message", "The delivery of its messages", "q"],
    ["work", "Its background work", "b"],
  ] as const) {
    const { fields } = await keys(servedKey(name))(fieldRange({ from, to: `${from}~` }, 1));
    if (fields.length > 0) found.push({ kind, what, since: wake.at });
  }
  if (tables?.backlog) found.push({ kind: "trigger", what: "The backlog of its triggers", since: wake.at });
  return found;
}

/** The name of the timer that the object's owner is running. A server that has died runs none. */
async function runningTimer(keys: Keys, { running }: Progress, now: number): Promise<string | undefined> {
  if (running === undefined || running.until <= now) return undefined;
  const { servers } = await keys(SERVERS_KEY)(directoryCalls.info());
  return servers.some(({ name }) => name === running.server) ? running.timer : undefined;
}

interface Filter {
  /** Leaves out the objects that have notes. */
  readonly skipsNoted?: boolean;
  /** Only messages, and only to this keyspace, this KEYSPACE:NAME, or those that match this pattern. */
  readonly to?: string | undefined;
  readonly onClosed?: (refusal: HttpProblem) => void;
}

async function firstNotes(keys: Keys, name: string): Promise<{ notes: Note[]; hasMore: boolean }> {
  const range = fieldRange({ from: WAITING_PREFIX, to: `${WAITING_PREFIX}~` }, MAX_LISTED);
  const { fields, hasMore } = await keys(servedKey(name))(range);
  return { notes: fields.flatMap(([, value]) => parsed(textOf(value), note) ?? []), hasMore };
}

/** The ids of the object's messages to these receivers. */
async function messagesTo(keys: Keys, name: string, to: string): Promise<Set<string>> {
  const matches = compileGlob(binaryOf(to.includes(":") ? to : `${to}:*`));
  const all = [...(await receiversOf(keys, name))];
  return new Set(all.flatMap(([id, receiver]) => (receiver === to || matches(binaryOf(receiver)) ? id : [])));
}

/** Reads all notes, since an object may send to thousands of others. */
async function notesOn(keys: Keys, name: string, messages: ReadonlySet<string>) {
  const all = await records(keys, name, WAITING_PREFIX, note.extend({ key: z.string() }));
  const notes = [...all.values()].flatMap(({ key, ...each }): Note[] =>
    each.kind === "message" && messages.has(key) ? [each] : [],
  );
  return { notes, hasMore: false };
}

async function readObject(
  keys: Keys,
  name: string,
  now: number,
  { skipsNoted = false, to }: Filter,
): Promise<WaitingObject | null> {
  const progress = await keys(servedKey(name))(servedProgress());
  if (progress === null || progress.isBlank) return null;
  const { waiting, alarm, wake } = progress;
  const before = now - OVERDUE_MS;
  // An imported object has timers, but no wake yet.
  const mayBeOverdue = wake === undefined || Math.min(wake.at, alarm?.at ?? Infinity) <= before;
  if (waiting === undefined ? !mayBeOverdue : skipsNoted) return null;
  const messages = to === undefined ? null : await messagesTo(keys, name, to);
  if (messages?.size === 0) return null;
  const allOverdue = mayBeOverdue
    ? await overdueWork(keys, name, progress, before, await runningTimer(keys, progress, now))
    : [];
  const overdue = allOverdue.filter(({ kind }) => messages === null || kind === "message");
  // The notes are read last, since overdue work that fails meanwhile gets one.
  const { notes, hasMore } = await (messages === null
    ? firstNotes(keys, name)
    : notesOn(keys, name, messages));
  if (overdue.length > 0) {
    const why = await whyOverdue(keys, name);
    // A timer that is set aside keeps the wake in the past, while the owner goes on with all else.
    const isExplained =
      why.cause === "overdue" && notes.some(({ cause }) => ["paused", "index"].includes(cause));
    for (const each of isExplained ? [] : overdue) {
      const known = notes.find(({ what }) => what === each.what);
      if (known === undefined) notes.push({ id: null, ...each, ...why });
      // That a retry is late, as in any large backlog, must not hide the error.
      else if (known.cause !== "failing" || why !== LATE) Object.assign(known, why);
    }
  }
  if (notes.length === 0) return null;
  const work = notes
    .sort((a, b) => a.since - b.since)
    .slice(0, MAX_LISTED)
    .map((each) => ({
      ...each,
      ageMilliseconds: Math.max(0, now - each.since),
      remedy: REMEDIES[each.cause],
    }));
  const since = Math.min(work[0]!.since, (messages === null ? waiting?.at : undefined) ?? Infinity);
  return waitingObject.parse({
    name,
    since,
    work,
    hasMore: hasMore || notes.length > MAX_LISTED,
  });
}

/** A restore or a deletion of one tenant must not hide the work of others. The status reports closed objects. */
function nullIfClosed(error: unknown, { onClosed }: Filter): null {
  if (!(error instanceof HttpProblem)) throw error;
  const { code, message } = error.body.error;
  if (reasonOfRefusal({ code: code as ErrorCode, message }) !== "closed") throw error;
  onClosed?.(error);
  return null;
}

/** Leaves out the objects in which nothing waits, and closed ones. */
export async function waitingAmong(
  keys: Keys,
  names: readonly string[],
  now: number,
  filter: Filter = {},
): Promise<WaitingObject[]> {
  const found: WaitingObject[] = [];
  for (let at = 0; at < names.length; at += OBJECTS_AT_ONCE) {
    const some = names
      .slice(at, at + OBJECTS_AT_ONCE)
      .map((name) =>
        unlessMalformed(readObject(keys, name, now, filter)).catch((error: unknown) =>
          nullIfClosed(error, filter),
        ),
      );
    for (const object of await Promise.all(some)) if (object !== null) found.push(object);
  }
  return found.sort((a, b) => a.since - b.since);
}
