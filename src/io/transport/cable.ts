/**
 * Simulates pulling a network cable, without the privileges that packet filters need. While it is cut,
 * sockets neither send nor receive, so both sides notice only the silence. Connections that outlast the cut
 * lose nothing, as with TCP.
 */
import type { Socket } from "node:net";
import { formatAddress } from "./address.ts";
import type { SocketFactory } from "./sockets.ts";

export class Cable {
  /** With the address that each has dialled, or null if it was accepted. */
  readonly #sockets = new Map<Socket, string | null>();
  readonly #silenced = new WeakSet<Socket>();
  #isCut = false;
  #cutLinks: readonly string[] = [];

  carry(sockets: SocketFactory): SocketFactory {
    return {
      server: (onSocket) => sockets.server((socket) => onSocket(this.#add(socket, null))),
      connect: (address) => this.#add(sockets.connect(address), formatAddress(address)),
    };
  }

  setCut(isCut: boolean): void {
    this.#isCut = isCut;
    for (const socket of this.#sockets.keys()) this.#update(socket);
  }

  /**
   * Cuts only the links to these peers, given as `host:port`. An accepted socket does not show who dialled, so
   * the peers must cut their ends too.
   */
  setCutLinks(addresses: readonly string[]): void {
    this.#cutLinks = addresses;
    for (const socket of this.#sockets.keys()) this.#update(socket);
  }

  #update(socket: Socket): void {
    const dialled = this.#sockets.get(socket);
    const isCut = this.#isCut || this.#cutLinks.some((address) => address === dialled);
    if (isCut === this.#silenced.has(socket)) return;
    if (isCut) {
      this.#silenced.add(socket);
      socket.pause().cork();
    } else {
      this.#silenced.delete(socket);
      socket.resume().uncork();
    }
  }

  #add(socket: Socket, dialled: string | null): Socket {
    this.#sockets.set(socket, dialled);
    socket.once("close", () => this.#sockets.delete(socket));
    this.#update(socket);
    return socket;
  }
}
