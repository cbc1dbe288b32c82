/**
 * Puts a recovered node in the place of a survivor. Everything happens inside its data directory, which may be a
 * mount point.
 *
 * 1. The new node is written to `recovering`, and opened once. After a crash the next attempt starts over.
 * 2. The fence changes to `swapping`. From then on the old files are not needed.
 * 3. The new files replace the old ones. Each step can be repeated.
 * 4. The fence is renamed to `recovered.json`, which lets the node start, and tells a repetition that all is done.
 */
import { existsSync, lstatSync, readFileSync, statSync } from "node:fs";
import { lchown, readdir, rename, rm } from "node:fs/promises";
import { join, relative, sep } from "node:path";
import { invariant } from "../../../core/assert.ts";
import { decodeChecked } from "../../../io/storage/checked-json.ts";
import { holdDirectory } from "../../../io/storage/directory.ts";
import { FENCE_FILE, readFence, type Swap, writeFence } from "../../../io/storage/fence.ts";
import { syncFolder } from "../../../io/world/platform/files.ts";
import { promised } from "../../../node/lifecycle/recovery/offline-records.ts";
import type { Rebuilt } from "../../../node/lifecycle/recovery/rebuild.ts";
import { closeOffline, openSurvivor } from "../../../node/lifecycle/recovery/survivor.ts";
import { processesDirectory } from "../../../server/options/process-plan.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { offlineWorldAt } from "../doctor/directories.ts";

const STAGING = "recovering";
const RECEIPT = "recovered.json";
const IDENTITY = "identity.json";
const PARTS = ["log", "state", IDENTITY];
/** Notes of the old node, which the new one must not take for its own. */
const OUTDATED = /^(damaged|running|starts\.json|quarantine-[0-9a-f]+)$/;

const remove = (path: string): Promise<void> => rm(path, { recursive: true, force: true, maxRetries: 3 });

export function checkReplaceable(directory: string): void {
  for (const path of ["log", "state"].map((part) => join(directory, part))) {
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats !== undefined && (stats.isSymbolicLink() || stats.dev !== statSync(directory).dev))
      throw usage(`--in-place: ${path} is a link, or a volume of its own`, "Use --into.");
  }
  const user = process.geteuid?.() ?? 0;
  if (user !== 0 && user !== statSync(join(directory, IDENTITY)).uid)
    throw usage(
      `--in-place: ${directory} belongs to another user`,
      "Run this as the node's user, or as root.",
    );
}

/** Gives files that root has written to the owner of the node in `directory`. */
export async function keepOwner(directory: string, paths: readonly string[]): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  // The root of a volume often belongs to somebody else.
  const { uid, gid } = statSync(join(directory, IDENTITY));
  for (const path of paths) await lchown(join(directory, path), uid, gid);
}

/** The caller holds the locks of all `survivors`, of which the first is replaced. */
export async function recoverInPlace(
  survivors: readonly string[],
  word: string,
  build: (into: string) => Promise<Rebuilt>,
): Promise<Rebuilt> {
  const directory = survivors[0]!;
  const recovered = await stage(directory, build);
  const absorbed = survivors
    .filter((path) => path.startsWith(processesDirectory(directory) + sep))
    .map((path) => relative(directory, path));
  const swap: Swap = { why: "swapping", word, recovered, absorbed };
  await promised((done) => writeFence(offlineWorldAt(directory).disk, swap, done));
  await keepOwner(directory, [FENCE_FILE]);
  await swapIn(directory, swap);
  return recovered;
}

async function stage(directory: string, build: (into: string) => Promise<Rebuilt>): Promise<Rebuilt> {
  const staging = join(directory, STAGING);
  await remove(staging);
  try {
    const recovered = await build(staging);
    const opened = await openSurvivor(offlineWorldAt(staging), { kept: () => null });
    invariant(opened !== null, "a recovered node belongs to its cluster");
    await closeOffline(opened.storage);
    const paths = ["", ...(await readdir(staging, { recursive: true }))].map((path) => join(STAGING, path));
    await keepOwner(directory, paths);
    for (const folder of [staging, directory]) await syncFolder(folder);
    return recovered;
  } catch (error) {
    await remove(staging);
    throw error;
  }
}

async function swapIn(directory: string, { absorbed, recovered }: Swap): Promise<void> {
  const staging = join(directory, STAGING);
  // The identity moves last. Without it, missing parts would pass for moved ones.
  if (![staging, directory].some((folder) => clusterIn(folder) === recovered.cluster))
    throw new CliError(
      `the recovered node is missing from ${staging}; nothing was changed`,
      "Put that folder back, recover from the directories of other nodes, or restore a backup.",
    );
  for (const part of PARTS.filter((each) => existsSync(join(staging, each)))) {
    await remove(join(directory, part));
    await rename(join(staging, part), join(directory, part));
    for (const folder of [directory, staging]) await syncFolder(folder);
  }
  const outdated = (await readdir(directory)).filter((name) => OUTDATED.test(name));
  for (const path of [...outdated, ...absorbed, STAGING]) await remove(join(directory, path));
  if (absorbed.length > 0) await syncFolder(processesDirectory(directory));
  await syncFolder(directory);
  await rename(join(directory, FENCE_FILE), join(directory, RECEIPT));
  await syncFolder(directory);
}

function fieldsOf(path: string): object | null {
  const reading = existsSync(path) ? decodeChecked(readFileSync(path)) : null;
  return reading?.type === "fields" ? reading.fields : null;
}

const clusterIn = (directory: string): string | undefined =>
  (fieldsOf(join(directory, IDENTITY)) as { readonly cluster?: string } | null)?.cluster;

/** Completes the recovery with this word, if it had got beyond step 2. Null: it has to start over. */
export async function finishInPlace(directory: string, word: string): Promise<Rebuilt | null> {
  const { disk } = offlineWorldAt(directory);
  if (readFence(disk)?.why === "swapping") {
    const lock = await holdDirectory(directory);
    try {
      const fence = readFence(disk);
      if (fence?.why === "swapping" && fence.word === word) await swapIn(directory, fence);
    } finally {
      await lock.release();
    }
  }
  const receipt = fieldsOf(join(directory, RECEIPT)) as Swap | null;
  if (receipt?.word !== word || readFence(disk) !== null) return null;
  return clusterIn(directory) === receipt.recovered.cluster ? receipt.recovered : null;
}
