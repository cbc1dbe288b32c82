/** A node's end of the channel to the `kvorum dev` or `kvorum chaos` that started it. */
import { Cable } from "../../io/transport/cable.ts";
import type { PeerSockets } from "../../io/transport/peer-socket.ts";
import { peerSockets, type SocketFactory } from "../../io/transport/sockets.ts";
import { type RegionMap, WideArea } from "../../io/transport/wide-area.ts";
import { obeyParent } from "../../io/world/platform/children.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { CatalogUser } from "../../node/catalog/state.ts";
import { type Ticket, Tickets } from "../security/console-tickets.ts";

export type ToDevNode =
  | { readonly isCut: boolean }
  | { readonly cutLinks: readonly string[] }
  | { readonly regions: RegionMap }
  | { readonly tickets: readonly Ticket[] }
  | Barrier;

/** The node sends it back, which shows that it has handled all earlier messages. */
export interface Barrier {
  readonly barrier: number;
}

/** `ended`: a logout at a node also ends the browser's login at the port of `kvorum dev`. */
export type FromDevNode = DevUsers | { readonly ended: Ticket };

/**
 * Sent when the node is ready and whenever the users change: `kvorum dev` must check logins even while no
 * node runs.
 */
export interface DevUsers {
  readonly cluster: string | null;
  readonly users: readonly CatalogUser[];
}

const USERS_POLL_MS = 250;

export class DevLink {
  /** Where `kvorum dev` serves the console; null under `kvorum chaos`. */
  readonly port: number | null;
  readonly tickets = new Tickets();
  readonly #cable = new Cable();
  readonly #wideArea: WideArea | null;

  constructor(port: number | null, regions: RegionMap | null) {
    this.port = port;
    this.#wideArea = regions && new WideArea(regions);
    obeyParent();
    this.tickets.onEnded = (ended) => process.send?.({ ended } satisfies FromDevNode, () => undefined);
    process.on("message", (message: ToDevNode) => {
      if ("isCut" in message) this.#cable.setCut(message.isCut);
      else if ("cutLinks" in message) this.#cable.setCutLinks(message.cutLinks);
      else if ("regions" in message) this.#wideArea?.update(message.regions);
      else if ("tickets" in message) this.tickets.merge(message.tickets);
      else if ("barrier" in message) process.send?.(message, () => undefined);
    });
  }

  /** Sockets to peers that the parent can cut and delay. */
  carry(factory: SocketFactory): PeerSockets {
    const sockets = peerSockets(this.#cable.carry(factory));
    return this.#wideArea?.carry(sockets) ?? sockets;
  }

  follow(node: KvorumNode): void {
    let told: readonly CatalogUser[] | null = null;
    const tell = (): void => {
      // The users of a node that is healing may be out of date.
      if (node.users() === told || !node.status().ready) return;
      told = node.users();
      // It fails only when `kvorum dev` is gone, and that ends this process.
      process.send?.({ cluster: node.status().cluster, users: told } satisfies FromDevNode, () => undefined);
    };
    node.whenReady(() => {
      tell();
      setInterval(tell, USERS_POLL_MS).unref();
    });
  }
}
