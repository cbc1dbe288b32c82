/** Reads JSON Lines (docs/operating/import-export.md). */
import { statSync } from "node:fs";
import { Readable } from "node:stream";
import type { Amount } from "../../../core/amount.ts";
import { binaryString, CodecError } from "../../../core/bytes.ts";
import { check } from "../../../data/commands/rdb/input.ts";
import { MAX_FIELD_DEADLINE, type Value } from "../../../data/types/value.ts";
import { CliError } from "../../shared/failure.ts";
import { textPieces } from "../../shared/input/text-stream.ts";
import { countOf, type LineFile, type Piece, quoted, type Source } from "./items.ts";
import { bytes, list, pairs, parseExactly, record, timeOf, valueOf } from "./json-values.ts";
import { MARKS } from "./json-writer.ts";
import { NameSet } from "./name-set.ts";
import { isOfObject } from "./objects/lines.ts";
import { SIBLINGS } from "./siblings.ts";

/** The largest value fits, with every byte escaped. */
const MAX_LINE_LENGTH = 300_000_000;
/** Over 31 years. As seconds or milliseconds since 1970, every time after 2001 is above it. */
const MAX_TTL_SECONDS = 1e9;
const LINE_ADVICE =
  `Each line is one JSON object, as {"key": "a", "value": "b"}. ` +
  `jq -c '.[]' makes lines of an array, and jq -c . joins an object that spans several lines.`;
const FIELDS = [
  "key",
  "type",
  "value",
  "expiresAt",
  "ttl",
  "fieldsExpireAt",
  "append",
  "db",
  "siblings",
] as const;

/** Yields the file's lines in batches. */
export async function* linesOf(path: string): AsyncGenerator<string[]> {
  let held = "";
  let afterReturn = false;
  for await (const piece of textPieces(path, Readable.from([]))) {
    const lines = (afterReturn ? piece.replace(/^\n/, "") : piece).split(/\r\n?|\n/);
    afterReturn = piece.endsWith("\r");
    lines[0] = held + lines[0]!;
    held = lines.pop()!;
    check(held.length <= MAX_LINE_LENGTH, `the next line has more than ${MAX_LINE_LENGTH} characters`);
    yield lines;
  }
  yield [held];
}

function expiryOf(at: unknown, ttl: unknown, now: number): number | null {
  // As the command TTL says of a key that does not expire.
  if (ttl !== null && ttl !== "-1") {
    check(at === null, "give ttl or expiresAt, not both");
    check(
      !(Number(ttl) >= MAX_TTL_SECONDS),
      "ttl counts seconds from now, but this is a point in time; give it as expiresAt, in milliseconds since 1970",
    );
    const time = now + Math.ceil(1_000 * Number(ttl));
    check(
      typeof ttl === "string" && time > now && Number.isSafeInteger(time),
      "ttl must be a positive number of seconds",
    );
    return time;
  }
  return at === null ? null : timeOf(at, "expiresAt");
}

function withDeadlines(value: Value, json: unknown): Value {
  if (json === null) return value;
  check(value.type === "hash", "only a hash has fieldsExpireAt");
  const names = value.elements.filter((_, at) => at % 2 === 0);
  const places = new Map(names.map((name, at) => [binaryString(name), at]));
  const deadlines = names.map(() => 0);
  const given = pairs(json, "fieldsExpireAt");
  for (const [name, time] of given) {
    const at = places.get(binaryString(name));
    check(at !== undefined, `fieldsExpireAt names ${quoted(binaryString(name))}, which is not in this line`);
    deadlines[at] = Math.min(timeOf(time.toString(), "a value in fieldsExpireAt"), MAX_FIELD_DEADLINE);
  }
  return given.length === 0 ? value : { ...value, deadlines };
}

function databaseOf(given: unknown): number {
  check(typeof given === "string" && /^\d{1,9}$/.test(given), "db must be the number of a database");
  return Number(given);
}

function checkMembers(value: Value, seen: NameSet): void {
  let names: readonly Uint8Array[] = [];
  if (value.type === "zset") names = value.entries.map(({ member }) => member);
  else if (value.type === "set") names = value.elements;
  else if (value.type === "hash") names = value.elements.filter((_, at) => at % 2 === 0);
  const twice = names.find((name) => !seen.add(name));
  if (twice !== undefined)
    throw new CodecError(`${quoted(binaryString(twice))} occurs twice in the ${value.type}`);
}

/** One pass over a file. */
class LineReader {
  readonly #keys = new NameSet();
  #members = new NameSet();
  #last: Piece | null = null;
  /** The database of the last key. */
  db = 0;
  /** Exports that have begun, less those that have ended. They are counted, since lines may be sorted or joined. */
  openExports = 0;

