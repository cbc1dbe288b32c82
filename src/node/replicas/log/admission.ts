/**
 * Queues writes at the leader, before they enter the log, while prepared transactions hold their keys: first
 * come, first served. Keys count as held according to the end of the log, so waiters follow the holder's last
 * step in the same entry.
 *
 * Safety does not depend on this: a write that meets a held key when it is applied is refused.
 */
import type { NodeId } from "../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { OrderedMachine } from "../../../core/replication/ordered.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { claimOf, heldSentence, Holds, NO_CLAIM } from "../../../data/engine/transactions/holds.ts";
import type { AttemptId, Claim, Step } from "../../../data/engine/log/transaction-steps.ts";
import { decodeBatch } from "../../../data/shard/batch-codec.ts";
import type { ReplicaHost } from "../host.ts";
import type { Request } from "../request.ts";
import type { OrderedBase } from "./ordered-base.ts";

/** No attempt waits longer for a key, or for a key that has been held this long. */
const MAX_WAIT_MS = 3000;
/** Between far nodes: those that participants allow a coordinator (12), and the two steps of recovery. */
const MAX_WAIT_ROUND_TRIPS = 18;
/** Waiting writes are reviewed about once a second. */
const NEXT_REVIEW_MS = 1100;
/** Longer than keys are held through a failover. */
const MIN_WAIT_MS = 800;

/**
 * Also true shortly before the deadline, whose error would be indefinite at another node and would name no
 * key. The round trip is that to the farthest node, where the holder's other shards may be.
 */
export function hasWaitedEnough({ deadline }: Request, since: Millis, host: ReplicaHost): boolean {
  const now = host.clock.now();
  const roundTrip = host.farthestRoundTrip();
  const isLastReview = deadline - now < NEXT_REVIEW_MS + roundTrip;
  return now - since > (isLastReview ? MIN_WAIT_MS : MAX_WAIT_MS + MAX_WAIT_ROUND_TRIPS * roundTrip);
}

/**
 * Ends an attempt that has met a held key. Unless the holder is stuck, the refusal names the leader, where a caller
 * without a timeout of its own then tries again: a transaction that is only slow causes no error.
 */
export function refuseHeld(replica: OrderedBase, request: Request, key: string, holder?: AttemptId): void {
  const part = holder === undefined ? undefined : replica.applier.prepared.get(holder);
  const isStuck = part !== undefined && replica.stuckParts.has(part);
  request.fail("contended", heldSentence(key), isStuck ? null : replica.leader);
}

interface Waiter {
  readonly request: Request;
  readonly claim: Claim;
  readonly since: Millis;
}

/**
 * If the log is far ahead of the state, as after a restart, only this many entries at its end are scanned.
 */
const MAX_ENTRIES = 256;

export function operationsAfter({ log }: OrderedMachine, applied: LogIndex): Operation[] {
  const from = Math.max(applied, log.startIndex, log.lastIndex - MAX_ENTRIES);
  return log.entries
    .slice(from - log.startIndex)
    .flatMap((entry) => (entry.kind === "command" ? decodeBatch(entry.command).operations : []));
}

export const stepOf = (operation: Operation): Step | undefined =>
  operation.kind === "transaction" ? operation.step : undefined;

export class Admission {
  readonly #replica: OrderedBase;
  readonly #unapplied: () => readonly Operation[];
  readonly #order: (request: Request) => void;
  #held = new Holds<AttemptId>();
  #heldSince = new Map<AttemptId, Millis>();
  /** Whether the log may contain transaction steps that did not pass through here. */
  #isOutdated = true;
  #waiters: Waiter[] = [];
  #wanted = new Holds<Waiter>();
  /**
   * The key that each node's writes are waiting for. Writes without an envelope may be pipelined, and must
   * keep their order.
   */
  readonly #lines = new Map<NodeId | null, string>();
  #mayMoveOn = false;

  /**
   * `unapplied`: the operations after the applied index, in the log or on their way there. `order` passes an
   * admitted write on to the log.
   */
  constructor(
    replica: OrderedBase,
    unapplied: () => readonly Operation[],
    order: (request: Request) => void,
  ) {
    this.#replica = replica;
    this.#unapplied = unapplied;
    this.#order = order;
  }

