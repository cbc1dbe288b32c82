/** Streams UTF-8 text of any length from a file or a pipe, optionally gzipped. */
import { createReadStream } from "node:fs";
import { pipeline, type Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { decodePieces } from "../../../core/text/text.ts";
import { CliError, codeOf, EXIT, messageOf } from "../failure.ts";
import { typedPath } from "./text-file.ts";

/** Enough to tell gzip. */
const FIRST_BYTES = 2;

export async function* unpacked(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  const rest = (async function* () {
    yield* source;
  })();
  let first = Buffer.alloc(0);
  while (first.length < FIRST_BYTES) {
    const { done, value } = await rest.next();
    if (done === true) break;
    first = Buffer.concat([first, value]);
  }
  const whole = (async function* () {
    yield first;
    yield* rest;
  })();
  // Every error reaches the reader of the last stream. With `compose`, that of a cut input would be uncaught.
  yield* first[0] === 0x1f && first[1] === 0x8b
    ? unpacked(pipeline(whole, createGunzip(), () => undefined))
    : whole;
}

/** `file`: a path, or `-` for `stdin`. */
export async function* textPieces(file: string, stdin: Readable): AsyncGenerator<string, void, undefined> {
  const source = file === "-" ? stdin : createReadStream(typedPath(file));
  try {
    yield* decodePieces(unpacked(source));
  } catch (error) {
    const why = codeOf(error) === "ENOENT" ? "there is no such file" : messageOf(error);
    throw new CliError(
      `cannot read ${inputName(file)}: ${why}`,
      "Check the path and the file.",
      EXIT.usage,
      error,
    );
  } finally {
    source.destroy();
  }
}

export const inputName = (file: string): string => (file === "-" ? "standard input" : file);
