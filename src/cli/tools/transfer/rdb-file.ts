/**
 * Reads an RDB file of any size: "REDIS" or "VALKEY" | version | opcodes and keys | end | CRC-64. The value encodings
 * are in data/commands/rdb.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { binaryString, ByteReader, CodecError } from "../../../core/bytes.ts";
import {
  type ExpiringField,
  expiringFields,
  hashOf,
  isExpiringHash,
} from "../../../data/commands/rdb/expiring-hashes.ts";
import { check, type Input } from "../../../data/commands/rdb/input.ts";
import { unsigned } from "../../../data/commands/rdb/packed.ts";
import { advanceCrc, CRC_BYTES, NEWEST_VERSION, VALKEY_VERSION } from "../../../data/commands/rdb/payload.ts";
import { COLLECTIONS, FIRST_EXPIRING_TYPE, STREAMS, UNSUPPORTED } from "../../../data/commands/rdb/reader.ts";
import { StreamReader } from "../../../data/commands/rdb/stream-reader.ts";
import { RdbReader } from "../../../data/commands/rdb/strings.ts";
import { atOnce } from "../../../data/engine/work.ts";
import { nearestDouble } from "../../../data/types/sorted-set/scores.ts";
import type { Value } from "../../../data/types/value.ts";
import { CliError } from "../../shared/failure.ts";
import {
  asBuffer,
  countOf,
  type Item,
  PIECE_BYTES,
  PIECE_ELEMENTS,
  quoted,
  type Source,
  streamSoFar,
} from "./items.ts";
import { pairsOf } from "./link.ts";

/** Redis 4.0's. */
const OLDEST_VERSION = 8;
const MAX_STRING_BYTES = 512 * 1024 * 1024;
const OPCODE = {
  /** In Valkey: a migration of slots to this node. */
  keyMetadata: 243,
  slot: 244,
  library: 245,
  module: 247,
  idle: 248,
  frequency: 249,
  aux: 250,
  sizes: 251,
  expiry: 252,
  db: 254,
  end: 255,
};
const TYPE = { string: 0, module: 7, array: 28 };

class FileInput implements Input {
  readonly #file: number;
  readonly size: number;
  readonly #crc = new DataView(new ArrayBuffer(CRC_BYTES));
  #window = new Uint8Array(0);
  #reader = new ByteReader(this.#window);
  #windowAt = 0;

  constructor(file: number) {
    this.#file = file;
    this.size = fstatSync(file).size;
  }

  get offset(): number {
    return this.#windowAt + this.#reader.offset;
  }

  u8(): number {
    return this.#holding(1).u8();
  }

  u32(): number {
    return this.#holding(4).u32();
  }

  raw(length: number): Uint8Array {
    return this.#holding(length).raw(length);
  }

  /** The checksum of everything read so far. */
  checksum(): bigint {
    this.#slide(0);
    return this.#crc.getBigUint64(0, true);
  }

  #holding(length: number): ByteReader {
    if (this.#reader.remaining < length) this.#slide(length);
    return this.#reader;
  }

  /** Into a new buffer: values are views of the old one. */
  #slide(length: number): void {
    const at = this.offset;
    check(length <= this.size - at, "it ends too early");
    check(length <= MAX_STRING_BYTES, "a string is longer than 512 MiB");
    advanceCrc(this.#crc, this.#window.subarray(0, this.#reader.offset));
    const window = new Uint8Array(Math.max(length, 65_536));
    this.#window = window.subarray(0, readSync(this.#file, window, 0, window.length, at));
    this.#reader = new ByteReader(this.#window);
    this.#windowAt = at;
  }
}

function* expiringHashPieces(reader: RdbReader, type: number): Generator<Value> {
  const fields: ExpiringField[] = [];
  let bytes = 0;
  for (const field of expiringFields(reader, type)) {
    bytes += field[0].length + field[1].length;
    if (2 * fields.push(field) < PIECE_ELEMENTS && bytes < PIECE_BYTES) continue;
    yield hashOf(fields.splice(0));
    bytes = 0;
  }
  if (fields.length > 0) yield hashOf(fields);
}

