/** How clients and nodes connect: docs/operating/regions.md. */
export const MESHES = ["full", "subset", "proxy"] as const;

export type Mesh = (typeof MESHES)[number];

/** A node's place in the network. */
export interface Site {
  /** Replicas of one shard go to different zones, where there are several, and clients prefer their own. */
  readonly zone?: string;
  /** A group of zones, such as a city. Zones of the same name in different regions are different zones. */
  readonly region?: string;
  /** The node's share of the replicas, relative to the others. Absent: 1. */
  readonly weight?: number;
  /** Absent: `full`. */
  readonly mesh?: Mesh;
}

/** Copies only the fields of `Site`. */
export const siteOf = ({ zone, region, weight, mesh }: Site): Site => ({
  ...(zone === undefined ? {} : { zone }),
  ...(region === undefined ? {} : { region }),
  ...(weight === undefined ? {} : { weight }),
  ...(mesh === undefined ? {} : { mesh }),
});
