/**
 * Writes an object under another key, and renames that when it is complete. So the object is replaced in one step,
 * after which its owner's commits and its copies' appends are refused, and they load it again.
 */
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
  LISTS_KEY,
  type Progress,
  PROGRESS_FIELD,
  SERVED_FORMAT,
  TRIGGER_FORMAT,
  WAKE_OFFSET,
} from "../../../../api/objects/served.ts";
import { stagingKey } from "../../../../api/objects/keys.ts";
import { TOKEN_FIELD } from "../../../../api/objects/lists.ts";
import { VISITS_KEY } from "../../../../api/objects/visitors.ts";
import { BEGINNING } from "../../../../api/types/stream/linked.ts";
import { MAX_TIMEOUT_MS } from "../../../../client/calls/caller.ts";
import type { Reply } from "../../../../core/reply.ts";
import { PAIRED_VISIT } from "../../../../objects/classes/visit-calls.ts";
import { REPLY_PREFIX } from "../../../../objects/served/storage/replies.ts";
import { digestOf } from "../../../../objects/state/patches/format.ts";
import { CliError } from "../../../shared/failure.ts";
import type { Words } from "../../../shared/remote/resp-connection.ts";
import { BATCH_KEYS, binaryOf } from "../items.ts";
import { listOf, type PipelineSender, textOf } from "../link.ts";
import { keysOf, titleOf } from "./address.ts";
import type { IncomingObject } from "./incoming.ts";
import { INBOX } from "./reader.ts";
import { hasTriggered, MESSAGING } from "./served.ts";

/** For what an interrupted import leaves. A repeated one uses the same key, which is named after the contents. */
const LIFETIME_MS = 24 * 3_600_000;
const MAX_SCANNED_BYTES = 2 * 1024 * 1024;
const FIELD_BYTES = 512;
/** Between the wakes of objects whose tables have work. All at once, they would keep servers from their calls. */
const UPKEEP_INTERVAL_MS = 5;
const WRITER = "import";

const hasTrigger = ({ tables }: IncomingObject): boolean =>
  tables !== undefined && (tables.backlog !== undefined || tables.tables.some(({ trigger }) => trigger));

/** Why an object is not written. */
export type Obstacle = "exists" | "sending" | "triggered" | "changed" | "backlog" | "told" | "sent" | "held";
export type Blocked = readonly [IncomingObject, Obstacle];

/**
 * Whether the stored object's messages and channels can stay, in the place of those in the file. If their other end
 * were replaced too, a message could have an effect at only one of them.
 */
const keepsMessaging = ({ type, isAlone, isAtSource, origins, head }: IncomingObject): boolean =>
  type === "served" && isAlone && (isAtSource ? !origins?.size : !head!.hasMessages);

/** A channel that is left out is taken to have delivered its messages, which a held one may never have done. */
const dropsHold = ({ head, origins }: IncomingObject): boolean =>
  head!.channels?.some((channel) => "hold" in channel && origins?.has(channel.origin) === false) === true;

const termsOf = (object: IncomingObject, existing: string): string =>
  binaryOf(
    JSON.stringify({
      replaces: existing === "replace",
      lines: String(object.checked),
      isAtSource: object.isAtSource,
      hasTriggered: hasTriggered(object.tables),
      hasMessages: object.head!.hasMessages,
      dropsHold: dropsHold(object),
      revision: object.edit?.revision,
      messaging: keepsMessaging(object) ? object.head!.messaging : undefined,
    }),
  );

/**
 * An import neither takes back nor repeats what an object has told others by triggers and messages. An object that was
 * erased, or that no call has changed, does not exist, although it has a hash. A claim keeps `lines` until a server
 * loads it, if the object consists of nothing else. `scan` visits the stored fields up to the letter `last`, and tells
 * whether it got there before it would hold up the shard.
 */
