/** The CLI's top level: the table of commands, and error reporting. */
import { Command, CommanderError, type Argument } from "commander";
import { parseBoolean } from "../server/options/notation.ts";
import type { CliContext } from "./shared/context.ts";
import { CliError, EXIT, messageOf } from "./shared/failure.ts";
import { addHelp, command } from "./shared/help.ts";
import { variable } from "./shared/input/environment.ts";
import { typedPath } from "./shared/input/text-file.ts";
import { refuseTwoClusters } from "./shared/remote/both-variables.ts";
import { adviceOnPlace, checkFlags } from "./shared/remote/command-line.ts";
import { addRemoteOptions, forgetRemote, resolveRemote } from "./shared/remote/login.ts";
import { upgradeStepOf } from "./shared/removed-flags.ts";
import { printable } from "./shared/text/printable.ts";
import { createStyle, wantsColour } from "./shared/text/style.ts";

/** These may print without end, so they stop when their reader leaves early, as `head` does. All others finish their work. */
const END_WITH_READER = ["bench", "dev", "exec", "playground", "proxy", "scan", "serve", "sim"];

/** Runs one command line (without the program name) and returns the exit code. Never throws. */
export async function runCli(args: readonly string[], context: CliContext): Promise<number> {
  try {
    const wanted = wantedCommand(args);
    const program = await createProgram((name) => name === wanted, context);
    program.hook("preAction", async (_program, action) => {
      checkFlags(args, action);
      readPaths(action);
      if (END_WITH_READER.includes(wanted!)) context.stdout.endsWithReader?.();
      await resolveRemote(action, context);
      await refuseTwoClusters(action, context.env);
    });
    await program.parseAsync([...args], { from: "user" });
    return EXIT.ok;
  } catch (error) {
    return report(error, args, context);
  } finally {
    forgetRemote();
  }
}

type Define = (target: Command, context: CliContext) => void;

type Row = readonly [usage: string, description: string, load: () => Promise<Define>];

const TEST_GROUP = "Test commands:";

/**
 * By their headings in `kvorum --help`.
 * Loaded when they are called: a server's modules would make `kvorum get` slow.
 */
