/**
 * Linked entries, which `.xadd-after` writes. Each names the entry before it, so that a follower can tell
 * whether it has missed one.
 *
 * ```
 * fields of an entry = "previous" id "value" bytes
 * the key `latest`   = id bytes | previous bytes | the value, unless it is large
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

export function encodeLatest(id: Uint8Array, previous: Uint8Array, value: Uint8Array | null): Uint8Array {
  const writer = new ByteWriter(id.length + previous.length + 2 + (value?.length ?? 0));
  writer.bytes(id);
  writer.bytes(previous);
  if (value !== null) writer.raw(value);
  return writer.finish();
}

/** The entry in the key `latest`; null if the key lacks its value, or holds something else. */
export function latestOf(bytes: Uint8Array): LinkedEntry | null {
  try {
    const reader = new ByteReader(bytes);
    const [id, previous] = [reader.binary(), reader.binary()];
    if (reader.remaining === 0 || !isEntryId(id) || !isEntryId(previous)) return null;
    return { id, previous, value: reader.raw(reader.remaining) };
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

/** Answers all entries after `after`, of which the last is the new one. */
export const appendAfter = (
  key: Uint8Array,
  latest: Uint8Array,
  after: string,
  value: Uint8Array,
): KeyedCall<LinkedEntry[]> =>
  keyedCall(".xadd-after", [key, latest, after, value], (reply) => {
    const [id, previous, missed] = arrayOf(reply);
    return [...linkedEntriesOf(missed!), { id: textOf(id!), previous: textOf(previous!), value }];
  });

/** The time in an id, in milliseconds since 1970. */
export const timeOf = (id: string): number => Number.parseInt(id, 10);

/** Whether the first id is the lower one. */
export function precedes(a: string, b: string): boolean {
  const [left, right] = [a.split("-"), b.split("-")];
  const part = left[0] === right[0] ? 1 : 0;
  return BigInt(left[part]!) < BigInt(right[part]!);
}
