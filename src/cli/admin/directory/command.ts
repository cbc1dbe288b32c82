/** `kvorum directory`: who serves which key, and moving keys between servers. */
import type { Command } from "commander";
import type { DirectorySettings } from "../../../api/types/directory/limits.ts";
import type { DirectoryInfo, Placement, ServerInfo } from "../../../api/types/directory/replies.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { retry } from "../../../io/world/retry.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { selector, subcommands } from "../../shared/help.ts";
import { count } from "../../shared/input/count.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import type { Reached } from "../../shared/remote/http-client.ts";
import { jsonText, okLine } from "../../shared/text/output.ts";
import { oneLine } from "../../shared/text/printable.ts";
import type { Style } from "../../shared/text/style.ts";
import { type Column, right, table } from "../../shared/text/table.ts";
import { listDirectories, type NamedDirectory, RemoteDirectory } from "./remote.ts";

type Flags = Readonly<
  Partial<Record<"url" | "server" | "limit" | "budget" | keyof DirectorySettings, string>>
> & {
  readonly json?: true;
  readonly wait?: boolean;
};

interface Call {
  readonly directory: RemoteDirectory;
  /** After the directory's name. */
  readonly words: readonly string[];
  readonly flags: Flags;
  readonly stderr: CliContext["stderr"];
  readonly style: Style;
}

type Outcome = readonly [json: unknown, text: string];

const LISTED = 100;
const NAMES =
  "A directory is named by its key, such as rooms or app:rooms. A server without a name goes by its URL.";
const NO_WAIT = ["--no-wait", "only start it"] as const;

const EXAMPLES = [
  ["kvorum directory ls", ""],
  ["kvorum directory show rooms", "its servers, with their keys and load"],
  ["kvorum directory keys rooms --server chat-1", ""],
  ["kvorum directory lookup rooms room:42", "who owns it"],
  ["kvorum directory move rooms room:42 chat-2", ""],
  ["kvorum directory share rooms lobby 3", "three owners that only read"],
  ["kvorum directory drain rooms chat-1", "before a restart"],
  ["kvorum directory resume rooms chat-1", ""],
  ["kvorum directory rebalance rooms --budget 500", ""],
  ["kvorum directory configure rooms --rebalance-every 1m --churn 5%", ""],
] as const;

export function defineDirectory(parent: Command, { env, stderr, stdout, style }: CliContext): void {
  const subcommand = subcommands(parent, EXAMPLES, NAMES);
  function add(
    name: string,
    description: string,
    run: (reached: Reached, words: readonly string[], flags: Flags) => Promise<Outcome>,
  ): Command {
    const sub = subcommand(name, description);
    return sub.action(async () => {
      const flags = sub.opts<Flags>();
      const [json, text] = await run(await reachCurrent(flags.url, { env, stderr }), sub.args, flags);
      stdout.write(flags.json ? jsonText(json) : text);
    });
  }
  const on = (name: string, description: string, run: (call: Call) => Promise<Outcome>): Command =>
    add(name, description, async (reached, [key, ...words], flags) =>
      run({ directory: await RemoteDirectory.find(reached, key!), words, flags, stderr, style }),
    );

  add("ls [keyspace]", "List directories.", async (reached, [keyspace]) => {
    const all = await listDirectories(
      reached,
      keyspace === undefined ? undefined : [encodeURIComponent(keyspace)],
    );
    return [all, directoriesText(all, style)];
  }).alias("list");
  on("show <directory>", "Show its servers and settings.", async ({ directory }) => {
    const info = await directory.info();
    return [info, directoryText(info, style)];
  }).alias("servers");
  on("keys <directory>", "List keys with their owners.", keys)
    .addOption(selector("--server <name>", "only those of this server"))
    .option("--limit <number>", `default: ${LISTED}`);
  on(
    "lookup <directory> <key>",
    "Show who owns a key, without assigning it.",
    async ({ directory, words }) => {
      const placement = await directory.placement(words[0]!);
      return [placement, placementsText([placement], style)];
    },
  );
  on(
    "move <directory> <key> [server]",
    "Move a key with its state, by default to any other server.",
    (call) => reassign(call, "move", { to: call.words[1] }),
  ).option(...NO_WAIT);
  on(
    "share <directory> <key> <owners>",
    "Give a key that is only read several owners, or one again.",
    (call) => reassign(call, "share", { owners: count("owners", call.words[1]) }),
  ).option(...NO_WAIT);
  on(
    "drain <directory> <server>",
    "Make a server hand over all its keys, and wait until it has.",
    drain,
  ).option(...NO_WAIT);
  on(
    "resume <directory> <server>",
    "Let a drained or shunned server take keys again.",
    async ({ directory, words }) => {
      const server = await directory.post("resume", { server: words[0] });
      return [server, ok(`${server.name} takes keys`, style)];
    },
  );
  on(
    "rebalance <directory>",
    "Move keys from servers above their share of the load to those below.",
    rebalance,
  )
    .option("--budget <keys>", "the most keys to move (default: by the setting churn)")
    .option(...NO_WAIT);
  on("configure <directory>", "Change how it rebalances and weighs reports.", configure)
    .option("--rebalance-every <duration>", "such as 1m; 0: only on request")
    .option("--churn <fraction>", "of all keys, that one rebalancing may move, such as 10%")
    .option("--tolerance <fraction>", "by which a server may be off its share")
    .option("--shun-at <weight>", "of reports, at which a server is shunned; 0: never")
    .option("--shun-for <duration>", "for which a report counts, and a server stays shunned");
}

