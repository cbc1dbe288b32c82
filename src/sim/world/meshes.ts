/** The layouts of `--mesh`: where simulated nodes are, and how typed clients connect to them. */
import type { ReachOptions } from "../../client/machine/reach.ts";
import type { Mesh } from "../../core/replication/mesh.ts";
import type { ClusterOptions } from "../simulated-cluster.ts";
import type { SimulatedRandom } from "../simulated-random.ts";

const ZONES = ["a", "b", "c"];

/** In a smaller cluster all nodes of a subset mesh are neighbours, or removing a node leaves no proxy. */
export const NODES_OF_MESH: Readonly<Record<Mesh, number>> = { full: 5, subset: 16, proxy: 8 };

/** Three zones. With `proxy`, every fourth node is one. */
export function meshLayout(mesh: Mesh): Pick<ClusterOptions, "siteOf" | "reachOf"> {
  return {
    siteOf: (host) => {
      const number = Number(host.slice(1));
      return {
        zone: ZONES[number % ZONES.length]!,
        mesh: mesh === "proxy" && number % 4 !== 0 ? "full" : mesh,
      };
    },
    reachOf: (random: SimulatedRandom): ReachOptions => ({
      mesh,
      subsetSize: random.integer(1, 3),
      zone: random.chance(0.3) ? undefined : random.pick(ZONES),
    }),
  };
}