const COMMANDS: Readonly<Record<string, readonly Row[]>> = {
  "Run commands:": [
    [
      "init [directory]",
      "Write a small application to start from: a class, a server, a page and a test.",
      async () => (await import("./run/init/command.ts")).defineInit,
    ],
    [
      "dev",
      "Run a cluster on this machine: three processes on loopback, until Ctrl-C. Data stays for the next time.",
      async () => (await import("./run/dev/command.ts")).defineDev,
    ],
    [
      "serve",
      "Run one node of a cluster until SIGTERM or Ctrl-C, which end it gracefully.",
      async () => (await import("./run/serve/command.ts")).defineServe,
    ],
    [
      "proxy <directory>",
      "Pass HTTP and WebSocket requests to the servers that own their keys.",
      async () => (await import("./tools/proxy/command.ts")).defineProxy,
    ],
    [
      "playground",
      "Watch and break the real protocols in a browser: lessons and free play, without a cluster.",
      async () => (await import("./run/playground/command.ts")).definePlayground,
    ],
  ],
  "Key commands:": [
    [
      "get <key>",
      "Print the value of a key.",
      async () => (await import("./admin/data/exec-command.ts")).defineGet,
    ],
    [
      "set <key> [value] [options...]",
      "Set a key.",
      async () => (await import("./admin/data/exec-command.ts")).defineSet,
    ],
    ["del <keys...>", "Delete keys.", async () => (await import("./admin/data/exec-command.ts")).defineDel],
    [
      "scan <keyspace>",
      "Print the keys of a keyspace that is placed by range, in their order.",
      async () => (await import("./admin/keyspace/range-command.ts")).defineScan,
    ],
    [
      "exec <command> [args...]",
      "Send any command to a node, and print the reply.",
      async () => (await import("./admin/data/exec-command.ts")).defineExec,
    ],
    [
      "shell",
      "Send commands interactively, or from a file on standard input.",
      async () => (await import("./admin/data/shell-command.ts")).defineShell,
    ],
  ],
  "Keyspace commands:": [
    [
      "keyspace",
      "Create, show, change and drop keyspaces.",
      async () => (await import("./admin/keyspace/command.ts")).defineKeyspace,
    ],
    [
      "explain <keyspace>",
      "Explain what a keyspace guarantees: when a write is acknowledged, what a read sees, which failures it survives.",
      async () => (await import("./admin/keyspace/explain-command.ts")).defineExplain,
    ],
    [
      "range",
      "List, split, merge and move the ranges of a keyspace that is placed by range.",
      async () => (await import("./admin/keyspace/range-command.ts")).defineRange,
    ],
    [
      "queue",
      "List queues, look at their jobs, retry dead letters, drain, pause and resume.",
      async () => (await import("./admin/queue/command.ts")).defineQueue,
    ],
    [
      "ledger",
      "List ledgers, append to them, export them, and verify them online or offline.",
      async () => (await import("./admin/ledger/command.ts")).defineLedger,
    ],
    [
      "directory",
      "See which server of a service owns which key; move keys, drain and rebalance.",
      async () => (await import("./admin/directory/command.ts")).defineDirectory,
    ],
    [
      "object",
      "List and show the objects of replicated and served classes, and call served ones.",
      async () => (await import("./admin/object/command.ts")).defineObject,
    ],
  ],
  "Cluster commands:": [
    [
      "status",
      "Show the problems, nodes and keyspaces of a cluster on one screen; its shards on request.",
      async () => (await import("./admin/cluster/status-command.ts")).defineStatus,
    ],
    [
      "members",
      "List the members of a cluster and which of them are alive, as seen by one node.",
      async () => (await import("./admin/node/members-command.ts")).defineMembers,
    ],
    [
      "node",
      "List, add and remove nodes, and move leadership between them.",
      async () => (await import("./admin/node/command.ts")).defineNode,
    ],
    [
      "user",
      "Manage users, their passwords, tokens and roles.",
      async () => (await import("./admin/user/command.ts")).defineUser,
    ],
    [
      "certs",
      "Make certificates for TLS.",
      async () => (await import("./admin/certs/command.ts")).defineCerts,
    ],
  ],
  "Backup and transfer commands:": [
    [
      "backup <directory>",
      "Back up a running cluster to a directory, s3:// or standard output (-); list, verify, prune.",
      async () => (await import("./admin/backup/command.ts")).defineBackup,
    ],
    [
      "restore <source>",
      "Restore a backup from a directory, s3://, a file or standard input (-) into a running cluster.",
      async () => (await import("./admin/backup/restore-command.ts")).defineRestore,
    ],
    [
      "import [source]",
      "Copy keys in: from JSON Lines, an RDB file or a running Redis, whose changes it can follow.",
      async () => (await import("./tools/transfer/command.ts")).defineImport,
    ],
    [
      "export <target>",
      "Copy keys out: to JSON Lines or a running Redis.",
      async () => (await import("./tools/transfer/command.ts")).defineExport,
    ],
  ],
  "Repair commands:": [
    [
      "doctor [directories...]",
      "Say what is wrong with a cluster, or with the data directory of a stopped node, and what to do.",
      async () => (await import("./admin/doctor/command.ts")).defineDoctor,
    ],
    [
      "upgrade",
      "Hold an upgrade, so that nodes can go back to the old version, and finish it.",
      async () => (await import("./admin/cluster/upgrade-command.ts")).defineUpgrade,
    ],
    [
      "verify [keyspace]",
      "Compare the replicas of every shard, record by record. Exit code 0: all are equal and intact.",
      async () => (await import("./admin/cluster/verify-command.ts")).defineVerify,
    ],
    [
      "settings",
      "Show and change the settings of the running cluster.",
      async () => (await import("./admin/cluster/settings-command.ts")).defineSettings,
    ],
    [
      "quarantine",
      "Show and release requests that are refused because they ended or stalled a process.",
      async () => (await import("./admin/cluster/quarantine-command.ts")).defineQuarantine,
    ],
    [
      "lost",
      "Print writes that were lost with a replica, as commands that can be done again.",
      async () => (await import("./admin/cluster/lost-command.ts")).defineLost,
    ],
    [
      "recover <directories...>",
      "Make a new cluster of the data directories that are left after a majority was lost.",
      async () => (await import("./admin/recover/command.ts")).defineRecover,
    ],
  ],
  [TEST_GROUP]: [
    [
      "bench",
      "Measure how fast a running cluster is: throughput, and latencies by percentile.",
      async () => (await import("./tools/bench/command.ts")).defineBench,
    ],
    [
      "sim",
      "Run simulated clusters under faults, seed after seed, and check every history.",
      async () => (await import("./tools/sim/command.ts")).defineSim,
    ],
    [
      "chaos",
      "Inject faults into a real cluster on this machine, and check what its clients saw.",
      async () => (await import("./tools/chaos/command.ts")).defineChaos,
    ],
  ],
};

