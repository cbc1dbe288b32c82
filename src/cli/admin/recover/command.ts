/** `kvorum recover`: a new cluster from what is left of one that has lost its majority. */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, statSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import type { Command } from "commander";
import { plural } from "../../../core/text/plural.ts";
import { type Address, DiskError, PEER_VERSION } from "../../../core/world.ts";
import { lockDirectory } from "../../../io/storage/directory.ts";
import { type Fence, FENCE_FILE, readFence, writeFence } from "../../../io/storage/fence.ts";
import { type Catalog, clusterVersion } from "../../../node/catalog/state.ts";
import { examine, newestCatalog } from "../../../node/lifecycle/recovery/examine.ts";
import type { Examination } from "../../../node/lifecycle/recovery/losses.ts";
import { promised } from "../../../node/lifecycle/recovery/offline-records.ts";
import { rebuild, type Rebuilt } from "../../../node/lifecycle/recovery/rebuild.ts";
import type { Survivor } from "../../../node/lifecycle/recovery/survivor.ts";
import { listOf } from "../../../node/report/phrases.ts";
import { formatAddress } from "../../../server/options/notation.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { addHelp, wordList } from "../../shared/help.ts";
import { loadOptions } from "../../shared/options/load.ts";
import { printable } from "../../shared/text/printable.ts";
import {
  nodeDirectories,
  offlineWorldAt,
  type OpenCopy,
  SCRATCH_OPTION,
  withCopies,
} from "../doctor/directories.ts";
import { whyUnusable } from "../doctor/directory-checks.ts";
import { during, problemsText, shardsText } from "../doctor/text.ts";
import { checkReplaceable, finishInPlace, keepOwner, recoverInPlace } from "./in-place.ts";

interface RecoverFlags {
  readonly inPlace?: true;
  readonly into?: string;
  readonly confirm?: string;
  readonly name?: string;
  readonly assumeDown?: readonly string[];
  readonly fence?: true;
  readonly rehearsal?: true;
  readonly skipDamaged?: true;
  readonly scratch?: string;
  readonly json?: true;
}

export function defineRecover(recover: Command, context: CliContext): void {
  recover
    .option("--in-place", "the new cluster's first node replaces the data of the first directory")
    .option("--into <path>", "or it gets this data directory, new or empty, and the old data stays")
    .option(
      "--confirm <word>",
      "accept the losses, by the word that the report ends with; without it nothing changes",
      (word) => word.trim().toLowerCase(),
    )
    .option("--name <name>", "of the new node (default: that of the first directory)", nodeName)
    .option("--assume-down <nodes>", "old nodes at whose addresses something else listens now", wordList)
    .option("--fence", "a real recovery: stop every old node that returns, even a majority")
    .option("--rehearsal", "or a trial on a copy: leave the old cluster running")
    .option("--skip-damaged", "go on without directories that are damaged")
    .option(...SCRATCH_OPTION)
    .option("--json", "print JSON, with every shard and transaction")
    .action(async (paths: string[], flags: RecoverFlags) => {
      if (flags.into !== undefined && flags.inPlace === true)
        throw usage("--into and --in-place name two places for one node", "Give one of the two.");
      if (flags.fence === true && flags.rehearsal === true)
        throw usage("--fence would stop the cluster that --rehearsal leaves running", "Give one of the two.");
      if (flags.into !== undefined) refuseUsed(flags.into);
      else if (flags.confirm !== undefined && flags.inPlace !== true)
        throw usage(
          "--confirm needs --into or --in-place",
          "--into names a new directory for the recovered node. --in-place replaces the data of the first one.",
        );
      const directories = nodeDirectories(paths);
      await withCopies(flags.scratch ?? tmpdir(), context, async (open) => {
        if (!(await resume(directories[0]!, flags, context))) await run(directories, open, flags, context);
      });
    });
  addHelp(
    recover,
    [
      ["kvorum recover /var/lib/kvorum", "show what is left, and what would be lost"],
      ["kvorum recover /var/lib/kvorum --in-place --fence --confirm WORD", "make it a new cluster"],
      ["kvorum recover n1 n4 --into new --fence --confirm WORD", "make a new cluster of the best of both"],
      ["kvorum recover copy --in-place --rehearsal --confirm WORD", "practise beside production"],
    ],
    [
      "The last resort: acknowledged writes may be lost. If the nodes can be brought back, do that instead.",
      "Stop all nodes first, and bring all directories that are left to one machine. See docs/operating/recovery.md.",
    ].join("\n"),
  );
}

