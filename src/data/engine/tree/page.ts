/** A page of a tree (RECORDS.md): searched in its record, and copied when a command first changes it. */
import { type Binary, putBinary } from "../../../core/bytes.ts";
import { readU32, writeU32 } from "../../../core/encoding/big-endian.ts";
import { Slabs } from "../../../core/encoding/slabs.ts";

/** Small, because every change copies the pages on its path, and writes a leaf to the disk. */
export const PAGE_BYTES = 1024;
/** Longer keys and values are records of their own. A page always has room for two entries. */
export const INLINE_KEY = 128;
export const INLINE_VALUE = 320;

export const KEY_OUTSIDE = 1;
export const VALUE_OUTSIDE = 2;
export const NUMBER_BYTES = 6;

const SIZE_AT = 1;
const LAST_NUMBER_AT = 3;
const ENDS_AT = 9;
/** An entry begins with its flags and the length of its key. */
const ENTRY_HEAD = 2;
const TWO_32 = 0x1_0000_0000;

/** Most copies of a branch are garbage a moment later: a leaf that stays should not keep them alive. */
const leafSlabs = new Slabs(32 * 1024);
const branchSlabs = new Slabs(64 * 1024);
const partSlabs = new Slabs(8 * 1024);

const EMPTY_LEAF = new Uint8Array(ENDS_AT);
const EMPTY_BRANCH = new Uint8Array(ENDS_AT).fill(1, 0, 1);

export function readU48(bytes: Uint8Array, at: number): number {
  const high = readU16(bytes, at);
  return high === 0 ? readU32(bytes, at + 2) : high * TWO_32 + readU32(bytes, at + 2);
}

export function writeU48(bytes: Uint8Array, at: number, value: number): void {
  writeU16(bytes, at, Math.floor(value / TWO_32));
  writeU32(bytes, at + 2, value >>> 0);
}

const readU16 = (bytes: Uint8Array, at: number): number => (bytes[at]! << 8) | bytes[at + 1]!;

function writeU16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 8;
  bytes[at + 1] = value;
}

/** Compares `length` bytes at `from` with `other`. */
export function compareBytes(bytes: Uint8Array, from: number, length: number, other: Uint8Array): number {
  const common = Math.min(length, other.length);
  for (let i = 0; i < common; i++) {
    const difference = bytes[from + i]! - other[i]!;
    if (difference !== 0) return difference;
  }
  return length - other.length;
}

export class Page {
  readonly number: number;
  readonly id: string;
  readonly isLeaf: boolean;
  /** The number of entries. */
  size: number;
  /** The record, or a copy with room to spare. */
  bytes: Uint8Array;
  /** Whether the draft will write this page. */
  pending = false;
  #copied = false;

  constructor(number: number, id: string, bytes: Uint8Array) {
    this.number = number;
    this.id = id;
    this.bytes = bytes;
    this.isLeaf = bytes[0] === 0;
    this.size = readU16(bytes, SIZE_AT);
  }

  static empty(number: number, id: string, isLeaf: boolean): Page {
    return new Page(number, id, isLeaf ? EMPTY_LEAF : EMPTY_BRANCH);
  }

  get length(): number {
    return this.start(this.size);
  }

  /** How many entries the leaves from here down have. */
  get total(): number {
    return this.countBefore(this.size);
  }

  /** In the root page: the last record number allocated in the tree. */
  get lastNumber(): number {
    return readU48(this.bytes, LAST_NUMBER_AT);
  }

  set lastNumber(number: number) {
    this.#reserve(0);
    writeU48(this.bytes, LAST_NUMBER_AT, number);
  }

  /** Where an entry begins, and the one before it ends. */
  start(index: number): number {
    return ENDS_AT + 2 * this.size + (index === 0 ? 0 : readU16(this.bytes, ENDS_AT + 2 * index - 2));
  }

  flags(index: number): number {
    return this.bytes[this.start(index)]!;
  }

  keyStart(index: number): number {
    return this.start(index) + ENTRY_HEAD;
  }

  keyEnd(index: number): number {
    const start = this.start(index);
    return start + ENTRY_HEAD + this.bytes[start + 1]!;
  }

  /** The record number of a key stored out of line. */
  keyNumber(index: number): number {
    return readU48(this.bytes, this.keyEnd(index) - NUMBER_BYTES);
  }

  /** The record number of a value stored out of line, or of a branch's child. */
  valueNumber(index: number): number {
    return readU48(this.bytes, this.start(index + 1) - NUMBER_BYTES);
  }

  /** How many entries the leaves below this child have. */
  count(index: number): number {
    return readU48(this.bytes, this.start(index + 1) - 2 * NUMBER_BYTES);
  }

