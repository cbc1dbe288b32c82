/** Lua's `string` library. */
import { startCall } from "../runtime/callbacks.ts";
import { first } from "../runtime/calls.ts";
import { lookUp } from "../runtime/operators.ts";
import { suspendable, waits } from "../runtime/routines.ts";
import { allocate, charge, keeping, MAX_RESULTS, STRING_BYTES } from "../runtime/state.ts";
import { type LuaFunction, type Results, type Routine, type Value, fail } from "../runtime/table.ts";
import { isTable, isTrue, NOTHING, slice, toText, typeOf } from "../runtime/values.ts";
import { type Arguments, badArgument, checkInt, checkLong, checkString, type Library } from "./arguments.ts";
import { format } from "./format.ts";
import { Matcher } from "./patterns.ts";
import { absolute, fromBytes, reversed, TextBuilder, untilZero } from "./text.ts";

const SPECIAL = /[\^$*+?.([%-]/;
const ITERATOR_BYTES = 512;

/** Not `indexOf` of the whole needle, whose worst case is quadratic and cannot be charged. */
function findPlain(text: string, needle: string, from: number): Results {
  const initial = needle.charAt(0);
  for (let at = from; ; at++) {
    const found = text.indexOf(initial, at);
    charge(2 + (((found < 0 ? text.length : found) - at) >> 5));
    if (found < 0 || found + needle.length > text.length) return undefined;
    at = found;
    let same = 0;
    while (same < needle.length && text.charCodeAt(at + same) === needle.charCodeAt(same)) same++;
    charge(same >> 1);
    if (same === needle.length) return [at + 1, at + same];
  }
}

function anchored(text: string, pattern: string): [matcher: Matcher, isAnchored: boolean] {
  const isAnchored = pattern.startsWith("^");
  return [new Matcher(text, untilZero(isAnchored ? pattern.slice(1) : pattern)), isAnchored];
}

function search(args: Arguments, givesPositions: boolean): Results {
  const text = checkString(args, 0);
  const pattern = checkString(args, 1);
  const from = Math.max(0, Math.min(absolute(checkLong(args, 2, 1), text) - 1, text.length));
  charge(4 + (pattern.length >> 2));
  if (givesPositions && (isTrue(args[3]) || !SPECIAL.test(untilZero(pattern))))
    return findPlain(text, pattern, from);
  const [matcher, isAnchored] = anchored(text, pattern);
  if (!matcher.search(from, isAnchored)) return undefined;
  return givesPositions ? [matcher.start + 1, matcher.end, ...matcher.captures(0)] : matcher.captures(1);
}

function gmatch(...args: Value[]): LuaFunction {
  const text = checkString(args, 0);
  const pattern = untilZero(checkString(args, 1));
  allocate(ITERATOR_BYTES + 16 * pattern.length);
  const matcher = new Matcher(text, pattern);
  let from = 0;
  const next: LuaFunction = () => {
    if (!matcher.search(from, false)) return NOTHING;
    from = Math.max(matcher.end, matcher.start + 1);
    return matcher.captures(1);
  };
  return keeping(next, () => [text, pattern]);
}

function expand(out: TextBuilder, template: string, matcher: Matcher): void {
  let start = 0;
  for (let at = template.indexOf("%"); at >= 0; at = template.indexOf("%", start)) {
    if (at > start) out.add(template.slice(start, at));
    const char = template[at + 1] ?? "\0";
    if (char === "0") out.add(matcher.whole());
    else out.add(char >= "1" && char <= "9" ? String(matcher.capture(Number(char) - 1)) : char);
    start = at + 2;
  }
  out.add(template.slice(start));
}

function replacementText(value: Value, matcher: Matcher): string {
  if (!isTrue(value)) return matcher.whole();
  return toText(value) ?? fail(`invalid replacement value (a ${typeOf(value)})`);
}

function* gsub(args: Arguments): Routine {
  const text = checkString(args, 0);
  const [matcher, isAnchored] = anchored(text, checkString(args, 1));
  const most = checkInt(args, 3, text.length + 1);
  const replacement = args[2];
  const template = toText(replacement);
  if (template === undefined && !isTable(replacement) && typeof replacement !== "function") {
    badArgument(2, "string/function/table expected");
  }
  const out = new TextBuilder();
  let count = 0;
  let copied = 0;
  for (
    let from = 0;
    count < most && matcher.search(from, isAnchored);
    from = Math.max(copied, matcher.start + 1)
  ) {
    count++;
    if (matcher.start > copied) out.add(text.slice(copied, matcher.start));
    if (template === undefined) {
      const found = isTable(replacement)
        ? lookUp(replacement, matcher.capture(0))
        : startCall(replacement, matcher.captures(1));
      out.add(replacementText(first(waits(found) ? yield found : found), matcher));
    } else {
      expand(out, template, matcher);
      if (waits()) yield;
    }
    copied = matcher.end;
    if (isAnchored) break;
  }
  out.add(text.slice(copied));
  return [out.text, count];
}

/** Flips the case of the 26 letters from `firstLetter` on. */
function changeCase(firstLetter: string): LuaFunction {
  const low = firstLetter.charCodeAt(0);
  return (...args) => {
    const text = checkString(args, 0);
    return fromBytes(text.length, (i) => {
      const byte = text.charCodeAt(i);
      return byte >= low && byte < low + 26 ? byte ^ 32 : byte;
    });
  };
}

export const STRING: Library = {
  format,
  gmatch,
  gfind: gmatch,
  gsub: suspendable(gsub),
  find: (...args) => search(args, true),
  match: (...args) => search(args, false),
  len: (...args) => checkString(args, 0).length,
  lower: changeCase("A"),
  upper: changeCase("a"),
  reverse: (...args) => reversed(checkString(args, 0)),
  sub(...args) {
    const text = checkString(args, 0);
    return slice(
      text,
      Math.max(0, absolute(checkLong(args, 1), text) - 1),
      absolute(checkLong(args, 2, -1), text),
    );
  },
  rep(...args) {
    const text = checkString(args, 0);
    const count = Math.max(0, checkInt(args, 1));
    allocate(STRING_BYTES + text.length * count);
    return text.repeat(count);
  },
  byte(...args) {
    const text = checkString(args, 0);
    const from = absolute(checkLong(args, 1, 1), text);
    const end = Math.min(text.length, absolute(checkLong(args, 2, from), text));
    const start = Math.max(0, from - 1);
    if (end - start === 1) return text.charCodeAt(start);
    if (end - start + args.length > MAX_RESULTS) fail("stack overflow (string slice too long)");
    const bytes: number[] = [];
    for (let at = start; at < end; at++) bytes.push(text.charCodeAt(at));
    charge(bytes.length);
    return bytes;
  },
  char: (...args) =>
    fromBytes(args.length, (i) => {
      const byte = checkInt(args, i);
      return byte >= 0 && byte <= 255 ? byte : badArgument(i, "invalid value");
    }),
  dump: () => fail("unable to dump given function"),
};
