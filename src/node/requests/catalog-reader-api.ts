/** The interface of catalog-reader.ts. Kept apart, since its published declaration must not import the node's internals. */
import type { GroupId } from "../../core/ids.ts";
import type { Failure } from "../../core/reply.ts";
import type { Settings } from "../../api/settings.ts";

/** Calls back once, possibly at once. A refusal is definite, and clients try again after it. */
export interface CatalogReader {
  /** Without a refusal, this node's catalog has every change from before the call. */
  catchUp(done: (refusal: Failure | null) => void): void;
  /** What is set for the whole cluster, by the catalog that this node has. */
  settings(): Partial<Settings>;
  /**
   * Calls back soon after this node's catalog has changed. For a setting, that is before the change is
   * acknowledged, unless the node is unreachable then.
   */
  onChange(listener: () => void): void;
  /** Whether no key leads to the group, by the catalog that this node has. */
  lacks(group: GroupId): boolean;
  /** For a group that the caller has not found. Without a refusal, it surely does not exist. */
  confirmMissing(group: GroupId, done: (refusal: Failure | null) => void): void;
  /** The shards that keep the scripts of pinned keyspaces. */
  pinnedScriptHomes(): readonly GroupId[];
  /** Refuses if a restore has closed any keys of the shard. */
  refuseFlush(group: GroupId): Failure | null;
  /** Changes whenever a keyspace with the key's prefix is created or dropped. */
  ownerOf(key: Uint8Array, database: number): string;
}