  addToCount(index: number, more: number): void {
    if (!this.#copied) this.#reserve(0);
    const at = this.start(index + 1) - 2 * NUMBER_BYTES;
    writeU48(this.bytes, at, readU48(this.bytes, at) + more);
  }

  countBefore(index: number): number {
    if (this.isLeaf) return index;
    const { bytes } = this;
    const base = this.start(0) - 2 * NUMBER_BYTES;
    let sum = 0;
    for (let i = 0; i < index; i++) sum += readU48(bytes, base + readU16(bytes, ENDS_AT + 2 * i));
    return sum;
  }

  /** The key as the page holds it. Like `value`, it stays as it is when the page changes. */
  key(index: number, skip = 0): Uint8Array {
    return this.#part(this.keyStart(index) + skip, this.keyEnd(index));
  }

  value(index: number): Uint8Array {
    return this.#part(this.keyEnd(index), this.start(index + 1));
  }

  /** How many entries in a row, from `index` on and at most `most`, have another value within the page. */
  countUnlike(value: Uint8Array, index: number, step: 1 | -1, most: number): number {
    const { bytes } = this;
    const { length } = value;
    const base = this.start(0);
    for (let count = 0, slot = ENDS_AT + 2 * index; count < most; count++, slot += 2 * step) {
      const start = slot === ENDS_AT ? base : base + readU16(bytes, slot - 2);
      if (bytes[start]! & VALUE_OUTSIDE) return count;
      const from = start + ENTRY_HEAD + bytes[start + 1]!;
      if (base + readU16(bytes, slot) - from !== length) continue;
      // From the end, because the elements of a list often begin alike.
      let at = length - 1;
      while (at >= 0 && bytes[from + at] === value[at]) at--;
      if (at < 0) return count;
    }
    return most;
  }

  insert(index: number, flags: number, key: Uint8Array, value: Binary): void {
    const added = ENTRY_HEAD + key.length + value.length;
    this.#reserve(added + 2);
    const { bytes, length } = this;
    const at = this.start(index);
    const first = this.start(0);
    const slot = ENDS_AT + 2 * index;
    if (at < length) bytes.copyWithin(at + 2 + added, at, length);
    bytes.copyWithin(slot + 2, slot, at);
    writeU16(bytes, slot, at - first);
    this.#resize(this.size + 1, index, added);
    bytes[at + 2] = flags;
    bytes[at + 3] = key.length;
    if (key.length > 0) bytes.set(key, at + 2 + ENTRY_HEAD);
    if (value.length > 0) putBinary(bytes, value, at + 2 + ENTRY_HEAD + key.length);
  }

  remove(index: number, count: number): void {
    this.#reserve(0);
    const { bytes, length } = this;
    const from = this.start(index);
    const to = this.start(index + count);
    bytes.copyWithin(ENDS_AT + 2 * index, ENDS_AT + 2 * (index + count), from);
    if (to < length) bytes.copyWithin(from - 2 * count, to, length);
    this.#resize(this.size - count, index, from - to);
  }

  /** Appends the entries of `source` from `index` on. */
  append(source: Page, index: number): void {
    const count = source.size - index;
    const from = source.start(index);
    this.#reserve(2 * count + source.length - from);
    const { bytes, length, size } = this;
    const first = this.start(0);
    bytes.copyWithin(first + 2 * count, first, length);
    for (let i = 0; i < count; i++) writeU16(bytes, first + 2 * i, source.start(index + i + 1) - from);
    bytes.set(source.bytes.subarray(from, source.length), length + 2 * count);
    this.#resize(size + count, size, length - first);
  }

  /** The index that divides the bytes most evenly. */
  middle(): number {
    const half = (this.length - ENDS_AT) / 2;
    let index = 1;
    while (index < this.size - 1 && this.start(index) - this.start(0) + 2 * index < half) index++;
    return index;
  }

  encode(): Uint8Array {
    const { bytes, length } = this;
    if (length < bytes.length) this.bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, length);
    this.#copied = false;
    return this.bytes;
  }

  /** The entries from `index` on end `shift` bytes later. */
  #resize(size: number, index: number, shift: number): void {
    const { bytes } = this;
    this.size = size;
    writeU16(bytes, SIZE_AT, size);
    for (let at = ENDS_AT + 2 * index; at < ENDS_AT + 2 * size; at += 2)
      writeU16(bytes, at, readU16(bytes, at) + shift);
  }

  /** The first copy fits exactly, because most commands change a page once. */
  #reserve(more: number): void {
    const needed = this.length + more;
    if (this.#copied && needed <= this.bytes.length) return;
    const spare = this.#copied ? needed >> 1 : 0;
    const copy = (this.isLeaf ? leafSlabs : branchSlabs).take(needed + spare);
    copy.set(this.bytes);
    this.bytes = copy;
    this.#copied = true;
  }

  #part(from: number, to: number): Uint8Array {
    const { bytes } = this;
    if (!this.#copied) return new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from);
    const part = partSlabs.take(to - from);
    for (let at = from; at < to; at++) part[at - from] = bytes[at]!;
    return part;
  }
}