const OBSTACLE = `
local kind, new = redis.call('TYPE', KEYS[1]).ok, cjson.decode(ARGV[1])
local function read(field)
  local ok, value = pcall(cjson.decode, kind == 'hash' and redis.call('HGET', KEYS[1], field) or '{}')
  return ok and type(value) == 'table' and value or {}
end
local old = read('${PROGRESS_FIELD}')
local function scan(last, visit)
  local cursor, bytes = '0', 0
  while bytes < ${MAX_SCANNED_BYTES} do
    local page
    cursor, page = unpack(redis.call('HSCAN', KEYS[1], cursor, 'COUNT', 128))
    for at = 1, #page, 2 do
      local letter, value = page[at]:sub(1, 1), page[at + 1]
      if letter > last then return true end
      visit(letter, value, page[at])
      bytes = bytes + ${FIELD_BYTES} + #value
    end
    if cursor == '0' then return true end
  end
end
local isSending, messaging = kind == 'hash' and redis.call('HEXISTS', KEYS[1], '${KEPT_FIELD}') == 1, {}
local function keep(letter, value, field)
  if letter:find('${MESSAGING}') or letter == 't' and value:find('[{,]"refused":') then
    messaging[#messaging + 1] = {field, value}
  end
end
local function obstacle()
  local exists, tables = not (kind == 'none' or old.isBlank or old.isKept), old.tables or {}
  if exists and not new.replaces then return 'exists' end
  if read('${CLAIM_FIELD}').lines == new.lines then return end
  if new.revision and new.revision ~= tables.revision then return 'changed' end
  for _, each in ipairs(tables.tables or {}) do
    if each.trigger and each.rows > 0 and not new.revision then return 'triggered' end
  end
  if tables.backlog or isSending and not (exists and new.messaging and scan('x', keep)) then return 'sending' end
  local hasLived = exists or old.tables
  if new.hasTriggered and not new.revision and (hasLived or new.isAtSource) then return 'told' end
  if new.hasMessages and hasLived and not new.isAtSource then return 'sent' end
  if new.dropsHold and not isSending then return 'held' end
end`;

/** Without the staged key, this is a repetition after a lost reply. */
const BEGIN = `${OBSTACLE}
local staged = KEYS[#KEYS]
if redis.call('EXISTS', staged) == 0 then return 1 end
if obstacle() then return obstacle() end`;

/**
 * As after an erasure, the count of calls and the replies stay, so that a call under way runs once. Visits come from
 * the file, and have the first slots. If finding the replies would hold up the shard, the horizon covers them instead.
 */
