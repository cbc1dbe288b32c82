/**
 * One iteration (turn) of a node's event loop. Socket and timer events are stepped as they arrive; the end of
 * the turn batches the output: one proposal per group, one log append, one write per peer. Delaying proposals
 * for larger batches gained nothing.
 */
import type { NodeId } from "../core/ids.ts";
import type { Bytes } from "../core/pieces.ts";
import type { Clock, Transport } from "../core/world.ts";
import type { HostedReplica } from "./replication/hosted.ts";

export class TurnLoop {
  readonly #clock: Clock;
  readonly #transport: Transport;
  readonly #flush: () => void;
  #dirty = new Set<HostedReplica>();
  #scheduled = false;
  turns = 0;

  /** `flush` ends each turn, after the replicas have added their output. */
  constructor(clock: Clock, transport: Transport, flush: () => void) {
    this.#clock = clock;
    this.#transport = transport;
    this.#flush = flush;
  }

  /** The frame leaves at the end of the turn. False: it was dropped, and surely not sent. */
  send(to: NodeId, frame: Bytes): boolean {
    this.schedule();
    return this.#transport.send(to, frame);
  }

  /** The replica has something for the end of the turn. */
  scheduleReplica(replica: HostedReplica): void {
    this.#dirty.add(replica);
    this.schedule();
  }

  schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#clock.defer(() => this.#end());
  }

  /** Runs standalone work in a turn of its own that ends at once, unless a turn is already in progress. */
  turn(work: () => void): void {
    if (this.#scheduled) {
      work();
      return;
    }
    this.#scheduled = true;
    try {
      work();
    } finally {
      this.#end();
    }
  }

  #end(): void {
    this.turns++;
    while (this.#dirty.size > 0) {
      const dirty = this.#dirty;
      this.#dirty = new Set();
      for (const replica of dirty) replica.flushTurn();
    }
    this.#flush();
    this.#scheduled = false;
  }
}
