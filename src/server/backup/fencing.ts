/** Where command numbers, and with them fencing tokens and versions, go on after a restore. */
import { RECOVERY_LEAP } from "../../core/recovery-leap.ts";
import { SERIALS_PER_COMMAND } from "../../data/types/directory/directory.ts";
import type { Manifest } from "./manifest.ts";

/** Directories multiply command numbers by 4,096, and the product has to stay a safe integer. */
export const HIGHEST_FLOOR = 2 ** 39;

/** Covers clocks that differ. */
const LEAST_AGE_MS = 60_000;

/** The first is more than a shard can do. There is no room to keep that up, but a later restore must still begin higher. */
const RATES = [
  { commandsPerMs: 1000, most: 2 ** 34 },
  { commandsPerMs: 10, most: 2 ** 34 },
  { commandsPerMs: 1, most: Infinity },
] as const;

/**
 * The source went on giving out fencing tokens after the backup, and the resources that they guard remember them. It may also have been
 * recovered, which lifts all keyspaces above the highest, or restored before.
 */
export function floorOf({ keyspaces, time }: Pick<Manifest, "keyspaces" | "time">, now: number): number {
  const commandNumber = Math.max(0, ...keyspaces.map((saved) => saved.commandNumber));
  const age = Math.max(now - time, 0) + LEAST_AGE_MS;
  const skipped = RATES.reduce(
    (sum, { commandsPerMs, most }) => sum + Math.min(age * commandsPerMs, most),
    0,
  );
  return Math.max(commandNumber, Math.min(commandNumber + RECOVERY_LEAP + skipped, HIGHEST_FLOOR));
}

/** Null: there is no room above it. A token beyond all command numbers is a directory's. */
export function floorAbove(token: number): number | null {
  const most = 2 * HIGHEST_FLOOR;
  const floor = token > most ? Math.ceil(token / SERIALS_PER_COMMAND) : token;
  return floor > most ? null : floor;
}