/** Commands that come complete, with their own exit codes. */
const COMPLETE: readonly (readonly [
  name: string,
  description: string,
  load: (context: CliContext) => Promise<Command>,
])[] = [
  [
    "check",
    "Check a recorded history of operations against a model.",
    async (context) => (await import("./tools/sim/check-command.ts")).checkCommand(context),
  ],
];

function argumentTerm(argument: Argument): string {
  const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

/** The command that is meant; also behind `help`. */
function wantedCommand(args: readonly string[]): string | undefined {
  const words = args.filter((word) => !word.startsWith("-"));
  return words[0] === "help" ? words[1] : words[0];
}

/** Lists all commands, but loads the options and actions of the wanted ones only. */
export async function createProgram(
  isWanted: (name: string) => boolean,
  context: CliContext,
): Promise<Command> {
  const program = new Command("kvorum")
    .description(
      "A replicated store for your keys, your jobs and the objects of your own TypeScript classes.",
    )
    .version(context.version, "-V, --version", "print the version")
    .enablePositionalOptions()
    .exitOverride()
    .showHelpAfterError(false)
    .configureOutput({
      writeOut: (text) => context.stdout.write(text),
      // Errors are reported in one place, below.
      writeErr: () => undefined,
      getOutHelpWidth: () => Math.min(context.stdout.columns, 120),
    })
    .configureHelp({
      styleTitle: (title) => context.style.bold(title),
      subcommandTerm: (sub) => [sub.name(), ...sub.registeredArguments.map(argumentTerm)].join(" "),
      minWidthToWrap: 30,
    });
  addHelp(
    program,
    [
      ["kvorum init my-app", "a new application"],
      ["kvorum dev", "three nodes on this machine, running within seconds"],
      ["kvorum status", "problems, nodes, keyspaces"],
      ["kvorum set greeting hello", ""],
      ["kvorum get greeting", ""],
      ["kvorum serve --config n1.yaml", "one node of a real cluster"],
    ],
    [
      "Exit codes: 0 done, 1 understood but failed, 2 wrong command line or options, 3 no node answered,",
      "4 (kvorum status) nodes answered, but the cluster cannot serve all of its data.",
      "Environment: KVORUM_URL names the cluster (kvorum://10.0.0.5:7410), KVORUM_USER, KVORUM_PASSWORD_FILE and KVORUM_CA",
      "are the login and the trusted authority; NO_COLOR turns colours off.",
    ].join("\n"),
  );
  for (const [group, rows] of Object.entries(COMMANDS)) {
    for (const [usage, description, load] of rows) {
      const sub = command(program, usage).description(description).helpGroup(group);
      if (isWanted(sub.name())) (await load())(sub, context);
    }
  }
  for (const [name, description, load] of COMPLETE) {
    if (isWanted(name)) program.addCommand((await load(context)).helpGroup(TEST_GROUP));
    else program.command(name).description(description).helpGroup(TEST_GROUP);
  }
  program
    .commandsGroup("Other commands:")
    .helpCommand("help [command]", "Show the options and examples of a command.");
  addRemoteOptions(program);
  return program;
}

/** No shell replaces the `~` of `--dir=~/kvorum`. */
function readPaths(action: Command): void {
  for (const option of action.options) {
    const name = option.attributeName();
    const value: unknown = action.getOptionValue(name);
    if (/<(file|path)>/.test(option.flags) && typeof value === "string" && value !== "")
      action.setOptionValueWithSource(name, typedPath(value), action.getOptionValueSource(name));
  }
  if (action.parent !== null) readPaths(action.parent);
}

/** Prints one line with the error and one with advice, unless the first already includes it. */
function report(error: unknown, args: readonly string[], context: CliContext): number {
  if (error instanceof CommanderError && error.exitCode === 0) return EXIT.ok;
  const failure = error instanceof CommanderError ? fromCommander(error, args) : asCliError(error);
  const style = createStyle(wantsColour(context.stderr.isTTY, context.env));
  const advice = failure.advice.trim();
  context.stderr.write(
    `${style.red("error:")} ${printable(failure.message)}\n` +
      (advice === "" ? "" : `${style.dim(`       ${printable(advice)}`)}\n`),
  );
  const debug =
    args.includes("--debug") || parseBoolean(variable(context.env, "KVORUM_DEBUG") ?? "no") !== false;
  if (debug) {
    for (let cause: unknown = failure; cause instanceof Error; cause = cause.cause) {
      context.stderr.write(`${style.dim(cause.stack ?? cause.message)}\n`);
    }
  }
  return failure.exitCode;
}

function asCliError(error: unknown): CliError {
  if (error instanceof CliError) return error;
  if (error instanceof Error && error.name === "NotReady")
    return new CliError(error.message, "Try again later.", EXIT.failed, error);
  return new CliError(
    messageOf(error),
    "Run it again with --debug to see where it comes from.",
    EXIT.failed,
    error,
  );
}

/**
 * Extracts the intended command and subcommand, without later words such as keys or flag values, and without
 * unknown names.
 */
function commandIn(args: readonly string[], isUnknown: boolean): readonly string[] {
  const end = args.findIndex((word) => !/^[a-z][a-z-]*$/.test(word));
  const words = end < 0 ? args : args.slice(0, end);
  const takesWords = Object.values(COMMANDS)
    .flat()
    .some(([usage]) => usage.startsWith(`${words[0]} `));
  const called = words.slice(0, takesWords ? 1 : 2);
  return isUnknown ? called.slice(0, -1) : called;
}

function fromCommander(error: CommanderError, args: readonly string[]): CliError {
  const called = ["kvorum", ...commandIn(args, error.code === "commander.unknownCommand")].join(" ");
  // Commander throws this when a group of commands is called without one of them.
  if (error.code === "commander.help") {
    return new CliError(`${called} needs a subcommand`, `See \`${called} --help\`.`, EXIT.usage);
  }
  const [first, ...rest] = error.message.replace(/^error: /, "").split("\n");
  const flag = /^unknown option '([^'=]+)/.exec(first!)?.[1] ?? "";
  const step = upgradeStepOf(args.find((word) => !word.startsWith("-")) ?? "", flag);
  if (step !== undefined) return new CliError(`${flag} no longer exists`, step, EXIT.usage);
  const meant = adviceOnPlace(flag) ?? rest.join(" ").trim();
  const advice = `${meant === "" ? "" : `${meant.replace(/^\(|\)$/g, "")} `}See \`${called} --help\`.`;
  return new CliError(first!, advice, EXIT.usage);
}
