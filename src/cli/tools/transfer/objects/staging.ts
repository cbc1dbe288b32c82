/**
 * Writes an object under another key, and renames that when it is complete. So the object is replaced in one step,
 * after which its owner's commits and its copies' appends are refused, and they load it again.
 */
import { claimText } from "../../../../api/compat/trigger-claims.ts";
import { encodeEntry, NO_REPORT } from "../../../../api/objects/entry.ts";
import {
  REPLICATED_FORMAT,
  type ReplicatedSummary,
  SUMMARY_FIELD,
} from "../../../../api/objects/replicated.ts";
import {
  ALARMS_KEY,
  type Claim,
  CLAIM_FIELD,
  dueMember,
  KEPT_FIELD,
  type Progress,
  PROGRESS_FIELD,
  SERVED_FORMAT,
  TRIGGER_FORMAT,
  WAKE_OFFSET,
} from "../../../../api/objects/served.ts";
import { stagingKey } from "../../../../api/objects/keys.ts";
import { VISITS_KEY } from "../../../../api/objects/visitors.ts";
import { BEGINNING } from "../../../../api/types/stream/linked.ts";
import { MAX_TIMEOUT_MS } from "../../../../client/calls/caller.ts";
import { PAIRED_VISIT } from "../../../../objects/classes/visit-calls.ts";
import { REPLY_PREFIX } from "../../../../objects/served/storage/replies.ts";
import { CliError } from "../../../shared/failure.ts";
import type { Words } from "../../../shared/remote/resp-connection.ts";
import { binaryOf } from "../items.ts";
import { listOf, type PipelineSender, textOf } from "../link.ts";
import { keysOf, titleOf } from "./address.ts";
import type { IncomingObject } from "./incoming.ts";

/** For what an interrupted import leaves. A repeated one uses the same key, which is named after the contents. */
const LIFETIME_MS = 24 * 3_600_000;
const LATE_WAKE_MS = 60_000;
const MAX_SCANNED_BYTES = 2 * 1024 * 1024;
const FIELD_BYTES = 512;
const WRITER = "import";

/** In the place of "replace", for lines that say nothing of triggers. */
const UNLESS_TRIGGERED = "replace unless triggered";

const hasTrigger = ({ tables }: IncomingObject): boolean =>
  tables !== undefined && (tables.backlog !== undefined || tables.tables.some(({ trigger }) => trigger));

/** A trigger would get their rows as new ones, and never the removal of those that they replace. */
const choiceFor = (object: IncomingObject, existing: string): string =>
  existing === "replace" && !hasTrigger(object) && !object.head!.erased ? UNLESS_TRIGGERED : existing;

/**
 * A served object that no call has changed does not exist, although it has a hash. The messages of an erased one may be
 * those of its triggers.
 */
const IS_TAKEN = `
local kind = redis.call('TYPE', KEYS[1]).ok
local ok, old = pcall(cjson.decode, kind == 'hash' and redis.call('HGET', KEYS[1], '${PROGRESS_FIELD}') or '{}')
if not ok or type(old) ~= 'table' then old = {} end
local isVacant = kind == 'none' or old.isBlank or (old.isKept and not (old.tables or {}).backlog
  and redis.call('HEXISTS', KEYS[1], '${KEPT_FIELD}') == 0)
local isTriggered = old.tables and (old.tables.backlog or old.isKept)
for _, each in ipairs(old.tables and old.tables.tables or {}) do isTriggered = isTriggered or each.trigger end
local isTaken = not (isVacant or ARGV[1] == 'replace' or (ARGV[1] == '${UNLESS_TRIGGERED}' and not isTriggered))`;

/** Without the staged key, this is a repetition after a lost reply. */
const BEGIN = `${IS_TAKEN}
local staged = KEYS[#KEYS]
if redis.call('EXISTS', staged) == 0 then return 1 end
if isTaken then return 0 end`;

/**
 * As after an erasure, the count of calls and the replies stay, so that a call under way runs once. Visits come from
 * the file, and have the first slots. If finding the replies would hold up the shard, the horizon covers them instead.
 */
const PUBLISH_SERVED = `${BEGIN}
local cursor, slot, bytes = '0', tonumber(ARGV[4]), 0
local isWhole = false
while old.horizon and not isWhole and bytes < ${MAX_SCANNED_BYTES} do
  local page
  cursor, page = unpack(redis.call('HSCAN', KEYS[1], cursor, 'COUNT', 128))
  isWhole = cursor == '0'
  for at = 1, #page, 2 do
    local letter, value = page[at]:sub(1, 1), page[at + 1]
    if letter == '${REPLY_PREFIX}' and value:sub(2, ${1 + PAIRED_VISIT.length}) ~= '${PAIRED_VISIT}' then
      redis.call('HSET', staged, letter .. slot, value)
      slot = slot + 1
    end
    isWhole, bytes = isWhole or letter > '${REPLY_PREFIX}', bytes + ${FIELD_BYTES} + #value
  end
end
local time = redis.call('TIME')
local now = time[1] * 1000 + time[2] / 1000
local horizon = isWhole and old.horizon or old.horizon and now or now - ${MAX_TIMEOUT_MS}
local start = string.format('{"calls":%.0f,"horizon":%.0f,', (old.calls or -1) + 1, horizon)
redis.call('HSET', staged, '${CLAIM_FIELD}', ARGV[2], '${PROGRESS_FIELD}', start .. ARGV[3]:sub(2))
redis.call('RENAME', staged, KEYS[1])
redis.call('PERSIST', KEYS[1])
return 1`;

