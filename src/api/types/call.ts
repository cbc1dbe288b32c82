/** What the calls of all data types are made of. */
import { binaryBytes } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";

/** Every JavaScript host provides it, but portable code compiles without host types. */
declare const TextEncoder: new () => { encode(text: string): Uint8Array };

export type Optional<T> = { readonly [Name in keyof T]?: T[Name] | undefined };
export type Word = string | number | Uint8Array;

export function bytesOf(word: Word): Uint8Array {
  if (word instanceof Uint8Array) return word;
  const text = String(word);
  if (/^[ -~]*$/.test(text)) return binaryBytes(text);
  // Replacing it would make two ids one.
  if (/\p{Surrogate}/u.test(text))
    throw new KvorumError("bad-request", "UTF-8 cannot encode a lone surrogate.");
  return new TextEncoder().encode(text);
}

/** Appends those that are given: a flag by its name, the others with their values. */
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

/** Computed durations have fractions. */
export const whole = (ms: number | undefined): number | undefined =>
  typeof ms === "number" ? Math.ceil(ms) : ms;