const ok = (text: string, style: Style): string => okLine(style, oneLine(text));

async function keys({ directory, flags, stderr, style }: Call): Promise<Outcome> {
  const limit = count("--limit", flags.limit) ?? LISTED;
  const found = await directory.keys(flags.server, limit + 1);
  // A shared key comes once for each owner.
  const shown = [...new Map(found.slice(0, limit).map((one) => [one.key, one])).values()];
  const implicit = (await directory.info()).servers
    .filter(({ name, url }) => flags.server === undefined || [name, url].includes(flags.server))
    .reduce((sum, server) => sum + (server.implicit ?? 0), 0);
  if (implicit > 0)
    stderr.write(
      `Busy servers also own ${plural(implicit, "object")} without an entry: \`kvorum object ls\` lists all.\n`,
    );
  return [
    shown,
    placementsText(shown, style) + (found.length > limit ? "There are more: raise --limit.\n" : ""),
  ];
}

async function reassign(
  { directory, words, flags, style }: Call,
  verb: "move" | "share",
  body: { readonly to?: string | undefined; readonly owners?: number | undefined },
): Promise<Outcome> {
  const key = words[0]!;
  const begun = await directory.post(verb, { key, ...body });
  // Waits need no timeout: a server that does not hand over loses its lease.
  const isDone = ({ moving, owners }: Placement): boolean => !moving || owners.length === 0;
  const placement = flags.wait ? await retry(() => directory.placement(key), isDone) : begun;
  const { to } = body;
  const hasArrived = placement.owners.some(({ name, url }) => to === undefined || to === name || to === url);
  if (flags.wait && verb === "move" && !hasArrived)
    throw new CliError(
      oneLine(`${key} has not arrived at ${to ?? "another server"}`),
      "`kvorum directory lookup` says who owns it, and `show` which servers are up.",
    );
  return [placement, placementsText([placement], style)];
}

async function drain({ directory, words, flags, style }: Call): Promise<Outcome> {
  const before = await directory.info();
  const { name, lease, keys: had, implicit = 0 } = await directory.post("drain", { server: words[0] });
  if (!flags.wait) return [{ name, keys: had }, ok(`${name} is handing over ${plural(had, "key")}`, style)];
  const own = ({ servers }: DirectoryInfo): ServerInfo | undefined =>
    servers.find((one) => one.lease === lease);
  const after = await retry(
    () => directory.info(),
    (info) => (own(info)?.keys ?? 0) === 0 || own(info)?.status === "up",
  );
  if (own(after)?.status === "up") throw new CliError(`${name} was resumed meanwhile`, "Drain it again.");
  if (own(after) === undefined && after.totals.moved - before.totals.moved < had - implicit)
    throw new CliError(
      `the lease of ${name} ended before it had handed everything over`,
      "Its other keys get new owners without their state. See the server's log.",
    );
  const alone = after.servers.some(({ status }) => status === "up") ? "" : "; no server is up to serve them";
  return [{ name, keys: had }, ok(`${name} has handed over ${plural(had, "key")}${alone}`, style)];
}

