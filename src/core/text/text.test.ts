import { describe, expect, it } from "vitest";
import { decodePieces, decodeText, TextError } from "./text.ts";

const TEXT = '{"name":"Müller 𝄞\ufeff"}\r\n日本';

const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");

async function* inChunks(bytes: Buffer, length: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += length) yield bytes.subarray(at, at + length);
}

async function streamed(bytes: Buffer, length: number, pieces: string[] = []): Promise<string> {
  for await (const piece of decodePieces(inChunks(bytes, length))) pieces.push(piece);
  return pieces.join("");
}

describe.each<[string, (bytes: Buffer) => Promise<string>]>([
  ["as a whole", async (bytes) => decodeText(bytes)],
  ["byte by byte", (bytes) => streamed(bytes, 1)],
  ["in one chunk", (bytes) => streamed(bytes, 1_000)],
])("text that is decoded %s", (_how, decode) => {
  it.each(["", "a", "ü", TEXT])("is read from UTF-8, with or without a mark: %j", async (text) => {
    expect(await decode(Buffer.from(text))).toBe(text);
    expect(await decode(Buffer.from(`\ufeff${text}`))).toBe(text);
  });

  it.each<[string, Buffer, number]>([
    ["Windows-1252", Buffer.from('one\ntwo\n"M\xfcller"', "latin1"), 3],
    ["Windows-1252 at the end of a line", Buffer.from("one\ncaf\xe9\nthree", "latin1"), 2],
    ["GBK", Buffer.from([0x0a, 0xce, 0xc4, 0xd7]), 2],
    ["a letter cut in two", Buffer.from("ab€").subarray(0, 4), 1],
    ["an overlong form", Buffer.from([0x61, 0xe0, 0x80, 0x80]), 1],
    ["a surrogate", Buffer.from([0xed, 0xa0, 0x80]), 1],
    ["UTF-16 of Windows", utf16(`\ufeff${TEXT}`), 1],
    ["UTF-16 without a mark", utf16("password\r\n"), 1],
    ["the same the other way round", utf16("password\r\n").swap16(), 1],
    ["UTF-16 that was appended to UTF-8", Buffer.concat([Buffer.from("one\n"), utf16("two\n")]), 2],
    ["UTF-32", Buffer.from(Uint32Array.of(0x61, 0x62).buffer), 1],
  ])("in %s is refused with its line", async (_encoding, bytes, line) => {
    await expect(decode(bytes)).rejects.toThrow(
      new TextError(line, "is not UTF-8 text; save it as UTF-8, without zero bytes"),
    );
  });
});

it("the lines before a refused one come first, and no part of that one", async () => {
  const pieces: string[] = [];
  await expect(streamed(Buffer.from("one\ntwo\nthr\xe9e\nfour", "latin1"), 1_000, pieces)).rejects.toThrow(
    "line 3",
  );
  expect(pieces.join("")).toBe("one\ntwo\n");
});
