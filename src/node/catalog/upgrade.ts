/**
 * Rolling upgrades. A replica that meets an unknown command in its log takes itself for damaged, so what is
 * new in a version is refused until every member has *committed* to that version:
 *
 * 1. A node commits once it sees that all members run the version; until then it can go back. A new directory
 *   is committed at once. A hold puts off both (../cluster/upgrade/SPEC.md).
 * 2. It writes that into its identity, after which older versions refuse the directory, and only then tells
 *   the catalog.
 * 3. The catalog refuses to admit a node that is older than all members (`clusterVersion`).
 *
 * So the cluster's version never falls, holds for members that are down, and an outdated catalog only errs
 * towards refusing.
 */
import { NEEDS_UPGRADE } from "../../core/reasons.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Failure } from "../../core/reply.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { callsOf, type Operation } from "../../data/engine/log/batch.ts";
import { isHeld } from "./hold.ts";
import { type Catalog, type CatalogNode, committedVersion } from "./state.ts";

/** A node's current peer protocol version; 0 if it is unreachable. */
type VersionOf = (node: NodeId) => number;

/** The members that are not known to run `version`. */
export const outdatedNodes = (
  { nodes }: Catalog,
  version: number,
  versionOf: VersionOf,
): readonly CatalogNode[] =>
  nodes.filter((node) => committedVersion(node) < version && versionOf(node.id) < version);

/** The same in words; null if there are none. */
export function whyOutdated(catalog: Catalog, version: number, versionOf: VersionOf): string | null {
  const reasons = outdatedNodes(catalog, version, versionOf).map(({ id, name }) =>
    versionOf(id) === 0 ? `${name} is down and may run an older version` : `${name} runs an older version`,
  );
  return reasons.length === 0 ? null : reasons.join(", ");
}

/** A feature, and the version that it requires. */
export interface RequiredVersion {
  readonly version: number;
  /** The subject of a sentence. */
  readonly what: string;
}

/** The command of this operation that requires more than `version`. */
export function requiredVersionOf(operation: Operation, version: number): RequiredVersion | null {
  const spec = callsOf(operation).find((call) => call.spec.peerVersion > version)?.spec;
  if (spec === undefined) return null;
  return {
    version: spec.peerVersion,
    what: spec.name.startsWith(".") ? "This request" : spec.name.toUpperCase(),
  };
}

export function refuseUnsupported(
  catalog: Catalog,
  { version, what }: RequiredVersion,
  versionOf: VersionOf,
): Failure {
  const reasons = isHeld(catalog)
    ? "the upgrade is held until `kvorum upgrade finish`"
    : whyOutdated(catalog, version, versionOf);
  if (reasons !== null) return failureReply("upgrade-pending", `${what} ${NEEDS_UPGRADE}: ${reasons}.`);
  // This lasts only moments, so return an error that clients retry.
  const names = catalog.nodes.filter((node) => committedVersion(node) < version).map(({ name }) => name);
  return failureReply("no-leader", `${what} has to wait for ${names.join(", ")} to complete the upgrade.`);
}
