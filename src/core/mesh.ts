/** How clients and nodes connect: docs/operating/meshes.md. */
export const MESHES = ["full", "subset", "proxy"] as const;

export type Mesh = (typeof MESHES)[number];

/** The version of the nodes' protocol from which a node's `mesh` counts. */
export const MESH_SINCE = 4;

/** A node's place in the network. */
export interface Site {
  /** Replicas of one shard go to different zones, where there are several, and clients prefer their own. */
  readonly zone?: string;
  /** Absent: `full`. */
  readonly mesh?: Mesh;
}

/** Copies only the fields of `Site`. */
export const siteOf = ({ zone, mesh }: Site): Site => ({
  ...(zone === undefined ? {} : { zone }),
  ...(mesh === undefined ? {} : { mesh }),
});
