/** Writes on their way into the log: those of one turn are one entry, and each waits for its reply. */
import type { RequestId } from "../../../core/ids.ts";
import type { Ack } from "../../../core/machine.ts";
import { strongerAck } from "../../../core/replications.ts";
import { MAX_BATCH_BYTES } from "../../../core/sizes.ts";
import { BatchBuilder, type BatchHeader, type Operation } from "../../../data/shard/batch.ts";
import type { Request } from "../request.ts";
import { PendingMap } from "../../../core/pending-map.ts";

export interface Proposal {
  readonly requests: readonly Request[];
  /** What the proposed command was made of; null: not here. */
  readonly operations: readonly Operation[] | null;
}

export class Proposals {
  readonly #proposed = new PendingMap<RequestId, Proposal>();
  readonly #maybeDone = new WeakSet<Proposal>();
  readonly #batch = new BatchBuilder();
  #requests: Request[] = [];
  /** What is in the batch: a request forgets its own when its time is up. */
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

  /** The batch is one entry: it waits for the most that one of its requests asks for. `usual`: what is waited for where they do not say. */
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
   * Entries of the node's own move the log time, and so expire keys. Where one disk is usually enough they wait for as much as clients did last: who always
   * asks for more never sees an expired key come back, and who does not is not held up.
   */
  housekeepingAck(usual: Ack): Ack {
    return usual === "primary" ? this.#clientsAck : usual;
  }

  /** What clients asked of another leader is not known. */
  onLeaderChange(): void {
    this.#clientsAck = "all";
  }

  /** Nobody waits, though some proposals may not be applied here yet. */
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

  /** Its entry is about to be applied. Returns what that was made of, if it is known here. */
  beginApply(id: RequestId): readonly Operation[] | null {
    const proposal = this.#proposed.get(id);
    if (proposal === undefined) return null;
    for (const { trace } of proposal.requests) trace?.enter("apply");
    return proposal.operations;
  }

  delete(id: RequestId): void {
    this.#proposed.delete(id);
  }

  /** Forgets those that nobody waits for any more. */
  sweep(): void {
    for (const [id, { requests }] of this.#proposed) {
      if (requests.every((request) => request.settled)) this.#proposed.delete(id);
    }
  }

  /** The state was replaced by a snapshot, which may show what is proposed. */
  onInstalled(): void {
    for (const proposal of this.#proposed.values()) this.#maybeDone.add(proposal);
  }

  /** Everybody whose write the state surely does not show. The others cannot be told what became of theirs. */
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

  /** Everybody who waits. */
  takeAll(): readonly Request[] {
    const requests = this.waiting;
    this.#requests = [];
    this.#operations = [];
    this.#proposed.clear();
    return requests;
  }
}
