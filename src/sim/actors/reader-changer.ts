/**
 * The read replicas of `--readers`: two of five nodes stand in a distant region and hold them. A simulated
 * operator may keep dropping, adding, promoting and demoting them.
 */
import type { Locality } from "../../api/keyspaces.ts";
import type { ClusterOptions, SimulatedCluster } from "../simulated-cluster.ts";
import { KeyspaceOperator } from "./keyspace-operator.ts";

export const READER_MODES = ["fixed", "changing"] as const;

export type ReaderMode = (typeof READER_MODES)[number];

export const NODES_WITH_READERS = 5;
const VOTERS = 3;
const READERS = NODES_WITH_READERS - VOTERS;
const FAR_DELAY = { min: 5, max: 15 };

export const WITH_READERS: Locality = { leaderRegion: "home", readReplicas: { far: READERS } };

const regionOf = (host: string): string =>
  (Number(host.slice(1)) - 1) % NODES_WITH_READERS < VOTERS ? "home" : "far";

export const READER_LAYOUT: Pick<ClusterOptions, "siteOf" | "reachOf"> = {
  siteOf: (host) => ({ region: regionOf(host) }),
  reachOf: (random) => ({ region: random.pick(["home", "far", "far"]) }),
};

/** Delays the links between the regions, so that readers lag. */
export function separateRegions({ hosts, network }: SimulatedCluster, delay = FAR_DELAY): void {
  for (const { name: from } of hosts)
    for (const { name: to } of hosts) if (regionOf(from) !== regionOf(to)) network.setDelay(from, to, delay);
}

export class ReaderChanger extends KeyspaceOperator {
  protected act(): void {
    const readers = this.random.integer(0, READERS);
    const replicas = VOTERS + this.random.integer(0, READERS - readers);
    const readReplicas = readers === 0 ? {} : { far: readers };
    this.ask({ type: "keyspace-alter", name: this.name, limits: {}, replicas, readReplicas });
  }
}
