/**
 * Slows writers down to the pace of eviction. While a shard that evicts is over its size limit by more than a
 * margin, counting the writes that are on their way, further writes wait here in the order of their arrival.
 */
import { type Bound, mayGrow } from "../../../data/engine/bound.ts";
import { callsOf, type Operation } from "../../../data/engine/batch.ts";
import type { Request } from "../request.ts";

const MARGIN_SHARE = 1 / 20;
const MIN_MARGIN_BYTES = 16 * 1024;
const MAX_MARGIN_BYTES = 16 * 1024 * 1024;
/** What an argument may add to the size besides its bytes. */
const ARGUMENT_BYTES = 32;

const marginOf = (limit: number): number =>
  Math.min(MAX_MARGIN_BYTES, Math.max(MIN_MARGIN_BYTES, limit * MARGIN_SHARE));

/** An estimate from the arguments. */
function growthOf(operation: Operation): number {
  let bytes = 0;
  for (const { spec, args } of callsOf(operation))
    if (mayGrow(spec) || spec.task !== undefined)
      for (const { length } of args) bytes += ARGUMENT_BYTES + length;
  return bytes;
}

/** The node's own work, such as eviction, has no place in the order of a client's writes. */
const isUpkeep = (operation: Operation): boolean =>
  operation.kind === "command" &&
  operation.spec.housekeeping &&
  (operation.serial ?? operation.envelope) === undefined;

export class GrowthGate {
  readonly #bound: () => Bound | null;
  readonly #pass: (request: Request) => void;
  #waiting: Request[] = [];
  #underWay: (readonly [request: Request, bytes: number])[] = [];
  #bytesUnderWay = 0;
  /**
   * A shard far over its limit, as when the limit was lowered, takes writes for half of what it has freed. So
   * it stays available, and still shrinks.
   */
  #credit = 0;
  #lowestExcess = Infinity;
  #limit = 0;

  constructor(bound: () => Bound | null, pass: (request: Request) => void) {
    this.#bound = bound;
    this.#pass = pass;
  }

  get holdsWrites(): boolean {
    return this.#waiting.length > 0;
  }

  /** Whether the write may go on at once. Otherwise it is passed on later. */
  admits(request: Request): boolean {
    if (this.#waiting.length === 0 ? this.#fits(request) : isUpkeep(request.operation)) return true;
    this.#waiting.push(request);
    return false;
  }

  /** Call when the shard's size may have changed, or requests have ended. */
  review(): void {
    if (this.#waiting.length + this.#underWay.length === 0) return;
    this.#underWay = this.#underWay.filter(([request]) => !request.settled);
    this.#bytesUnderWay = this.#underWay.reduce((sum, [, bytes]) => sum + bytes, 0);
    this.#earnCredit();
    const stops = this.#waiting.findIndex((request) => !request.settled && !this.#fits(request));
    for (const request of this.#waiting.splice(0, stops < 0 ? this.#waiting.length : stops))
      if (!request.settled) this.#pass(request);
  }

  takeAll(): readonly Request[] {
    this.#underWay = [];
    this.#bytesUnderWay = 0;
    return this.#waiting.splice(0);
  }

  #earnCredit(): void {
    const { excess = 0, limit = 0, size = null } = this.#bound() ?? {};
    if (excess <= marginOf(limit) || limit !== this.#limit || size?.isComplete === false) {
      this.#lowestExcess = Infinity;
      this.#credit = 0;
      this.#limit = limit;
    } else if (excess < this.#lowestExcess) {
      if (this.#lowestExcess !== Infinity) this.#credit = (this.#lowestExcess - excess) / 2;
      this.#lowestExcess = excess;
    }
  }

  #fits(request: Request): boolean {
    const bound = this.#bound();
    if (bound === null || bound.size?.isComplete !== true || !bound.evicts) return true;
    const bytes = growthOf(request.operation);
    if (bytes === 0) return true;
    const isAlone = this.#bytesUnderWay === 0 && bound.excess <= 0;
    if (!isAlone && bound.excess + this.#bytesUnderWay + bytes > marginOf(bound.limit)) {
      if (this.#credit < bytes) return false;
      this.#credit -= bytes;
    }
    this.#underWay.push([request, bytes]);
    this.#bytesUnderWay += bytes;
    return true;
  }
}
