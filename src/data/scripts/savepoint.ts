/** What a script changes in its shard besides records, as it was before the script. */
import type { ExpiringKeys } from "../engine/state/expiring-keys.ts";
import type { ShardState } from "../engine/state/shard-state.ts";

export class Savepoint {
  readonly keys: number;
  readonly collections: number;
  readonly #shard: ShardState;
  readonly #expiring: ExpiringKeys;
  readonly #offeredNotes: number;

  /** Must end in `release` or `rollBack`. Until then, watchers learn of no change. */
  constructor(shard: ShardState) {
    this.keys = shard.keys;
    this.collections = shard.collections;
    this.#shard = shard;
    this.#expiring = shard.expiring.copy();
    this.#offeredNotes = shard.offered.notes.length;
    shard.history.holdBack();
  }

  release(): void {
    this.#shard.history.release(true);
  }

  /** Notes of removals and expiries stay; they only cause a recheck. */
  rollBack(): void {
    const shard = this.#shard;
    shard.keys = this.keys;
    shard.collections = this.collections;
    shard.expiring = this.#expiring;
    shard.offered.notes.length = this.#offeredNotes;
    shard.history.release(false);
  }
}
