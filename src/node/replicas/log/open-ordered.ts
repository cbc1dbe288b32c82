/** Opens the replicas of the protocols with one log: Raft, primary-backup, chain and active replication. */
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import type { OrderedProtocol } from "../../../core/replication/ordered.ts";
import { activeCodec, hosted as hostedActive } from "../../../protocols/active/index.ts";
import { Chain, chainCodec, hosted as hostedChain } from "../../../protocols/chain/index.ts";
import { DEFAULT_SHIPPING_OPTIONS } from "../../../protocols/log-shipping/options.ts";
import {
  recover as recoverShippedLog,
  type ShippingRecovered,
} from "../../../protocols/log-shipping/recovery.ts";
import {
  DEFAULT_PRIMARY_OPTIONS,
  hosted as hostedPrimary,
  Primary,
  primaryCodec,
} from "../../../protocols/primary/index.ts";
import { raftCodec } from "../../../protocols/raft/codec.ts";
import { configuration } from "../../../protocols/raft/configuration.ts";
import { hosted as hostedRaft } from "../../../protocols/raft/hosted.ts";
import { DEFAULT_RAFT_OPTIONS } from "../../../protocols/raft/options.ts";
import { Raft } from "../../../protocols/raft/raft.ts";
import { bootstrap, recover } from "../../../protocols/raft/recovery.ts";
import { shippedLogFrom } from "../era.ts";
import type { Opening } from "../host.ts";
import type { ShippingRecordCodec } from "../record-formats.ts";
import { OrderedReplica, type OrderedHost } from "./ordered-replica.ts";
import { PeerSnapshots } from "./peer-snapshots.ts";

/**
 * Followers learn of a commit this much later, unless another message carries it: a new write goes first.
 * Applying only every 10 to 50 ms would save 2 to 8% of the CPU, but delay the followers' watchers as long.
 */
const COMMIT_DELAY_MS = 5;

/**
 * How far, approximately, a deferred follower (one not needed for the majority) lags behind. Deferring it
 * shortens a single write by about 15%, and leaves the p99 unchanged even while a follower stalls.
 */
const DEFERRED_FOLLOWER_DELAY_MS = 10;

/**
 * How long a new shard's preferred leader waits for the others to open the shard. They wait longer for it.
 */
const FIRST_ELECTION_MS = 150;
/** After these, the others are probably down, and the election timeout takes over. */
const FIRST_ELECTION_ATTEMPTS = 10;

export function openRaft(host: OrderedHost, opening: Opening): OrderedReplica {
  const { group, records, recovered, founders, base, shard } = opening;
  const founding = founders.length > 0 ? bootstrap(configuration(founders), base) : [];
  const log = recovered?.map((bytes) => raftCodec.decodeRecord(bytes)) ?? founding;
  const machine = new Raft(
    {
      id: host.self,
      ...DEFAULT_RAFT_OPTIONS,
      // Catalog changes are rare, and needed everywhere at once.
      commitDelay: group === SYSTEM_GROUP ? 0 : COMMIT_DELAY_MS,
      deferralDelay: group === SYSTEM_GROUP ? 0 : DEFERRED_FOLLOWER_DELAY_MS,
      ...host.timings,
      // The leases of all nodes depend on the lease of the system group's leader.
      ...(group === SYSTEM_GROUP && { maxActiveGroups: Infinity }),
    },
    { ...recover(log), applied: records.appliedIndex },
  );
  const replica = openOrdered(host, opening, hostedRaft(machine));
  const campaigns = recovered === undefined && founders.length > 0 && shard?.members.holders[0] === host.self;
  if (campaigns && base === undefined) campaignFirst(replica, FIRST_ELECTION_ATTEMPTS);
  return replica;
}

/**
 * Repeats the pre-vote until a term has begun. Nodes drop it while they have not opened the shard, and opening
 * many shards makes them so late that the election timeout grows to seconds.
 */
function campaignFirst(replica: OrderedReplica, attempts: number): void {
  const { host, machine } = replica;
  host.clock.setTimer(FIRST_ELECTION_MS + machine.roundTrip, () => {
    if (replica.isStopped || machine.term > 0) return;
    replica.campaign();
    if (attempts > 1) campaignFirst(replica, attempts - 1);
  });
}

export function openPrimary(host: OrderedHost, opening: Opening): OrderedReplica {
  const { ack = DEFAULT_PRIMARY_OPTIONS.ack } = opening.shard!.keyspace;
  const options = { ...DEFAULT_PRIMARY_OPTIONS, commitDelay: COMMIT_DELAY_MS, ack, id: host.self };
  return openOrdered(host, opening, hostedPrimary(new Primary(options, shippedLogOf(primaryCodec, opening))));
}

export function openChain(host: OrderedHost, opening: Opening): OrderedReplica {
  const options = { ...DEFAULT_SHIPPING_OPTIONS, id: host.self };
  return openOrdered(host, opening, hostedChain(new Chain(options, shippedLogOf(chainCodec, opening))));
}

export function openActive(host: OrderedHost, opening: Opening): OrderedReplica {
  const { answer, order } = opening.shard!.keyspace;
  const options = { ...DEFAULT_SHIPPING_OPTIONS, id: host.self, answer: answer!, order: order! };
  return openOrdered(host, opening, hostedActive(options, shippedLogOf(activeCodec, opening)));
}

function shippedLogOf(codec: ShippingRecordCodec, { records, recovered, base }: Opening): ShippingRecovered {
  const log = recovered?.map((bytes) => codec.decodeRecord(bytes)) ?? shippedLogFrom(base);
  return recoverShippedLog(log, records.appliedIndex);
}

function openOrdered(host: OrderedHost, opening: Opening, protocol: OrderedProtocol): OrderedReplica {
  const { group, state, records } = opening;
  const snapshots = new PeerSnapshots(
    group,
    state,
    host.clock,
    host.snapshotChunkBytes,
    () => records.appliedIndex,
  );
  return new OrderedReplica(group, host, protocol, host.createApplier(group, records), records, snapshots);
}
