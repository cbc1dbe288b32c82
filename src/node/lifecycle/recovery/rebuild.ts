/**
 * Writes the data directory of a new cluster's only node. The directory is fenced as unfinished from its
 * first file until everything is durable and the survivors are fenced, so after a crash no node starts from a
 * partial one, and the next attempt starts over.
 */
import { invariant } from "../../../core/assert.ts";
import { type GroupId, nodeId, SYSTEM_GROUP } from "../../../core/ids.ts";
import { firstAcceptors } from "../../../core/replication/per-key.ts";
import { RECOVERY_LEAP } from "../../../core/replication/recovery-leap.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { type Fence, FENCE_FILE, writeFence } from "../../../io/storage/fence.ts";
import type { ExportedChunk } from "../../../io/storage/state/snapshot-export.ts";
import type { ImportResult } from "../../../io/storage/state/snapshot-import.ts";
import { storeCatalog } from "../../replicas/catalog-applier.ts";
import { NO_CHANNEL_MEMBERS } from "../../catalog/channels.ts";
import type { Catalog, CatalogGroup, CatalogNode } from "../../catalog/state.ts";
import { firstView } from "../../catalog/views.ts";
import { emptyIdentity, saveIdentity, randomId } from "../../cluster/identity.ts";
import type { OpenStorage } from "../../replicas/storage/open-storage.ts";
import type { Examination } from "./losses.ts";
import { promised, type OfflineRecords } from "./offline-records.ts";
import { firstLog } from "./ordered-logs.ts";
import { emptyRecords, closeOffline, openOffline, type OfflineWorld } from "./survivor.ts";

/**
 * How far each counter jumps: more than the lost nodes can have issued unseen. Node ids jump no further
 * because they are part of replica ids.
 */
const LEAPS = { version: RECOVERY_LEAP, catalog: 1e6, group: 100_000, node: 100 } as const;
const CHUNK_BYTES = 4 * 1024 * 1024;

export interface Rebuilt {
  readonly cluster: string;
  readonly name: string;
  /** All new versions and fencing tokens are higher. */
  readonly floor: number;
}

/** `place`: empty, or left unfinished by an earlier attempt. `fence`: as in `Predecessor`. */
export async function rebuild(
  examination: Examination,
  place: OfflineWorld,
  { name, fence }: { readonly name: string; readonly fence: boolean },
  fenceSurvivors: (fence: Fence) => Promise<void>,
  onShard?: (done: number, total: number) => void,
): Promise<Rebuilt> {
  const { disk, random, clock } = place;
  const identity = emptyIdentity(name, random);
  const cluster = randomId(random);
  const self = firstNode(examination.catalog, name, identity.instance);
  const floor = floorOf(examination);
  const replica = { node: self.id, floor };

  await promised((done) => writeFence(disk, { why: "unfinished" }, done));
  for (const folder of ["log", "state"]) await promised((done) => disk.removeFolder(folder, done));
  const storage = await openOffline(place, identity.instance, false);
  try {
    const system = emptyRecords(examination.survivors[0]!, SYSTEM_GROUP);
    await system.change(
      () => storeCatalog(system.records, successorOf(examination, self, clock.wall(), fence)),
      () => EMPTY,
    );
    system.stamp(floor, EMPTY);
    await install(storage, SYSTEM_GROUP, system, firstLog("raft", replica));
    for (const [done, [group, shard]] of [...examination.salvaged].entries()) {
      onShard?.(done, examination.salvaged.size);
      await install(storage, group, shard.offline, await shard.renew(replica));
    }
  } finally {
    await closeOffline(storage);
  }
  const membership = {
    cluster,
    node: self.id,
    members: [self],
    served: true,
    peerVersion: PEER_VERSION,
  } as const;
  await promised((done) => saveIdentity(disk, { ...identity, ...membership }, done));
  await fenceSurvivors({ why: "replaced", successor: cluster, floor });
  await promised((done) => disk.remove(FENCE_FILE, done));
  return { cluster, name, floor };
}

