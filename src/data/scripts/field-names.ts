/**
 * Lets scripts read hashes of few fields without loading a range, also if they are not packed. Such a hash's header has a number for each field
 * (`field-order.ts`), and most hashes use the same few names, so the shard records the last name seen for
 * each number. These hints are stored as records, because whether a script suspends counts towards its limits
 * and must be the same on every replica.
 */
import { type Binary, binaryBytes } from "../../core/bytes.ts";
import { fnv1a } from "../../core/encoding/fnv.ts";
import type {
  LoadedRange,
  LoadedRecord,
  RangeRequest,
  RecordReader,
  RecordWriter,
} from "../../core/records.ts";
import { elementCount, elementSpace, type Header, headerType, isPacked } from "../engine/records/header.ts";
import { idOf } from "../engine/records/record-ids.ts";
import type { ShardState } from "../engine/state/shard-state.ts";
import { MAX_ORDERED_FIELDS, orderOf } from "../types/hash/field-order.ts";
import { HASH } from "../types/hash/hashes.ts";

const SPACE = "f";
const MAX_NAME_BYTES = 64;

const slotOf = (hash: number): string => String.fromCharCode((hash >>> 8) & 0xff, hash & 0xff);

export function noteFields(records: RecordWriter, { entries }: LoadedRange): void {
  if (entries.length > MAX_ORDERED_FIELDS || entries.some(({ id }) => id.length > MAX_NAME_BYTES)) return;
  for (const { id } of entries) records.put(SPACE, slotOf(fnv1a(id)), binaryBytes(id));
}

/** Undefined unless the request is for the whole hash under `key`. Null if the notes do not suffice. */
export function guessedRange(
  records: RecordReader,
  { keySpace }: ShardState,
  { whole, space }: RangeRequest,
  key: Binary | undefined,
): LoadedRange | null | undefined {
  const header = key === undefined ? undefined : records.get(keySpace, idOf(key));
  if (whole !== true || header === undefined) return undefined;
  return headerType(header) === HASH && !isPacked(header) && elementSpace(header) === space
    ? guessFields(records, header)
    : undefined;
}

/** The note that was last read for a number, with the strings for it. V8 would have to hash new ones. */
interface Note {
  readonly number: number;
  readonly slot: string;
  name: Uint8Array | undefined;
  id: string;
}

const notes = Array.from({ length: 256 }, (): Note | null => null);

function readNote(records: RecordReader, number: number): Note {
  let note = notes[number & 0xff]!;
  if (note?.number !== number)
    notes[number & 0xff] = note = { number, slot: slotOf(number), name: undefined, id: "" };
  const name = records.get(SPACE, note.slot);
  if (name !== undefined && name !== note.name) note.id = idOf(name);
  note.name = name;
  return note;
}

/** Null unless the notes lead to as many different fields as the hash has. */
function guessFields(records: RecordReader, hash: Header): LoadedRange | null {
  const space = elementSpace(hash);
  const inserted: LoadedRecord[] = [];
  const entries: LoadedRecord[] = [];
  const seen: number[] = [];
  for (const number of orderOf(hash)) {
    if (seen.includes(number & 0xffff)) continue;
    seen.push(number & 0xffff);
    const { name, id } = readNote(records, number);
    const value = name && records.get(space, id);
    if (value === undefined) return null;
    const entry = { id, value, idBytes: name! };
    // Sorted as they come, which takes a fraction of the time of `sort` for so few.
    let at = inserted.push(entry) - 1;
    for (; at > 0 && entries[at - 1]!.id > id; at--) entries[at] = entries[at - 1]!;
    entries[at] = entry;
  }
  return inserted.length === elementCount(hash) ? { entries, more: false, inserted } : null;
}
