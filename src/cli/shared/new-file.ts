/** The files that commands write. They may hold stored data, so only their owner can read them. */
import { open, rm } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { PRIVATE_FILE } from "../../io/storage/private.ts";
import { CliError, codeOf, EXIT, messageOf } from "./failure.ts";

/** Compresses `*.gz`. Never overwrites a file, and leaves none if it fails. */
export async function writeNewFile(
  path: string,
  text: AsyncIterable<string> | readonly string[],
): Promise<void> {
  const cannotWrite = (error: unknown): CliError =>
    new CliError(
      `cannot write ${path}: ${codeOf(error) === "EEXIST" ? "it exists already" : messageOf(error)}`,
      "Name another file.",
      EXIT.failed,
      error,
    );
  const handle = await open(path, "wx", PRIVATE_FILE).catch((error: unknown) =>
    Promise.reject(cannotWrite(error)),
  );
  try {
    const output = handle.createWriteStream({ flush: true });
    await (/\.gz$/i.test(path) ? pipeline(text, createGzip(), output) : pipeline(text, output));
  } catch (error) {
    await rm(path);
    throw error instanceof CliError ? error : cannotWrite(error);
  }
}
