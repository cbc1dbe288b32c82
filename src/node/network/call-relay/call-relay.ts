/** Passes packets between the callers and servers of objects, in memory (SPEC.md). */
import { type RelayNotice, TO_SERVER } from "../../../api/wire/relay-messages.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import { type NodeId, nodeId } from "../../../core/ids.ts";
import { encodeRelayFrame, type RelayedPacket } from "../peers/frames.ts";
import type { RelayContext } from "./context.ts";
import { Locations } from "./locations.ts";

/** A caller or a server that is connected to this node. */
export interface Endpoint {
  readonly isServer: boolean;
  tell(notice: RelayNotice): void;
  /** The endpoint detaches itself, and is to connect again. */
  end(code: ErrorCode, detail: string): void;
}

export class CallRelay {
  readonly context: RelayContext;
  readonly locations: Locations;
  /** By keyspace and address. */
  readonly #endpoints = new Map<string, Map<string, Endpoint>>();

  constructor(context: RelayContext) {
    this.context = context;
    this.locations = new Locations(context, {
      onMoved: (keyspace, server) => {
        for (const endpoint of this.#endpoints.get(keyspace)?.values() ?? [])
          if (!endpoint.isServer) endpoint.tell({ type: "moved", server });
      },
      onDead: (keyspace, server) =>
        this.#find(keyspace, server)?.end("unreachable", "The server was silent for too long."),
    });
  }

  /** Replaces an earlier endpoint of this address. */
  attach(keyspace: string, address: string, endpoint: Endpoint): void {
    this.#find(keyspace, address)?.end("unreachable", "Another link has taken this one's place.");
    this.#endpoints.set(keyspace, (this.#endpoints.get(keyspace) ?? new Map()).set(address, endpoint));
  }

  detach(keyspace: string, address: string): void {
    const endpoints = this.#endpoints.get(keyspace);
    if (endpoints?.delete(address) === true && endpoints.size === 0) this.#endpoints.delete(keyspace);
  }

  /** Delivers a packet of an endpoint of this node at most once. `node`: the recipient's, or `TO_SERVER`. */
  send(node: number, packet: RelayedPacket): void {
    if (node !== TO_SERVER) return void this.#pass(nodeId(node), packet);
    const { keyspace, from, to, body } = packet;
    const location = this.locations.nodeOf(keyspace, to);
    if (location !== null && this.#pass(location, packet)) return;
    this.locations.expect(keyspace, to);
    this.#find(keyspace, from)?.tell({ type: "returned", node, address: to, body });
  }

  /** Hands a packet that comes from `node` to its recipient. Returns false if that is not here. */
  deliver(node: NodeId, { keyspace, from, to, body }: RelayedPacket): boolean {
    const recipient = this.#find(keyspace, to);
    recipient?.tell({ type: "packet", node, address: from, body });
    return recipient !== undefined;
  }

  close(): void {
    this.locations.close();
    for (const endpoints of this.#endpoints.values())
      for (const endpoint of endpoints.values()) endpoint.end("closing", "The node is shutting down.");
  }

  #find(keyspace: string, address: string): Endpoint | undefined {
    return this.#endpoints.get(keyspace)?.get(address);
  }

  /** False: the packet was certainly not delivered. */
  #pass(node: NodeId, packet: RelayedPacket): boolean {
    const running = this.context.running();
    if (running === null) return false;
    if (node === running.self) return this.deliver(node, packet);
    return running.isUp(node) && running.send(node, encodeRelayFrame(packet));
  }
}
