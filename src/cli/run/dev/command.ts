/** `kvorum dev`: a whole cluster on this machine, each node a process of its own. */
import type { Command } from "commander";
import { plural } from "../../../core/text/plural.ts";
import { ambiguity, parseNumber } from "../../../core/text/quantities.ts";
import type { ClusterView } from "../../../node/report/cluster-view.ts";
import { LOG_LEVELS } from "../../../server/diagnostics/log-levels.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, usage } from "../../shared/failure.ts";
import { addHelp, choice, command } from "../../shared/help.ts";
import { ignoredVariables, nodeEnvironment } from "../../shared/launch/environment.ts";
import { consolePort, MAX_NODES, portsFit } from "../../shared/launch/layout.ts";
import { DELAY_OPTION, delayOf, regionOf, regionsOf } from "../../shared/launch/regions.ts";
import { loadOptions } from "../../shared/options/load.ts";
import { waitingLine } from "../../shared/progress/waiting.ts";
import { nearest } from "../../shared/text/suggest.ts";
import { DevCluster } from "./cluster.ts";
import type { DevNodeView } from "./cluster.ts";
import type { ConsoleServer } from "./console-server.ts";
import {
  askControl,
  serveControl,
  type ControlAnswer,
  type ControlRequest,
  type ControlServer,
  type Verb,
} from "./control.ts";
import { DEFAULT_BASE_PORT, DEFAULT_DIRECTORY, DEFAULT_NODES, prepareDirectory } from "./directory.ts";
import { eventText, nodesTable, summaryText, timestamp } from "./report.ts";

/** Under npm one Ctrl-C arrives several times, so only a signal after this long means "stop at once". */
const SECOND_SIGNAL_MS = 1_000;
const TAKEOVER_TIMEOUT_MS = 15_000;

interface DevFlags {
  readonly dir: string;
  readonly nodes?: string;
  readonly basePort?: string;
  readonly defaultShards?: string;
  readonly regions?: string;
  readonly delay?: string;
  readonly fresh?: true;
  readonly logLevel: string;
}

const DIR: [string, string, string] = ["--dir <path>", "where data and logs are kept", DEFAULT_DIRECTORY];

