/** Buckets, whose holders own keys that have no entry (SPEC.md, "Buckets"). */
import { MAX_EARLY_READ_AGE_MS } from "../../../api/types/directory/limits.ts";
import { invariant } from "../../../core/assert.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { rendezvousWinner } from "../../../core/placement/rendezvous.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { DirectoryState } from "./directory.ts";
import type { Server } from "./records.ts";

/** A lease that has run out counts until a write ends it, since only that begins the takeover (BU5). */
const dividers = ({ root, servers }: DirectoryState): Server[] =>
  root.buckets?.map((lease) => servers.get(lease)) ?? [];

const holders = (directory: DirectoryState): Server[] =>
  dividers(directory).filter(({ bucket }) => bucket !== undefined);

/** The only server that may own the key without an entry. */
export function bucketHolder(directory: DirectoryState, key: string): Server | undefined {
  if (directory.root.buckets === undefined) return undefined;
  const winner = rendezvousWinner(dividers(directory), binaryBytes(key));
  return winner?.bucket === undefined ? undefined : winner;
}

export const mayOwnImplicitly = (directory: DirectoryState, server: Server, key: string): boolean =>
  server.bucket?.phase === "open" &&
  bucketHolder(directory, key) === server &&
  directory.entries.find(key) === undefined;

/** At least 1 while the bucket is to be closed, since an operator's drain waits until the server has no keys. */
export const implicitKeysOf = ({ bucket }: Server): number =>
  bucket === undefined ? 0 : Math.max(bucket.keys, bucket.phase === "open" ? 0 : 1);

/** Whether a key without an entry may have an owner that has only just stopped, or is still at work. */
export const isTakingOver = ({ root }: DirectoryState, now: Millis): boolean =>
  now < (root.takeoverUntil ?? 0);

/** Ends a bucket whose keys may be in use, or have been until a moment ago. */
function takeOver(directory: DirectoryState, holder: Server, duration: Millis): void {
  const { root, now } = directory;
  delete holder.bucket;
  root.takeoverUntil = Math.max(root.takeoverUntil ?? 0, now + duration);
  invariant(isTakingOver(directory, now), "The keys of an ended bucket count as asleep at once.");
  // By their higher tokens, a former holder that is still at work notices the next owners (BU7).
  directory.nextSerial();
}

const lacksBucket = (directory: DirectoryState): boolean =>
  directory.up().some(({ lease }) => directory.root.buckets?.includes(lease) === false);

/** Does nothing while other servers still hold buckets from before a join. */
export function openBucket(directory: DirectoryState, server: Server): void {
  if (server.status !== "up" || server.bucket !== undefined || lacksBucket(directory)) return;
  directory.root.buckets ??= directory.up().map(({ lease }) => lease);
  invariant(directory.root.buckets.includes(server.lease), "A server holds a bucket that does not exist.");
  server.latest = directory.nextSerial();
  server.bucket = { token: server.latest, phase: "open", keys: 0 };
}

/** A late copy of the request names an earlier token, and does nothing. */
export function closeBucket(directory: DirectoryState, server: Server, token: number): void {
  if (server.bucket?.token !== token) return;
  if (server.bucket.phase === "open") delete server.bucket;
  else takeOver(directory, server, 2 * MAX_EARLY_READ_AGE_MS);
  reviewBuckets(directory);
}

function order(directory: DirectoryState, holder: Server, phase: "closing" | "dropping"): void {
  holder.bucket!.phase = phase;
  holder.latest = directory.nextSerial();
}

/** Has all holders give up the keys that they own without an entry. */
export function dropBuckets(directory: DirectoryState): void {
  for (const holder of holders(directory)) order(directory, holder, "dropping");
}

/**
 * After a change of the servers. Taking a server out only enlarges the buckets of the others. A new one would shrink
 * them, so it waits until all are closed.
 */
export function reviewBuckets(directory: DirectoryState): void {
  const { root } = directory;
  if (root.buckets === undefined) return;
  for (const holder of holders(directory))
    if (!root.leases.includes(holder.lease)) takeOver(directory, holder, holder.handover);
  root.buckets = dividers(directory)
    .filter(
      ({ lease, status, bucket }) => bucket !== undefined || (status === "up" && root.leases.includes(lease)),
    )
    .map(({ lease }) => lease);
  const [remaining, hasNewServer] = [holders(directory), lacksBucket(directory)];
  if (remaining.length === 0) delete root.buckets;
  for (const holder of remaining)
    if (holder.bucket!.phase === "open" && (hasNewServer || holder.status !== "up"))
      order(directory, holder, "closing");
}
