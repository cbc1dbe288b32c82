/** The fields of an object's hash, as they are read and written. */
import { bytesOfText } from "../../../api/objects/messages.ts";
import { Slabs } from "../../../core/encoding/slabs.ts";

export type StoredFields = ReadonlyMap<string, Uint8Array>;

/** Changes of an object's hash. Null removes the field. */
export type Fields = Map<string, Uint8Array | null>;

const MAX_POOLED_BYTES = 1024;
const slabs = /* @__PURE__ */ new Slabs(8192, MAX_POOLED_BYTES);
const encoder = /* @__PURE__ */ new TextEncoder();

/** Saves a buffer for each text of a commit. Not for bytes that are kept long: they keep their neighbours alive. */
export function pooledBytes(text: string): Uint8Array {
  if (text.length > MAX_POOLED_BYTES) return bytesOfText(text);
  const bytes = slabs.take(text.length);
  // Only ASCII fits.
  return encoder.encodeInto(text, bytes).read === text.length ? bytes : bytesOfText(text);
}
