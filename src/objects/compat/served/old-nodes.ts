/** Nodes of 0.3.0 lack the relay, `.hcommit`, `.making-room` and `.versions`. Those up to 0.6.0 lack `.hload` and `.acquire`. */
import type { WatchedKey } from "../../../api/operation.ts";
import type { ClientCommand, ClientOperation } from "../../../api/transport.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import type { Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";

const versionOf = ({ topology }: ClientDriver): number => topology?.clusterVersion ?? 0;

export const hasRelay = (driver: ClientDriver): boolean =>
  driver.transport.relay !== undefined && versionOf(driver) >= SINCE.relay;

export const hasHashCommit = (driver: ClientDriver): boolean => versionOf(driver) >= SINCE.hashCommit;

export const canMakeRoom = (driver: ClientDriver): boolean => versionOf(driver) >= SINCE.makingRoom;

export const hasWaking = (driver: ClientDriver): boolean => versionOf(driver) >= SINCE.waking;

export const maxVersionsPerRead = (driver: ClientDriver): number => (hasRelay(driver) ? Infinity : 1);

/** Replaces an `.hcommit` for each hash by one transaction that watches them all. Returns their versions. */
export async function commitAllOrNone(
  hashes: readonly WatchedKey[],
  calls: readonly ClientCommand[],
  write: (operation: ClientOperation) => Promise<readonly Reply[]>,
): Promise<readonly Reply[]> {
  const watched = hashes.map(({ key, version }) => ({ key, version }));
  const replies = await write({ kind: "transaction", mode: "atomic", watched, calls });
  return replies.filter((_, at) => calls[at]!.name === ".version");
}
