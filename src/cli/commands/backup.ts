/** `kvorum backup`: takes, lists, verifies and prunes backups. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { BackupError } from "../../backup/errors.ts";
import { chunksOf, type Manifest } from "../../backup/manifest.ts";
import { Repository, type Sink } from "../../backup/repository.ts";
import { streamSink } from "../../backup/stream.ts";
import { takeBackup } from "../../backup/take.ts";
import { parseNumber } from "../../server/notation.ts";
import { chooseBackup, timeText } from "../backup/choose.ts";
import { withCluster } from "../backup/remote.ts";
import {
  collectNames,
  existingRepository,
  failureOf,
  inSession,
  RETRY_OPTION,
  type Session,
  withSource,
} from "../backup/session.ts";
import type { CliContext, Output } from "../context.ts";
import { durationOf } from "../duration-flag.ts";
import { CliError, usage } from "../failure.ts";
import { addHelp, command, URL_OPTION } from "../help.ts";
import { nodeUrls } from "../http-client.ts";
import { typedPath } from "../text-file.ts";
import { table } from "../text/table.ts";
import { bytes, duration, plural } from "../text/units.ts";

interface Flags {
  readonly url?: string;
  readonly keyspace?: string[];
  readonly every?: string;
  readonly keep?: string;
  readonly at?: string;
  readonly retryFor?: string;
  readonly test?: true;
  readonly json?: true;
}

const KEEP_OPTION = ["--keep <count>", "remove all but so many of the newest backups"] as const;
const TEST_OPTION = ["--test", "also restore into a temporary node, and compare"] as const;

const EXAMPLES = [
  ["kvorum backup backups", "the whole cluster; the next run stores only what changed"],
  ["kvorum backup backups --every 1h --keep 48", "until it is stopped"],
  ["kvorum backup - --keyspace carts > carts.kvorum", "one keyspace, as a stream"],
  ["kvorum backup list backups", ""],
  ["kvorum backup verify backups --test", "checksums of all, and a test restore of the newest"],
  ["kvorum backup prune backups --keep 7", ""],
] as const;

export function defineBackup(backup: Command, context: CliContext): void {
  const action =
    (run: (place: string, flags: Flags, context: CliContext, session: Session) => Promise<void>) =>
    (place: string, flags: Flags) =>
      inSession(context, flags.retryFor, (session) => run(place, flags, context, session));
  backup
    .option(...URL_OPTION)
    .option("--keyspace <names>", "only these, without users and functions", collectNames)
    .option("--every <duration>", "repeat at this interval until stopped")
    .option(...KEEP_OPTION)
    .option(...TEST_OPTION)
    .option(...RETRY_OPTION)
    .option("--json", "print one JSON object for each backup")
    .action(action((place, ...rest) => (place === "-" ? toStream(...rest) : toDirectory(place, ...rest))));
  command(backup, "list <source>")
    .description("List the backups in a directory or file.")
    .option("--json", "print JSON")
    .action(action(list));
  command(backup, "verify <source>")
    .description("Check every backup against its checksums. Exit code 0: all are sound.")
    .option("--at <time|id>", "only this backup")
    .option(...TEST_OPTION)
    .action(action(verify));
  command(backup, "prune <directory>")
    .description("Remove old backups, and what unfinished ones left behind.")
    .requiredOption(...KEEP_OPTION)
    .action(action(prune));
  addHelp(backup, EXAMPLES);
  for (const sub of backup.commands)
    addHelp(
      sub,
      EXAMPLES.filter(([line]) => line.startsWith(`kvorum backup ${sub.name()}`)),
    );
}

function summaryOf({ id, time, cluster, whole, keyspaces, pauseMilliseconds, notes }: Manifest) {
  const total = (field: "keys" | "bytes"): number =>
    keyspaces.reduce((sum, keyspace) => sum + keyspace[field], 0);
  const names = keyspaces.map(({ spec }) => spec.name);
  return {
    id,
    time: timeText(time),
    cluster,
    whole,
    keyspaces: names,
    keys: total("keys"),
    bytes: total("bytes"),
    pauseMilliseconds,
    notes,
  };
}

function keepOf(text: string): number {
  const count = parseNumber(text);
  if (count !== null && Number.isInteger(count) && count >= 1) return count;
  throw usage(`--keep: "${text}" is not a number of backups`, "Give a whole number from 1.");
}

async function take(
  sink: Sink,
  flags: Flags,
  context: CliContext,
  session: Session,
  output: Output,
): Promise<Manifest> {
  const start = performance.now();
  const { manifest, addedBytes } = await withCluster(nodeUrls(flags.url, context.env), (endpoint) =>
    takeBackup(endpoint, flags.keyspace ?? [], sink, session),
  );
  const summary = summaryOf(manifest);
  const content = `${plural(summary.keys, "key")} in ${plural(summary.keyspaces.length, "keyspace")}, ${bytes(summary.bytes)}`;
  const cost = `${bytes(addedBytes)} written in ${duration(performance.now() - start)}, writes paused for ${summary.pauseMilliseconds} ms`;
  session.say(
    flags.json === true
      ? JSON.stringify({ ...summary, addedBytes })
      : `backup ${summary.id}: ${content}; ${cost}`,
    output,
  );
  for (const note of summary.notes) session.say(`note: ${note}`, context.stderr);
  return manifest;
}

async function toStream(flags: Flags, context: CliContext, session: Session): Promise<void> {
  const { stdout, stderr } = context;
  if ((flags.every ?? flags.keep ?? flags.test) !== undefined)
    throw usage(
      "--every, --keep and --test need a directory",
      "`kvorum backup verify FILE --test` tests a stream.",
    );
  if (stdout.isTTY) throw usage("standard output is a terminal", "Redirect it to a file or a program.");
  stdout.mustBeRead?.();
  const sink = streamSink(async (data) => {
    stdout.write(data);
    await stdout.drained?.();
  });
  await take(sink, flags, context, session, stderr);
}

async function toDirectory(
  directory: string,
  flags: Flags,
  context: CliContext,
  session: Session,
): Promise<void> {
  if (directory.trim() === "" || /^\w+:\/\//.test(directory))
    throw usage(
      `"${directory}" is not a directory`,
      "Name a local one, or pipe `kvorum backup -` into a program that uploads it.",
    );
  const keep = flags.keep === undefined ? null : keepOf(flags.keep);
  const repository = new Repository(typedPath(directory));
  const aside = flags.json === true ? context.stderr : context.stdout;
  const once = (): Promise<void> =>
    repository.exclusively(async () => {
      const manifest = await take(repository, flags, context, session, context.stdout);
      if (flags.test === true) session.say(await testRestore(repository, manifest, session), aside);
      for (const id of keep === null ? [] : await repository.prune(keep, manifest.id))
        session.say(`removed ${id}`, aside);
    });
  const period = durationOf("--every", flags.every, 1000);
  if (period === undefined) return once();

  const { signal } = session;
  const start = performance.now();
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    try {
      if (!isFirst) await sleep(period - ((performance.now() - start) % period), undefined, { signal });
      await once();
    } catch (error) {
      if (signal.aborted) return;
      // A schedule that has never worked is probably set up wrongly, and must not look healthy.
      if (isFirst) throw error;
      session.say(
        `error: the backup of ${timeText(Date.now())} failed: ${failureOf(error).message}`,
        context.stderr,
      );
    }
  }
}

async function testRestore(repository: Repository, manifest: Manifest, session: Session): Promise<string> {
  const { rehearse } = await import("../backup/rehearsal.ts");
  return `test restore of ${manifest.id}: ${plural(await rehearse(repository, manifest, session), "key")}, all equal`;
}

/** Goes on after a damaged backup. Answers the failure to end with, if there was one. */
async function visitEach(
  ids: readonly string[],
  { stderr }: CliContext,
  session: Session,
  visit: (id: string) => Promise<unknown>,
): Promise<CliError | null> {
  let unusable = 0;
  for (const id of ids)
    await visit(id).catch((error: unknown) => {
      if (!(error instanceof BackupError)) throw error;
      unusable++;
      session.say(`${id}: ${error.message}`, stderr);
    });
  if (unusable === 0) return null;
  return new CliError(
    `${unusable} of ${plural(ids.length, "backup")} cannot be used`,
    "Take a new one, or restore a sound one with --at ID.",
  );
}

