/** A key's header: its item count for each kind, kept decoded while in use. */
import { ByteReader, ByteWriter } from "../../core/bytes.ts";
import { FIELD, type Kind, SCORE, STRING } from "./address.ts";

/** How many items of each kind a key has. */
export interface Counts {
  readonly strings: number;
  readonly members: number;
  readonly fields: number;
  readonly scores: number;
}

export class Header implements Counts {
  readonly key: string;
  strings = 0;
  members = 0;
  fields = 0;
  scores = 0;
  /** Whether the header has a record. */
  stored: boolean;
  /** Whether the record needs to be written. */
  changed = false;

  /** `bytes`: its record. Throws `CodecError` when that is malformed. */
  constructor(key: string, bytes: Uint8Array | undefined) {
    this.key = key;
    this.stored = bytes !== undefined;
    if (bytes === undefined) return;
    const reader = new ByteReader(bytes);
    this.strings = reader.varint();
    this.members = reader.varint();
    this.fields = reader.varint();
    if (reader.remaining > 0) this.scores = reader.varint();
    reader.end();
  }

  add(kind: Kind, by: 1 | -1): void {
    if (kind === STRING) this.strings += by;
    else if (kind === FIELD) this.fields += by;
    else if (kind === SCORE) this.scores += by;
    else this.members += by;
  }
}

export function countOf(counts: Counts, kind: Kind): number {
  if (kind === SCORE) return counts.scores;
  return kind === STRING ? counts.strings : kind === FIELD ? counts.fields : counts.members;
}

export const totalOf = ({ strings, members, fields, scores }: Counts): number =>
  strings + members + fields + scores;

const writer = new ByteWriter();

/** Most keys have a few items of one kind, so their encoded headers are shared. */
const MAX_SHARED_TOTAL = 128;
const strings: Uint8Array[] = [];
const members: Uint8Array[] = [];
const fields: Uint8Array[] = [];

/** The result may be shared and must not be modified. */
export function encodeCounts(counts: Counts): Uint8Array {
  const total = totalOf(counts);
  if (total >= MAX_SHARED_TOTAL) return encode(counts);
  if (counts.strings === total) return (strings[total] ??= encode(counts));
  if (counts.members === total) return (members[total] ??= encode(counts));
  return counts.fields === total ? (fields[total] ??= encode(counts)) : encode(counts);
}

function encode(counts: Counts): Uint8Array {
  writer.varint(counts.strings);
  writer.varint(counts.members);
  writer.varint(counts.fields);
  // Left out otherwise, so that versions without sorted sets can read the header.
  if (counts.scores > 0) writer.varint(counts.scores);
  return writer.finish();
}
