/**
 * The payload of a log entry: the operations that clients sent to a shard in one event-loop turn.
 *
 * ```
 * format u8 | time f64 (ms) | seed u32 | maxValueBytes f64 | count u32 | operation × count
 * operation = as in api/operation.ts
 *           | 4 | step | transaction (0 or 2)   two-phase commit (data/engine/log/transaction-steps.ts)
 *           | 5 | serial | operation            numbered by a node (data/engine/log/serial.ts)
 * ```
 *
 * Only nodes send 4 and 5. The operation inside 5 has no envelope.
 */
import { decodeEnvelope } from "../../api/envelope.ts";
import { OPERATION_TAG, writeCall, writeEnvelope, writeTransaction } from "../../api/operation.ts";
import { ByteReader, ByteWriter, CodecError, LARGE_PAYLOAD_BYTES } from "../../core/bytes.ts";
import { readList } from "../../core/encoding/fields.ts";
import { admitsArguments } from "../engine/arguments/arguments.ts";
import type { Args, CommandCall, CommandSpec } from "../engine/contract.ts";
import { decodeSerial, encodeSerial, type Serial } from "../engine/log/serial.ts";
import {
  type Batch,
  type BatchHeader,
  inEnvelope,
  type Operation,
  type Transaction,
  withSerial,
} from "../engine/log/batch.ts";
import { decodeStep, encodeStep } from "../engine/log/transaction-steps.ts";
import { commandById } from "./command-table.ts";

/** The cluster version that each format stands for, from format 1 on. */
const FORMAT_VERSIONS: readonly number[] = [1, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13];
const STEP = 4;
const SERIAL = 5;

const TIME_OFFSET = 1;
const SEED_OFFSET = 9;
const LIMIT_OFFSET = 13;
const COUNT_OFFSET = 21;
const HEADER_BYTES = 25;
const HEADER = new Uint8Array(HEADER_BYTES);

/** A buffer that doubled until it held so many arguments would keep up to twice their size in the log. */
const MANY_ARGUMENTS = 64;
const ENVELOPE_BYTES = 128;
const copiedBytesOf = ({ length }: Uint8Array): number => 4 + (length < LARGE_PAYLOAD_BYTES ? length : 0);

/**
 * Encodes operations as they are added. Large arguments are copied only by `finish`, which also resets the
 * builder.
 */
export class BatchBuilder {
  /** Batches can share slabs, because they leave the log in the order in which they were built. */
  readonly #writer = new ByteWriter(256, { slabs: true, refers: true });
  #count = 0;

  constructor() {
    this.#writer.raw(HEADER);
  }

  /** Operations added so far. */
  get count(): number {
    return this.#count;
  }

  /** The size that `finish` would give now. */
  get byteLength(): number {
    return this.#writer.length;
  }

