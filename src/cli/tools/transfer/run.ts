/**
 * An import or an export from start to end. Each returns its summary.
 *
 * - The comparison of streams covers entries, counters, groups, consumers, and the owners and counts of pending
 *   entries. It does not cover their times.
 * - Memory use is a few MiB for batches plus up to 50 bytes per key or row, and a few KiB per imported object.
 *   The sizes of collections are estimated from
 *   samples. Pipes and gzip files are first unpacked into `TMPDIR`.
 * - The comparison leaves out hash fields that expire within 2 s.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { databaseOfKeyspace, DATABASES, isDatabase } from "../../../core/keys/databases.ts";
import { plural } from "../../../core/text/plural.ts";
import { compileGlob } from "../../../data/engine/arguments/glob.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { respAddresses } from "../../shared/remote/resp-client.ts";
import { Changes } from "./changes.ts";
import { openCluster } from "./cluster.ts";
import { openFile, saveText } from "./files.ts";
import { checkSurvival, incarnationOf } from "./incarnation.ts";
import { binaryOf, inBatches, quoted, type Source } from "./items.ts";
import { libraryLine, markLine, pieceLine } from "./json-writer.ts";
import { librariesOf } from "./libraries.ts";
import { listOf, textOf } from "./link.ts";
import { Mirror } from "./mirror.ts";
import { NameSet } from "./name-set.ts";
import { matcherOf, NO_MATCH, scansFor } from "./objects/address.ts";
import { ObjectExport, objectsText } from "./objects/export.ts";
import { ObjectImport } from "./objects/import.ts";
import { COPY_ADVICE } from "./objects/lines.ts";
import { readKeys, scan } from "./reading.ts";
import { type Counter, Findings, type TransferReport } from "./report.ts";
import { databaseIn, keyspaceOf, openRedis, type RedisFlags, type Server } from "./server.ts";
import { withSiblings } from "./siblings.ts";
import { State } from "./state.ts";
import { type Choices, Transfer, verdict } from "./transfer.ts";

export interface Flags extends RedisFlags, DatabaseFlags {
  readonly address?: string;
  readonly match?: string;
  readonly prefix?: string;
  readonly keyspace?: string;
  readonly stripKeyspace?: true;
  readonly existing: Choices["existing"];
  readonly skipUnsupported?: true;
  readonly functions: boolean;
  readonly compare: boolean;
  readonly compareOnly?: true;
  readonly asWritten?: true;
  readonly dryRun?: true;
  readonly verbose?: true;
  readonly live?: true;
  readonly switch?: true;
  readonly state?: string;
  readonly earlyExpiry?: true;
  readonly acceptRestart?: true;
  readonly trustNotifications?: true;
}

export const DEFAULT_STATE = "kvorum-import";
/** Even with --early-expiry, no key must expire while it is being written. */
const NEAR_EXPIRY_MS = 600_000;

const isAddress = (text: string): boolean => /:\/\/|^\s*rediss?:|^[^/]*:\d+$/i.test(text);
const matchOf = (flags: Flags): string => binaryOf(flags.match ?? "*");

const choicesOf = (flags: Flags): Choices => ({
  prefix: binaryOf(flags.prefix ?? ""),
  // The scan has matched the names that the keys had before.
  selects: (flags.live === true ? compileGlob : matcherOf)(
    flags.stripKeyspace === true ? "*" : matchOf(flags),
  ),
  existing: flags.existing,
  asWritten: flags.asWritten === true,
  skipUnsupported: flags.skipUnsupported === true,
  functions: flags.functions && flags.match === undefined && flags.keyspace === undefined,
});

function serverSource(server: Server, flags: Flags): Source & { keys(): AsyncIterable<string[]> } {
  const { keyspace } = flags;
  const match =
    flags.match === undefined && keyspace !== undefined && keyspace !== "default"
      ? `${keyspace}:*`
      : matchOf(flags);
  // Only a cluster has objects.
  const [patterns, selects] = [server.keyspaces.size > 0 ? scansFor(match) : [match], matcherOf(match)];
  const wanted = (key: string): boolean =>
    selects(key) && (keyspace === undefined || keyspaceOf(server, key)?.name === keyspace);
  async function* keys(): AsyncGenerator<string[]> {
    const seen = new NameSet();
    for (const pattern of patterns)
      for await (const page of scan(server, pattern))
        yield page.filter((key) => wanted(key) && seen.add(key));
  }
  return {
    keys,
    libraries: () => librariesOf(server),
    async expectedKeys() {
      if (flags.match !== undefined) return 0;
      if (keyspace !== undefined) return (await server.countKeys?.(keyspace)) ?? 0;
      const keys = await server.link.attempt("DBSIZE");
      return typeof keys === "number" ? keys : 0;
    },
    async *items() {
      for await (const page of keys()) yield* withSiblings(server, readKeys(server, page));
    },
  };
}

