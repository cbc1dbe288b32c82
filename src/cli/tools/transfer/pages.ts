/** Reads a value of any size with ordinary commands, none of which holds up the server for long. */
import { reasonOfReply } from "../../../core/reasons.ts";
import type { Reply } from "../../../core/reply.ts";
import { type ExpiringField, hashOf } from "../../../data/commands/rdb/expiring-hashes.ts";
import { nearestDouble } from "../../../data/types/sorted-set/scores.ts";
import { idReply, LAST_ID, parseId } from "../../../data/types/stream/ids.ts";
import { type GroupValue, MAX_FIELD_DEADLINE, type Pending, type Value } from "../../../data/types/value.ts";
import type { Words } from "../../shared/remote/resp-connection.ts";
import { bytesOf, countOf, PIECE_BYTES, PIECE_ELEMENTS, streamSoFar } from "./items.ts";
import { fieldsOf, listOf, pairsOf, textOf } from "./link.ts";
import { NameSet } from "./name-set.ts";

type Ask = (...words: Words) => Promise<Reply>;

const FIRST_COUNT = 16;
/** The idle time of an entry without an owner, and of a consumer that never got one. */
const NEVER = -1;
/** What HPEXPIRETIME answers for a field that does not exist. */
const NO_FIELD = -2;
const SCANS = { set: "SSCAN", hash: "HSCAN", zset: "ZSCAN" } as const;

/** As many as fill a piece, if they are like the last ones. */
const countAfter = (value: Value): number =>
  Math.min(PIECE_ELEMENTS, Math.ceil((countOf(value) * PIECE_BYTES) / bytesOf(value)));

const idOf = (reply: Reply | undefined): bigint => (reply instanceof Uint8Array ? parseId(reply)! : 0n);

export async function* pagesOf(ask: Ask, key: string, type: Value["type"]): AsyncGenerator<Value> {
  if (type === "string") {
    const bytes = await ask("GET", key);
    if (bytes instanceof Uint8Array) yield { type, bytes };
  } else if (type === "list") yield* listPages(ask, key);
  else if (type === "stream") yield* streamPages(ask, key);
  else yield* scannedPages(ask, key, type);
}

async function* listPages(ask: Ask, key: string): AsyncGenerator<Value> {
  for (let at = 0, count = FIRST_COUNT; ;) {
    const value = {
      type: "list",
      elements: listOf<Uint8Array>(await ask("LRANGE", key, at, at + count - 1)),
    } as const;
    if (value.elements.length > 0) yield value;
    if (value.elements.length < count) return;
    at += count;
    count = countAfter(value);
  }
}

async function* scannedPages(ask: Ask, key: string, type: keyof typeof SCANS): AsyncGenerator<Value> {
  const seen = new NameSet();
  let [cursor, count] = ["0", FIRST_COUNT];
  do {
    let reply = await ask(SCANS[type], key, cursor, "COUNT", count);
    if (reasonOfReply(reply) === "lost-cursor") reply = await ask(SCANS[type], key, 0, "COUNT", count);
    const [next, page] = listOf(reply);
    cursor = textOf(next) || "0";
    const flat = listOf<Uint8Array>(page);
    const fresh = (type === "set" ? flat.map((member) => [member]) : pairsOf(flat)).filter(([name]) =>
      seen.add(name!),
    );
    if (fresh.length === 0) continue;
    const value: Value =
      type === "zset"
        ? {
            type,
            entries: fresh.map(([member, score]) => ({ member: member!, score: nearestDouble(score!)! })),
          }
        : { type, elements: fresh.flat() };
    yield value;
    count = countAfter(value);
  } while (cursor !== "0");
}

