/** `kvorum object`: the objects of replicated and served classes. */
import type { Command } from "commander";
import { pauseText } from "../../../api/objects/crashes.ts";
import { migrationsText } from "../../../api/objects/migrations.ts";
import { upkeepText } from "../../../api/objects/tables.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatBytes, formatDuration } from "../../../core/text/quantities.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import type { DataAnswers } from "../../../server/http/data/routes.ts";
import type { CliContext } from "../../shared/context.ts";
import { type ReportFlags, selector, subcommands } from "../../shared/help.ts";
import { count } from "../../shared/input/count.ts";
import { withProgress } from "../../shared/progress/progress.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import {
  collect,
  encoded,
  orderedKeyspaces,
  ownerOf,
  type Query,
  RemoteData,
  wholeKey,
} from "../../shared/remote/data.ts";
import { nodeUrls, type Reached } from "../../shared/remote/http-client.ts";
import { jsonText } from "../../shared/text/output.ts";
import { oneLine } from "../../shared/text/printable.ts";
import type { Style } from "../../shared/text/style.ts";
import { right, table } from "../../shared/text/table.ts";
import { type CallFlags, callObject } from "./call.ts";
import { type DeleteFlags, deleteObjects } from "./delete.ts";
import { summaryText, sumUp } from "./waiting-summary.ts";
import { act, type ActionFlags, listWaiting, waitingText } from "./waiting.ts";

interface Flags extends ReportFlags {
  readonly prefix?: string;
  readonly limit?: string;
}

interface RowFlags extends Flags {
  readonly by?: string;
  readonly from?: string;
  readonly to?: string;
  readonly reverse?: true;
  readonly cursor?: string;
}

interface WaitingFlags extends Flags {
  readonly to?: string;
  readonly summary?: true;
}

const LISTED = 100;

const EXAMPLES = [
  ["kvorum object ls", ""],
  ["kvorum object ls accounts --prefix eu-", ""],
  ["kvorum object show auctions:lamp", "its state, timers and messages"],
  ["kvorum object rows rooms:a posts --reverse", "the last rows first"],
  ["kvorum object rows rooms:a posts 000000000017", "one row"],
  ["kvorum object rows rooms:a posts --by author ada", ""],
  ["kvorum object call rooms:a post hello --as ada", ""],
  ["kvorum object call accounts:ada deposit 100", "prints the result as JSON"],
  ["kvorum object delete accounts:ada", ""],
  ["kvorum object delete --match '*:acme/*'", "a tenant, in all keyspaces"],
  ["kvorum object waiting", "what fails or is overdue"],
  ["kvorum object waiting --to accounts:ada", "the messages that wait for it"],
  ["kvorum object retry accounts --all", "also after a rollback"],
] as const;

