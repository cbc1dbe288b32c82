/** Tracks which transactions hold which keys, and finds conflicts with other claims. */
import { binaryString } from "../../../core/bytes.ts";
import type { CommandCall } from "../contract.ts";
import { textOfKey } from "../failures.ts";
import { callsOf, type Operation } from "../log/batch.ts";
import type { Claim } from "../log/transaction-steps.ts";

export const NO_CLAIM: Claim = { reads: [], writes: [] };

/** The claim of a flush, which writes every key, and of a script, which may. */
const EVERYTHING: Claim = { reads: [], writes: [] };

/** Like `EVERYTHING`, for a transaction that may be prepared. The key is the one that its waiters report. */
export const WHOLE_SHARD: Claim = { reads: [], writes: [""] };

export const holdsWholeShard = ({ spec: { name } }: CommandCall): boolean =>
  name === ".flush-shards" || name === ".swap-shards" || name === ".list-shard";

/** The keys that have to be free for the operation. */
export function claimOf(operation: Operation): Claim {
  if (operation.kind === "transaction" && operation.step?.type === "extend") return NO_CLAIM;
  if (callsOf(operation).some(holdsWholeShard)) return WHOLE_SHARD;
  return callsOf(operation).some(takesShard) ? EVERYTHING : namedKeys(operation);
}

const takesShard = ({ spec }: CommandCall): boolean =>
  spec.name === ".flush" ||
  spec.name === ".range-flush" ||
  spec.name === ".rewind" ||
  spec.name === ".advance" ||
  spec.task !== undefined;

/** The keys that the operation names and does not already hold. */
export function namedKeys(operation: Operation): Claim {
  const reads: string[] = [];
  const writes: string[] = [];
  if (operation.kind === "transaction") {
    const { step, watched } = operation;
    if (step?.type === "extend") return NO_CLAIM;
    if (step?.type === "prepare") {
      for (const key of step.later.reads) reads.push(key);
      for (const key of step.later.writes) writes.push(key);
    }
    for (const { key } of watched) reads.push(binaryString(key));
  }
  for (const { spec, args } of callsOf(operation)) {
    for (const at of spec.keys(args)) (spec.access === "read" ? reads : writes).push(binaryString(args[at]!));
  }
  return reads.length + writes.length === 0 ? NO_CLAIM : { reads, writes };
}

export interface Blocker<Holder> {
  readonly key: string;
  readonly holder: Holder;
}

export const heldSentence = (key: string): string =>
  `The key ${textOfKey(key)} is held by a transaction that has not ended.`;

export class Holds<Holder> {
  readonly #claims = new Map<Holder, Claim>();
  readonly #readers = new Map<string, Set<Holder>>();
  readonly #writers = new Map<string, Set<Holder>>();
  readonly #flushes = new Set<Holder>();

  get size(): number {
    return this.#claims.size;
  }

  add(holder: Holder, claim: Claim): void {
    this.#claims.set(holder, claim);
    if (claim === EVERYTHING || claim === WHOLE_SHARD) this.#flushes.add(holder);
    for (const key of claim.reads) enter(this.#readers, key, holder);
    for (const key of claim.writes) enter(this.#writers, key, holder);
  }

  /** Releases the holder's keys and returns whether it had any. */
  delete(holder: Holder): boolean {
    const claim = this.#claims.get(holder);
    if (claim === undefined) return false;
    this.#claims.delete(holder);
    this.#flushes.delete(holder);
    for (const key of claim.reads) leave(this.#readers, key, holder);
    for (const key of claim.writes) leave(this.#writers, key, holder);
    return true;
  }

  /** Any one holder of the key. */
  holderOf(key: string): Holder | undefined {
    return first(this.#writers.get(key) ?? this.#readers.get(key) ?? this.#flushes);
  }

  blockerOf(claim: Claim): Blocker<Holder> | null {
    if (claim === NO_CLAIM || this.size === 0) return null;
    const any =
      claim === EVERYTHING || claim === WHOLE_SHARD
        ? (first(this.#writers.keys()) ?? first(this.#readers.keys()))
        : undefined;
    const flush = first(this.#flushes);
    for (const key of any === undefined ? claim.writes : [any]) {
      const holder = this.holderOf(key);
      if (holder !== undefined) return { key, holder };
    }
    for (const key of claim.reads) {
      const holder = first(this.#writers.get(key)) ?? flush;
      if (holder !== undefined) return { key, holder };
    }
    return null;
  }
}

const first = <T>(items: Iterable<T> | undefined): T | undefined =>
  items?.[Symbol.iterator]().next().value as T | undefined;

function enter<Holder>(table: Map<string, Set<Holder>>, key: string, holder: Holder): void {
  table.set(key, (table.get(key) ?? new Set<Holder>()).add(holder));
}

function leave<Holder>(table: Map<string, Set<Holder>>, key: string, holder: Holder): void {
  const holders = table.get(key);
  holders?.delete(holder);
  if (holders?.size === 0) table.delete(key);
}