const nodeName = (text: string): string =>
  loadOptions({ flags: new Map([["name", text]]), env: {}, configFile: undefined }).options.name;

/**
 * The confirmation word. It accepts the losses of one report, so it is invalid once a directory is omitted or
 * skipped.
 */
function wordOf(survivors: readonly Survivor[]): string {
  const nodes = survivors.map(({ identity: { cluster, node } }) => `${cluster}/${node}`).sort();
  return `replace-${createHash("sha256").update(nodes.join()).digest("hex").slice(0, 8)}`;
}

/** Returns whether an earlier run of this command had got so far that it is complete now. */
async function resume(
  directory: string,
  { inPlace, confirm: word, json }: RecoverFlags,
  { stdout }: CliContext,
): Promise<boolean> {
  if (inPlace !== true || word === undefined) return false;
  const recovered = await finishInPlace(directory, word).catch((error: unknown) => {
    if (error instanceof CliError) throw error;
    throw new CliError(`${directory}: ${messageOf(error)}`, whyUnusable(error).advice, EXIT.failed, error);
  });
  if (recovered === null) return false;
  stdout.write(
    json === true
      ? `${JSON.stringify({ word, recovered }, null, 2)}\n`
      : printable(nextSteps(recovered, undefined)),
  );
  return true;
}

async function run(
  directories: readonly string[],
  open: OpenCopy,
  flags: RecoverFlags,
  context: CliContext,
): Promise<void> {
  const { stdout, style } = context;
  const opened = await openAll(directories, open, flags, context);
  const survivors = [...opened.values()];
  const catalog = await newestCatalog(survivors);
  if (catalog.keyspaces.length === 0)
    throw new CliError(
      "none of these directories holds data of a cluster",
      "Name those of other nodes, or restore a backup.",
    );
  if (flags.inPlace === true) {
    if (!opened.has(directories[0]!))
      throw usage(
        `--in-place: ${directories[0]!} is left out`,
        "Name an intact directory first, or use --into.",
      );
    checkReplaceable(directories[0]!);
  }
  const { cluster } = survivors[0]!.identity;
  const word = wordOf(survivors);
  if (flags.confirm !== undefined && flags.confirm !== word)
    throw usage(
      `--confirm: "${flags.confirm}" is not the word for these directories`,
      "Run it without --confirm: the report ends with the word.",
    );
  // Neither is a safe default: one lets two clusters serve, and the other lets a rehearsal stop production.
  const hasPurpose = (flags.fence ?? flags.rehearsal) !== undefined;
  if (flags.confirm !== undefined && !hasPurpose)
    throw usage(
      "--confirm needs --fence or --rehearsal",
      "In a real recovery, add --fence, which stops old nodes that return. To practise on a copy, add --rehearsal.",
    );
  await refuseWhileRunning(catalog, flags.assumeDown ?? []);

  const examination = await during("applying the logs", context, (onShard) =>
    examine(survivors, catalog, onShard),
  );
  const { shards, transactions, problems } = examination;
  const left = survivors.map(({ identity }) => identity.name);
  const lost = catalog.nodes
    .filter(({ id }) => !survivors.some(({ identity }) => identity.node === id))
    .map(({ name }) => name);
  const users = catalog.users.map(({ name }) => name);
  if (flags.json !== true) {
    const kept = `${plural(examination.catalog.keyspaces.length, "keyspace")} and ${plural(users.length, "user")}`;
    stdout.write(
      printable(
        `Cluster ${cluster}, with ${kept}. Left: ${listOf(left)}. Lost: ${listOf(lost) || "no node"}.\n\n`,
      ),
    );
    stdout.write(`${shardsText(shards, style)}\n${problemsText(problems, style)}\n`);
  }
  // Also without --in-place, since the report then proposes it.
  if (flags.into === undefined && clusterVersion(catalog) < PEER_VERSION)
    context.stderr.write(
      "warning: --in-place ends the way back to the older release, also in a held upgrade: it replaces the old data " +
        "with data of this release. To keep the old data, copy the directory first, or use --into.\n",
    );

  const recovered =
    flags.confirm === undefined
      ? null
      : await during(`writing ${flags.into ?? directories[0]!}`, context, (onShard) => {
          const sources = [...opened.keys()];
          const build = (into: string): Promise<Rebuilt> =>
            replace(examination, sources, { ...flags, into }, context, onShard);
          return flags.into === undefined ? recoverInPlace(sources, word, build) : build(flags.into);
        });
  if (flags.json === true)
    stdout.write(
      `${JSON.stringify({ cluster, left, lost, users, shards, transactions, problems, word, recovered }, null, 2)}\n`,
    );
  else if (recovered !== null) stdout.write(printable(nextSteps(recovered, flags.into)));
  else
    stdout.write(
      `Nothing was changed. To accept this, add: ` +
        `${(flags.into ?? flags.inPlace) === undefined ? "--in-place (or --into NEW_DIRECTORY) " : ""}` +
        `${hasPurpose ? "" : "--fence (or --rehearsal) "}--confirm ${word}\n`,
    );
}