function stripped(source: Source, length: number): Source {
  return {
    ...source,
    async *items() {
      for await (const item of source.items()) yield { ...item, key: item.key.slice(length) };
    },
  };
}

async function compared(transfer: Transfer): Promise<string> {
  const differences = new Findings(transfer.report, "differs:");
  return verdict(await transfer.compareAll(differences), differences);
}

/** Checks all databases before it writes to any. `further` is asked once the first has been read. */
async function copyOnce(
  first: Route,
  further: () => Promise<readonly Route[]>,
  flags: Flags,
  report: TransferReport,
): Promise<string> {
  const transfers: Transfer[] = [];
  const summaries: (readonly [db: number, text: string])[] = [];
  const routes = [first];
  for (const { source, target } of routes) {
    const isFirst = transfers.length === 0;
    if (!isFirst) report.say(`database ${target.db}`);
    const choices = choicesOf(isFirst ? flags : { ...flags, functions: false });
    const transfer = new Transfer(source, target, choices, null, report);
    transfers.push(transfer);
    if (flags.compareOnly === true) summaries.push([target.db, await compared(transfer)]);
    else await transfer.check();
    if (isFirst) routes.push(...(await further()));
  }
  const file = first.source.objects?.();
  const objects = file && new ObjectImport(file, first.target, choicesOf(flags), report);
  if (flags.compareOnly === true)
    return byDatabase(summaries) + (objects ? `; ${await objects.compare()}` : "");
  await objects?.check();
  for (const [at, transfer] of transfers.entries()) {
    const { db } = routes[at]!.target;
    const isDry = flags.dryRun === true;
    const checked = (): string => `${plural(transfer.total, "key")} checked, ${transfer.summary}`;
    summaries.push([db, isDry ? checked() : await copyChecked(transfer, flags, report)]);
    if (routes.length > 1 && !isDry) report.say(`database ${db} is copied`);
  }
  if (objects === undefined) return byDatabase(summaries);
  if (flags.dryRun !== true) await objects.copy();
  const ofKeys = first.source.databases?.size === 0 ? "" : `; ${byDatabase(summaries)}`;
  return objects.summary(flags.dryRun === true ? "checked" : "written") + ofKeys;
}

const NO_FURTHER = (): Promise<readonly Route[]> => Promise.resolve([]);

async function copyChecked(transfer: Transfer, flags: Flags, report: TransferReport): Promise<string> {
  await transfer.copyLibraries();
  await transfer.copyAll().catch((error: unknown) => {
    if (transfer.owned.size > 0)
      report.say(`${transfer.summary}; to complete the copy, ${transfer.howToComplete}`);
    throw error;
  });
  const comparison = flags.compare ? await compared(transfer) : "not compared";
  return `${transfer.summary}; ${comparison}`;
}

async function copyLive(
  redis: Server,
  cluster: Server,
  state: State,
  flags: Flags,
  report: TransferReport,
): Promise<string> {
  const [choices, match, source] = [choicesOf(flags), matchOf(flags), serverSource(redis, flags)];
  const changes = new Changes(redis, choices.selects, flags.trustNotifications === true, report);
  await changes.inspect();
  // Subscribes, which Redis may forbid.
  await changes.barrier();
  if (flags.dryRun === true) return copyOnce({ source, target: cluster }, NO_FURTHER, flags, report);
  await state.open(
    `${redis.identity} to ${cluster.identity}, --match ${quoted(match)} --prefix ${quoted(choices.prefix)}`,
  );
  try {
    const transfer = new Transfer(source, cluster, choices, state, report);
    transfer.holdsExpiryMs = flags.earlyExpiry === true ? NEAR_EXPIRY_MS : Infinity;
    if (flags.acceptRestart !== true) changes.incarnation = state.incarnation ?? changes.incarnation;
    for await (const keys of state.keys()) for (const key of keys) transfer.owned.add(key);
    if (state.begun) report.say(`resuming with ${plural(transfer.owned.size, "key")}`);
    else await transfer.check();
    await transfer.copyLibraries();
    const comparison = await new Mirror(redis, match, transfer, state, changes, flags.compare).run();
    const evicted = changes.evictions > 0 ? `, ${changes.evictions} evicted by Redis` : "";
    const summary = `switched: ${transfer.summary}${evicted}; ${comparison}`;
    state.disown();
    state.answer(summary);
    return summary;
  } catch (error) {
    if (error instanceof CliError) state.answer(error);
    if (state.begun) report.say(`not switched; the same command resumes from ${state.folder}`);
    throw error;
  } finally {
    await state.close();
  }
}

