/**
 * What must hold before a restore removes anything, and while a replacement is unfinished.
 *
 * - Nothing is deleted if the backup is damaged, has none of the selected keys in one of the keyspaces, has a key
 *   that is too long, or would be evicted by a lower size limit.
 * - Every running replica needs room for its part of the keys. Otherwise nothing is deleted. Three quarters of the
 *   present keys count as free if a whole keyspace is replaced. If other writes take the room meanwhile, the
 *   restore stops: free space and repeat the command.
 * - Locks are neither deleted nor restored, and a directory is restored only if it is missing. So their holders
 *   keep their leases, unless the keys are closed for longer than those last.
 * - `gossip` and `quorum` keyspaces need all their replicas. If one stays down, remove its node, or drop the
 *   keyspace first. A write that only a stand-in node has is merged in when it is delivered.
 * - In `default`, keys whose prefix has become a keyspace are replaced only if `--prefix` names it.
 * - Watches report the deletions, and then the restored keys. A `stale` read at a replica that lags may show a
 *   state between the two.
 */
import { covers, isIncomplete, isOfDeletion, ownersOf } from "../../node/catalog/restoring.ts";
import type { ClosedKeys, RestoreRun } from "../../node/catalog/state.ts";
import type { Target } from "./endpoint.ts";
import { BackupError } from "./errors.ts";
import { type Spec, timeText } from "./repository/manifest.ts";
import { typed } from "./selection.ts";

export function checkKeyLength({ name, limits }: Pick<Spec, "name" | "limits">, length: number): void {
  if (length > limits.maxKeyBytes)
    throw new BackupError(
      `a key has ${length} bytes, and ${name} allows ${limits.maxKeyBytes}`,
      "Raise the limit with `kvorum keyspace alter`.",
    );
}

/** Whether a run of the same command has closed the keys, for the same moment. */
export const isOfCommand = ({ owner }: ClosedKeys, { command, time }: RestoreRun): boolean =>
  owner?.command === command && owner.time === time;

/**
 * Half-restored keys are finished from the same moment, or all replaced. Only their own command may merge another
 * moment into them, which it chooses once it cannot continue with the first. Half-replaced keys are a mixture of two
 * states, which adding the missing ones does not mend. A later backup may hold that mixture too.
 */
export function checkUnfinished(
  keys: ClosedKeys,
  { replacedWith, closedPatterns = [], unfinished }: Target,
  how: { readonly replaces: boolean; readonly merges: boolean },
  run: RestoreRun,
): void {
  const [{ keyspace: name, prefix, match }, { replaces }, { time }] = [keys, how, run];
  // Other patterns may select some of the same keys, which would stay closed after this restore.
  if (closedPatterns.some((pattern) => prefix !== "" || match?.includes(pattern) === false))
    throw new BackupError(
      `a ${unfinished.some(isOfDeletion) ? "deletion" : "restore"} of ${closedPatterns.map((each) => `--match '${typed(each)}'`).join(" ")} is unfinished in ${name}; nothing was restored`,
      `Wait for it, or repeat its command, or give it up: kvorum keyspace reopen ${name}`,
    );
  // A merge into keys that are in use promises no single moment.
  const merges = ownersOf(unfinished.filter(({ inUse }) => inUse));
  for (const closed of unfinished) {
    const { owner, prefix: start } = closed;
    if (
      owner === undefined ||
      (merges.includes(owner.id) && !isIncomplete(closed)) ||
      isOfCommand(closed, run)
    )
      continue;
    // Only a restore that finishes all these keys may stop the one that has them.
    const isMergedAgain = how.merges && owner.command === run.command;
    const mayFinish = replaces || owner.time === time || closed.replacedWith !== undefined || isMergedAgain;
    if (covers(keys, closed) && mayFinish) continue;
    throw new BackupError(
      `${start === "" ? `keys of ${name}` : `the keys "${typed(start)}…"`} are being restored as of ${timeText(owner.time)}; nothing was restored`,
      `Wait for that, or finish it with its command and ${closed.replacedWith === undefined ? "--merge " : ""}--at ${timeText(owner.time)}, or give it up: kvorum keyspace reopen ${name}`,
    );
  }
  if (replacedWith === undefined || (replaces && time <= replacedWith)) return;
  throw new BackupError(
    `keys of ${name} are being replaced with those of ${timeText(replacedWith)}; nothing was restored`,
    `Finish that with --replace --at ${timeText(replacedWith)}, or give it up: kvorum keyspace reopen ${name}`,
  );
}
