/**
 * Makes the ids of records, and gives out the same string again while an id is in use. V8 hashes every new
 * string that a map is asked for, and then compares it character by character; a string that it has seen
 * needs neither. An id stays in its slot until another one takes it.
 */
import { type Binary, binaryString } from "../../../core/bytes.ts";

const SLOTS = 1024;
const MAX_KEPT_BYTES = 48;

const slots = (): string[] => Array.from({ length: SLOTS }, () => "");

const plainIds = slots();
const lowerCases = Array.from({ length: SLOTS }, (): string | null => null);
const plainHashes = new Int32Array(SLOTS);

/** The same as `binaryString`, for a key or a field. */
export function idOf(arg: Binary): string {
  if (typeof arg === "string") return arg;
  return arg.length > MAX_KEPT_BYTES ? binaryString(arg) : plainIds[plainSlotOf(arg)]!;
}

/** The same in lower case, for an option or the SHA-1 of a script. */
export function lowerCaseOf(arg: Binary): string {
  if (typeof arg === "string" || arg.length > MAX_KEPT_BYTES) return idOf(arg).toLowerCase();
  const slot = plainSlotOf(arg);
  return (lowerCases[slot] ??= plainIds[slot]!.toLowerCase());
}

/** Puts the id in its slot, unless it is there. */
function plainSlotOf(bytes: Uint8Array): number {
  const { length } = bytes;
  let hash = length;
  for (let i = 0; i < length; i++) hash = (Math.imul(hash, 31) + bytes[i]!) | 0;
  const slot = (hash ^ (hash >>> 10)) & (SLOTS - 1);
  if (plainHashes[slot] === hash && spells(plainIds[slot]!, bytes)) return slot;
  plainHashes[slot] = hash;
  plainIds[slot] = binaryString(bytes);
  lowerCases[slot] = null;
  return slot;
}

function spells(id: string, bytes: Uint8Array): boolean {
  if (id.length !== bytes.length) return false;
  for (let i = 0; i < id.length; i++) if (id.charCodeAt(i) !== bytes[i]) return false;
  return true;
}

const numberedIds = slots();
const prefixes = slots();
const numbers = new Float64Array(SLOTS);

/** A prefix that is not empty, and 48 bits. Higher bits follow after a plus sign, which no other id has there. */
export function numberedId(prefix: string, number: number): string {
  if (number >= 2 ** 48)
    return `${numberedId(prefix, number % 2 ** 48)}+${String.fromCharCode(Math.floor(number / 2 ** 48))}`;
  const last = prefix.length - 1;
  const slot = (97 * prefix.charCodeAt(0) + 211 * prefix.charCodeAt(last) + (number | 0)) & (SLOTS - 1);
  if (numbers[slot] === number && prefixes[slot] === prefix) return numberedIds[slot]!;
  numbers[slot] = number;
  prefixes[slot] = prefix;
  const high = Math.floor(number / 0x1_0000_0000);
  const end = String.fromCharCode(
    prefix.charCodeAt(last),
    high >>> 8,
    high & 0xff,
    number >>> 24,
    (number >>> 16) & 0xff,
    (number >>> 8) & 0xff,
    number & 0xff,
  );
  return (numberedIds[slot] = last === 0 ? end : prefix.slice(0, last) + end);
}

const spaces = slots();
const spaceNumbers = new Float64Array(SLOTS).fill(-1);

/** The space of the elements of the collection with this id, which is the version that created it. */
export function elementSpaceOf(id: number): string {
  const slot = id & (SLOTS - 1);
  if (spaceNumbers[slot] === id) return spaces[slot]!;
  spaceNumbers[slot] = id;
  const high = Math.floor(id / 0x1_0000_0000);
  return (spaces[slot] = String.fromCharCode(
    0x65,
    high >>> 24,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    id >>> 24,
    (id >>> 16) & 0xff,
    (id >>> 8) & 0xff,
    id & 0xff,
  ));
}
