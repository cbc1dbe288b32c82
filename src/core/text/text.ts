/**
 * Decodes text that users supply: UTF-8, with or without a byte-order mark. Anything else is refused, never guessed or
 * replaced: two names that differ only in an undecodable letter would become one. So is a zero byte, which is valid
 * UTF-8, but is what UTF-16 without a mark is full of.
 */

/** `line N: why`. The input is at fault, not the caller. */
export class TextError extends Error {
  override readonly name = "TextError";
  readonly line: number;

  constructor(line: number, why: string) {
    super(`line ${line}: ${why}`);
    this.line = line;
  }
}

const notUtf8 = (line: number): TextError =>
  new TextError(line, "is not UTF-8 text; save it as UTF-8, without zero bytes");

const NEWLINE = 0x0a;

const strictDecoder = (): InstanceType<typeof TextDecoder> => new TextDecoder("utf-8", { fatal: true });

function unlessRefused(decode: () => string): string | null {
  try {
    const text = decode();
    return text.includes("\0") ? null : text;
  } catch (error) {
    if (error instanceof TypeError) return null;
    throw error;
  }
}

/** The text without its byte-order mark; line breaks stay as they are. Throws `TextError`. */
export function decodeText(bytes: Uint8Array): string {
  const text = unlessRefused(() => strictDecoder().decode(bytes));
  if (text !== null) return text;
  const before = bytes.subarray(0, invalidUtf8(bytes) ?? bytes.indexOf(0));
  throw notUtf8(before.reduce((line, byte) => (byte === NEWLINE ? line + 1 : line), 1));
}

/** Like `decodeText`, for text of any length. All lines before a refused one are yielded first. */
export async function* decodePieces(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<string, void, undefined> {
  const decoder = strictDecoder();
  let line = 1;
  for await (const chunk of chunks) {
    let piece = "";
    // Line by line, since the decoder does not tell where it failed.
    for (let start = 0; start < chunk.length;) {
      const bytes = chunk.subarray(start, chunk.indexOf(NEWLINE, start) + 1 || chunk.length);
      const text = unlessRefused(() => decoder.decode(bytes, { stream: true }));
      if (text === null) {
        yield piece;
        throw notUtf8(line);
      }
      piece += text;
      start += bytes.length;
      if (text.endsWith("\n")) line++;
    }
    yield piece;
  }
  if (unlessRefused(() => decoder.decode()) === null) throw notUtf8(line);
}

/** Where the first byte stands that begins no character (The Unicode Standard, table 3-7). */
export function invalidUtf8(bytes: Uint8Array): number | null {
  for (let at = 0; at < bytes.length;) {
    const lead = bytes[at]!;
    const length =
      lead < 0x80 ? 1 : lead < 0xc2 ? 0 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : lead < 0xf5 ? 4 : 0;
    if (length === 0) return at;
    for (let i = 1; i < length; i++) if ((bytes[at + i] ?? 0) >> 6 !== 2) return at;
    const second = bytes[at + 1]!;
    // Overlong forms, surrogates, and what lies beyond Unicode.
    if ((lead === 0xe0 && second < 0xa0) || (lead === 0xed && second > 0x9f)) return at;
    if ((lead === 0xf0 && second < 0x90) || (lead === 0xf4 && second > 0x8f)) return at;
    at += length;
  }
  return null;
}
