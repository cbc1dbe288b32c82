/** The id of an entry, `milliseconds-sequence`, as one number of 128 bits. */
import { type Binary, binaryString, codeAt } from "../../../core/bytes.ts";
import { parseIntegerAt } from "../../engine/arguments/numbers.ts";
import { refuse } from "../../engine/refusal.ts";

export type Id = bigint;

export const ID_BYTES = 16;
export const LAST_SEQUENCE = (1n << 64n) - 1n;
export const LAST_ID: Id = (1n << 128n) - 1n;

const MAX_TEXT_BYTES = 127;
const DASH = 0x2d;
const FORM = /^[ \t-\r]*\+?(\d+)(?:-[ \t-\r]*\+?(\d+))?$/;
const INVALID = "Invalid stream ID specified as stream command argument";

/** The commands of a log entry share their time, and making or printing a bigint is slow. */
let latest = { time: 0, firstId: 0n, lastId: LAST_SEQUENCE, prefix: "0-" };

export function firstIdAt(time: number): Id {
  if (time !== latest.time) {
    const firstId = BigInt(time) << 64n;
    latest = { time, firstId, lastId: firstId + LAST_SEQUENCE, prefix: `${BigInt(time)}-` };
  }
  return latest.firstId;
}

export function idReply(id: Id): Uint8Array {
  const prefix = id >= latest.firstId && id <= latest.lastId ? latest.prefix : `${id >> 64n}-`;
  const low = BigInt.asUintN(64, id);
  const sequence = String(low < 0x4000_0000n ? Number(low) : low);
  // Reading the joined text would first make V8 copy it.
  const bytes = new Uint8Array(prefix.length + sequence.length);
  for (let i = 0; i < prefix.length; i++) bytes[i] = codeAt(prefix, i);
  for (let i = 0; i < sequence.length; i++) bytes[prefix.length + i] = codeAt(sequence, i);
  return bytes;
}

/** Whether the argument is this one character. */
export const isSign = (arg: Binary, sign: string): boolean =>
  typeof arg === "string" ? arg === sign : arg.length === 1 && arg[0] === sign.charCodeAt(0);

/** `sequence` stands in for one that is left out. */
export function parseId(arg: Uint8Array, sequence = 0n): Id | undefined {
  const plain = parsePlainId(arg);
  if (plain !== undefined) return plain;
  const parts = arg.length > MAX_TEXT_BYTES ? null : FORM.exec(binaryString(arg));
  if (parts === null) return undefined;
  const high = BigInt(parts[1]!);
  const low = BigInt(parts[2] ?? sequence);
  return high > LAST_SEQUENCE || low > LAST_SEQUENCE ? undefined : (high << 64n) | low;
}

/** An id as replies show it, if both of its parts are safe integers. */
function parsePlainId(arg: Uint8Array): Id | undefined {
  let dash = 0;
  while (dash < arg.length && arg[dash] !== DASH) dash++;
  if (dash === arg.length || arg[dash + 1] === DASH) return undefined;
  const high = parseIntegerAt(arg, 0, dash);
  const low = parseIntegerAt(arg, dash + 1);
  if (typeof high !== "number" || typeof low !== "number") return undefined;
  return (BigInt(high) << 64n) | BigInt(low);
}

export const idArg = (arg: Uint8Array, sequence = 0n): Id => parseId(arg, sequence) ?? refuse(INVALID);

/** Also takes `-` and `+`. */
export const positionArg = (arg: Uint8Array, sequence = 0n): Id =>
  isSign(arg, "-") ? 0n : isSign(arg, "+") ? LAST_ID : idArg(arg, sequence);

/** The outermost id within a range; `(` excludes the given one. */
export function boundArg(arg: Uint8Array, side: "start" | "end"): Id {
  const sequence = side === "start" ? 0n : LAST_SEQUENCE;
  if (!isSign(arg.subarray(0, 1), "(")) return positionArg(arg, sequence);
  const id = idArg(arg.subarray(1), sequence) + (side === "start" ? 1n : -1n);
  return id < 0n || id > LAST_ID ? refuse(`invalid ${side} ID for the interval`) : id;
}

const scratch = new Uint8Array(ID_BYTES);
const halves = new DataView(scratch.buffer);

const ZERO_ID = new Uint8Array(ID_BYTES);
/** Commands need the same id for several trees in a row. */
const encoded: { id: Id; bytes: Uint8Array } = { id: 0n, bytes: ZERO_ID };

/** Sorts as the id does. The result may be shared, and must not be changed. */
export function encodeId(id: Id): Uint8Array {
  if (id === 0n) return ZERO_ID;
  if (id === encoded.id) return encoded.bytes;
  halves.setBigUint64(0, id >> 64n);
  halves.setBigUint64(8, id);
  const bytes = new Uint8Array(ID_BYTES);
  for (let i = 0; i < ID_BYTES; i++) bytes[i] = scratch[i]!;
  encoded.id = id;
  return (encoded.bytes = bytes);
}

function holds(bytes: Uint8Array, at: number, id: Uint8Array): boolean {
  for (let i = ID_BYTES - 1; i >= 0; i--) if (bytes[at + i] !== id[i]) return false;
  return true;
}

export function decodeId(bytes: Uint8Array, at = 0): Id {
  // Arithmetic on 128 bits is slow, and these two are in the summary of a stream that was just added to.
  if (holds(bytes, at, encoded.bytes)) return encoded.id;
  if (holds(bytes, at, ZERO_ID)) return 0n;
  for (let i = 0; i < ID_BYTES; i++) scratch[i] = bytes[at + i]!;
  return (halves.getBigUint64(0) << 64n) | halves.getBigUint64(8);
}
