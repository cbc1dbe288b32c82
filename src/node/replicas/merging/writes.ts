/**
 * The write path of a merging replica: batch per turn and write quorum, propose, and answer once enough
 * replicas have the write.
 */
import { PendingMap } from "../../../core/algorithms/pending-map.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { RequestId } from "../../../core/ids.ts";
import { eventsOf, type Seen } from "../../../core/replication/seen.ts";
import type { Reply } from "../../../core/reply.ts";
import { MAX_BATCH_BYTES } from "../../../core/sizes.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { PIECE_ITEMS } from "../../../data/merging/index.ts";
import { BatchBuilder } from "../../../data/shard/batch-codec.ts";
import type { HostedReplica } from "../hosted.ts";
import type { Request } from "../request.ts";

interface Parts {
  isOpen(): boolean;
  propose(id: RequestId, command: Uint8Array, w: number | null): void;
}

interface Proposal {
  readonly requests: readonly Request[];
  /** The command's operations, kept until it is applied. */
  operations: readonly Operation[] | null;
  replies: readonly Reply[];
  /** The context right after it, without later writes that may never reach another replica. */
  seen: Seen;
}

interface Gathering {
  readonly batch: BatchBuilder;
  requests: Request[];
  operations: Operation[];
  args: number;
}

/** Keeps a burst of short writes from becoming one entry that takes long to apply and to merge. */
const MAX_BATCH_ARGS = 2 * PIECE_ITEMS;

export class MergingWrites {
  readonly #replica: HostedReplica;
  readonly #parts: Parts;
  readonly #gathering = new Map<number | null, Gathering>();
  readonly #proposals = new PendingMap<RequestId, Proposal>();

  constructor(replica: HostedReplica, parts: Parts) {
    this.#replica = replica;
    this.#parts = parts;
  }

  /** Returns undefined if no request waits for the proposal any more. */
  proposal(id: RequestId): Proposal | undefined {
    return this.#proposals.get(id);
  }

  endTurn(): void {
    for (const [w, gathering] of this.#gathering) {
      if (gathering.requests.length > 0) this.#proposeBatch(w, gathering);
    }
  }

  /** `error`: null when enough replicas have it. */
  settle(id: RequestId, error: ErrorCode | null): void {
    const proposal = this.#proposals.get(id);
    if (proposal === undefined) return;
    this.#proposals.delete(id);
    const { requests, replies, seen } = proposal;
    requests.forEach((request, i) => {
      if (error === null) request.succeed(replies[i]!, eventsOf(request.atLeast) === null ? 0 : seen);
      else request.fail(error);
    });
  }

  sweep(): void {
    for (const [id, { requests }] of this.#proposals) {
      if (requests.every((request) => request.settled)) this.#proposals.delete(id);
    }
  }

  /** Returns the requests that will no longer be answered. */
  abandon(): Request[] {
    const requests = [...this.#gathering.values(), ...this.#proposals.values()].flatMap(
      (each) => each.requests,
    );
    this.#gathering.clear();
    this.#proposals.clear();
    return requests;
  }

  /** Adds the write to this turn's batch for its write quorum. */
  add(request: Request): void {
    const { operation, quorum: w } = request;
    let gathering = this.#gathering.get(w);
    if (gathering === undefined) {
      gathering = { batch: new BatchBuilder(), requests: [], operations: [], args: 0 };
      this.#gathering.set(w, gathering);
    }
    if (gathering.requests.length === 0) this.#replica.schedule();
    request.isBatched = true;
    gathering.batch.add(operation);
    gathering.requests.push(request);
    gathering.operations.push(operation);
    if (operation.kind === "command") gathering.args += operation.args.length;
    const isFull = gathering.batch.byteLength >= MAX_BATCH_BYTES || gathering.args >= MAX_BATCH_ARGS;
    if (isFull && this.#parts.isOpen()) this.#proposeBatch(w, gathering);
  }

  #proposeBatch(w: number | null, gathering: Gathering): void {
    const { group, host } = this.#replica;
    const { requests, operations } = gathering;
    gathering.requests = [];
    gathering.operations = [];
    gathering.args = 0;
    for (const request of requests) request.exposed = true;
    const id = this.#replica.newRequest();
    this.#proposals.set(id, { requests, operations, replies: [], seen: 0 });
    const command = gathering.batch.finish({
      time: host.proposalTime(),
      seed: Math.floor(host.random.next() * 2 ** 32),
      maxValueBytes: host.maxValueBytes(group),
      clusterVersion: host.clusterVersion(),
    });
    this.#parts.propose(id, command, w);
  }
}
