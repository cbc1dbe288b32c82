/** Decides what a node has to tell the catalog about its own addresses and version. */
import { committedVersion, type NodeAddresses } from "../catalog/state.ts";

const placesOf = ({ peer, resp, http, cluster, zone, region, weight, mesh }: NodeAddresses): string =>
  JSON.stringify({ peer, resp, http, cluster, zone, region, weight, mesh });

/**
 * The update that the catalog needs about this node, or null if nothing changed. The version is the one it
 * has committed to, not the one it runs.
 */
export function announcement(
  known: NodeAddresses,
  { peerVersion: _running, ...places }: NodeAddresses,
  committed: Pick<NodeAddresses, "peerVersion">,
  isPlanned = true,
): NodeAddresses | null {
  const { peerVersion } = committed;
  const addresses: NodeAddresses = {
    // Spelled out, as the catalog keeps a mesh that an update leaves out.
    ...(known.mesh === undefined ? {} : { mesh: "full" }),
    // Until the planner begins, the catalog keeps these too, and the update would be repeated for ever.
    ...(!isPlanned && known.region !== undefined && { region: known.region }),
    ...(!isPlanned && known.weight !== undefined && { weight: known.weight }),
    ...places,
    ...(peerVersion === undefined ? {} : { peerVersion }),
  };
  const isThere = placesOf(known) === placesOf(addresses);
  return isThere && committedVersion(known) >= committedVersion(committed) ? null : addresses;
}
