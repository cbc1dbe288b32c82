/** DUMP and RESTORE, in Redis' format. */
import { ALL_TYPES } from "../../api/types/table.ts";
import { ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../core/records.ts";
import { Failure, OK } from "../../core/reply.ts";
import { MAX_VALUE_BYTES } from "../../core/sizes.ts";
import { SINCE } from "../../core/versions.ts";
import { failureOrNull, keyArg, offsetArg, optionsIn } from "../engine/arguments/arguments.ts";
import { clampToSafe } from "../engine/arguments/numbers.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { readCommand, writeCommand } from "../engine/define.ts";
import { COLLECTION_TOO_LARGE, SYNTAX_ERROR } from "../engine/failures.ts";
import { loadWhole, maxElements } from "../engine/keys/elements.ts";
import { headerType, typeName, withExpiry } from "../engine/records/header.ts";
import { clearKey, findKey, storeKey } from "../engine/keys/keys.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import type { Work } from "../engine/work.ts";
import type { DataType } from "../types/descriptor.ts";
import { DATA_TYPES, dataTypeOf } from "../types/table.ts";
import type { Value } from "../types/value.ts";
import { TooManyElements, UnsupportedValue } from "./rdb/input.ts";
import { isFromValkey, seal, unseal } from "./rdb/payload.ts";
import { FIRST_EXPIRING_TYPE, FIRST_NEW_TYPE, readValue } from "./rdb/reader.ts";
import { writeValue } from "./rdb/writer.ts";

const BUSY_KEY = new Failure("BUSYKEY Target key name already exists.");
const BAD_TTL = new Failure("ERR Invalid TTL value, must be >= 0");
const BAD_IDLE_TIME = new Failure("ERR Invalid IDLETIME value, must be >= 0");
const BAD_FREQUENCY = new Failure("ERR Invalid FREQ value, must be >= 0 and <= 255");
const BAD_FRAME = new Failure("ERR DUMP payload version or checksum are wrong");
const BAD_FORMAT = new Failure("ERR Bad data format");
const HAS_PRODUCERS = new Failure("ERR Kvorum cannot restore a stream with idempotent producers");
const FIELDS_EXPIRE = new Failure("ERR Kvorum cannot restore a hash whose fields expire");
const TOO_LARGE = new Failure(`ERR Kvorum cannot dump more than ${MAX_VALUE_BYTES} bytes`);

/**
 * DUMP looks its key up once for each of these. That counts towards its cost, which is part of the log
 * format.
 */
const LOADED_TYPES = ALL_TYPES.filter(({ name }) => DATA_TYPES[name].whole?.loadsElements).map(
  ({ code }) => code,
);

function* dump(records: RecordReader, args: Args, context: ShardContext): Work {
  const key = keyArg(args, 0);
  const header = findKey(records, context, key);
  if (header === undefined) return null;
  const { whole } = dataTypeOf(headerType(header));
  if (whole === undefined) return new Failure(`ERR Kvorum cannot dump a ${typeName(header)}`);
  const value = yield* whole.read(records, context, key, header);
  if (value instanceof Failure) return value;
  const body = new ByteWriter();
  const version = yield* writeValue(body, value, {
    onlyOldWidths: context.clusterVersion < SINCE.listpackWidths,
  });
  return body.length > MAX_VALUE_BYTES ? TOO_LARGE : yield* seal(body, version);
}

/** Returns the names of the given options. IDLETIME and FREQ concern eviction, so they are only validated. */
function restoreOptions(args: Args): ReadonlySet<string> | Failure {
  const given = new Set<string>();
  for (const [name, value] of optionsIn(args, 3, ["idletime", "freq"])) {
    given.add(name);
    if (name === "replace" || name === "absttl") continue;
    if (value === undefined) return SYNTAX_ERROR;
    if (given.has("idletime") && given.has("freq")) return SYNTAX_ERROR;
    const amount = offsetArg(value);
    if (amount instanceof Failure) return amount;
    if (name === "freq" && (amount < 0 || amount > 255)) return BAD_FREQUENCY;
    if (amount < 0) return BAD_IDLE_TIME;
  }
  return given;
}

function* decode(payload: Uint8Array, version: number): Work<Value | Failure> {
  const upgraded = version >= SINCE.redis8;
  const body = yield* unseal(payload, upgraded);
  if (body === null) return BAD_FRAME;
  try {
    const input = new ByteReader(body);
    const typeByte = input.u8();
    if (typeByte >= FIRST_NEW_TYPE && !upgraded) return BAD_FORMAT;
    if (typeByte >= FIRST_EXPIRING_TYPE && !upgraded) return FIELDS_EXPIRE;
    const value = yield* readValue(
      typeByte,
      input,
      { elements: maxElements(), bytes: MAX_VALUE_BYTES, onlyOldWidths: version < SINCE.listpackWidths },
      isFromValkey(payload),
    );
    return value.type === "stream" && value.hasProducers === true ? HAS_PRODUCERS : value;
  } catch (error) {
    if (error instanceof CodecError) return BAD_FORMAT;
    if (error instanceof TooManyElements && version >= SINCE.heldMemory) return COLLECTION_TOO_LARGE;
    if (error instanceof UnsupportedValue) return new Failure(`ERR Kvorum cannot restore ${error.message}`);
    throw error;
  }
}

function* restore(records: RecordWriter, args: Args, context: ShardContext): Work {
  const options = restoreOptions(args);
  if (options instanceof Failure) return options;
  const key = keyArg(args, 0);
  if (!options.has("replace") && findKey(records, context, key) !== undefined) return BUSY_KEY;
  const ttl = offsetArg(args[1]!);
  if (ttl instanceof Failure) return ttl;
  if (ttl < 0) return BAD_TTL;
  const value = yield* decode(args[2]!, context.clusterVersion);
  if (value instanceof Failure) return value;

  const expiry = options.has("absttl") ? ttl : clampToSafe(context.time + ttl);
  if (ttl > 0 && expiry <= context.time) clearKey(records, context, key);
  else {
    const { whole }: DataType = DATA_TYPES[value.type];
    const refusal = yield* whole!.replace(records, context, args[0]!, value);
    if (refusal !== null) return refusal;
  }
  // Also for a key that was just cleared: the look-up counts towards the cost, which is part of the log format.
  const header = ttl > 0 ? findKey(records, context, key) : undefined;
  if (header !== undefined)
    storeKey(records, context, key, header, withExpiry(header, context.version, expiry));
  return OK;
}

export const dumpCommands: readonly CommandSpec[] = [
  readCommand({
    id: 200,
    name: "dump",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key",
    doc: ["generic", "2.6.0", "Serialises a value for RESTORE, here or in Redis"],
    arity: 2,
    ranges: (records, args, context) =>
      LOADED_TYPES.flatMap((type) => loadWhole(records, context, keyArg(args, 0), type)),
    run: dump,
  }),
  writeCommand({
    id: 201,
    name: "restore",
    cost: { work: "linear", written: "collection", reply: "small" },
    syntax: "key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]",
    doc: ["generic", "2.6.0", "Stores what DUMP answered, here or in Redis"],
    arity: -4,
    keyFlags: ["OW update"],
    event: "g restore",
    validate: (args) => failureOrNull(restoreOptions(args)),
    run: restore,
  }),
];