async function openAll(
  directories: readonly string[],
  open: OpenCopy,
  flags: RecoverFlags,
  context: CliContext,
): Promise<ReadonlyMap<string, Survivor>> {
  const opened = new Map<string, Survivor>();
  for (const directory of directories) {
    const survivor = await during(`reading ${directory}`, context, () => open(directory)).catch(
      (error: unknown) => {
        const { code, text, advice } = whyUnusable(error);
        const isDamaged = code.endsWith("-damaged");
        if (isDamaged && flags.skipDamaged === true) return `${text} It is not fenced: move it away.`;
        throw new CliError(
          `${directory}: ${text}`,
          isDamaged ? "Go on without it by --skip-damaged, or restore a backup." : advice,
          EXIT.failed,
          error,
        );
      },
    );
    if (survivor === null || typeof survivor === "string") {
      const why = survivor ?? "Its node belongs to no cluster.";
      context.stderr.write(printable(`warning: ${directory} is left out. ${why}\n`));
      continue;
    }
    for (const [other, { identity }] of opened) {
      if (identity.cluster !== survivor.identity.cluster)
        throw usage(
          `${other} and ${directory} belong to different clusters`,
          "`kvorum doctor DIRECTORY` shows whose each is.",
        );
      if (identity.node === survivor.identity.node)
        throw usage(`${other} and ${directory} are copies of one node`, "Name only the newer one.");
    }
    opened.set(directory, survivor);
  }
  return opened;
}

/** Only the leftovers of an interrupted attempt may be overwritten. */
function refuseUsed(into: string): void {
  if (into === "") throw usage("--into is empty", "Name a new or empty directory.");
  if (!existsSync(into)) return;
  if (!statSync(into).isDirectory())
    throw usage(`--into: ${into} is a file`, "Name a new or empty directory.");
  if (readFence(offlineWorldAt(into).disk)?.why === "unfinished") return;
  if (readdirSync(into).some((name) => !["lost+found", "lock", `${FENCE_FILE}.tmp`].includes(name)))
    throw usage(`--into: ${into} is not empty`, "Name a new or empty directory.");
}

