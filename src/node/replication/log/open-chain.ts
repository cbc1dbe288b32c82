/** Sets up an ordered replica for chain replication. */
import { Chain, chainCodec, hosted, recover } from "../../../protocols/chain/index.ts";
import { DEFAULT_RELAY_OPTIONS } from "../../../protocols/relay/options.ts";
import { relayLogFrom } from "../era.ts";
import type { Opening } from "../protocols.ts";
import type { OpeningHost } from "../replica.ts";
import { OrderedReplica } from "./ordered-replica.ts";
import { PeerSnapshots } from "./peer-snapshots.ts";

/** Opens a replica for chain replication. */
export function openChain(host: OpeningHost, opening: Opening): OrderedReplica {
  const { group, state, records, recovered, base } = opening;
  const log = recovered?.map((bytes) => chainCodec.decodeRecord(bytes)) ?? relayLogFrom(base);
  const machine = new Chain({ ...DEFAULT_RELAY_OPTIONS, id: host.self }, recover(log, records.appliedIndex));
  const snapshots = new PeerSnapshots(group, state, host.snapshotChunkBytes, () => records.appliedIndex);
  const applier = host.createApplier(group, records);
  return new OrderedReplica(group, host, hosted(machine), applier, records, snapshots);
}
