/** Chooses the voters of the system group. Every node follows that group anyway, so no data moves for it. */
import type { NodeId } from "../../../core/ids.ts";
import { chooseVoters } from "../../../core/placement/voters.ts";
import { chooseReplicas, type Located } from "../../../core/placement/zones.ts";
import {
  type Catalog,
  type CatalogNode,
  DEFAULT_REPLICAS,
  MAX_SYSTEM_VOTERS,
  storingNodes,
} from "../state.ts";

/** With fewer regions, some region holds half of the voters wherever they are. */
const REGIONS_TO_SURVIVE_ONE = 3;

/** A majority survives any one region if possible, or else any one zone. Present voters win ties. */
export function planSystemVoters(catalog: Catalog): readonly NodeId[] {
  const { systemVoters: present, systemReplicas: most = MAX_SYSTEM_VOTERS } = catalog;
  const storing = storingNodes(catalog);
  const voting = present.flatMap((id) => storing.filter((node) => node.id === id));
  const working = [...voting, ...storing.filter((node) => !voting.includes(node))].filter(
    ({ lost }) => !lost,
  );
  const chosen = chooseVoters(located(working), most);
  // A lost voter that nobody can replace keeps its vote: three with one missing are no worse than two.
  const kept = voting.filter(({ lost }) => lost).map(({ id }) => id);
  const voters = [...chosen, ...kept].slice(0, Math.max(chosen.length, Math.min(most, DEFAULT_REPLICAS)));
  return voters.length === 0 ? present : voters;
}

function located(nodes: readonly CatalogNode[]): readonly Located[] {
  // A node without a zone counts as its own zone: as far as is known, it fails independently.
  const byZone = nodes.map(({ id, region = "", zone = `node ${id}` }) => ({
    node: id,
    zone: `${region}/${zone}`,
  }));
  const regions = new Map(nodes.map(({ id, region = "" }) => [id, region]));
  if (new Set(regions.values()).size < REGIONS_TO_SURVIVE_ONE) return byZone;
  return chooseReplicas(byZone, nodes.length).map((node) => ({ node, zone: regions.get(node)! }));
}
