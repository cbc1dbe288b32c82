/**
 * Slab allocation for short-lived values of a shard. Values written within one second are flushed to the
 * store and dropped within a few more, so a slab outlives its values only briefly.
 */
import { type Binary, ON_HEAP_BYTES, putBinary } from "../../../core/bytes.ts";
import { Slabs } from "../../../core/encoding/slabs.ts";

const SLAB_BYTES = 16 * 1024;

const slabs = new Slabs(SLAB_BYTES);

/**
 * A view of some bytes, or a copy if the array is small: a view would make V8 move such an array out of its heap,
 * which costs far more.
 */
export function partOf(bytes: Uint8Array, from: number, to: number): Uint8Array {
  const length = to - from;
  if (bytes.length > ON_HEAP_BYTES) return new Uint8Array(bytes.buffer, bytes.byteOffset + from, length);
  const part = new Uint8Array(length);
  for (let i = 0; i < length; i++) part[i] = bytes[from + i]!;
  return part;
}

export const restOf = (bytes: Uint8Array, from: number): Uint8Array => partOf(bytes, from, bytes.length);

/** `length` zeros. */
export function allocate(length: number): Uint8Array {
  return length <= ON_HEAP_BYTES ? new Uint8Array(length) : slabs.take(length);
}

/** A copy that shares no memory; `slice` of a Node Buffer would. */
export function copyOf(source: Binary): Uint8Array {
  const copy = allocate(source.length);
  putBinary(copy, source, 0);
  return copy;
}

/** Like `binaryBytes`, for bytes that are dropped soon. Bytes stay as they are. */
export const bytesOf = (source: Binary): Uint8Array => (typeof source === "string" ? copyOf(source) : source);
