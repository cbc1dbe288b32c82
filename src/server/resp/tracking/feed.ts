/** Reports the changed keys of all ordered shards, or that some changes may have been missed. */
import type { WatchHandle } from "../../../api/watch.ts";
import { reasonOfWatchEnd } from "../../../core/reasons.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import { databaseOfKeyspace } from "../../../core/keys/databases.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import type { KvorumNode } from "../../../node/api.ts";

interface FeedListener {
  changed(keys: readonly Uint8Array[], database: number): void;
  flushed(): void;
  anyMayHaveChanged(): void;
}

interface Followed {
  /** Null while this node is cut off from the shard. */
  handle: WatchHandle | null;
  started: boolean;
  leader: NodeId | null;
}

export class ChangedKeys {
  readonly #node: KvorumNode;
  readonly #listener: FeedListener;
  /** Null for a shard that merges: it cannot be watched. */
  readonly #shards = new Map<GroupId, Followed | null>();
  /** No client can have cached anything yet. */
  #isNew = true;

  constructor(node: KvorumNode, listener: FeedListener) {
    this.#node = node;
    this.#listener = listener;
    this.follow();
    setImmediate(() => (this.#isNew = false));
  }

  /** Every change of the key from now on will be reported. */
  covers(key: Uint8Array, database: number): boolean {
    const group = this.#node.groupOfKey(key, database);
    return group !== null && this.#shards.get(group)?.started === true;
  }

  /**
   * Call periodically. A new keyspace takes over keys of `default`, and a lost leader may mean lost writes or
   * that this node is partitioned.
   */
  follow(): void {
    let isSteady = true;
    for (const { name, replication, shardList } of this.#node.keyspaces()) {
      const database = databaseOfKeyspace(name);
      for (const { group } of shardList) {
        const shard = this.#shards.get(group);
        const leader = this.#node.leaderOf(group);
        if (shard?.handle === null) shard.handle = this.#watch(group, database);
        if (shard === null || shard?.leader === leader) continue;
        isSteady = false;
        if (shard !== undefined) shard.leader = leader;
        else
          this.#shards.set(
            group,
            promisesOf(replication).ordered
              ? { handle: this.#watch(group, database), started: false, leader }
              : null,
          );
      }
    }
    if (!isSteady) this.#gap();
  }

  close(): void {
    for (const shard of this.#shards.values()) shard?.handle?.close();
  }

  #watch(group: GroupId, database: number): WatchHandle {
    return this.#node.watch(
      group,
      {},
      {
        onStart: () => {
          // This gap covers all earlier changes of leader, such as the first election of a new shard.
          Object.assign(this.#shards.get(group)!, { started: true, leader: this.#node.leaderOf(group) });
          this.#gap();
        },
        onEvents: (events) => {
          const changes = events.flatMap((event) => event.changes);
          const keys = changes.flatMap((change) => (change.kind === "flush" ? [] : [change.key]));
          if (keys.length < changes.length) this.#listener.flushed();
          else this.#listener.changed(keys, database);
        },
        onEnd: (error, detail) => {
          const shard = this.#shards.get(group)!;
          const wasCovered = shard.started;
          // While one shard stays unreachable, retries must not keep flushing the caches for all the others.
          if (reasonOfWatchEnd(error, detail) === "cut-off")
            Object.assign(shard, { handle: null, started: false });
          else this.#shards.delete(group);
          if (wasCovered || !this.#shards.has(group)) this.#listener.anyMayHaveChanged();
        },
      },
    );
  }

  #gap(): void {
    if (!this.#isNew) this.#listener.anyMayHaveChanged();
  }
}
