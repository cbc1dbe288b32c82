/**
 * The one shape in which callers use commands. Each `NAME/calls.ts` has a function for each use of a command,
 * which builds its arguments and says how its reply is read. The typed client, the HTTP routes and the
 * simulator add the key and send it. Only the commands validate.
 */
import { binaryBytes } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Reply } from "../../core/reply.ts";
import type { CommandName } from "../command-ids.ts";

/** A command whose first argument is its only key. */
export interface Call<R, Name extends CommandName = CommandName> {
  readonly name: Name;
  /** The arguments after the key. */
  readonly rest: readonly Uint8Array[];
  readonly decode: (reply: Reply) => R;
}

/** A command with its keys, for those that have several or do not begin with one. */
export interface KeyedCall<R> {
  readonly name: CommandName;
  readonly args: readonly Uint8Array[];
  readonly decode: (reply: Reply) => R;
}

export const call = <R, Name extends CommandName>(
  name: Name,
  words: readonly Word[],
  decode: (reply: Reply) => R,
): Call<R, Name> => ({ name, rest: words.map(encoded), decode });

export const keyedCall = <R>(
  name: CommandName,
  words: readonly Word[],
  decode: (reply: Reply) => R,
): KeyedCall<R> => ({ name, args: words.map(encoded), decode });

export type Optional<T> = { readonly [Name in keyof T]?: T[Name] | undefined };
export type Word = string | number | bigint | Uint8Array;

function encoded(word: Word): Uint8Array {
  // Not `instanceof`: a codec may return the bytes of another realm, such as a frame or a test runner's.
  if (ArrayBuffer.isView(word)) return word;
  const text = String(word);
  if (/^[ -~]*$/.test(text)) return binaryBytes(text);
  // Replacing it would make two ids one.
  if (/\p{Surrogate}/u.test(text))
    throw new KvorumError("bad-request", "UTF-8 cannot encode a lone surrogate.");
  return new TextEncoder().encode(text);
}

/** Appends the options that are set: a flag by its name, the others with their values. */
export function withOptions(
  words: Word[],
  options: Readonly<Record<string, Word | boolean | null | undefined>>,
): Word[] {
  for (const name in options) {
    const value = options[name] ?? false;
    if (value === true) words.push(name);
    else if (value !== false) words.push(name, value);
  }
  return words;
}

/** Rounds a duration up, since commands take whole milliseconds. */
export const whole = (ms: number | undefined): number | undefined =>
  typeof ms === "number" ? Math.ceil(ms) : ms;