const list = (source: string, flags: Flags, context: CliContext, session: Session): Promise<void> =>
  withSource(source, context, session, async (repository) => {
    const all: ReturnType<typeof summaryOf>[] = [];
    const failure = await visitEach(await repository.ids(), context, session, async (id) =>
      all.push(summaryOf(await repository.manifest(id))),
    );
    const columns = ["ID", "TIME", "KEYS", "SIZE", "KEYSPACES"].map((title) => ({ title }));
    const rows = all.map((each) => [
      each.id,
      each.time,
      String(each.keys),
      bytes(each.bytes),
      each.whole ? "(all)" : each.keyspaces.join(" "),
    ]);
    context.stdout.write(
      flags.json === true ? `${JSON.stringify(all)}\n` : table(columns, rows, context.style),
    );
    if (failure !== null) throw failure;
  });

const verify = (source: string, { at, test }: Flags, context: CliContext, session: Session): Promise<void> =>
  withSource(source, context, session, async (repository) => {
    const ids = at === undefined ? await repository.ids() : [(await chooseBackup(repository, [], at)).id];
    const sound = new Set<string>();
    const failure = await visitEach(ids, context, session, async (id) => {
      await repository.verify(chunksOf(await repository.manifest(id)), session.signal, sound);
      session.say(`${id}: sound`);
    });
    if (failure !== null) throw failure;
    if (test === true)
      session.say(await testRestore(repository, await chooseBackup(repository, [], at), session));
  });

async function prune(directory: string, flags: Flags, _context: CliContext, session: Session): Promise<void> {
  const keep = keepOf(flags.keep!);
  const repository = await existingRepository(directory);
  const removed = await repository.exclusively(() => repository.prune(keep));
  session.say(`removed ${plural(removed.length, "backup")}`);
}