  add(operation: Operation): void {
    if (operation.kind === "command" && operation.args.length >= MANY_ARGUMENTS)
      this.#writer.reserve(operation.args.reduce((sum, arg) => sum + copiedBytesOf(arg), ENVELOPE_BYTES));
    encodeOperation(this.#writer, operation);
    this.#count++;
  }

  finish({ time, seed, maxValueBytes, clusterVersion = 1 }: BatchHeader): Uint8Array {
    const bytes = this.#writer.finish();
    const view = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES);
    view.setUint8(0, formatOf(clusterVersion));
    view.setFloat64(TIME_OFFSET, time);
    view.setUint32(SEED_OFFSET, seed);
    view.setFloat64(LIMIT_OFFSET, maxValueBytes);
    view.setUint32(COUNT_OFFSET, this.#count);
    this.#count = 0;
    this.#writer.raw(HEADER);
    return bytes;
  }
}

/** One operation in its encoded form. Also how nodes forward operations to each other. */
export function encodeOperation(writer: ByteWriter, operation: Operation): void {
  if (operation.envelope !== undefined) writeEnvelope(writer, operation.envelope);
  else if (operation.serial !== undefined) {
    writer.varint(SERIAL);
    encodeSerial(writer, operation.serial);
  }
  if (operation.kind === "command") {
    writeCall(writer, operation);
    return;
  }
  if (operation.step !== undefined) {
    writer.varint(STEP);
    encodeStep(writer, operation.step);
  }
  writeTransaction(writer, operation);
}

/**
 * Decodes a batch; arguments are views of `bytes`. The proposer can pass the original operations as `known`
 * to avoid decoding them again. Throws `CodecError` on malformed input and on unknown commands: skipping one
 * would let replicas diverge.
 */
export function decodeBatch(bytes: Uint8Array, known: readonly Operation[] | null = null): Batch {
  const reader = new ByteReader(bytes);
  const format = reader.u8();
  const clusterVersion = FORMAT_VERSIONS[format - 1];
  if (clusterVersion === undefined)
    throw new CodecError(`batch has format ${format}, this version knows up to ${FORMAT_VERSIONS.length}`);
  const time = wholeNumber(reader);
  const seed = reader.u32();
  const maxValueBytes = wholeNumber(reader);
  const count = reader.u32();
  if (known !== null && known.length === count)
    return { time, seed, maxValueBytes, clusterVersion, operations: known };
  const operations: Operation[] = [];
  for (let left = count; left > 0; left--) operations.push(decodeOperation(reader));
  reader.end();
  return { time, seed, maxValueBytes, clusterVersion, operations };
}

function formatOf(clusterVersion: number): number {
  let format = FORMAT_VERSIONS.length;
  while (format > 1 && FORMAT_VERSIONS[format - 1]! > clusterVersion) format--;
  return format;
}

function wholeNumber(reader: ByteReader): number {
  const value = reader.f64();
  if (!Number.isSafeInteger(value) || value < 0) throw new CodecError(`${value} is not a whole number`);
  return value;
}

/** The inverse of `encodeOperation`, with views; throws `CodecError`. */
export function decodeOperation(reader: ByteReader): Operation {
  const operation = decodeUncheckedOperation(reader);
  const wrong = callOfWrongArity(operation);
  if (wrong !== undefined) throw new CodecError(`${wrong.spec.name} with ${wrong.args.length} arguments`);
  return operation;
}

const hasWrongArity = ({ spec, args }: CommandCall): boolean => !admitsArguments(spec.arity, args.length);

export function callOfWrongArity(operation: Operation): CommandCall | undefined {
  if (operation.kind === "transaction") return operation.calls.find(hasWrongArity);
  return hasWrongArity(operation) ? operation : undefined;
}

/** For requests of clients, which get an answer if a command has too few or too many arguments. */
export function decodeUncheckedOperation(reader: ByteReader): Operation {
  const id = reader.varint();
  if (id === SERIAL) {
    const serial = decodeSerial(reader);
    return decodeNumbered(reader, reader.varint(), serial);
  }
  if (id !== OPERATION_TAG.envelope) return decodeBare(reader, id);
  const envelope = decodeEnvelope(reader);
  return inEnvelope(decodeBare(reader, reader.varint()), envelope);
}

function decodeNumbered(reader: ByteReader, id: number, serial: Serial): Operation {
  if (id <= STEP) return withSerial(decodeBare(reader, id), serial);
  return { kind: "command", spec: specOf(id), args: readArgs(reader), serial };
}

function decodeBare(reader: ByteReader, id: number): Operation {
  if (id === STEP) return { step: decodeStep(reader), ...readTransaction(reader, reader.varint()) };
  if (id < STEP) return readTransaction(reader, id);
  return { kind: "command", spec: specOf(id), args: readArgs(reader) };
}

function readTransaction(reader: ByteReader, id: number): Transaction {
  const mode = id === OPERATION_TAG.atomic ? "atomic" : id === OPERATION_TAG.rehearsal ? "rehearsal" : null;
  if (mode === null && id !== OPERATION_TAG.transaction)
    throw new CodecError(`${id} does not begin a transaction`);
  const watched = readList(reader, () => ({ key: reader.bytes(), version: reader.varint() }));
  const calls = readList(reader, () => readCall(reader, reader.varint()));
  return mode === null
    ? { kind: "transaction", watched, calls }
    : { kind: "transaction", watched, calls, mode };
}

export function readCall(reader: ByteReader, id: number): CommandCall {
  return { spec: specOf(id), args: readArgs(reader) };
}

function specOf(id: number): CommandSpec {
  const spec = commandById(id);
  if (spec === undefined) throw new CodecError(`command ${id} is not known here; a newer version wrote it`);
  return spec;
}

function readArgs(reader: ByteReader): Args {
  const count = reader.varint();
  // Literals for the common counts: the first `push` would allocate room for 17 elements.
  if (count === 1) return [reader.bytes()];
  if (count === 2) return [reader.bytes(), reader.bytes()];
  const args: Uint8Array[] = [];
  for (let i = 0; i < count; i++) args.push(reader.bytes());
  return args;
}
