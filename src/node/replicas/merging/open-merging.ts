/** Sets up a replica for a merging protocol. */
import { type GroupId, replicaOf } from "../../../core/ids.ts";
import type { Summary } from "../../../core/replication/merging.ts";
import type { ReplicationChoice } from "../../../core/replication/replications.ts";
import { MergingShard } from "../../../data/merging/index.ts";
import { DEFAULT_GOSSIP_OPTIONS, Gossip, gossipCodec } from "../../../protocols/gossip/index.ts";
import { born, type MergingRecovered, recover } from "../../../protocols/merging/index.ts";
import { DEFAULT_QUORUM_OPTIONS, Quorum, quorumCodec } from "../../../protocols/quorum/index.ts";
import type { Opening } from "../host.ts";
import { type MergingProtocol, MergingReplica, type MergingHost } from "./merging-replica.ts";

/** A replica of a merging protocol. Not started yet. */
export function openMerging(host: MergingHost, opening: Opening): MergingReplica {
  const { group, records } = opening;
  const { keyspace, members } = opening.shard!;
  const recovered = recover(recordsOf(host, opening), records.appliedIndex);
  const state = new MergingShard(records, {
    replica: recovered.replica,
    conflicts: keyspace.conflicts ?? "latest",
    noteExpiry: (at) => replica.noteExpiry(at),
    ...(records.meta.length === 0 ? {} : { meta: records.meta }),
  });
  const protocol = protocolOf(host, group, keyspace, recovered, state.summary);
  const replica: MergingReplica = new MergingReplica(
    group,
    host,
    protocol,
    state,
    records,
    members,
    recovered.ready || recovered.founder,
  );
  return replica;
}

function recordsOf(host: MergingHost, { recovered, founders }: Opening) {
  if (recovered !== undefined) return recovered.map((bytes) => gossipCodec.decodeRecord(bytes));
  const incarnation = Math.floor(host.random.next() * 2 ** 31);
  return born(replicaOf(host.self, incarnation), founders.length > 0);
}

function protocolOf(
  host: MergingHost,
  group: GroupId,
  { replication, quorum }: ReplicationChoice,
  recovered: MergingRecovered,
  summary: Summary,
): MergingProtocol {
  const { self: id, merging, copyBytesPerSecond } = host;
  const hasRoom = (): boolean => host.hasRoomFor(group, [id]);
  const own = { ...merging, copyBytesPerSecond, hasRoom, id, seed: Math.floor(host.random.next() * 2 ** 32) };
  if (replication === "gossip") {
    const machine = new Gossip({ ...DEFAULT_GOSSIP_OPTIONS, ...own }, recovered, summary);
    return { machine, codec: gossipCodec } as MergingProtocol;
  }
  const sloppy = quorum?.sloppy ?? false;
  const machine = new Quorum({ ...DEFAULT_QUORUM_OPTIONS, ...own, sloppy }, recovered, summary);
  return { machine, codec: quorumCodec } as MergingProtocol;
}