export function defineDev(dev: Command, context: CliContext): void {
  dev
    .option(...DIR)
    .option("--nodes <count>", `how many nodes (default: ${DEFAULT_NODES}, or as many as there were)`)
    .option(
      "--base-port <port>",
      `node i has RESP at PORT + 10·(i−1), HTTP one above, peers two above (default: ${DEFAULT_BASE_PORT})`,
    )
    .option(
      "--default-shards <count>",
      "shards of the keyspace default, when the cluster is new (default: 1, which behaves as one Redis does)",
    )
    .option("--regions <names>", "deal the nodes to these regions in turn, such as eu,us,asia")
    .option(...DELAY_OPTION)
    .option("--fresh", "delete the data of an earlier run first")
    .addOption(choice("--log-level <level>", "of the nodes' logs", LOG_LEVELS).default("info"))
    // Accepted only to be rejected with a better message than "too many arguments".
    .allowExcessArguments()
    .action((flags: DevFlags, self: Command) => {
      if (self.args[0] !== undefined) throw unknownVerb(self.args[0], self);
      return runDev(flags, context);
    });
  addHelp(
    dev,
    [
      ["kvorum dev", ""],
      ["kvorum dev --fresh --nodes 5", "start over with five nodes"],
      ["kvorum dev kill 2", "from another terminal: SIGKILL, like a crash"],
      ["kvorum dev restart 2", "bring it back; all of them: kvorum dev restart all"],
      ["kvorum dev pause 1 && sleep 10 && kvorum dev resume 1", "a stall of ten seconds"],
      ["kvorum dev cut 1-3", "break only the link between n1 and n3; mend it: kvorum dev heal 1-3"],
      ["kvorum dev add", "a fourth node joins"],
      ["kvorum dev --fresh --regions eu,us,asia --delay 40ms", "three regions"],
      ["kvorum dev cut eu", "a region reaches no other; kill and stop take regions too"],
    ],
    "Ctrl-C stops all nodes gracefully; a second one, a second later, kills them.",
  );
  // The directory may be named on either side: kvorum dev --dir X kill 2, kvorum dev kill 2 --dir X.
  const sameDirectory: [string, string] = [
    "--dir <path>",
    `of the running cluster (default: ${DEFAULT_DIRECTORY})`,
  ];
  const directoryOf = (flags: Partial<DevFlags>) => flags.dir ?? dev.opts<DevFlags>().dir;
  const verbs: [Verb, string, string][] = [
    ["kill", "<nodes...>", "Kill nodes with SIGKILL: 2, n2, a region or all."],
    [
      "restart",
      "<nodes...>",
      "Start nodes again, after stopping those that run, and wait until they are ready.",
    ],
    [
      "stop",
      "[nodes...]",
      "Stop nodes gracefully; without a node, the whole cluster and `kvorum dev` itself.",
    ],
    ["pause", "<nodes...>", "Suspend nodes (SIGSTOP, where there is one), like a long pause of the machine."],
    ["resume", "<nodes...>", "Resume paused nodes."],
    [
      "cut",
      "<nodes...>",
      "Cut nodes or a region off from the others, or one link, such as 1-3. Clients still reach all nodes.",
    ],
    ["heal", "<nodes...>", "Reconnect nodes, regions or links that were cut."],
  ];
  for (const [verb, args, description] of verbs) {
    const sub = command(dev, `${verb} ${args}`)
      .description(description)
      .option(...sameDirectory)
      .action((nodes: string[], flags: Partial<DevFlags>) => {
        const request: ControlRequest =
          verb === "stop" && nodes.length === 0 ? { verb: "shutdown", nodes } : { verb, nodes };
        return tell(directoryOf(flags), request, context);
      });
    addHelp(sub, [[`kvorum dev ${verb} 2`, ""]]);
  }
  const add = command(dev, "add")
    .description("Start another node, which joins the cluster.")
    .option(...sameDirectory)
    .option("--region <name>", "in a cluster with regions (default: the one whose turn it is)")
    .option("--weight <shares>", "its size relative to the others, as in `kvorum serve` (default: 1)")
    .action((flags: Partial<DevFlags> & { readonly region?: string; readonly weight?: string }) => {
      const weight = wholeNumber("--weight", flags.weight, 1, 1_000);
      const region = flags.region === undefined ? undefined : regionOf("--region", flags.region);
      return tell(directoryOf(flags), { verb: "add", nodes: [], region, weight }, context);
    });
  addHelp(add, [
    ["kvorum dev add", ""],
    ["kvorum dev add --region us", ""],
    ["kvorum dev add --weight 2", "a server that is twice as large"],
  ]);
  const status = command(dev, "status")
    .description("Show the processes of the cluster.")
    .option(...sameDirectory)
    .action((flags: Partial<DevFlags>) => showStatus(directoryOf(flags), context));
  addHelp(status, [["kvorum dev status", ""]]);
}

function unknownVerb(word: string, dev: Command): CliError {
  const names = dev.commands.map((sub) => sub.name());
  const near = nearest(word, names);
  const meant = near === null ? "" : ` Did you mean \`kvorum dev ${near}\`?`;
  return usage(
    `unknown command '${word}'.${meant}`,
    `After \`kvorum dev\` there may be ${names.join(", ")}, or nothing.`,
  );
}

// Commands from another terminal

async function ask(
  directory: string,
  request: ControlRequest,
): Promise<Extract<ControlAnswer, { ok: true }>> {
  const answer = await askControl(directory, request);
  if (answer === null) {
    throw new CliError(
      `no \`kvorum dev\` is running in ${directory}`,
      "Start one with `kvorum dev`, or name its directory with --dir.",
      EXIT.unreachable,
    );
  }
  if (!answer.ok) throw new CliError(answer.message, answer.advice, answer.exitCode);
  return answer;
}

async function tell(directory: string, request: ControlRequest, context: CliContext): Promise<void> {
  const answer = await ask(directory, request);
  context.stdout.write(`${answer.text}\n`);
}

interface StatusData {
  readonly nodes: readonly DevNodeView[];
  readonly view: ClusterView | null;
}

async function showStatus(directory: string, context: CliContext): Promise<void> {
  const answer = await ask(directory, { verb: "status", nodes: [] });
  const { nodes, view } = answer.data as StatusData;
  context.stdout.write(nodesTable(nodes, view, context.style));
}

// The foreground process

