/**
 * Linked entries, which `.xadd-after` and `.xadd-linked` write. Each names the entry before it, so that a
 * follower can tell whether it has missed one.
 *
 * ```
 * fields of an entry = "previous" id "value" bytes
 * the key `latest`   = id bytes | previous bytes | the value, unless it is large
 *   or, for a pair   = 0 | the first entry, as above, in bytes | the second
 * ```
 */
import { binaryBytes, binaryString, ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import type { Reply } from "../../../core/reply.ts";
import { keyedCall, type KeyedCall } from "../call.ts";
import { arrayOf, textOf } from "../replies.ts";
import { entriesOf, type RawEntry } from "./replies.ts";

/** The id that comes before all entries. */
export const BEGINNING = "0-0";

const PREVIOUS = "previous";
const VALUE = "value";
const [PREVIOUS_FIELD, VALUE_FIELD] = [binaryBytes(PREVIOUS), binaryBytes(VALUE)];
const ID = /^\d{1,20}-\d{1,20}$/;

export interface LinkedEntry {
  readonly id: string;
  /** Null, as is the value, for an entry that another command has appended. */
  readonly previous: string | null;
  readonly value: Uint8Array | null;
}

export const isEntryId = (text: unknown): text is string => typeof text === "string" && ID.test(text);

export const linkedFields = (previous: Uint8Array, value: Uint8Array): Uint8Array[] => [
  PREVIOUS_FIELD,
  previous,
  VALUE_FIELD,
  value,
];

function linkedOf({ id, fields }: RawEntry): LinkedEntry {
  const [first, second] = fields;
  if (fields.length === 2 && binaryString(first![0]) === PREVIOUS && binaryString(second![0]) === VALUE) {
    const previous = binaryString(first![1]);
    if (isEntryId(previous)) return { id, previous, value: second![1] };
  }
  return { id, previous: null, value: null };
}

export const linkedEntriesOf = (reply: Reply): LinkedEntry[] => entriesOf(reply).map(linkedOf);

/** Its results are copied into records, so they can share a buffer. */
const writer = /* @__PURE__ */ new ByteWriter(4096, { slabs: true });

export function encodeLatest(id: Uint8Array, previous: Uint8Array, value: Uint8Array | null): Uint8Array {
  writer.bytes(id);
  writer.bytes(previous);
  if (value !== null) writer.raw(value);
  return writer.finish();
}

/** For two values in one append, as copies up to 1.4.0 send them. */
export function encodePair(first: Uint8Array, second: Uint8Array): Uint8Array {
  writer.u8(0);
  writer.bytes(first);
  writer.raw(second);
  return writer.finish();
}

function readLatest(reader: ByteReader): LinkedEntry | null {
  const [id, previous] = [reader.binary(), reader.binary()];
  if (reader.remaining === 0 || !isEntryId(id) || !isEntryId(previous)) return null;
  return { id, previous, value: reader.raw(reader.remaining) };
}

/** The entries in the key `latest`; null if the key lacks their values, or holds something else. */
export function latestOf(bytes: Uint8Array): LinkedEntry[] | null {
  try {
    const reader = new ByteReader(bytes);
    const isPair = bytes[0] === 0;
    if (isPair) reader.u8();
    const entries = (isPair ? [new ByteReader(reader.bytes()), reader] : [reader]).map(readLatest);
    return entries.every((entry) => entry !== null) ? entries : null;
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

const appendBy =
  (name: ".xadd-after" | ".xadd-linked") =>
  (key: Uint8Array, latest: Uint8Array, after: string, value: Uint8Array): KeyedCall<LinkedEntry[]> =>
    keyedCall(name, [key, latest, after, value], (reply) => {
      const [id, previous, missed] = arrayOf(reply);
      const entries = linkedEntriesOf(missed!);
      entries.push({ id: textOf(id!), previous: textOf(previous!), value });
      return entries;
    });

/** Appends one value. Answers all entries after `after`, up to the new one. */
export const appendAfter = /* @__PURE__ */ appendBy(".xadd-after");
/** The same, but its refusal does not undo a transaction. */
export const appendLinked = /* @__PURE__ */ appendBy(".xadd-linked");

/** The time in an id, in milliseconds since 1970. */
export const timeOf = (id: string): number => Number.parseInt(id, 10);

/** Whether the first id is the lower one. */
export function precedes(a: string, b: string): boolean {
  const [left, right] = [a.split("-"), b.split("-")];
  const part = left[0] === right[0] ? 1 : 0;
  return BigInt(left[part]!) < BigInt(right[part]!);
}