export function defineObject(parent: Command, context: CliContext): void {
  const { env, stdout, stderr, style } = context;
  const subcommand = subcommands(
    parent,
    EXAMPLES,
    "An object is named KEYSPACE:NAME, such as auctions:lamp.",
  );
  subcommand("ls [keyspace]", "List objects.")
    .alias("list")
    .addOption(selector("--prefix <text>", "only those whose names begin with this"))
    .option("--limit <number>", `default: ${LISTED}`)
    .action(async (keyspace: string | undefined, flags: Flags) => {
      const limit = count("--limit", flags.limit) ?? LISTED;
      const reached = await reachCurrent(flags.url, { env, stderr });
      const found = await listObjects(reached, keyspace, flags.prefix, limit + 1);
      const shown = found.slice(0, limit);
      stdout.write(flags.json ? jsonText(shown) : objectsText(shown, style));
      if (found.length > limit) stderr.write("There are more: raise --limit.\n");
      const migrations = flags.json ? "" : migrationLines(found);
      if (found.length <= limit && flags.prefix === undefined) stdout.write(migrations);
      else if (migrations !== "")
        stderr.write("Only a list of all objects says whether migrations can go.\n");
    });
  subcommand(
    "show <object>",
    "Show its state, and its background work, timers, messages and recent calls.",
  ).action(async (name: string, flags: Flags) => {
    const reached = await reachCurrent(flags.url, { env, stderr });
    const object = await showObject(reached, name);
    stdout.write(flags.json ? jsonText(object) : objectText(object, style));
    if (flags.json || object.way !== "served") return;
    for (const each of await listWaiting(reached, `${object.keyspace}:${object.name}`, 1))
      stdout.write(`\n${style.bold("WAITING IN")} ${waitingText(each, style)}`);
  });
  subcommand("rows <object> <table> [key]", "List or find rows.")
    .option("--by <field>", "use this index, whose keys are the field's values: JSON, text or dates")
    .option("--from <key>", "the lowest")
    .option("--to <key>", "the highest")
    .option("--reverse", "in descending order")
    .option("--limit <number>", `default: ${LISTED}`)
    .option("--cursor <cursor>", "go on where a page has ended, in either direction")
    .action(async (name: string, field: string, equals: string | undefined, flags: RowFlags) => {
      const { by, from, to, reverse, cursor } = flags;
      const limit = count("--limit", flags.limit) ?? LISTED;
      const reached = await reachCurrent(flags.url, { env, stderr });
      const page = await listRows(
        reached,
        name,
        { table: field, by, equals, from, to, reverse, cursor },
        limit,
      );
      const texts = page.rows.map(({ key, value }) => ({ key, value: JSON.stringify(value) }));
      stdout.write(flags.json ? jsonText(page) : rowsText(texts, style));
      if (flags.json) return;
      if (page.cursor !== null) stderr.write(`There are more: add --cursor ${page.cursor}\n`);
      else if (texts.length === 0 && by !== undefined)
        stderr.write(`A value is JSON, text or a date: 12, '"12"', ada or 2026-01-31.\n`);
    });
  subcommand("call <object> <method> [args...]", "Call a served object. Each argument is JSON, or else text.")
    .option("--as <visitor>", `call as this id, or as '{"id":"ada","team":1}'; needs the role write`)
    .option("--idempotency-key <key>", "a repetition with this key gets the first call's result")
    .option("--timeout <duration>", "at most 25s; default: 10s")
    .action(async (name: string, method: string, args: string[], flags: Flags & CallFlags) => {
      const printLine = async (value: unknown): Promise<void> => {
        stdout.write(`${flags.json ? JSON.stringify(value) : oneLine(JSON.stringify(value))}\n`);
        await stdout.drained?.();
      };
      const urls = nodeUrls(flags.url, env);
      const { streamed, ...answer } = await callObject(urls, name, method, args, flags, (item) =>
        printLine(flags.json ? { item } : item),
      );
      if (flags.json && streamed) await printLine(answer);
      else if (flags.json) stdout.write(jsonText(answer));
      else if ("result" in answer) await printLine(answer.result);
    });
  subcommand("delete [objects...]", "Delete objects. This cannot be undone.")
    .option(
      "--match <pattern>",
      "all whose KEYSPACE:NAME matches, with their unsent messages; may be repeated; needs the role admin",
      (pattern: string, earlier: string[] = []) => [...earlier, pattern],
    )
    .option("--wait <duration>", "with --match: the longest timeout of a call between objects; default: 35s")
    .option("--yes", "do it without asking")
    .action((names: string[], flags: DeleteFlags) => deleteObjects(names, flags, context));
  subcommand("waiting [keyspace|object]", "List the work that fails or is overdue.")
    .addOption(selector("--to <receiver>", "only the messages to this keyspace, object or pattern"))
    .option("--limit <number>", `of objects; default: ${LISTED}`)
    .option("--summary", "count all of it by keyspace, method and error")
    .action(async (target: string | undefined, flags: WaitingFlags) => {
      const limit = count("--limit", flags.limit) ?? (flags.summary ? Infinity : LISTED);
      const reached = await reachCurrent(flags.url, { env, stderr });
      const found = await withProgress(context, (progress) =>
        listWaiting(reached, target, limit + 1, progress, flags.to),
      );
      const shown = found.slice(0, limit);
      const sums = flags.summary && sumUp(shown);
      const text = (
        sums?.map((each) => summaryText(each, style)) ?? shown.map((each) => waitingText(each, style))
      ).join("\n");
      // `--all` would also act on the messages to other receivers.
      const next = `kvorum object retry|discard OBJECT ID${flags.to ? "" : ", or --all for all of it"}\n`;
      stdout.write(
        flags.json
          ? jsonText(sums ?? shown)
          : text === ""
            ? "Nothing waits.\n"
            : `${text}\nTo act on it: ${next}`,
      );
      if (found.length > limit) stderr.write("There are more: raise --limit. --summary alone counts all.\n");
    });
  const action = (name: "retry" | "discard", description: string): Command =>
    subcommand(`${name} [keyspace|object] [ids...]`, description)
      .option("--all", "all waiting work of the object, the keyspace or the cluster")
      .action((target: string | undefined, ids: string[], flags: ActionFlags) =>
        act(name, [target, [...new Set(ids)]], flags, context),
      );
  action("retry", "Run waiting work now, with the present code.");
  action("discard", "Give up waiting work. This cannot be undone.").option("--yes", "really do it");
}

// Objects for a terminal. Names, states and calls are users' text.

const figure = (value: number | null): string => value?.toLocaleString("en-US") ?? "-";

/** A stored time can be any number. */
const moment = (time: number): string => new Date(time).toJSON() ?? "-";

