/** Batches the writes of one turn into one log entry, and tracks each until it has its reply. */
import { PendingMap } from "../../../core/algorithms/pending-map.ts";
import type { RequestId } from "../../../core/ids.ts";
import type { Ack } from "../../../core/replication/machine.ts";
import { strongerAck } from "../../../core/replication/replications.ts";
import { MAX_BATCH_BYTES } from "../../../core/sizes.ts";
import type { BatchHeader, Operation } from "../../../data/engine/log/batch.ts";
import { BatchBuilder } from "../../../data/shard/batch-codec.ts";
import type { Request } from "../request.ts";

export interface Proposal {
  readonly requests: readonly Request[];
  /** The operations of the proposed command; null if they are not known here. */
  readonly operations: readonly Operation[] | null;
}

export class Proposals {
  readonly #proposed = new PendingMap<RequestId, Proposal>();
  readonly #maybeDone = new WeakSet<Proposal>();
  readonly #batch = new BatchBuilder();
  #requests: Request[] = [];
  /** The batch's operations, kept separately because a request drops its own when it times out. */
  #operations: Operation[] = [];
  #clientsAck: Ack = "all";

  get isBatchEmpty(): boolean {
    return this.#requests.length === 0;
  }

  get batch(): readonly Operation[] {
    return this.#operations;
  }

  get isBatchFull(): boolean {
    return this.#batch.byteLength >= MAX_BATCH_BYTES;
  }

  get isEmpty(): boolean {
    return this.#proposed.size === 0;
  }

  /**
   * The strongest ack level among the batch's requests, since the batch is one entry. `usual` applies to
   * requests that name none.
   */
  batchAck(usual: Ack): Ack {
    let most: Ack = "primary";
    let isOfClients = false;
    for (const { ack, operation } of this.#requests) {
      most = strongerAck(most, ack ?? usual);
      isOfClients ||= operation.kind !== "command" || !operation.spec.housekeeping;
    }
    if (!isOfClients) return strongerAck(most, this.housekeepingAck(usual));
    this.#clientsAck = most;
    return most;
  }

  /**
   * The ack level for the node's own entries, which advance the log time and so expire keys. Where one disk
   * is the default, they use the level that clients last asked for: a client that always asks for more never
   * sees an expired key return, and other clients are not delayed.
   */
  housekeepingAck(usual: Ack): Ack {
    return usual === "primary" ? this.#clientsAck : usual;
  }

  /** The ack level that clients asked of another leader is unknown. */
  onLeaderChange(): void {
    this.#clientsAck = "all";
  }

  /** Whether no request is waiting, though some proposals may not be applied here yet. */
  get areAnswered(): boolean {
    for (const { requests } of this.#proposed.values())
      if (requests.some(({ settled }) => !settled)) return false;
    return this.isBatchEmpty;
  }

  /** Proposed, and not applied here yet. */
  get underWay(): readonly Operation[] {
    return [...this.#proposed.values()].flatMap(({ operations }) => operations ?? []);
  }

  collect(request: Request): void {
    request.isBatched = true;
    this.#batch.add(request.operation);
    this.#operations.push(request.operation);
    this.#requests.push(request);
  }

  /** The command that was collected, to be proposed as `id`. */
  finishBatch(id: RequestId, header: BatchHeader): Uint8Array {
    for (const request of this.#requests) {
      request.exposed = true;
      request.trace?.enter("commit");
    }
    this.#proposed.set(id, { requests: this.#requests, operations: this.#operations });
    this.#requests = [];
    this.#operations = [];
    return this.#batch.finish(header);
  }

  add(id: RequestId, proposal: Proposal): void {
    this.#proposed.set(id, proposal);
  }

  get(id: RequestId): Proposal | undefined {
    return this.#proposed.get(id);
  }

  /** Called before the proposal's entry is applied. Returns its operations, if they are known here. */
  beginApply(id: RequestId): readonly Operation[] | null {
    const proposal = this.#proposed.get(id);
    if (proposal === undefined) return null;
    for (const { trace } of proposal.requests) trace?.enter("apply");
    return proposal.operations;
  }

  delete(id: RequestId): void {
    this.#proposed.delete(id);
  }

  /** Drops the proposals that no request waits for any more. */
  sweep(): void {
    for (const [id, { requests }] of this.#proposed) {
      if (requests.every((request) => request.settled)) this.#proposed.delete(id);
    }
  }

  /** The state was replaced by a snapshot, which may show what is proposed. */
  onInstalled(): void {
    for (const proposal of this.#proposed.values()) this.#maybeDone.add(proposal);
  }

  /** Takes the requests whose writes are certainly not in the state. The outcome of the others is unknown. */
  takeUndone(): readonly Request[] {
    for (const [id, proposal] of this.#proposed) {
      if (!this.#maybeDone.has(proposal)) continue;
      this.#proposed.delete(id);
      for (const request of proposal.requests) request.fail("unknown");
    }
    return this.takeAll();
  }

  get waiting(): readonly Request[] {
    return [...this.#requests, ...[...this.#proposed.values()].flatMap((each) => each.requests)];
  }

  /** Removes and returns all waiting requests. */
  takeAll(): readonly Request[] {
    const requests = this.waiting;
    this.#requests = [];
    this.#operations = [];
    this.#proposed.clear();
    return requests;
  }
}
