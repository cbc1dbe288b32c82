/**
 * The read replicas of `--readers`: two of five nodes stand in a distant region and hold them. A simulated
 * operator may keep dropping, adding, promoting and demoting them.
 */
import type { AlterRequest } from "../../api/admin.ts";
import type { Locality } from "../../api/keyspaces.ts";
import { PEER_VERSION } from "../../core/world.ts";
import type { ClusterOptions, SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedRandom } from "../simulated-random.ts";

export const READER_MODES = ["fixed", "changing"] as const;

export type ReaderMode = (typeof READER_MODES)[number];

export const NODES_WITH_READERS = 5;
const VOTERS = 3;
const READERS = NODES_WITH_READERS - VOTERS;
const FAR_DELAY = { min: 5, max: 15 };
const MAX_REST_MS = 2000;

export const WITH_READERS: Locality = { leaderRegion: "home", readReplicas: { far: READERS } };

const regionOf = (host: string): string =>
  (Number(host.slice(1)) - 1) % NODES_WITH_READERS < VOTERS ? "home" : "far";

export const READER_LAYOUT: Pick<ClusterOptions, "peerVersion" | "siteOf" | "reachOf"> = {
  peerVersion: PEER_VERSION,
  siteOf: (host) => ({ region: regionOf(host) }),
  reachOf: (random) => ({ region: random.pick(["home", "far", "far"]) }),
};

/** Delays the links between the regions, so that readers lag. */
export function separateRegions({ hosts, network }: SimulatedCluster, delay = FAR_DELAY): void {
  for (const { name: from } of hosts)
    for (const { name: to } of hosts) if (regionOf(from) !== regionOf(to)) network.setDelay(from, to, delay);
}

export class ReaderChanger {
  readonly #cluster: SimulatedCluster;
  readonly #name: string;
  readonly #random: SimulatedRandom;
  #isStopped = false;

  constructor(cluster: SimulatedCluster, keyspace: string) {
    this.#cluster = cluster;
    this.#name = keyspace;
    this.#random = cluster.random.fork("reader changer");
  }

  start(): void {
    const random = this.#random;
    this.#cluster.scheduler.after(random.between(0, MAX_REST_MS), () => {
      if (this.#isStopped) return;
      const readers = random.integer(0, READERS);
      const request: AlterRequest = {
        type: "keyspace-alter",
        name: this.#name,
        limits: {},
        replicas: VOTERS + random.integer(0, READERS - readers),
        readReplicas: readers === 0 ? {} : { far: readers },
      };
      const { node, clock } = random.pick(this.#cluster.hosts);
      clock?.deliver(() => node?.admin(request, () => undefined));
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }
}