/** Asks when the fields of a page expire, and leaves out those that have gone meanwhile. Null if all have. */
export async function withDeadlines(
  ask: Ask,
  key: string,
  page: readonly Uint8Array[],
): Promise<Value | null> {
  const fields: ExpiringField[] = [];
  for (let from = 0; from < page.length; from += PIECE_ELEMENTS) {
    const pairs = pairsOf(page.slice(from, from + PIECE_ELEMENTS));
    const reply = await ask("HPEXPIRETIME", key, "FIELDS", pairs.length, ...pairs.map(([name]) => name));
    if (reasonOfReply(reply) === "too-new") return { type: "hash", elements: page };
    const times = listOf(reply);
    for (const [at, [name, value]] of pairs.entries()) {
      const time = Number(times[at] ?? NO_FIELD);
      if (time !== NO_FIELD) fields.push([name, value, Math.min(Math.max(0, time), MAX_FIELD_DEADLINE)]);
    }
  }
  return fields.length === 0 ? null : hashOf(fields);
}

async function* streamPages(ask: Ask, key: string): AsyncGenerator<Value> {
  const info = fieldsOf(await ask("XINFO", "STREAM", key));
  if (info.size === 0) return;
  const lastId = idOf(info.get("last-generated-id"));
  let offset = 0;
  for (let from = 0n, count = FIRST_COUNT; from <= lastId;) {
    const page = listOf<Reply[]>(await ask("XRANGE", key, idReply(from), idReply(lastId), "COUNT", count));
    if (page.length === 0) break;
    const value = streamSoFar(
      page.map(([id, fields]) => ({ id: idOf(id), fields: listOf<Uint8Array>(fields) })),
      offset,
    );
    yield value;
    [offset, from, count] = [value.entriesAdded, value.lastId + 1n, countAfter(value)];
  }
  const groups: GroupValue[] = [];
  for (const group of listOf(await ask("XINFO", "GROUPS", key)))
    groups.push(await groupOf(ask, key, fieldsOf(group)));
  const entriesAdded = Math.max(offset, Number(info.get("entries-added") ?? 0));
  yield {
    type: "stream",
    entries: [],
    lastId,
    maxDeletedId: idOf(info.get("max-deleted-entry-id")),
    entriesAdded,
    hasProducers: Number(info.get("iids-tracked")) > 0,
    groups,
  };
}

async function groupOf(ask: Ask, key: string, info: ReadonlyMap<string, Reply>): Promise<GroupValue> {
  const group = info.get("name") as Uint8Array;
  const ago = (ms: Reply | undefined): number => Math.max(0, Date.now() - Number(ms));
  const owned = new Map<string, Pending[]>();
  const released: GroupValue["released"][number][] = [];
  for (let from = 0n; from <= LAST_ID;) {
    const page = listOf<Reply[]>(await ask("XPENDING", key, group, idReply(from), "+", PIECE_ELEMENTS));
    for (const [id, owner, idle, deliveries] of page) {
      const entry = { id: idOf(id), count: Math.min(Number(deliveries), Number.MAX_SAFE_INTEGER) };
      const own = owned.get(textOf(owner)) ?? [];
      if (idle === NEVER) released.push(entry);
      else if (own.push({ ...entry, time: ago(idle) }) === 1) owned.set(textOf(owner), own);
      from = entry.id + 1n;
    }
    if (page.length < PIECE_ELEMENTS) break;
  }
  const consumers = listOf(await ask("XINFO", "CONSUMERS", key, group)).map((reply) => {
    const consumer = fieldsOf(reply);
    const name = consumer.get("name") as Uint8Array;
    const inactive = consumer.get("inactive") ?? consumer.get("idle");
    return {
      name,
      seenAt: ago(consumer.get("idle")),
      activeAt: inactive === NEVER ? null : ago(inactive),
      pending: owned.get(textOf(name)) ?? [],
    };
  });
  const read = info.get("entries-read");
  return {
    name: group,
    lastId: idOf(info.get("last-delivered-id")),
    entriesRead: typeof read === "number" ? read : null,
    consumers,
    released,
  };
}
