/** The process facilities that the CLI uses. Tests supply their own. */
import type { Readable } from "node:stream";
import type { LogLevel } from "../../server/diagnostics/log-levels.ts";
import type { ServerLogger } from "../../server/diagnostics/logger.ts";
import type { startServer } from "../../server/start-server.ts";
import type { Environment } from "./input/environment.ts";
import type { Style } from "./text/style.ts";

/** A terminal, a file or a pipe. */
export interface Output {
  write(text: string | Uint8Array): void;
  /** Resolves when a slow reader has taken what was written. */
  drained?(): Promise<void>;
  /** The command ends once its reader has left. By default it goes on, so that its exit code tells the outcome. */
  endsWithReader?(): void;
  /**
   * What follows is a copy of data: it has to be read whole, and if it goes to a file, only its owner may read that.
   * Text is for people. A file is for a program, so this throws if messages would get into it.
   */
  holdsData?(form: "file" | "text"): void;
  readonly isTTY: boolean;
  readonly columns: number;
  readonly rows: number;
}

export type StartServer = typeof startServer;

export interface CliContext {
  readonly stdout: Output;
  readonly stderr: Output;
  readonly stdin: Readable & { readonly isTTY?: boolean };
  readonly env: Environment;
  /** For standard output. */
  readonly style: Style;
  readonly version: string;
  readonly startServer: StartServer;
  readonly createLogger: (level: LogLevel, node: string) => Promise<ServerLogger>;
  /** How another `kvorum` process is started: the program and its first arguments. */
  readonly self: readonly [program: string, ...args: string[]];
  /** Calls back on SIGINT, SIGTERM and SIGHUP until the returned function is called. */
  readonly onSignal: (handle: (signal: NodeJS.Signals) => void) => () => void;
}