function* streamPieces(reader: RdbReader, revision: number): Generator<Value> {
  const stream = new StreamReader(reader, revision);
  let [taken, since] = [0, reader.expandedBytes];
  for (let left = reader.length(); left > 0; left--) {
    atOnce(stream.node());
    const { length } = stream.entries;
    if (length === 0 || (length < PIECE_ELEMENTS && reader.expandedBytes - since < PIECE_BYTES)) continue;
    yield streamSoFar(stream.entries.splice(0), taken);
    [taken, since] = [taken + length, reader.expandedBytes];
  }
  yield atOnce(stream.rest(taken));
}

function* collectionPieces(
  reader: RdbReader,
  [type, layout, scoreOf = nearestDouble]: (typeof COLLECTIONS)[number],
): Generator<Value> {
  const width = type === "hash" || type === "zset" ? 2 : 1;
  const piece = (elements: Uint8Array[]): Value =>
    type === "zset"
      ? {
          type,
          entries: pairsOf(elements).map(([member, score]) => ({ member, score: scoreOf(score) ?? NaN })),
        }
      : { type, elements };
  const strings: Uint8Array[] = [];
  let bytes = 0;
  for (const each of layout(reader)) {
    bytes += each.length;
    if (strings.push(each) % width !== 0 || (strings.length < PIECE_ELEMENTS && bytes < PIECE_BYTES))
      continue;
    yield piece(strings.splice(0));
    bytes = 0;
  }
  check(strings.length % width === 0, "a collection ends in half a pair");
  if (strings.length > 0) yield piece(strings);
}

const unknownType = (key: string, type: number): CodecError =>
  new CodecError(`${quoted(key)} has the unknown type ${type}`);

function piecesOf(reader: RdbReader, type: number, key: string): Iterable<Value> {
  if (type === TYPE.string) return [{ type: "string", bytes: reader.string() }];
  if (STREAMS.includes(type)) return streamPieces(reader, STREAMS.indexOf(type) + 1);
  const encoding = COLLECTIONS[type];
  if (encoding === undefined) throw unknownType(key, type);
  return collectionPieces(reader, encoding);
}

function* itemsOfKey(
  reader: RdbReader,
  type: number,
  expiresAt: number | null,
  isValkey: boolean,
): Generator<Item> {
  const key = binaryString(reader.string());
  const fieldsExpire = isExpiringHash(type, isValkey);
  // From here on, Valkey gives the numbers meanings of its own.
  if (isValkey && type >= FIRST_EXPIRING_TYPE && !fieldsExpire) throw unknownType(key, type);
  const why = UNSUPPORTED.find(([, types]) => types.includes(type))?.[0];
  if (fieldsExpire || why === undefined) {
    let offset = 0;
    for (const value of fieldsExpire ? expiringHashPieces(reader, type) : piecesOf(reader, type, key)) {
      yield { kind: "piece", key, value, offset, expiresAt };
      offset += countOf(value);
    }
  } else if (type === TYPE.module) yield { kind: "unfit", key, why: `${why} (${skipModule(reader)})` };
  else {
    check(type === TYPE.array, `${quoted(key)} is ${why}`);
    skipArray(reader);
    yield { kind: "unfit", key, why };
  }
}

export const appendOnlyRefusal = (name: string): CliError =>
  new CliError(
    `${name} belongs to an append-only log, of which each file has only a part of the data`,
    "Nothing was written. Import from the running Redis, or the file that its SAVE or `redis-cli --rdb` writes.",
  );

