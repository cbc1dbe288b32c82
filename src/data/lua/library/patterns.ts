/**
 * Lua's patterns (manual, section 5.4.1). A pattern has no alternatives, so it is parsed into a sequence of
 * items and matched with an explicit backtracking stack of repetitions.
 */
import { allocate, charge, perRun } from "../runtime/state.ts";
import { type Value, fail } from "../runtime/table.ts";
import { slice } from "../runtime/values.ts";
import { byByte } from "./text.ts";

type Item =
  | { readonly kind: "bytes"; readonly set: ByteSet; readonly min: number; readonly max: number }
  | { readonly kind: "lazy" | "frontier"; readonly set: ByteSet }
  | { readonly kind: "open" | "close" | "again"; readonly capture: number }
  | { readonly kind: "balanced"; readonly open: string; readonly close: string }
  | { readonly kind: "end" }
  // Lua reports a fault in a pattern only if matching gets that far.
  | { readonly kind: "fault"; readonly message: string };

interface Pattern {
  readonly items: Item[];
  readonly captures: ("unfinished" | "text" | "position")[];
}

const MAX_CAPTURES = 32;
const UNBOUNDED = 2 ** 30 - 1;
const ITEM_BYTES = 64;
const MISSING_BRACKET = "malformed pattern (missing ']')";

/** Adds the item at `at`. Returns the position after it, or what is wrong with it. */
function parseItem(text: string, at: number, { items, captures }: Pattern): number | string {
  const char = text[at];
  const next = text.charAt(at + 1);
  if (char === "(") {
    if (captures.length === MAX_CAPTURES) return "too many captures";
    items.push({ kind: "open", capture: captures.length });
    captures.push(next === ")" ? "position" : "unfinished");
    return at + (next === ")" ? 2 : 1);
  }
  if (char === ")") {
    const capture = captures.lastIndexOf("unfinished");
    if (capture < 0) return "invalid pattern capture";
    captures[capture] = "text";
    items.push({ kind: "close", capture });
    return at + 1;
  }
  if (char === "$" && next === "") {
    items.push({ kind: "end" });
    return at + 1;
  }
  if (char === "[") {
    const found = bracketed(text, at + 1);
    return found === undefined ? MISSING_BRACKET : parseRepetition(text, found[1], found[0], items);
  }
  if (char !== "%")
    return parseRepetition(text, at + 1, char === "." ? ANY : LITERALS[text.charCodeAt(at)]!, items);
  if (next === "") return "malformed pattern (ends with '%')";
  if (next === "b") {
    if (at + 3 >= text.length) return "unbalanced pattern";
    items.push({ kind: "balanced", open: text[at + 2]!, close: text[at + 3]! });
    return at + 4;
  }
  if (next === "f") {
    if (text[at + 2] !== "[") return "missing '[' after '%f' in pattern";
    const found = bracketed(text, at + 3);
    if (found === undefined) return MISSING_BRACKET;
    items.push({ kind: "frontier", set: found[0] });
    return found[1];
  }
  if (next < "0" || next > "9") return parseRepetition(text, at + 2, ESCAPED[next.charCodeAt(0)]!, items);
  const capture = Number(next) - 1;
  if ((captures[capture] ?? "unfinished") === "unfinished") return "invalid capture index";
  items.push({ kind: "again", capture });
  return at + 2;
}

function parseRepetition(text: string, at: number, set: ByteSet, items: Item[]): number {
  const suffix = text.charAt(at);
  const min = suffix === "*" || suffix === "?" ? 0 : 1;
  const max = suffix === "*" || suffix === "+" ? UNBOUNDED : 1;
  items.push(suffix === "-" ? { kind: "lazy", set } : { kind: "bytes", set, min, max });
  return suffix === "-" || min < max ? at + 1 : at;
}

/** A run pays for a pattern once. A cache that outlived it would make the cost depend on earlier runs. */
const parsed = perRun(() => new Map<string, Pattern>());
const MAX_CACHED_BYTES = 256;

function parse(text: string): Pattern {
  charge(8 + (text.length >> 3));
  const known = parsed().get(text);
  if (known !== undefined) return known;
  charge(4 * text.length);
  allocate(ITEM_BYTES * (6 + text.length));
  const pattern: Pattern = { items: [], captures: [] };
  let at: number | string = 0;
  while (typeof at === "number" && at < text.length) at = parseItem(text, at, pattern);
  if (typeof at === "string") pattern.items.push({ kind: "fault", message: at });
  if (text.length <= MAX_CACHED_BYTES) parsed().set(text, pattern);
  return pattern;
}

export class Matcher {
  /** The last match. */
  start = 0;
  end = 0;
  readonly #subject: string;
  readonly #pattern: Pattern;
  /** Start and end of each capture. */
  readonly #bounds: number[] = [];
  /** Three numbers per repetition: its item, its earliest possible end, and its current end. */
  readonly #choices: number[] = [];
  #top = 0;

