/** `kvorum serve`: one node of a real cluster. */
import { Option, type Command } from "commander";
import type { RegionMap } from "../../../io/transport/wide-area.ts";
import { within } from "../../../io/world/retry.ts";
import type { ServerLogger } from "../../../server/diagnostics/logger.ts";
import { containerMemory } from "../../../server/options/memory.ts";
import { parseBoolean } from "../../../server/options/notation.ts";
import { OPTION_LEAVES, type OptionLeaf, type ServerOptions } from "../../../server/options/table.ts";
import { DevLink } from "../../../server/processes/dev-link.ts";
import { leftOutWarnings } from "../../../server/processes/left-out.ts";
import { RESTART_EXIT_CODE, type Restarter, SUPERVISED_VARIABLE } from "../../../server/processes/restart.ts";
import { Supervision } from "../../../server/processes/supervision.ts";
import type { RunningServer } from "../../../server/start-server.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, codeOf, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { addHelp } from "../../shared/help.ts";
import { explainOptions, showOption } from "../../shared/options/explain.ts";
import { type LoadedOptions, loadOptions } from "../../shared/options/load.ts";
import { flagOf, pathOf } from "../../shared/options/names.ts";
import { okLine } from "../../shared/text/output.ts";
import { createEnd, type EndOfServe } from "./end.ts";
import { type Notices, supervisedNotices, terminalNotices } from "./notices.ts";
import { runProcesses } from "./processes.ts";
import {
  faultOfCommand,
  faultOfFiles,
  faultOfProcess,
  type Outcome,
  superviseSelf,
  tellOpened,
} from "./restarts.ts";

const POLL_MS = 100;

interface ServeFlags {
  readonly config?: string;
  readonly explainConfig?: true;
  readonly check?: true;
  readonly supervised?: string;
  readonly devPort?: string;
  readonly devRegions?: string;
  readonly [attribute: string]: unknown;
}

export function defineServe(serve: Command, context: CliContext): void {
  serve
    .option("--config <file>", "YAML file with options (KVORUM_CONFIG)")
    .option("--explain-config", "print every option with its value and where it came from, and exit")
    .option("--check", "check the options, the certificates and the password file, and exit")
    // Marks one of several processes. The options come from its supervisor; the name identifies it in process
    // lists.
    .addOption(new Option("--supervised <name>").hideHelp())
    // A node of `kvorum dev`, which listens there.
    .addOption(new Option("--dev-port <port>").hideHelp())
    // A node of `kvorum dev` or `kvorum chaos` that delays its traffic to other regions.
    .addOption(new Option("--dev-regions <json>").hideHelp());
  const options = OPTION_LEAVES.map((leaf) => ({ leaf, option: flagFor(leaf) }));
  for (const { option } of options) serve.addOption(option);
  serve.action(async (flags: ServeFlags) => {
    // Without a parent to end a cut, the node would stay cut off.
    if (flags.devRegions !== undefined && process.connected !== true)
      throw usage(
        "--dev-regions is only for nodes that kvorum dev or kvorum chaos starts",
        "Name a node's region with --region.",
      );
    if (flags.supervised !== undefined) {
      const supervision = await Supervision.begin();
      const check = (): Promise<string | null> => faultOfProcess(supervision.options, context);
      exitAfter(
        await run(supervision.options, context, supervisedNotices(supervision), { check, failure: null }),
      );
      return;
    }
    const given = options.map(({ leaf, option }) => [pathOf(leaf), flags[option.attributeName()]] as const);
    const loaded = loadOptions({
      flags: new Map(given),
      env: context.env,
      configFile: flags.config,
      memoryBytes: containerMemory(),
    });
    if (flags.explainConfig === true) {
      for (const warning of loaded.warnings) context.stderr.write(`warning: ${warning}\n`);
      context.stdout.write(explainOptions(loaded, context.style));
    } else if (flags.check === true) {
      const fault = await faultOfFiles(loaded.options);
      if (fault !== null) throw usage(fault, "Correct the file, or the option that names it.");
      context.stdout.write(okLine(context.style, "the options and the files that they name are valid"));
    } else if (loaded.options.processes > 1) await runProcesses(loaded.options, context, loaded.warnings);
    else await runSingle(loaded, flags, context);
  });
  addHelp(
    serve,
    [
      ["kvorum serve", "a cluster of one node, for trying things out"],
      [
        "kvorum serve --config n1.yaml --log-level debug",
        "flags override the environment, which overrides the file",
      ],
      ["KVORUM_NAME=n1 kvorum serve --explain-config", "show the resulting options, start nothing"],
      ["kvorum serve --name n4 --join 10.0.0.5:7412", "join an existing cluster"],
      ["kvorum serve --processes 4", "four nodes on this machine, for more cores"],
    ],
    [
      "To found a cluster of three, start each with the same list:",
      "  kvorum serve --name n1 --initial n1=HOST1:7412,n2=HOST2:7412,n3=HOST3:7412",
      "",
      "Every option can also be set in the YAML file (limits.requestTimeout as a key of limits) or in the environment",
      "(KVORUM_LIMITS_REQUEST_TIMEOUT). Exit codes: 0 stopped, 1 failed, 2 wrong options,",
      "75 start it again (`kvorum node restart`, only with KVORUM_SUPERVISED=true).",
    ].join("\n"),
  );
}

