/**
 * Simulates pulling a network cable, without the privileges that packet filters need. While it is cut,
 * sockets neither send nor receive, so both sides notice only the silence. Connections that outlast the cut
 * lose nothing, as with TCP.
 */
import type { Socket } from "node:net";
import type { SocketFactory } from "./sockets.ts";

export class Cable {
  readonly #sockets = new Set<Socket>();
  #isCut = false;

  carry(sockets: SocketFactory): SocketFactory {
    return {
      server: (onSocket) => sockets.server((socket) => onSocket(this.#add(socket))),
      connect: (address) => this.#add(sockets.connect(address)),
    };
  }

  setCut(isCut: boolean): void {
    if (isCut === this.#isCut) return;
    this.#isCut = isCut;
    for (const socket of this.#sockets) {
      if (isCut) socket.pause().cork();
      else socket.resume().uncork();
    }
  }

  #add(socket: Socket): Socket {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    if (this.#isCut) socket.pause().cork();
    return socket;
  }
}
