/**
 * `kvorum bench`: how fast a running cluster is. docs/operating/load-testing.md says what the figures mean.
 *
 * `--json` prints one object. Times are in milliseconds, except for `seconds`.
 * In `intervals`, the times of the warm-up are negative.
 */
import { writeFileSync } from "node:fs";
import type { Command } from "commander";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { addHelp, URL_OPTION } from "../../shared/help.ts";
import { readTextFile } from "../../shared/input/text-file.ts";
import { Progress } from "../../shared/progress/progress.ts";
import { nodeUrls } from "../../shared/remote/http-client.ts";
import { namedCluster } from "../../shared/remote/target.ts";
import { clusterAt, respTargets, serversAt } from "./cluster.ts";
import { type BenchFlags, settingsOf } from "./flags.ts";
import { type Baseline, compare, parseBaseline } from "./generator/compare.ts";
import { keyPrefix } from "./generator/names.ts";
import { reportPage } from "./generator/report-page.ts";
import { reportSvg } from "./generator/report-plots.ts";
import { type BenchSettings, DEFAULT_SETTINGS, WORKLOAD_NAMES } from "./generator/settings.ts";
import type { BenchSummary } from "./generator/summary.ts";
import { BenchRun } from "./run.ts";
import { countText } from "./terminal/figures.ts";
import { comparisonText, headline, summaryText, workloadList } from "./terminal/summary-text.ts";

/** Under npm one Ctrl-C arrives several times, so only a signal after this long means "stop at once". */
const SECOND_SIGNAL_MS = 1_000;

export function defineBench(bench: Command, context: CliContext): void {
  const usual = DEFAULT_SETTINGS;
  bench
    .argument("[workload]", `what clients do: ${WORKLOAD_NAMES.join(", ")} (default: ${usual.workload})`)
    .option(...URL_OPTION)
    .option(
      "--protocol <name>",
      "typed: the typed client; resp: a plain Redis client that pipelines (default: typed)",
    )
    .option(
      "--resp <host:port>",
      "RESP ports to load, separated by commas, in place of all nodes that --url knows of; implies --protocol resp, and may be any Redis server",
    )
    .option("--workload <name>", "the same as the argument")
    .option("--read-ratio <share>", `share of reads in mixed, from 0 to 1 (default: ${usual.readRatio})`)
    .option("--keyspace <name>", `where the keys are (default: ${usual.keyspace})`)
    .option(
      "--consistency <name>",
      "of reads: linearizable, sequential or stale (default: what the keyspace gives)",
    )
    .option("--clients <count>", `callers, each with one request in flight (default: ${usual.clients})`)
    .option(
      "--connections <count>",
      "connections that the callers share (default: one each with RESP, one typed client for all otherwise)",
    )
    .option("--pipeline <count>", `requests in flight per caller (default: ${usual.pipeline})`)
    .option("--value-size <bytes>", `of values, such as 100 or 4KiB (default: ${usual.valueSize})`)
    .option("--keys <count>", `how many different keys (default: ${usual.keys})`)
    .option(
      "--distribution <name>",
      `of keys: uniform, or zipfian with exponent 0.99 (default: ${usual.distribution})`,
    )
    .option(
      "--duration <time>",
      `how long is measured, such as 30s (default: ${usual.duration! / 1_000}s, or until --requests)`,
    )
    .option("--requests <count>", "how many requests are measured (default: as many as fit into --duration)")
    .option("--warmup <time>", `of load before that, not measured (default: ${usual.warmup / 1_000}s)`)
    .option(
      "--rate <count>",
      "open loop: requests per second, sent without waiting for answers (default: a closed loop)",
    )
    .option("--arrivals <name>", `of the open loop: constant, or poisson (default: ${usual.arrivals})`)
    .option("--seed <number>", `decides keys, values, mix and arrivals (default: ${usual.seed})`)
    .option("--prefix <text>", `what the keys begin with (default: ${usual.prefix})`)
    .option("--keep", "do not delete the keys at the end")
    .option("--json", "print the results as one JSON object")
    .option("--against <file>", "compare with an earlier run, saved with --json in this file")
    .option("--report <file>", "write a report as well, .html or .svg")
    .action((workload: string | undefined, flags: BenchFlags) => runBench(workload, flags, context));
  addHelp(
    bench,
    [
      ["kvorum bench", "64 callers set values for ten seconds"],
      ["kvorum bench get --consistency stale --distribution zipfian", ""],
      ["kvorum bench mixed --rate 5000 --report bench.html", "latencies at a fixed rate"],
      ["kvorum bench incr --protocol resp --clients 16 --pipeline 16", ""],
      ["kvorum bench --json > before.json", ""],
      ["kvorum bench --against before.json", "the same load again, in ratios"],
      ["kvorum bench set --resp 127.0.0.1:6379", "the same load on another server that speaks RESP"],
    ],
    [
      `Workloads:\n${workloadList()}`,
      "",
      "Ctrl-C ends the run and prints the results so far. The exit code is 1 if no request succeeded.",
    ].join("\n"),
  );
}

