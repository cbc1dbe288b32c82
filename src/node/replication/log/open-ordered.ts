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

/** Followers apply this much later when nothing else is said to them: a write in the meantime goes first. */
const COMMIT_DELAY_MS = 5;

/** A follower without whom there is a majority is behind by this much, and hardly more. */
const SPARE_DELAY_MS = 10;

/** So long the preferred leader of a new shard waits for the others to have opened it as well; they wait for it longer. */
const FIRST_ELECTION_MS = 150;

/** A replica of an ordered protocol. */
export function openOrdered(host: OpeningHost, opening: Opening): OrderedReplica {
  const { group, state, records, recovered, founders, base, shard } = opening;
  const founding = founders.length > 0 ? bootstrap(configuration(founders), base) : [];
  const log = recovered?.map((bytes) => raftCodec.decodeRecord(bytes)) ?? founding;
  const machine = new Raft(
    {
      id: host.self,
      ...DEFAULT_RAFT_OPTIONS,
      // What the catalog says is wanted everywhere, and rarely changes.
      commitDelay: group === SYSTEM_GROUP ? 0 : COMMIT_DELAY_MS,
      spareDelay: group === SYSTEM_GROUP ? 0 : SPARE_DELAY_MS,
      ...host.timings,
      // The leases of all nodes rest on that of its leader.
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