async function rebalance({ directory, flags, style }: Call): Promise<Outcome> {
  const budget = count("--budget", flags.budget);
  const atRest = (): Promise<unknown> =>
    retry(
      () => directory.info(),
      ({ moving }) => moving === 0,
    );
  await atRest();
  const { moves } = await directory.post("rebalance", { budget });
  if (flags.wait) await atRest();
  return [
    { moves },
    ok(moves === 0 ? "nothing to move" : `${flags.wait ? "moved" : "moving"} ${plural(moves, "key")}`, style),
  ];
}

function decimal(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const [, digits, percent] = /^\s*(\d*\.?\d+)\s*(%?)\s*$/.exec(text) ?? [];
  if (digits === undefined) throw usage(`${flag}: "${text}" is not a number`, "Write it as 0.1 or 10%.");
  return Number(digits) / (percent === "%" ? 100 : 1);
}

async function configure({ directory, flags }: Call): Promise<Outcome> {
  const settings = await directory.post("configure", {
    rebalanceEvery: /^(0[a-z]*|never|off)$/i.test(flags.rebalanceEvery ?? "") ? 0 : flags.rebalanceEvery,
    churn: decimal("--churn", flags.churn),
    tolerance: decimal("--tolerance", flags.tolerance),
    shunAt: decimal("--shun-at", flags.shunAt),
    shunFor: flags.shunFor,
  });
  return [settings, settingsText(settings)];
}

// Directories for a terminal.

const figure = (value: number): string => value.toLocaleString("en-US");

const columns = (texts: readonly string[], figures: readonly string[]): Column[] => [
  ...texts,
  ...figures.map(right),
];

function directoriesText(directories: readonly NamedDirectory[], style: Style): string {
  if (directories.length === 0) return "No directories. The first server that joins one creates it.\n";
  const rows = directories.map(({ name, servers, keys, moving }) => [
    style.bold(oneLine(name)),
    ...[servers.length, servers.filter(({ status }) => status === "up").length, keys, moving].map(figure),
  ]);
  return table(columns(["DIRECTORY"], ["SERVERS", "UP", "KEYS", "MOVING"]), rows, style);
}

function directoryText({ servers, keys, moving, parked, settings }: DirectoryInfo, style: Style): string {
  const rows = servers.map(({ name, url, zone, status, ...server }) => [
    style.bold(oneLine(name)),
    oneLine(url),
    oneLine(zone) || "-",
    status === "up" ? status : style.yellow(status),
    ...[server.weight, server.keys, server.load, server.suspicion].map(figure),
    formatDuration(server.ttl),
  ]);
  const titles = columns(
    ["SERVER", "URL", "ZONE", "STATUS"],
    ["WEIGHT", "KEYS", "LOAD", "SUSPICION", "LEASE"],
  );
  const counts = `${plural(keys, "key")}, ${moving} moving${parked > 0 ? `, ${parked} waiting for a server` : ""}`;
  return `${rows.length > 0 ? table(titles, rows, style) : "No servers.\n"}\n${counts}\n${settingsText(settings)}`;
}

function settingsText({ rebalanceEvery, churn, tolerance, shunAt, shunFor }: DirectorySettings): string {
  const when = rebalanceEvery === 0 ? "on request" : `every ${formatDuration(rebalanceEvery)}`;
  const shuns =
    shunAt === 0 ? "no server" : `a server for ${formatDuration(shunFor)} at a suspicion of ${shunAt}`;
  return `rebalances ${when}: up to ${figure(100 * churn)}% of the keys, if a server is ${figure(100 * tolerance)}% off its share\nshuns ${shuns}\n`;
}

function placementsText(placements: readonly Placement[], style: Style): string {
  const rows = placements.flatMap(({ key, owners, moving, holder }) =>
    holder !== undefined
      ? [[oneLine(key), oneLine(holder), "-", "-", "no entry"]]
      : owners.map(({ name, url, token, shared }) => [
          ...[key, name, url].map(oneLine),
          String(token),
          moving ? "moving" : shared ? "shared" : "",
        ]),
  );
  return rows.length === 0
    ? "No owners.\n"
    : table(columns(["KEY", "SERVER", "URL"], ["TOKEN", ""]), rows, style);
}
