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
import { decodeReply, encodeReply, replyBytes } from "../../../core/encoding/reply-codec.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import type { Place } from "../hosted.ts";
import type { Request } from "../request.ts";
import { stepOf } from "./admission.ts";
import type { LeaseGate } from "./lease-gate.ts";
import type { OrderedBase } from "./ordered-base.ts";
import type { Proposals } from "./proposals.ts";

/** Transactions tend to come in bursts, so writes keep going to the leader for this long after one. */
const QUIET_MS = 1000;

/** A larger result is not worth sending: the front end computes it too. */
const MAX_RESULT_BYTES = 256 << 10;

export class FrontEnd {
  /** False: the replica is moving to another node, and about to lose its lease. */
  isWanted = true;
  readonly #replica: OrderedBase;
  readonly #proposals: Proposals;
  readonly #gate: LeaseGate;
  #heldAt: Millis = -Infinity;
  #wasCurrent = false;
  #isAwaited = false;

  constructor(replica: OrderedBase, proposals: Proposals, gate: LeaseGate) {
    this.#replica = replica;
    this.#proposals = proposals;
    this.#gate = gate;
  }

  /** Whether this replica may multicast writes itself. */
  get isOpen(): boolean {
    const { isLeader, applier, host } = this.#replica;
    if (isLeader) return true;
    if (!this.isWanted || !this.#gate.isOpen || this.leaderTime === null) return false;
    // Only the leader finds out whether another shard has room again.
    if (applier.bound?.loans?.isExhausted === true) return false;
    return this.#isCurrent && applier.prepared.size === 0 && host.clock.now() - this.#heldAt > QUIET_MS;
  }

  /**
   * The time with which a follower stamps its writes. Log time is the largest stamp, so with their own clocks the
   * fastest would cut short the lifetimes that the others begin.
   */
  get leaderTime(): number | null {
    const { isLeader, leader, host } = this.#replica;
    const time = isLeader || leader === null ? null : host.wallOf(leader);
    return time === null ? null : Math.floor(time);
  }

  /** The machine takes requests, and the state shows its last barrier. */
  get #isCurrent(): boolean {
    const replica = this.#replica;
    return replica.takesRequests && replica.appliedIndex >= (replica.machine.frontEndFrom ?? Infinity);
  }

  /**
   * Places a write. Forwarded writes go to the leader: accepting some here and refusing others would reorder
   * them.
   */
  placeOf({ forwarded, operation, isNumbered, doubtful }: Request, canLog: boolean): Place {
    if (this.#replica.isLeader) return "here";
    if (forwarded) return "leader";
    if (canLog && stepOf(operation) === undefined && this.isOpen) return "here";
    // A retried numbered write may itself be among the unanswered ones, and its shard preserves the order.
    if (this.#proposals.areAnswered || (isNumbered && doubtful)) return "leader";
    // Via the leader, this write could overtake the unanswered ones.
    this.#isAwaited = true;
    return "nowhere";
  }

  onApplied(): void {
    if (this.#replica.applier.prepared.size > 0) this.#heldAt = this.#replica.host.clock.now();
  }

  /** Writes that were taken here have to go elsewhere. */
  onRefused(): void {
    this.#isAwaited = true;
  }

  /** Called after any progress, to wake the requests that can be placed now. */
  onProgress(): void {
    const { host } = this.#replica;
    const isCurrent = this.#isCurrent;
    const isNews = (isCurrent && !this.#wasCurrent) || (this.#isAwaited && this.#proposals.areAnswered);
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