/**
 * One floor for all shards: how far a lost shard had counted is unknown, and keys may move between shards.
 */
function floorOf({ catalog, survivors, salvaged }: Examination): number {
  const known = [
    // A lost shard may have been far ahead of the others, as after a restore.
    ...catalog.groups.map(({ numbers }) => numbers?.reached ?? 0),
    catalog.defaultFloor ?? 0,
    ...[...salvaged.values()].map(({ highest }) => highest),
    ...survivors.map(({ storage }) => storage.state.storedIndex(SYSTEM_GROUP)),
    ...survivors.map(({ fence }) => (fence !== null && "floor" in fence ? (fence.floor ?? 0) : 0)),
  ];
  return Math.max(...known) + LEAPS.version;
}

/** The node announces its real addresses when it starts. */
function firstNode({ nodes, nextNode }: Catalog, name: string, instance: string): CatalogNode {
  const { peer, resp, http } = nodes.find((node) => node.name === name) ?? nodes[0]!;
  return {
    peer,
    resp,
    http,
    peerVersion: PEER_VERSION,
    id: nodeId(nextNode + LEAPS.node),
    name,
    instance,
    leaving: false,
  };
}

/** Keyspaces keep their replica counts: the planner gives the missing ones to nodes that join. */
function successorOf(
  { catalog, survivors, salvaged }: Examination,
  self: CatalogNode,
  at: number,
  fence: boolean,
): Catalog {
  const only = [self.id];
  const alone = ({
    era: _era,
    readers: _readers,
    newReaders: _newReaders,
    quorums: _quorums,
    sealed: _sealed,
    takenOver: _takenOver,
    ...group
  }: CatalogGroup): CatalogGroup => ({
    ...group,
    founders: only,
    departed: [],
    replicas: only,
    settled: only,
    ...(group.view && { view: { ...firstView(only, undefined), replicas: 1 } }),
    ...(group.acceptors && { acceptors: firstAcceptors(only) }),
    // The survivor may have had the wrong replica, so its new id must not open the keys.
    ...(group.damaged && { damaged: { ...group.damaged, wrong: undefined } }),
  });
  const replaced = {
    cluster: survivors[0]!.identity.cluster,
    at,
    fence,
    peers: catalog.nodes.map(({ peer }) => peer),
  };
  return {
    ...catalog,
    version: catalog.version + LEAPS.catalog,
    nextNode: self.id + 1,
    nextGroup: catalog.nextGroup + LEAPS.group,
    nodes: [self],
    keyspaces: catalog.keyspaces.map(({ migration: _migration, ...keyspace }) => keyspace),
    // Keyspaces in another engine have no replicas.
    groups: catalog.groups.map((group) => (salvaged.has(group.id) ? alone(group) : group)),
    systemVoters: only,
    channels: NO_CHANNEL_MEMBERS,
    ...(catalog.quarantine && { quarantine: { ...catalog.quarantine, holds: [] } }),
    ...(catalog.yieldsTo && { yieldsTo: null }),
    predecessors: [...(catalog.predecessors ?? []), replaced],
  };
}

async function install(
  { state, log }: OpenStorage,
  group: GroupId,
  offline: OfflineRecords,
  records: readonly Uint8Array[],
): Promise<void> {
  const snapshot = await offline.snapshot();
  try {
    for (let next: Uint8Array | null = EMPTY; next !== null;) {
      const cursor: Uint8Array = next;
      const chunk = await promised<ExportedChunk>((done) => snapshot.read(cursor, CHUNK_BYTES, done));
      const { installed } = await promised<ImportResult>((done) =>
        state.importChunk(group, snapshot, { cursor, ...chunk }, done),
      );
      next = chunk.next;
      invariant(installed === (next === null), "an empty store takes every piece of a snapshot");
    }
  } finally {
    snapshot.release();
  }
  await promised((done) =>
    log.append(
      records.map((bytes, at) => ({ group, bytes, checkpoint: at === 0 })),
      done,
    ),
  );
}
