/**
 * The mesh topology, derived from the catalog: a node's direct connections, and its next hop to all others.
 */
import type { NodeId } from "../../../core/ids.ts";
import { type Fingers, fingersOf, resolve } from "../../../core/placement/fingers.ts";
import { buildRing } from "../../../core/placement/ring.ts";
import { type Catalog } from "../../catalog/state.ts";

export class Layout {
  /** All nodes with `mesh: subset`. */
  readonly members: ReadonlySet<NodeId>;
  /**
   * The voters of the system group. Any of them may lead it and send the catalog to all, so they are
   * connected to all.
   */
  readonly hubs: readonly NodeId[];
  readonly isHub: boolean;
  readonly isMember: boolean;
  /** The nodes that share a shard with this one. */
  readonly partners = new Set<NodeId>();
  readonly #positions = new Map<NodeId, number>();
  readonly #fingers: Fingers | null = null;

  constructor({ nodes, groups, systemVoters }: Catalog, self: NodeId) {
    const members = nodes.filter((node) => node.mesh === "subset");
    this.members = new Set(members.map(({ id }) => id));
    this.hubs = systemVoters;
    this.isHub = systemVoters.includes(self);
    this.isMember = this.members.has(self);
    if (!this.isMember) return;
    for (const { replicas, settled, readers = [] } of groups) {
      if (!replicas.includes(self) && !settled.includes(self) && !readers.includes(self)) continue;
      for (const node of [...replicas, ...settled, ...readers]) this.partners.add(node);
    }
    // Hubs have enough to do: they are not on the ring.
    const ring = buildRing(
      members.flatMap(({ id }) => (systemVoters.includes(id) ? [] : { node: id, weight: 1 })),
      1,
    );
    for (const { node, position } of ring.points) this.#positions.set(node, position);
    this.#fingers = fingersOf(ring, self);
  }

  /** Both are on the ring, so they can do without a connection. */
  isRouted(peer: NodeId): boolean {
    return this.#fingers !== null && this.#positions.has(peer);
  }

  needsLink(peer: NodeId): boolean {
    return (
      !this.isRouted(peer) ||
      this.partners.has(peer) ||
      this.#fingers!.known.some(({ node }) => node === peer)
    );
  }

  /** The linked finger that precedes the peer most closely; null: none is closer than this node. */
  towards(peer: NodeId, linked: ReadonlySet<NodeId>): NodeId | null {
    if (!this.isRouted(peer)) return null;
    const fingers = this.#fingers!;
    const known = fingers.known.filter(({ node }) => node === fingers.node || linked.has(node));
    const hop = resolve({ ...fingers, known }, this.#positions.get(peer)!);
    return "ask" in hop ? hop.ask : null;
  }
}
