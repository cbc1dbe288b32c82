/**
 * Runs writes with idempotency keys, and moves the receipts that a key has no room for into registers of their own
 * (protocols/paxos/SPEC.md, "The archive"). It works on one batch of a key at a time. Other requests for that key
 * queue up with them, which keeps their order.
 */
import { binaryString } from "../../../core/bytes.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Reply } from "../../../core/reply.ts";
import {
  archiveKeyOf,
  type ArchiveStep,
  type ArchiveView,
  type Checked,
  LOOK_AGAIN,
  type Receipt,
} from "../../../data/shard/per-key/archive.ts";
import type { Outcome } from "../../../protocols/paxos/messages.ts";
import { together } from "../../../protocols/paxos/together.ts";
import type { Request } from "../request.ts";

export interface ArchivistHost {
  deadlineOf(request: Request): Millis;
  /** Proposes the request as it is, and answers it. */
  pass(key: string, request: Request): void;
  propose(key: string, request: Request, command: Checked, done: (outcome: Outcome<Reply>) => void): void;
  answer(request: Request, outcome: Outcome<Reply>): void;
  /** Null: no quorum has answered in time. */
  step(key: string, step: ArchiveStep, deadline: Millis, done: (view: ArchiveView | null) => void): void;
}

/** Idempotency keys in a batch. The batches of all proposers have to fit into the key beside what it keeps. */
const BATCH_RECEIPTS = 100;
const MAX_CACHED_GENERATIONS = 10_000;

const isKeyed = ({ operation }: Request): boolean => operation.envelope?.kind === "idempotency";

export class Archivist {
  readonly #host: ArchivistHost;
  /** The unanswered requests of each key, in their order. */
  readonly #queues = new Map<string, Set<Request>>();
  /** The last that were seen of keys with an archive. One that is missing or old costs a round. */
  readonly #generations = new Map<string, number>();

  constructor(host: ArchivistHost) {
    this.#host = host;
  }

  take(key: string, request: Request): void {
    const queue = this.#queues.get(key);
    if (queue !== undefined) queue.add(request);
    else if (!isKeyed(request)) this.#host.pass(key, request);
    else {
      this.#queues.set(key, new Set([request]));
      this.#next(key);
    }
  }

  /** Gives up all requests that have no answer yet, and returns them. */
  takeAll(): readonly Request[] {
    const requests = [...this.#queues.values()].flatMap((queue) => [...queue]);
    for (const queue of this.#queues.values()) queue.clear();
    return requests;
  }

  sweep(): void {
    for (const queue of this.#queues.values())
      for (const request of queue) if (request.settled) queue.delete(request);
  }

  #next(key: string): void {
    const queue = this.#queues.get(key)!;
    const batch: Request[] = [];
    let receipts = 0;
    for (const request of queue) {
      if (isKeyed(request) && ++receipts > BATCH_RECEIPTS) break;
      if (receipts > 0) batch.push(request);
      else if (queue.delete(request) && !request.settled) this.#host.pass(key, request);
    }
    if (batch.length === 0) {
      this.#queues.delete(key);
      return;
    }
    const generation = this.#generations.get(key) ?? 0;
    const found = new Map<Request, Receipt | undefined>();
    together(
      generation === 0 ? [] : batch,
      (request, done) =>
        this.#lookUp(key, request, (receipt) => {
          found.set(request, receipt);
          done(true);
        }),
      () => this.#run(key, batch, generation, found),
    );
  }

  #lookUp(key: string, request: Request, done: (found: Receipt | undefined) => void): void {
    const host = this.#host;
    const { envelope } = request.operation;
    if (envelope?.kind !== "idempotency") return done(undefined);
    const register = archiveKeyOf(key, binaryString(envelope.key));
    return host.step(register, { kind: "look-up" }, host.deadlineOf(request), (view) => {
      if (view === null) host.answer(request, { ok: false, error: "no-quorum" });
      done(view?.receipts[0]);
    });
  }

  #run(
    key: string,
    batch: readonly Request[],
    generation: number,
    found: ReadonlyMap<Request, Receipt | undefined>,
  ): void {
    const host = this.#host;
    const deadline = batch.reduce((last, request) => Math.max(last, host.deadlineOf(request)), 0);
    const queue = this.#queues.get(key)!;
    let surveyed: ArchiveView | null = null;
    let open = 1;
    const arrive = (): void => (--open === 0 ? this.#archive(key, surveyed, deadline) : undefined);
    for (const request of batch) {
      if (request.settled || !queue.has(request)) continue;
      const { operation, exposed } = request;
      open++;
      host.propose(
        key,
        request,
        { kind: "checked", operation, generation, found: found.get(request) },
        (outcome) => {
          if (outcome.ok && outcome.result === LOOK_AGAIN) request.exposed = exposed;
          else if (queue.delete(request)) host.answer(request, outcome);
          arrive();
        },
      );
    }
    host.step(key, { kind: "survey" }, deadline, (view) => {
      surveyed = view;
      arrive();
    });
  }

  /** What fails here stays in the key, and the next survey has it again. */
  #archive(key: string, surveyed: ArchiveView | null, deadline: Millis): void {
    const host = this.#host;
    const goOn = (view: ArchiveView | null): void => {
      if (view !== null) this.#note(key, view.generation);
      this.#next(key);
    };
    if (!surveyed?.receipts.length) return goOn(surveyed);
    const stored: Receipt[] = [];
    const store = (receipt: Receipt, done: (ok: boolean) => void): void =>
      host.step(archiveKeyOf(key, receipt.name), { kind: "store", receipt }, deadline, (view) => {
        if (view !== null) stored.push(receipt);
        done(true);
      });
    return together(surveyed.receipts, store, () =>
      host.step(key, { kind: "mark", receipts: stored }, deadline, goOn),
    );
  }

  #note(key: string, generation: number): void {
    if (this.#generations.size >= MAX_CACHED_GENERATIONS) this.#generations.clear();
    if (generation === 0) this.#generations.delete(key);
    else this.#generations.set(key, generation);
  }
}