/** Trims at least one entry, so that even a copy which has found no log at all has to load the snapshot. */
const PUBLISH_REPLICATED = `${BEGIN}
if kind ~= 'stream' then redis.call('UNLINK', KEYS[1]) end
local id = '${BEGINNING}'
for _ = 1, 2 do id = redis.call('XADD', KEYS[1], 'MAXLEN', 1, '*', 'previous', id, 'value', ARGV[2]) end
redis.call('HSET', staged, '${SUMMARY_FIELD}', '{"entry":"' .. id .. '",' .. ARGV[3]:sub(2))
redis.call('UNLINK', unpack(KEYS, 2, #KEYS - 1))
redis.call('RENAME', staged, KEYS[2])
redis.call('PERSIST', KEYS[2])
return 1`;

const stagedKeyOf = (object: IncomingObject): string => stagingKey(keysOf(object)[0], String(object.checked));

async function run(link: PipelineSender, commands: readonly Words[]) {
  return (await link.each(commands)).map((reply) => link.accepted(reply, "to import an object"));
}

export async function inTheWay(
  link: PipelineSender,
  objects: readonly IncomingObject[],
  existing: string,
): Promise<IncomingObject[]> {
  const script = `${IS_TAKEN} return isTaken and 1 or 0`;
  const replies = await run(
    link,
    objects.map((object) => ["EVAL_RO", script, 1, keysOf(object)[0], choiceFor(object, existing)]),
  );
  return objects.filter((_, at) => replies[at] === 1);
}

/** Each with fields and values in turn. */
export async function stage(
  link: PipelineSender,
  parts: ReadonlyMap<IncomingObject, Uint8Array[]>,
): Promise<void> {
  const commands = [...parts].flatMap(([object, words]) => [
    ["HSET", stagedKeyOf(object), ...words],
    ["PEXPIRE", stagedKeyOf(object), LIFETIME_MS],
  ]);
  await run(link, commands);
}

/** Returns those that were not written, since they exist. */
export async function publish(
  link: PipelineSender,
  objects: readonly IncomingObject[],
  existing: string,
): Promise<IncomingObject[]> {
  if (objects.length === 0) return [];
  const [time, ...sizes] = await run(link, [
    ["TIME"],
    ...objects.map((object) => ["HLEN", stagedKeyOf(object)]),
  ]);
  const broken = objects.find(({ fieldCount }, at) => sizes[at] !== fieldCount);
  if (broken !== undefined)
    throw new CliError(
      `a part of ${titleOf(broken)} was removed while it was written`,
      "That object is unchanged. Is another import running?",
    );
  const now = 1000 * Number(textOf(listOf(time)[0]));
  // A server that loads an object takes up its timers, messages and indexes. The late wake outlasts an interruption.
  await run(
    link,
    objects.flatMap((object) => wake(object, now + LATE_WAKE_MS)),
  );
  const outcomes = await run(
    link,
    objects.map((object) => publication(object, choiceFor(object, existing))),
  );
  const written = objects.filter((_, at) => outcomes[at] === 1);
  await run(
    link,
    written.flatMap((object) => [...wake(object, now), ...owedLeaves(object)]),
  );
  const kept = objects.filter((_, at) => outcomes[at] !== 1);
  await run(
    link,
    kept.map((object) => ["UNLINK", stagedKeyOf(object)]),
  );
  return kept;
}

const wake = ({ prefix, name, head, tables }: IncomingObject, at: number): Words[] =>
  head!.hasWork || tables !== undefined
    ? [["ZADD", prefix + ALARMS_KEY, WAKE_OFFSET + at, binaryOf(dueMember(name, `${WRITER}.${at}`))]]
    : [];

/** No gateway has the score 0, so any finishes these visits. */
const owedLeaves = ({ prefix, head }: IncomingObject): Words[] =>
  head!.visits.map((record) => ["ZADD", prefix + VISITS_KEY, "NX", 0, binaryOf(record)]);

function publication(object: IncomingObject, existing: string): Words {
  const { version, size, alarm, erased, visits } = object.head!;
  const keys = [...keysOf(object), stagedKeyOf(object)];
  const json = (value: object): string => binaryOf(JSON.stringify(value));
  if (object.type === "served") {
    const claim: Claim = {
      format: hasTrigger(object) ? TRIGGER_FORMAT : SERVED_FORMAT,
      version,
      token: 0,
      server: WRITER,
    };
    const progress: Omit<Progress, "calls" | "horizon"> = {
      size,
      alarm,
      isBlank: false,
      isKept: erased,
      tables: object.tables,
    };
    return [
      "EVAL",
      PUBLISH_SERVED,
      keys.length,
      ...keys,
      existing,
      binaryOf(claimText(claim)),
      json(progress),
      visits.length,
    ];
  }
  const marker = encodeEntry({
    kind: "snapshot",
    version,
    writer: WRITER,
    sequence: 0,
    report: NO_REPORT,
    calls: [],
  });
  const sinceKept = { calls: 0, entries: 0, bytes: 0 };
  const summary: Omit<ReplicatedSummary, "entry"> = {
    format: REPLICATED_FORMAT,
    version,
    size,
    calls: 0,
    sinceKept,
  };
  return ["EVAL", PUBLISH_REPLICATED, keys.length, ...keys, existing, marker, json(summary)];
}
