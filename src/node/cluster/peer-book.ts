/**
 * A node's peers and their candidate addresses: the members in its catalog, or a newer list learned from
 * other nodes. The catalog's addresses are stale after nodes restart elsewhere. Until it has the new ones,
 * the configured addresses and those reported by others are tried too; a node found there must still prove
 * its identity.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Address, Peer } from "../../core/world.ts";
import { isSameAddress } from "../../core/world.ts";
import { deleteWhere, type Gone } from "../../core/gone.ts";
import { type CatalogNode } from "../catalog/state.ts";
import type { EstablishedIdentity } from "./identity.ts";
import type { Formation, KnownMembers } from "./formation.ts";
import type { NodeContext } from "../context.ts";

/** The maximum number of reported addresses kept per node. */
const MAX_REPORTED_ADDRESSES = 4;

export class PeerBook {
  readonly #node: NodeContext;
  readonly #identity: EstablishedIdentity;
  readonly #formation: Formation;
  readonly #onMembers: (members: readonly CatalogNode[]) => void;
  #peersKey = "";
  /** The member list learned from other nodes, if it is newer than the local catalog. */
  #heard: KnownMembers | null = null;
  /** Member addresses reported by other nodes, the latest first. */
  readonly #seen = new Map<NodeId, readonly Address[]>();

  /** `onMembers` is called whenever the members may have changed. */
  constructor(
    node: NodeContext,
    identity: EstablishedIdentity,
    formation: Formation,
    onMembers: (members: readonly CatalogNode[]) => void,
  ) {
    this.#node = node;
    this.#identity = identity;
    this.#formation = formation;
    this.#onMembers = onMembers;
  }

  /** From now on peers may connect, and this node connects to them. */
  open(): void {
    const { options, transport } = this.#node;
    const { cluster, node, instance } = this.#identity;
    transport.identify({ cluster, node, instance, address: options.addresses.peer }, new Map());
    this.update();
  }

  /** The members by the newest list, whether it is this node's or another's. */
  newest(): readonly CatalogNode[] {
    const heard = this.#heard;
    const newer = heard !== null && heard.version > this.#node.table().catalog.version;
    return newer ? heard.members : this.#known();
  }

  forget(gone: Gone): void {
    deleteWhere(gone.node, this.#seen);
  }

  /** Tells the transport whom it should be connected to. */
  update(): void {
    const { self, transport } = this.#node;
    const members = this.newest();
    this.#onMembers(members);
    transport.follow(this.#node.table().catalog);
    const peers = new Map<NodeId, Peer>();
    for (const member of members) if (member.id !== self) peers.set(member.id, this.#peer(member));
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
    const { self, options } = this.#node;
    const others = this.#known().filter(({ id }) => id !== self);
    const places = [
      ...others.flatMap((member) => [member.peer, ...this.#peer(member).elsewhere!]),
      ...options.initial.filter(({ name }) => name !== this.#identity.name).map(({ peer }) => peer),
      ...options.join,
    ];
    const addresses = places.filter(
      (place, at) => places.findIndex((other) => isSameAddress(place, other)) === at,
    );
    this.#formation.askMembers(addresses, (heard) => {
      if (heard.cluster !== this.#identity.cluster) return;
      for (const { id, peer } of heard.members) this.#see(id, peer);
      const newest = Math.max(this.#node.table().catalog.version, this.#heard?.version ?? 0);
      if (heard.version > newest) this.#heard = heard;
      this.update();
    });
  }

  /** The member list to report to others, with the actual addresses of connected members. */
  tell(): Omit<KnownMembers, "report"> {
    const { self, options, transport } = this.#node;
    const members = this.#known().map((member) => {
      const peer = member.id === self ? options.addresses.peer : transport.whereIs(member.id);
      return peer === null ? member : { ...member, peer };
    });
    return { cluster: this.#identity.cluster, version: this.#node.table().catalog.version, members };
  }

  #known(): readonly CatalogNode[] {
    const catalog = this.#node.table().catalog;
    return catalog.version > 0 ? catalog.nodes : this.#identity.members;
  }

  #peer({ id, name, instance, peer: { host, port } }: CatalogNode): Peer {
    const started = this.#node.options.initial.filter((member) => member.name === name);
    const elsewhere = [...started.map(({ peer }) => peer), ...(this.#seen.get(id) ?? [])];
    return { host, port, instance, elsewhere };
  }

  #see(id: NodeId, address: Address): void {
    const known = this.#seen.get(id) ?? [];
    if (known.some((other) => isSameAddress(address, other))) return;
    this.#seen.set(id, [address, ...known].slice(0, MAX_REPORTED_ADDRESSES));
  }
}