async function runDev(flags: DevFlags, context: CliContext): Promise<void> {
  const wanted = {
    directory: flags.dir,
    fresh: flags.fresh === true,
    nodes: wholeNumber("--nodes", flags.nodes, 1, MAX_NODES),
    basePort: wholeNumber("--base-port", flags.basePort, 1, 65_000),
    regions: regionsOf(flags.regions),
    delayMs: delayOf(flags.delay),
  };
  const regions = wanted.regions?.length ?? 0;
  if (regions > (wanted.nodes ?? MAX_NODES))
    throw usage(
      `${regions} regions need ${regions} nodes`,
      `Name fewer regions, or raise --nodes up to ${MAX_NODES}.`,
    );
  if (!portsFit(wanted.nodes ?? DEFAULT_NODES, wanted.basePort ?? DEFAULT_BASE_PORT)) {
    throw usage(
      "the ports of the last node would be over 65535",
      "Choose a lower --base-port or fewer --nodes.",
    );
  }
  const shards = wholeNumber("--default-shards", flags.defaultShards, 1, 1_024);
  const env = shards === undefined ? context.env : { ...context.env, KVORUM_DEFAULT_SHARDS: `${shards}` };
  await new DevRun(flags, wanted, { ...context, env }).run();
}

class DevRun {
  readonly #flags: DevFlags;
  readonly #wanted: Parameters<typeof prepareDirectory>[0];
  readonly #context: CliContext;
  #cluster: DevCluster | null = null;
  #consoleServer: ConsoleServer | null = null;
  #starting = true;
  #stopping: { readonly since: number } | null = null;
  #end: () => void = () => undefined;
  readonly #ended = new Promise<void>((resolve) => (this.#end = resolve));

  constructor(flags: DevFlags, wanted: Parameters<typeof prepareDirectory>[0], context: CliContext) {
    this.#flags = flags;
    this.#wanted = wanted;
    this.#context = context;
  }

