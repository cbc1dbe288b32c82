/** The floor of a restore into a cluster before `SINCE.denseSerials`, which has room for some forty skips. */
import { MAX_SPARSE_COMMAND_NUMBER } from "../../data/types/directory/old-data/sparse-serials.ts";
import { SERIALS_PER_COMMAND } from "../../data/types/directory/serials.ts";
import { BackupError } from "../backup/errors.ts";

const skip = (ageMs: number): number =>
  Math.min(1000 * ageMs, 2 ** 34) + Math.min(10 * ageMs, 2 ** 34) + ageMs;

/** `estimate` gives the floor for a skip that depends on a backup's age. */
export function sparseFloorOf(
  estimate: (skip: (ageMs: number) => number) => number,
  tokens: readonly number[],
): number {
  const most = MAX_SPARSE_COMMAND_NUMBER;
  const named = tokens.map((token) => (token > most ? Math.ceil(token / SERIALS_PER_COMMAND) : token));
  const isNamedOnly = estimate(skip) > most && named.length > 0;
  const floor = Math.max(estimate(isNamedOnly ? () => 0 : skip), ...named);
  if (floor <= most) return floor;
  throw new BackupError(
    "this cluster has no room above the fencing tokens that may have been issued; nothing was restored",
    "Finish its upgrade to release 1.0, which has room for centuries (`kvorum upgrade`).",
  );
}
