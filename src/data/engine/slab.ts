/**
 * Slab allocation for short-lived values of a shard. Values written within one second are flushed to the
 * store and dropped within a few more, so a slab outlives its values only briefly.
 */
import { ON_HEAP_BYTES } from "../../core/bytes.ts";
import { Slabs } from "../../core/slabs.ts";

const SLAB_BYTES = 16 * 1024;

const slabs = new Slabs(SLAB_BYTES);

/** `length` zeros. */
export function allocate(length: number): Uint8Array {
  return length <= ON_HEAP_BYTES ? new Uint8Array(length) : slabs.take(length);
}
