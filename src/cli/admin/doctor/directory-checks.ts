/** The checks of `kvorum doctor` on the data directory of a stopped node. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { DiskError } from "../../../core/world.ts";
import { FencedError } from "../../../io/storage/fence.ts";
import type { ExportedChunk, SnapshotHandle } from "../../../io/storage/state/snapshot-export.ts";
import { HAS_FILE_MODES } from "../../../io/world/platform/files.ts";
import { examine, newestCatalog } from "../../../node/lifecycle/recovery/examine.ts";
import type { ShardReport } from "../../../node/lifecycle/recovery/losses.ts";
import { promised } from "../../../node/lifecycle/recovery/offline-records.ts";
import type { Survivor } from "../../../node/lifecycle/recovery/survivor.ts";
import { critical, type Problem, warning } from "../../../node/report/diagnosis.ts";
import { listOf } from "../../../node/report/phrases.ts";
import { lowDisk } from "../../../node/report/running-out.ts";
import { CliError, codeOf, messageOf } from "../../shared/failure.ts";
import { contentsOf, freeBytes, type OpenCopy, sizeOf } from "./directories.ts";

interface Holdings {
  readonly name: string;
  readonly node: number;
  readonly cluster: string;
  readonly format: number;
  readonly members: readonly string[];
  readonly users: number;
  readonly shards: readonly ShardReport[];
}

export interface DirectoryReport {
  readonly directory: string;
  /** Null: it cannot be opened, or has never belonged to a cluster. */
  readonly holds: Holdings | null;
  readonly problems: readonly Problem[];
}

export async function checkDirectory(directory: string, open: OpenCopy): Promise<DirectoryReport> {
  const problems: Problem[] = [];
  let holds: Holdings | null = null;
  try {
    problems.push(
      ...permissions(directory),
      ...leftovers(directory),
      ...lowDisk(directory, await freeBytes(directory), sizeOf(directory)).map(({ code, text, advice }) =>
        warning(code, text, advice),
      ),
    );
    const survivor = await open(directory);
    if (survivor === null)
      problems.push(
        warning(
          "not-joined",
          "Its node belongs to no cluster yet",
          "Start it: its log says whom it waits for.",
        ),
      );
    else {
      if (survivor.fence !== null) problems.unshift(whyUnusable(new FencedError(survivor.fence)));
      if (survivor.wasTorn)
        problems.push(
          warning(
            "log-torn",
            "The log ends in a write that a crash has interrupted",
            "That write was never acknowledged. Start the node: it cuts it off.",
          ),
        );
      await readAllRecords(survivor);
      holds = await holdingsOf(survivor);
    }
  } catch (error) {
    problems.unshift(whyUnusable(error));
  }
  return { directory, holds, problems };
}

/** Finds damage that the checksums of files cannot show, such as a missing table for compression. */
async function readAllRecords({ storage: { state } }: Survivor): Promise<void> {
  for (const group of state.groups()) {
    const snapshot = await promised<SnapshotHandle>((done) => state.exportSnapshot(group, done));
    try {
      let cursor: Uint8Array | null = new Uint8Array(0);
      while (cursor !== null)
        cursor = (await promised<ExportedChunk>((done) => snapshot.read(cursor!, 1024 * 1024, done))).next;
    } finally {
      snapshot.release();
    }
  }
}

async function holdingsOf(survivor: Survivor): Promise<Holdings> {
  const { catalog, shards } = await examine([survivor], await newestCatalog([survivor]));
  const { name, node, cluster, peerVersion: format = 1 } = survivor.identity;
  return {
    name,
    node,
    cluster,
    format,
    members: catalog.nodes.map((member) => member.name),
    users: catalog.users.length,
    shards: shards.filter(({ sources }) => sources.length > 0),
  };
}

const REPAIR =
  "If the other nodes serve, start this one: it repairs itself from them. If not, recover from their directories, or restore a backup.";

/** Rethrows errors that the directory did not cause. */
export function whyUnusable(error: unknown): Problem {
  if (error instanceof CliError) throw error;
  const message = messageOf(error);
  if (error instanceof FencedError) return critical("fenced", `It must not be used: ${message}`, error.hint);
  if (codeOf(error) === "EACCES")
    return critical(
      "permissions",
      `It cannot be read: ${message}`,
      "Run this as the user that runs the node, who has to own all of it.",
    );
  const { kind, path } = error instanceof DiskError ? error : { kind: null, path: "" };
  if (kind === "locked")
    return critical(
      "in-use",
      `It is ${/in use by .*?(?=\. )/.exec(message)?.[0] ?? "in use"}`,
      "Stop that node first, or ask it with `kvorum doctor --url`.",
    );
  if (kind === "foreign")
    return critical(
      "format",
      `It cannot be opened: ${message}`,
      "Use the version of Kvorum that wrote it, and never mix the files of two directories.",
    );
  if (kind !== "corrupt")
    return critical("unreadable", `It cannot be read: ${message}`, "Check the disk and the system's log.");
  const part = path.endsWith("identity.json") ? "identity" : path.startsWith("log") ? "log" : "state";
  return critical(`${part}-damaged`, `Its ${part} is damaged: ${message}`, REPAIR);
}

function* permissions(directory: string): Iterable<Problem> {
  if (!HAS_FILE_MODES) return;
  const contents = contentsOf(directory);
  const owner = contents[0]?.[1].uid;
  // Volumes that are shared by a group, as in Kubernetes, work whoever owns the files.
  const barred = contents.filter(([, { uid, mode }]) => (mode & (uid === owner ? 0o200 : 0o020)) === 0);
  if (barred.length > 0)
    yield warning(
      "permissions",
      `The node's user may be unable to write ${listOf(barred.map(([path]) => path))}`,
      "Give that user all of the directory with `chown -R` and `chmod -R u+rw`.",
    );
  const isOpen = contents.some(([path, { mode }]) => !path.includes("/") && (mode & 0o004) !== 0);
  if (isOpen && (statSync(directory).mode & 0o001) !== 0)
    yield warning(
      "exposed",
      "Other users of this machine can read it",
      "Close it with `chmod -R go-rwx`; the node does so when it starts.",
    );
}

function* leftovers(directory: string): Iterable<Problem> {
  const namesIn = (folder: string): string[] =>
    existsSync(join(directory, folder)) ? readdirSync(join(directory, folder)) : [];
  if (namesIn("damaged").length > 0)
    yield warning(
      "healing",
      "The node was copying its data from the others after damage, and may lack some",
      "Start it while the others run.",
    );
  if (namesIn("lost").some((name) => name.endsWith(".jsonl")))
    yield warning(
      "lost-writes",
      "It keeps writes that its cluster went on without",
      "Read them with `kvorum lost --data`.",
    );
}
