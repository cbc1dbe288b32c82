/** Between the hash of a served object (src/objects/served/SPEC.md) and its line. */
import { bytesOfText, textOf } from "../../../../api/objects/messages.ts";
import { type Alarm, KEPT_FIELD, PROGRESS_FIELD, progressOf } from "../../../../api/objects/served.ts";
import type { StoredTables } from "../../../../api/objects/tables.ts";
import { ByteReader } from "../../../../core/bytes.ts";
import { check } from "../../../../data/commands/rdb/input.ts";
import { isPairedJoin, PAIRED_VISIT } from "../../../../objects/classes/visit-calls.ts";
import type { Work } from "../../../../objects/served/schedule/work-table.ts";
import type { Message } from "../../../../objects/served/messaging/sent.ts";
import { returned } from "../../../../objects/served/network/answers.ts";
import { Records, recordsIn } from "../../../../objects/served/base/records.ts";
import { SOCKET_FIELD, StoredSockets } from "../../../../objects/served/storage/stored-sockets.ts";
import type { Fields, StoredFields } from "../../../../objects/served/base/fields.ts";
import { storedClaim, storedState } from "../../../../objects/served/storage/loaded-state.ts";
import { REPLY_PREFIX, ReplyTable } from "../../../../objects/served/storage/replies.ts";
import { idsInUse } from "../../../../objects/served/tables/catalog.ts";
import { timeAfter } from "../../../../objects/served/timers/due-times.ts";
import { ALARM, NO_ARGUMENTS, type Timer } from "../../../../objects/served/timers/table.ts";
import { digestOf } from "../../../../objects/state/patches/format.ts";
import { UNDEFINED_TEXT } from "../../../../objects/state/values/storable.ts";
import { timeOf } from "../json-values.ts";
import { type ServedLine, Verbatim } from "./lines.ts";
import { exportedValue, loadState, type ReadObject, storedValue, valueOf } from "./values.ts";

/** A call that names a release waits for a server of it, which another cluster may never have had. */
const exportedCall = <Call extends Timer | Message | Work>({ signature: _signature, ...call }: Call) => ({
  ...call,
  args: new Verbatim(exportedValue(call.args)),
});

/** The span in which a line can state a time. An earlier timer is due all the same, and a later one never. */
const TIMES = { first: 1, last: Date.UTC(9999, 11, 31) };
const timeText = (at: number): string =>
  new Date(Math.min(Math.max(at, TIMES.first), TIMES.last)).toISOString();

/** From the fields before the tables. Null if they only keep the replies of an object that does not exist. */
export function readServed(name: string, stored: StoredFields): ReadObject | null {
  if (storedClaim(stored) === null) return null;
  const { isBlank, isKept, alarm, tables } = progressOf(stored.get(PROGRESS_FIELD)!);
  if (isBlank || (isKept && !stored.has(KEPT_FIELD) && !tables?.backlog)) return null;
  const all = <T>(kind: Parameters<typeof recordsIn>[1]): T[] => [...recordsIn<T>(stored, kind).values()];
  const timers = all<Timer>("timer");
  if (alarm !== null) timers.push({ name: ALARM, method: ALARM, args: NO_ARGUMENTS, ...alarm });
  const [errors, sockets] = [recordsIn(stored, "refusal"), new StoredSockets(stored)];
  const { snapshot, patches } = storedState(stored);
  const members = {
    erased: isKept,
    tables: tables?.tables.map(({ name, rows, indexes, next, migratesTo, trigger, id }) => ({
      name,
      rows,
      by: indexes.map(({ field }) => field),
      next,
      migratesTo,
      onChange: trigger,
      id: tables.backlog && id,
    })),
    backlog: tables?.backlog,
    timers: timers.map((timer) => ({ ...exportedCall(timer), at: timeText(timer.at) })),
    work: all<Work>("work").map(exportedCall),
    messages: all<Message>("message")
      .sort((a, b) => a.id - b.id)
      .map((message) => ({ ...exportedCall(message), error: errors.get(String(message.id)) })),
    channels: all("channel"),
    senders: [...recordsIn<object>(stored, "sender")].flatMap(([origin, sender]) =>
      origin === "" ? [] : { origin, ...sender },
    ),
    sockets: sockets.ids().map((id) => ({ ...sockets.closed(id), send: undefined, close: undefined })),
  };
  const state = loadState(name, false, snapshot, patches.map(textOf));
  const needsSource = stored.has(KEPT_FIELD) || hasTriggered(tables);
  return { ...state, members, joins: openJoins(stored), tables, needsSource };
}

/** Whether a trigger has got rows, and not their removal. */
export const hasTriggered = (stored: StoredTables | undefined): boolean =>
  stored !== undefined &&
  (stored.backlog !== undefined || stored.tables.some(({ trigger, rows }) => trigger && rows > 0));

