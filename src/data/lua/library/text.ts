/** Strings as the libraries build and read them. */
import { flattened } from "../runtime/census.ts";
import { allocate, charge, hold, holdsTooMuch, STRING_BYTES, vm } from "../runtime/state.ts";
import { copied, partOf } from "../runtime/values.ts";

const PIECES_PER_RUN = 1024;

/** Charges for each piece before it is added. V8 keeps a node for each until the string is read, so runs of them are. */
export class TextBuilder {
  #earlier = "";
  #run = "";
  #pieces = 0;
  #longestPiece = 0;

  get length(): number {
    return this.#earlier.length + this.#run.length;
  }

  /** A piece may be a substring of anything. A census frees joined pieces from their sources, but not a single one. */
  get text(): string {
    const text = this.#earlier + this.#run;
    return text.length === this.#longestPiece ? copied(text) : text;
  }

  add(piece: string): void {
    allocate(STRING_BYTES + piece.length);
    // No census sees a text that is being built.
    if (this.length > (vm.options?.heldBytes ?? Infinity)) holdsTooMuch();
    this.#run += piece;
    if (piece.length > this.#longestPiece) this.#longestPiece = piece.length;
    if (++this.#pieces % PIECES_PER_RUN !== 0) return;
    this.#earlier += flattened(this.#run);
    this.#run = "";
    hold(-STRING_BYTES * PIECES_PER_RUN);
  }
}

/** What C sees of a string: the part before the first zero byte. */
export function untilZero(text: string): string {
  charge(text.length >> 6);
  const end = text.indexOf("\0");
  return end < 0 ? text : partOf(text, 0, end);
}

const PIECE_BYTES = 512;

export function fromBytes(length: number, byteAt: (i: number) => number): string {
  charge(4 + length);
  const out = new TextBuilder();
  for (let start = 0; start < length; start += PIECE_BYTES) {
    const bytes: number[] = [];
    for (let i = start; i < Math.min(length, start + PIECE_BYTES); i++) bytes.push(byteAt(i));
    out.add(String.fromCharCode(...bytes));
  }
  return out.text;
}

export function reversed(text: string): string {
  return fromBytes(text.length, (i) => text.charCodeAt(text.length - 1 - i));
}

/** Adds the text in double quotes, with each byte that has an escape replaced by it. */
export function addQuoted(out: TextBuilder, text: string, escapes: readonly (string | undefined)[]): void {
  charge(text.length >> 1);
  let start = 0;
  let opening = '"';
  for (let at = 0; at < text.length; at++) {
    const escape = escapes[text.charCodeAt(at)];
    if (escape === undefined) continue;
    allocate(STRING_BYTES);
    out.add(opening + text.slice(start, at) + escape);
    opening = "";
    start = at + 1;
  }
  out.add(`${opening}${text.slice(start)}"`);
}

/** A table with an entry for each byte. */
export function byByte<T>(entry: (char: string, code: number) => T): T[] {
  return Array.from({ length: 256 }, (_, code) => entry(String.fromCharCode(code), code));
}

/** A position that counts from the end if it is negative. */
export function absolute(position: number, text: string): number {
  return position < 0 ? Math.max(0, text.length + position + 1) : position;
}
