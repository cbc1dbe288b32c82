/** The connections over HTTP that this gateway has, and the way of each request to its connection (SPEC.md). */
import type { GatewayCore } from "../core.ts";
import type { ResponseHead, RequestHead } from "../../protocol/http.ts";
import type { Acceptor, Handshake, PageSocket, ResponseListener } from "../socket.ts";
import { ConnectionCipher } from "./cipher.ts";
import { answerGone, Forwarding } from "./forwarding.ts";
import { HttpSocket } from "./http-socket.ts";

export class HttpSockets {
  readonly #core: GatewayCore;
  readonly #acceptor: Acceptor;
  readonly #forwarding: Forwarding;
  /** By the names of their ciphers. */
  readonly #byName = new Map<string, { readonly cipher: ConnectionCipher; readonly socket: HttpSocket }>();

  constructor(core: GatewayCore, acceptor: Acceptor) {
    this.#acceptor = acceptor;
    this.#core = core;
    this.#forwarding = new Forwarding(core, {
      cipherOf: (name) => this.#byName.get(name)?.cipher,
      admits: (name, length) => this.#byName.get(name)!.socket.admits(length),
      serve: (name, request, frames, response) => this.#serveHere(name, request, frames, response),
    });
  }

  /** To be awaited before `serve`. Never rejects. */
  start(): Promise<void> {
    return this.#forwarding.start();
  }

  serve(
    request: RequestHead,
    frames: readonly string[],
    handshake: Handshake,
    response: PageSocket,
  ): ResponseListener {
    const { key, home } = request;
    if (home !== undefined && home !== this.#forwarding.address)
      return this.#forwarding.forward(home, request, frames, response);
    const cipher = new ConnectionCipher(key);
    if (home === undefined) {
      // A page never repeats its first request, so a key that is in use is another page's.
      if (this.#byName.has(cipher.name) || request.sent + request.received > 0 || !this.#hasRoom(handshake))
        return answerGone(response);
      const accept = (opened: PageSocket) => this.#acceptor.accept(opened, handshake);
      const socket = new HttpSocket(this.#core, accept, () => this.#byName.delete(cipher.name));
      this.#byName.set(cipher.name, { cipher, socket });
    }
    return this.#serveHere(cipher.name, request, frames, response);
  }

  /** Whether a page has yet to fetch frames, as one that polls does after its connection has ended. */
  get hasUnwrittenFrames(): boolean {
    return [...this.#byName.values()].some(({ socket }) => socket.hasUnwrittenFrames);
  }

  /** Never rejects. */
  close(): Promise<void> {
    for (const { socket } of this.#byName.values()) socket.destroy();
    return this.#forwarding.close();
  }

  /** A socket outlives its connection, which then no longer counts against the limit. */
  #hasRoom(handshake: Handshake): boolean {
    const { totalConnections } = this.#core.settings.limits;
    return this.#byName.size < 2 * totalConnections && this.#acceptor.refusalOf(handshake) === null;
  }

  #serveHere(
    name: string,
    request: RequestHead,
    frames: readonly string[],
    response: PageSocket,
  ): ResponseListener {
    const socket = this.#byName.get(name)?.socket;
    if (socket?.fits(request) !== true) return answerGone(response);
    response.send(JSON.stringify({ home: this.#forwarding.address } satisfies ResponseHead));
    return socket.serve(request, frames, response);
  }
}
