/**
 * Checksums and buffers for packets and files: Node's fast ones where they exist, and portable ones for the
 * playground, whose nodes run in a browser.
 */
import { sameBytes } from "../../core/bytes.ts";

const zlib = globalThis.process?.getBuiltinModule?.("node:zlib");
const hasBuffer = typeof Buffer === "function";

/** Four tables of 256: for a byte that is followed by none to three others. */
const CRC_TABLE = Int32Array.from({ length: 1024 }, (_, at) => {
  let crc = at & 0xff;
  for (let bits = 8 + 8 * (at >> 8); bits > 0; bits--) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  return crc;
});

export function portableCrc32(data: string | Uint8Array, seed = 0): number {
  const bytes = typeof data === "string" ? new TextEncoder().encode(data) : data;
  return crc32ByTable(bytes, 0, bytes.length, seed);
}

function crc32ByTable(bytes: Uint8Array, from: number, to: number, seed: number): number {
  let crc = ~seed;
  let i = from;
  for (; i + 4 <= to; i += 4)
    crc =
      CRC_TABLE[768 + ((crc ^ bytes[i]!) & 0xff)]! ^
      CRC_TABLE[512 + (((crc >>> 8) ^ bytes[i + 1]!) & 0xff)]! ^
      CRC_TABLE[256 + (((crc >>> 16) ^ bytes[i + 2]!) & 0xff)]! ^
      CRC_TABLE[(crc >>> 24) ^ bytes[i + 3]!]!;
  for (; i < to; i++) crc = (crc >>> 8) ^ CRC_TABLE[(crc ^ bytes[i]!) & 0xff]!;
  return ~crc >>> 0;
}

export const crc32: typeof portableCrc32 = zlib?.crc32 ?? portableCrc32;

/** Up to so many bytes, the table is quicker than making a view and calling zlib. */
const CRC_BY_TABLE_BYTES = 192;

/** The CRC-32 of `bytes[from]` to `bytes[to - 1]`. */
export const crc32OfPart = (bytes: Uint8Array, from: number, to: number, seed: number): number =>
  to - from <= CRC_BY_TABLE_BYTES
    ? crc32ByTable(bytes, from, to, seed)
    : crc32(bytes.subarray(from, to), seed);

/** The caller overwrites every byte. */
export const uninitialized = (length: number): Uint8Array =>
  hasBuffer ? Buffer.allocUnsafe(length) : new Uint8Array(length);

export const areEqual = (a: Uint8Array, b: Uint8Array): boolean =>
  hasBuffer ? Buffer.compare(a, b) === 0 : sameBytes(a, b);
