/** The real process behind the command line. */
import { fchmodSync, fstatSync, writeFileSync } from "node:fs";
import { packageVersion } from "../io/package-version.ts";
import { obeyParent } from "../io/world/platform/children.ts";
import { onStopSignal } from "../io/world/platform/signals.ts";
import { runCli } from "./program.ts";
import type { CliContext, Output } from "./shared/context.ts";
import { EXIT, usage } from "./shared/failure.ts";
import { createStyle, wantsColour } from "./shared/text/style.ts";

function onSignal(handle: (signal: NodeJS.Signals) => void): () => void {
  const stopListening = onStopSignal(handle);
  obeyParent();
  // A node of `kvorum dev` ends with it, also when that was killed and could tell nobody.
  const orphaned = () => handle("SIGHUP");
  if (process.connected === true) process.once("disconnect", orphaned);
  return () => {
    stopListening();
    process.off("disconnect", orphaned);
    if (process.connected === true) process.disconnect?.();
  };
}

/** `main` is the file with which further processes are started. */
export async function start(main: string): Promise<void> {
  const stderr = standardError(process.stderr);
  const context: CliContext = {
    stdout: standardOutput(process.stdout, stderr),
    stderr,
    stdin: process.stdin,
    env: process.env,
    style: createStyle(wantsColour(process.stdout.isTTY, process.env)),
    version: packageVersion(),
    // Only a node needs these; `kvorum get` should not have to wait for them.
    startServer: async (...args) => {
      const { startServer } = await import("../server/start-server.ts");
      const { inDedicatedProcess } = await import("./run/serve/own-process.ts");
      return inDedicatedProcess(args[0], () => startServer(...args));
    },
    createLogger: async (level, node) =>
      (await import("../server/diagnostics/logger.ts")).createLogger({ level, node }),
    self: [process.execPath, ...process.execArgv, main],
    onSignal,
  };

  const exitCode = await runCli(process.argv.slice(2), context);
  // A command that succeeds may have set a code of its own (`kvorum check` tells its verdict so).
  if (exitCode !== 0) process.exitCode = exitCode;
}

// Standard output and standard error of the real process, and what happens when they cannot be written.

type Stream = NodeJS.WriteStream & { readonly fd: number };

function standardOutput(stream: Stream, stderr: Output): Output {
  let whenUnread: "go on" | "end" | "fail" = "go on";
  const output = outputOf(stream, (error) => {
    if (error.code === "EPIPE" && whenUnread === "go on") return;
    if (error.code === "EPIPE" && whenUnread === "end") process.exit();
    stderr.write(`error: the output is incomplete (${error.message})\n`);
    process.exit(EXIT.failed);
  });
  return Object.assign(output, {
    endsWithReader: () => void (whenUnread = "end"),
    holdsData(form: "file" | "text") {
      const [out, err] = [fstatSync(stream.fd), fstatSync(process.stderr.fd)];
      if (form === "file" && out.isFile() && out.dev === err.dev && out.ino === err.ino)
        throw usage("messages would go into the same file as the data, and spoil it", "Leave out 2>&1.");
      whenUnread = "fail";
      makePrivate(stream.fd);
    },
  });
}

/** The shell creates a file that everybody may read. One that belongs to another user is that user's choice. */
function makePrivate(fd: number): void {
  const stats = fstatSync(fd);
  if (stats.isFile() && stats.uid === process.geteuid?.()) fchmodSync(fd, 0o600);
}

/** If standard error is closed, the command continues, so that its exit code still reports the outcome. */
const standardError = (stream: Stream): Output =>
  outputOf(stream, (error) => {
    if (error.code !== "EPIPE") process.exit(EXIT.failed);
  });

function outputOf(stream: Stream, onError: (error: NodeJS.ErrnoException) => void): Output {
  stream.on("error", onError);
  const isTTY = stream.isTTY === true;
  // Node's stream writes to a file only once, and misses a partial write to a disk that is filling up.
  const writeToFile = (data: string | Uint8Array): void => {
    try {
      writeFileSync(stream.fd, data);
    } catch (error) {
      onError(error as NodeJS.ErrnoException);
    }
  };
  return {
    write: !isTTY && fstatSync(stream.fd).isFile() ? writeToFile : (data) => void stream.write(data),
    drained: () => new Promise((resolve) => stream.write("", () => resolve())),
    isTTY,
    get columns() {
      return stream.columns ?? 80;
    },
    get rows() {
      return stream.rows ?? 24;
    },
  };
}