function withDatabaseOf(address: string, flags: Flags): Flags {
  const db = databaseIn(address);
  if (db === undefined) return flags;
  if ((flags.db ?? db) !== db)
    throw usage(`the address names database ${db}, and --db names ${flags.db}`, "Leave out one of them.");
  return { ...flags, db };
}

export async function runImport(
  from: string | undefined,
  given: Flags,
  context: CliContext,
  report: TransferReport,
): Promise<string> {
  const flags = withDatabaseOf(from ?? "", given);
  const state = new State(resolve(flags.state ?? DEFAULT_STATE));
  const clusterAt = (db: number): Promise<Server> =>
    openCluster(respAddresses(flags.address, context.env), db, report);
  if (flags.switch === true) {
    if (from !== undefined)
      throw usage("--switch takes no source", "Leave it out, and name the import's folder with --state.");
    const cluster = flags.address === undefined ? [] : [` to ${(await clusterAt(0)).identity}`];
    return state.requestSwitch(cluster, report);
  }
  if (from === undefined)
    throw usage("there is no source", "Name a file, - for standard input, or redis://host:port.");
  if (flags.live === true && !isAddress(from))
    throw usage("--live follows a Redis, not a file", "Name it as redis://host:port.");
  if (flags.live !== true && flags.state !== undefined)
    throw usage("only a live import has a state", "Add --live, or leave out --state.");
  if (flags.kvorumDb === undefined) refuseLoneDatabase(flags.db, "--kvorum-db");
  const cluster = await clusterAt(flags.kvorumDb ?? 0);
  if (isAddress(from)) {
    const redisAt = (db: number): Promise<Server> =>
      openRedis(from, "source", { ...flags, db }, context.env, report);
    const redis = await redisAt(flags.db ?? 0);
    const others = furtherDatabases(redis.databases, flags);
    if (flags.live === true) return copyLive(redis, cluster, state, flags, report);
    const incarnation = await incarnationOf(redis);
    const route = async (db: number): Promise<Route> => ({
      source: serverSource(await redisAt(db), flags),
      target: await clusterAt(db),
    });
    const first = { source: serverSource(redis, flags), target: cluster };
    const summary = await copyOnce(first, () => Promise.all(others.map(route)), flags, report);
    // An empty source equals any target.
    checkSurvival(
      redis,
      incarnation,
      await incarnationOf(redis),
      "The copy may not be complete. Bring the data back to Redis, and import it again.",
    );
    return summary;
  }
  let folder: string | undefined;
  const scratch = (): string => (folder = mkdtempSync(join(tmpdir(), "kvorum-import-")));
  try {
    const sourceOf = await openFile(from, context.stdin, scratch, report);
    const source = sourceOf(flags.db ?? 0);
    const route = async (db: number): Promise<Route> => ({
      source: sourceOf(db),
      target: await clusterAt(db),
    });
    const further = (): Promise<Route[]> =>
      Promise.all(furtherDatabases(source.databases ?? [], flags).map(route));
    return await copyOnce({ source, target: cluster }, further, flags, report);
  } finally {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  }
}

