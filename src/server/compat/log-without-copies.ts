/**
 * Steps for a log of release 0.4, or one that began before cluster version 7. It has only the shards of its backup,
 * so it ends when they change, and has notes for what it lacks.
 */
import { promisesOf } from "../../core/replication/replications.ts";
import { type Catalog, DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import type { CursorFeed, CursorStep } from "../backup/cluster/cursor-feed.ts";
import { ChangesLost } from "../backup/cluster/source-replicas.ts";
import type { Cursor } from "../backup/endpoint.ts";
import { BackupError } from "../backup/errors.ts";
import { timeText } from "../backup/repository/manifest.ts";

const ended = (why: string): BackupError => new BackupError(why, "Take a new backup.");

export async function nextWithoutCopies(
  feed: CursorFeed,
  before: Cursor,
  catalogOf: () => Catalog,
): Promise<CursorStep> {
  const { cursor, keyspaces = [], time, pauseMilliseconds, changes } = await feed.next();
  const catalog = catalogOf();
  const lost: string[] = [];
  for (const { name, replication, shards } of before.followed) {
    const now = catalog.keyspaces.find((each) => each.name === name);
    const trouble = feed.troubles.get(name);
    const groups = shards.map(({ group }) => group).join();
    if (now !== undefined && (now.replication !== replication || now.groups.join() !== groups))
      throw ended(`${name} was replaced, migrated or given more shards`);
    if (trouble === undefined) continue;
    if (!(trouble instanceof ChangesLost)) return { time: null, pauseMilliseconds, changes: [] };
    if (promisesOf(now?.replication ?? "raft").ordered || cursor === undefined) throw trouble;
    lost.push(name);
  }
  if (cursor === undefined) return { time: null, pauseMilliseconds, changes: [] };

  const known = [...before.followed.map(({ name }) => name), ...before.others];
  const created = keyspaces.map(({ spec }) => spec.name).filter((name) => !known.includes(name));
  const dropped = known.filter((name) => !catalog.keyspaces.some((each) => each.name === name));
  // Later moments would have lost these keys, or have stale copies of them.
  const taker =
    keyspaces.flatMap(({ handedOver = [] }) => handedOver)[0] ??
    catalog.groups.find(({ keyspace, takenOver }) => takenOver !== undefined && created.includes(keyspace))
      ?.keyspace;
  if (taker !== undefined && known.includes(DEFAULT_KEYSPACE))
    throw ended(`${taker} has taken keys over from ${DEFAULT_KEYSPACE}`);
  const followed = cursor.followed.filter(({ name }) => !feed.troubles.has(name));
  if (followed.length === 0 && !before.whole) throw ended("no keyspace is left to follow");
  const others = [...before.others, ...created, ...lost].filter((name) => !dropped.includes(name));
  // A keyspace that was dropped keeps its last state here, and so its note.
  const halfRestored = [
    ...cursor.halfRestored,
    ...before.halfRestored.filter((name) => !keyspaces.some(({ spec }) => spec.name === name)),
  ];
  const last = timeText(before.time);
  const notes = [
    ...created.map((name) => `${name} was created after ${last}, and is only in later backups`),
    ...dropped.map((name) => `${name} was dropped after ${last}`),
    ...lost.map((name) => `${name} is as of ${last}: the replica that supplied its changes was lost`),
  ];
  return { time, pauseMilliseconds, changes, cursor: { ...cursor, followed, others, halfRestored }, notes };
}
