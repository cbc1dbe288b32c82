/**
 * The gate of a cluster whose version is below `OLDEST_PEER_VERSION` (../cluster/upgrade/SPEC.md). Everything that
 * sends or proposes assumes that version, so until the cluster has reached it, a node only does what gets it there.
 */
import type { ErrorCode } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { OLDEST_PEER_VERSION } from "../../core/world.ts";
import type { CatalogCommand } from "./command-types.ts";
import type { CatalogNode } from "./state.ts";

export const floorOf = ({ floor = OLDEST_PEER_VERSION }: { readonly floor?: number }): number => floor;

/**
 * The commands that change members and keep shards replicated. An earlier release reads each of them wherever it
 * can come about, since they report on what its catalog has. The senders of `nodes-down` and `sizes-record` check
 * the version themselves.
 */
const BELOW_FLOOR: ReadonlySet<string> = new Set<CatalogCommand["type"]>([
  "cluster-found",
  "node-join",
  "node-update",
  "node-remove",
  "node-forget",
  "node-lost",
  "node-full",
  "nodes-down",
  "sizes-record",
  "groups-place",
  "group-settled",
  "group-held",
  "holder-ready",
  "reader-ready",
  "acceptors-moved",
  "views-next",
  "views-halted",
  "views-outdated",
  "view-established",
  "view-join",
]);

export const isAllowedBelowFloor = ({ type }: { readonly type: string }): boolean => BELOW_FLOOR.has(type);

/** Nodes that start together have found each other by then. */
const START_MS: Millis = 10_000;

export interface FloorWait {
  /** Completes "the node waits for …". */
  readonly reason: string;
  /** An operator has to act. Otherwise the wait ends in moments, and clients retry. */
  readonly isLasting: boolean;
}

export interface Links {
  isUp(node: NodeId): boolean;
  speaksOtherVersions(node: NodeId): boolean;
}

/** `others`: the members besides this node, which has waited for `waited`. */
export function floorWaitOf(others: readonly CatalogNode[], links: Links, waited: Millis): FloorWait {
  const absent = others.filter(({ id }) => !links.isUp(id));
  const tooOld = absent.filter(({ id }) => links.speaksOtherVersions(id));
  const down = absent.filter((node) => !tooOld.includes(node));
  const names = (nodes: readonly CatalogNode[]): string => nodes.map(({ name }) => name).join(", ");
  // Members can only be removed by a majority.
  const forGone =
    2 * down.length < others.length + 1
      ? "run `kvorum node remove NAME` for a node that is gone for good"
      : "see `kvorum recover --help` if the majority is gone for good";
  const obstacles = [
    tooOld.length > 0 &&
      `Older than 1.3.0: ${names(tooOld)}. Stop all nodes and start the new version on each, or put the old version back on this node and upgrade through 1.4.0 first`,
    down.length > 0 && `Down: ${names(down)}. Start the new version there, or ${forGone}`,
  ].filter((each) => each !== false);
  return {
    reason: [
      `all members to complete the upgrade to cluster version ${OLDEST_PEER_VERSION}`,
      ...obstacles,
    ].join(". "),
    isLasting: tooOld.length > 0 || (down.length > 0 && waited >= START_MS),
  };
}

export const floorRefusal = ({ reason, isLasting }: FloorWait): [code: ErrorCode, message: string] => [
  isLasting ? "upgrade-pending" : "no-leader",
  `The node waits for ${reason}.`,
];

/** For work that a node starts by itself, or gets from a peer. */
export const BELOW_FLOOR_TEXT = `The cluster has yet to reach version ${OLDEST_PEER_VERSION} (kvorum upgrade status).`;
