/**
 * The credential and TLS options of every command that talks to a cluster. A password is never taken from the
 * command line, where other users of the machine could read it.
 */
import { createInterface } from "node:readline/promises";
import { Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { Command } from "commander";
import type { CliContext } from "../context.ts";
import { variable } from "../input/environment.ts";
import { CliError, usage } from "../failure.ts";
import { refuseSecondTarget } from "./command-line.ts";
import { helpsToUpgrade } from "./floor.ts";
import { loginOf, namedCluster, type Target, targetsOf } from "./target.ts";
import { decodeInput, followTextFile, readTextFile } from "../input/text-file.ts";

export interface Login {
  readonly user: string;
  readonly password: string;
  /** The password is read from its file at each use. */
  readonly isFromFile?: true;
}

export interface Remote {
  readonly login: Login | null;
  /** By `--ca`, or as the address says: kvorums://, rediss://, https://. */
  readonly encrypted: boolean;
  /** Certificates to trust; null: those that the system trusts. */
  readonly ca: string | null;
  /** For a server that asks its clients for a certificate. */
  readonly identity?: { readonly cert: string; readonly key: string };
  /** The addresses that the user has named, and by advertised address what `published-ports.ts` has found there. */
  readonly ports?: { readonly named: readonly Target[]; readonly published: Map<string, string> };
  /** The command also works in a cluster that is below the floor (`floor.ts`). */
  readonly helpsToUpgrade?: boolean;
}

interface RemoteFlags {
  readonly user?: string;
  readonly passwordFile?: string;
  readonly ca?: string;
  readonly url?: string;
  readonly address?: string;
  /** For `kvorum bench`: any servers that speak RESP. */
  readonly resp?: string;
  readonly stdin?: true;
}

/** What commands that talk to a cluster read from the environment. */
export const REMOTE_VARIABLES: readonly string[] = [
  "KVORUM_URL",
  "KVORUM_ADDRESS",
  "KVORUM_USER",
  "KVORUM_PASSWORD",
  "KVORUM_PASSWORD_FILE",
  "KVORUM_CA",
];

const ANONYMOUS: Remote = { login: null, encrypted: false, ca: null };

/** The settings of the command that this process runs. */
let current: Remote = ANONYMOUS;

export const remote = (): Remote => current;

export function forgetRemote(): void {
  current = ANONYMOUS;
}

/** Commands that take the address of a node also take these options. */
export function addRemoteOptions(target: Command): void {
  for (const sub of target.commands) addRemoteOptions(sub);
  if (!needsLogin(target)) return;
  const kind = kindOf(target);
  if (kind === "url") target.option("-a, --address <host:port>", "the same as --url");
  if (kind === "address") target.option("--url <url>", "the same as --address");
  target
    .option("--user <name>", "log in as this user (KVORUM_USER)")
    .option(
      "--password-file <file>",
      "file with the password, - for standard input (KVORUM_PASSWORD_FILE or KVORUM_PASSWORD; asked for otherwise)",
    )
    .option("--ca <file>", "use TLS, and trust this certificate authority (KVORUM_CA)");
  refuseSecondTarget(target);
}

const needsLogin = (target: Command): boolean => target.name() === "dev" || kindOf(target) !== undefined;

/** Which of the two flags a command has declared, and reads. The other one is added after it. */
export function kindOf({ options }: Command): "url" | "address" | undefined {
  const own = options.find(({ long }) => long === "--url" || long === "--address");
  return own?.name() as "url" | "address" | undefined;
}

/** Reads what the flags and the environment say; may ask for the password. */
export async function resolveRemote(command: Command, context: CliContext): Promise<void> {
  current = ANONYMOUS;
  // `certs dev` takes the options, as `dev` does, and has nobody to log in to.
  const isCertsDev = command.parent?.name() === "certs" && command.name() === "dev";
  if (isCertsDev || !command.options.some(({ long }) => long === "--password-file")) return;
  const flags: RemoteFlags = command.opts();
  const { env } = context;
  const kind = kindOf(command);
  if (flags.resp !== undefined && (flags.url ?? flags.address) !== undefined)
    throw usage("--resp and --url both name the servers", "Give one of them.");
  const named =
    flags.resp !== undefined
      ? { text: flags.resp, source: "--resp" }
      : kind === undefined
        ? null
        : namedCluster(flags, env, kind);
  // The command finds the address under its own flag, whichever was typed.
  if (kind !== undefined && (named?.source === "--url" || named?.source === "--address"))
    command.setOptionValue(kind, named.text);
  const inAddress = named === null ? null : loginOf(named);
  // A flag takes precedence over a variable, and the user variable over the address variable.
  const inFlag = named?.source.startsWith("--") === true ? inAddress?.user : undefined;
  const user = flags.user ?? inFlag ?? variable(env, "KVORUM_USER") ?? inAddress?.user ?? "";
  // The nodes of `kvorum dev` are not encrypted, whatever the variable says for others.
  const caFile = flags.ca ?? (kind === undefined ? "" : (variable(env, "KVORUM_CA") ?? ""));
  const ca = caFile === "" ? null : followTextFile(caFile);
  const targets = named === null ? [] : targetsOf(named);
  const byScheme = targets.find((target) => target.encrypted !== null)?.encrypted ?? null;
  const encrypted = flags.ca === undefined ? (byScheme ?? ca !== null) : true;
  const known = user === inAddress?.user && flags.passwordFile === undefined ? inAddress.password : undefined;
  const login =
    user === ""
      ? null
      : known === undefined
        ? await loginFor(user, command, context)
        : { user, password: known };
  current = {
    get ca() {
      return ca?.() ?? null;
    },
    encrypted,
    login,
    ports: { named: targets, published: new Map() },
    helpsToUpgrade: helpsToUpgrade(command),
  };
}

export function loginFromFile(user: string, file: string): Login {
  const read = followTextFile(file);
  return {
    user,
    get password() {
      return firstLine(read());
    },
    isFromFile: true,
  };
}

async function loginFor(user: string, command: Command, context: CliContext): Promise<Login> {
  const flags: RemoteFlags = command.opts();
  const { env } = context;
  // Not trimmed: quotes and spaces may be part of the password.
  const fromEnv = env["KVORUM_PASSWORD"] ?? "";
  const file = flags.passwordFile ?? variable(env, "KVORUM_PASSWORD_FILE") ?? "";
  const readsInput =
    flags.stdin === true ||
    command.name() === "shell" ||
    (command.name() === "import" && command.args[0] === "-");
  if (file === "-" && readsInput)
    throw usage(
      "standard input cannot hold both the password and the data",
      "Name a file with --password-file, or set KVORUM_PASSWORD.",
    );
  if (file === "-") return { user, password: await readLine(context) };
  if (file !== "") return loginFromFile(user, file);
  if (fromEnv !== "") return { user, password: fromEnv };
  if (context.stdin.isTTY === true) return { user, password: await ask(`Password of ${user}: `, context) };
  throw usage(
    `there is no password for the user ${user}`,
    "Put it into a file and name that with --password-file, or set KVORUM_PASSWORD.",
  );
}

/** A password for somebody: from a file, typed twice, or the first line of standard input. */
export async function newPassword(
  user: string,
  file: string | undefined,
  context: CliContext,
): Promise<string> {
  if (file !== undefined && file !== "-") return firstLine(readTextFile(file));
  if (context.stdin.isTTY !== true || file === "-") return readLine(context);
  const password = await ask(`New password of ${user}: `, context);
  if ((await ask("The same again: ", context)) === password) return password;
  throw new CliError("the two passwords differ", "Try again.");
}

/** Editors end files with a line break, which is no part of the password. */
export const firstLine = (text: string): string => text.replace(/[\r\n][^]*$/, "");

async function readLine(context: CliContext): Promise<string> {
  return firstLine(decodeInput(await buffer(context.stdin), "standard input"));
}

async function ask(question: string, context: CliContext): Promise<string> {
  context.stderr.write(question);
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: context.stdin, output: nowhere, terminal: true });
  try {
    return await lines.question("");
  } finally {
    lines.close();
    context.stderr.write("\n");
  }
}
