/** Removes the keys that a restore replaces (SPEC.md, "Replacing"). */
import type { KeyspaceInfo, ShardInfo } from "../../../api/keyspaces.ts";
import { METHODS_KEY, PULSES_KEY } from "../../../api/objects/served.ts";
import { binaryString } from "../../../core/bytes.ts";
import { isMerging, promisesOf } from "../../../core/replication/replications.ts";
import { SINCE } from "../../../core/versions.ts";
import { headerVersion } from "../../../data/engine/records/header.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import type { Trimmed } from "../../../data/merging/clearing.ts";
import type { Position } from "../../../data/shard/backup/commands.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { clusterVersion } from "../../../node/catalog/state.ts";
import { inParallel } from "../attempts.ts";
import type { Cleared, Selection } from "../endpoint.ts";
import { Interruption } from "../errors.ts";
import { keyPrefixOf } from "../selection.ts";
import { Directories } from "./directories.ts";
import { searchKeys } from "./search.ts";
import { accessOf, ask, shardOf, titleOf } from "./shards.ts";

const SHARDS_AT_ONCE = 8;
const KEYS_AT_ONCE = 32;

/** Resolves once every replica of a merging keyspace has all that any of them had at the call. */
export async function converge(node: KvorumNode, { replication, shardList }: KeyspaceInfo): Promise<void> {
  if (!isMerging(replication)) return;
  await inParallel(shardList, SHARDS_AT_ONCE, async (shard) => {
    const lagging = await new Promise<readonly string[]>((done) =>
      accessOf(node).untilConverged(shard.group, done),
    );
    if (lagging.length > 0)
      throw new Interruption(`${titleOf(shard)} needs all its replicas, and waits for ${lagging.join(", ")}`);
  });
}

/** Otherwise restored work that repeats such a write under the same idempotency key would be skipped. */
export async function forgetWritesSince(
  node: KvorumNode,
  keyspace: KeyspaceInfo,
  time: number,
): Promise<void> {
  if (!promisesOf(keyspace.replication).ordered) return;
  if (clusterVersion(accessOf(node).catalog) < SINCE.undoneWrites) return;
  await inParallel(keyspace.shardList, SHARDS_AT_ONCE, async (shard) => {
    for (let from: Uint8Array | null = EMPTY; from !== null;)
      from = await ask<Uint8Array | null>(node, shard, ".restore-forget", String(time), from);
  });
}

/** One pass over the selected keys of all shards. */
export class ClearingPass {
  readonly #node: KvorumNode;
  readonly #keyspace: KeyspaceInfo;
  readonly #selection: Selection;
  #removed = 0;

  constructor(node: KvorumNode, keyspace: KeyspaceInfo, selection: Selection) {
    this.#node = node;
    this.#keyspace = keyspace;
    this.#selection = selection;
  }

  async run(): Promise<Cleared> {
    const { replication, shardList } = this.#keyspace;
    const { prefix, match = [] } = this.#selection;
    const { ordered } = promisesOf(replication);
    await converge(this.#node, this.#keyspace);
    const spared = ordered ? await this.#keysOfServers() : [];
    await inParallel(shardList, SHARDS_AT_ONCE, async (shard) => {
      if (ordered && (await ask(this.#node, shard, ".restore-pending", prefix, ...match)) === 1)
        throw new Interruption(`${titleOf(shard)} has a transaction or a blocking pop to finish`);
    });
    const cursor = await searchKeys(this.#node, this.#keyspace, this.#selection, (keys) =>
      this.#clear(keys.filter((key) => !spared.includes(binaryString(key)))),
    );
    return { removed: this.#removed, isDone: cursor === null, ...(cursor && { cursor }) };
  }

  /** What the running servers of objects have stored about themselves stays with their directory. */
  async #keysOfServers(): Promise<readonly string[]> {
    const start = keyPrefixOf(this.#keyspace.name);
    return (await new Directories(this.#node, this.#keyspace).hasServers())
      ? [start + METHODS_KEY, start + PULSES_KEY]
      : [];
  }

  /** Returns false if no key was removed meanwhile. */
  async #clear(keys: readonly Uint8Array[]): Promise<boolean> {
    const before = this.#removed;
    // After a resharding, a shard also lists keys that others own.
    const owners = keys.map((key) => shardOf(this.#keyspace, key));
    for (const owner of new Set(owners))
      await this.#remove(
        owner,
        keys.filter((_, at) => owners[at] === owner),
      );
    return this.#removed > before;
  }

  async #remove(shard: ShardInfo, keys: readonly Uint8Array[]): Promise<void> {
    const { replication } = this.#keyspace;
    if (isMerging(replication)) return this.#trim(shard, keys);
    if (promisesOf(replication).ordered) {
      const [version] = await ask<Position>(this.#node, shard, ".position");
      return this.#removeUpTo(version, shard, keys);
    }
    return void (await inParallel(keys, KEYS_AT_ONCE, async (key) => {
      const header = await ask<Uint8Array | null>(this.#node, shard, ".header", key);
      if (header !== null) await this.#removeUpTo(headerVersion(header), shard, [key]);
    }));
  }

  async #removeUpTo(version: number, shard: ShardInfo, keys: readonly Uint8Array[]): Promise<void> {
    const removed = await ask<number>(this.#node, shard, ".restore-clear", String(version), ...keys);
    this.#removed += removed;
  }

  async #trim(shard: ShardInfo, keys: readonly Uint8Array[]): Promise<void> {
    let left = keys;
    for (let from: Uint8Array | null = EMPTY; from !== null;) {
      const [existed, finished, next]: Trimmed = await ask<Trimmed>(
        this.#node,
        shard,
        ".restore-clear",
        from,
        ...left,
      );
      this.#removed += existed;
      left = left.slice(finished);
      from = next;
    }
  }
}
