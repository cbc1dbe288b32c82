/**
 * Opens the data directories of stopped nodes. LevelDB and the log repair what they open, so only copies are
 * opened.
 */
import { constants, existsSync, readdirSync, realpathSync, rmSync, type Stats, statSync } from "node:fs";
import { chmod, copyFile, mkdir, mkdtemp, lstat, readdir, rm } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import { formatBytes } from "../../../core/text/quantities.ts";
import { DiskError } from "../../../core/world.ts";
import { holdDirectory } from "../../../io/storage/directory.ts";
import { NodeDisk } from "../../../io/storage/disk/node-disk.ts";
import { FENCE_FILE, FencedError, readFence } from "../../../io/storage/fence.ts";
import { PRIVATE_FILE } from "../../../io/storage/private.ts";
import { openLevelStore } from "../../../io/storage/state/level-store.ts";
import { NodeClock } from "../../../io/world/node-clock.ts";
import { createNodeRandom } from "../../../io/world/node-random.ts";
import { tryLockFolder } from "../../../io/world/platform/folder-lock.ts";
import { endBy } from "../../../io/world/platform/signals.ts";
import { volumeOf } from "../../../io/world/platform/volume.ts";
import {
  closeOffline,
  openSurvivor,
  type OfflineWorld,
  type Survivor,
} from "../../../node/lifecycle/recovery/survivor.ts";
import { keptIn } from "../../../server/diagnostics/process-box.ts";
import { furtherProcesses } from "../../../server/processes/left-out.ts";
import { processDirectory } from "../../../server/options/process-plan.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, codeOf, messageOf, usage } from "../../shared/failure.ts";
import { typedPath } from "../../shared/input/text-file.ts";

export const SCRATCH_OPTION: [string, string] = [
  "--scratch <path>",
  "where the working copies of the directories go (default: the system's temporary folder)",
];

const COPIES = "kvorum-copies-locked-";
const PARTS = ["identity.json", FENCE_FILE, "log", "state"];
/** For the store's own reserve, and for the log that is applied to it. */
const HEADROOM_BYTES = 256 * 1024 * 1024;

export const offlineWorldAt = (path: string): OfflineWorld => ({
  clock: new NodeClock(),
  random: createNodeRandom(),
  disk: new NodeDisk(resolve(path), {
    openStore: (store, done) => openLevelStore(store, done, { alwaysVerifiedBytes: Infinity }),
  }),
});

/** The data directories under these paths. One of `kvorum dev` or of `--processes` holds several. */
export const nodeDirectories = (paths: readonly string[]): string[] => [
  ...new Set(paths.flatMap((path) => nodesIn(typedPath(path))).map((path) => realpathSync(path))),
];

function nodesIn(path: string): string[] {
  const isNode = (folder: string): boolean =>
    ["identity.json", FENCE_FILE, "state/CURRENT", "log/newest.json"].some((part) =>
      existsSync(join(folder, part)),
    );
  let found: string[];
  try {
    const ofDev = readdirSync(path)
      .filter((name) => /^n\d+$/.test(name))
      .sort();
    found = [
      path,
      ...ofDev.map((name) => join(path, name)),
      ...furtherProcesses(path).map((number) => processDirectory(path, number)),
    ];
  } catch (error) {
    const advice =
      codeOf(error) === "EACCES"
        ? "Run this as the user that runs the node."
        : "Name the `dataDir` of a node.";
    throw usage(`cannot read ${path}: ${messageOf(error)}`, advice);
  }
  if (found.some(isNode)) return found.filter(isNode);
  throw usage(
    `${path} is not a data directory: it has no identity.json, log or state`,
    "Name the `dataDir` of a node, or the directory of `kvorum dev`.",
  );
}

/** The files and folders that make up the node, by their paths within the directory. */
export function contentsOf(directory: string): readonly (readonly [path: string, Stats])[] {
  const walk = (path: string): (readonly [string, Stats])[] => {
    const stats = statSync(join(directory, path), { throwIfNoEntry: false });
    if (stats === undefined) return [];
    const names = stats.isDirectory() ? readdirSync(join(directory, path)) : [];
    return [[path, stats], ...names.flatMap((name) => walk(join(path, name)))];
  };
  return PARTS.flatMap(walk);
}

