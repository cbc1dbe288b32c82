/**
 * Connects the parts that keep disks from filling up. Parts refer to each other lazily: some do not exist
 * yet.
 */
import type { GroupId } from "../../core/ids.ts";
import { majorityOf, waitsForAll } from "../../core/in-sync.ts";
import { encodeRoomFrame } from "../peers/frames.ts";
import type { Running } from "../running/running.ts";
import { Ballast } from "../storage/ballast.ts";
import { DiskSpace } from "../storage/disk-space.ts";
import { PeerRoom } from "../storage/peer-room.ts";
import { SpaceAdmission } from "../storage/space-admission.ts";
import { reserveOf } from "../storage/volume.ts";

const appliedBytes = ({ state }: Running): number => state.flushedBytes + state.overlayBytes();

export function createDiskSpace(running: Running): DiskSpace {
  const { clock, disk, log: logger } = running.host.world;
  const { log, state, sizes, persister } = running;
  return new DiskSpace(clock, disk, logger, {
    ballast: new Ballast(clock, disk, logger, sizes.ballastBytes),
    reserve: () => reserveOf(sizes, state.overlayBytes()) + persister.pendingBytes,
    written: () => state.flushedBytes + persister.appendedBytes,
    isBlocked: () => persister.full || state.problem !== null,
    relieve: () => {
      log.relieve();
      state.reclaim();
    },
    onNear: () => tellRoom(running),
  });
}

export const createPeerRoom = (running: Running): PeerRoom =>
  new PeerRoom(running.host.world.clock, () => appliedBytes(running));

function tellRoom(running: Running): void {
  const { space, state, persister, peerRoom, identity } = running;
  const table = running.host.table();
  if (table.clusterVersion < 5) return;
  // With a full log the node takes no more entries, so its memory stops growing.
  const report = peerRoom.report(space.room, space.isLow && state.overloaded && !persister.full);
  if (report === null) return;
  for (const { id } of table.catalog.nodes)
    if (id !== identity.node && running.isUp(id)) running.send(id, encodeRoomFrame(report));
}

export function createSpaceAdmission(running: Running): SpaceAdmission {
  const { state, sizes } = running;
  return new SpaceAdmission({
    clock: running.host.world.clock,
    ownRoom: () => running.space.room,
    othersRoom: (group, amplifies) =>
      running.peerRoom.isEmpty ? Infinity : othersRoom(running, group, amplifies),
    applied: () => appliedBytes(running),
    isFlushing: () => state.problem === null && state.overlayBytes() > sizes.flushBytes,
    submit: (request) => {
      if (running.isStopped) request.fail("closing");
      else running.router.submit(request);
    },
  });
}

/**
 * Deletions are acknowledged by the same replicas as other writes, so enough of these must keep their
 * reserve.
 */
function othersRoom(running: Running, group: GroupId, amplifies: boolean): number {
  const { peerRoom, identity } = running;
  const voters = running.replicas.ordered(group)?.configuration.voters;
  const keyspace = running.host.table().keyspaceOfGroup(group);
  if (voters === undefined || keyspace === undefined) return Infinity;
  const others = voters.filter((node) => node !== identity.node && running.isUp(node));
  // A replica that the shard can do without still applies everything. Other writes fill its log, which stops
  // it.
  if (amplifies && others.some((node) => peerRoom.isOverloaded(node))) return -1;
  if (keyspace.ack === "primary") return Infinity;
  const needed = waitsForAll(keyspace)
    ? others.length
    : Math.min(others.length, majorityOf(voters.length) - 1);
  return (
    others.map((node) => peerRoom.of(node)).sort((a, b) => Number(a < b) - Number(a > b))[needed - 1] ??
    Infinity
  );
}
