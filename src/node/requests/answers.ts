/**
 * Batches responses to forwarded requests: one frame per peer and turn. The transport may refuse a frame,
 * because its queue is full or only the other direction is connected yet. The requester would never learn of
 * that, so refused frames are retried.
 */
import { pushAt } from "../../core/algorithms/maps.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { MAX_GATHERED_BYTES } from "../../core/sizes.ts";
import type { Clock } from "../../core/world.ts";
import { deleteWhere, type Gone } from "../../core/gone.ts";
import { type ForwardedResponse, ResponseFrameBuilder } from "../network/peers/frames.ts";

const RETRY_MS = 10;
/** Beyond these, refused frames are dropped, and their requests run into their deadlines. */
const MAX_HELD_MS = 5000;
const MAX_HELD_BYTES = 64 * 1024 * 1024;

interface AnswersHost {
  readonly clock: Clock;
  send(to: NodeId, frame: Uint8Array): boolean;
  scheduleFlush(): void;
}

interface Held {
  readonly frame: Uint8Array;
  readonly since: Millis;
}

export class Answers {
  readonly #host: AnswersHost;
  readonly #gathered = new Map<NodeId, ResponseFrameBuilder>();
  readonly #held = new Map<NodeId, Held[]>();
  #heldBytes = 0;
  #retries = false;

  constructor(host: AnswersHost) {
    this.#host = host;
  }

  forget(gone: Gone): void {
    deleteWhere(gone.node, this.#gathered);
  }

  add(to: NodeId, epoch: number, response: ForwardedResponse): void {
    let builder = this.#gathered.get(to);
    if (builder === undefined || builder.epoch !== epoch) {
      // Discard responses collected for an earlier incarnation of the peer.
      builder = new ResponseFrameBuilder(epoch);
      this.#gathered.set(to, builder);
    }
    builder.add(response);
    if (builder.length > MAX_GATHERED_BYTES) this.#send(to, builder.finish());
    this.#host.scheduleFlush();
  }

  flush(): void {
    for (const [peer, held] of this.#held) this.#offerAgain(peer, held);
    for (const [peer, builder] of this.#gathered) if (builder.length > 0) this.#send(peer, builder.finish());
    if (this.#held.size === 0 || this.#retries) return;
    this.#retries = true;
    this.#host.clock.setTimer(RETRY_MS, () => {
      this.#retries = false;
      this.#host.scheduleFlush();
    });
  }

  #send(to: NodeId, frame: Uint8Array): void {
    if (!this.#held.has(to) && this.#host.send(to, frame)) return;
    if (this.#heldBytes > MAX_HELD_BYTES) return;
    pushAt(this.#held, to, { frame, since: this.#host.clock.now() });
    this.#heldBytes += frame.length;
  }

  #offerAgain(to: NodeId, held: Held[]): void {
    const oldest = this.#host.clock.now() - MAX_HELD_MS;
    while (held.length > 0 && (held[0]!.since < oldest || this.#host.send(to, held[0]!.frame)))
      this.#heldBytes -= held.shift()!.frame.length;
    if (held.length === 0) this.#held.delete(to);
  }
}
