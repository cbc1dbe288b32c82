/** `kvorum backup`: takes, lists, verifies and prunes backups. */
import type { Command } from "commander";
import {
  type FailedBackup,
  type FinishedBackup,
  MAX_FAILURE_LENGTH,
  DEFAULT_RESOLUTION_MS,
  MAX_RESOLUTION_MS,
} from "../../../api/backups.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatBytes, formatDuration, parseNumber } from "../../../core/text/quantities.ts";
import { withRetries } from "../../../server/backup/attempts.ts";
import type { BackupEndpoint, Cut, ReportEndpoint } from "../../../server/backup/endpoint.ts";
import { BackupError, TestFailed } from "../../../server/backup/errors.ts";
import { withPoint } from "../../../server/backup/point.ts";
import {
  damageNote,
  flawsOf,
  notesText,
  type Mark,
  notesAmong,
} from "../../../server/backup/repository/flaws.ts";
import { chunksOf, type Manifest, timeText } from "../../../server/backup/repository/manifest.ts";
import type { Pin } from "../../../server/backup/repository/pins.ts";
import type { Repository, Sink } from "../../../server/backup/repository/repository.ts";
import { streamSink } from "../../../server/backup/repository/stream.ts";
import { takeBackup } from "../../../server/backup/take.ts";
import type { CliContext, Output } from "../../shared/context.ts";
import { CliError, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { addHelp, command, examplesOf, selector } from "../../shared/help.ts";
import { durationOf } from "../../shared/input/duration-flag.ts";
import { table } from "../../shared/text/table.ts";
import { choosePinned, choosePoint } from "./choose.ts";
import {
  existingRepository,
  KEY_OPTION,
  type KeyFlag,
  keyOf,
  openRepository,
  S3_HELP,
  withSource,
} from "./places.ts";
import { follow, repeat } from "./schedule.ts";
import {
  type ClusterFlags,
  expectedFailure,
  failureOf,
  inSession,
  type Session,
  withClusterOptions,
} from "./session.ts";

interface Flags extends ClusterFlags, KeyFlag {
  readonly every?: string;
  readonly follow?: true;
  readonly resolution?: string;
  readonly keep?: string;
  readonly at?: string;
  readonly test?: true;
}

const FOLLOW_PERIOD_MS = 3_600_000;
const RESOLUTION_MS = { least: 100, usual: DEFAULT_RESOLUTION_MS, most: MAX_RESOLUTION_MS } as const;

const KEEP_OPTION = ["--keep <count>", "remove all but so many of the newest backups"] as const;
const TEST_OPTION = [
  "--test",
  "also restore into a temporary node, and fail if a key differs or is damaged",
] as const;

const EXAMPLES = [
  ["kvorum backup backups", "the whole cluster; the next run stores only what changed"],
  ["kvorum backup backups --every 1h --keep 48", "until it is stopped"],
  ["kvorum backup backups --follow --keep 48", "the same, and every second in between"],
  ["kvorum backup s3://bucket/shop --key-file backup.key", "to S3, encrypted"],
  ["kvorum backup - --keyspace carts > carts.kvorum", "one keyspace, as a stream"],
  ["kvorum backup list backups", ""],
  ["kvorum backup verify backups --test", "checksums of all, and a test restore of the newest"],
  ["kvorum backup prune backups --keep 7", ""],
] as const;

export function defineBackup(backup: Command, context: CliContext): void {
  const action =
    (run: (place: string, flags: Flags, context: CliContext, session: Session) => Promise<void>) =>
    (place: string, flags: Flags) =>
      inSession(context, flags, (session) => run(place, flags, context, session));
  withClusterOptions(backup)
    .option("--every <duration>", "repeat at this interval until stopped")
    .option("--follow", "also keep the changes between backups (default for --every: 1h)")
    .option("--resolution <duration>", "with --follow: from one restorable moment to the next (default: 1s)")
    .option(...KEEP_OPTION)
    .option(...TEST_OPTION)
    .action(action((place, ...rest) => (place === "-" ? toStream(...rest) : toDirectory(place, ...rest))));
  command(backup, "list <source>")
    .description("List the backups in a directory, a bucket or a file.")
    .option("--json", "print JSON")
    .action(action(list));
  command(backup, "verify <source>")
    .description("Check every backup against its checksums. Exit code 0: all are sound and whole.")
    .addOption(selector("--at <time|id>", "only this backup"))
    .option(...TEST_OPTION)
    .action(action(verify));
  command(backup, "prune <directory>")
    .description("Remove old backups, and what unfinished ones left behind.")
    .requiredOption(...KEEP_OPTION)
    .action(action(prune));
  for (const each of [backup, ...backup.commands]) each.option(...KEY_OPTION);
  addHelp(backup, EXAMPLES, S3_HELP);
  for (const sub of backup.commands) addHelp(sub, examplesOf(sub, EXAMPLES), S3_HELP);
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

function resolutionOf(flags: Flags): number {
  if (flags.resolution !== undefined && flags.follow !== true)
    throw usage("--resolution needs --follow", "Add it, or use --every.");
  const resolution = durationOf("--resolution", flags.resolution, RESOLUTION_MS.least) ?? RESOLUTION_MS.usual;
  if (resolution <= RESOLUTION_MS.most) return resolution;
  throw usage("--resolution is at most a minute", "For longer intervals, use --every without --follow.");
}

async function take(
  endpoint: BackupEndpoint,
  sink: Sink,
  flags: Flags,
  session: Session,
  output: Output,
  onCut?: (cut: Cut) => Promise<void>,
): Promise<Manifest> {
  const start = performance.now();
  const { manifest, addedBytes } = await takeBackup(endpoint, flags.keyspace ?? [], sink, session, onCut);
  const summary = summaryOf(manifest);
  const content = `${plural(summary.keys, "key")} in ${plural(summary.keyspaces.length, "keyspace")}, ${formatBytes(summary.bytes)}`;
  const cost = `${formatBytes(addedBytes)} written in ${formatDuration(performance.now() - start)}, writes paused for ${summary.pauseMilliseconds} ms`;
  const encryptedWith = sink.key?.fingerprint;
  const encryption = encryptedWith === undefined ? "" : `; encrypted with key ${encryptedWith}`;
  session.say(
    flags.json === true
      ? JSON.stringify({ ...summary, addedBytes, encryptedWith })
      : `backup ${summary.id}: ${content}; ${cost}${encryption}`,
    output,
  );
  for (const note of summary.notes) session.warn(`note: ${notesText(note)}`);
  for (const { spec, origins } of manifest.keyspaces)
    if (onCut !== undefined && origins === undefined)
      session.warn(`note: the changes of ${spec.name} (${spec.replication}) are not kept between backups`);
  return manifest;
}

/** The backup is stored all the same, since the other keys need it. */
function checkUndamaged(manifest: Manifest): void {
  const damage = notesAmong(manifest, [damageNote]);
  if (damage.length === 0) return;
  throw new TestFailed(
    `the backup ${manifest.id} is stored, but is not whole: ${damage.join("; ")}`,
    "Run `kvorum verify --repair`, and take another backup.",
  );
}

/** Tells the cluster of a whole backup. That is sound whether or not the cluster learns of it, so a failure is only a note. */
async function record(
  endpoint: ReportEndpoint,
  manifest: Manifest,
  flags: Flags,
  interval: number | null,
  session: Session,
): Promise<void> {
  if (flawsOf(manifest, []).length > 0)
    return session.warn(
      "note: this backup is not whole, and counts neither as the last one nor towards --keep",
    );
  const { time } = manifest;
  const { keyspace: keyspaces = [], test: tested = false, follow: follows = false } = flags;
  const backup: FinishedBackup = { keyspaces, time, tested, follows, interval };
  await withRetries(session, () => endpoint.finished(backup)).catch((error: unknown) => {
    session.warn(`note: the cluster has not recorded this backup: ${failureOf(error).message}`);
  });
}

const failed = (
  { keyspace = [] }: Flags,
  of: FailedBackup["of"],
  reason: string,
  advice: string,
): FailedBackup => ({
  keyspaces: keyspace,
  of,
  reason: reason.slice(0, MAX_FAILURE_LENGTH),
  advice: advice.slice(0, MAX_FAILURE_LENGTH),
});

/** Tells the cluster why a backup has failed, since nobody may be reading the command's output. */
async function recordFailure(cause: unknown, flags: Flags, session: Session): Promise<void> {
  const { advice = "", exitCode } = expectedFailure(cause) ?? {};
  if (session.signal.aborted || exitCode === EXIT.unreachable) return;
  const backup = failed(flags, "backup", messageOf(cause), advice);
  await session
    .withCluster((cluster) => cluster.failed(backup))
    // The cluster itself may be what has failed. It then shows that the backups are late.
    .catch(failureOf);
}

/** Runs everything that follows the check of the flags. */
const recordingFailure = (flags: Flags, session: Session, work: () => Promise<void>): Promise<void> =>
  work().catch(async (error: unknown) => {
    await recordFailure(error, flags, session);
    throw error;
  });

async function toStream(flags: Flags, context: CliContext, session: Session): Promise<void> {
  const { stdout, stderr } = context;
  if ((flags.every ?? flags.follow ?? flags.resolution ?? flags.keep ?? flags.test) !== undefined)
    throw usage(
      "--every, --follow, --keep and --test need a directory",
      "`kvorum backup verify FILE --test` tests a stream.",
    );
  if (stdout.isTTY) throw usage("standard output is a terminal", "Redirect it to a file or a program.");
  stdout.holdsData?.("file");
  const write = async (data: Uint8Array): Promise<void> => {
    stdout.write(data);
    await stdout.drained?.();
  };
  await recordingFailure(flags, session, async () => {
    const sink = streamSink(write, keyOf(flags, context));
    await session.withCluster(async (cluster) => {
      const manifest = await take(cluster, sink, flags, session, stderr);
      checkUndamaged(manifest);
      await record(cluster, manifest, flags, null, session);
    });
  });
}

interface Schedule {
  readonly keep: number | null;
  readonly every: number | undefined;
  readonly resolution: number;
}

async function toDirectory(
  directory: string,
  flags: Flags,
  context: CliContext,
  session: Session,
): Promise<void> {
  const schedule = {
    keep: flags.keep === undefined ? null : keepOf(flags.keep),
    every: durationOf("--every", flags.every, 1000),
    resolution: resolutionOf(flags),
  };
  await recordingFailure(flags, session, async () => {
    const repository = await openRepository(directory, keyOf(flags, context), context, session);
    await toRepository(repository, schedule, flags, context, session);
  });
}

function toRepository(
  repository: Repository,
  { keep, every, resolution }: Schedule,
  flags: Flags,
  context: CliContext,
  session: Session,
): Promise<void> {
  const aside = flags.json === true ? context.stderr : context.stdout;
  const period = every ?? FOLLOW_PERIOD_MS;
  const repeats = every !== undefined || flags.follow === true;
  const onFailure = (error: unknown): Promise<void> => {
    session.warn(`error: the backup of ${timeText(Date.now())} failed: ${failureOf(error).message}`);
    return recordFailure(error, flags, session);
  };
  let startedAt = 0;
  const finishAt = async (endpoint: ReportEndpoint, manifest: Manifest): Promise<void> => {
    checkUndamaged(manifest);
    const isDoubted = (await repository.doubted()).has(manifest.id);
    if (isDoubted)
      session.warn("note: an earlier backup has failed a test, so each is tested until one passes");
    const test = isDoubted || flags.test;
    try {
      if (test === true) session.say(await testRestore(repository, manifest, session), aside);
    } catch (error) {
      if (error instanceof TestFailed) await repository.setMark(manifest.id, "failed", true);
      throw error;
    }
    if (isDoubted) await repository.recordPassedTest(manifest.id);
    // Backups that take longer than their period follow each other, and are not overdue.
    const interval = Math.ceil(Math.max(period, performance.now() - startedAt));
    await record(endpoint, manifest, { ...flags, ...(test && { test }) }, repeats ? interval : null, session);
    if (keep === null) return;
    // A backup that comes early must not displace those that cover the time before it.
    const since = flags.follow === true ? manifest.time - keep * period : Infinity;
    for (const id of await repository.prune(keep, since, notePinned(session)))
      session.say(`removed ${id}`, aside);
  };
  const run = (): Promise<void> =>
    repository.exclusively(() =>
      session.withCluster(async (endpoint) => {
        const takeOne = (onCut?: (cut: Cut) => Promise<void>) => {
          startedAt = performance.now();
          return take(endpoint, repository, flags, session, context.stdout, onCut);
        };
        const finish = (manifest: Manifest) => finishAt(endpoint, manifest);
        const report = (time: number) =>
          endpoint.reached({ keyspaces: flags.keyspace ?? [], time, resolution });
        const reportTrouble = (reason: string) =>
          endpoint.failed(
            failed(flags, "following", reason, "`kvorum status` shows what the cluster lacks."),
          );
        const steps = { take: takeOne, finish, report, reportTrouble, onFailure };
        if (flags.follow === true)
          await follow({ endpoint, repository, period, resolution, ...steps }, session);
        else await finish(await takeOne());
      }),
    );
  return every === undefined || flags.follow === true ? run() : repeat(every, session, run, onFailure);
}

const notePinned = (session: Session) => (id: string, pinFile: string) =>
  session.warn(`note: ${id} is kept, as it is being read or its restore is unfinished (${pinFile})`);

async function testRestore(repository: Repository, manifest: Manifest, session: Session): Promise<string> {
  const { rehearse } = await import("../../../server/backup/rehearsal.ts");
  const keys = await rehearse(repository, manifest, session);
  return `test restore of ${manifest.id}: ${plural(keys, "key")}, all equal`;
}

/** Continues past damaged or pruned backups. Returns the failure to exit with, if any. */
async function visitEach(
  repository: Repository,
  ids: readonly string[],
  session: Session,
  visit: (id: string) => Promise<unknown>,
): Promise<CliError | null> {
  let unusable = 0;
  for (const id of ids)
    await visit(id).catch(async (error: unknown) => {
      if (!session.signal.aborted && (await repository.isRemoved(id)))
        return session.warn(`${id}: removed meanwhile`);
      if (!(error instanceof BackupError)) throw error;
      unusable++;
      session.warn(`${id}: ${error.message}`);
    });
  return unusable === 0 ? null : unsound(unusable, ids, "cannot be used");
}

const unsound = (count: number, ids: readonly string[], what: string): CliError =>
  new CliError(
    `${count} of ${plural(ids.length, "backup")} ${what}`,
    "Take a new one, or restore a sound one with --at ID.",
  );

/** Records the result of a check. The pin shows whether the place can be written. */
async function setMark(
  repository: Repository,
  id: string,
  pin: Pin | null,
  mark: Mark,
  isSet: boolean,
): Promise<void> {
  if (pin?.isHeld === true) await repository.setMark(id, mark, isSet);
}

const list = (source: string, flags: Flags, context: CliContext, session: Session): Promise<void> =>
  withSource(source, flags, context, session, async (repository) => {
    const all: (ReturnType<typeof summaryOf> & { until: string; flaws: string[] })[] = [];
    const failure = await visitEach(repository, await repository.ids(), session, async (id) => {
      const manifest = await repository.manifest(id);
      const until = await repository.momentUpTo(manifest, Infinity);
      const { names: keyspaces } = await repository.outlines(manifest, until);
      all.push({
        ...summaryOf(manifest),
        keyspaces,
        until: timeText(until),
        flaws: await repository.flaws(manifest),
      });
    });
    const hasFlaws = all.some(({ flaws }) => flaws.length > 0);
    const titles = [
      "ID",
      "TIME",
      "CHANGES UNTIL",
      "KEYS",
      "SIZE",
      "KEYSPACES",
      ...(hasFlaws ? ["NOT WHOLE"] : []),
    ];
    const columns = titles.map((title) => ({ title }));
    const rows = all.map((each) => [
      each.id,
      each.time,
      each.until === each.time ? "-" : each.until,
      String(each.keys),
      formatBytes(each.bytes),
      each.whole ? "(all)" : each.keyspaces.join(" "),
      ...(hasFlaws ? [notesText(...each.flaws) || "-"] : []),
    ]);
    context.stdout.write(
      flags.json === true ? `${JSON.stringify(all)}\n` : table(columns, rows, context.style),
    );
    if (failure !== null) throw failure;
  });

const verify = (source: string, flags: Flags, context: CliContext, session: Session): Promise<void> =>
  withSource(source, flags, context, session, async (repository) => {
    const { at, test } = flags;
    const ids =
      at === undefined ? await repository.ids() : [(await choosePoint(repository, [], at)).manifest.id];
    const sound = new Set<string>();
    const flawed = new Set<string>();
    const failure = await visitEach(repository, ids, session, async (id) => {
      const pin = await repository.pin(id);
      try {
        const manifest = await repository.manifest(id);
        const chunks = chunksOf(manifest);
        const onChecked = (done: number): void =>
          session.onProgress(`checking ${id}`, { done, total: chunks.length, unit: "chunk" });
        await repository.verify(chunks, session.signal, sound, onChecked).catch(async (error: unknown) => {
          if (error instanceof BackupError) await setMark(repository, id, pin, "torn", true);
          throw error;
        });
        // A later backup stores a damaged chunk anew.
        await setMark(repository, id, pin, "torn", false);
        await repository.verifyChanges(manifest, session.signal);
        const flaws = await repository.flaws(manifest);
        if (flaws.length === 0) return session.say(`${id}: sound`);
        flawed.add(id);
        session.warn(`${id}: its files are intact, but ${notesText(...flaws)}`);
      } finally {
        await pin?.remove();
      }
    });
    if (failure !== null) throw failure;
    if (test === true) {
      const manifest = await testPoint(repository, at, session);
      if ((await repository.flaws(manifest)).length === 0) flawed.delete(manifest.id);
    }
    if (flawed.size > 0) throw unsound(flawed.size, ids, `${flawed.size === 1 ? "is" : "are"} not whole`);
  });

/** Returns the backup that has passed. */
async function testPoint(
  repository: Repository,
  at: string | undefined,
  session: Session,
): Promise<Manifest> {
  const { point, pin } = await choosePinned(repository, () => choosePoint(repository, [], at));
  const { manifest } = point;
  try {
    session.say(await withPoint(repository, point, session, (...backup) => testRestore(...backup, session)));
    // A later moment may lack the key by which the backup has failed.
    if (point.time === manifest.time && pin.isHeld) await repository.recordPassedTest(manifest.id);
    return manifest;
  } catch (error) {
    if (error instanceof TestFailed) await setMark(repository, manifest.id, pin, "failed", true);
    throw error;
  } finally {
    await pin.remove();
  }
}

async function prune(directory: string, flags: Flags, context: CliContext, session: Session): Promise<void> {
  const keep = keepOf(flags.keep!);
  const repository = await existingRepository(directory, keyOf(flags, context), context, session);
  const removed = await repository.exclusively(() => repository.prune(keep, Infinity, notePinned(session)));
  session.say(`removed ${plural(removed.length, "backup")}`);
  if ((await repository.doubted()).size > 0)
    session.warn("note: from a failed test until one passes, backups do not count towards --keep");
}
