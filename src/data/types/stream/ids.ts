/** The id of an entry, `milliseconds-sequence`, as one number of 128 bits. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { refuse } from "../../engine/refusal.ts";

export type Id = bigint;

export const ID_BYTES = 16;
export const LAST_SEQUENCE = (1n << 64n) - 1n;
export const LAST_ID: Id = (1n << 128n) - 1n;

const MAX_TEXT_BYTES = 127;
const FORM = /^[ \t-\r]*\+?(\d+)(?:-[ \t-\r]*\+?(\d+))?$/;
const INVALID = "Invalid stream ID specified as stream command argument";

export const firstIdAt = (time: number): Id => BigInt(time) << 64n;

export const idReply = (id: Id): Uint8Array => binaryBytes(`${id >> 64n}-${id & LAST_SEQUENCE}`);

/** Whether the argument is this one character. */
export const isSign = (arg: Uint8Array, sign: string): boolean =>
  arg.length === 1 && arg[0] === sign.charCodeAt(0);

/** `sequence` stands in for one that is left out. */
export function parseId(arg: Uint8Array, sequence = 0n): Id | undefined {
  const parts = arg.length > MAX_TEXT_BYTES ? null : FORM.exec(binaryString(arg));
  if (parts === null) return undefined;
  const high = BigInt(parts[1]!);
  const low = BigInt(parts[2] ?? sequence);
  return high > LAST_SEQUENCE || low > LAST_SEQUENCE ? undefined : (high << 64n) | low;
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

/** Sorts as the id does. */
export function encodeId(id: Id): Uint8Array {
  halves.setBigUint64(0, id >> 64n);
  halves.setBigUint64(8, id);
  return scratch.slice();
}

export function decodeId(bytes: Uint8Array): Id {
  scratch.set(bytes);
  return (halves.getBigUint64(0) << 64n) | halves.getBigUint64(8);
}
