/**
 * Redis' glob patterns (util.c, stringmatchlen): `*`, `?`, `[a-z]`, `[^a]`, `\x`.
 *
 * Stars split a pattern into fixed-length parts. The first and last are anchored; each other part is searched
 * for after the previous one, by shift-and (Baeza-Yates and Gonnet 1992). There is no backtracking, so a
 * pattern that `refuseGlobs` accepts takes time linear in the text.
 */
import { binaryString } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { charge } from "../work.ts";

/** Enough for the longest key with every byte escaped. */
export const MAX_PATTERN_BYTES = 256 * 1024;
/** Limit on all patterns of a command, counting `PATTERN_OVERHEAD_BYTES` for each. */
const MAX_TOTAL_BYTES = 4 * 1024 * 1024;
const PATTERN_OVERHEAD_BYTES = 16;
/** Limit on a part between two stars: the search takes one step per 32 tokens at each byte of the text. */
export const MAX_SEARCHED_TOKENS = 512;

const tooLong = (what: string): Failure =>
  new Failure(`ERR ${what}. It was not done. Use a shorter pattern.`, "too-large");
const PATTERN_TOO_LONG = tooLong(`A pattern has at most ${MAX_PATTERN_BYTES} bytes`);
const PATTERNS_TOO_LONG = tooLong(`The patterns of a command have at most ${MAX_TOTAL_BYTES} bytes together`);
const PART_TOO_LONG = tooLong(`A pattern has at most ${MAX_SEARCHED_TOKENS} characters between two stars`);

/** Tokens below 256 are bytes to be equal to; from `FIRST_CLASS` on they number the classes. */
const ANY = 256;
const FIRST_CLASS = 257;
const CLASS_WORDS = 256 / 32;
const STAR = "*".charCodeAt(0);
const BACKSLASH = "\\";

/** Operations on a byte or a word in one step of work. */
const OPERATIONS_PER_STEP = 256;

interface Glob {
  readonly tokens: number[];
  /** For each run of stars, how many tokens come before it. */
  readonly stars: number[];
  /** For each class, a bit for each byte that it admits. */
  readonly classes: number[];
}

/** Null if these patterns of one command can be matched quickly. */
export function refuseGlobs(patterns: readonly Uint8Array[]): Failure | null {
  let total = 0;
  for (const pattern of patterns) {
    if (pattern.length > MAX_PATTERN_BYTES) return PATTERN_TOO_LONG;
    total += pattern.length + PATTERN_OVERHEAD_BYTES;
    if (total > MAX_TOTAL_BYTES) return PATTERNS_TOO_LONG;
    if (pattern.length <= MAX_SEARCHED_TOKENS || pattern.indexOf(STAR) === pattern.lastIndexOf(STAR))
      continue;
    const { stars } = parse(binaryString(pattern));
    if (stars.some((star, i) => i > 0 && star - stars[i - 1]! > MAX_SEARCHED_TOKENS)) return PART_TOO_LONG;
  }
  return null;
}

/**
 * Compiles a pattern. Pattern and texts are binary strings. As in Redis, only `*` and the empty pattern match
 * the empty text.
 */
export function compileGlob(pattern: string): (text: string) => boolean {
  if (pattern === "*") return () => true;
  const glob = parse(pattern);
  return (text) => (text === "" ? pattern === "" : matches(glob, text));
}

/** What a pattern says about the beginning of its matches. */
export interface Beginning {
  /** All matches begin with this. */
  readonly literal: string;
  /** `literal` is the only match. */
  readonly isWhole: boolean;
  /** Whether a match may begin with the text. */
  readonly admits: (text: string) => boolean;
}

export function beginningOf(pattern: string): Beginning {
  const glob = parse(pattern.length > MAX_PATTERN_BYTES ? "*" : pattern);
  const { tokens, stars } = glob;
  const anchored = stars[0] ?? tokens.length;
  let literal = "";
  while (literal.length < anchored && tokens[literal.length]! < ANY)
    literal += String.fromCharCode(tokens[literal.length]!);
  return {
    literal,
    isWhole: stars.length === 0 && literal.length === anchored,
    admits: (text) =>
      (stars.length > 0 || text.length <= anchored) &&
      isAt(glob, 0, Math.min(anchored, text.length), text, 0),
  };
}

function matches(glob: Glob, text: string): boolean {
  const { tokens, stars } = glob;
  if (text.length < tokens.length) return false;
  charge(Math.floor(tokens.length / OPERATIONS_PER_STEP));
  if (stars.length === 0) return text.length === tokens.length && isAt(glob, 0, tokens.length, text, 0);
  const last = stars.at(-1)!;
  const end = text.length - (tokens.length - last);
  let at = stars[0]!;
  if (!isAt(glob, 0, at, text, 0) || !isAt(glob, last, tokens.length, text, end)) return false;
  for (let i = 1; i < stars.length && at >= 0; i++)
    at = search(glob, stars[i - 1]!, stars[i]!, text, at, end);
  return at >= 0;
}

