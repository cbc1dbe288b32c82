/** The stored state, the tables and the recent calls of an object, as text for people. */
import { z } from "zod";
import { decodeEffectsEntry } from "../../../../api/objects/effects.ts";
import { decodeEntry } from "../../../../api/objects/entry.ts";
import {
  logKey,
  replicatedSummary,
  snapshotKey,
  SUMMARY_FIELD,
  summaryOf,
} from "../../../../api/objects/replicated.ts";
import { PROGRESS_FIELD, progressOf, servedKey } from "../../../../api/objects/served.ts";
import { stateText } from "../../../../api/objects/state-text.ts";
import {
  fieldRange,
  isUsable,
  keyIn,
  spanOf,
  type StoredTable,
  valueInRow,
} from "../../../../api/objects/tables.ts";
import { call } from "../../../../api/types/call.ts";
import * as hashCalls from "../../../../api/types/hash/calls.ts";
import { linkedEntriesOf, precedes, timeOf } from "../../../../api/types/stream/linked.ts";
import { binaryString } from "../../../../core/bytes.ts";
import { countValues, MAX_JSON_VALUES } from "../../json.ts";
import { type Keys, problemOf, type Summary } from "./summaries.ts";

/** A node decodes the state between other requests, so it leaves larger ones alone. */
const MAX_STATE_BYTES = 256 * 1024;
/** Patches take up to as much as the state, and the snapshot before them may be larger. */
const MAX_STORED_BYTES = 4 * MAX_STATE_BYTES;
const MAX_CALLS = 50;
const MAX_ROWS = 20;
/** The length of a call or a row. */
const MAX_TEXT_LENGTH = 500;
/** The fields of a state that is shown, with its replies and timers. */
const MAX_FIELDS = 10_000;
const ENTRIES_PER_READ = 8;
const MAX_READS = 12;
const MAX_LOG_BYTES = 1024 * 1024;

const FOREIGN_SNAPSHOT =
  "Its log does not reach back to its snapshot, so no copy can open it. Delete its keys, and restore them.";

const logged = z.strictObject({
  entry: z.string().describe("The id of its entry, which can hold several calls."),
  time: z.number().describe("Milliseconds since 1970."),
  call: z
    .string()
    .nullable()
    .describe('Such as `bid("ada",12)`. Null: a malformed entry, which copies skip.'),
  inState: z.boolean().describe("It came before the snapshot that `state` shows."),
});

const shownTable = z.strictObject({
  name: z.string(),
  rows: z.int(),
  bytes: z.int().describe("Of its keys and rows."),
  indexes: z.array(z.strictObject({ field: z.string(), built: z.boolean() })),
  last: z
    .array(z.strictObject({ key: z.string(), value: z.string().describe("As JSON, cut if it is long.") }))
    .describe(`The last ${MAX_ROWS} rows.`),
});

export const contents = z.strictObject({
  state: z
    .strictObject({ text: z.string(), cut: z.boolean().describe("The text is only the beginning.") })
    .nullable()
    .describe("As JSON. Of a replicated object: its snapshot. Null if there is none, or above 256 KiB."),
  tables: z.array(shownTable).describe("Of a served object, once they have had a row."),
  log: z.array(logged).describe(`The last ${MAX_CALLS} calls of a replicated object, the newest first.`),
});

type Contents = z.infer<typeof contents>;
type Fields = ReadonlyMap<string, Uint8Array>;

const NOTHING: Contents = { state: null, tables: [], log: [] };

async function fieldsOf(keys: Keys, key: string): Promise<Fields> {
  const pairs = await keys(key)(hashCalls.getAll());
  return new Map(pairs.map(([field, value]) => [binaryString(field), value]));
}

/** The values of the fields `PREFIX0`, `PREFIX1` and so on. */
function numbered(fields: Fields, prefix: string): Uint8Array[] {
  const values: Uint8Array[] = [];
  while (fields.has(prefix + values.length)) values.push(fields.get(prefix + values.length)!);
  return values;
}

const isShown = (stored: readonly Uint8Array[]): boolean =>
  stored.length > 0 && stored.reduce((sum, { length }) => sum + length, 0) <= MAX_STORED_BYTES;

const textOf = (...pieces: readonly Uint8Array[]): string => Buffer.concat(pieces).toString();

async function served(keys: Keys, { name }: Summary): Promise<Contents> {
  const key = servedKey(name);
  const [progress] = await keys(key)(hashCalls.getMany([PROGRESS_FIELD]));
  if (!progress) return NOTHING;
  const { size, tables: stored } = progressOf(progress);
  const tables = await Promise.all((stored?.tables ?? []).map((table) => shown(keys, key, table)));
  const fields =
    size > MAX_STATE_BYTES ? new Map() : await (stored === undefined ? fieldsOf : fieldsOfState)(keys, key);
  const [pieces, patches] = [numbered(fields, "s"), numbered(fields, "p")];
  if (!isShown([...pieces, ...patches])) return { ...NOTHING, tables };
  const texts = patches.map((patch) => textOf(patch));
  return { state: stateText(textOf(...pieces), texts, MAX_STATE_BYTES), tables, log: [] };
}