export function rdbFile(path: string, name: string, chosen: number, note: (text: string) => void): Source {
  const libraries = new Set<string>();
  const databases = new Set<number>();
  const modules = new Set<string>();

  function* body(input: FileInput, isValkey: boolean): Generator<Item> {
    const reader = new RdbReader(input, { elements: Infinity, bytes: Infinity });
    let db = 0;
    let expiresAt: number | null = null;
    let hasMetadata = false;
    for (let code = input.u8(); code !== OPCODE.end; code = input.u8()) {
      if (code === OPCODE.expiry) expiresAt = Math.min(unsigned(input, 8), Number.MAX_SAFE_INTEGER);
      else if (code === OPCODE.db) db = reader.length();
      else if (code === OPCODE.library) libraries.add(asBuffer(reader.string()).toString());
      else if (code === OPCODE.frequency) input.u8();
      else if (code === OPCODE.idle) reader.length();
      else if (code === OPCODE.aux) {
        const [field, value] = [binaryString(reader.string()), binaryString(reader.string())];
        if (field === "aof-base" && value !== "0") throw appendOnlyRefusal(name);
      } else if (code === OPCODE.sizes) for (let i = 0; i < 2; i++) reader.length();
      else if (code === OPCODE.slot) for (let i = 0; i < 3; i++) reader.length();
      else if (code === OPCODE.keyMetadata) {
        if (isValkey)
          throw new CliError(
            `${name} was saved while slots were moving to its node, so it has only some of their keys`,
            "Finish or cancel the migration, and save it again.",
          );
        skipKeyMetadata(reader);
        hasMetadata = true;
      } else if (code === OPCODE.module) {
        const module = skipModule(reader);
        if (!modules.has(module)) note(`what the module ${module} keeps outside of keys is left out`);
        modules.add(module);
      } else {
        databases.add(db);
        for (const item of itemsOfKey(reader, code, expiresAt, isValkey))
          if (db === chosen)
            yield hasMetadata && item.kind === "piece"
              ? { ...item, without: "what modules have attached to it" }
              : item;
        expiresAt = null;
        hasMetadata = false;
      }
    }
    const computed = input.checksum();
    // The checksum is 0 with `rdbchecksum no`.
    check([0n, computed].includes(asBuffer(input.raw(CRC_BYTES)).readBigUInt64LE()), "its checksum is wrong");
    // `redis-cli --rdb -` leaves the mark that ends a diskless transfer.
    const rest = binaryString(input.raw(Math.min(41, input.size - input.offset)));
    check(/^([\da-f]{40})?$/.test(rest), "more follows its end, as in an append-only file");
  }

  let reading: FileInput | undefined;
  return {
    databases,
    bytesRead: () => ({ done: reading?.offset ?? 0, total: reading?.size, unit: "byte" }),
    libraries: () => Promise.resolve([...libraries]),
    *items() {
      const file = openSync(path, "r");
      const input = (reading = new FileInput(file));
      try {
        const version = Number(binaryString(input.raw(9)).replace(/^\D+/, ""));
        const isValkey = version === VALKEY_VERSION;
        if (!(isValkey || (version >= OLDEST_VERSION && version <= NEWEST_VERSION)))
          throw new CliError(
            `${name} has RDB version ${version}; Kvorum reads ${OLDEST_VERSION} to ${NEWEST_VERSION} (Redis 4.0 to 8.8) and ${VALKEY_VERSION} (Valkey 9.0 and 9.1)`,
            "Start a Redis on the file, and import from that: kvorum import redis://host:port",
          );
        yield* body(input, isValkey);
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
        throw new CliError(
          `cannot read ${name} at byte ${input.offset}: ${error.message}`,
          "Check it with redis-check-rdb, or save it again.",
        );
      } finally {
        closeSync(file);
      }
    },
  };
}

// Reads past the parts of an RDB file that Kvorum cannot hold, so that they can be reported by name.

function skipModuleData(reader: RdbReader): void {
  for (let kind = reader.length(); kind !== 0; kind = reader.length()) {
    check(kind <= 5, "unknown kind of module data");
    if (kind <= 2) reader.length();
    else if (kind === 5) reader.string();
    else reader.input.raw(kind === 3 ? 4 : 8);
  }
}

/** Returns the module's name, which is the first 54 bits of its id, in base64url. */
function skipModule(reader: RdbReader): string {
  const id = Buffer.alloc(8);
  id.writeBigUInt64BE(reader.long());
  skipModuleData(reader);
  return id.toString("base64url").slice(0, 9);
}

/** What modules have attached to the next key: for each, four bytes that name it, and its data. */
function skipKeyMetadata(reader: RdbReader): void {
  for (let left = reader.length(); left > 0; left--) {
    reader.input.raw(4);
    skipModuleData(reader);
  }
}

/** A count, the position for insertions if there is one, and each element's index, kind and value. */
function skipArray(reader: RdbReader): void {
  const count = reader.length();
  if (reader.length() !== 0) reader.length();
  for (let left = count; left > 0; left--) {
    reader.length();
    const kind = reader.length();
    check(kind <= 3, "unknown kind of array element");
    if (kind === 1 || kind === 2) reader.input.raw(8);
    else reader.string();
  }
}
