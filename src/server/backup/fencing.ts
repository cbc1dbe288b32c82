/**
 * Computes the floor for command numbers, and thus for fencing tokens and versions, after a restore. The source
 * cluster kept issuing tokens after its backup, and the guarded resources remember them.
 *
 * In `paxos` keyspaces, the skip holds at once for restored keys, and for new keys once all replicas have been
 * up for a few seconds.
 */
import { RECOVERY_LEAP } from "../../core/replication/recovery-leap.ts";
import { commandAtSerial, firstSerialOf, MAX_COMMAND_NUMBER } from "../../data/types/directory/serials.ts";
import { BackupError } from "./errors.ts";
import type { Count } from "./repository/manifest.ts";
import type { Skip } from "./repository/skips.ts";

/** Leaves years of commands for the restored cluster. */
const HIGHEST_FLOOR = MAX_COMMAND_NUMBER - 2 ** 44;

/** Allows for clock skew. */
const MIN_AGE_MS = 60_000;

/**
 * The cluster that made the backup counts on by itself, unless all its nodes were put back from cold copies.
 * The skip is small, because nightly drills add up: a hundred years of them take a third of all numbers.
 */
const skipInSource = (ageMs: number): number => RECOVERY_LEAP + 100 * ageMs;

/** `kvorum recover` does not know where the backups are, so a restore allows for so many since the last count. */
const RECOVERIES = 10;

/** More than a shard can run. */
const COMMANDS_PER_MS = 400;

/** Any other cluster must outrun the source's commands, a burst of them, its drills and its recoveries. */
const skipElsewhere = (ageMs: number): number =>
  RECOVERIES * RECOVERY_LEAP + COMMANDS_PER_MS * ageMs + Math.min(1000 * ageMs, 2 ** 34);

export interface Fencing {
  /**
   * Of all known backups, whichever is restored: a later one shows how far the source has counted, and an
   * earlier one may have been restored since. None if the restore needs no skip.
   */
  readonly counts: readonly Count[];
  /** Where earlier restores of these backups have begun. Their clusters have counted on from there. */
  readonly skips?: readonly Skip[];
  /** Of the restored point in time, which may be later than its backup. */
  readonly moment?: Count;
  /** The tokens that the operator has named. */
  readonly tokens: readonly number[];
  /** The destination is the cluster that made the backup. */
  readonly isSource: boolean;
  /** The time of the destination's last backup, which may be in another place than `counts`. */
  readonly lastBackup?: number;
  /** For a copy beside its original: above all that the original has counted. */
  readonly original?: number;
  readonly now: number;
}

const furthestFirst = (a: Count, b: Count): number => b.commandNumber - a.commandNumber || b.time - a.time;

/** Throws if there is no room above the tokens that may have been issued. */
export function floorOf(fencing: Fencing): number {
  const { counts, skips = [], moment, tokens, isSource, lastBackup = 0, original = 0, now } = fencing;
  // A drill must not skip by the age of an old backup: once that is pruned, no later restore would get as far.
  // Nor from a moment, which may include the last drill's skip: a restore of an earlier moment does not see it.
  const all = moment === undefined ? counts : [...counts, moment];
  const bases: readonly Skip[] = isSource ? counts.toSorted(furthestFirst).slice(0, 1) : [...all, ...skips];
  // The same holds if the later backup is in another place, as with streams.
  const ageOf = (time: number): number => (isSource && lastBackup > time ? 0 : Math.max(now - time, 0));
  const skip = isSource ? skipInSource : skipElsewhere;
  // If each repetition in one cluster leapt anew, a restore from a copy without the records would begin below it.
  const beyond = ({ commandNumber, time, isOwn }: Skip): number =>
    commandNumber + (isOwn === true ? COMMANDS_PER_MS * ageOf(time) : skip(ageOf(time) + MIN_AGE_MS));
  const estimated = bases.reduce(
    (floor, base) => Math.max(floor, beyond(base)),
    Math.max(moment?.commandNumber ?? 0, original),
  );
  const named = tokens.map((token) => floorAbove(token, estimated));
  // Without room for the estimate, the operator's tokens say how far the source has counted.
  const known =
    estimated > HIGHEST_FLOOR && named.length > 0 ? all.map((each) => each.commandNumber) : [estimated];
  const floor = Math.max(...known, ...named);
  if (floor <= HIGHEST_FLOOR) return floor;
  throw new BackupError(
    "there is no room above the fencing tokens that may have been issued; nothing was restored",
    "Check this machine's clock, and name the highest tokens that your resources have seen with --tokens-above.",
  );
}

/**
 * Owners whose directory token is below this one need a new token, because resources may have seen higher ones. They
 * got it from a new cluster before any restore had made it skip. 0: there are no such owners.
 */
export function leastTokenOf({ counts, tokens, isSource }: Fencing, floor: number): number {
  const counted = isSource ? 0 : Math.min(floor, (counts[0]?.commandNumber ?? 0) + RECOVERY_LEAP);
  return Math.max(firstSerialOf(counted), ...tokens.map((token) => token + 1));
}

/**
 * A lock's token is a command number, and a directory's is higher than its command's. So taking a token for a
 * lock's is safe for both. Only one that is far beyond what the shards can have counted is taken for a directory's.
 */
function floorAbove(token: number, estimated: number): number {
  const highestOfLocks = Math.min(MAX_COMMAND_NUMBER / 2 + estimated, MAX_COMMAND_NUMBER);
  return token > highestOfLocks ? commandAtSerial(token) : token;
}
