/** `string.format` */
import { toLong, toUnsignedLong } from "../runtime/double-bits.ts";
import { formatFloat, isDigit } from "../runtime/number-text.ts";
import { charge } from "../runtime/state.ts";
import { type Value, fail } from "../runtime/table.ts";
import { type Arguments, badArgument, checkNumber, checkString } from "./arguments.ts";
import { addQuoted, byByte, TextBuilder, untilZero } from "./text.ts";

interface Directive {
  readonly flags: string;
  readonly width: number;
  readonly precision: number | undefined;
  readonly conversion: string;
  readonly end: number;
}

const MODIFIERS = /([-+ #0]{0,6})(\d{0,2})(?:\.(\d{0,2}))?/y;
const QUOTED = new Map(
  Object.entries({ '"': '\\"', "\\": "\\\\", "\n": "\\\n", "\r": "\\r", "\0": "\\000" }),
);
const ESCAPES = byByte((char) => QUOTED.get(char));

function directiveAt(template: string, at: number): Directive {
  const char = template.charAt(at);
  if (char > "9") return { flags: "", width: 0, precision: undefined, conversion: char, end: at + 1 };
  charge(15);
  MODIFIERS.lastIndex = at;
  const [, flags = "", width, precision] = MODIFIERS.exec(template)!;
  const last = MODIFIERS.lastIndex;
  if (flags.length > 5) fail("invalid format (repeated flags)");
  if (isDigit(template.charCodeAt(last))) fail("invalid format (width or precision too long)");
  return {
    flags,
    width: Number(width),
    precision: precision === undefined ? undefined : Number(precision),
    conversion: template.charAt(last),
    end: last + 1,
  };
}

function pad({ flags, width }: Directive, text: string, prefix = "", takesZeros = false): string {
  if (width === 0) return prefix + text;
  if (flags.includes("-")) return (prefix + text).padEnd(width);
  if (takesZeros && flags.includes("0")) return prefix + text.padStart(width - prefix.length, "0");
  return (prefix + text).padStart(width);
}

function sign({ flags }: Directive, isNegative: boolean): string {
  if (isNegative) return "-";
  if (flags.includes("+")) return "+";
  return flags.includes(" ") ? " " : "";
}

function integer(directive: Directive, value: number, base: number, prefix: string): string {
  const { precision, flags } = directive;
  const exact = value >= 0 && Number.isSafeInteger(value) ? value : BigInt.asUintN(64, BigInt(value));
  let digits = (value === 0 ? "" : exact.toString(base)).padStart(precision ?? 1, "0");
  if (base === 8 && flags.includes("#") && !digits.startsWith("0")) digits = `0${digits}`;
  charge(digits.length);
  return pad(directive, digits, prefix, precision === undefined);
}

function convert(directive: Directive, args: Arguments, i: number): string {
  const { conversion, flags, precision } = directive;
  switch (conversion) {
    case "s": {
      const text = checkString(args, i);
      // Lua hands only short strings to C, which stops at a zero byte.
      return precision === undefined && text.length >= 100
        ? text
        : pad(directive, untilZero(text.slice(0, precision)));
    }
    case "c": {
      const code = checkNumber(args, i);
      return untilZero(pad(directive, String.fromCharCode(Math.abs(code) < 0x8000_0000 ? code & 0xff : 0)));
    }
    case "d":
    case "i": {
      const value = toLong(checkNumber(args, i));
      return integer(directive, Math.abs(value), 10, sign(directive, value < 0));
    }
    case "o":
    case "u":
      return integer(directive, toUnsignedLong(checkNumber(args, i)), conversion === "o" ? 8 : 10, "");
    case "x": {
      const value = toUnsignedLong(checkNumber(args, i));
      return integer(directive, value, 16, value !== 0 && flags.includes("#") ? "0x" : "");
    }
    case "e":
    case "f":
    case "g": {
      const value = checkNumber(args, i);
      const text = formatFloat(value, conversion, precision ?? 6, flags.includes("#"));
      const isNegative = text.startsWith("-");
      return pad(
        directive,
        isNegative ? text.slice(1) : text,
        sign(directive, isNegative),
        Number.isFinite(value),
      );
    }
    case "X":
    case "E":
    case "G":
      return convert({ ...directive, conversion: conversion.toLowerCase() }, args, i).toUpperCase();
    default:
      return fail(`invalid option '%${untilZero(conversion)}' to 'format'`);
  }
}

export function format(...args: Value[]): string {
  const template = checkString(args, 0);
  const out = new TextBuilder();
  let start = 0;
  let i = 0;
  for (let at = template.indexOf("%"); at >= 0; at = template.indexOf("%", start)) {
    if (at > start) out.add(template.slice(start, at));
    if (template[at + 1] === "%") {
      out.add("%");
      start = at + 2;
      continue;
    }
    if (++i >= args.length) badArgument(i, "no value");
    charge(6);
    const directive = directiveAt(template, at + 1);
    if (directive.conversion === "q") addQuoted(out, checkString(args, i), ESCAPES);
    else out.add(convert(directive, args, i));
    start = directive.end;
  }
  out.add(template.slice(start));
  return out.text;
}