  /** Returns when the cluster is stopped; throws if it could not start. */
  async run(): Promise<void> {
    const line = waitingLine(this.#context.stdout, this.#context.style);
    const started = performance.now();
    const release = this.#context.onSignal((signal) => this.#onSignal(signal));
    let control: ControlServer | null = null;
    try {
      control = await this.#own((reason) => line.update(reason));
      this.#tellIgnored();
      this.#cluster = await this.#create();
      if (this.#stopping !== null) await this.#cluster.close(false);
      const view = await this.#cluster.start((reason) => line.update(reason));
      this.#starting = false;
      line.clear();
      await this.#welcome(view, performance.now() - started);
      await this.#ended;
    } catch (error) {
      line.clear();
      await this.#cluster?.close(false);
      // Ctrl-C during startup is not an error.
      if (this.#stopping === null) throw error;
    } finally {
      release();
      await this.#consoleServer?.close();
      await control?.close();
    }
    this.#context.stdout.write(this.#context.style.dim(`stopped; the data stays in ${this.#flags.dir}\n`));
  }

  /** Takes ownership of the directory by binding its control socket. */
  async #own(waiting: (reason: string) => void): Promise<ControlServer> {
    const directory = this.#flags.dir;
    const deadline = performance.now() + TAKEOVER_TIMEOUT_MS;
    for (;;) {
      const control = await serveControl(directory, (request) => this.#onRequest(request));
      if (control !== null) return control;
      const alive = await aliveNodes(directory);
      if ((alive ?? 0) > 0 || performance.now() > deadline) {
        throw new CliError(
          `a \`kvorum dev\` is running in ${directory} already (${plural(alive ?? 0, "node")} alive)`,
          "Use it, or end it with `npx kvorum dev stop`, or run a second one with --dir and --base-port.",
        );
      }
      // All nodes of the other `kvorum dev` were killed, so it can be shut down.
      if (alive === 0) await askQuietly(directory, { verb: "shutdown", nodes: [] });
      waiting("an earlier `kvorum dev`, all of whose nodes are dead, to end");
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }

  #tellIgnored(): void {
    const { env, stdout, style } = this.#context;
    const ignored = ignoredVariables(env);
    if (ignored.length === 0) return;
    const text = `without effect here: ${ignored.join(", ")}; \`kvorum dev\` decides that itself (see its --help), \`kvorum serve\` heeds them`;
    stdout.write(`${style.yellow(text)}\n`);
  }

  async #create(): Promise<DevCluster> {
    const { directory } = this.#wanted;
    const marker = prepareDirectory(this.#wanted);
    if (!portsFit(Math.max(...marker.nodes), marker.basePort)) {
      throw usage(
        "the ports of the last node would be over 65535",
        "Choose a lower --base-port or fewer --nodes.",
      );
    }
    const { self, env, stdout, style } = this.#context;
    // `kvorum dev kill` should not have to load an HTTP server.
    const { ConsoleServer } = await import("./console-server.ts");
    const consoleServer = new ConsoleServer(
      () => this.#cluster!,
      await this.#context.createLogger("warn", "dev"),
      this.#context.version,
      loadOptions({ flags: new Map(), env: nodeEnvironment(env), configFile: undefined }).options,
    );
    this.#consoleServer = consoleServer;
    await consoleServer.listen(consolePort(marker.basePort));
    return new DevCluster({
      directory,
      marker,
      self,
      env,
      logLevel: this.#flags.logLevel,
      link: { port: consoleServer.port, onMessage: (message) => consoleServer.onMessage(message) },
      onEvent: (event) => {
        consoleServer.onChange();
        // While starting, what matters is in the waiting line or in the error.
        if (this.#starting && event.type !== "died") return;
        stdout.write(
          `${stdout.isTTY ? "\r\u001b[K" : ""}${style.dim(timestamp(new Date()))}  ${eventText(event, style)}`,
        );
      },
    });
  }

  async #welcome(view: ClusterView | null, tookMs: number): Promise<void> {
    const { version, stdout, style } = this.#context;
    const nodes = await this.#cluster!.nodeViews();
    const { delayMs } = this.#cluster!;
    stdout.write(
      summaryText(
        {
          version,
          directory: this.#flags.dir,
          nodes,
          view,
          tookMs,
          delayMs,
          consolePort: this.#consoleServer!.port,
        },
        style,
      ),
    );
  }

  #onSignal(signal: NodeJS.Signals): void {
    if (this.#stopping === null) this.#stop(signal === "SIGINT" ? "" : ` (${signal})`);
    else if (performance.now() - this.#stopping.since > SECOND_SIGNAL_MS) void this.#cluster?.close(true);
  }

  #stop(why: string): void {
    if (this.#stopping !== null) return;
    this.#stopping = { since: performance.now() };
    const { stdout, style } = this.#context;
    const alive = this.#cluster?.alive.length ?? 0;
    const what = alive === 0 ? "ending" : `stopping ${plural(alive, "node")}`;
    const hint = alive === 0 ? "" : style.dim(" (Ctrl-C again kills)");
    stdout.write(`${stdout.isTTY ? "\r\u001b[K" : ""}${what}${why} …${hint}\n`);
    const closed = this.#cluster?.close(false) ?? Promise.resolve();
    void closed.then(() => this.#end());
  }

  async #onRequest(request: ControlRequest): Promise<ControlAnswer> {
    const cluster = this.#cluster;
    if (request.verb === "shutdown") {
      this.#stop(" (asked from another terminal)");
      await cluster?.close(false);
      return { ok: true, text: "all nodes are stopped; the data stays" };
    }
    if (cluster === null) throw new CliError("`kvorum dev` is only just starting", "Try again in a second.");
    if (request.verb === "status") {
      const data: StatusData = { nodes: await cluster.nodeViews(), view: await cluster.view() };
      return { ok: true, text: "", data };
    }
    if (this.#stopping !== null)
      throw new CliError("`kvorum dev` is stopping", "Start it again with `kvorum dev`.");
    return { ok: true, text: await perform(cluster, request) };
  }
}

/** How many nodes the other `kvorum dev` still has; null while it is starting, or when it is just ending. */
async function aliveNodes(directory: string): Promise<number | null> {
  const answer = await askQuietly(directory, { verb: "status", nodes: [] });
  if (answer === null || !answer.ok) return null;
  return (answer.data as StatusData).nodes.filter(({ state }) => state === "running" || state === "paused")
    .length;
}

/** The other process may exit during the request, which counts as an answer. */
async function askQuietly(directory: string, request: ControlRequest): Promise<ControlAnswer | null> {
  try {
    return await askControl(directory, request);
  } catch (error) {
    if (error instanceof CliError) return null;
    throw error;
  }
}

async function perform(cluster: DevCluster, request: ControlRequest): Promise<string> {
  switch (request.verb) {
    case "kill":
    case "stop":
    case "restart":
    case "pause":
    case "resume":
      return cluster[request.verb](cluster.select(request.nodes));
    case "cut":
    case "heal":
      return cluster[request.verb](request.nodes);
    case "add":
      return cluster.add(request.region, request.weight);
    case "status":
    case "shutdown":
      throw new Error(`${request.verb} is answered elsewhere`);
  }
}

function wholeNumber(flag: string, text: string | undefined, min: number, max: number): number | undefined {
  if (text === undefined) return undefined;
  const value = parseNumber(text);
  if (value !== null && Number.isInteger(value) && value >= min && value <= max) return value;
  throw usage(
    `${flag}: ${ambiguity(text) ?? `"${text}" is not a whole number from ${min} to ${max}`}`,
    "See `kvorum dev --help`.",
  );
}
