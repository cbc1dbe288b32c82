/** Names a request by its content, so that it is recognized wherever it comes again. */
import { hash64 } from "../core/hash64.ts";

/** 20 hexadecimal digits: four of the request's outline, sixteen of its bytes. */
export type Fingerprint = string;

export const FINGERPRINT = /^[0-9a-f]{20}$/;

/** 16 bits of the kind and the lengths alone: tells most requests apart without reading them. */
export function outlineOf(kind: number, parts: readonly Uint8Array[]): number {
  let outline = Math.imul(kind + 1, 0x9e37_79b1);
  for (const { length } of parts) outline = Math.imul(outline ^ length, 0x9e37_79b1);
  return outline >>> 16;
}

export const outlineIn = (fingerprint: Fingerprint): number => Number.parseInt(fingerprint.slice(0, 4), 16);

/** `kind`: a command's id, or 0 where the parts say everything. Not cryptographic. */
export function fingerprintOf(kind: number, parts: readonly Uint8Array[]): Fingerprint {
  let high = kind;
  let low = 0;
  for (const part of parts) {
    const hash = hash64(part, high);
    high = hash.high ^ low;
    low = hash.low;
  }
  return hex(outlineOf(kind, parts), 4) + hex(high, 8) + hex(low, 8);
}

const hex = (word: number, digits: number): string => (word >>> 0).toString(16).padStart(digits, "0");
