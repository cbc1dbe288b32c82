/** Reads keys from a server: short strings and dumps in pipelines, everything else page by page. */
import { typeNamed } from "../../../api/types/table.ts";
import { ByteReader, CodecError } from "../../../core/bytes.ts";
import { reasonOfReply } from "../../../core/reasons.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { MAX_VALUE_BYTES } from "../../../core/sizes.ts";
import { UnsupportedValue } from "../../../data/commands/rdb/input.ts";
import { isFromValkey, unseal } from "../../../data/commands/rdb/payload.ts";
import { readValue } from "../../../data/commands/rdb/reader.ts";
import { atOnce } from "../../../data/engine/work.ts";
import type { Value } from "../../../data/types/value.ts";
import type { Words } from "../../shared/remote/resp-connection.ts";
import { BATCH_BYTES, BATCH_KEYS, countOf, type Item, PIECE_BYTES, quoted } from "./items.ts";
import { listOf, textOf } from "./link.ts";
import { pagesOf, withDeadlines } from "./pages.ts";
import { infoField, mergesAt, type Server } from "./server.ts";

/** So much of a string is fetched without asking for its length. */
const SHORT_BYTES = 8_192;
const DUMP_BOUNDS = { elements: 100_000, bytes: BATCH_BYTES };
/**
 * Among collections of up to `elements`, the `first` and then one in `every` are measured. The others count
 * as at least `leastBytes`.
 */
const SAMPLE = { elements: 128, first: 4, every: 64, leastBytes: 16_384 };

export interface Head {
  readonly key: string;
  readonly type: string;
  readonly expiresAt: number | null;
}

/** A key may come twice. A cursor outlives a cut connection, but not a restart, nor a change of node. */
export async function* scan({ link }: Server, match: string): AsyncGenerator<string[]> {
  let incarnation = "";
  for (let cursor = "0"; ;) {
    const [info, page] = await link.all([
      ["INFO", "server"],
      ["SCAN", cursor, "MATCH", match, "COUNT", BATCH_KEYS * 0.9],
    ]);
    const before = incarnation;
    incarnation = infoField(textOf(info), "run_id");
    if (cursor !== "0" && (incarnation !== before || reasonOfReply(page) === "lost-cursor")) {
      cursor = "0";
      continue;
    }
    const [next, keys] = listOf(link.accepted(page, "SCAN"));
    yield [...new Set(listOf(keys).map(textOf))];
    cursor = textOf(next);
    if (cursor === "0") return;
  }
}

/** Returns the heads of the keys that exist. */
export async function headsOf({ link, version }: Server, keys: readonly string[]): Promise<Head[]> {
  const exact = version >= 700;
  const commands: Words[] = [];
  for (const key of keys) commands.push(["TYPE", key], [exact ? "PEXPIRETIME" : "PTTL", key]);
  if (!exact) commands.push(["TIME"]);
  const replies = await (exact ? link.each(commands) : link.all(commands));
  for (const reply of replies) link.accepted(reply, "to tell a key's type and expiry");
  const [seconds = 0, micros = 0] = exact ? [] : listOf(replies.at(-1)).map((part) => Number(textOf(part)));
  const base = seconds * 1_000 + Math.floor(micros / 1_000);
  const heads: Head[] = [];
  keys.forEach((key, at) => {
    const [type, time] = [textOf(replies[2 * at]), Number(replies[2 * at + 1])];
    if (type !== "none" && time !== -2)
      heads.push({ key, type, expiresAt: time < 0 ? null : Math.min(base + time, Number.MAX_SAFE_INTEGER) });
  });
  return heads;
}

const whole = ({ key, expiresAt }: Head, value: Value): Item => ({
  kind: "piece",
  key,
  value,
  offset: 0,
  expiresAt,
});

/** An empty reply to GETRANGE may also mean that there is no such key. */
const isWholeString = (start: Reply | undefined): start is Uint8Array =>
  start instanceof Uint8Array && start.length > 0 && start.length <= SHORT_BYTES;

/** Like `readKeys`, but saves asking for the type of those that should be strings. */
export async function* readExpecting(
  server: Server,
  others: readonly string[],
  strings: readonly string[],
): AsyncGenerator<Item> {
  const rest = [...others];
  const commands: Words[] = [];
  if (server.version >= 700)
    for (const key of strings) commands.push(["GETRANGE", key, 0, SHORT_BYTES], ["PEXPIRETIME", key]);
  const replies = await server.link.each(commands);
  for (const [at, key] of strings.entries()) {
    const [bytes, time] = [replies[2 * at], replies[2 * at + 1]];
    if (isWholeString(bytes) && typeof time === "number" && time !== -2)
      yield whole({ key, type: "string", expiresAt: time < 0 ? null : time }, { type: "string", bytes });
    else rest.push(key);
  }
  yield* readKeys(server, rest);
}

/** In any order. Keys that do not exist are left out. */
export async function* readKeys(server: Server, keys: readonly string[]): AsyncGenerator<Item> {
  for (let from = 0; from < keys.length; from += BATCH_KEYS) {
    const heads = await headsOf(server, keys.slice(from, from + BATCH_KEYS));
    const strings = heads.filter(({ type }) => type === "string");
    const others = heads.filter(({ type }) => type !== "string");
    const starts = await server.link.each(strings.map(({ key }) => ["GETRANGE", key, 0, SHORT_BYTES]));
    for (const [at, head] of strings.entries()) {
      const bytes = starts[at];
      if (isWholeString(bytes)) yield whole(head, { type: "string", bytes });
      else others.push(head);
    }
    yield* readBySize(server, others);
  }
}

