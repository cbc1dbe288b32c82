/**
 * The candidate addresses of a peer. A node restarted elsewhere has a new address, so the member list may be
 * stale. The address that the peer advertised comes first, then the listed one, then others heard of. Each
 * failure advances to the next.
 */
import { type Address, isSameAddress, type Peer } from "../../core/world.ts";

export class AddressCandidates {
  #listed: Peer;
  #said: Address | null = null;
  #places: readonly Address[];
  #next = 0;

  constructor(peer: Peer) {
    this.#listed = peer;
    this.#places = this.#arrange();
  }

  /** Where to try next. */
  get address(): Address {
    return this.#places[this.#next % this.#places.length]!;
  }

  /** Advances to the next address, as the peer was not at this one. */
  failed(): void {
    this.#next++;
  }

  /** Updates the listed addresses. Returns true if one of them is new. */
  list(peer: Peer): boolean {
    this.#listed = peer;
    return this.#renew();
  }

  /**
   * Records the address that the peer advertised on connecting; null for older versions, which send none.
   * Returns true if it is new.
   */
  hear(address: Address | null): boolean {
    this.#said = address;
    return this.#renew();
  }

  #renew(): boolean {
    const known = this.#places;
    const { address } = this;
    this.#places = this.#arrange();
    const fresh = this.#places.findIndex((place) => !known.some((other) => isSameAddress(place, other)));
    const current = this.#places.findIndex((place) => isSameAddress(place, address));
    this.#next = fresh >= 0 ? fresh : Math.max(0, current);
    return fresh >= 0;
  }

  #arrange(): readonly Address[] {
    const { host, port, elsewhere = [] } = this.#listed;
    const places = [...(this.#said === null ? [] : [this.#said]), { host, port }, ...elsewhere];
    return places.filter((place, at) => places.findIndex((other) => isSameAddress(place, other)) === at);
  }
}