const crashLines = ({ keyspace, name, crashing }: ListedObject, style: Style): string[] =>
  crashing.map(({ work, crashes, pausedUntil }) => {
    const text = `${work} of ${wholeKey(keyspace, name)} ${pauseText(crashes, moment(pausedUntil))}`;
    return `${style.red(oneLine(text))}\n`;
  });

const upkeepLines = ({ keyspace, name, upkeep }: ListedObject, style: Style): string[] =>
  upkeep.map((each) => `${style.yellow(oneLine(`${wholeKey(keyspace, name)}: ${upkeepText(each)}`))}\n`);

const waitingLines = ({ keyspace, name, waitingSince }: ListedObject, style: Style): string[] =>
  typeof waitingSince === "number"
    ? [
        style.yellow(
          oneLine(
            `${wholeKey(keyspace, name)}: work has waited since ${moment(waitingSince)}. See: kvorum object waiting`,
          ),
        ) + "\n",
      ]
    : [];

/** Says for each served class whether its migrations can go. Needs all of its objects. */
function migrationLines(all: readonly ListedObject[]): string {
  const served = all.filter(({ way, migrated }) => way === "served" && migrated !== undefined);
  const lines = [...new Set(served.map(({ keyspace }) => keyspace))].map((keyspace) => {
    const text = migrationsText(served.filter((object) => object.keyspace === keyspace));
    return text === null ? "" : `${keyspace}: ${text}\n`;
  });
  return lines.join("");
}

function objectsText(objects: readonly ListedObject[], style: Style): string {
  if (objects.length === 0) return "No objects.\n";
  const rows = objects.map(({ keyspace, name, way, owner, version, size, calls, entries, problem }) => [
    style.bold(oneLine(wholeKey(keyspace, name))),
    problem === null ? way : style.red("unreadable"),
    oneLine(owner ?? "-"),
    figure(version),
    size === null ? "-" : formatBytes(size),
    figure(calls),
    figure(entries),
  ]);
  const header = ["OBJECT", "WAY", "OWNER", ...["VERSION", "SIZE", "CALLS", "LOG"].map(right)];
  const notes = objects.flatMap((object) =>
    [crashLines, upkeepLines, waitingLines].flatMap((lines) => lines(object, style)),
  );
  return table(header, rows, style) + notes.join("");
}

function stateLines({ way, size, state, problem }: ShownObject, style: Style): string {
  if (problem !== null) return oneLine(problem);
  if (state === null) return size === null ? "It has no snapshot yet." : "Its state is too large to show.";
  const title = style.bold(way === "served" ? "STATE" : "STATE AT THE LAST SNAPSHOT");
  return `${title}\n${oneLine(state.text)}${state.cut ? "…" : ""}`;
}

function rowsText(rows: readonly { readonly key: string; readonly value: string }[], style: Style): string {
  const cells = rows.map(({ key, value }) => [oneLine(key), oneLine(value)]);
  return rows.length === 0 ? "No rows.\n" : table(["KEY", "VALUE"], cells, style);
}

function repeatsText(schedule: Schedule["timers"][number]["schedule"]): string {
  if (schedule === undefined) return "no";
  if ("every" in schedule)
    return `every ${schedule.every < 1000 ? `${schedule.every} ms` : formatDuration(schedule.every)}`;
  return `${schedule.cron} (${schedule.timeZone ?? "UTC"})`;
}

function scheduleParts(object: Partial<Schedule>, style: Style): string[] {
  const { timers = [], timerCount = 0, messages = [], messageCount = 0, work = [], workCount = 0 } = object;
  const part = (header: string[], total: number, rows: string[][]): string[] => {
    const cells = rows.map((row) => row.map((cell) => oneLine(cell)));
    const rest = total > rows.length ? `and ${figure(total - rows.length)} more\n` : "";
    return total === 0 ? [] : [table(header, cells, style) + rest];
  };
  return [
    ...part(
      ["BACKGROUND WORK", "STARTED", "ATTEMPTS", "CALL"],
      workCount,
      work.map(({ id, startedAt, attempts, error, call }) => [
        id,
        moment(startedAt),
        figure(attempts) + (error === undefined ? "" : " (failed)"),
        call,
      ]),
    ),
    ...part(
      ["TIMER", "DUE", "REPEATS", "FAILURES", "CALL"],
      timerCount,
      timers.map(({ name, at, schedule, failures, call }) => [
        name,
        moment(at),
        repeatsText(schedule),
        figure(failures),
        call,
      ]),
    ),
    ...part(
      ["MESSAGE TO", "SENT", "STATUS", "CALL"],
      messageCount,
      messages.map(({ keyspace, object: name, sentAt, refusal, call }) => [
        wholeKey(keyspace, name),
        moment(sentAt),
        refusal === null ? "undelivered" : "refused",
        call,
      ]),
    ),
  ];
}