function isAt(glob: Glob, from: number, to: number, text: string, at: number): boolean {
  for (let i = from; i < to; i++) if (!admits(glob, i, text.charCodeAt(at + i - from))) return false;
  return true;
}

function admits({ tokens, classes }: Glob, index: number, byte: number): boolean {
  const token = tokens[index]!;
  if (token < FIRST_CLASS) return token === byte || token === ANY;
  return (classes[(token - FIRST_CLASS) * CLASS_WORDS + (byte >>> 5)]! & (1 << byte)) !== 0;
}

/** A part of up to so many tokens is tried at each place, which is quicker than preparing shift-and. */
const SHORT_PART = 16;

/** Where the first occurrence of these tokens within `start` and `end` ends; -1 if there is none. */
function search(glob: Glob, from: number, to: number, text: string, start: number, end: number): number {
  const length = to - from;
  let found = -1;
  if (length > SHORT_PART) found = shiftAnd(glob, from, to, text, start, end);
  else
    for (let at = start; found < 0 && at + length <= end; at++)
      if (isAt(glob, from, to, text, at)) found = at + length;
  const seen = (found < 0 ? end : found) - start;
  // Each byte that occurs needs its mask, and each place a pass over the state.
  const operations = Math.min(seen, 256) * length + seen * SHORT_PART;
  charge(Math.floor(operations / OPERATIONS_PER_STEP));
  return found;
}

/** Bit i of the state is set while the last i + 1 bytes match the first i + 1 tokens. */
function shiftAnd(glob: Glob, from: number, to: number, text: string, start: number, end: number): number {
  const words = Math.ceil((to - from) / 32);
  const state = new Int32Array(words);
  const masks: (Int32Array | undefined)[] = [];
  const lastBit = 1 << (to - from - 1);
  for (let at = start; at < end; at++) {
    const byte = text.charCodeAt(at);
    const mask = (masks[byte] ??= maskOf(glob, from, to, byte));
    for (let word = 0, carry = 1; word < words; word++) {
      const before = state[word]!;
      state[word] = ((before << 1) | carry) & mask[word]!;
      carry = before >>> 31;
    }
    if ((state[words - 1]! & lastBit) !== 0) return at + 1;
  }
  return -1;
}

function maskOf(glob: Glob, from: number, to: number, byte: number): Int32Array {
  const mask = new Int32Array(Math.ceil((to - from) / 32));
  for (let i = 0; i < to - from; i++) if (admits(glob, from + i, byte)) mask[i >>> 5]! |= 1 << i;
  return mask;
}

function parse(pattern: string): Glob {
  charge(pattern.length >>> 4);
  const glob: Glob = { tokens: [], stars: [], classes: [] };
  const { tokens, stars, classes } = glob;
  for (let at = 0; at < pattern.length; at++) {
    const char = pattern[at]!;
    if (char === "*") {
      if (stars.at(-1) !== tokens.length) stars.push(tokens.length);
    } else if (char === "?") {
      tokens.push(ANY);
    } else if (char === "[") {
      const bits = new Int32Array(CLASS_WORDS);
      at = readClass(pattern, at + 1, bits);
      tokens.push(FIRST_CLASS + classes.length / CLASS_WORDS);
      for (const word of bits) classes.push(word);
    } else {
      if (char === BACKSLASH && at + 1 < pattern.length) at++;
      tokens.push(pattern.charCodeAt(at));
    }
  }
  return glob;
}

/**
 * Fills `bits` from the class that starts at `from`. Returns the index of its closing bracket, or of the last
 * byte.
 */
function readClass(pattern: string, from: number, bits: Int32Array): number {
  const negated = pattern[from] === "^";
  let at = negated ? from + 1 : from;
  while (at < pattern.length && pattern[at] !== "]") {
    if (pattern[at] === BACKSLASH && at + 1 < pattern.length) {
      admit(bits, pattern.charCodeAt(++at));
    } else if (pattern[at + 1] === "-" && at + 2 < pattern.length) {
      admitRange(bits, pattern.charCodeAt(at), pattern.charCodeAt(at + 2));
      at += 2;
    } else {
      admit(bits, pattern.charCodeAt(at));
    }
    at++;
  }
  if (negated) for (let i = 0; i < CLASS_WORDS; i++) bits[i] = ~bits[i]!;
  return at;
}

function admit(bits: Int32Array, byte: number): void {
  bits[byte >>> 5]! |= 1 << byte;
}

/** In either order; the bounds compare as signed bytes, as C's `char` does on x86. */
function admitRange(bits: Int32Array, a: number, b: number): void {
  const [low, high] = signed(a) <= signed(b) ? [signed(a), signed(b)] : [signed(b), signed(a)];
  for (let byte = low; byte <= high; byte++) admit(bits, byte & 0xff);
}

function signed(byte: number): number {
  return (byte << 24) >> 24;
}
