/**
 * Tests a backup: restores it into a temporary node that serves no clients, and compares that node's own
 * backup with it.
 */
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { SILENT } from "../../core/silent-logger.ts";
import { plural } from "../../core/text/plural.ts";
import { packageVersion } from "../../io/package-version.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import { readSettings } from "../embedded/node-settings.ts";
import { startServer } from "../start-server.ts";
import type { Supervision } from "./attempts.ts";
import { Backups } from "./cluster/backups.ts";
import { Holder } from "./cluster/holder.ts";
import { Restores } from "./cluster/restores.ts";
import { describeDamage } from "./damaged-keys.ts";
import { digestOf } from "./digest.ts";
import { TestFailed } from "./errors.ts";
import type { Manifest } from "./repository/manifest.ts";
import { Repository } from "./repository/repository.ts";
import { Restore, type Transfer } from "./restore.ts";
import { takeBackup } from "./take.ts";

const differs = (what: string): TestFailed =>
  new TestFailed(
    `the test restore differs from the backup in ${what}`,
    "Do not rely on this backup. Run `kvorum verify`, and take another.",
  );

/** Returns the number of keys compared. Throws `TestFailed` if one differs, or contradicts itself. */
export function rehearse(
  repository: Repository,
  manifest: Manifest,
  supervision: Supervision,
): Promise<number> {
  const transfers = manifest.keyspaces.map((saved): Transfer => {
    // The temporary node is alone and in no region, and a split would only cost time and room.
    const { regions: _regions, splits: _splits, autoSplit: _autoSplit, ...spec } = saved.spec;
    const { name, conflicts } = spec;
    // The node's own default keyspace is ordered.
    const into = {
      ...spec,
      name: name === DEFAULT_KEYSPACE && conflicts !== null ? "merging-default" : name,
      replicas: 1,
      shards: 1,
    };
    return { saved, into, prefix: "" };
  });
  return Repository.temporary(async (scratch) => {
    const options = readSettings({ dataDir: join(scratch.storage.place, "node") });
    const server = await startServer(options, SILENT, packageVersion(), { resp: false, http: false });
    let copy: Manifest;
    let restore: Restore;
    try {
      await new Promise<void>((ready, fail) => {
        server.node.whenReady(ready);
        server.onFatal(fail);
      });
      const plan = { manifest, transfers, code: true, users: true, merges: false, floor: 0 };
      restore = new Restore(new Restores(server.node, { isExactCopy: true }), repository, plan, supervision);
      await restore.run();
      copy = (await takeBackup(new Backups(new Holder(server.node)), [], scratch, supervision)).manifest;
    } finally {
      await server.close();
    }

    if (restore.damagedKeys.size > 0)
      throw new TestFailed(
        `the backup ${manifest.id} holds ${describeDamage(restore.damagedKeys)}`,
        "The cluster had this damage. Run `kvorum verify --repair`, or delete the keys, and take another backup.",
      );
    if (!isDeepStrictEqual(new Set(manifest.users), new Set(copy.users))) throw differs("its users");
    if (!isDeepStrictEqual(manifest.code, copy.code)) throw differs("its scripts and functions");
    const now = Date.now();
    let keys = 0;
    for (const { saved, into } of transfers) {
      supervision.signal.throwIfAborted();
      supervision.onProgress(`comparing ${saved.spec.name}`);
      const shrunk = new Set<string>();
      const wanted = await digestOf(repository, saved, now, shrunk);
      const found = await digestOf(
        scratch,
        copy.keyspaces.find(({ spec }) => spec.name === into.name)!,
        now,
        shrunk,
      );
      if (found.sum !== wanted.sum)
        throw differs(`${saved.spec.name} (${plural(found.keys, "key")} for ${wanted.keys})`);
      keys += found.keys;
    }
    return keys;
  });
}
