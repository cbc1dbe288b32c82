/** `kvorum restore`: a backup, or a part of it, into a running cluster. */
import type { Command } from "commander";
import { plural } from "../../../core/text/plural.ts";
import { formatDuration, parseNumber } from "../../../core/text/quantities.ts";
import { isDatabase } from "../../../core/keys/databases.ts";
import { KEYSPACE_NAME } from "../../../core/text/keyspace-name.ts";
import { type ClosedKeys, DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import { missingTls } from "../../../node/cluster/safeguards.ts";
import { withRetries } from "../../../server/backup/attempts.ts";
import { describeDamage } from "../../../server/backup/damaged-keys.ts";
import { RestoreStopped } from "../../../server/backup/errors.ts";
import { floorOf, leastTokenOf } from "../../../server/backup/fencing.ts";
import { withPoint } from "../../../server/backup/point.ts";
import {
  halfRestoredNote,
  incompleteNote,
  notesAmong,
  notesText,
} from "../../../server/backup/repository/flaws.ts";
import { recordSuccessor } from "../../../server/backup/repository/successors.ts";
import { countOf, sha256, timeText } from "../../../server/backup/repository/manifest.ts";
import type { Repository } from "../../../server/backup/repository/repository.ts";
import { recordedSkips, recordSkip } from "../../../server/backup/repository/skips.ts";
import { Restore, type Restored, type Transfer } from "../../../server/backup/restore.ts";
import type { PendingWork } from "../../../server/backup/schedules.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, usage } from "../../shared/failure.ts";
import { addHelp, selector } from "../../shared/help.ts";
import {
  choosePinned,
  choosePoint,
  endsOfEarlierClusters,
  type Point,
  pointOfRun,
  refuseNeighbours,
} from "./choose.ts";
import { identityOf, KEY_OPTION, type KeyFlag, S3_HELP, withSource } from "./places.ts";
import { checkedSelection, chosenOf, maySelect, type SelectingFlags, transfersOf } from "./selecting.ts";
import { type ClusterFlags, failureOf, inSession, type Session, withClusterOptions } from "./session.ts";

interface Flags extends ClusterFlags, KeyFlag, SelectingFlags {
  readonly replace?: true;
  readonly at?: string;
  readonly tokensAbove?: string[];
  readonly users: boolean;
  readonly merge?: true;
  readonly close?: true;
  readonly dryRun?: true;
}

/** A moment that is further from the time asked for gets a note. */
const NEAR_MS = 5000;

const MAX_NAMED_OBJECTS = 20;

const collect = (text: string, earlier: readonly string[] = []): string[] => [...new Set([...earlier, text])];

export function defineRestore(restore: Command, context: CliContext): void {
  withClusterOptions(restore)
    .option("--match <pattern>", "only keys and objects (KEYSPACE:NAME) that match, as in SCAN", collect)
    .option("--prefix <text>", "only keys that begin with it, the keyspace's name included", collect)
    .option("--object <keyspace:name>", "only this served or replicated object", collect)
    .addOption(selector("--as <name>", "into a keyspace of this name"))
    .addOption(
      selector(
        "--at <time|id>",
        "the last moment kept up to this time, or the backup with this id (default: the newest)",
      ),
    )
    .option("--replace", "delete the selected keys first: all that was written to them since is lost")
    .option("--merge", "go ahead where there are keys: they stay, and missing ones are added")
    .option("--close", "with --merge: refuse clients until all keys are back, also where there are keys")
    .option("--no-users", "leave out the users")
    .option("--dry-run", "check the backup and the cluster, and write nothing")
    .option("--tokens-above <tokens>", "fencing tokens go on above these, separated by spaces", collect)
    .option(...KEY_OPTION)
    .action((source: string, flags: Flags) =>
      inSession(context, flags, (session) => run(source, checked(flags), context, session)),
    );
  addHelp(
    restore,
    [
      ["kvorum restore backups", "everything, into a new cluster"],
      ['kvorum restore backups --keyspace carts --as old --at "2h ago"', "beside the live keyspace"],
      ["kvorum restore backups --prefix carts:eu: --merge", "keys that were deleted by mistake"],
      ['kvorum restore backups --keyspace carts --replace --at "2h ago"', "roll a keyspace back"],
      ["kvorum restore backups --object accounts:ada --replace", "roll one object back"],
      ["kvorum restore backups --match '*:acme/*' --replace", "roll one tenant back"],
      ["kvorum restore - --tokens-above 0 < carts.kvorum", "from a stream, into another cluster"],
      ["kvorum restore s3://bucket/shop --key-file backup.key", "from S3, encrypted"],
    ],
    `--keyspace, --match, --prefix and --object may be repeated.\nOnly --replace changes keys that exist. After an interruption, the same command continues.\n${S3_HELP}`,
  );
}

/** Refuses flags that contradict each other. */
function checked(flags: Flags): Flags {
  const { keyspace, prefix, object, match, replace, merge } = flags;
  if (replace && merge) throw usage("--replace deletes the keys that --merge keeps", "Give one of the two.");
  if (replace && (keyspace ?? prefix ?? object ?? match) === undefined)
    throw usage(
      "--replace needs to know what to replace",
      "Name it with --keyspace, --match, --prefix or --object.",
    );
  const name = flags.as?.toLowerCase();
  if (name !== undefined && !KEYSPACE_NAME.test(name) && !isDatabase(name))
    throw usage(
      `--as: "${flags.as}" is not a keyspace's name`,
      "Use a letter, and then up to 62 letters, digits, dots, dashes and underscores.",
    );
  return checkedSelection(flags);
}

function tokenOf(text: string): number {
  const token = parseNumber(text);
  if (token !== null && Number.isSafeInteger(token) && token >= 0) return token;
  throw usage(`--tokens-above: "${text}" is not a fencing token`, "Give a whole number below 2^53.");
}

/** `ends`: the last moments of the earlier clusters. */
const ofReplacement = (ends: readonly number[], newest: string): CliError =>
  new CliError(
    "the newest backup is of a cluster that has replaced another one, and is not known to have got all its data; nothing was restored",
    `For the earlier cluster's data, add ${ends.map((time) => `--at ${timeText(time)}`).join(", or for the one before it, ")} ` +
      `(for the replacement's, --at ${newest}).`,
  );

/** `at` names the backup or moment exactly. */
const notWhole = (flaws: readonly string[], at: string): CliError =>
  new CliError(
    `this backup is not whole: ${notesText(...flaws)}; nothing was changed`,
    `Choose another one with --at (kvorum backup list), or accept this one with --at ${at}`,
  );

const tokensUnknown = (isStream: boolean): CliError =>
  new CliError(
    `${isStream ? "a stream" : "a place that cannot be written"} keeps no record of restores, so it is not known ` +
      "which fencing tokens were issued since the backup; nothing was restored",
    "Add --tokens-above with the highest token that your other systems have seen. " +
      "--tokens-above 0 will do if they check none, or if no other cluster was restored from these backups.",
  );

function usersRefused(): CliError {
  const { message, hint } = missingTls();
  return new CliError(
    `the backup has users, and ${message}; nothing was restored`,
    `Add --no-users to leave them out, or secure the cluster first. ${hint}`,
  );
}

/** Releases up to 1.1.0 did not record the moment of a restore. The newest one might mix two in the same keys. */
function checkOwned(closed: readonly ClosedKeys[], transfers: readonly Transfer[]): void {
  const left = closed.find(
    ({ keyspace, owner, replacedWith }) =>
      (owner ?? replacedWith) === undefined && transfers.some(({ into }) => into.name === keyspace),
  );
  if (left === undefined) return;
  throw new CliError(
    `a restore of ${left.keyspace} is unfinished, and the cluster does not know its moment; nothing was restored`,
    `Finish it with --merge and --at that moment (kvorum backup list), or give it up: kvorum keyspace reopen ${left.keyspace}`,
  );
}

const run = (source: string, flags: Flags, context: CliContext, session: Session): Promise<void> =>
  session.withCluster((cluster) =>
    withSource(source, flags, context, session, async (repository, isStream) => {
      const { keyspace, prefix, as, at, object, match, replace } = flags;
      const tokens = flags.tokensAbove?.flatMap((each) => each.trim().split(/\s+/)).map(tokenOf) ?? [];
      const target = await withRetries(session, () => cluster.id());
      const command = sha256(
        JSON.stringify([
          target,
          identityOf(source),
          keyspace,
          prefix?.join("\0"),
          as,
          at,
          ...((object ?? replace) ? [object?.join("\0"), replace] : []),
          ...(match ?? []),
        ]),
      );
      const isNeeded = (name: string): boolean => maySelect(flags, name);
      const closed = await withRetries(session, () => cluster.unfinished());
      const earlier = closed.find(({ owner, isStopped }) => owner?.command === command && !isStopped)?.owner;
      const unfinished = await pointOfRun(repository, earlier);
      const choose = async (): Promise<Point> =>
        unfinished ?? choosePoint(repository, keyspace ?? [], at, isNeeded);
      // A dry run has a pin of its own, so as not to remove that of a restore which is running.
      const { point, pin } = await choosePinned(repository, choose, flags.dryRun ? undefined : command);
      let isUnfinished = unfinished !== null && flags.dryRun !== true;
      try {
        const backup = { id: point.manifest.id, time: timeText(point.time) };
        const report = (facts: object, text: string): void =>
          session.say(flags.json === true ? JSON.stringify({ ...backup, ...facts }) : text);
        if (unfinished !== null) session.warn("continuing an interrupted restore");
        if (flags.json !== true)
          session.say(
            `backup ${backup.id} ${point.time === point.manifest.time ? "of" : "with changes up to"} ${backup.time}`,
          );
        if (point.isInGap || point.shortfall > NEAR_MS)
          session.warn(
            `note: ${point.isInGap ? "no changes were recorded at that time, so " : ""}` +
              `the last moment kept is ${formatDuration(point.shortfall)} before the time asked for`,
          );

        const isWhole = (keyspace ?? prefix ?? match ?? as) === undefined;
        if (at !== backup.id && unfinished === null)
          await refuseNeighbours(repository, point.manifest, target);
        if (at === undefined && unfinished === null) {
          const ends = await endsOfEarlierClusters(repository, point.manifest, keyspace ?? [], isNeeded);
          if (ends.length > 0) throw ofReplacement(ends, backup.time);
        }
        const kept = await (await repository.outlines(point.manifest, point.time)).at(point.time, isNeeded);
        const chosen = chosenOf(
          [...kept.values()].flatMap((each) => each?.spec.name ?? []),
          flags,
        );
        const only = isWhole ? undefined : [...chosen.keys()];
        await withPoint(repository, { ...point, only }, session, async (chunks, manifest) => {
          const transfers = transfersOf(manifest, flags);
          if (at === undefined && !replace) checkOwned(closed, transfers);
          const isSource = manifest.cluster === target;
          // A shard that the object has never left counts on by itself.
          const mustSkip = object === undefined || as !== undefined || !isSource;
          const known = mustSkip
            ? { counts: [countOf(point.manifest), ...(await repository.counts())], moment: countOf(manifest) }
            : { counts: [] };
          const history = await withRetries(session, () =>
            cluster.history(transfers[0]?.saved.spec.name ?? DEFAULT_KEYSPACE),
          );
          const lastBackup = history.lastBackup ?? 0;
          const original = isSource && as !== undefined ? history.floor : 0;
          const fencing = {
            ...known,
            skips: await recordedSkips(repository.storage, target),
            tokens,
            isSource,
            lastBackup,
            original,
            now: Date.now(),
          };
          const floor = floorOf(fencing);
          const plan = {
            manifest,
            transfers,
            code: isWhole,
            users: isWhole && flags.users,
            ...(history.users && { usersBefore: history.users }),
            command,
            merges: !replace && flags.merge === true,
            replaces: replace === true,
            closesAll: flags.close === true,
            floor,
            leastToken: leastTokenOf(fencing, floor),
            ...(match &&
              !keyspace && { matchEverywhere: [...new Set(transfers.flatMap((each) => each.match!))] }),
          };
          if (plan.users && manifest.users.length > 0 && history.refusesUsers) throw usersRefused();
          const restore = new Restore(cluster, chunks, plan, session);
          await restore.check();
          const exactly = point.time === point.manifest.time ? backup.id : backup.time;
          // One tenant's restore must not hold up another's: the backup does not say which keys it lacks.
          const tolerated =
            (prefix ?? match ?? object) === undefined ? [] : notesAmong(manifest, [incompleteNote]);
          const flaws = [
            ...(await repository.flaws(manifest, backup.id)).filter((each) => !tolerated.includes(each)),
            // A replacement deletes keys, so a doubt is enough.
            ...(replace ? notesAmong(manifest, [halfRestoredNote]) : []),
          ];
          if (flaws.length > 0 && at !== exactly && unfinished === null) throw notWhole(flaws, exactly);
          const canRecord = !isStream && pin.isHeld;
          if (!isSource && !canRecord && tokens.length === 0) throw tokensUnknown(isStream);
          const { keyspaces: names, pendingWork, countingTables } = restore;
          const forecast = pendingWork.length > 0 && { pendingWork };
          if (forecast)
            session.say(
              forecastOf(pendingWork, plan.merges),
              match && !flags.json ? context.stdout : context.stderr,
            );
          if (countingTables.length > 0)
            session.warn(
              `note: ${plan.merges ? "in the objects that are missing, " : ""}add() will repeat the keys that it ` +
                `has returned since the backup, in the tables ${countingTables.join(", ")}`,
            );
          const selected = (match ?? object ?? prefix)?.map((each) => `"${each}"`).join(", ");
          if (flags.dryRun === true)
            return report(
              { wouldRestore: names, ...forecast },
              `would ${replace ? "replace" : "restore"} ${selected === undefined ? "" : `${selected} in `}${names.join(", ")}; nothing was written`,
            );
          // Any later restore outruns the source's own skip, unless the operator has raised it.
          if (canRecord && (!isSource || tokens.length > 0))
            await recordSkip(repository.storage, target, { time: fencing.now, commandNumber: floor });
          await restore.close();
          isUnfinished = true;
          const result = await runResumably(restore, repository, point, replace === true);
          isUnfinished = false;
          if (canRecord && !isSource && (prefix ?? match ?? object ?? as) === undefined) {
            const restored = transfers.map(({ into }) => into.name);
            await recordSuccessor(
              repository.storage,
              target,
              floor,
              isWhole && manifest.whole ? null : restored,
            );
          }
          const leftOut = manifest.users.flatMap(({ name }) =>
            history.users?.includes(name) === false && !result.users.includes(name) ? name : [],
          );
          if (plan.users && leftOut.length > 0)
            result.notes.push(
              `users left out, since they may have been deleted: ${leftOut.join(", ")} (kvorum user add)`,
            );
          if (!isSource)
            result.notes.push(
              "if it replaces a lost cluster, take a new backup of this cluster, to record how far its fencing tokens have skipped",
            );
          if (
            !replace &&
            result.keyspaces.every(({ restored, kept, expired }) => restored + kept + expired === 0)
          ) {
            result.notes.push(
              "there were no keys at that moment; `kvorum backup list` shows earlier ones for --at",
            );
          }
          report({ ...result, ...forecast }, textOf(result));
          if (restore.busyObjects.size > 0) throw stillDeleted([...restore.busyObjects], backup.time);
          if (restore.emptyCollections.size > 0) throw lacksDamaged(restore.emptyCollections);
        });
      } catch (error) {
        if (error instanceof CliError || !(await repository.isRemoved(point.manifest.id))) throw error;
        throw new CliError(
          `the backup ${point.manifest.id} was removed while it was being checked`,
          "Repeat the command, or choose another backup with --at.",
          EXIT.failed,
          error,
        );
      } finally {
        // The command that continues the restore needs the same backup.
        await (isUnfinished ? pin.leave() : pin.remove());
      }
    }),
  );

function runResumably(
  restore: Restore,
  repository: Repository,
  point: Point,
  replaces: boolean,
): Promise<Restored> {
  return restore.run().catch(async (error: unknown) => {
    if (error instanceof RestoreStopped) throw error;
    const { message, advice, exitCode } = failureOf(error);
    if (restore.isFinishing)
      throw new CliError(
        `the restore is incomplete, or the answer to its last step was lost: ${message}`,
        `${advice} If its keys are still closed (kvorum doctor), repeat the command, as an administrator of the backup ` +
          "if it now asks for a login. If they are open, make sure of timers and users: " +
          `repeat it with --merge --at ${timeText(point.time)}, which also brings back keys that were deleted since.` +
          (replaces ? " Leave out --replace: it would delete what was written since." : ""),
        exitCode,
        error,
      );
    if (await repository.isRemoved(point.manifest.id))
      throw new CliError(
        `the restore is incomplete: the backup ${point.manifest.id} was removed while it was being read`,
        replaces
          ? "Run `kvorum keyspace reopen`, and repeat the command with --at and a backup from before this restore."
          : "To add the missing keys from the newest backup, run `kvorum keyspace reopen`, and repeat the command " +
              "with --merge and without --at. " +
              "For the keys of one moment, restore into an empty cluster or keyspace.",
        exitCode,
        error,
      );
    throw new CliError(
      `the restore is incomplete: ${message}`,
      `${advice} Its keys stay closed (kvorum doctor). ` +
        `To continue, repeat the command. If it then chooses another moment, repeat it with ${replaces ? "" : "--merge "}--at ${timeText(point.time)}`,
      exitCode,
      error,
    );
  });
}

const forecastOf = (work: readonly PendingWork[], merges: boolean): string =>
  [
    `${merges ? "in the objects that are missing, " : ""}this will run, even if it has run since the backup:`,
    ...work.map(
      ({ keyspace, kind, method, count, due }) =>
        `  ${keyspace}: ${merges ? "up to " : ""}${plural(count, kind)}${method === null ? "" : ` ${method}()`}` +
        (kind === "timer" ? `, ${due} due at once` : ""),
    ),
  ].join("\n");

const stillDeleted = (objects: readonly string[], time: string): CliError =>
  new CliError(
    `not restored: ${plural(objects.length, "deleted object")} whose messages or triggers have yet to run: ` +
      `${objects.slice(0, MAX_NAMED_OBJECTS).join(", ")}${objects.length > MAX_NAMED_OBJECTS ? ", …" : ""}`,
    `Once that work is done or discarded (kvorum object waiting), repeat the command with --merge --at ${time}. ` +
      "--object with --replace gives the work up.",
  );

const lacksDamaged = (keys: ReadonlySet<string>): CliError =>
  new CliError(
    `the restore has ended, but has left out ${describeDamage(keys)}`,
    "All other keys are restored. Restore these with --prefix, --merge and an earlier --at.",
  );

const textOf = ({ keyspaces, users, notes }: Restored): string =>
  [
    ...keyspaces.map(
      ({ name, removed, restored, kept, expired }) =>
        `${name}: ${removed === undefined ? "" : `${plural(removed, "key")} deleted, `}${plural(restored, "key")} restored` +
        `${kept > 0 ? `, ${kept} already there` : ""}${expired > 0 ? `, ${expired} expired` : ""}`,
    ),
    ...(users.length > 0 ? [`users restored: ${users.join(", ")}`] : []),
    ...notes.map((note) => `note: ${notesText(note)}`),
  ].join("\n");