async function* readBySize(server: Server, others: readonly Head[]): AsyncGenerator<Item> {
  const sizes = await sizesOf(server, others);
  const group: Head[] = [];
  let groupBytes = 0;
  for (const [at, head] of others.entries()) {
    const { key, type } = head;
    const size = sizes[at];
    const facts = typeNamed(type);
    if (facts?.size === undefined)
      yield {
        kind: "unfit",
        key,
        why:
          type === "array" ? "an array" : facts === undefined ? `a value of a module (${type})` : `a ${type}`,
      };
    else if (type === "string" && typeof size === "number" && size > MAX_VALUE_BYTES)
      yield { kind: "unfit", key, why: `a string of more than ${MAX_VALUE_BYTES} bytes` };
    else if (typeof size !== "number" || size > PIECE_BYTES) yield* readInPages(server, head);
    else {
      group.push(head);
      groupBytes += size;
      if (groupBytes < BATCH_BYTES) continue;
      yield* readSmall(server, group.splice(0));
      groupBytes = 0;
    }
  }
  yield* readSmall(server, group);
}

/**
 * Estimates sizes in bytes. Kvorum answers MEMORY USAGE serially, so there the small collections are sampled.
 */
async function sizesOf({ link, keyspaces }: Server, heads: readonly Head[]): Promise<Reply[]> {
  const weigh = ({ key, type }: Head): Words =>
    type === "string" ? ["STRLEN", key] : ["MEMORY", "USAGE", key];
  if (keyspaces.size === 0) return link.each(heads.map(weigh));
  const count = ({ key, type }: Head): Words => [typeNamed(type)?.size?.toUpperCase() ?? "EXISTS", key];
  const lengths = (await link.each(heads.map(count))).map(Number);
  const sample = [...heads.keys()]
    .filter((at) => heads[at]!.type !== "string")
    .filter((at, nth) => lengths[at]! > SAMPLE.elements || nth < SAMPLE.first || nth % SAMPLE.every === 0);
  const replies = await link.each(sample.map((at) => weigh(heads[at]!)));
  const weights = new Map(sample.map((at, nth) => [at, replies[nth]]));
  const perElement = Math.max(
    0,
    ...sample.map((at) => Number(weights.get(at)) / Math.max(1, lengths[at]!) || 0),
  );
  return lengths.map((length, at) =>
    heads[at]!.type === "string"
      ? length
      : (weights.get(at) ?? Math.max(SAMPLE.leastBytes, length * perElement || 0)),
  );
}

async function* readSmall(server: Server, heads: readonly Head[]): AsyncGenerator<Item> {
  const canDump = ({ key, type }: Head): boolean => type !== "string" && !mergesAt(server, key);
  const dumped = heads.filter(canDump);
  const rest = heads.filter((head) => !canDump(head));
  const payloads = await server.link.each(dumped.map(({ key }) => ["DUMP", key]));
  for (const [at, head] of dumped.entries()) {
    const value = decode(payloads[at]);
    if (value === null) rest.push(head);
    else yield whole(head, value);
  }
  const gathered = rest.map(async (head) => {
    const items: Item[] = [];
    for await (const item of readInPages(server, head)) items.push(item);
    return items;
  });
  yield* (await Promise.all(gathered)).flat();
}

/** Null: ordinary commands will have to do, as with a dump of a newer Redis. */
function decode(payload: Reply | undefined): Value | null {
  if (!(payload instanceof Uint8Array)) return null;
  const body = atOnce(unseal(payload));
  if (body === null) return null;
  try {
    const input = new ByteReader(body);
    return atOnce(readValue(input.u8(), input, DUMP_BOUNDS, isFromValkey(payload)));
  } catch (error) {
    if (error instanceof CodecError || error instanceof UnsupportedValue) return null;
    throw error;
  }
}

async function* readInPages(server: Server, { key, type, expiresAt }: Head): AsyncGenerator<Item> {
  const { link } = server;
  const fieldsExpire = server.fieldsExpire && !mergesAt(server, key);
  const ask = async (...words: Words): Promise<Reply> => {
    const reply = await link.attempt(...words);
    if (
      reasonOfReply(reply) === "lost-cursor" ||
      (words[0] === "HPEXPIRETIME" && reasonOfReply(reply) === "too-new")
    )
      return reply;
    // The key has changed meanwhile, which a notification or the comparison will tell.
    if (reply instanceof Failure && /^(WRONGTYPE|NOGROUP|ERR no such key)/.test(reply.message)) return null;
    return link.accepted(reply, `${String(words[0])} of ${quoted(key)}`);
  };
  let offset = 0;
  for await (const page of pagesOf(ask, key, type as Value["type"])) {
    const value = page.type === "hash" && fieldsExpire ? await withDeadlines(ask, key, page.elements) : page;
    if (value === null) continue;
    yield { kind: "piece", key, value, offset, expiresAt };
    offset += countOf(value);
  }
}
