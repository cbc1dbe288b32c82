/** Sets up an ordered replica for primary-backup replication. */
import {
  DEFAULT_PRIMARY_OPTIONS,
  hosted,
  Primary,
  primaryCodec,
  recover,
} from "../../../protocols/primary/index.ts";
import { relayLogFrom } from "../era.ts";
import type { Opening } from "../protocols.ts";
import type { OpeningHost } from "../replica.ts";
import { OrderedReplica } from "./ordered-replica.ts";
import { PeerSnapshots } from "./peer-snapshots.ts";

/** Backups learn of a commit this much later, unless another message carries it: a new write goes first. */
const COMMIT_DELAY_MS = 5;

/** Opens a replica of a primary-backup group, whose first member is the primary. */
export function openPrimary(host: OpeningHost, opening: Opening): OrderedReplica {
  const { group, state, records, recovered, base, shard } = opening;
  const log = recovered?.map((bytes) => primaryCodec.decodeRecord(bytes)) ?? relayLogFrom(base);
  const { ack = DEFAULT_PRIMARY_OPTIONS.ack } = shard!.keyspace;
  const machine = new Primary(
    { ...DEFAULT_PRIMARY_OPTIONS, commitDelay: COMMIT_DELAY_MS, ack, id: host.self },
    recover(log, records.appliedIndex),
  );
  const snapshots = new PeerSnapshots(group, state, host.snapshotChunkBytes, () => records.appliedIndex);
  const applier = host.createApplier(group, records);
  return new OrderedReplica(group, host, hosted(machine), applier, records, snapshots);
}
