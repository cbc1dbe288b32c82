/** The frame of a dump: body | RDB version, 16 bits | CRC-64 of both; little-endian. */
import type { ByteWriter } from "../../../core/bytes.ts";
import { charge, PIECE_BYTES, type Work } from "../../engine/work.ts";

/** The RDB version of Redis 7.0. */
export const BASE_VERSION = 10;
/** The last version that nodes read until all are upgraded. */
export const REDIS_7_4_VERSION = 12;
/** The RDB version of Redis 8.8. Later RDB versions only add types, and unknown types are rejected individually. */
export const NEWEST_VERSION = 14;
/** Valkey 9 continues from version 11 with numbers of its own. */
export const VALKEY_VERSION = 80;
export const CRC_BYTES = 8;
const TRAILER_BYTES = 2 + CRC_BYTES;

/** Jones' polynomial, reflected. */
const POLYNOMIAL = 0x95ac9329ac4bc9b5n;
const REMAINDERS = Array.from({ length: 256 }, (_, byte) => {
  let rest = BigInt(byte);
  for (let bit = 0; bit < 8; bit++) rest = (rest >> 1n) ^ ((rest & 1n) * POLYNOMIAL);
  return rest;
});
const LOW = Int32Array.from(REMAINDERS, (rest) => Number(rest & 0xffffffffn));
const HIGH = Int32Array.from(REMAINDERS, (rest) => Number(rest >> 32n));

export function advanceCrc(crc: DataView, bytes: Uint8Array): void {
  let low = crc.getInt32(0, true);
  let high = crc.getInt32(4, true);
  for (let i = 0; i < bytes.length; i++) {
    const row = (low ^ bytes[i]!) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ LOW[row]!;
    high = (high >>> 8) ^ HIGH[row]!;
  }
  crc.setInt32(0, low, true);
  crc.setInt32(4, high, true);
}

function* crc64(bytes: Uint8Array): Work<Uint8Array> {
  const crc = new Uint8Array(CRC_BYTES);
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    if (at > 0) yield;
    charge(Math.min(bytes.length - at, PIECE_BYTES) >>> 9);
    advanceCrc(new DataView(crc.buffer), bytes.subarray(at, at + PIECE_BYTES));
  }
  return crc;
}

export function* seal(body: ByteWriter, version = BASE_VERSION): Work<Uint8Array> {
  body.u8(version);
  body.raw(new Uint8Array(TRAILER_BYTES - 1));
  const payload = body.finish();
  payload.set(yield* crc64(payload.subarray(0, -CRC_BYTES)), payload.length - CRC_BYTES);
  return payload;
}

export const isFromValkey = (payload: Uint8Array): boolean => payload.at(-TRAILER_BYTES) === VALKEY_VERSION;

/** The body; null if version or checksum are wrong. */
export function* unseal(payload: Uint8Array, upgraded = true): Work<Uint8Array | null> {
  const end = payload.length - TRAILER_BYTES;
  if (end < 0) return null;
  const version = payload[end]! + 256 * payload[end + 1]!;
  if (upgraded ? version > NEWEST_VERSION && version !== VALKEY_VERSION : version > REDIS_7_4_VERSION)
    return null;
  const crc = yield* crc64(payload.subarray(0, -CRC_BYTES));
  return crc.every((byte, i) => byte === payload[end + 2 + i]) ? payload.subarray(0, end) : null;
}