export async function runExport(
  to: string,
  given: Flags,
  context: CliContext,
  report: TransferReport,
): Promise<string> {
  const flags = withDatabaseOf(to, given);
  if (isDatabase(flags.keyspace ?? ""))
    throw usage(
      `${flags.keyspace} is a database`,
      `Export it with ${bothFlags(databaseOfKeyspace(flags.keyspace!))}.`,
    );
  if (flags.keyspace !== undefined && (flags.kvorumDb ?? 0) !== 0)
    throw usage("only database 0 consists of keyspaces", "Leave out --keyspace or --kvorum-db.");
  if (!isAddress(to) && (flags.dryRun ?? flags.compareOnly) === true)
    throw usage(
      "--dry-run and --compare-only are for an export to Redis",
      "To compare a file: kvorum import FILE --compare-only",
    );
  if (flags.stripKeyspace === true && (flags.keyspace ?? "default") === "default")
    throw usage("--strip-keyspace has no name to take off", "Add --keyspace, with one other than default.");
  const isWhole = (flags.keyspace ?? flags.kvorumDb) === undefined;
  if (isWhole) refuseLoneDatabase(flags.db, "--kvorum-db");
  if (flags.db === undefined) refuseLoneDatabase(flags.kvorumDb, "--db");
  const clusterAt = (db: number): Promise<Server> =>
    openCluster(respAddresses(flags.address, context.env), db, report, flags.keyspace);
  const cluster = await clusterAt(flags.kvorumDb ?? 0);
  if (flags.keyspace !== undefined && !cluster.keyspaces.has(flags.keyspace))
    throw usage(`there is no keyspace ${flags.keyspace}`, "See them with: kvorum keyspace list");
  const restoring = cluster.restoring?.find((name) =>
    flags.keyspace === undefined
      ? isWhole || databaseOfKeyspace(name) === cluster.db
      : name === flags.keyspace,
  );
  if (restoring !== undefined)
    throw new CliError(
      `a restore or a deletion in ${restoring} is unfinished, so the export could lack keys`,
      "Finish it first (kvorum doctor), or name another keyspace with --keyspace.",
    );
  const hidden = cluster.db === 0 ? await hiddenKeys(cluster, flags) : new Map<string, number>();
  const counts = [...hidden].map(([name, keys]) => `${plural(keys, "key")} of default that ${name} hides`);
  if (hidden.size > 0 && flags.skipUnsupported !== true)
    throw new CliError(
      `cannot copy ${counts.join(", ")}`,
      `Nothing was written. Run \`kvorum keyspace take-over ${[...hidden.keys()][0]}\` and export again, ` +
        "or leave them out with --skip-unsupported.",
    );
  const others = await withKeys(isWhole ? cluster.databases.filter((db) => db !== 0) : [], clusterAt);
  if (flags.db !== undefined)
    for (const { db } of others.splice(0))
      report.say(`note: database ${db} is left out; export it with ${bothFlags(db)}`);
  const summary = await exportVisible(cluster, others, to, flags, context, report);
  return hidden.size === 0 ? summary : `${summary}; left out: ${counts.join(", ")}`;
}

async function withKeys(
  databases: readonly number[],
  open: (db: number) => Promise<Server>,
): Promise<Server[]> {
  const servers = await Promise.all(databases.map(open));
  const sizes = await Promise.all(servers.map(({ link }) => link.call("DBSIZE")));
  return servers.filter((_, at) => sizes[at] !== 0);
}

/** By keyspace: how many of the wanted keys no command can read. */
async function hiddenKeys({ link }: Server, flags: Flags): Promise<ReadonlyMap<string, number>> {
  const words = listOf(await link.call("KVORUM", "HIDDEN", matchOf(flags)));
  const counts = words.flatMap((word, at) =>
    at % 2 === 0 ? [[textOf(word), Number(words[at + 1])] as const] : [],
  );
  const { keyspace = "default" } = flags;
  return new Map(counts.filter(([name]) => keyspace === "default" || keyspace === name));
}

