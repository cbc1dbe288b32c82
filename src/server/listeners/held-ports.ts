/**
 * Reserves free ports for endpoints configured with port 0. The catalog advertises a port before its endpoint
 * opens, so a placeholder listens until then to keep the OS from reassigning it.
 */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";

export class HeldPorts {
  readonly #host: string;
  readonly #placeholders = new Map<number, Server>();

  constructor(host: string) {
    this.#host = host;
  }

  async settle(wanted: number): Promise<number> {
    if (wanted !== 0) return wanted;
    const placeholder = createServer((socket) => socket.destroy());
    await once(placeholder.listen({ host: this.#host, port: 0, exclusive: true }), "listening");
    const { port } = placeholder.address() as AddressInfo;
    this.#placeholders.set(port, placeholder);
    return port;
  }

  /** The port is free on return. */
  release(port: number): void {
    this.#placeholders.get(port)?.close();
    this.#placeholders.delete(port);
  }

  releaseAll(): void {
    for (const port of this.#placeholders.keys()) this.release(port);
  }
}
