/**
 * Where every member proposes (protocols/active): which writes this replica multicasts itself, and results as they travel to a front end.
 *
 * Writes wait for the keys of prepared transactions in one line, at the leader (admission.ts). So only the leader proposes steps of transactions, and while
 * there are any, the others pass all writes on to it. A prepare is a *barrier*: what they had under way when it overtook them is refused, and passed on too.
 */
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import type { Millis } from "../../../core/machine.ts";
import { decodeReply, encodeReply, replyBytes } from "../../../core/reply-codec.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Clock } from "../../../core/world.ts";
import type { Operation } from "../../../data/shard/batch.ts";
import type { Place } from "../hosted.ts";
import type { Request } from "../request.ts";
import { stepOf } from "./admission.ts";

/** Transactions seldom come alone: for so long after one, writes still go to the leader. */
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

  /** Of a write. Those from other nodes are the leader's: were some taken here and some refused, they would lose their order. */
  placeOf({ forwarded, operation, isNumbered, doubtful }: Request, canLog: boolean): Place {
    if (this.#host.leads()) return "here";
    if (forwarded) return "leader";
    if (canLog && stepOf(operation) === undefined && this.isOpen) return "here";
    // A numbered write that is repeated may itself be among those without an answer, and its shard keeps the order.
    if (this.#host.isIdle() || (isNumbered && doubtful)) return "leader";
    // By way of the leader it could overtake them.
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

  /** Something has gone on. */
  tend(): void {
    const host = this.#host;
    const isCurrent = host.isCurrent();
    const isNews = (isCurrent && !this.#wasCurrent) || (this.#isAwaited && host.isIdle());
    this.#wasCurrent = isCurrent;
    if (!isNews) return;
    this.#isAwaited = false;
    // Not in the middle of refusals: all of them have to stand in line first.
    host.clock.defer(() => host.onReady());
  }
}

export const isBarrier = (operation: Operation): boolean => stepOf(operation)?.type === "prepare";

const writer = new ByteWriter(256, { slabs: true });

/** Null: too large. */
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