function flagFor(leaf: OptionLeaf): Option {
  const { description, placeholder } = leaf.info;
  const value = placeholder === undefined ? " [true|false]" : ` <${placeholder}>`;
  const fallback = `default: ${showOption(leaf, leaf.fallback)}`;
  const option = new Option(flagOf(leaf) + value, `${description} (${fallback})`);
  // Lists may be given piece by piece.
  if (Array.isArray(leaf.fallback)) {
    option.argParser((text: string, before: string[] | undefined) => [...(before ?? []), text]);
  }
  return option;
}

function exitAfter(outcome: Outcome): void {
  if (outcome === "restart") process.exitCode = RESTART_EXIT_CODE;
}

function devLinkOf({ devPort, devRegions }: ServeFlags): DevLink | undefined {
  if (devPort === undefined && devRegions === undefined) return undefined;
  const regions = devRegions === undefined ? null : (JSON.parse(devRegions) as RegionMap);
  return new DevLink(devPort === undefined ? null : Number(devPort), regions);
}

async function runSingle(
  { options, warnings }: LoadedOptions,
  flags: ServeFlags,
  context: CliContext,
): Promise<void> {
  const dev = devLinkOf(flags);
  const isSupervised = parseBoolean(context.env[SUPERVISED_VARIABLE] ?? "") === true;
  const serve = (within: CliContext, failure: string | null): Promise<Outcome> =>
    run(
      options,
      within,
      {
        ...terminalNotices(options, within),
        ...(isSupervised && dev === undefined && { opened: tellOpened }),
      },
      { check: faultOfCommand, failure },
      failure === null
        ? [...warnings, ...leftOutWarnings(options.dataDir, options.name, 1)]
        : [`${failure}: going on with the former code and options`],
      dev,
    );
  if (isSupervised) exitAfter(await serve(context, null));
  else await superviseSelf(context, serve);
}

async function run(
  options: ServerOptions,
  context: CliContext,
  notices: Notices,
  restarts: Omit<Restarter, "restart">,
  warnings: readonly string[] = [],
  dev?: DevLink,
): Promise<Outcome> {
  const log = await context.createLogger(options.logLevel, options.name);
  for (const warning of warnings) log.warn({}, warning);
  const end = createEnd();
  let outcome: Outcome = "restart";
  const release = context.onSignal((signal) => {
    // Also in the middle of a restart.
    outcome = "stopped";
    end.reach({ type: "signal", signal });
  });
  const restart = (): void => {
    notices.restarting?.();
    end.reach({ type: "restart" });
  };
  try {
    const start = context.startServer(options, log, context.version, undefined, undefined, dev, {
      ...restarts,
      restart,
    });
    await opened(start, notices, end);
    if (end.reached === null) await untilReady(await start, log, notices, end);
    const reason = await end.promise;
    notices.clear();
    log.info(reason, "stopping");
    // A signal may arrive while the listeners are still being opened.
    const server = await start;
    if (reason.type === "signal" && reason.signal === "SIGTERM") await server.untilMayStop?.();
    await server.close();
    log.info({}, "stopped");
    if (reason.type === "fatal") throw reason.error;
    return outcome;
  } catch (error) {
    notices.clear();
    log.error({ error }, "the node cannot run");
    throw startFailure(error, options.dataDir);
  } finally {
    release();
    log.flush();
  }
}

async function opened(start: Promise<RunningServer>, notices: Notices, end: EndOfServe): Promise<void> {
  // Recovery of a large log takes a while before the node can say anything itself.
  const ticker = setInterval(() => notices.waiting("the data directory to be opened and recovered"), POLL_MS);
  try {
    await Promise.race([start, end.promise]);
  } finally {
    clearInterval(ticker);
  }
}

async function readiness(server: RunningServer): Promise<true> {
  await new Promise<void>((resolve) => server.node.whenReady(resolve));
  await server.administered;
  return true;
}

async function untilReady(
  server: RunningServer,
  log: ServerLogger,
  notices: Notices,
  end: EndOfServe,
): Promise<void> {
  const started = performance.now();
  const isReady = readiness(server);
  notices.opened(server);
  server.onFatal((error) => end.reach({ type: "fatal", error }));
  while (end.reached === null) {
    if ((await within(POLL_MS, Promise.race([isReady, end.promise]))) === true) break;
    notices.waiting(server.node.status().waiting?.reason ?? "the node to become ready");
  }
  notices.clear();
  if (end.reached !== null) return;
  log.info(server.addresses, "ready");
  notices.ready(server, performance.now() - started);
}

function startFailure(error: unknown, dataDir: string): CliError {
  if (error instanceof CliError) return error;
  const message = messageOf(error);
  const { hint, kind } = error as { hint?: unknown; kind?: unknown };
  if (typeof hint === "string")
    return new CliError(message, hint, kind === "options" ? EXIT.usage : EXIT.failed, error);
  return new CliError(message, adviceFor(kind, error, dataDir), EXIT.failed, error);
}

function adviceFor(kind: unknown, error: unknown, dataDir: string): string {
  if (kind === "locked") return `Stop the process that uses ${dataDir}, or choose another --data-dir.`;
  if (kind === "descriptors")
    return "Raise the limit on open files (ulimit -n, LimitNOFILE), and start the node again.";
  if (kind === "io" || kind === "sync") return `Check the disk of ${dataDir}, and start the node again.`;
  if (kind === "corrupt") return `The directory is ${dataDir}; keep a copy of it for analysis.`;
  if (codeOf(error) === "EADDRINUSE") {
    return "Other ports: --resp-port, --http-port, --peer-port, --cluster-port; `kvorum serve --explain-config` shows the present ones.";
  }
  return "The log above says more; --log-level debug tells everything.";
}
