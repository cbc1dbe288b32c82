/**
 * Keeps the node's log at its size. A checkpoint frees old segments by copying the entries that its group still has,
 * so it helps only while all groups together have much less than that size. Their own limits do not see to that:
 * there may be many groups, and entries that overwrite each other cause no flush.
 *
 * The entries are in memory too, where a small one takes several times its size. So under a memory limit the
 * groups also share `logMemoryBytes`.
 */
import type { GroupId } from "../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { NodeContext } from "../../context.ts";
import type { OrderedReplica } from "../log/ordered-replica.ts";
import type { Replica } from "../replica.ts";
import type { OpenStorage } from "./open-storage.ts";

/** The objects and the allocation of an entry, beyond its size in the log. */
const ENTRY_MEMORY_BYTES = 400;
/** For replicas that lag or are down, the logs may take so many times `logMemoryBytes`. */
const LAGGING_FACTOR = 6;

const entriesOf = ({ machine }: Replica): number => machine.lastIndex - machine.logStart;
const memoryOf = (replica: Replica): number =>
  replica.machine.logBytes + entriesOf(replica) * ENTRY_MEMORY_BYTES;

export class LogCompaction {
  readonly #node: NodeContext;
  readonly #storage: OpenStorage;
  /** How much of each log was stored at some time, to tell which entries are old. */
  readonly #storedAt = new WeakMap<Replica, { readonly at: Millis; readonly stored: LogIndex }>();
  #isFlushing = false;

  constructor(node: NodeContext, storage: OpenStorage) {
    this.#node = node;
    this.#storage = storage;
  }

  /** The group's state is durable up to `stored`. False: its log is too short and too new to be compacted. */
  onFlushed(group: GroupId, stored: LogIndex): boolean {
    const replica = this.#node.replicas.get(group);
    const { compactAtBytes, compactForcedAtBytes } = this.#storage.sizes;
    if (replica === undefined) return false;
    if (replica.machine.logBytes < compactAtBytes) return this.#dropOldEntries(replica, stored);
    const isForced = replica.machine.logBytes >= compactForcedAtBytes;
    if (replica.kind === "ordered") this.#compactToTail(replica, stored, isForced);
    else replica.compact(stored);
    return true;
  }

  /** Call it once a second. False: no log had to be shortened. */
  fitToMemory(): boolean {
    const { logMemoryBytes } = this.#node.options.limits;
    if (logMemoryBytes === Infinity) return false;
    const forcedAtBytes = Math.max(LAGGING_FACTOR * logMemoryBytes, this.#storage.sizes.compactForcedAtBytes);
    const wasLong = this.#areAllUp() && this.#halveLongest(logMemoryBytes, false);
    return this.#halveLongest(forcedAtBytes, true) || wasLong;
  }

  /** A log within an equal share of the limit stays whole, so that a new replica can replay it. */
  #halveLongest(limitBytes: number, isForced: boolean): boolean {
    const replicas = [...this.#node.replicas.all()];
    let excess = replicas.reduce((sum, replica) => sum + memoryOf(replica), -limitBytes);
    if (excess <= 0) return false;
    for (const replica of replicas.sort((a, b) => memoryOf(b) - memoryOf(a))) {
      const before = memoryOf(replica);
      if (excess <= 0 || before <= limitBytes / replicas.length) break;
      const middle = replica.machine.lastIndex - Math.floor(entriesOf(replica) / 2);
      this.#compact(replica, Math.min(this.#storage.state.storedIndex(replica.group), middle), isForced);
      excess -= before - memoryOf(replica);
    }
    return true;
  }

  /** Only a leader knows what its peers lack, and a node that is down may lack old entries too. */
  #areAllUp(): boolean {
    const { table, isUp } = this.#node;
    return table().catalog.nodes.every(({ id }) => isUp(id));
  }

  /** A log is kept in memory, and that of a quiet group would grow until the next sweep (`log-sweep.ts`). */
  #dropOldEntries(replica: Replica, stored: LogIndex): boolean {
    const { clock, options } = this.#node;
    const { compactAfter } = options.limits;
    if (compactAfter === 0) return false;
    const [at, earlier] = [clock.now(), this.#storedAt.get(replica)];
    if (earlier !== undefined && at - earlier.at < compactAfter) return false;
    this.#storedAt.set(replica, { at, stored });
    if (earlier === undefined || !this.#areAllUp()) return false;
    this.#compact(replica, Math.min(stored, earlier.stored), false);
    return true;
  }

  /**
   * Keeps the newest entries. A follower does not know what its peers lack, and as their next leader it would otherwise
   * send the whole shard to one that is a single entry behind.
   */
  #compactToTail(replica: OrderedReplica, stored: LogIndex, isForced: boolean): void {
    const { machine } = replica;
    const { compactAtBytes } = this.#storage.sizes;
    // The tail is estimated from the mean size of entries, so large ones at the end take further rounds.
    for (let start = -1; machine.logStart > start && machine.logBytes >= compactAtBytes;) {
      start = machine.logStart;
      const tail = Math.floor(((machine.lastIndex - start) * compactAtBytes) / 2 / machine.logBytes);
      this.#compact(replica, Math.min(stored, machine.lastIndex - tail), isForced);
    }
  }

  /** Calls `checkpoint` once that is worth it. Calls during a flush are dropped, as the log repeats them. */
  onPressure(checkpoint: () => void): void {
    const { state } = this.#storage;
    // On a full disk the flush may be waiting for the segments that checkpoints free.
    if (this.#excess() <= 0 || state.problem !== null) return checkpoint();
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    // The store reports its own failure, and only what it has stored is dropped.
    state.flush(() => {
      this.#isFlushing = false;
      this.#shrink();
      checkpoint();
    });
  }

  #excess(): number {
    let bytes = 0;
    for (const { machine } of this.#node.replicas.all()) bytes += machine.logBytes;
    return bytes - this.#storage.sizes.logRetainBytes / 2;
  }

  /** Drops what no replica needs, and then, from the longest logs, what lagging replicas do. */
  #shrink(): void {
    const { state } = this.#storage;
    const replicas = [...this.#node.replicas.all()];
    for (const replica of replicas) this.#compact(replica, state.storedIndex(replica.group), false);
    for (const replica of replicas.sort((a, b) => b.machine.logBytes - a.machine.logBytes)) {
      if (this.#excess() <= 0) return;
      this.#compact(replica, state.storedIndex(replica.group), true);
    }
  }

  #compact(replica: Replica, stored: LogIndex, isForced: boolean): void {
    const needed = replica.kind === "ordered" ? replica.keptFrom(this.#storage.sizes, isForced) : Infinity;
    replica.compact(Math.min(stored, needed));
  }
}