async function runBench(workload: string | undefined, flags: BenchFlags, context: CliContext): Promise<void> {
  const settings = settingsOf(workload, flags);
  const render = rendererFor(flags.report);
  const baseline = flags.against === undefined ? null : readBaseline(flags.against);
  const cluster =
    flags.resp === undefined
      ? await clusterAt(flags.url, context.env, settings)
      : await serversAt(respTargets(flags.resp));
  const { stdout, stderr, style } = context;
  const where = cluster.nodes.map(({ name }) => name).join(", ");
  const quiet = flags.json === true;
  if (!quiet) stdout.write(`${style.bold("kvorum bench")} ${headline(settings, where)}\n\n`);
  const progress = new Progress({
    stderr: quiet && !stderr.isTTY ? { ...stderr, write: () => undefined } : stderr,
    env: context.env,
  });
  const run = new BenchRun(settings, cluster, progress);
  const release = interruptOnSignals(run, context);
  // Without the password that may stand in the URL.
  const isNamed = namedCluster(flags, context.env, "url") !== null;
  const named = isNamed ? ["--url", nodeUrls(flags.url, context.env).join(",")] : [];
  let summary: BenchSummary | null = null;
  try {
    await run.connect();
    await run.prepare();
    if (!run.interrupted) {
      summary = await run.measure({
        version: context.version,
        startedAt: new Date().toISOString(),
        command: commandOf(settings, flags.resp === undefined ? named : ["--resp", flags.resp]),
        nodes: cluster.nodes,
      });
      if (quiet) stdout.write(`${JSON.stringify(summary)}\n`);
      else stdout.write(summaryText(summary, style, stdout.columns));
      if (baseline !== null && !quiet)
        stdout.write(comparisonText(compare(summary, baseline), flags.against!, style));
      if (flags.report !== undefined) {
        writeReport(flags.report, render(summary));
        if (!quiet) stdout.write(`report      ${flags.report}\n`);
      }
    }
    await run.cleanUp();
  } finally {
    if (run.left > 0)
      stderr.write(
        `${countText(run.left)} keys that begin with ${keyPrefix(settings)} stay in the keyspace ${settings.keyspace}.\n`,
      );
    release();
    run.close();
  }
  if (summary !== null && summary.ok > 0) return;
  const first = summary?.failures[0];
  throw new CliError(
    first === undefined ? "nothing was measured" : `no request succeeded: ${first.detail}`,
    first === undefined ? "Let it run for longer." : "Look at the cluster with `kvorum status`.",
  );
}

function interruptOnSignals(run: BenchRun, { onSignal }: CliContext): () => void {
  let first: number | null = null;
  return onSignal(() => {
    const now = performance.now();
    if (first !== null && now - first < SECOND_SIGNAL_MS) return;
    first ??= now;
    run.interrupt();
  });
}

function rendererFor(file: string | undefined): (summary: BenchSummary) => string {
  if (file === undefined || file.endsWith(".html")) return reportPage;
  if (file.endsWith(".svg")) return reportSvg;
  throw usage(`--report writes .html or .svg, and "${file}" is neither`, "For example: --report bench.html");
}

function readBaseline(file: string): Baseline {
  const baseline = parseBaseline(readTextFile(file));
  if (baseline === null)
    throw usage(`${file} is no result of kvorum bench`, "Make one with `kvorum bench --json > before.json`.");
  return baseline;
}

function writeReport(file: string, content: string): void {
  try {
    writeFileSync(file, content);
  } catch (error) {
    throw new CliError(
      `the report cannot be written: ${messageOf(error)}`,
      "Name another file.",
      EXIT.failed,
      error,
    );
  }
}

/** How the run was told which nodes to load: `--url …`, `--resp …`, or nothing. */
type TargetArguments = readonly string[];

/** Builds the command line that repeats a run, including its seed. */
export function commandOf(settings: BenchSettings, where: TargetArguments): string {
  const { workload, protocol, connections, clients, duration, requests, rate, seed, keep } = settings;
  const words = ["kvorum", "bench", workload, ...where];
  const add = (flag: string, value: string | number | null, usual: string | number | null): void => {
    if (value !== null && value !== usual) words.push(flag, String(value));
  };
  const usual = DEFAULT_SETTINGS;
  add("--protocol", protocol, where[0] === "--resp" ? "resp" : usual.protocol);
  add("--keyspace", settings.keyspace, usual.keyspace);
  add("--consistency", settings.consistency, null);
  add("--read-ratio", settings.readRatio, workload === "mixed" ? usual.readRatio : settings.readRatio);
  add("--clients", clients, usual.clients);
  add("--connections", connections, protocol === "resp" ? clients : usual.connections);
  add("--pipeline", settings.pipeline, usual.pipeline);
  add("--value-size", settings.valueSize, usual.valueSize);
  add("--keys", settings.keys, usual.keys);
  add("--distribution", settings.distribution, usual.distribution);
  add(
    "--duration",
    duration === null ? null : seconds(duration),
    requests === null ? seconds(usual.duration!) : null,
  );
  add("--requests", requests, null);
  add("--warmup", seconds(settings.warmup), seconds(usual.warmup));
  add("--rate", rate, null);
  add("--arrivals", rate === null ? null : settings.arrivals, usual.arrivals);
  add("--prefix", settings.prefix, usual.prefix);
  add("--seed", seed, null);
  if (keep) words.push("--keep");
  return words.join(" ");
}

const seconds = (milliseconds: number): string => `${milliseconds / 1_000}s`;
