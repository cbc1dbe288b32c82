/**
 * A node's peers and their candidate addresses: the members in its catalog, or a newer list learned from
 * other nodes. The catalog's addresses are stale after nodes restart elsewhere. Until it has the new ones,
 * the configured addresses and those reported by others are tried too; a node found there must still prove
 * its identity.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Address, Peer } from "../../core/world.ts";
import type { MeshTransport } from "../mesh/mesh-transport.ts";
import { isSameAddress } from "../../io/transport/address-candidates.ts";
import type { Catalog, CatalogNode } from "../catalog/state.ts";
import type { EstablishedIdentity, Formation, FormationOptions, KnownMembers } from "./formation.ts";

export interface PeerBookHost {
  readonly identity: EstablishedIdentity;
  readonly options: Pick<FormationOptions, "addresses" | "initial" | "join">;
  readonly transport: Pick<MeshTransport, "follow" | "identify" | "setPeers" | "whereIs">;
  readonly formation: Pick<Formation, "askMembers">;
  catalog(): Catalog;
  /** The members may have changed. */
  onMembers(members: readonly CatalogNode[]): void;
}

/** The maximum number of reported addresses kept per node. */
const MAX_REPORTED_ADDRESSES = 4;

export class PeerBook {
  readonly #host: PeerBookHost;
  #peersKey = "";
  /** The member list learned from other nodes, if it is newer than the local catalog. */
  #heard: KnownMembers | null = null;
  /** Member addresses reported by other nodes, the latest first. */
  readonly #seen = new Map<NodeId, readonly Address[]>();

  constructor(host: PeerBookHost) {
    this.#host = host;
  }

  /** From now on peers may connect, and this node connects to them. */
  open(): void {
    const { identity, options, transport } = this.#host;
    const { cluster, node, instance } = identity;
    transport.identify({ cluster, node, instance, address: options.addresses.peer }, new Map());
    this.update();
  }

  /** Tells the transport whom it should be connected to. */
  update(): void {
    const { identity, transport } = this.#host;
    const heard = this.#heard;
    const newer = heard !== null && heard.version > this.#host.catalog().version;
    const members = newer ? heard.members : this.#known();
    this.#host.onMembers(members);
    transport.follow(this.#host.catalog());
    const peers = new Map<NodeId, Peer>();
    for (const member of members) if (member.id !== identity.node) peers.set(member.id, this.#peer(member));
    const key = JSON.stringify([...peers]);
    if (key === this.#peersKey) return;
    this.#peersKey = key;
    transport.setPeers(peers);
  }

  /**
   * Called when the system group has had no known leader for a while: the leader, or its address, may be
   * unknown here.
   */
  askWhoIsThere(): void {
    const { identity, formation, options } = this.#host;
    const others = this.#known().filter(({ id }) => id !== identity.node);
    const places = [
      ...others.flatMap((member) => [member.peer, ...this.#peer(member).elsewhere!]),
      ...options.initial.filter(({ name }) => name !== identity.name).map(({ peer }) => peer),
      ...options.join,
    ];
    const addresses = places.filter(
      (place, at) => places.findIndex((other) => isSameAddress(place, other)) === at,
    );
    formation.askMembers(addresses, (heard) => {
      if (heard.cluster !== identity.cluster) return;
      for (const { id, peer } of heard.members) this.#see(id, peer);
      const newest = Math.max(this.#host.catalog().version, this.#heard?.version ?? 0);
      if (heard.version > newest) this.#heard = heard;
      this.update();
    });
  }

  /** The member list to report to others, with the actual addresses of connected members. */
  tell(): KnownMembers {
    const { identity, options, transport } = this.#host;
    const members = this.#known().map((member) => {
      const peer = member.id === identity.node ? options.addresses.peer : transport.whereIs(member.id);
      return peer === null ? member : { ...member, peer };
    });
    return { cluster: identity.cluster, version: this.#host.catalog().version, members };
  }

  #known(): readonly CatalogNode[] {
    const catalog = this.#host.catalog();
    return catalog.version > 0 ? catalog.nodes : this.#host.identity.members;
  }

  #peer({ id, name, instance, peer: { host, port } }: CatalogNode): Peer {
    const started = this.#host.options.initial.filter((member) => member.name === name);
    const elsewhere = [...started.map(({ peer }) => peer), ...(this.#seen.get(id) ?? [])];
    return { host, port, instance, elsewhere };
  }

  #see(id: NodeId, address: Address): void {
    const known = this.#seen.get(id) ?? [];
    if (known.some((other) => isSameAddress(address, other))) return;
    this.#seen.set(id, [address, ...known].slice(0, MAX_REPORTED_ADDRESSES));
  }
}