/** `others`: further databases, which keep their numbers. */
async function exportVisible(
  cluster: Server,
  others: readonly Server[],
  to: string,
  flags: Flags,
  context: CliContext,
  report: TransferReport,
): Promise<string> {
  const whole = serverSource(cluster, flags);
  const source = flags.stripKeyspace === true ? stripped(whole, `${flags.keyspace}:`.length) : whole;
  const first = { db: flags.db ?? 0, source };
  const further = others.map((other) => ({ db: other.db, source: serverSource(other, flags) }));
  if (isAddress(to)) {
    const route = async ({ db, source }: typeof first): Promise<Route> => ({
      source,
      target: await openRedis(to, "target", { ...flags, db }, context.env, report),
    });
    return copyOnce(await route(first), () => Promise.all(further.map(route)), flags, report);
  }

  const { prefix, functions, skipUnsupported } = choicesOf(flags);
  const unfit = new Findings(report, "cannot copy");
  const renamed = (key: string): string =>
    prefix + key.slice(flags.stripKeyspace === true ? `${flags.keyspace}:`.length : 0);
  const objects = new ObjectExport(cluster, renamed, report);
  let written = 0;
  async function* text(): AsyncGenerator<string> {
    yield markLine("first");
    if (functions) yield* (await source.libraries()).map(libraryLine);
    for (const server of [cluster, ...others]) {
      const [all, db] = [serverSource(server, flags), server === cluster ? first.db : server.db];
      const count = report.counter("exporting", (await all.expectedKeys?.()) ?? 0);
      const hasObjects = server.db === 0 && db === 0;
      const lastLines = hasObjects ? await objects.begin(() => all.keys()) : null;
      for await (const keys of all.keys())
        yield* linesOf(server, hasObjects ? yield* objects.take(keys, count) : keys, db, count);
      if (hasObjects) yield* linesOf(server, await objects.rest(), db, count);
      if (lastLines) yield* await lastLines();
    }
    if (unfit.keys.size > 0 && !skipUnsupported)
      throw new CliError(
        `cannot copy ${unfit.summary}`,
        "Leave them out with --skip-unsupported, or use kvorum backup.",
      );
    yield markLine("last");
  }
  async function* linesOf(
    server: Server,
    keys: readonly string[],
    db: number,
    count: Counter,
  ): AsyncGenerator<string> {
    for await (const batch of inBatches(withSiblings(server, readKeys(server, keys)))) {
      for (const item of batch) if (item.kind === "unfit") unfit.add(item.key, item.why);
      const pieces = batch.filter((item) => item.kind === "piece");
      const begun = pieces.filter(({ offset }) => offset === 0).length;
      written += begun;
      count(begun);
      yield pieces.map((piece) => pieceLine({ ...piece, key: renamed(piece.key) }, db)).join("");
    }
  }
  await saveText(to, text(), context.stdout, flags.existing === "replace");
  if (objects.unsettled.keys.size > 0)
    throw new CliError(
      `the export is written, but an import refuses it: ${plural(objects.unsettled.keys.size, "object")} ran messages meanwhile`,
      `Export again while the objects rest, or ${COPY_ADVICE}.`,
    );
  if (flags.match !== undefined && objects.objects + written === 0) report.say(`note: ${NO_MATCH}`);
  const ofObjects = objects.objects > 0 ? `${objectsText(objects.objects, objects.rows)} and ` : "";
  return `${ofObjects}${plural(written, "key")} written${unfit.keys.size > 0 ? `, ${unfit.summary} left out` : ""}`;
}

// Which databases a transfer copies, and where to.

/** Without either, every database goes to the one of the same number. */
interface DatabaseFlags {
  /** The database of Redis, or of the file. */
  readonly db?: number;
  readonly kvorumDb?: number;
}

/** The keys of one database, and the database that they go to. */
interface Route {
  readonly source: Source;
  readonly target: Server;
}

const named = (databases: readonly number[]): string =>
  `database${databases.length > 1 ? "s" : ""} ${databases.join(", ")}`;

const bothFlags = (db: number): string => `--db ${db} --kvorum-db ${db}`;

/** With a database on one side only, the other side may be meant to have the same number, or 0. */
function refuseLoneDatabase(db: number | undefined, missing: "--db" | "--kvorum-db"): void {
  if (db === undefined || db === 0) return;
  const side = missing === "--db" ? "the target" : "Kvorum";
  throw usage(
    `database ${db} is named, but not the database of ${side} that goes with it`,
    db < DATABASES
      ? `Add ${missing} ${db} to keep the number, or ${missing} 0 for database 0.`
      : `Add ${missing} with a number from 0 to ${DATABASES - 1}.`,
  );
}

/** The databases that an import copies after the first one. Refuses to leave any behind, unless asked to. */
function furtherDatabases(found: Iterable<number>, flags: DatabaseFlags & { live?: true }): number[] {
  const others = [...found].filter((db) => db !== 0).sort((a, b) => a - b);
  if (flags.db !== undefined || others.length === 0) return [];
  const beyond = others.filter((db) => db >= DATABASES);
  if (beyond.length > 0)
    throw usage(
      `the source has keys in ${named(beyond)}, and Kvorum has the databases 0 to ${DATABASES - 1}`,
      `Import one database at a time, as with --db ${beyond[0]} --kvorum-db 1.`,
    );
  if (flags.live === true)
    throw usage(
      `the source has keys in ${named(others)}, and a live import follows one database`,
      `Run one with --db 0, and one for each other: ${bothFlags(others[0]!)} --state FOLDER`,
    );
  if (flags.kvorumDb !== undefined)
    throw usage(`the source has keys in ${named(others)}`, "Choose one with --db, or leave out --kvorum-db.");
  return others;
}

/** One text for several databases. A single one is not named. */
const byDatabase = (texts: readonly (readonly [db: number, text: string])[]): string =>
  texts.length === 1 ? texts[0]![1] : texts.map(([db, text]) => `database ${db}: ${text}`).join(". ");