function recentCallParts({ recentCalls = [], ownerProblem }: ShownObject, style: Style): string[] {
  if (ownerProblem) return [`Its owner did not report its recent calls: ${oneLine(ownerProblem)}\n`];
  const rows = recentCalls.map(({ at, method, sender, caller, error }) =>
    [moment(at), method, sender ?? "-", caller ?? "-", error ?? "-"].map((cell) => oneLine(cell)),
  );
  return rows.length === 0 ? [] : [table(["CALLED", "METHOD", "SENDER", "VISITOR", "ERROR"], rows, style)];
}

function objectText(object: ShownObject, style: Style): string {
  const parts = [objectsText([object], style), `${stateLines(object, style)}\n`];
  for (const { name, rows, bytes: size, indexes, last } of object.tables ?? []) {
    const indexed = indexes.map(
      ({ field, built }) => `, indexed by ${oneLine(field)}${built ? "" : " (being built)"}`,
    );
    const heading = `${style.bold(`TABLE ${oneLine(name)}`)}: ${plural(rows, "row")}, ${formatBytes(size)}`;
    parts.push(`${heading}${indexed.join("")}\n${rows > 0 ? rowsText(last, style) : ""}`);
  }
  if (object.tables?.some(({ rows, last }) => rows > last.length))
    parts.push("For all rows: kvorum object rows\n");
  if (object.exists === false) parts.push("It is not listed: it was erased, or no call has changed it.\n");
  if ((object.migrated ?? 1) > 1) parts.push(`It needs no migrations up to version ${object.migrated}.\n`);
  if (object.alarm !== null) parts.push(`Its alarm is due at ${moment(object.alarm)}.\n`);
  parts.push(...scheduleParts(object, style));
  parts.push(...recentCallParts(object, style));
  const rows = object.log.map(({ time, inState, call }) => [
    moment(time),
    inState ? "yes" : "no",
    call === null ? style.yellow("a malformed entry") : oneLine(call),
  ]);
  if (rows.length > 0) parts.push(table(["TIME", "IN STATE", "CALL"], rows, style));
  return parts.join("\n");
}

// Reads a cluster's objects by the names that users type.

interface Placed {
  readonly keyspace: string;
}

type ListedObject = Placed & DataAnswers["GET /objects"]["objects"][number];
type RowPage = DataAnswers["GET /objects/{name}/rows"];
type Schedule = DataAnswers["GET /objects/{name}/schedule"];
type ShownObject = Placed & DataAnswers["GET /objects/{name}"] & Partial<Schedule & RecentCalls>;

interface RecentCalls extends Pick<DataAnswers["GET /objects/{name}/activity"], "recentCalls"> {
  readonly ownerProblem: string | null;
}

/** The first `most` objects of one keyspace, or of all that can have any. */
async function listObjects(
  reached: Reached,
  only: string | undefined,
  prefix: string | undefined,
  most: number,
): Promise<ListedObject[]> {
  const all: ListedObject[] = [];
  for (const keyspace of only === undefined ? orderedKeyspaces(reached).sort() : [only]) {
    if (all.length >= most) break;
    const data = new RemoteData(reached.url, encodeURIComponent(keyspace));
    const listed = await collect(
      (paging) => data.get("/objects", { prefix, ...paging }),
      (page) => page.objects,
      most - all.length,
    );
    for (const object of listed) all.push({ keyspace, ...object });
  }
  return all;
}

function locate({ url, status }: Reached, whole: string) {
  const keyspaces = status.keyspaces.map(({ name }) => name);
  const owner = ownerOf(keyspaces, whole);
  const keyspace = owner ?? DEFAULT_KEYSPACE;
  const name = encoded(owner === undefined ? whole : whole.slice(owner.length + 1));
  return { keyspace, name, data: new RemoteData(url, keyspace) };
}

async function showObject(reached: Reached, whole: string): Promise<ShownObject> {
  const { keyspace, name, data } = locate(reached, whole);
  const query = { keyEncoding: "base64url" };
  const object = { keyspace, ...(await data.get("/objects/{name}", query, name)) };
  if (object.way !== "served" || object.problem !== null) return object;
  const schedule = await data.get("/objects/{name}/schedule", query, name);
  const { recentCalls, problem } = await data.get("/objects/{name}/activity", query, name);
  return { ...object, ...schedule, recentCalls, ownerProblem: problem };
}

/** The first `most` rows, and the cursor that follows them. */
async function listRows(reached: Reached, whole: string, query: Query, most: number): Promise<RowPage> {
  const { name, data } = locate(reached, whole);
  let last: RowPage | undefined;
  const read = async ({ limit, cursor = query["cursor"] }: Query): Promise<RowPage> =>
    (last = await data.get(
      "/objects/{name}/rows",
      { ...query, limit, cursor, keyEncoding: "base64url" },
      name,
    ));
  return { rows: await collect(read, ({ rows }) => rows, most), cursor: last!.cursor };
}
