/** `kvorum range` and `kvorum scan`: keyspaces that are placed by range. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import type { RangeRequest } from "../../../api/admin.ts";
import { formatBytes } from "../../../core/text/quantities.ts";
import type { JsonBytes } from "../../../server/http/data/inputs.ts";
import type { ListedRanges, ScannedPage } from "../../../server/http/data/ranges.ts";
import type { CliContext } from "../../shared/context.ts";
import { usage } from "../../shared/failure.ts";
import { addHelp, command, type ReportFlags, selector, URL_OPTION } from "../../shared/help.ts";
import { count } from "../../shared/input/count.ts";
import { withProgress } from "../../shared/progress/progress.ts";
import { type Query, RemoteData } from "../../shared/remote/data.ts";
import { administer, fetchCurrentStatus, nodeUrls, reachNode } from "../../shared/remote/http-client.ts";
import { jsonText, okLine } from "../../shared/text/output.ts";
import { printable } from "../../shared/text/printable.ts";
import { right, table } from "../../shared/text/table.ts";
import { requireKeyspace } from "./names.ts";

interface ChangeFlags extends ReportFlags {
  readonly shard?: string;
  readonly wait: boolean;
}

interface ScanFlags extends ReportFlags {
  readonly from?: string;
  readonly to?: string;
  readonly prefix?: string;
  readonly reverse?: true;
  readonly values?: true;
  readonly limit?: string;
}

const PAGE = 1000;
const NO_WAIT = ["--no-wait", "wait neither for an earlier move nor for this one"] as const;

/** On one line. */
const textOf = (value: JsonBytes): string =>
  typeof value === "string" ? printable(value).replaceAll("\n", "\\n") : `base64:${value.base64}`;

async function nodeWith(name: string, flags: ReportFlags, context: CliContext): Promise<string> {
  const { url, status } = await reachNode(nodeUrls(flags.url, context.env), name);
  requireKeyspace(name, status.keyspaces);
  return url;
}

export function defineRange(range: Command, context: CliContext): void {
  addHelp(
    range,
    [
      ["kvorum keyspace create events --placement range", "ranges split, merge and move by themselves"],
      ["kvorum range list events", ""],
    ],
    "Keys are given without the name of their keyspace.",
  );
  const list = command(range, "list <keyspace>")
    .description("List the ranges with their shards, sizes and loads.")
    .option(...URL_OPTION)
    .option("--json", "print JSON")
    .action(async (name: string, flags: ReportFlags) => {
      const ranges = await rangesOf(await nodeWith(name, flags, context), name);
      context.stdout.write(flags.json === true ? jsonText(ranges) : listText(ranges, context));
    });
  addHelp(list, [["kvorum range list events --json", ""]]);

  const split = command(range, "split <keyspace> <key>")
    .description("Begin a new range at this key. It is pinned: never merged or moved automatically.")
    .option("--shard <number>", "where it goes (default: the shard with the fewest ranges)")
    .action((name: string, key: string, flags: ChangeFlags) =>
      carryOut(
        { type: "range-split", name, key, ...(flags.shard !== undefined && { shard: shardOf(flags) }) },
        flags,
        context,
      ),
    );
  const merge = command(range, "merge <keyspace> <key>")
    .description("Merge the range of this key into the one before it.")
    .action((name: string, key: string, flags: ChangeFlags) =>
      carryOut({ type: "range-merge", name, key }, flags, context),
    );
  const move = command(range, "move <keyspace> <key>")
    .description("Move the range of this key to another shard, and pin it there.")
    .requiredOption("--shard <number>", "where it goes")
    .action((name: string, key: string, flags: ChangeFlags) =>
      carryOut({ type: "range-move", name, key, shard: shardOf(flags) }, flags, context),
    );
  for (const each of [split, merge, move]) each.option(...NO_WAIT).option(...URL_OPTION);
  addHelp(split, [["kvorum range split events 2026-07", ""]]);
  addHelp(merge, [["kvorum range merge events 2026-07", ""]]);
  addHelp(move, [["kvorum range move events 2026-07 --shard 3", ""]]);
}

function shardOf({ shard = "" }: ChangeFlags): number {
  if (/^\d{1,6}$/.test(shard)) return Number(shard);
  throw usage(`--shard: "${shard}" is not the number of a shard`, "They count from 0.");
}

async function carryOut(request: RangeRequest, flags: ChangeFlags, context: CliContext): Promise<void> {
  const url = await nodeWith(request.name, flags, context);
  if (flags.wait) await untilStill(context, url, request.name);
  const detail = await administer(url, request);
  context.stdout.write(okLine(context.style, detail));
  if (!flags.wait) return;
  // A node that has not heard of the change yet would report that nothing moves.
  await fetchCurrentStatus(url);
  await untilStill(context, url, request.name);
}

