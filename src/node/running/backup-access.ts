/**
 * Implements backup access. Kept apart from its interface, whose published declaration must not import the
 * node's internals.
 */
import { DiskError } from "../../core/world.ts";
import type { BackupAccess } from "../backup/access.ts";
import type { Catalog } from "../catalog/state.ts";
import type { Requests } from "../requests/requests.ts";
import type { Running } from "../running/running.ts";

export const backupAccess = (requests: Requests, running: Running, catalog: Catalog): BackupAccess => ({
  catalog,
  pause: requests.pause,
  snapshot(group, done) {
    if (running.replicas.get(group)?.failure === null) running.storage.state.exportSnapshot(group, done);
    else done(new DiskError("missing", "state", "it has no working replica"));
  },
  records: (group) =>
    running.replicas.get(group)?.failure === null ? running.storage.state.openGroup(group) : null,
  ask: (group, call, done) => requests.askShard(group, call, {}, done),
  confirmCatalog: (done) => running.administration.readCatalog(done),
});
