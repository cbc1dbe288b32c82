/** Builds values from JSON whose numbers were kept as text. Throws `CodecError` on invalid input. */
import { isZonedTime } from "../../../core/text/times.ts";
import { CodecError } from "../../../core/bytes.ts";
import { check } from "../../../data/commands/rdb/input.ts";
import { nearestDouble } from "../../../data/types/sorted-set/scores.ts";
import { parseId } from "../../../data/types/stream/ids.ts";
import type { GroupValue, StreamValue, Value } from "../../../data/types/value.ts";

const TOKENS = /\\.|"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/g;

/** `JSON.parse` would round 9007199254740993, and make 1.1 of 1.10. */
export function parseExactly(line: string): unknown {
  let inString = false;
  const quoted = line.replace(TOKENS, (token) => {
    if (token === '"') inString = !inString;
    return inString || token === '"' || token[0] === "\\" ? token : `"${token}"`;
  });
  try {
    return JSON.parse(quoted);
  } catch {
    // Fails too, and tells the position in what the user wrote.
    return JSON.parse(line);
  }
}

export const isObject = (json: unknown): json is Record<string, unknown> =>
  typeof json === "object" && json !== null && !Array.isArray(json);

/** An unknown field is an error: it might be a misspelt expiry. */
export function record<Name extends string>(
  json: unknown,
  what: string,
  names: readonly Name[],
): Record<Name, unknown> {
  check(isObject(json), `${what} must be a JSON object`);
  const unknown = Object.keys(json).find((name) => !names.includes(name as Name));
  if (unknown !== undefined)
    throw new CodecError(
      `${what} has the unknown field "${unknown.slice(0, 80)}"; known are ${names.join(", ")}`,
    );
  return json;
}

export function bytes(json: unknown, what: string): Buffer {
  if (typeof json === "string" || typeof json === "boolean") {
    check(!/\p{Surrogate}/u.test(String(json)), `${what} has half of a surrogate pair`);
    return Buffer.from(String(json));
  }
  check(json !== undefined, `${what} is missing`);
  const encoded = isObject(json) && Object.keys(json).length === 1 ? json["base64"] : undefined;
  check(typeof encoded === "string", `${what} must be text, a number or {"base64": "…"}`);
  check(/^[\w+/-]*={0,2}$/.test(encoded) && encoded.length % 4 !== 1, `${what} is not base64`);
  return Buffer.from(encoded, "base64");
}

export function list(json: unknown, what: string): readonly unknown[] {
  check(Array.isArray(json), `${what} must be an array`);
  return json;
}

export function pairs(json: unknown, what: string): [Buffer, Buffer][] {
  const all = isObject(json) ? Object.entries(json) : list(json, `${what}, unless an object,`);
  return all.map((pair) => {
    check(Array.isArray(pair) && pair.length === 2, `${what} must be an object or an array of pairs`);
    return [bytes(pair[0], `a name in ${what}`), bytes(pair[1], `a value in ${what}`)];
  });
}

function whole(json: unknown, what: string, otherwise: number): number {
  if (json === undefined) return otherwise;
  check(
    typeof json === "string" && /^\d+$/.test(json) && Number.isSafeInteger(Number(json)),
    `${what} must be a whole number`,
  );
  return Number(json);
}

function id(json: unknown, what: string): bigint {
  const parsed = parseId(bytes(json, what));
  check(parsed !== undefined, `${what} must look like "1700000000000-0"`);
  return parsed;
}

function group(json: unknown): GroupValue {
  const given = record(json, "a group", ["name", "lastId", "entriesRead", "consumers", "released"]);
  return {
    name: bytes(given.name, "a group's name"),
    lastId: id(given.lastId ?? "0", "lastId"),
    entriesRead: (given.entriesRead ?? null) === null ? null : whole(given.entriesRead, "entriesRead", 0),
    consumers: list(given.consumers ?? [], "consumers").map((each) => {
      const consumer = record(each, "a consumer", ["name", "seenAt", "activeAt", "pending"]);
      const seenAt = whole(consumer.seenAt, "seenAt", 0);
      return {
        name: bytes(consumer.name, "a consumer's name"),
        seenAt,
        activeAt: consumer.activeAt === null ? null : whole(consumer.activeAt, "activeAt", seenAt),
        pending: list(consumer.pending ?? [], "pending").map((one) => {
          const entry = record(one, "a pending entry", ["id", "time", "count"]);
          return {
            id: id(entry.id, "id"),
            time: whole(entry.time, "time", 0),
            count: whole(entry.count, "count", 1),
          };
        }),
      };
    }),
    released: list(given.released ?? [], "released").map((one) => {
      const entry = record(one, "a released entry", ["id", "count"]);
      return { id: id(entry.id, "id"), count: whole(entry.count, "count", 1) };
    }),
  };
}

function stream(json: unknown, before: StreamValue | null): StreamValue {
  const given = record(json, "a stream", ["entries", "lastId", "maxDeletedId", "entriesAdded", "groups"]);
  let top = before?.lastId ?? 0n;
  const entries = list(given.entries ?? [], "entries").map((each) => {
    const entry = record(each, "an entry", ["id", "fields"]);
    const [at, fields] = [id(entry.id, "id"), pairs(entry.fields, "fields").flat()];
    check(at > top, "the ids of a stream must rise");
    check(fields.length > 0, "an entry has no fields");
    top = at;
    return { id: at, fields };
  });
  const lastId = given.lastId === undefined ? top : id(given.lastId, "lastId");
  const least = (before?.entriesAdded ?? 0) + entries.length;
  const entriesAdded = whole(given.entriesAdded, "entriesAdded", least);
  check(lastId >= top && entriesAdded >= least, "lastId or entriesAdded is too low for the entries");
  const groups = list(given.groups ?? [], "groups").map(group);
  return {
    type: "stream",
    entries,
    lastId,
    maxDeletedId: id(given.maxDeletedId ?? "0", "maxDeletedId"),
    entriesAdded,
    groups,
  };
}

/** `before`: the piece that this one continues. */
export function valueOf(type: string, json: unknown, before: Value | undefined): Value {
  switch (type) {
    case "string":
      return { type, bytes: bytes(json, 'the value of a string (a collection needs a "type")') };
    case "list":
    case "set":
      return { type, elements: list(json, `a ${type}`).map((each) => bytes(each, "an element")) };
    case "hash":
      return { type, elements: pairs(json, "a hash").flat() };
    case "zset":
      return {
        type,
        entries: pairs(json, "a zset").map(([member, text]) => {
          const score = nearestDouble(text) ?? NaN;
          check(!Number.isNaN(score), `the score "${text.toString("utf8", 0, 40)}" is not a number`);
          return { member, score };
        }),
      };
    case "stream":
      return stream(json, before?.type === "stream" ? before : null);
    default:
      throw new CodecError(
        `there is no type "${type.slice(0, 40)}"; known are string, list, set, hash, zset, stream, library`,
      );
  }
}

export function timeOf(at: unknown, what: string): number {
  const text = typeof at === "string" ? at.trim() : "";
  // Fewer digits would be seconds.
  if (/^[1-9]\d{11,15}$/.test(text)) return Math.min(Number(text), Number.MAX_SAFE_INTEGER);
  check(
    isZonedTime(text) && Date.parse(text) > 0,
    `${what} must be a time with its zone, as "2031-01-31T12:00:00Z", or milliseconds (not seconds) since 1970`,
  );
  return Date.parse(text);
}
