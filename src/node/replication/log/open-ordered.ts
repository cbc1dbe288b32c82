/** Sets up an ordered replica for Raft. */
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { raftCodec } from "../../../protocols/raft/codec.ts";
import { configuration } from "../../../protocols/raft/configuration.ts";
import { hosted } from "../../../protocols/raft/hosted.ts";
import { DEFAULT_RAFT_OPTIONS } from "../../../protocols/raft/options.ts";
import { Raft } from "../../../protocols/raft/raft.ts";
import { bootstrap, recover } from "../../../protocols/raft/recovery.ts";
import { OrderedReplica } from "./ordered-replica.ts";
import { PeerSnapshots } from "./peer-snapshots.ts";
import type { Opening } from "../protocols.ts";
import type { OpeningHost } from "../replica.ts";

/** Followers learn of a commit this much later, unless another message carries it: a new write goes first. */
const COMMIT_DELAY_MS = 5;

/** How far, approximately, a deferred follower (one not needed for the majority) lags behind. */
const SPARE_DELAY_MS = 10;

/**
 * How long a new shard's preferred leader waits for the others to open the shard. They wait longer for it.
 */
const FIRST_ELECTION_MS = 150;

/** Opens a Raft replica. */
export function openOrdered(host: OpeningHost, opening: Opening): OrderedReplica {
  const { group, state, records, recovered, founders, base, shard } = opening;
  const founding = founders.length > 0 ? bootstrap(configuration(founders), base) : [];
  const log = recovered?.map((bytes) => raftCodec.decodeRecord(bytes)) ?? founding;
  const machine = new Raft(
    {
      id: host.self,
      ...DEFAULT_RAFT_OPTIONS,
      // Catalog changes are rare, and needed everywhere at once.
      commitDelay: group === SYSTEM_GROUP ? 0 : COMMIT_DELAY_MS,
      spareDelay: group === SYSTEM_GROUP ? 0 : SPARE_DELAY_MS,
      ...host.timings,
      // The leases of all nodes depend on the lease of the system group's leader.
      ...(group === SYSTEM_GROUP && { mostAwake: Infinity }),
    },
    { ...recover(log), applied: records.appliedIndex },
  );
  const snapshots = new PeerSnapshots(group, state, host.snapshotChunkBytes, () => records.appliedIndex);
  const replica = new OrderedReplica(
    group,
    host,
    hosted(machine),
    host.createApplier(group, records),
    records,
    snapshots,
  );
  const campaigns = recovered === undefined && founders.length > 0 && shard?.members.holders[0] === host.self;
  if (campaigns && base === undefined) host.clock.setTimer(FIRST_ELECTION_MS, () => replica.campaign());
  return replica;
}
