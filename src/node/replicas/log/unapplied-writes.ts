/**
 * Tracks the keys changed by entries that this replica has logged but not applied. If its log has every
 * acknowledged write, the state is current for all other keys. Each entry is scanned once, when a read needs
 * it.
 */
import { hash64 } from "../../../core/encoding/hash64.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { OrderedMachine } from "../../../core/replication/ordered.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { callsOf, type Operation } from "../../../data/engine/log/batch.ts";
import { decodeBatch } from "../../../data/shard/batch-codec.ts";
import { sealOf } from "./seal.ts";

/** Keys that were applied long ago are forgotten when there are so many. */
const MAX_KEYS = 10_000;

export class UnappliedWrites {
  readonly #machine: OrderedMachine;
  /**
   * Maps a key's hash to the last entry that changes the key. A collision only costs a read-index request.
   */
  readonly #changes = new Map<number, LogIndex>();
  /** The last entry that may change any key. */
  #anything: LogIndex = 0;
  /** The last entry scanned. */
  #seenUpTo: LogIndex = 0;
  #seenTerm = 0;
  #time: Millis = 0;

  constructor(machine: OrderedMachine) {
    this.#machine = machine;
  }

  /**
   * The entries' time, by their proposers' clocks: keys due by then have expired once the entries are
   * applied.
   */
  get time(): Millis {
    return this.#time;
  }

  /** Scans the entries appended since the last call. */
  update(applied: LogIndex): void {
    const { log } = this.#machine;
    // Index and term determine an entry and all before it. If this one differs or is gone, earlier ones may
    // have been replaced too.
    if (log.entries[this.#seenUpTo - log.startIndex - 1]?.term !== this.#seenTerm) this.#seenUpTo = 0;
    if (applied >= this.#seenUpTo) {
      this.#changes.clear();
      this.#time = 0;
    }
    // The keys that a snapshot changes are unknown.
    if (log.startIndex > applied) this.#anything = Math.max(this.#anything, log.startIndex);
    const from = Math.max(this.#seenUpTo, applied, log.startIndex);
    for (let index = from + 1; index <= log.lastIndex; index++) {
      const entry = log.entries[index - log.startIndex - 1]!;
      if (entry.kind === "command") this.#add(index, entry.command);
    }
    this.#seenUpTo = log.lastIndex;
    this.#seenTerm = log.lastTerm;
    if (this.#changes.size > MAX_KEYS) {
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
  isUnaffected(operation: Operation, applied: LogIndex): boolean {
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
