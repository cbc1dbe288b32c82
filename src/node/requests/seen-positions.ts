/**
 * How far a client has seen each shard's log, in replies to its reads and writes. Its `sequential` reads wait
 * for that position, so it reads its own writes and never goes back. The typed client keeps positions itself
 * (`atLeast`).
 */
import type { GroupId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import { deleteWhere, type Gone } from "../../core/gone.ts";
import { ReadOrder } from "./read-order.ts";

/**
 * Bounds the memory of a connection. For further shards it uses the positions that the node's other callers
 * share.
 */
const MAX_SHARDS_OF_CONNECTION = 128;

export class SeenPositions {
  /** Whether the client has written to a merging keyspace, where a write may be on fewer disks (WAIT). */
  hasMergingWrites = false;
  /** Most connections use one shard, so the first is kept outside of the map. */
  #firstGroup: GroupId | null = null;
  #firstIndex: LogIndex = 0;
  readonly #indexes = new Map<GroupId, LogIndex>();
  readonly #maxShards: number;
  #reads: Map<GroupId, ReadOrder> | undefined;

  constructor(maxShards = MAX_SHARDS_OF_CONNECTION) {
    this.#maxShards = maxShards;
  }

  /** Whether this shard's position is kept here. It is from the first call on, or never. */
  admits(group: GroupId): boolean {
    if (group === (this.#firstGroup ??= group) || this.#indexes.has(group)) return true;
    if (this.#indexes.size + 1 >= this.#maxShards) return false;
    this.#indexes.set(group, 0);
    return true;
  }

  /** The connection's sequential reads of the shard that are under way. */
  readsOf(group: GroupId): ReadOrder {
    const reads = (this.#reads ??= new Map<GroupId, ReadOrder>());
    let order = reads.get(group);
    if (order === undefined) reads.set(group, (order = new ReadOrder(() => reads.delete(group))));
    return order;
  }

  forget(gone: Gone): void {
    deleteWhere(gone.group, this.#indexes);
  }

  of(group: GroupId): LogIndex {
    return group === this.#firstGroup ? this.#firstIndex : (this.#indexes.get(group) ?? 0);
  }

  /**
   * A reply has shown the log up to `index`, for a request that asked for `wanted`. An index below that means
   * that the shard has lost the end of its log, as `ack: primary` allows: later reads must not wait for the
   * lost position.
   */
  note(group: GroupId, index: LogIndex, wanted: LogIndex): void {
    const known = this.of(group);
    if (index <= known && (index >= wanted || known !== wanted)) return;
    if (group === (this.#firstGroup ??= group)) this.#firstIndex = index;
    else this.#indexes.set(group, index);
  }
}
