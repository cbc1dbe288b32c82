/**
 * Lets clients go that a node cannot serve because it is cut off. Sentinel clients and load balancers choose
 * another node only for a new connection. A client that still gets data here stays: another node may not reach
 * a keyspace that is pinned to this side.
 */
import type { Socket } from "node:net";
import { Failure, type Reply } from "../../core/reply.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { KeptLocks } from "./kept-locks.ts";

/** In sweeps, of which there is one a second. Connections that were merely reset are back sooner. */
const GRACE_SWEEPS = 2;
/** Longer than a failing command holds up a client's other ones. */
const SERVED_SWEEPS = 10;

const REFUSALS: ReadonlySet<Failure["code"]> = new Set([
  "no-leader",
  "no-quorum",
  "unreachable",
  "timeout",
  "unknown",
  "behind",
]);

const LINGER_MS = 5000;

/**
 * Leaves the socket open for reading until the client closes it. A closed one would answer further commands with
 * a reset, at which the client drops the replies that it has not read, and sends those commands again.
 */
export function closeLingering(socket: Socket): void {
  if (socket.writableEnded) return;
  socket.end(() => setTimeout(() => socket.destroy(), LINGER_MS).unref());
}

export interface Dismissible {
  readonly keptLocks: KeptLocks;
  /** Disconnects once all that has started is answered, so that a client that resends the rest repeats no write. */
  dismiss(reason: string): void;
}

export class StrandedClients {
  readonly #node: Pick<KvorumNode, "isCutOff">;
  /** For how many sweeps the node has been cut off. */
  #sweeps = 0;
  /** The sweep of each client's first refusal since it was last served. */
  readonly #refused = new Map<Dismissible, number>();
  #served = new WeakMap<Dismissible, number>();

  constructor(node: Pick<KvorumNode, "isCutOff">) {
    this.#node = node;
  }

  onAnswer(operation: { readonly connection: Dismissible; calls(): readonly unknown[] }, reply: Reply): void {
    if (this.#sweeps === 0) return;
    const client = operation.connection;
    if (reply instanceof Failure) {
      if (REFUSALS.has(reply.code) && !this.#refused.has(client)) this.#refused.set(client, this.#sweeps);
    } else if (operation.calls().length > 0) {
      this.#served.set(client, this.#sweeps);
      this.#refused.delete(client);
    }
  }

  sweep(): void {
    this.#sweeps = this.#node.isCutOff() ? this.#sweeps + 1 : 0;
    if (this.#sweeps === 0) {
      this.#refused.clear();
      this.#served = new WeakMap();
    }
    for (const [client, since] of this.#refused) {
      const servedAt = this.#served.get(client) ?? -Infinity;
      if (this.#sweeps < Math.max(since + GRACE_SWEEPS, servedAt + SERVED_SWEEPS)) continue;
      this.#refused.delete(client);
      // Closing would release its locks.
      if (client.keptLocks.count === 0) client.dismiss("this node is cut off, and cannot serve it");
    }
  }
}
