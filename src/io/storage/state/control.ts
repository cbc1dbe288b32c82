/**
 * The values of the control records (see `keys.ts`): what a node has to know about its groups before it reads
 * a record.
 */
import { ByteWriter } from "../../../core/bytes.ts";
import { readWhole } from "../../../core/encoding/fields.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";

/** The newest format of a store. One with a higher one was written by a newer Kvorum and is refused. */
export const FORMAT_VERSION = 3;
/**
 * A store keeps this format until a value is first put into a file, so that older versions can open it
 * until then.
 */
export const FIRST_FORMAT_VERSION = 1;

/** The current generation of a group's records, and the number of the next. Numbers are never reused. */
export interface Generations {
  readonly current: number;
  readonly next: number;
}

/** The records reflect the log up to and including `index`. `meta` is the host's own. */
export interface Applied {
  readonly index: LogIndex;
  readonly meta: Uint8Array;
}

/** A snapshot that is being received: everything before `cursor` is stored in `generation`. */
export interface ImportProgress {
  readonly id: string;
  readonly index: LogIndex;
  readonly meta: Uint8Array;
  readonly generation: number;
  readonly cursor: Uint8Array;
}

export function encodeFormat(version: number): Uint8Array {
  const writer = new ByteWriter(4);
  writer.u32(version);
  return writer.finish();
}

export const decodeFormat = (bytes: Uint8Array): number => readWhole(bytes, (reader) => reader.u32());

export function encodeGenerations(value: Generations): Uint8Array {
  const writer = new ByteWriter(8);
  writer.u32(value.current);
  writer.u32(value.next);
  return writer.finish();
}

export const decodeGenerations = (bytes: Uint8Array): Generations =>
  readWhole(bytes, (reader) => ({ current: reader.u32(), next: reader.u32() }));

export function encodeApplied(value: Applied): Uint8Array {
  const writer = new ByteWriter(16 + value.meta.length);
  writer.varint(value.index);
  writer.bytes(value.meta);
  return writer.finish();
}

export const decodeApplied = (bytes: Uint8Array): Applied =>
  readWhole(bytes, (reader) => ({ index: reader.varint(), meta: reader.bytes() }));

export function encodeCopied(index: LogIndex): Uint8Array {
  const writer = new ByteWriter(8);
  writer.varint(index);
  return writer.finish();
}

export const decodeCopied = (bytes: Uint8Array): LogIndex => readWhole(bytes, (reader) => reader.varint());

export function encodeImport(value: ImportProgress): Uint8Array {
  const writer = new ByteWriter(64 + value.meta.length + value.cursor.length);
  writer.binary(value.id);
  writer.varint(value.index);
  writer.bytes(value.meta);
  writer.u32(value.generation);
  writer.bytes(value.cursor);
  return writer.finish();
}

export const decodeImport = (bytes: Uint8Array): ImportProgress =>
  readWhole(bytes, (reader) => ({
    id: reader.binary(),
    index: reader.varint(),
    meta: reader.bytes(),
    generation: reader.u32(),
    cursor: reader.bytes(),
  }));
