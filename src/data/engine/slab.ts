/**
 * Memory for the values that a shard keeps for a while. Those that are written in one second are flushed to the store within a few, and
 * forgotten then, so a slab outlives its values only for that long.
 */
import { ON_HEAP_BYTES } from "../../core/bytes.ts";
import { Slabs } from "../../core/slabs.ts";

const SLAB_BYTES = 16 * 1024;

const slabs = new Slabs(SLAB_BYTES);

/** `length` zeros. */
export function allocate(length: number): Uint8Array {
  return length <= ON_HEAP_BYTES ? new Uint8Array(length) : slabs.take(length);
}