  take(request: Request): void {
    if (this.#isOutdated) this.#update();
    const { operation } = request;
    const step = stepOf(operation);
    if (step?.type === "finish" && !step.commit) this.#dropPrepare(step.id);
    if (this.#held.size + this.#waiters.length === 0 && step === undefined) this.#order(request);
    else this.#consider({ request, claim: claimOf(operation), since: this.#replica.host.clock.now() });
  }

  /** An abort does not wait. A prepare that followed it into the log would hold its keys until recovery. */
  #dropPrepare(id: AttemptId): void {
    const at = this.#waiters.findIndex(({ request }) => {
      const step = stepOf(request.operation);
      return step?.type === "prepare" && step.id === id;
    });
    if (at < 0) return;
    const { request } = this.#waiters.splice(at, 1)[0]!;
    this.#replica.host.clock.defer(() => request.fail("contended", heldSentence(request.heldKey!)));
    this.#mayMoveOn = true;
    this.#replica.schedule();
  }

  #consider(waiter: Waiter, hasWaited = false): void {
    const { request, claim, since } = waiter;
    const step = stepOf(request.operation);
    const { envelope, serial } = request.operation;
    const isInLine =
      serial !== undefined || (step === undefined && envelope === undefined && claim !== NO_CLAIM);
    const held = this.#held.blockerOf(claim);
    const key =
      (held ?? this.#wanted.blockerOf(claim))?.key ??
      (isInLine ? this.#lines.get(request.origin) : undefined);
    request.heldKey = key ?? null;
    if (key === undefined) {
      const now = this.#replica.host.clock.now();
      if (now - since > MIN_WAIT_MS) request.advance(now);
      if (!hasWaited || !this.#willBeRefused(request.operation)) this.#note(step, claim, this.#heldSince);
      this.#order(request);
      return;
    }
    const from = held === null ? since : Math.min(since, this.#heldSince.get(held.holder)!);
    const waits = step === undefined || ("waits" in step && step.waits);
    if (!waits || hasWaitedEnough(request, from, this.#replica.host)) {
      // Deferred, because the caller may write again from its callback.
      this.#replica.host.clock.defer(() => refuseHeld(this.#replica, request, key, held?.holder));
      return;
    }
    this.#waiters.push(waiter);
    this.#wanted.add(waiter, claim);
    if (isInLine) this.#lines.set(request.origin, key);
  }

  /**
   * A prepare that will be refused holds no keys. Without this check, each loser at a contended key would
   * cost a log round.
   */
  #willBeRefused(operation: Operation): boolean {
    if (operation.kind !== "transaction" || operation.step?.type !== "prepare") return false;
    return operation.watched.some((watched) => this.#replica.applier.isOutdated?.(watched) === true);
  }

  #note(step: Step | undefined, claim: Claim, known: ReadonlyMap<AttemptId, Millis>): void {
    if (step?.type === "prepare") this.#hold(step.id, claim, known);
    else if (step?.type === "finish") this.#release(step.id);
  }

  #hold(id: AttemptId, claim: Claim, known: ReadonlyMap<AttemptId, Millis>): void {
    this.#held.add(id, claim);
    this.#heldSince.set(id, known.get(id) ?? this.#replica.host.clock.now());
  }

  #release(id: AttemptId): void {
    this.#heldSince.delete(id);
    if (this.#held.delete(id)) this.#wake();
  }

  #wake(): void {
    if (this.#waiters.length === 0) return;
    this.#mayMoveOn = true;
    this.#replica.schedule();
  }

  #update(): void {
    const known = this.#heldSince;
    this.#isOutdated = false;
    this.#held = new Holds();
    this.#heldSince = new Map();
    for (const [id, { claim }] of this.#replica.applier.prepared) this.#hold(id, claim, known);
    for (const operation of this.#unapplied()) {
      const step = stepOf(operation);
      if (step !== undefined) this.#note(step, claimOf(operation), known);
    }
  }

  /** `operations` is null if the entry was not proposed here. */
  onApplied(operations: readonly Operation[] | null): void {
    if (operations === null) this.review();
    else if (this.#held.size > 0) {
      for (const step of operations.map(stepOf))
        if (step?.type === "prepare" && !this.#replica.applier.prepared.has(step.id)) this.#release(step.id);
    }
  }

  /** A proposal was refused, or time has passed. */
  review(): void {
    if (this.#held.size + this.#replica.applier.prepared.size > 0) this.#isOutdated = true;
    this.#wake();
  }

  onLeaderChange(): void {
    this.#isOutdated = true;
  }

  endTurn(): void {
    if (!this.#mayMoveOn) return;
    if (this.#isOutdated) this.#update();
    this.#mayMoveOn = false;
    for (const waiter of this.#clear()) if (!waiter.request.settled) this.#consider(waiter, true);
  }

  /** Removes and returns all waiting requests. */
  takeAll(): readonly Request[] {
    return this.#clear().map(({ request }) => request);
  }

  #clear(): readonly Waiter[] {
    this.#wanted = new Holds();
    this.#lines.clear();
    return this.#waiters.splice(0);
  }
}
