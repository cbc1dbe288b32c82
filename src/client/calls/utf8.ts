/** Text to UTF-8 and back, with nothing replaced on the way. */
import { invalidValue } from "../errors.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Throws `InvalidValueError` for a lone surrogate, which UTF-8 would silently replace. */
export function encodeText(value: string): Uint8Array {
  if (/\p{Surrogate}/u.test(value)) throw invalidValue("UTF-8 cannot encode a lone surrogate.");
  return encoder.encode(value);
}

/** Throws `TypeError` for invalid UTF-8. */
export const decodeText = (given: Uint8Array): string => decoder.decode(given);
