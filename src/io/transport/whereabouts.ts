/**
 * Where to look for a peer. Nodes get new addresses when they are started elsewhere, so a list of members may be out of
 * date: what the peer said of itself comes first, then the list, then what was heard. Each failure leads to the next.
 */
import type { Address, Peer } from "../../core/world.ts";

export const isSameAddress = (one: Address, other: Address): boolean =>
  one.host === other.host && one.port === other.port;

export class Whereabouts {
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

  /** It was not there, or somebody else was. */
  failed(): void {
    this.#next++;
  }

  /** There is a new list. True: it names a place that was not known. */
  list(peer: Peer): boolean {
    this.#listed = peer;
    return this.#renew();
  }

  /** The peer itself has connected, and says where it is; null: it does not, as earlier versions. True as above. */
  hear(address: Address | null): boolean {
    this.#said = address;
    return this.#renew();
  }

  #renew(): boolean {
    const known = this.#places;
    const { address } = this;
    this.#places = this.#arrange();
    const fresh = this.#places.findIndex((place) => !known.some((other) => isSameAddress(place, other)));
    this.#next =
      fresh >= 0
        ? fresh
        : Math.max(
            0,
            this.#places.findIndex((place) => isSameAddress(place, address)),
          );
    return fresh >= 0;
  }

  #arrange(): readonly Address[] {
    const { host, port, elsewhere = [] } = this.#listed;
    const places = [...(this.#said === null ? [] : [this.#said]), { host, port }, ...elsewhere];
    return places.filter((place, at) => places.findIndex((other) => isSameAddress(place, other)) === at);
  }
}
