/** The `struct` library, with the sizes and byte order of x86-64 on every machine. */
import { floatBytes, integerBytes, readFloat, readInteger, toUnsignedLong } from "../runtime/double-bits.ts";
import { isDigit } from "../runtime/number-text.ts";
import { charge, MAX_RESULTS } from "../runtime/state.ts";
import { type Value, fail } from "../runtime/table.ts";
import { slice, toNumber } from "../runtime/values.ts";
import {
  type Arguments,
  badArgument,
  checkLong,
  checkNumber,
  checkString,
  type Library,
} from "./arguments.ts";
import { reversed, TextBuilder, untilZero } from "./text.ts";

const SIZES = new Map(
  Object.entries({ b: 1, B: 1, h: 2, H: 2, i: 4, I: 4, l: 8, L: 8, T: 8, f: 4, d: 8, x: 1, c: 1, s: 0 }),
);
const MAX_INTEGER_BYTES = 32;

/** Walks over the fields of a format. */
class Format {
  option = "";
  size = 0;
  readonly #text: string;
  #at = 0;
  #alignment = 1;
  #isBigEndian = false;

  constructor(args: Arguments) {
    this.#text = untilZero(checkString(args, 0));
    charge(15 * this.#text.length);
  }

  get isFloat(): boolean {
    return this.option === "f" || this.option === "d";
  }

  next(skipsUnknownLetters = false): boolean {
    while (this.#at < this.#text.length) {
      const option = (this.option = this.#text[this.#at++]!);
      const size = SIZES.get(option);
      if (size !== undefined) {
        this.size = "ciI".includes(option) ? this.#number(size) : size;
        if (option !== "c" && this.size > MAX_INTEGER_BYTES) {
          fail(`integral size ${this.size} is larger than limit of ${MAX_INTEGER_BYTES}`);
        }
        return true;
      }
      if (option === "<" || option === ">") this.#isBigEndian = option === ">";
      else if (option === "!") this.#align(this.#number(8));
      else if (option !== " " && !(skipsUnknownLetters && /[a-z\d]/i.test(option))) {
        badArgument(0, `invalid format option '${option}'`);
      }
    }
    return false;
  }

  padding(offset: number): number {
    if (this.size === 0 || this.option === "c") return 0;
    const unit = Math.min(this.size, this.#alignment);
    return (unit - (offset & (unit - 1))) & (unit - 1);
  }

  /** From big-endian to the format's order, or back. */
  ordered(bytes: string): string {
    return this.#isBigEndian ? bytes : reversed(bytes);
  }

  #align(alignment: number): void {
    if (alignment === 0 || (alignment & (alignment - 1)) !== 0)
      fail(`alignment ${alignment} is not a power of 2`);
    this.#alignment = alignment;
  }

  #number(otherwise: number): number {
    const start = this.#at;
    while (isDigit(this.#text.charCodeAt(this.#at))) this.#at++;
    const number = this.#at === start ? otherwise : Number(this.#text.slice(start, this.#at));
    return number > 0x7fff_ffff ? fail("integral size overflow") : number;
  }
}

function packField(format: Format, args: Arguments, i: number): string {
  const { option, size } = format;
  if (option === "s") return `${checkString(args, i)}\0`;
  if (option === "c") {
    const text = checkString(args, i);
    return text.length < size ? badArgument(i + 1, "string too short") : text.slice(0, size || text.length);
  }
  const x = checkNumber(args, i);
  return format.ordered(format.isFloat ? floatBytes(x, size) : integerBytes(toUnsignedLong(x), size));
}

function pack(...args: Value[]): string {
  const format = new Format(args);
  const out = new TextBuilder();
  // Redis calls a missing argument nil.
  args.push(undefined);
  for (let i = 1; format.next();) {
    out.add(
      "\0".repeat(format.padding(out.length)) + (format.option === "x" ? "\0" : packField(format, args, i++)),
    );
  }
  return out.text;
}

function unpackNumber(format: Format, field: string): number {
  const bytes = format.ordered(field).slice(-8);
  return format.isFloat
    ? readFloat(bytes, 0, bytes.length)
    : readInteger(bytes, 0, bytes.length, format.option >= "a");
}

function unpack(...args: Value[]): Value[] {
  const format = new Format(args);
  const data = checkString(args, 1);
  let at = checkLong(args, 2, 1) - 1;
  if (at === -1) badArgument(2, "offset must be 1 or greater");
  const take = (size: number): string => {
    if (!(at >= 0 && size >= 0 && at + size <= data.length)) badArgument(1, "data string too short");
    return slice(data, at, (at += size));
  };
  // Even a format without fields must start within the data.
  if (args[0] !== "") take(0);
  const values: Value[] = [];
  while (format.next()) {
    if (values.length >= MAX_RESULTS) fail("stack overflow (too many results)");
    at += format.padding(at);
    const field = take(format.size);
    if (format.option === "s") {
      const end = data.indexOf("\0", at);
      charge(((end < 0 ? data.length : end) - at) >> 5);
      values.push(end < 0 ? fail("unfinished string in data") : take(end - at));
      at++;
    } else if (format.option === "c") {
      values.push(
        field || take(Math.trunc(toNumber(values.pop()) ?? fail("format 'c0' needs a previous size"))),
      );
    } else if (format.option !== "x") values.push(unpackNumber(format, field));
  }
  return [...values, at + 1];
}

function size(...args: Value[]): number {
  const format = new Format(args);
  let total = 0;
  while (format.next(true)) {
    if (format.option === "s") badArgument(0, "option 's' has no fixed size");
    if (format.option === "c" && format.size === 0) badArgument(0, "option 'c0' has no fixed size");
    total += format.padding(total) + format.size;
  }
  return total;
}

export const STRUCT: Library = { pack, unpack, size };
