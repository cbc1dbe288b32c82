/** `kvorum status`: the state of a cluster, once or again and again. */
import type { Command } from "commander";
import { plural } from "../../../core/text/plural.ts";
import { within } from "../../../io/world/retry.ts";
import type { ClusterView } from "../../../node/report/cluster-view.ts";
import { diagnose, removedNode } from "../../../node/report/diagnosis.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, usage } from "../../shared/failure.ts";
import { addHelp, type ReportFlags, selector, URL_OPTION } from "../../shared/help.ts";
import { durationOf } from "../../shared/input/duration-flag.ts";
import { healthView } from "../../shared/remote/cluster-status.ts";
import { nodeUrls, reachNode } from "../../shared/remote/http-client.ts";
import { jsonText } from "../../shared/text/output.ts";
import { printable } from "../../shared/text/printable.ts";
import { statusText } from "../../shared/text/status.ts";
import { noSuchKeyspace } from "../keyspace/names.ts";
import { untilClusterSettled } from "../keyspace/settling.ts";

interface StatusFlags extends ReportFlags {
  readonly all?: true;
  readonly shards?: string | true;
  readonly watch?: string | true;
  readonly node?: string;
  readonly wait?: string | true;
}

export function defineStatus(status: Command, context: CliContext): void {
  status
    .option(...URL_OPTION)
    .addOption(
      selector("--shards [keyspace]", "list every shard, healthy ones too, or those of one keyspace"),
    )
    .option("--all", "leave nothing out: every problem, node, keyspace and shard")
    .option("--json", "print JSON, which is always complete")
    .option("--watch [duration]", "show it again every second, or at this interval, until Ctrl-C")
    .option("--wait [duration]", "first wait until no data moves any more; fail if that takes longer")
    .addOption(selector("--node <name>", "with --wait: also until this node has joined and is up"))
    .action(async (flags: StatusFlags) => {
      const urls = nodeUrls(flags.url, context.env);
      if (flags.node !== undefined && flags.wait === undefined)
        throw usage("--node needs --wait", "To ask a certain node, name its address with --url.");
      if (flags.wait !== undefined) {
        const timeoutMs = flags.wait === true ? Infinity : durationOf("--wait", flags.wait, 0)!;
        const reached = await reachNode(urls);
        if (reached.status.removed === true) throw noMember(reached.status.name);
        await untilClusterSettled(context, reached, timeoutMs, flags.node);
      }
      if (flags.watch !== undefined) {
        await watch(urls, flags, context);
        return;
      }
      const view = await healthView(urls);
      if (view.removed === undefined || flags.json === true) show(view, flags, context);
      if (view.removed !== undefined) throw noMember(view.removed);
      const problem = diagnose(view).problems.find(({ severity }) => severity === "critical");
      if (problem === undefined) return;
      // Members of an old release count as down, and the advice for that would lead to a needless recovery.
      const pending = view.nodes.find(
        ({ status }) => status?.obstacle?.problem === "upgrade-pending",
      )?.status;
      if (pending)
        throw new CliError(
          "the cluster serves no clients until its upgrade is complete",
          printable(`${pending.name} waits for ${pending.obstacle!.reason}.`),
          EXIT.unavailable,
        );
      throw new CliError(
        `the cluster cannot serve all of its data. ${printable(problem.text)}`,
        printable(problem.advice),
        EXIT.unavailable,
      );
    });
  addHelp(
    status,
    [
      ["kvorum status", "the cluster of `kvorum dev`"],
      ["kvorum status --url http://10.0.0.5:7411", "any other cluster, asked through one of its nodes"],
      ["kvorum status --shards carts", "leaders and replicas of one keyspace"],
      ["kvorum status --json | jq '.nodes[].status.ready'", "for scripts"],
      ["kvorum status --watch 2s", "look on while nodes come and go"],
      ["kvorum status --wait 1h --node n4", "until a new node has joined and has its share"],
      ["until kvorum status; do sleep 1; done", "wait until the cluster serves"],
    ],
    "Exit codes, also with --json: 0 everything can be served, also while a minority of the nodes is missing; 4 something cannot; 3 no node answered.",
  );
}

function noMember(name: string): CliError {
  const { text, advice } = removedNode(name);
  return new CliError(printable(text), advice, EXIT.unavailable);
}

/** A file or a pipe gets as many lines as a small terminal, of any width. */
const MIN_ROWS = 24;

function page(view: ClusterView, { all, shards }: StatusFlags, { stdout, style }: CliContext): string {
  const keyspaces = view.nodes.flatMap(({ status }) => status?.keyspaces ?? []);
  if (typeof shards === "string" && !view.shards.some(({ keyspace }) => keyspace === shards))
    throw noSuchKeyspace(shards, keyspaces);
  const rows = stdout.isTTY ? Math.max(stdout.rows, MIN_ROWS) : MIN_ROWS;
  return statusText(view, style, {
    // One row is left for the prompt.
    rows: all === true ? Infinity : rows - 1,
    columns: stdout.isTTY && all !== true ? stdout.columns : Infinity,
    shards: shards ?? all ?? false,
  });
}

function show(view: ClusterView, flags: StatusFlags, context: CliContext): void {
  const text = flags.json === true ? jsonText(view) : page(view, flags, context);
  context.stdout.write(text);
}

async function watch(urls: readonly string[], flags: StatusFlags, context: CliContext): Promise<void> {
  context.stdout.endsWithReader?.();
  const interval = flags.watch === true ? 1000 : durationOf("--watch", flags.watch, 100)!;
  let stop: () => void = () => undefined;
  const stopped = new Promise<"stopped">((resolve) => (stop = () => resolve("stopped")));
  const release = context.onSignal(() => stop());
  try {
    for (;;) {
      const text = await healthView(urls).then(
        (view) => (flags.json === true ? `${JSON.stringify(view)}\n` : page(view, flags, context)),
        (error: unknown) => {
          // In watch mode, a briefly unreachable cluster is not fatal.
          if (error instanceof CliError && flags.json !== true)
            return `${context.style.red(error.message)}\n`;
          throw error;
        },
      );
      const redraw = context.stdout.isTTY && flags.json !== true;
      context.stdout.write(redraw ? inPlace(text, context.stdout.rows) : text);
      if ((await within(interval, stopped)) !== null) return;
    }
  } finally {
    release();
  }
}

/**
 * Draws over the previous page without clearing it, to avoid flicker. Lines that do not fit are omitted, with
 * a note.
 */
function inPlace(text: string, rows: number): string {
  const lines = text.trimEnd().split("\n");
  const room = Math.max(rows - 1, 2);
  const hidden = lines.length - room;
  const shown =
    hidden <= 0
      ? lines
      : [...lines.slice(0, room - 1), `… ${plural(hidden + 1, "line")} more: make the window taller`];
  return `\u001b[H${shown.map((line) => `${line}\u001b[K\n`).join("")}\u001b[J`;
}
