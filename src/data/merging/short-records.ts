/**
 * Room for short records, as views of common buffers. An array with bytes of its own is three objects, which the collector copies for as
 * long as the record waits for its flush; a view is one. The store's caches keep copies, so a buffer goes with the flush.
 */
const BUFFER_BYTES = 8 << 10;

let buffer = new ArrayBuffer(0);
let used = BUFFER_BYTES;

/** Zeros; far fewer than a buffer has. */
export function shortRecord(length: number): Uint8Array {
  if (used + length > BUFFER_BYTES) {
    buffer = new ArrayBuffer(BUFFER_BYTES);
    used = 0;
  }
  const record = new Uint8Array(buffer, used, length);
  used += length;
  return record;
}

/** Of the bytes from `start` on. */
export function shortCopy(bytes: Uint8Array, start: number): Uint8Array {
  const record = shortRecord(bytes.length - start);
  for (let at = 0; at < record.length; at++) record[at] = bytes[start + at]!;
  return record;
}
