/** Sets up an ordered replica for active replication. */
import { activeCodec, hosted, recover } from "../../../protocols/active/index.ts";
import { DEFAULT_RELAY_OPTIONS } from "../../../protocols/relay/options.ts";
import { relayLogFrom } from "../era.ts";
import type { Opening } from "../protocols.ts";
import type { OpeningHost } from "../replica.ts";
import { OrderedReplica } from "./ordered-replica.ts";
import { PeerSnapshots } from "./peer-snapshots.ts";

/** Opens a replica for active replication, in which all members accept requests. */
export function openActive(host: OpeningHost, opening: Opening): OrderedReplica {
  const { group, state, records, recovered, base, shard } = opening;
  const { answer, order } = shard!.keyspace;
  const log = recovered?.map((bytes) => activeCodec.decodeRecord(bytes)) ?? relayLogFrom(base);
  const options = { ...DEFAULT_RELAY_OPTIONS, id: host.self, answer: answer!, order: order! };
  const protocol = hosted(options, recover(log, records.appliedIndex));
  const snapshots = new PeerSnapshots(group, state, host.snapshotChunkBytes, () => records.appliedIndex);
  return new OrderedReplica(group, host, protocol, host.createApplier(group, records), records, snapshots);
}
