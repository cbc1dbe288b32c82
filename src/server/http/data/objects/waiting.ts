/**
 * Reads the waiting work of served objects from their keyspace's index and their hashes. It needs no server, wakes no
 * object, and reads none that is well (src/objects/served/schedule/SPEC.md).
 */
import { z } from "zod";
import { crashesKey, pauseText, suspects, workText } from "../../../../api/objects/crashes.ts";
import { textOf } from "../../../../api/objects/messages.ts";
import {
  ALARMS_KEY,
  INDEX_OFFSETS,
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
import * as keyCalls from "../../../../api/types/key/calls.ts";
import * as sortedSetCalls from "../../../../api/types/sorted-set/calls.ts";
import { storedTimers } from "./activity.ts";
import { parsed } from "./owner.ts";
import { type Keys, problemOf } from "./summaries.ts";

const MAX_LISTED = 100;
const OBJECTS_AT_ONCE = 25;

const note = z.object({
  id: z.string().nullable().describe("For a retry or a discard. Null if no server has taken the work up."),
  kind: z.enum(["timer", "message", "work", "trigger"]),
  what: z.string().describe("Such as: The timer expire()"),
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
async function unlessMalformed<T>(read: Promise<T>): Promise<T | null> {
  try {
    return await read;
  } catch (error) {
    // Rethrows a failed read.
    problemOf(error);
    return null;
  }
}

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
  return { cause: "overdue", reason: pause ?? "It is due, but no server has run it." };
}

/** The work that no owner has noted, because none has come to it. */
async function overdueWork(keys: Keys, name: string, { alarm, wake, tables }: Progress, before: number) {
  const timers = [...(await storedTimers(keys, name))];
  if (alarm !== null) timers.push({ name: "onAlarm", method: "onAlarm", ...alarm });
  const found: Pick<Note, "kind" | "what" | "since">[] = timers
    .filter(({ at }) => at <= before)
    .map((timer) => ({ kind: "timer", what: timerText(timer), since: timer.at }));
  if (wake === undefined || wake.at > before) return found;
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

async function readObject(keys: Keys, name: string, now: number): Promise<WaitingObject | null> {
  const ask = keys(servedKey(name));
  const progress = await ask(servedProgress());
  if (progress === null || progress.isBlank) return null;
  const { waiting, alarm, wake } = progress;
  const page =
    waiting && (await ask(fieldRange({ from: WAITING_PREFIX, to: `${WAITING_PREFIX}~` }, MAX_LISTED)));
  const notes = page?.fields.flatMap(([, value]) => parsed(textOf(value), note) ?? []) ?? [];
  const before = now - OVERDUE_MS;
  // An imported object has timers, but no wake yet.
  if (wake === undefined || Math.min(wake.at, alarm?.at ?? Infinity) <= before) {
    const overdue = await overdueWork(keys, name, progress, before);
    const why = overdue.length > 0 ? await whyOverdue(keys, name) : null;
    // A timer that is set aside keeps the wake in the past, while the owner goes on with all else.
    const isExplained =
      why?.cause === "overdue" && notes.some(({ cause }) => ["paused", "index"].includes(cause));
    for (const each of isExplained ? [] : overdue) {
      const known = notes.find(({ what }) => what === each.what);
      if (known === undefined) notes.push({ id: null, ...each, ...why! });
      else Object.assign(known, why);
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
  const since = Math.min(work[0]!.since, waiting?.at ?? Infinity);
  return waitingObject.parse({
    name,
    since,
    work,
    hasMore: page?.hasMore === true || notes.length > MAX_LISTED,
  });
}

/** Leaves out the objects in which nothing waits. */
export async function waitingAmong(
  keys: Keys,
  names: readonly string[],
  now: number,
): Promise<WaitingObject[]> {
  const found: WaitingObject[] = [];
  for (let at = 0; at < names.length; at += OBJECTS_AT_ONCE) {
    const some = names
      .slice(at, at + OBJECTS_AT_ONCE)
      .map((name) => unlessMalformed(readObject(keys, name, now)));
    for (const object of await Promise.all(some)) if (object !== null) found.push(object);
  }
  return found.sort((a, b) => a.since - b.since);
}

/**
 * The objects in which work may wait, the oldest first: a page from each of the index's three parts. `rest` counts the
 * entries after these.
 */
export async function candidates(keys: Keys, now: number, offset: number, limit: number) {
  const ask = keys(ALARMS_KEY);
  const entries: { name: string; at: number }[] = [];
  let rest = 0;
  // An absent key has an odd version. Unlike other reads, this one does not count among the misses of a cache.
  const version = (await unlessMalformed(ask(keyCalls.version()))) ?? 1;
  if (version % 2 === 0 && (await unlessMalformed(ask(sortedSetCalls.size()))))
    for (const [part, base] of Object.entries(INDEX_OFFSETS)) {
      // The servers' time may be a little ahead.
      const bounds = [base, base + now + (part === "waiting" ? OVERDUE_MS : -OVERDUE_MS)] as const;
      const page = await ask(sortedSetCalls.rangeByScore(bounds, { reverse: false, offset, limit }));
      for (const { member, score } of page)
        entries.push({ name: textOf(member).replace(/^[^:]*:/, ""), at: score - base });
      if (page.length === limit)
        rest += Math.max(0, (await ask(sortedSetCalls.countByScore(bounds))) - offset - limit);
    }
  return { names: [...new Set(entries.sort((a, b) => a.at - b.at).map(({ name }) => name))], rest };
}
