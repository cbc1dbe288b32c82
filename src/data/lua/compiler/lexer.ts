/** Splits Lua 5.1 source into tokens. */
import { isDigit, parseNumber } from "../runtime/number-text.ts";
import { LuaError } from "../runtime/table.ts";

export interface Token {
  /** A keyword or a symbol itself, or `<name>`, `<string>`, `<number>`, `<eof>`. */
  readonly type: string;
  /** As error messages show it. */
  readonly text: string;
  readonly value: string | number | undefined;
  /** The line on which it ends. */
  readonly line: number;
}

const KEYWORDS = new Set(
  "and break do else elseif end false for function if in local nil not or repeat return then true until while".split(
    " ",
  ),
);
const ESCAPES = new Map(Object.entries({ a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" }));
const NAME = /[A-Za-z_]\w*/y;
const NUMERAL = /\.?\d[\d.]*(?:[eE][-+]?)?\w*/y;
const SYMBOL = /\.{1,3}|[=~<>]=|[^]/y;
const BRACKET = /\[=*\[?/y;
const BLANKS = /[ \t\v\f]+/y;
const NEWLINE = /\r\n?|\n\r?/y;
const REST_OF_LINE = /[^\r\n]+/y;
const PLAIN_IN_QUOTES = /[^"'\\\r\n]+/y;
const PLAIN_IN_BRACKETS = /[^\r\n][^[\]\r\n]*/y;
const BYTE = /\d{1,3}/y;

export class Lexer {
  readonly #source: string;
  readonly #chunk: string;
  #at = 0;
  #line = 1;

  constructor(source: string, chunk: string) {
    this.#source = source;
    this.#chunk = chunk;
  }

  fail(message: string, near?: string): never {
    const place = near === undefined ? "" : ` near '${near.split("\0", 1)[0]}'`;
    throw new LuaError(`${this.#chunk}:${this.#line}: ${message}${place}`);
  }

  next(): Token {
    this.#skipSpace();
    const char = this.#source[this.#at];
    if (char === undefined) return this.#token("<eof>");
    const name = this.#take(NAME);
    if (name !== "") return this.#token(KEYWORDS.has(name) ? name : "<name>", name);
    if (char === '"' || char === "'") return this.#quoted(char);
    if (char === "[") return this.#bracket();
    const numeral = this.#take(NUMERAL);
    if (numeral !== "") {
      return this.#token("<number>", numeral, parseNumber(numeral) ?? this.fail("malformed number", numeral));
    }
    const symbol = this.#take(SYMBOL);
    return this.#token(symbol, char < " " || char === "\x7f" ? `char(${char.charCodeAt(0)})` : symbol);
  }

  #token(type: string, text = type, value?: string | number): Token {
    return { type, text, value, line: this.#line };
  }

  #take(pattern: RegExp): string {
    const start = (pattern.lastIndex = this.#at);
    if (!pattern.test(this.#source)) return "";
    this.#at = pattern.lastIndex;
    return this.#source.slice(start, this.#at);
  }

  #skip(text: string): boolean {
    const found = this.#source.startsWith(text, this.#at);
    if (found) this.#at += text.length;
    return found;
  }

  #newline(): boolean {
    const found = this.#take(NEWLINE) !== "";
    if (found) this.#line++;
    return found;
  }

  #skipSpace(): void {
    for (;;) {
      this.#take(BLANKS);
      if (this.#newline()) continue;
      if (!this.#skip("--")) return;
      const open = this.#take(BRACKET);
      if (open.length > 1 && open.endsWith("[")) this.#long(open, "comment");
      else this.#take(REST_OF_LINE);
    }
  }

  #bracket(): Token {
    const open = this.#take(BRACKET);
    if (open === "[") return this.#token(open);
    if (!open.endsWith("[")) this.fail("invalid long string delimiter", open);
    const value = this.#long(open, "string");
    return this.#token("<string>", open + value + open.replaceAll("[", "]"), value);
  }

  #long(open: string, what: string): string {
    const close = open.replaceAll("[", "]");
    let value = "";
    this.#newline();
    while (!this.#skip(close)) {
      if (this.#at === this.#source.length) this.fail(`unfinished long ${what}`, "<eof>");
      if (open === "[[" && this.#skip(open)) this.fail("nesting of [[...]] is deprecated", "[");
      value += this.#newline() ? "\n" : this.#take(PLAIN_IN_BRACKETS);
    }
    return value;
  }

  #quoted(quote: string): Token {
    let value = "";
    this.#at++;
    for (;;) {
      value += this.#take(PLAIN_IN_QUOTES);
      const char = this.#charOfString();
      if (char === quote) return this.#token("<string>", quote + value + quote, value);
      if (char === "\n" || char === "\r") this.fail("unfinished string", quote + value);
      value += char === "\\" ? this.#escape(quote + value) : char;
    }
  }

  #charOfString(): string {
    return this.#source[this.#at++] ?? this.fail("unfinished string", "<eof>");
  }

  #escape(before: string): string {
    if (this.#newline()) return "\n";
    if (isDigit(this.#source.charCodeAt(this.#at))) {
      const byte = Number(this.#take(BYTE));
      return byte > 255 ? this.fail("escape sequence too large", before) : String.fromCharCode(byte);
    }
    const char = this.#charOfString();
    return ESCAPES.get(char) ?? char;
  }
}
