/**
 * Opens a node's durable state from its directory: the store, the log with its contents, and the shard
 * states.
 */
import { type GroupId, SYSTEM_GROUP } from "../../../core/ids.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import { DiskError, type Done, type Store, type World } from "../../../core/world.ts";
import { isKeySpace } from "../../../data/engine/records/header.ts";
import { type WriteAheadLog, openLog } from "../../../io/storage/log/write-ahead-log.ts";
import { StateStore } from "../../../io/storage/state/state-store.ts";
import { CatalogApplier } from "../catalog-applier.ts";
import type { Catalog } from "../../catalog/state.ts";
import type { NodeLimits } from "../../options.ts";
import { RecoveredLog } from "../recovered-log.ts";
import { checkLeft, checkTogether } from "../storage-check.ts";
import { fitToVolume, type StorageSizes } from "./volume.ts";

export interface OpenStorage {
  readonly log: WriteAheadLog;
  readonly state: StateStore;
  readonly recovered: RecoveredLog;
  readonly sizes: StorageSizes;
  /** As the store had it at the start: it may be an old one. */
  readonly catalog: Catalog;
}

export interface StorageHost {
  readonly world: Pick<World, "clock" | "disk" | "random">;
  /** The identity of the directory. */
  readonly instance: string;
  /** The node has served from it. */
  readonly hasServed: boolean;
  readonly limits: NodeLimits;
  waitFor(reason: string): void;
  /** The log is over its size, and these groups keep its oldest segments. */
  onPressure(groups: readonly GroupId[]): void;
  onFlushed(group: GroupId, index: LogIndex): void;
  /** Called on a failure during opening, or later. */
  onFailed(error: DiskError): void;
}

/** `done` is called when all of it is open; when that fails, `onFailed` is. */
export function openStorage(host: StorageHost, done: (storage: OpenStorage) => void): void {
  const { instance, hasServed, limits } = host;
  const { clock, disk, random } = host.world;
  const fatal = (error: DiskError | null): void =>
    host.onFailed(error ?? new DiskError("io", "", "no result"));
  /** Leave nothing open or running, so that damaged files can be moved aside. */
  const closing = (store: Store | StateStore, log: WriteAheadLog | null, error: DiskError | null): void =>
    store.close(() => (log === null ? fatal(error) : log.close(() => fatal(error))));
  const recovered = new RecoveredLog();
  const logOptions = (sizes: StorageSizes) => ({
    clock,
    instance,
    segmentBytes: sizes.logSegmentBytes,
    retainBytes: sizes.logRetainBytes,
    onPressure: (groups: readonly GroupId[]) => host.onPressure(groups),
  });
  const openState = (store: Store, log: WriteAheadLog, sizes: StorageSizes): void => {
    const stateOptions = {
      store,
      disk,
      clock,
      random,
      limits: {
        overlayBytes: limits.maxOverlayBytes,
        cacheBytes: limits.recordCacheBytes,
        indexBytes: limits.recordIndexBytes,
        fileBytes: limits.valueFileBytes,
        flushBytes: sizes.flushBytes,
        reserveBytes: sizes.reserveBytes,
      },
      isIndexed: isKeySpace,
      free: (answer: Done<number>) => disk.free(answer),
      onFlushed: (group: GroupId, index: LogIndex) => host.onFlushed(group, index),
      onFailed: (error: DiskError) => host.onFailed(error),
    };
    StateStore.open(stateOptions, (error, state) => {
      if (error !== null || state === undefined) {
        closing(store, log, error);
        return;
      }
      const applied = (group: GroupId): LogIndex => state.storedIndex(group);
      const catalog = storedCatalog(state);
      if (catalog instanceof DiskError) return closing(state, log, catalog);
      const misfit =
        (hasServed ? checkLeft(recovered, applied) : null) ??
        checkTogether(recovered, applied, heldBy(instance, catalog));
      if (misfit === null) done({ log, state, recovered, sizes, catalog });
      else closing(state, log, misfit);
    });
  };
  const withStore: Done<Store> = (storeError, store) => {
    if (storeError !== null || store === undefined) {
      fatal(storeError);
      return;
    }
    host.waitFor("the log to be recovered");
    disk.capacity((capacityError, volume = 0) => {
      if (capacityError !== null) {
        closing(store, null, capacityError);
        return;
      }
      const sizes = fitToVolume(limits, volume);
      openLog(
        disk,
        "log",
        logOptions(sizes),
        (record) => recovered.visit(record),
        (logError, log) => {
          if (logError !== null || log === undefined) closing(store, null, logError);
          else openState(store, log, sizes);
        },
      );
    });
  };
  host.waitFor("the state store to be recovered");
  // The store first: it has a lock of its own, which also holds where the directory's does not reach.
  disk.openStore("state", withStore, (reason) => host.waitFor(reason));
}

function storedCatalog(state: StateStore): Catalog | DiskError {
  try {
    return new CatalogApplier(state.openGroup(SYSTEM_GROUP), () => undefined).catalog;
  } catch (error) {
    if (error instanceof DiskError) return error;
    throw error;
  }
}

/** The shards that have a replica in the directory of that identity. */
function heldBy(instance: string, catalog: Catalog): GroupId[] {
  const self = catalog.nodes.find((node) => node.instance === instance)?.id;
  return self === undefined
    ? []
    : catalog.groups.filter(({ settled }) => settled.includes(self)).map(({ id }) => id);
}
