/**
 * The keyspaces in which this node has seen a program use keys of its own. What is stored does not tell: locks, rate
 * limits and lists of work are absent most of the time.
 */
import { isObjectKey } from "../../api/objects/keys.ts";
import { binaryString } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import { type DatabaseCall, databaseKeysOf } from "../../data/engine/database-call.ts";
import { deleteWhere, type Gone } from "../../core/gone.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { CatalogKeyspace } from "../catalog/state.ts";

export class OwnKeys {
  /** By first shard, since a name can be dropped and used again. */
  readonly #seen = new Set<GroupId>();

  /** For the commands that a split would affect: scripts, those of transactions, and those with several keys. */
  note(table: RoutingTable, call: DatabaseCall): void {
    for (const { key, database } of databaseKeysOf(call)) {
      const keyspace = table.keyspaceOfKey(key, database);
      if (keyspace?.splits !== "objects" || this.areIn(keyspace)) continue;
      if (!isObjectKey(binaryString(key).slice(keyspace.name.length + 1))) this.add(keyspace);
    }
  }

  add({ groups }: CatalogKeyspace): void {
    this.#seen.add(groups[0]!);
  }

  forget(gone: Gone): void {
    deleteWhere(gone.group, this.#seen);
  }

  areIn({ groups }: CatalogKeyspace): boolean {
    return this.#seen.has(groups[0]!);
  }
}
