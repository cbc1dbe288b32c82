/** What backup and restore (`src/server/backup`) need of a node's insides. */
import type { GroupId } from "../core/ids.ts";
import type { Reply } from "../core/reply.ts";
import { DiskError, type Done } from "../core/world.ts";
import type { CommandCall } from "../data/contract.ts";
import type { SnapshotHandle } from "../storage/state/snapshot-export.ts";
import type { Catalog } from "./catalog/state.ts";
import type { Requests } from "./requests/requests.ts";
import type { WritePause } from "./requests/write-pause.ts";
import type { Running } from "./running.ts";

export interface BackupAccess {
  readonly catalog: Catalog;
  readonly pause: Pick<WritePause, "begin" | "end">;
  /** Of the replica here. */
  snapshot(group: GroupId, done: Done<SnapshotHandle>): void;
  /** Asks exactly this shard, whatever the keys and their sizes. */
  ask(group: GroupId, call: CommandCall, done: (reply: Reply) => void): void;
  /** True: the catalog here now has every change from before this call. */
  confirmCatalog(done: (isCurrent: boolean) => void): void;
}

export const backupAccess = (requests: Requests, running: Running, catalog: Catalog): BackupAccess => ({
  catalog,
  pause: requests.pause,
  snapshot(group, done) {
    if (running.replicas.get(group)?.failure === null) running.state.exportSnapshot(group, done);
    else done(new DiskError("missing", "state", "it has no working replica"));
  },
  ask: (group, call, done) => requests.askShard(group, call, {}, done),
  confirmCatalog: (done) => running.readCatalog(done),
});