async function replace(
  examination: Examination,
  directories: readonly string[],
  flags: RecoverFlags,
  { stderr }: CliContext,
  onShard: (done: number, total: number) => void,
): Promise<Rebuilt> {
  const fenceSurvivors = async (fence: Fence): Promise<void> => {
    const write = async (directory: string, content: Fence): Promise<void> => {
      await promised((done) => writeFence(offlineWorldAt(directory).disk, content, done));
      await keepOwner(directory, [FENCE_FILE]);
    };
    if (flags.inPlace === true) await write(directories[0]!, { ...fence, why: "staging" });
    if (flags.rehearsal === true) return;
    // A failing disk is often mounted read-only, which must not stand in the way.
    for (const directory of directories.slice(flags.inPlace === true ? 1 : 0))
      await write(directory, fence).catch((error: unknown) =>
        stderr.write(
          printable(`warning: never start ${directory} again; it could not be fenced: ${messageOf(error)}\n`),
        ),
      );
  };
  const into = resolve(flags.into!);
  const lock = await lockDirectory(into);
  try {
    // Again, as the examination may have taken long.
    refuseUsed(into);
    await refuseWhileRunning(examination.catalog, flags.assumeDown ?? []);
    return await rebuild(
      examination,
      offlineWorldAt(into),
      { name: flags.name ?? examination.survivors[0]!.identity.name, fence: flags.fence === true },
      fenceSurvivors,
      onShard,
    );
  } catch (error) {
    if (!(error instanceof DiskError) || error.kind !== "full") throw error;
    throw new CliError(
      `there is not enough room to write ${into}`,
      "Make room on its volume and on that of --scratch, and run this again.",
      EXIT.failed,
      error,
    );
  } finally {
    await lock.release();
  }
}

const nextSteps = ({ cluster, name }: Rebuilt, into: string | undefined): string =>
  [
    `Made cluster ${cluster}, whose only node is ${name}. Next:`,
    into === undefined
      ? `  1. Start ${name} as before.`
      : `  1. Make sure that the node's user owns ${resolve(into)}, and start ${name} with that data directory.`,
    `     If it has a --cluster-id, or no --initial that names other nodes, give it --cluster-id ${cluster}.`,
    "  2. Start the other nodes with empty data directories and --join. They get their replicas by themselves.",
    `     If they have a --cluster-id, change it to ${cluster} too.`,
    "  3. Run `kvorum doctor` until no replica is missing or behind, and restart the applications.",
    "Keep the lost machines off: --fence stops them only once the new cluster reaches them.\n",
  ].join("\n");

const CONNECT_TIMEOUT_MS = 3000;

/**
 * Checks that the nodes of a cluster being replaced are really down. A bare connection suffices, so no
 * certificate or login is needed.
 *
 * `assumedDown`: names of nodes at whose addresses something else listens.
 */
async function refuseWhileRunning(
  { nodes, systemVoters }: Catalog,
  assumedDown: readonly string[],
): Promise<void> {
  const names = nodes.map(({ name }) => name);
  const unknown = assumedDown.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw usage(`--assume-down: there is no node "${unknown}"`, `The nodes were ${names.join(", ")}.`);
  const answers = await Promise.all(
    nodes.map(async ({ name, peer }) => !assumedDown.includes(name) && (await listens(peer))),
  );
  const running = nodes.filter((_, at) => answers[at]);
  if (running.length === 0) return;
  const who = listOf(running.map(({ name, peer }) => `${name} (${formatAddress(peer)})`));
  const otherwise = "If something else listens there, say so with --assume-down.";
  if (2 * running.filter(({ id }) => systemVoters.includes(id)).length > systemVoters.length)
    throw new CliError(
      `a majority of the old cluster still answers: ${who}`,
      `It may need no recovery: ask \`kvorum doctor\`. To recover all the same, stop all nodes first. ${otherwise}`,
    );
  throw new CliError(
    `part of the old cluster still answers: ${who}`,
    `Stop all nodes, and name their data directories too: they may have newer data. ${otherwise}`,
  );
}

const listens = ({ host, port }: Address): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect({ host, port, timeout: CONNECT_TIMEOUT_MS });
    for (const event of ["connect", "error", "timeout"])
      socket.once(event, () => {
        socket.destroy();
        resolve(event === "connect");
      });
  });
