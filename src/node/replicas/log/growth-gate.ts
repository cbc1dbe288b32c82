/**
 * Slows writers down to the pace of eviction. While a shard that evicts is over its size limit by more than a
 * margin, counting the writes that are on their way, further writes wait here in the order of their arrival.
 * A shard that cannot evict has no margin: its writes wait until it has borrowed room, or knows that there is none.
 */
import { marginOf } from "../../../core/keys/eviction.ts";
import { type Bound, mayGrow } from "../../../data/engine/limits/bound.ts";
import { callsOf, type Operation } from "../../../data/engine/log/batch.ts";
import type { Request } from "../request.ts";
import { stepOf } from "./admission.ts";
import type { OrderedBase } from "./ordered-base.ts";

/** What an argument may add to the size besides its bytes. */
const ARGUMENT_BYTES = 32;

/** An estimate from the arguments. */
function growthOf(operation: Operation): number {
  let bytes = 0;
  for (const { spec, args } of callsOf(operation))
    if (mayGrow(spec) || spec.task !== undefined)
      for (const { length } of args) bytes += ARGUMENT_BYTES + length;
  return bytes;
}

/**
 * The node's own work, such as eviction, has no place in the order of a client's writes. Nor have the steps that
 * end a transaction, whose keys the writes on their way may be waiting for.
 */
const isUpkeep = (operation: Operation): boolean =>
  operation.kind === "command"
    ? operation.spec.housekeeping && (operation.serial ?? operation.envelope) === undefined
    : operation.step !== undefined &&
      operation.step.type !== "prepare" &&
      operation.calls.length + operation.watched.length === 0;

export class GrowthGate {
  readonly #replica: OrderedBase;
  readonly #pass: (request: Request) => void;
  /** Each with the number of polls that had begun before it came. */
  readonly #waiting: (readonly [request: Request, polls: number])[] = [];
  #underWay: (readonly [request: Request, bytes: number])[] = [];
  #bytesUnderWay = 0;
  /**
   * A shard far over its limit, as when the limit was lowered, takes writes for half of what it has freed. So
   * it stays available, and still shrinks.
   */
  #credit = 0;
  #lowestExcess = Infinity;
  #limit = 0;

  constructor(replica: OrderedBase, pass: (request: Request) => void) {
    this.#replica = replica;
    this.#pass = pass;
  }

  get holdsWrites(): boolean {
    return this.#waiting.length > 0;
  }

  /** Whether the write may go on at once. Otherwise it is passed on later. */
  admits(request: Request): boolean {
    if (this.#waiting.length === 0 ? this.#fits(request, Infinity) : isUpkeep(request.operation)) return true;
    const evictor = this.#replica.applier.evictor!;
    if (this.#waiting.push([request, evictor.polls]) === 1) evictor.onWritesHeld(true);
    if (stepOf(request.operation) !== undefined) this.#replica.schedule();
    return false;
  }

  /** Call when the shard's size may have changed, or requests have ended. */
  review(): void {
    if (this.#waiting.length + this.#underWay.length === 0) return;
    this.#underWay = this.#underWay.filter(([request]) => !request.settled);
    this.#bytesUnderWay = this.#underWay.reduce((sum, [, bytes]) => sum + bytes, 0);
    this.#earnCredit();
    const stops = this.#waiting.findIndex(
      ([request, polls]) => !request.settled && !this.#fits(request, polls),
    );
    for (const request of this.#release(stops < 0 ? this.#waiting.length : stops))
      if (!request.settled) this.#pass(request);
    if (this.#waiting.length > 0) this.#passBlockedStep();
  }

  /** Writes that wait for held keys keep their room until a transaction ends, so its steps must not wait for that. */
  #passBlockedStep(): void {
    const held = this.#underWay.reduce(
      (sum, [{ heldKey }, bytes]) => sum + (heldKey === null ? 0 : bytes),
      0,
    );
    if (held === 0) return;
    this.#bytesUnderWay -= held;
    const at = this.#waiting.findIndex(
      ([request, polls]) => stepOf(request.operation) !== undefined && this.#fits(request, polls),
    );
    this.#bytesUnderWay += held;
    if (at < 0) return;
    this.#pass(this.#release(1, at)[0]!);
    this.#replica.schedule();
  }

  takeAll(): readonly Request[] {
    this.#underWay = [];
    this.#bytesUnderWay = 0;
    return this.#release(this.#waiting.length);
  }

  #release(count: number, from = 0): readonly Request[] {
    if (count > 0 && count === this.#waiting.length) this.#replica.applier.evictor!.onWritesHeld(false);
    return this.#waiting.splice(from, count).map(([request]) => request);
  }

  #earnCredit(): void {
    const { excess = 0, limit = 0, capacity = 0, size = null } = this.#replica.applier.bound ?? {};
    if (excess <= marginOf(capacity) || limit !== this.#limit || size?.isComplete === false) {
      this.#lowestExcess = Infinity;
      this.#credit = 0;
      this.#limit = limit;
    } else if (excess < this.#lowestExcess) {
      if (this.#lowestExcess !== Infinity) this.#credit = (this.#lowestExcess - excess) / 2;
      this.#lowestExcess = excess;
    }
  }

  #fits(request: Request, polls: number): boolean {
    const { bound } = this.#replica.applier;
    if (bound?.size?.isComplete !== true || (!bound.evicts && bound.loans === null)) return true;
    const bytes = growthOf(request.operation);
    if (bytes === 0) return true;
    // The log will refuse it, so a deletion in another shard before it came must not be missed.
    if (bound.isFull) return !this.#replica.isLeader || this.#replica.applier.evictor!.lastVainPoll > polls;
    if (bound.evicts ? !this.#fitsMargin(bound, bytes) : bound.excess + this.#bytesUnderWay > 0) return false;
    this.#underWay.push([request, bytes]);
    this.#bytesUnderWay += bytes;
    return true;
  }

  #fitsMargin({ excess, capacity }: Bound, bytes: number): boolean {
    const isAlone = this.#bytesUnderWay === 0 && excess <= 0;
    if (isAlone || excess + this.#bytesUnderWay + bytes <= marginOf(capacity)) return true;
    if (this.#credit < bytes) return false;
    this.#credit -= bytes;
    return true;
  }
}