  constructor(subject: string, pattern: string) {
    this.#subject = subject;
    this.#pattern = parse(pattern);
  }

  search(from: number, isAnchored: boolean): boolean {
    const last = isAnchored ? from : this.#subject.length;
    for (this.start = from; this.start <= last; this.start++) {
      this.end = this.#match(this.start);
      if (this.end >= 0) return true;
    }
    return false;
  }

  whole(): string {
    return slice(this.#subject, this.start, this.end);
  }

  /** A pattern without captures has the whole match as its first. */
  capture(i: number): string | number {
    const kind = this.#pattern.captures[i];
    if (kind === undefined) return i === 0 ? this.whole() : fail("invalid capture index");
    if (kind === "unfinished") fail("unfinished capture");
    const start = this.#bounds[2 * i]!;
    return kind === "position" ? start + 1 : slice(this.#subject, start, this.#bounds[2 * i + 1]!);
  }

  captures(atLeast: 0 | 1): Value[] {
    const values: Value[] = [];
    for (let i = 0; i < Math.max(atLeast, this.#pattern.captures.length); i++) values.push(this.capture(i));
    return values;
  }

  #match(start: number): number {
    const { items } = this.#pattern;
    this.#top = 0;
    let at = start;
    for (let i = 0; i < items.length; i++) {
      charge(2);
      at = this.#advance(items[i]!, i, at);
      if (at >= 0) continue;
      if (!this.#backtrack()) return -1;
      i = this.#choices[this.#top - 3]!;
      at = this.#choices[this.#top - 1]!;
    }
    return at;
  }

  #remember(item: number, earliest: number, end: number): void {
    this.#choices[this.#top++] = item;
    this.#choices[this.#top++] = earliest;
    this.#choices[this.#top++] = end;
  }

  /** Retries the latest repetition that can take another length. */
  #backtrack(): boolean {
    const choices = this.#choices;
    for (; this.#top > 0; this.#top -= 3) {
      const item = this.#pattern.items[choices[this.#top - 3]!]!;
      const end = choices[this.#top - 1]!;
      const isLazy = item.kind === "lazy";
      const canMove = isLazy
        ? end < this.#subject.length && has(item.set, this.#subject.charCodeAt(end))
        : end > choices[this.#top - 2]!;
      if (!canMove) continue;
      choices[this.#top - 1] = isLazy ? end + 1 : end - 1;
      return true;
    }
    return false;
  }

  /** The position after an item, or -1. */
  #advance(item: Item, i: number, at: number): number {
    const subject = this.#subject;
    switch (item.kind) {
      case "bytes": {
        const limit = Math.min(subject.length, at + item.max);
        let end = at;
        for (; end < limit && has(item.set, subject.charCodeAt(end)); end++) charge(1);
        if (end > at + item.min) this.#remember(i, at + item.min, end);
        return end < at + item.min ? -1 : end;
      }
      case "lazy":
        this.#remember(i, at, at);
        return at;
      case "open":
      case "close":
        this.#bounds[2 * item.capture + (item.kind === "open" ? 0 : 1)] = at;
        return at;
      case "end":
        return at === subject.length ? at : -1;
      case "frontier":
        return !has(item.set, subject.charCodeAt(at - 1) || 0) && has(item.set, subject.charCodeAt(at) || 0)
          ? at
          : -1;
      case "again": {
        const text = this.capture(item.capture);
        if (typeof text === "number") return -1;
        charge(text.length >> 2);
        return subject.startsWith(text, at) ? at + text.length : -1;
      }
      case "balanced":
        if (subject[at] !== item.open) return -1;
        for (let end = at + 1, depth = 1; end < subject.length; end++) {
          charge(1);
          if (subject[end] === item.close) depth--;
          else if (subject[end] === item.open) depth++;
          if (depth === 0) return end + 1;
        }
        return -1;
      case "fault":
        return fail(item.message);
    }
  }
}

// The character classes of patterns, in the C locale.

/** A bit for each byte, in eight words. */
type ByteSet = readonly number[];

function has(set: ByteSet, byte: number): boolean {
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

const ANY: ByteSet = ofRanges("\0\xff");
const LITERALS: readonly ByteSet[] = byByte((char) => ofRanges(char + char));
/** What each byte stands for after a `%`. */
const ESCAPED: readonly ByteSet[] = byByte((char, code) => {
  const ranges = CLASSES.get(char.toLowerCase());
  if (ranges === undefined) return LITERALS[code]!;
  return char < "a" ? complement(ofRanges(ranges)) : ofRanges(ranges);
});

/** The set whose `[` is just before `start`, and the position after its `]`, if it has one. */
function bracketed(pattern: string, start: number): [set: ByteSet, after: number] | undefined {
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
