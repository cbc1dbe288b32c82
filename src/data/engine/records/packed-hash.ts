/**
 * A small hash whose fields lie in its header, in the order of their insertion (data/RECORDS.md, "Packed hashes").
 *
 * ```
 * body  = number of fields u8 | field ...
 * field = length of the name u16 | length of the value u16 | name | value
 * ```
 */
import { type Binary, binaryStringOfPart, codeAt, copyInto, putBinary } from "../../../core/bytes.ts";
import type { LoadedRecord } from "../../../core/records.ts";
import { bodyOffset, type Header, PACKED_HASH, writeVersion } from "./header.ts";
import { allocate, partOf } from "./slab.ts";

/** Bounds the search for a field, and the records that one command writes when it unpacks a hash. */
export const MAX_PACKED_FIELDS = 32;
/** Of all fields with their lengths. Every write copies them, and the header has to stay below 1 KiB. */
export const MAX_PACKED_BYTES = 1000;

const LENGTHS_BYTES = 4;

const nameLength = (bytes: Uint8Array, at: number): number => (bytes[at]! << 8) | bytes[at + 1]!;
const valueStart = (bytes: Uint8Array, at: number): number => at + LENGTHS_BYTES + nameLength(bytes, at);
const fieldEnd = (bytes: Uint8Array, at: number): number => valueStart(bytes, at) + nameLength(bytes, at + 2);

/** Where the field begins; `end` if it is absent. */
function search(bytes: Uint8Array, end: number, name: string): number {
  const { length } = name;
  for (let at = bodyOffset(bytes) + 1; at < end; at = fieldEnd(bytes, at)) {
    if (nameLength(bytes, at) !== length) continue;
    // Names tend to differ at their ends.
    let left = length;
    while (left > 0 && bytes[at + LENGTHS_BYTES + left - 1] === codeAt(name, left - 1)) left--;
    if (left === 0) return at;
  }
  return end;
}

/** The value may be a view of the header, so it is only for reading. */
export function packedField(hash: Header, name: string): Uint8Array | undefined {
  const at = search(hash, hash.length, name);
  return at === hash.length ? undefined : partOf(hash, valueStart(hash, at), fieldEnd(hash, at));
}

/** In the order of their insertion. */
export function packedFields(hash: Header): LoadedRecord[] {
  const fields: LoadedRecord[] = [];
  for (let at = bodyOffset(hash) + 1; at < hash.length; at = fieldEnd(hash, at)) {
    const value = valueStart(hash, at);
    fields.push({
      id: binaryStringOfPart(hash, at + LENGTHS_BYTES, value),
      value: partOf(hash, value, fieldEnd(hash, at)),
    });
  }
  return fields;
}

/** Whether the header keeps PH1. For one that comes from outside the cluster. */
export function isWellPacked(hash: Header): boolean {
  const first = bodyOffset(hash) + 1;
  if (hash.length <= first || hash.length - first > MAX_PACKED_BYTES) return false;
  let at = first;
  while (at + LENGTHS_BYTES <= hash.length) at = fieldEnd(hash, at);
  if (at !== hash.length) return false;
  const names = packedFields(hash).map(({ id }) => id);
  const { length } = names;
  return length === hash[first - 1] && length <= MAX_PACKED_FIELDS && new Set(names).size === length;
}

/** A packer that nobody uses. Commands of several shards may each hold one while they pause. */
let spare: Packer | null = null;

/** Changes a copy of a packed hash in place. */
export class Packer {
  readonly #buffer = new ArrayBuffer(1024);
  readonly #bytes = new Uint8Array(this.#buffer);
  #countAt = 0;
  #end = 0;

  /** Without a hash, it begins an empty one that does not expire. */
  static open(hash: Header | undefined): Packer {
    const packer = spare ?? new Packer();
    spare = null;
    const bytes = packer.#bytes;
    if (hash === undefined) bytes[0] = PACKED_HASH;
    else copyInto(bytes, hash, 0);
    packer.#countAt = bodyOffset(bytes);
    if (hash === undefined) bytes[packer.#countAt] = 0;
    packer.#end = hash?.length ?? packer.#countAt + 1;
    return packer;
  }

  get size(): number {
    return this.#bytes[this.#countAt]!;
  }

  /** False, and no change, if the hash would outgrow its limits. */
  set(name: string, value: Binary): boolean {
    const bytes = this.#bytes;
    const at = search(bytes, this.#end, name);
    const isNew = at === this.#end;
    const oldEnd = isNew ? at : fieldEnd(bytes, at);
    const newEnd = at + LENGTHS_BYTES + name.length + value.length;
    if (this.#end + newEnd - oldEnd - (this.#countAt + 1) > MAX_PACKED_BYTES) return false;
    if (isNew && this.size === MAX_PACKED_FIELDS) return false;
    this.#shift(oldEnd, newEnd);
    if (isNew) {
      bytes[this.#countAt]!++;
      bytes[at] = name.length >>> 8;
      bytes[at + 1] = name.length;
      putBinary(bytes, name, at + LENGTHS_BYTES);
    }
    bytes[at + 2] = value.length >>> 8;
    bytes[at + 3] = value.length;
    putBinary(bytes, value, newEnd - value.length);
    return true;
  }

  /** Returns whether the field was there. */
  delete(name: string): boolean {
    const at = search(this.#bytes, this.#end, name);
    if (at === this.#end) return false;
    this.#shift(fieldEnd(this.#bytes, at), at);
    this.#bytes[this.#countAt]!--;
    return true;
  }

  /** Moves the fields that begin at `from`. */
  #shift(from: number, to: number): void {
    if (from !== to && from < this.#end) this.#bytes.copyWithin(to, from, this.#end);
    this.#end += to - from;
  }

  /** The hash as it is now, under this version. */
  header(version: number): Header {
    writeVersion(this.#bytes, version);
    const header = allocate(this.#end);
    copyInto(header, new Uint8Array(this.#buffer, 0, this.#end), 0);
    return header;
  }

  /** Lets the next command use the packer. */
  static close(packer: Packer): void {
    spare = packer;
  }
}
