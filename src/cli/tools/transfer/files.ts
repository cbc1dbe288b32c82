/** Files as sources and targets. */
import { createReadStream, createWriteStream, statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { addAbortSignal, type Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { rename } from "../../../io/world/platform/rename.ts";
import type { Output } from "../../shared/context.ts";
import { CliError, codeOf, messageOf, usage } from "../../shared/failure.ts";
import { typedPath } from "../../shared/input/text-file.ts";
import { inputName, unpacked } from "../../shared/input/text-stream.ts";
import type { Source } from "./items.ts";
import { jsonFile } from "./json-file.ts";
import { appendOnlyRefusal, rdbFile } from "./rdb-file.ts";
import type { TransferReport } from "./report.ts";

/** A command, a time stamp, or the first word of a manifest. */
const APPEND_ONLY_START = /^(\*\d+\r\n|#TS:|file )/;

const startOf = async (path: string): Promise<string> =>
  (await buffer(createReadStream(path, { end: 5 }))).toString("latin1");

/**
 * Returns the source for each database. Detects the format from the content. A source is read several times, so pipes
 * and gzip are first copied to `scratch`.
 */
export async function openFile(
  file: string,
  stdin: Readable,
  scratch: () => string,
  report: TransferReport,
): Promise<(db: number) => Source> {
  const name = inputName(file);
  let path = typedPath(file);
  try {
    if (file === "-" || !statSync(path).isFile() || (await startOf(path)).startsWith("\x1f\x8b")) {
      const input = addAbortSignal(report.signal, file === "-" ? stdin : createReadStream(path));
      path = join(scratch(), "input");
      await pipeline(unpacked(input), createWriteStream(path));
    }
    const start = await startOf(path);
    if (APPEND_ONLY_START.test(start)) throw appendOnlyRefusal(name);
    const isRdb = /^(REDIS|VALKEY)/.test(start);
    return (db) =>
      isRdb
        ? rdbFile(path, name, db, (text) => report.say(text))
        : jsonFile(path, name, db, (read) => report.advance("reading", read));
  } catch (error) {
    if (error instanceof CliError) throw error;
    const why = codeOf(error) === "ENOENT" ? "there is no such file" : messageOf(error);
    // It may be an address with a password that lacks its redis://.
    throw usage(
      `cannot read ${name.replace(/.*@/s, "…@")}: ${why}`,
      "Name a file, - for standard input, or redis://host:port.",
    );
  }
}

/** A file gets its name only when it is complete. */
export async function saveText(
  file: string,
  text: AsyncIterable<string>,
  stdout: Output,
  replace: boolean,
): Promise<void> {
  if (file === "-") {
    stdout.holdsData?.("file");
    for await (const some of text) {
      stdout.write(some);
      await stdout.drained?.();
    }
    return;
  }
  const path = typedPath(file);
  const existing = statSync(path, { throwIfNoEntry: false });
  if (/\.rdb(\.gz)?$/i.test(path))
    throw usage("export writes no RDB files", "Export to a Redis, and SAVE there.");
  if (existing?.isFile() === false)
    throw usage(`${file} is not a regular file`, "Name a file, or - for standard output.");
  if (existing !== undefined && !replace)
    throw usage(`${file} exists`, "Name another file, or add --existing replace.");
  const partial = `${path}.${process.pid}.partial`;
  try {
    // A file that is left under this name would keep its mode.
    await rm(partial, { force: true });
    const output = createWriteStream(partial, { flags: "wx", mode: 0o600, flush: true });
    await (/\.gz$/i.test(path) ? pipeline(text, createGzip(), output) : pipeline(text, output));
    await rename(partial, path);
  } catch (error) {
    await rm(partial, { force: true });
    throw error instanceof CliError
      ? error
      : new CliError(`cannot write ${file}: ${messageOf(error)}`, "Check the folder and its free space.");
  }
}
