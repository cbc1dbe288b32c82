/**
 * Which clusters have received the data of these backups (SPEC.md, BK28). A restore of whole keyspaces into another
 * cluster ends by leaving empty files `SUCCESSOR-FLOOR.restored` beside the backups. Pruning leaves them all.
 */
import type { Storage } from "../storage/storage.ts";
import { halfRestoredNote, notesAmong } from "./flaws.ts";
import { countOf, type Manifest, sha256 } from "./manifest.ts";

const SUCCESSOR_FILE = /^([0-9a-f]{32})-(\d+)\.restored$/;
const ALL = "*";

/** A digest, since encrypted backups do not show the names of keyspaces. */
const successorOf = (cluster: string, keyspace: string): string =>
  sha256(`${cluster} ${keyspace}`).slice(0, 32);

/** `floor`: where the restore has made command numbers go on. `keyspaces`: null for a whole cluster. */
export async function recordSuccessor(
  storage: Storage,
  cluster: string,
  floor: number,
  keyspaces: readonly string[] | null,
): Promise<void> {
  const files = (keyspaces ?? [ALL]).map((name) => `${successorOf(cluster, name)}-${floor}.restored`);
  for (const file of files) await storage.touch(file);
  await storage.sync(files);
}

/** The cluster of a backup, and those that it was recovered from. */
export const lineageOf = ({ cluster, recoveredFrom = [] }: Manifest): string[] => [cluster, ...recoveredFrom];

/** Tells whether a keyspace had been restored into the backup's cluster by the time of the backup. */
export async function inheritanceOf(
  storage: Storage,
  backup: Manifest,
): Promise<(keyspace: string) => boolean> {
  const { commandNumber } = countOf(backup);
  // A backup from before a restore has lower numbers, and one from its middle has notes. So no clock matters.
  const successors = new Set(
    (await storage.entries("", SUCCESSOR_FILE)).flatMap(({ name }) => {
      const [, successor, floor] = SUCCESSOR_FILE.exec(name)!;
      return Number(floor) <= commandNumber ? successor! : [];
    }),
  );
  const unfinished = notesAmong(backup, [halfRestoredNote]);
  return (keyspace) =>
    !unfinished.includes(halfRestoredNote(keyspace)) &&
    lineageOf(backup).some((cluster) =>
      [keyspace, ALL].some((name) => successors.has(successorOf(cluster, name))),
    );
}
