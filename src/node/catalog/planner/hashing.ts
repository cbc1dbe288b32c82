/** The order in which shards that are placed by hash prefer the nodes. */
import type { Placement } from "../../../api/keyspaces.ts";
import { ByteWriter } from "../../../core/bytes.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import { rendezvousOrder } from "../../../core/placement/rendezvous.ts";
import { buildRing, keyPosition, type Ring, ringOrder, type Weighted } from "../../../core/placement/ring.ts";

/** Points of each node on the ring: their shares differ by about a tenth (experiments/rings.ts). */
const POINTS = 128;
/** Beyond this mean weight, a unit of weight gets half the points, so that the ring stays quick to build. */
const MAX_MEAN_WEIGHT = 4;

export type ByHash = Exclude<Placement, "spread" | "range">;

export const isByHash = (placement: Placement): placement is ByHash =>
  placement !== "spread" && placement !== "range";

/** For each group: every member, the most preferred first. */
export type Preferences = (group: GroupId) => Iterable<NodeId>;

export function preferences(placement: ByHash, members: readonly Weighted[]): Preferences {
  if (placement === "rendezvous") return (group) => rendezvousOrder(members, keyOf(group));
  const ring = ringOf(members);
  return (group) => ringOrder(ring, ringPositionOf(group));
}

export function ringOf(members: readonly Weighted[]): Ring {
  const total = members.reduce((sum, { weight }) => sum + weight, 0);
  let unit = 1;
  while (total > unit * MAX_MEAN_WEIGHT * members.length) unit *= 2;
  return buildRing(members, POINTS / unit);
}

export const ringPositionOf = (group: GroupId): number => keyPosition(keyOf(group));

function keyOf(group: GroupId): Uint8Array {
  const writer = new ByteWriter();
  writer.u32(group);
  return writer.finish();
}
