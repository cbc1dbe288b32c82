/**
 * `cjson.decode`, with its error messages. Unlike `JSON.parse`, it reads bytes and accepts any number that
 * `strtod` does.
 */
import { isDigit, scanNumber } from "../runtime/number-text.ts";
import { charge, checkStack } from "../runtime/state.ts";
import { LuaTable, type Value, fail } from "../runtime/table.ts";
import { newString, slice } from "../runtime/values.ts";
import { byByte } from "./text.ts";

/** The stack that a level of nesting takes. */
export const JSON_LEVEL_WORDS = 40;
export const JSON_ESCAPES = new Map(
  Object.entries({ '"': '"', "\\": "\\", "/": "/", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" }),
);

const SYMBOLS = new Map(
  Object.entries({
    "{": "T_OBJ_BEGIN",
    "}": "T_OBJ_END",
    "[": "T_ARR_BEGIN",
    "]": "T_ARR_END",
    ":": "T_COLON",
    ",": "T_COMMA",
    "\0": "T_END",
  }),
);
const TOKENS = byByte((char) => SYMBOLS.get(char));
const WORDS = [
  ["true", "T_BOOLEAN", true],
  ["false", "T_BOOLEAN", false],
  ["null", "T_NULL", null],
] as const;
const NOT_JSON = /^(?:\+|-?(?:0[x\d]|inf|nan))/i;
const UNICODE_ESCAPE = /\\u(?:(d[89ab][\da-f]{2})\\u(d[c-f][\da-f]{2})|(?!d[89a-f])([\da-f]{4}))/iy;
const QUOTE = 34;
const BACKSLASH = 92;

function utf8(point: number): string {
  const tail = (shift: number): number => 0x80 | ((point >> shift) & 0x3f);
  if (point < 0x80) return String.fromCharCode(point);
  if (point < 0x800) return String.fromCharCode(0xc0 | (point >> 6), tail(0));
  if (point < 0x10000) return String.fromCharCode(0xe0 | (point >> 12), tail(6), tail(0));
  return String.fromCharCode(0xf0 | (point >> 18), tail(12), tail(6), tail(0));
}

export class JsonDecoder {
  readonly #text: string;
  readonly #maxDepth: number;
  readonly #isLenient: boolean;
  #at = 0;
  /**
   * Start of the last token, and its value if it is a scalar. A token is represented by its name in messages,
   * or by an error text.
   */
  #start = 0;
  #scalar: Value;

  constructor(text: string, maxDepth: number, isLenient: boolean) {
    this.#text = text;
    this.#maxDepth = maxDepth;
    this.#isLenient = isLenient;
  }

  decode(): Value {
    const text = this.#text;
    charge(10 + (text.length >> 1));
    if (text.length >= 2 && (text[0] === "\0" || text[1] === "\0"))
      fail("JSON parser does not support UTF-16 or UTF-32");
    const value = this.#value(this.#next(), 1);
    this.#expect(this.#next(), "T_END", "the end");
    return value;
  }

  #expect(token: string, wanted: string, description: string): void {
    if (token !== wanted) fail(`Expected ${description} but found ${token} at character ${this.#start + 1}`);
  }

  #value(opening: string, depth: number): Value {
    if (this.#scalar !== undefined) return this.#scalar;
    const isArray = opening === "T_ARR_BEGIN";
    if (!isArray) this.#expect(opening, "T_OBJ_BEGIN", "value");
    if (depth > this.#maxDepth)
      fail(`Found too many nested data structures (${depth}) at character ${this.#at}`);
    checkStack(depth * JSON_LEVEL_WORDS);
    const closing = isArray ? "T_ARR_END" : "T_OBJ_END";
    const table = new LuaTable();
    let token = this.#next();
    if (token === closing) return table;
    for (; ; token = this.#next()) {
      const key = isArray ? table.length + 1 : this.#key(token);
      table.define(key, this.#value(isArray ? token : this.#next(), depth + 1));
      token = this.#next();
      if (token === closing) return table;
      this.#expect(token, "T_COMMA", isArray ? "comma or array end" : "comma or object end");
    }
  }

  #key(token: string): Value {
    this.#expect(token, "T_STRING", "object key string");
    const key = this.#scalar;
    this.#expect(this.#next(), "T_COLON", "colon");
    return key;
  }

  #byte(at: number): number {
    return at < this.#text.length ? this.#text.charCodeAt(at) : 0;
  }

  #next(): string {
    charge(2);
    let byte = this.#byte(this.#at);
    while (byte === 32 || byte === 9 || byte === 10 || byte === 13) byte = this.#byte(++this.#at);
    this.#start = this.#at;
    this.#scalar = undefined;
    const symbol = TOKENS[byte];
    if (symbol !== undefined) return this.#found(symbol, undefined, this.#at + 1);
    if (byte === QUOTE) return this.#string();
    if (isDigit(byte)) return this.#integer() ?? this.#number();
    const word = WORDS.find(([spelling]) => this.#text.startsWith(spelling, this.#at));
    return word === undefined ? this.#number() : this.#found(word[1], word[2], this.#at + word[0].length);
  }

  #found(token: string, scalar: Value, end: number): string {
    this.#scalar = scalar;
    this.#at = end;
    return token;
  }

  /** The common case: a few digits, and then punctuation. */
  #integer(): string | undefined {
    let value = 0;
    let end = this.#at;
    while (isDigit(this.#byte(end))) value = value * 10 + (this.#byte(end++) - 48);
    const isPlain = this.#isLenient && value < 1e15 && TOKENS[this.#byte(end)] !== undefined;
    return isPlain ? this.#found("T_NUMBER", value, end) : undefined;
  }

  #number(): string {
    charge(25);
    const head = this.#text.slice(this.#at, this.#at + 4);
    const isForeign = NOT_JSON.test(head);
    if (head[0] !== "-" && !isDigit(head.charCodeAt(0)) && !(isForeign && this.#isLenient))
      return "invalid token";
    const found = isForeign && !this.#isLenient ? undefined : scanNumber(this.#text, this.#at);
    return found === undefined ? "invalid number" : this.#found("T_NUMBER", ...found);
  }

  #string(): string {
    let value = "";
    for (let at = this.#at + 1; ; at = this.#at) {
      const start = at;
      let byte = this.#byte(at);
      while (byte !== QUOTE && byte !== BACKSLASH && byte !== 0) byte = this.#byte(++at);
      const plain = slice(this.#text, start, at);
      if (byte === QUOTE)
        return this.#found("T_STRING", value === "" ? plain : value + newString(plain), at + 1);
      const isUnicode = this.#text[at + 1] === "u";
      const char = byte === 0 ? undefined : this.#escape(at, isUnicode);
      if (char === undefined) {
        this.#start = at;
        return byte === 0 ? "unexpected end of string" : `invalid ${isUnicode ? "unicode " : ""}escape code`;
      }
      value += newString(plain + char);
    }
  }

  #escape(at: number, isUnicode: boolean): string | undefined {
    this.#at = at + 2;
    if (!isUnicode) return JSON_ESCAPES.get(this.#text.charAt(at + 1));
    charge(20);
    UNICODE_ESCAPE.lastIndex = at;
    const found = UNICODE_ESCAPE.exec(this.#text);
    if (found === null || found[0].includes("U")) return undefined;
    this.#at = UNICODE_ESCAPE.lastIndex;
    const unit = (group: number): number => Number.parseInt(found[group]!, 16);
    return utf8(found[3] === undefined ? String.fromCharCode(unit(1), unit(2)).codePointAt(0)! : unit(3));
  }
}
