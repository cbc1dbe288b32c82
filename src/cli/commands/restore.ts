/** `kvorum restore`: a backup, or a part of it, into a running cluster. */
import type { Command } from "commander";
import type { Manifest } from "../../backup/manifest.ts";
import { keyPrefixOf, type Plan, Restore, type Restored } from "../../backup/restore.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import { chooseBackup, timeText } from "../backup/choose.ts";
import { withCluster } from "../backup/remote.ts";
import {
  collectNames,
  failureOf,
  inSession,
  RETRY_OPTION,
  type Session,
  withSource,
} from "../backup/session.ts";
import type { CliContext } from "../context.ts";
import { CliError, usage } from "../failure.ts";
import { addHelp, URL_OPTION } from "../help.ts";
import { nodeUrls } from "../http-client.ts";
import { plural } from "../text/units.ts";

interface Flags {
  readonly url?: string;
  readonly keyspace?: string[];
  readonly prefix?: string;
  readonly as?: string;
  readonly at?: string;
  readonly retryFor?: string;
  readonly users: boolean;
  readonly merge?: true;
  readonly dryRun?: true;
  readonly json?: true;
}

const PREFIX_ADVICE = "Write the start of the keys as Redis clients see them, without wildcards: carts:eu:";

export function defineRestore(restore: Command, context: CliContext): void {
  restore
    .option(...URL_OPTION)
    .option("--keyspace <names>", "only these", collectNames)
    .option("--prefix <text>", "only keys that begin with it, the keyspace's name included")
    .option("--as <name>", "into a keyspace of this name")
    .option(
      "--at <time|id>",
      "the last backup up to this time, or the one with this id (default: the newest)",
    )
    .option("--merge", "go ahead where there are keys: they stay, and missing ones are added")
    .option("--no-users", "leave out the users")
    .option("--dry-run", "check the backup and the cluster, and write nothing")
    .option(...RETRY_OPTION)
    .option("--json", "print JSON")
    .action((source: string, flags: Flags) =>
      inSession(context, flags.retryFor, (session) => run(source, flags, context, session)),
    );
  addHelp(
    restore,
    [
      ["kvorum restore backups", "everything, into a new cluster"],
      ['kvorum restore backups --keyspace carts --as old --at "2h ago"', "beside the live keyspace"],
      ["kvorum restore backups --prefix carts:eu: --merge", "keys that were deleted by mistake"],
      ["kvorum restore - < carts.kvorum", "from a stream"],
    ],
    "A key that exists is never replaced.",
  );
}

function planOf(manifest: Manifest, flags: Flags): Plan {
  const prefix = Buffer.from(flags.prefix ?? "").toString("latin1");
  let chosen = manifest.keyspaces.filter(({ spec }) => flags.keyspace?.includes(spec.name) ?? true);
  if (flags.prefix !== undefined) {
    chosen = chosen.filter(({ spec }) => prefix !== "" && prefix.startsWith(keyPrefixOf(spec.name)));
    if (chosen.length > 1) chosen = chosen.filter(({ spec }) => spec.name !== DEFAULT_KEYSPACE);
    if (chosen.length === 0)
      throw usage(`--prefix: "${flags.prefix}" lies in none of the keyspaces`, PREFIX_ADVICE);
  }
  if (flags.as !== undefined && chosen.length !== 1)
    throw usage("--as renames one keyspace", "Name it with --keyspace.");
  const transfers = chosen.map((saved) => ({
    saved,
    prefix,
    into: { ...saved.spec, name: flags.as?.toLowerCase() ?? saved.spec.name },
  }));
  const isWhole = (flags.keyspace ?? flags.prefix ?? flags.as) === undefined;
  return { manifest, transfers, code: isWhole, users: isWhole && flags.users, merges: flags.merge === true };
}

const run = (source: string, flags: Flags, context: CliContext, session: Session): Promise<void> =>
  withCluster(nodeUrls(flags.url, context.env), (endpoint) =>
    withSource(source, context, session, async (repository) => {
      const plan = planOf(await chooseBackup(repository, flags.keyspace ?? [], flags.at), flags);
      const backup = { id: plan.manifest.id, time: timeText(plan.manifest.time) };
      const report = (facts: object, text: string): void =>
        session.say(flags.json === true ? JSON.stringify({ ...backup, ...facts }) : text);
      const restore = new Restore(endpoint, repository, plan, session);
      if (flags.json !== true) session.say(`backup ${backup.id} of ${backup.time}`);
      await restore.check();
      if (flags.dryRun === true) {
        const names = plan.transfers.map(({ into }) => into.name);
        report({ wouldRestore: names }, `would restore ${names.join(", ")}; nothing was written`);
        return;
      }
      const result = await restore.run().catch((error: unknown) => {
        const { message, advice, exitCode } = failureOf(error);
        throw new CliError(
          `the restore is incomplete: ${message}`,
          `${advice} To continue, repeat the command with --merge --at ${backup.id}`,
          exitCode,
          error,
        );
      });
      if (
        flags.prefix !== undefined &&
        result.keyspaces.every(({ restored, kept, expired }) => restored + kept + expired === 0)
      )
        throw new CliError(
          `no key of this backup begins with "${flags.prefix}"`,
          `Choose an earlier one with --at. ${PREFIX_ADVICE}`,
        );
      report(result, textOf(result));
    }),
  );

const textOf = ({ keyspaces, users, notes }: Restored): string =>
  [
    ...keyspaces.map(
      ({ name, restored, kept, expired }) =>
        `${name}: ${plural(restored, "key")} restored${kept > 0 ? `, ${kept} already there` : ""}${expired > 0 ? `, ${expired} expired` : ""}`,
    ),
    ...(users.length > 0 ? [`users restored: ${users.join(", ")}`] : []),
    ...notes.map((note) => `note: ${note}`),
  ].join("\n");
