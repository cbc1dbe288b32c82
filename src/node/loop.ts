/**
 * One turn of a node. Socket and timer events are stepped as they arrive; the end of the turn batches the
 * output: one proposal per group, one log append, one write per peer.
 *
 * A turn is one iteration of the event loop, or several while each brings new writes. So writes that arrive
 * while the earlier ones are read share their entry, messages and syncs. The node never idles for a
 * larger batch: that saves as much CPU, but lowers the rate.
 */
import type { Bytes } from "../core/encoding/pieces.ts";
import type { NodeId } from "../core/ids.ts";
import type { Millis } from "../core/replication/machine.ts";
import type { Clock, Transport } from "../core/world.ts";
import type { Flushable } from "./replicas/host.ts";

/** No further iteration joins a turn that has lasted this long, since reads and heartbeats wait for its end. */
const LONG_TURN_MS: Millis = 2;
/** A larger batch saves little more, and followers should work on it while the next one is read. */
const MANY_WRITES = 256;

export class TurnLoop {
  readonly #clock: Pick<Clock, "now" | "defer">;
  readonly #transport: Pick<Transport, "send">;
  readonly #flush: () => void;
  #dirty = new Set<Flushable>();
  #scheduled = false;
  #isStopping = false;
  #firstWriteAt: Millis = 0;
  /** The writes of this turn: all, and those of its earlier iterations. */
  #writes = 0;
  #earlierWrites = 0;
  turns = 0;

  /** `flush` ends each turn, after the replicas have added their output. */
  constructor(clock: Pick<Clock, "now" | "defer">, transport: Pick<Transport, "send">, flush: () => void) {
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
  scheduleReplica(replica: Flushable): void {
    this.#dirty.add(replica);
    this.schedule();
  }

  schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#clock.defer(this.#afterIteration);
  }

  /** Schedules a last turn, which ends before any task that is deferred from now on. */
  stop(): void {
    this.#isStopping = true;
    this.schedule();
  }

  /** A write has joined a batch or a frame of this turn. */
  noteWrite(): void {
    if (this.#scheduled && this.#writes++ === 0) this.#firstWriteAt = this.#clock.now();
  }

  readonly #afterIteration = (): void => {
    const isGrowing = !this.#isStopping && this.#writes > this.#earlierWrites && this.#writes < MANY_WRITES;
    this.#earlierWrites = this.#writes;
    if (isGrowing && this.#clock.now() - this.#firstWriteAt < LONG_TURN_MS)
      this.#clock.defer(this.#afterIteration);
    else this.#end();
  };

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
    this.#writes = this.#earlierWrites = 0;
    this.#scheduled = false;
  }
}