/** Leaves out all other channels, and the messages that wait in them. */
export function withChannels(line: ServedLine, origins: ReadonlySet<string>): ServedLine {
  const channels = line.channels.filter(({ origin }) => origins.has(origin));
  const receivers = new Set(channels.map(receiverOf));
  return {
    ...line,
    channels,
    messages: line.messages.filter((each) => each.error !== undefined || receivers.has(receiverOf(each))),
    senders: line.senders.filter(({ origin }) => origins.has(origin)),
  };
}

export const receiverOf = ({ keyspace, object }: Pick<Message, "keyspace" | "object">): string =>
  `${keyspace} ${object}`;

/** The ids under which only the backlog has fields. */
export function backloggedIds(stored: StoredTables | undefined): number[] {
  const ofTables = stored && idsInUse({ ...stored, backlog: undefined });
  return [...new Set(stored && idsInUse(stored))].filter((id) => !ofTables!.includes(id));
}

const callOfVisit = (origin: string, sequence: number, stamp = 0, digest = 0) => ({
  origin,
  sequence,
  acknowledged: 0,
  stamp,
  digest,
});

function openJoins(stored: StoredFields): ReadObject["joins"] {
  const fields = [...stored].filter(([field]) => field.startsWith(REPLY_PREFIX));
  const replies = new ReplyTable(0, fields);
  return [...new Set(fields.map(([, reply]) => new ByteReader(reply).binary()))]
    .filter(
      (origin) =>
        isPairedJoin(origin, 1) &&
        replies.find(origin, 1)?.answer.kind === "returned" &&
        !replies.isErasedVisit(callOfVisit(origin, 2)),
    )
    .map((origin) => ({ origin, digest: replies.find(origin, 1)!.digest }));
}

const storedCall = <Call extends { args: unknown }>(call: Call) => ({
  ...call,
  args: storedValue(valueOf(call.args)),
});

/** The first letters of the fields for channels, senders, messages and refusals. */
export const MESSAGING = `[ciqx${KEPT_FIELD}]`;

/** What the object has yet to do, as fields of its hash. The same line always gives the same. */
export function unfinishedOf(line: ServedLine): {
  readonly fields: Fields;
  readonly alarm: Alarm | null;
  readonly messaging: string[];
} {
  const [records, replies] = [new Records(), new ReplyTable(0, [])];
  const fields: Fields = new Map();
  const seen = new Set<string>();
  const once = (what: string): void => check(seen.size < seen.add(what).size, `the ${what} occurs twice`);
  const put: Records["put"] = (kind, id, record) => {
    once(`${kind} ${id}`);
    records.put(kind, id, record);
  };
  let alarm: Alarm | null = null;
  for (const timer of line.timers) {
    const {
      name,
      method,
      schedule,
      refused,
      failures,
      id = digestOf(JSON.stringify([line.object, timer])),
    } = timer;
    const at = timeOf(String(timer.at), "the time of a timer");
    once(`timer "${name}"`);
    // Throws for a schedule that a server could not follow.
    if (schedule !== undefined) timeAfter(schedule, at);
    const isBacked = refused === undefined || line.messages.some((each) => each.id === refused && each.error);
    check(isBacked, `the refused message ${refused} is missing`);
    check(name !== ALARM || (method === ALARM && !schedule), `the timer ${ALARM} runs ${ALARM}(), once`);
    if (name === ALARM) alarm = { at, id, failures, firstAt: timer.firstAt };
    else put("timer", id, { ...storedCall(timer), at, id });
  }
  for (const work of line.work) put("work", work.id, storedCall(work));
  const receivers = new Set(line.channels.map(receiverOf));
  for (const { error, ...message } of line.messages) {
    put("message", message.id, storedCall(message));
    if (error !== undefined) put("refusal", message.id, error);
    else check(receivers.has(receiverOf(message)), `the message ${message.id} has no channel`);
  }
  for (const channel of line.channels) put("channel", channel.origin, channel);
  for (const { origin, ...sender } of line.senders) put("sender", origin, sender);
  records.moveTo(fields);
  if (line.messages.length + line.channels.length + line.senders.length > 0)
    fields.set(KEPT_FIELD, bytesOfText(""));
  for (const { id, ...request } of line.sockets)
    fields.set(SOCKET_FIELD, bytesOfText("")).set(SOCKET_FIELD + id, bytesOfText(JSON.stringify(request)));
  for (const { id, stamp, digest } of line.visits)
    replies.add(callOfVisit(PAIRED_VISIT + id, 1, stamp, digest), returned(UNDEFINED_TEXT), 0, stamp, fields);
  const messaging = [...fields].flatMap(([field, value]) => {
    const isReport = field[0] === "t" && "refused" in JSON.parse(textOf(value!));
    return isReport || MESSAGING.includes(field[0]!) ? field : [];
  });
  return { fields, alarm, messaging };
}