/** The patches, replies and pieces of an object with tables. None if one read does not bring them all. */
async function fieldsOfState(keys: Keys, key: string): Promise<Fields> {
  const { fields, hasMore } = await keys(key)(fieldRange({ from: "p", to: "t" }, MAX_FIELDS));
  return new Map(hasMore ? [] : fields);
}

async function shown(keys: Keys, key: string, table: StoredTable): Promise<Contents["tables"][number]> {
  const { name, id, rows, bytes, indexes } = table;
  const { fields } = await keys(key)(fieldRange(spanOf(id), MAX_ROWS, true));
  const last = fields
    .toReversed()
    .map(([field, row]) => ({ key: keyIn(field), value: cut(valueInRow(textOf(row))) }));
  return {
    name,
    rows,
    bytes,
    indexes: indexes.map(({ field }) => ({ field, built: isUsable(table, field) })),
    last,
  };
}

async function replicated(keys: Keys, { name, size }: Summary): Promise<Contents> {
  const fields = (size ?? 0) > MAX_STATE_BYTES ? new Map() : await fieldsOf(keys, snapshotKey(name));
  const pieces = numbered(fields, "");
  if (!isShown(pieces)) return { ...NOTHING, log: await recentCalls(keys, name, null) };
  // The first line lists the writers.
  const text = textOf(...pieces);
  const state = stateText(text.slice(text.indexOf("\n") + 1), [], MAX_STATE_BYTES);
  return {
    state,
    tables: [],
    log: await recentCalls(keys, name, summaryOf(fields.get(SUMMARY_FIELD)!).entry),
  };
}

const cut = (text: string): string =>
  text.length > MAX_TEXT_LENGTH ? `${text.slice(0, MAX_TEXT_LENGTH)}…` : text;

export const callText = (method: string, args: string): string => cut(`${method}(${args.slice(1, -1)})`);

/** `lastInState`: the entry with which the shown snapshot ends. */
async function recentCalls(keys: Keys, name: string, lastInState: string | null): Promise<Contents["log"]> {
  const log: Contents["log"] = [];
  let [end, bytes] = ["+", 0];
  for (let reads = 0; reads < MAX_READS && log.length < MAX_CALLS && bytes < MAX_LOG_BYTES; reads++) {
    const read = call("xrevrange", [end, "-", "count", ENTRIES_PER_READ], linkedEntriesOf);
    const entries = await keys(logKey(name))(read);
    for (const { id, value } of entries) {
      if (log.length >= MAX_CALLS || bytes >= MAX_LOG_BYTES) break;
      const place = {
        entry: id,
        time: timeOf(id),
        inState: lastInState !== null && !precedes(lastInState, id),
      };
      const isLarge = value !== null && countValues(value) > MAX_JSON_VALUES;
      const calls = isLarge
        ? ["…", "[]"]
        : value && (decodeEntry(value)?.calls ?? (decodeEffectsEntry(value) && []));
      if (!calls) log.push({ ...place, call: null });
      else
        for (let at = calls.length - 2; at >= 0 && log.length < MAX_CALLS; at -= 2)
          log.push({ ...place, call: callText(calls[at]!, calls[at + 1]!) });
      [end, bytes] = [`(${id}`, bytes + (value?.length ?? 0)];
    }
    if (entries.length < ENTRIES_PER_READ) break;
  }
  return log;
}

/** A restore leaves such keys if a call has created the object anew before its log was back. */
async function hasForeignSnapshot(keys: Keys, name: string): Promise<boolean> {
  const lastInSnapshot = async () => (await keys(snapshotKey(name))(replicatedSummary()))?.entry;
  const id = await lastInSnapshot();
  if (id === undefined) return false;
  const found = await keys(logKey(name))(call("xrange", [id, id], linkedEntriesOf));
  // Later snapshots may have trimmed the entry meanwhile.
  return found.length === 0 && id === (await lastInSnapshot());
}

export async function contentsOf(keys: Keys, object: Summary): Promise<Contents & Pick<Summary, "problem">> {
  const { way, problem } = object;
  if (problem !== null) return { problem, ...NOTHING };
  try {
    if (way === "replicated" && (await hasForeignSnapshot(keys, object.name)))
      return { problem: FOREIGN_SNAPSHOT, ...NOTHING };
    return { problem, ...(await (way === "replicated" ? replicated : served)(keys, object)) };
  } catch (error) {
    return { problem: problemOf(error), ...NOTHING };
  }
}
