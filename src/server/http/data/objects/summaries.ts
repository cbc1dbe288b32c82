/** What operators see of an object without its class: the way, version, size, calls and owner. */
import { z } from "zod";
import { crashesKey, suspects, workText } from "../../../../api/objects/crashes.ts";
import { logKey, replicatedSummary, snapshotKey } from "../../../../api/objects/replicated.ts";
import { SERVERS_KEY, servedKey, servedSummary } from "../../../../api/objects/served.ts";
import { migratedVersion, upkeepOf, upkeepOfBacklog } from "../../../../api/objects/tables.ts";
import * as directoryCalls from "../../../../api/types/directory/calls.ts";
import type { Placement } from "../../../../api/types/directory/replies.ts";
import * as streamCalls from "../../../../api/types/stream/calls.ts";
import { KvorumError } from "../../../../core/errors.ts";
import { HttpProblem } from "../../problems.ts";
import type { Ask } from "../browsing/shown.ts";
import { sizeOf } from "./size.ts";

const count = (description: string) => z.int().min(0).nullable().describe(description);

export const summary = z.strictObject({
  name: z.string(),
  way: z.enum(["replicated", "served"]),
  exists: z.boolean().describe("False if it was erased, or no call has changed it. It is then not listed."),
  version: count(
    "Of the class. Null before the first snapshot of a replicated object, as are size and calls.",
  ),
  size: count(
    "Bytes of the state, the rows and their indexes. The mean length of an index entry is estimated.",
  ),
  calls: count("Calls that have run. Of a replicated object: up to its snapshot."),
  entries: count("The length of a replicated object's log."),
  owner: z.string().nullable().describe("The server that owns a served object now."),
  alarm: z.number().nullable().describe("When a served object's alarm is due, in milliseconds since 1970."),
  crashing: z
    .array(
      z.strictObject({
        work: z.string().describe("Such as: The timer convert()"),
        crashes: z.int().min(1).describe("How often its server has ended while it was watched."),
        pausedUntil: z.number().describe("In milliseconds since 1970. In the past once it may run again."),
      }),
    )
    .describe("The work of a served object that has ended its servers, and has not succeeded since."),
  waitingSince: z
    .number()
    .nullable()
    .describe("Since when work of a served object has been failing or held up: see `/waiting-work`."),
  migrated: count("The version up to which a served object and its rows are known to need no `migrations`."),
  upkeep: z
    .array(
      z.strictObject({
        table: z.string(),
        rows: z.int(),
        done: count("The rows that are indexed and migrated so far. Null once all were tried."),
        migratesTo: count("Null unless rows wait for the table's `migrations`."),
        failed: z
          .strictObject({ count: z.int(), first: z.string(), problem: z.string() })
          .nullable()
          .describe("The rows that could not be migrated, with the key and the error of the first."),
        trigger: z
          .strictObject({ method: z.string(), from: z.string(), problem: z.string().nullable() })
          .optional()
          .describe("The trigger that has yet to get rows, its next key, and its error."),
      }),
    )
    .describe("The tables of a served object whose rows or indexes are not up to date."),
  problem: z.string().nullable().describe("Why the object's keys cannot be read as an object."),
});

export type Summary = z.infer<typeof summary>;
export type Way = Summary["way"];

/** Returns the reader of a key, which is named without its keyspace. */
export type Keys = (key: string) => Ask;

/** See `confirmingHolders`. */
type Confirm = (placement: Placement) => Placement | Promise<Placement>;

const UNKNOWN = {
  exists: true,
  version: null,
  size: null,
  calls: null,
  entries: null,
  owner: null,
  alarm: null,
  crashing: [],
  waitingSince: null,
  migrated: null,
  upkeep: [],
};

const MALFORMED = "Its keys hold something that no object has written.";
/** A message can quote what is stored, such as the number of a format. */
const MAX_PROBLEM_LENGTH = 200;

/** Anyone who may write the keyspace can store anything under an object's keys. Rethrows other errors. */
export function problemOf(error: unknown): string {
  if (error instanceof HttpProblem) {
    if (error.body.error.code === "wrong-type") return MALFORMED;
    throw error;
  }
  if (error instanceof KvorumError && ["contradiction", "too-large"].includes(error.code))
    return error.message.slice(0, MAX_PROBLEM_LENGTH);
  // Failed reads are all HTTP problems, so the rest comes from decoding.
  return MALFORMED;
}

async function replicated(keys: Keys, name: string): Promise<Partial<Summary> | null> {
  const [entries, snapshot] = await Promise.all([
    keys(logKey(name))(streamCalls.size()),
    keys(snapshotKey(name))(replicatedSummary()),
  ]);
  if (snapshot === null) return entries === 0 ? null : { entries };
  return { entries, version: snapshot.version, size: snapshot.size, calls: snapshot.calls };
}

async function served(keys: Keys, name: string, confirm: Confirm): Promise<Partial<Summary> | null> {
  const [stored, marks] = await Promise.all([
    keys(servedKey(name))(servedSummary()),
    keys(crashesKey(name))(suspects()),
  ]);
  const crashing = [...marks.values()]
    .filter(({ crashes }) => crashes > 0)
    .map((suspect) => ({ work: workText(suspect), crashes: suspect.crashes, pausedUntil: suspect.at }));
  // An object whose first call ends its servers has no hash.
  if (stored === null && crashing.length === 0) return null;
  const { exists, version, calls, alarm } = stored ?? UNKNOWN;
  const placed = await keys(SERVERS_KEY)(directoryCalls.owners([name]));
  const { owners, holder } = await confirm(placed.keys[0]!);
  const needsMigrate = stored?.backlog.some(({ migratesTo }) => migratesTo !== undefined);
  const migrated =
    stored && Math.min(needsMigrate ? 1 : stored.version, ...stored.tables.map(migratedVersion));
  const upkeep =
    stored?.tables
      .flatMap(upkeepOf)
      .concat(stored.backlog.map((each) => upkeepOfBacklog(each, stored.tables))) ?? [];
  return {
    exists,
    version,
    size: stored && (await sizeOf(keys(servedKey(name)), stored)),
    calls,
    alarm,
    crashing,
    waitingSince: stored?.waitingSince ?? null,
    migrated,
    upkeep,
    owner: owners[0]?.name ?? holder ?? null,
  };
}

/**
 * Null: there is no such object. One that is damaged has a `problem`, so that it fails no page. Without `confirm`, the
 * `owner` may only hold the object's bucket.
 */
export async function summaryOf(
  keys: Keys,
  way: Way,
  name: string,
  confirm: Confirm = (placement) => placement,
): Promise<Summary | null> {
  try {
    const found = await (way === "replicated" ? replicated : served)(keys, name, confirm);
    return found && summary.parse({ name, way, ...UNKNOWN, ...found, problem: null });
  } catch (error) {
    return { name, way, ...UNKNOWN, problem: problemOf(error) };
  }
}
