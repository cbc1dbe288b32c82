/** The character classes of patterns, in the C locale. */
import { byByte } from "./text.ts";

/** A bit for each byte, in eight words. */
export type ByteSet = readonly number[];

export function has(set: ByteSet, byte: number): boolean {
  return ((set[byte >> 5]! >> byte) & 1) === 1;
}

function addRange(set: number[], low: number, high: number): void {
  for (let word = low >> 5; word <= high >> 5; word++) {
    set[word]! |= (-1 << Math.max(0, low - 32 * word)) & (-1 >>> Math.max(0, 32 * word + 31 - high));
  }
}

/** From pairs of first and last bytes. */
function ofRanges(ranges: string): number[] {
  const set = [0, 0, 0, 0, 0, 0, 0, 0];
  for (let i = 0; i < ranges.length; i += 2) addRange(set, ranges.charCodeAt(i), ranges.charCodeAt(i + 1));
  return set;
}

const complement = (set: ByteSet): ByteSet => set.map((word) => ~word);

const CLASSES = new Map(
  Object.entries({
    a: "azAZ",
    c: "\0\x1f\x7f\x7f",
    d: "09",
    l: "az",
    p: "!/:@[`{~",
    s: "\t\r  ",
    u: "AZ",
    w: "azAZ09",
    x: "afAF09",
    z: "\0\0",
  }),
);

export const ANY: ByteSet = ofRanges("\0\xff");
export const LITERALS: readonly ByteSet[] = byByte((char) => ofRanges(char + char));
/** What each byte stands for after a `%`. */
export const ESCAPED: readonly ByteSet[] = byByte((char, code) => {
  const ranges = CLASSES.get(char.toLowerCase());
  if (ranges === undefined) return LITERALS[code]!;
  return char < "a" ? complement(ofRanges(ranges)) : ofRanges(ranges);
});

/** The set whose `[` is just before `start`, and the position after its `]`, if it has one. */
export function bracketed(pattern: string, start: number): [set: ByteSet, after: number] | undefined {
  const first = pattern[start] === "^" ? start + 1 : start;
  let end = first;
  do end += pattern[end] === "%" ? 2 : 1;
  while (end < pattern.length && pattern[end] !== "]");
  if (end >= pattern.length) return undefined;
  const set = ofRanges("");
  for (let at = first; at < end; at++) {
    const low = pattern.charCodeAt(at);
    if (pattern[at] === "%") ESCAPED[pattern.charCodeAt(++at)]!.forEach((word, i) => (set[i]! |= word));
    else if (pattern[at + 1] === "-" && at + 2 < end) addRange(set, low, pattern.charCodeAt((at += 2)));
    else addRange(set, low, low);
  }
  return [first > start ? complement(set) : set, end + 1];
}