export const sizeOf = (directory: string): number =>
  contentsOf(directory).reduce((sum, [, { size }]) => sum + size, 0);

export const freeBytes = async (path: string): Promise<number> => (await volumeOf(path)).freeBytes;

/**
 * Rejects with `DiskError`, `FencedError` or a system error. Yields null if the directory never belonged to a
 * cluster.
 */
export type OpenCopy = (directory: string) => Promise<Survivor | null>;

/** Until `work` ends, no node can start from the directories that it has opened. */
export async function withCopies<T>(
  scratch: string,
  context: CliContext,
  work: (open: OpenCopy) => Promise<T>,
): Promise<T> {
  const root = await mkdtemp(join(resolve(scratch), COPIES)).catch((error: unknown) => {
    throw usage(
      `cannot make working copies in ${scratch}: ${messageOf(error)}`,
      "Name another folder with --scratch.",
    );
  });
  const undo: (() => Promise<void>)[] = [];
  const cleanUp = (): void => {
    stopListening();
    rmSync(root, { recursive: true, force: true, maxRetries: 3 });
  };
  const stopListening = context.onSignal((signal) => {
    try {
      cleanUp();
    } catch (error) {
      // Windows does not delete the files of a store that is open.
      context.stderr.write(`warning: the working copies in ${root} are left: ${messageOf(error)}\n`);
    }
    endBy(signal);
  });
  try {
    const own = await tryLockFolder(root);
    if (own === null) throw new CliError(`${root} is in use by another process`, "Try again.");
    undo.push(() => own.release());
    await removeAbandoned(dirname(root)).catch((error: unknown) =>
      context.stderr.write(`warning: earlier working copies in ${scratch} are left: ${messageOf(error)}\n`),
    );
    return await work(async (directory) => {
      const lock = await holdDirectory(directory);
      undo.push(() => lock.release());
      const fence = readFence(offlineWorldAt(directory).disk);
      if (fence?.why === "unfinished" || fence?.why === "swapping") throw new FencedError(fence);
      const copy = await copyOf(directory, root);
      const box = { kept: (instance: string) => keptIn(directory, instance) };
      const survivor = await openSurvivor(offlineWorldAt(copy), box).catch((error: unknown) => {
        if (error instanceof DiskError) error.message = error.message.replaceAll(copy + sep, "");
        throw error;
      });
      if (survivor !== null) undo.push(() => closeOffline(survivor.storage));
      return survivor;
    });
  } finally {
    // A copy that fails to close is deleted all the same.
    await Promise.allSettled(undo.map((step) => step()));
    cleanUp();
  }
}

/** Removes this user's copies whose process was killed. An empty folder may be about to be locked. */
async function removeAbandoned(scratch: string): Promise<void> {
  for (const name of (await readdir(scratch)).filter((each) => each.startsWith(COPIES))) {
    const path = join(scratch, name);
    try {
      const stats = await lstat(path);
      const isOwn = stats.isDirectory() && stats.uid === (process.geteuid?.() ?? stats.uid);
      const lock = isOwn && (await readdir(path)).length > 0 ? await tryLockFolder(path) : null;
      if (lock === null) continue;
      await lock.release();
      await rm(path, { recursive: true, force: true, maxRetries: 3 });
    } catch (error) {
      // Its own process has just removed it.
      if (codeOf(error) !== "ENOENT") throw error;
    }
  }
}

async function copyOf(directory: string, root: string): Promise<string> {
  // A store without room would wait for it for ever.
  const [needed, free] = [2 * sizeOf(directory) + HEADROOM_BYTES, await freeBytes(root)];
  if (free < needed)
    throw new CliError(
      `a working copy of ${directory} needs up to ${formatBytes(needed)}, and ${dirname(root)} has ${formatBytes(free)}`,
      "Name a folder with more room with --scratch.",
    );
  const copy = await mkdtemp(join(root, basename(directory)));
  for (const [path, stats] of contentsOf(directory)) {
    const to = join(copy, path);
    if (stats.isDirectory()) await mkdir(to);
    else {
      await copyFile(join(directory, path), to, constants.COPYFILE_FICLONE);
      await chmod(to, PRIVATE_FILE);
    }
  }
  return copy;
}
