/**
 * Which keys are changed by entries that this replica has, and has not applied yet. Where its log has everything that was acknowledged, the state shows all other keys
 * as they are. Entries are looked at when somebody wants to read, and once.
 */
import { hash64 } from "../../../core/hash64.ts";
import type { LogIndex, Millis } from "../../../core/machine.ts";
import type { OrderedMachine } from "../../../core/ordered.ts";
import { callsOf, decodeBatch, type Operation } from "../../../data/shard/batch.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { sealOf } from "./seal.ts";

/** Keys that were applied long ago are forgotten when there are so many. */
const MOST_KEYS = 10_000;

export class Unfinished {
  readonly #machine: OrderedMachine;
  /** By the hash of a key: the last entry that changes it. Two keys of one hash are taken for one, which costs a question. */
  readonly #changes = new Map<number, LogIndex>();
  /** The last entry that may change any key. */
  #anything: LogIndex = 0;
  /** What was looked at ends with this entry. */
  #seenUpTo: LogIndex = 0;
  #seenTerm = 0;
  #time: Millis = 0;

  constructor(machine: OrderedMachine) {
    this.#machine = machine;
  }

  /** By the clocks of those who ordered them: what is due by then has expired once they are applied. */
  get time(): Millis {
    return this.#time;
  }

  /** Looks at what has come since. */
  update(applied: LogIndex): void {
    const { log } = this.#machine;
    // Index and term determine an entry and all before it: if it is another one, or gone, others may have taken the place of those before.
    if (log.entries[this.#seenUpTo - log.startIndex - 1]?.term !== this.#seenTerm) this.#seenUpTo = 0;
    if (applied >= this.#seenUpTo) {
      this.#changes.clear();
      this.#time = 0;
    }
    // What a snapshot brings is not known.
    if (log.startIndex > applied) this.#anything = Math.max(this.#anything, log.startIndex);
    const from = Math.max(this.#seenUpTo, applied, log.startIndex);
    for (let index = from + 1; index <= log.lastIndex; index++) {
      const entry = log.entries[index - log.startIndex - 1]!;
      if (entry.kind === "command") this.#add(index, entry.command);
    }
    this.#seenUpTo = log.lastIndex;
    this.#seenTerm = log.lastTerm;
    if (this.#changes.size > MOST_KEYS) {
      for (const [key, index] of this.#changes) if (index <= applied) this.#changes.delete(key);
    }
  }

  #add(index: LogIndex, command: Uint8Array): void {
    const { time, operations } = decodeBatch(command);
    this.#time = Math.max(this.#time, time);
    // Another protocol may have gone on from there.
    if (sealOf(command) !== null) this.#anything = index;
    for (const call of operations.flatMap(callsOf)) {
      if (call.spec.access === "read") continue;
      if (call.spec.name === ".rewind") this.#time = time;
      const keys = keysOf(call);
      if (keys.length === 0) this.#anything = index;
      if (call.spec.task !== undefined) this.#anything = index;
      for (const key of keys) this.#changes.set(key, index);
    }
  }

  /** No entry behind `applied` changes what the operation reads. As of the last `update`. */
  leaves(operation: Operation, applied: LogIndex): boolean {
    if (this.#anything > applied) return false;
    return callsOf(operation).every((call) => {
      const keys = keysOf(call);
      return keys.length > 0 && keys.every((key) => (this.#changes.get(key) ?? 0) <= applied);
    });
  }
}

const keysOf = ({ spec, args }: CommandCall): readonly number[] =>
  spec.keys(args).map((at) => {
    const { high, low } = hash64(args[at]!);
    return (high & 0x1f_ffff) * 2 ** 32 + low;
  });
