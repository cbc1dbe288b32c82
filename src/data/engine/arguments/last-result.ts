import { sameBytes } from "../../../core/bytes.ts";

/** Longer input is not kept. */
const MAX_KEPT_BYTES = 64 * 1024;

/**
 * Caches the last result of a pure function of bytes, for input that calls in a row share, such as a script's source.
 */
export function keepingLast<T>(compute: (bytes: Uint8Array) => T): (bytes: Uint8Array) => T {
  // One buffer for all inputs, so that a miss allocates none.
  let kept = new Uint8Array(0);
  let last: { readonly bytes: Uint8Array; readonly result: T } | undefined;
  return (bytes) => {
    if (last !== undefined && sameBytes(last.bytes, bytes)) return last.result;
    const result = compute(bytes);
    if (bytes.length > MAX_KEPT_BYTES) return result;
    if (kept.length < bytes.length) kept = new Uint8Array(bytes.length);
    kept.set(bytes);
    last = { bytes: kept.subarray(0, bytes.length), result };
    return result;
  };
}