function listText(ranges: ListedRanges["ranges"], { style }: CliContext): string {
  const figures = ["SHARD", "KEYS", "SIZE", "REQUESTS/S"].map(right);
  const rows = ranges.map(({ from, shard, keys, bytes: size, load, pinned, moving }) => [
    from === "" ? style.dim("(start)") : textOf(from),
    String(shard),
    String(keys ?? "?"),
    size === null ? "?" : formatBytes(size),
    String(load ?? "?"),
    moving !== null ? `moving to shard ${moving.shard}` : pinned ? "pinned" : "",
  ]);
  return table(["FROM", ...figures, "STATE"], rows, style);
}

export function defineScan(scan: Command, context: CliContext): void {
  scan
    .option("--from <key>", "the lowest key, without the name of the keyspace")
    .option("--to <key>", "only keys below it")
    .addOption(selector("--prefix <text>", "only keys that begin with it"))
    .option("--reverse", "from the highest key downwards")
    .option("--values", "with the values of strings, after a tab")
    .option("--limit <count>", "at most so many keys (default: all)")
    .option("--json", "print one JSON object a line, with the exact bytes")
    .option(...URL_OPTION)
    .action(async (name: string, flags: ScanFlags) => {
      let left = count("--limit", flags.limit) ?? Infinity;
      const data = new RemoteData(await nodeWith(name, flags, context), name);
      const { from, to, prefix, reverse, values } = flags;
      const query: Record<string, Query[string]> = { from, to, prefix, reverse, values };
      while (left > 0) {
        query["limit"] = Math.min(PAGE, left);
        const { entries, cursor } = await data.get("/scan", query);
        context.stdout.write(
          entries.map((entry) => `${flags.json === true ? JSON.stringify(entry) : lineOf(entry)}\n`).join(""),
        );
        left -= entries.length;
        if (cursor === null) return;
        query["cursor"] = cursor;
      }
    });
  addHelp(scan, [
    ["kvorum scan events --from 2026-03 --to 2026-04 --values", "March"],
    ["kvorum scan events --reverse --limit 10", "the last ten"],
  ]);
}

const lineOf = ({ key, value = null }: ScannedPage["entries"][number]): string =>
  value === null ? textOf(key) : `${textOf(key)}\t${textOf(value)}`;

// Waits for ranges that move, and shows how far they have come.

type Range = ListedRanges["ranges"][number];

const MOVE_POLL_MS = 100;
const PAGE_KEYS = 1000;
/** A move that is over sooner is not worth a scan. */
const POLLS_BEFORE_COUNTING = 4;

/** The last key of each page of a range, with the number of keys up to it. */
type Marks = readonly (readonly [key: Buffer, keys: number])[];

const rangesOf = async (url: string, name: string): Promise<Range[]> =>
  (await new RemoteData(url, name).get("/ranges")).ranges;

const bytesOf = (key: JsonBytes): Buffer =>
  typeof key === "string" ? Buffer.from(key) : Buffer.from(key.base64, "base64");

function untilStill(context: CliContext, url: string, name: string): Promise<void> {
  return withProgress(context, async (progress) => {
    let followed = { move: "", polls: 0, marks: [] as Marks };
    for (; ; await sleep(MOVE_POLL_MS)) {
      const range = (await rangesOf(url, name)).find(({ moving }) => moving !== null);
      if (range === undefined) return;
      const { shard, reached } = range.moving!;
      const move = JSON.stringify([range.from, shard]);
      if (move !== followed.move) followed = { move, polls: 0, marks: [] };
      // The keys from `reached` on have arrived.
      const left =
        followed.marks.findLast(([key]) => reached === null || key.compare(bytesOf(reached)) < 0)?.[1] ?? 0;
      const total = followed.marks.at(-1)?.[1];
      const amount = total === undefined ? undefined : { done: total - left, total, unit: "key" };
      progress.update(`moving a range of ${name} to shard ${shard}`, amount);
      // A failed scan only loses the progress bar.
      if (++followed.polls === POLLS_BEFORE_COUNTING)
        followed.marks = await marksOf(url, name, range).catch(() => []);
    }
  });
}

/** A move reports only the key that it has reached, so a scan is needed to convert that to a count. */
async function marksOf(url: string, name: string, { from, to }: Range): Promise<Marks> {
  const data = new RemoteData(url, name);
  const query: Record<string, string> = {
    keyEncoding: "base64url",
    limit: String(PAGE_KEYS),
    from: bytesOf(from).toString("base64url"),
    ...(to !== null && { to: bytesOf(to).toString("base64url") }),
  };
  const marks: [Buffer, number][] = [];
  for (let keys = 0; ;) {
    const { entries, cursor } = await data.get("/scan", query);
    keys += entries.length;
    if (entries.length > 0) marks.push([bytesOf(entries.at(-1)!.key), keys]);
    if (cursor === null) return marks;
    query["cursor"] = cursor;
  }
}
