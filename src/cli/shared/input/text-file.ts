/** Reads user-supplied text in UTF-8, or rejects it with the reason. Also expands typed paths. */
import { readFileSync, statSync } from "node:fs";
import { orNull } from "../../../core/caught.ts";
import { decodeText, TextError } from "../../../core/text/text.ts";
import { parsePath } from "../../../server/options/notation.ts";
import { CliError, codeOf, EXIT, messageOf, usage } from "../failure.ts";

/** Throws a `CliError` of usage. `advice`: what to do when it cannot be read. */
export function readTextFile(file: string, advice = "Correct the path."): string {
  const path = typedPath(file);
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    const why = codeOf(error) === "ENOENT" ? "there is no such file" : messageOf(error);
    throw new CliError(`cannot read ${path}: ${why}`, advice, EXIT.usage, error);
  }
  return decodeInput(bytes, path);
}

/**
 * Like `readTextFile`, but reads the file again at each call of the result, so that a command that runs for months
 * outlives a change of its secrets. While the file is empty or missing, the last text stays.
 */
export function followTextFile(file: string, advice?: string): () => string {
  const path = typedPath(file);
  let text = readTextFile(file, advice);
  // A pipe can be read only once.
  if (!statSync(path).isFile()) return () => text;
  return () => (text = orNull(CliError, () => readTextFile(file)) || text);
}

/** Throws a `CliError` of usage. `name`: what messages call the input. */
export function decodeInput(bytes: Uint8Array, name: string): string {
  try {
    return decodeText(bytes);
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new CliError(`${name}: ${error.message}`, "Nothing was done.", EXIT.usage, error);
  }
}

/** A path with `~` for the home directory. Throws a `CliError` of usage. */
export function typedPath(text: string): string {
  const read = parsePath(text);
  if ("path" in read) return read.path;
  throw usage(`the path ${read.problem}`, "Write the path out.");
}