  /** A piece, the code of a library, or null for the first or last line of an export. */
  read(line: string, now: number): Piece | string | null {
    const given = record(parseExactly(line), "a line", FIELDS);
    const type = bytes(given.type ?? "string", "the type")
      .toString()
      .trim()
      .toLowerCase();
    if (type === "library") return bytes(given.value, "the value").toString();
    if (given.key === undefined && (type === MARKS.first || type === MARKS.last)) {
      this.openExports += type === MARKS.first ? 1 : -1;
      return null;
    }
    const key = bytes(given.key, "the key").toString("latin1");
    const db = databaseOf(given.db ?? "0");
    const before = given.append === true && db === this.db ? this.#last : null;
    this.db = db;
    const expiresAt = expiryOf(given.expiresAt ?? null, given.ttl ?? null, now);
    if (given.append === true) {
      check(
        before?.key === key && before.value.type === type && type !== "string",
        "append needs the same collection in the line before",
      );
      check(expiresAt === null, "the expiry belongs in a key's first line");
    } else if (!this.#keys.add(`${db} ${key}`)) throw new CodecError(`the key ${quoted(key)} occurs twice`);
    else if (this.#members.size > 0) this.#members = new NameSet();
    check(given.value !== undefined, "the value is missing");
    const value = withDeadlines(valueOf(type, given.value, before?.value), given.fieldsExpireAt ?? null);
    check(countOf(value) > 0 || type === "stream", `a ${type} cannot be empty`);
    checkMembers(value, this.#members);
    this.#last =
      before === null
        ? { kind: "piece", key, value, offset: 0, expiresAt }
        : { ...before, value, offset: before.offset + countOf(before.value) };
    return list(given.siblings ?? [], "siblings").length === 0
      ? this.#last
      : { ...this.#last, without: SIBLINGS };
  }
}

function lineFile(path: string, name: string): LineFile {
  const total = statSync(path).size;
  let characters = 0;
  const refusal: LineFile["refusal"] = (
    number,
    problem,
    advice = "Correct that line, and run the command again.",
  ) => new CliError(`${name}, line ${number}: ${problem}`, advice);
  return {
    refusal,
    bytesRead: () => ({ done: Math.min(characters, total), total, unit: "byte" }),
    async *lines() {
      let number = 0;
      characters = 0;
      try {
        for await (const lines of linesOf(path)) {
          for (const line of lines) characters += line.length + 1;
          yield lines.map((line) => [++number, line.trim()] as const).filter(([, line]) => line !== "");
        }
      } catch (error) {
        if (error instanceof CliError)
          throw new CliError(
            error.message.replace(path, () => name),
            error.advice,
          );
        throw error instanceof CodecError ? refusal(number, error.message, LINE_ADVICE) : error;
      }
    },
  };
}

function incomplete(name: string, lacking: keyof typeof MARKS): CliError {
  return new CliError(
    `${name} is only a part of an export: it lacks the ${lacking} line, {"type":"${MARKS[lacking]}"}`,
    "Nothing was written. Export again. If you have cut the file on purpose, add that line.",
  );
}

/** `onObjects` is told the progress while lines of objects are passed over. */
export function jsonFile(path: string, name: string, db: number, onObjects?: (read: Amount) => void): Source {
  const file = lineFile(path, name);
  const databases = new Set<number>();
  const libraries = new Set<string>();
  const now = Date.now();
  let hasObjects = false;
  /** Known after the first pass. */
  let lastKeyLine = Infinity;
  return {
    databases,
    bytesRead: file.bytesRead,
    libraries: () => Promise.resolve([...libraries]),
    objects: () => (hasObjects && db === 0 ? file : undefined),
    async *items() {
      const reader = new LineReader();
      let last = 0;
      let isEmpty = true;
      for await (const lines of file.lines()) {
        isEmpty &&= lines.length === 0;
        for (const [number, line] of lines)
          try {
            if (number > lastKeyLine) return;
            if (isOfObject(line)) {
              hasObjects = true;
              continue;
            }
            const read = reader.read(line, now);
            if (read !== null) last = number;
            if (typeof read === "string") libraries.add(read);
            else if (read !== null) {
              databases.add(reader.db);
              if (reader.db === db) yield read;
            }
          } catch (error) {
            if (!(error instanceof CodecError || error instanceof SyntaxError)) throw error;
            throw file.refusal(number, error.message, LINE_ADVICE);
          }
        if (last < (lines[0]?.[0] ?? 0)) onObjects?.(file.bytesRead());
      }
      // An export that fails at once leaves this in a pipe.
      if (isEmpty)
        throw new CliError(`${name} is empty`, "Check whether the program that wrote it has failed.");
      if (reader.openExports !== 0) throw incomplete(name, reader.openExports > 0 ? "last" : "first");
      if (hasObjects) lastKeyLine = last;
    },
  };
}
