/**
 * For active replication (protocols/active), where every member proposes: decides which writes this replica
 * multicasts itself, and encodes the results sent to a front end.
 *
 * Writes wait for the keys of prepared transactions in one queue, at the leader (admission.ts). So only the
 * leader proposes transaction steps, and while any transaction is prepared, the other members forward all
 * writes to it. A prepare is a *barrier*: their in-flight proposals that it overtakes are refused, and
 * forwarded too.
 */
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import type { Millis } from "../../../core/machine.ts";
import { decodeReply, encodeReply, replyBytes } from "../../../core/reply-codec.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Clock } from "../../../core/world.ts";
import type { Operation } from "../../../data/engine/batch.ts";
import type { Place } from "../hosted.ts";
import type { Request } from "../request.ts";
import { stepOf } from "./admission.ts";

/** Transactions tend to come in bursts, so writes keep going to the leader for this long after one. */
const QUIET_MS = 1000;

/** A larger result is not worth sending: the front end computes it too. */
const MAX_RESULT_BYTES = 256 << 10;

export interface FrontEndHost {
  readonly clock: Clock;
  leads(): boolean;
  /** The machine takes requests, and the state shows its last barrier. */
  isCurrent(): boolean;
  holdsKeys(): boolean;
  hasLease(): boolean;
  /** No write that was taken here waits for its answer. */
  isIdle(): boolean;
  /** Requests that found no place may have one now. */
  onReady(): void;
}

export class FrontEnd {
  /** False: the replica is moving to another node, and about to lose its lease. */
  isWanted = true;
  readonly #host: FrontEndHost;
  #heldAt: Millis = -Infinity;
  #wasCurrent = false;
  #isAwaited = false;

  constructor(host: FrontEndHost) {
    this.#host = host;
  }

  get isOpen(): boolean {
    const host = this.#host;
    if (host.leads()) return true;
    if (!this.isWanted || !host.hasLease()) return false;
    return host.isCurrent() && !host.holdsKeys() && host.clock.now() - this.#heldAt > QUIET_MS;
  }

  /**
   * Places a write. Forwarded writes go to the leader: accepting some here and refusing others would reorder
   * them.
   */
  placeOf({ forwarded, operation, isNumbered, doubtful }: Request, canLog: boolean): Place {
    if (this.#host.leads()) return "here";
    if (forwarded) return "leader";
    if (canLog && stepOf(operation) === undefined && this.isOpen) return "here";
    // A retried numbered write may itself be among the unanswered ones, and its shard preserves the order.
    if (this.#host.isIdle() || (isNumbered && doubtful)) return "leader";
    // Via the leader, this write could overtake the unanswered ones.
    this.#isAwaited = true;
    return "nowhere";
  }

  onApplied(): void {
    if (this.#host.holdsKeys()) this.#heldAt = this.#host.clock.now();
  }

  /** Writes that were taken here have to go elsewhere. */
  onRefused(): void {
    this.#isAwaited = true;
  }

  /** Called after any progress, to wake the requests that can be placed now. */
  tend(): void {
    const host = this.#host;
    const isCurrent = host.isCurrent();
    const isNews = (isCurrent && !this.#wasCurrent) || (this.#isAwaited && host.isIdle());
    this.#wasCurrent = isCurrent;
    if (!isNews) return;
    this.#isAwaited = false;
    // Deferred, so that all refused writes are queued first.
    host.clock.defer(() => host.onReady());
  }
}

export const isBarrier = (operation: Operation): boolean => stepOf(operation)?.type === "prepare";

const writer = new ByteWriter(256, { slabs: true });

/** Returns null if the result is too large to send. */
export function encodeResult(replies: readonly Reply[]): Uint8Array | null {
  if (replyBytes(replies) > MAX_RESULT_BYTES) return null;
  for (const reply of replies) encodeReply(writer, reply);
  return writer.finish();
}

export function decodeResult(result: Uint8Array): readonly Reply[] {
  const reader = new ByteReader(result);
  const replies: Reply[] = [];
  while (reader.remaining > 0) replies.push(decodeReply(reader));
  return replies;
}