const PUBLISH_SERVED = `${BEGIN}
local slot, claim = tonumber(ARGV[4]), ARGV[2]
local isWhole = old.horizon and scan('${REPLY_PREFIX}', function(letter, value, field)
  if field == '${INBOX.from}' then redis.call('HSET', staged, field, value) end
  if letter == '${REPLY_PREFIX}' and value:sub(2, ${1 + PAIRED_VISIT.length}) ~= '${PAIRED_VISIT}' then
    redis.call('HSET', staged, letter .. slot, value)
    slot = slot + 1
  end
end)
if #messaging > 0 then
  for _, field in ipairs(new.messaging) do redis.call('HDEL', staged, field) end
  for _, each in ipairs(messaging) do redis.call('HSET', staged, unpack(each)) end
end
if #messaging > 0 or new.revision then claim = claim:gsub(new.lines, '') end
local time = redis.call('TIME')
local now = time[1] * 1000 + time[2] / 1000
local horizon = isWhole and old.horizon or old.horizon and now or now - ${MAX_TIMEOUT_MS}
local start = string.format('{"calls":%.0f,"horizon":%.0f,', (old.calls or -1) + 1, horizon)
redis.call('HSET', staged, '${CLAIM_FIELD}', claim, '${PROGRESS_FIELD}', start .. ARGV[3]:sub(2))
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

/** Indexes and marks depend on the cluster, so the same lines may give other fields in the next import. */
function stagedKeyOf(object: IncomingObject): string {
  const { checked, tables, edit, origins } = object;
  const contents = [
    String(checked),
    tables?.tables.map(({ indexes }) => indexes),
    edit?.revision,
    origins?.size,
  ];
  return stagingKey(keysOf(object)[0], digestOf(JSON.stringify(contents)));
}

async function run(link: PipelineSender, commands: readonly Words[]) {
  return (await link.each(commands)).map((reply) => link.accepted(reply, "to import an object"));
}

const blockedOf = (objects: readonly IncomingObject[], replies: readonly Reply[]): Blocked[] =>
  objects.flatMap((object, at) =>
    replies[at] === 1 ? [] : [[object, textOf(replies[at]) as Obstacle] as const],
  );

export async function inTheWay(
  link: PipelineSender,
  objects: readonly IncomingObject[],
  existing: string,
): Promise<Blocked[]> {
  const script = `${OBSTACLE} return obstacle() or 1`;
  const replies = await run(
    link,
    objects.map((object) => ["EVAL_RO", script, 1, keysOf(object)[0], termsOf(object, existing)]),
  );
  return blockedOf(objects, replies);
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

/** Returns those that were not written. */
export async function publish(
  link: PipelineSender,
  objects: readonly IncomingObject[],
  existing: string,
): Promise<Blocked[]> {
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
  // For an import that is never completed.
  await run(
    link,
    objects.flatMap((object) => wake(object, millisOf(time) + LIFETIME_MS)),
  );
  const prefixes = new Set(objects.flatMap(({ type, prefix }) => (type === "served" ? prefix : [])));
  const outcomes = await run(link, [
    ...objects.map((object) => publication(object, termsOf(object, existing))),
    // These objects have sent no rows, so servers have to check their lists, also if the import ends here.
    ...Array.from(prefixes, (prefix) => ["HDEL", prefix + LISTS_KEY, TOKEN_FIELD]),
  ]);
  const written = objects.filter((_, at) => outcomes[at] === 1);
  await run(link, written.flatMap(owedLeaves));
  const kept = blockedOf(objects, outcomes);
  await run(
    link,
    kept.map(([object]) => ["UNLINK", stagedKeyOf(object)]),
  );
  return kept;
}

/**
 * Has servers take up their timers, messages, triggers and indexes. These may create other objects of the file, so all
 * have to be written first. One that is `kept` is woken only if an interrupted import has written it.
 */
export async function wakeAll(
  link: PipelineSender,
  objects: readonly IncomingObject[],
  kept: ReadonlySet<IncomingObject>,
): Promise<void> {
  const now = millisOf(await link.call("TIME"));
  let turn = 0;
  const commands = objects.flatMap((object) => {
    const delay = object.needsUpkeep && !object.head!.hasWork ? UPKEEP_INTERVAL_MS * turn++ : 0;
    return wake(object, now + delay, kept.has(object) ? ["XX"] : []);
  });
  while (commands.length > 0) await run(link, commands.splice(0, BATCH_KEYS));
}

const millisOf = (time: Reply | undefined): number => 1000 * Number(textOf(listOf(time)[0]));

function wake(
  { prefix, name, head, tables, checked, needsUpkeep, isAlone, type }: IncomingObject,
  at: number,
  flags: string[] = [],
): Words[] {
  // An object that is imported alone may have kept the messages of the one that it replaces.
  if (!head!.hasWork && !needsUpkeep && !tables?.backlog && !(isAlone && type === "served")) return [];
  const member = binaryOf(dueMember(name, `${WRITER}.${String(checked)}`));
  return [["ZADD", prefix + ALARMS_KEY, ...flags, WAKE_OFFSET + at, member]];
}

/** No gateway has the score 0, so any finishes these visits. */
const owedLeaves = ({ prefix, head }: IncomingObject): Words[] =>
  head!.visits.map((record) => ["ZADD", prefix + VISITS_KEY, "NX", 0, binaryOf(record)]);

function publication(object: IncomingObject, terms: string): Words {
  const { version, size, alarm, erased, visits } = object.head!;
  const keys = [...keysOf(object), stagedKeyOf(object)];
  const json = (value: object): string => binaryOf(JSON.stringify(value));
  if (object.type === "served") {
    const claim: Claim & { lines: string } = {
      format: hasTrigger(object) ? TRIGGER_FORMAT : SERVED_FORMAT,
      version,
      token: 0,
      server: WRITER,
      lines: String(object.checked),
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
      terms,
      binaryOf(JSON.stringify(claim)),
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
  return ["EVAL", PUBLISH_REPLICATED, keys.length, ...keys, terms, marker, json(summary)];
}
