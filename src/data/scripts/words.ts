/**
 * Turns the words of `redis.call` into arguments. Scripts name the same keys, fields and options again and
 * again, so the bytes of a short word are kept until another word takes its slot.
 */
import { binaryString, ON_HEAP_BYTES } from "../../core/bytes.ts";
import { Slabs } from "../../core/slabs.ts";

const SLOTS = 1024;
const MAX_KEPT_BYTES = 48;
const MAX_NAME_BYTES = 32;
/** V8 copies a shorter substring. A longer one keeps all of its source alive. */
const MIN_SHARED_LENGTH = 13;

const slabs = new Slabs(16 * 1024);
const names = new Map<string, string>();
const words = Array.from({ length: SLOTS }, () => "");
const kept = Array.from({ length: SLOTS }, (): Uint8Array => new Uint8Array(0));

/** The first word of a call in lower case. */
export function commandName(word: string): string {
  const known = names.get(word);
  if (known !== undefined) return known;
  const start = binaryString(bytesOf(word.slice(0, MAX_NAME_BYTES)));
  const name = start.toLowerCase();
  if (names.size === SLOTS) names.clear();
  names.set(start, name);
  return name;
}

/** The result may be shared. Like any argument, it must not be changed. */
export function argumentOf(word: string): Uint8Array {
  const { length } = word;
  if (length === 0 || length > MAX_KEPT_BYTES) return bytesOf(word);
  const ends = word.charCodeAt(0) + 7 * word.charCodeAt(length >> 1) + 29 * word.charCodeAt(length - 1);
  const slot = (ends + 83 * length) & (SLOTS - 1);
  if (words[slot] === word) return kept[slot]!;
  const bytes = bytesOf(word);
  words[slot] = length < MIN_SHARED_LENGTH ? word : binaryString(bytes);
  return (kept[slot] = bytes);
}

function bytesOf(word: string): Uint8Array {
  const bytes = word.length <= ON_HEAP_BYTES ? new Uint8Array(word.length) : slabs.take(word.length);
  for (let i = 0; i < word.length; i++) bytes[i] = word.charCodeAt(i);
  return bytes;
}
