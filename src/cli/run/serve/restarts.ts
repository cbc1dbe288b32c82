/**
 * Restarts `kvorum serve` in a new process, with the currently installed code and configuration. Under a
 * supervisor that will restart it, the process just exits. Otherwise the first process stays, since shells
 * and service managers watch its id, and supervises its successors. Unlike after `execve`, it can serve again
 * if a successor fails to start.
 */
import { execFile, spawn } from "node:child_process";
import { askToStop } from "../../../io/world/platform/children.ts";
import type { ServerOptions } from "../../../server/options/table.ts";
import type { FromProcess } from "../../../server/processes/channel.ts";
import { RESTART_EXIT_CODE, SUPERVISED_VARIABLE } from "../../../server/processes/restart.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, messageOf } from "../../shared/failure.ts";

const CHECK_TIMEOUT_MS = 45_000;

export type Outcome = "stopped" | "restart";

/** With the script as it was named: a symbolic link may lead to another version by now. */
const ownArguments = (): string[] => [...process.execArgv, ...process.argv.slice(1)];

function outputOf(args: readonly string[]): Promise<string> {
  return new Promise((done, failed) => {
    // A detached node has no console on Windows, so its child would open a window.
    execFile(
      process.execPath,
      args,
      { timeout: CHECK_TIMEOUT_MS, windowsHide: true },
      (error, stdout, stderr) => {
        if (error === null) done(stdout.trim());
        else failed(new Error(stderr.trim() || error.message));
      },
    );
  });
}

/** What is wrong with the files that the options name; null: nothing. */
export async function faultOfFiles({
  tls: { cert, key, ca },
  adminPasswordFile,
}: ServerOptions): Promise<string | null> {
  const { readTlsFiles } = await import("../../../server/security/tls-files.ts");
  const { readAdminPassword } = await import("../../../server/security/first-administrator.ts");
  try {
    if (cert !== null && key !== null && ca !== null) readTlsFiles({ cert, key, ca });
    if (adminPasswordFile !== null) readAdminPassword(adminPasswordFile);
    return null;
  } catch (error) {
    return messageOf(error);
  }
}

/** The installed version's objection to this process's command line, or null. */
export const faultOfCommand = (): Promise<string | null> =>
  outputOf([...ownArguments(), "--check"]).then(() => null, messageOf);

/** One of several processes gets its options from their supervisor, so both have to be of one version. */
export const faultOfProcess = (
  options: ServerOptions,
  { self, version }: CliContext,
): Promise<string | null> =>
  outputOf([...self.slice(1), "--version"]).then(
    (installed) =>
      installed.endsWith(version)
        ? faultOfFiles(options)
        : `${installed} is installed, and the supervisor of --processes runs ${version}. Restart the supervisor.`,
    messageOf,
  );

/**
 * Serves in this process, then in its successors. If one cannot start, this process serves again and is given
 * the reason.
 */
export async function superviseSelf(
  context: CliContext,
  serve: (context: CliContext, failure: string | null) => Promise<Outcome>,
): Promise<void> {
  const signals = {
    last: null as NodeJS.Signals | null,
    handle: null as ((signal: NodeJS.Signals) => void) | null,
  };
  const release = context.onSignal((signal) => {
    signals.last = signal;
    signals.handle?.(signal);
  });
  const onSignal: CliContext["onSignal"] = (handle) => {
    signals.handle = handle;
    if (signals.last !== null) handle(signals.last);
    return () => void (signals.handle = null);
  };
  const inner = { ...context, onSignal };
  try {
    let outcome: Outcome | FailedStart = await serve(inner, null);
    while (outcome !== "stopped" && signals.last === null)
      outcome = await (outcome === "restart" ? runSuccessor(inner) : serve(inner, outcome.failure));
  } finally {
    release();
  }
}

interface FailedStart {
  readonly failure: string;
}

function runSuccessor({ env, onSignal }: CliContext): Promise<Outcome | FailedStart> {
  const child = spawn(process.execPath, ownArguments(), {
    // The channel also tells the successor when this process is gone.
    stdio: ["ignore", "inherit", "inherit", "ipc"],
    env: { ...env, [SUPERVISED_VARIABLE]: "true" },
  });
  const release = onSignal((signal) => askToStop(child, signal));
  let hasOpened = false;
  child.on("message", ({ type }: FromProcess) => (hasOpened ||= type === "open"));
  return new Promise<Outcome | FailedStart>((done, failed) => {
    child.once("error", (error) => done({ failure: error.message }));
    child.once("exit", (code, signal) => {
      const failure = `the new process ended with ${signal ?? `exit code ${code}`}`;
      if (code === 0) done("stopped");
      else if (code === RESTART_EXIT_CODE) done("restart");
      else if (hasOpened) failed(new CliError(failure, "The log above says more."));
      else done({ failure });
    });
  }).finally(release);
}

/** To the process that runs `superviseSelf`, if that is the supervisor. */
export function tellOpened(): void {
  // Sending fails only when the supervisor is gone, which ends this process.
  if (process.connected === true) process.send?.({ type: "open" } satisfies FromProcess, () => undefined);
}
