/**
 * Directories, which assign keys to servers under leases (SPEC.md).
 *
 * After about 260,000 jumps of its history, a shard accepts no new directories, and the tokens of its existing
 * ones no longer jump.
 */
import { TYPES } from "../../../api/types/table.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { present, refuseDamaged } from "../../engine/keys/damage.ts";
import { indexScan } from "../../engine/keys/scan-steps.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { boundToKey, type DataType } from "../descriptor.ts";
import { directoryCommands } from "./commands.ts";
import { DirectoryState, NEVER } from "./directory.ts";

/**
 * Moves a directory's times together with its shard's log time.
 *
 * `now`: the new log time. Returns the number of leases.
 */
function shiftDirectory(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  now: number,
  shift: (time: number) => number,
): number {
  const directory = new DirectoryState(records, context, key, now);
  const { root, servers, recalls, ownerships } = directory;
  root.due = shift(root.due);
  root.rebalancedAt = shift(root.rebalancedAt);
  if (root.takeoverUntil !== undefined) root.takeoverUntil = shift(root.takeoverUntil);
  if (root.dormant !== undefined) root.dormant.until = NEVER;
  for (const lease of root.leases) {
    const server = servers.get(lease);
    server.expiry = shift(server.expiry);
    server.progressAt = shift(server.progressAt);
    server.shunnedUntil = shift(server.shunnedUntil);
    server.reports = server.reports.map((report) => ({ ...report, at: shift(report.at) }));
    for (const { token } of recalls.list(lease, 0, recalls.count(lease))) {
      const ownership = ownerships.get(token);
      const recall = present(ownership.recall);
      ownership.recall = { ...recall, at: shift(recall.at) };
    }
  }
  // Clients that wait for the end of a lease have to ask again when that is.
  if (root.leases.length > 0) directory.noteServers();
  directory.save(records);
  return root.leases.length;
}

const IN_USE = new Failure(
  "WRONGTYPE A directory is not replaced or deleted while servers hold leases in it: stop them first",
);

export const directoryType: DataType<"directory"> = {
  commands: [...directoryCommands, indexScan(TYPES.directory, 577)],
  ...boundToKey("directory"),
  // Even a directory without servers may not expire: servers could join before it does.
  whyNoExpiry: new Failure(
    "WRONGTYPE A directory cannot expire: that would end leases which their servers still act on",
  ),
  whyKeyStays(records, context, key) {
    try {
      return new DirectoryState(records, context, key).members().length > 0 ? IN_USE : null;
    } catch (error) {
      // Deleting it is the only way to get rid of the damage.
      refuseDamaged(context, error, [key]);
      return null;
    }
  },
  *rewind(records, context, key, rewind) {
    shiftDirectory(records, context, key, rewind.to, (time) => rewind.setBack(time));
    yield;
  },
  *advance(records, context, key, { length }) {
    yield;
    return shiftDirectory(records, context, key, context.time + length, (time) =>
      time === 0 ? 0 : Math.min(time + length, NEVER),
    );
  },
  skipTokens(records, context, key) {
    try {
      const directory = new DirectoryState(records, context, key);
      directory.skipAhead();
      directory.save(records);
    } catch (error) {
      // The other keys of a backup are restored all the same.
      refuseDamaged(context, error, [key]);
    }
  },
};
