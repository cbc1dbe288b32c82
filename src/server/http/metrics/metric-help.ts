/** What each of the node's own metrics tells, and what to do about it; by the name that the node gives it. */
export const METRIC_HELP: Readonly<Record<string, string>> = {
  // Requests
  commands_total:
    "Commands executed through this node, internal ones included. Its rate is the load that clients bring here.",
  refusals_total:
    "Commands that failed with an error of the cluster, such as no-leader, timeout or overloaded. If it grows, see `kvorum status` and the log.",
  overloaded_total:
    "Commands refused because a queue was full. If it grows, the node is saturated: slow the clients down, or add nodes or processes.",
  requests_in_flight: "Requests that clients of this node are waiting for. The limit is limits.maxInFlight.",
  requests_waiting_for_leader:
    "Requests waiting for their shard to elect a leader. Above 0 for more than a few seconds: a majority of some shard's replicas is down.",
  requests_forwarded: "Requests sent to a leader on another node and not yet answered.",
  requests_forwarded_total:
    "Requests sent on to a leader on another node. A high share of commands_total costs throughput: use a cluster-aware or typed client.",
  writes_repeated_total:
    "Writes that this node sent again because their outcome was unknown. Each is done once.",

  transactions_committed_total: "Transactions over several shards that this node coordinated and committed.",
  transactions_failed_total:
    "Those that ended otherwise: refused, recognised as a repetition, or with an unknown outcome.",
  transactions_repeated_total: "Attempts that the coordinator made again, after a held key or a failover.",
  transactions_recovered_total:
    "Prepared parts of transactions that this node finished without their coordinator.",
  transactions_decided: "Commits that the replicas of this node keep until all their shards have finished.",
  transactions_prepared: "Parts of transactions that hold keys in the replicas of this node.",
  writes_lost_total:
    "Writes that this node had acknowledged as a primary, alone, before another one took over without them. `kvorum lost` prints them. Only keyspaces with `ack primary` can lose any.",

  // Leaderships
  leader_changes_total:
    "Times that a replica here learned of a new leader, or lost the one it had. Steady growth without restarts points to an unstable network or overloaded nodes.",
  leader_moves_requests_total:
    "Leaderships handed over to follow a shard's requests, to join its keyspace's other leaders, or to spread load.",
  leader_moves_preferred_total:
    "Leaderships handed over to the node that the catalog prefers, to spread idle leaders.",
  leader_moves_disk_full_total:
    "Leaderships handed over because the disk of this node is full. Free space on it.",

  // Replicas
  replicas: "Replicas of shards on this node, the system group's included.",
  replicas_leading: "Replicas on this node that lead their group.",
  replicas_reading: "Read replicas on this node. They have no vote.",
  replicas_failed:
    "Replicas that stopped after an internal error or a failed disk. Alert above 0: `kvorum status` gives the reason.",
  replicas_merging: "Replicas of gossip and quorum keyspaces on this node.",
  replicas_ready:
    "Of replicas_merging, those that serve. The others are fetching their data; a lasting difference means that they reach no complete replica.",
  replicas_standing_in:
    "Replicas that stand in for a holder that cannot be reached. They are handed over and removed when it returns.",

  // Paxos
  paxos_prepares_total:
    "First phases that this node has begun. Close to paxos_accepts_total: keys are new, or written through changing nodes.",
  paxos_accepts_total:
    "Second phases that this node has begun, each for all commands that waited for one key.",
  paxos_reads_total: "Rounds that answered reads without writing anything.",
  paxos_conflicts_total: "Phases that were lost to another proposer and repeated.",
  paxos_forgotten_total: "Deleted and expired keys whose last record was removed from this node.",
  paxos_keys: "Keys of paxos keyspaces on this node.",
  paxos_slots:
    "The same with deleted keys that are not forgotten yet. The difference grows while a replica is down.",

  // Disk
  log_bytes:
    "Size of the write-ahead log on disk. It grows to about storage.logRetainBytes and stays there; far more is a fault.",
  log_unsynced_bytes: "Log entries that are not yet durable. Persistently high: the disk syncs too slowly.",
  log_appends_total: "Batches appended to the write-ahead log.",
  log_syncs_total:
    "Syncs of the write-ahead log. commands_total divided by it is the size of a group commit; a rate that no longer grows with load means that the disk is the limit.",
  disk_used_bytes:
    "Space that the data directory takes on its volume. Measured every 20 s, less often beyond 200 files.",
  disk_size_bytes: "Size of the volume of the data directory.",
  disk_free_bytes:
    "Free space on the volume of the data directory. Near 160 MiB the node refuses writes: keep a quarter of the volume free.",
  overlay_bytes:
    "Applied records in memory that are not yet in the state store. Near limits.maxOverlayBytes writes are refused: the disk is too slow.",
  storage_healthy:
    "0 if the data directory is damaged or its disk failed; the node then serves nothing. Alert on 0: `kvorum status` gives the reason.",
  gives_way_for_disk: "1 while this node leaves its work to others, because its disk is much slower.",
  gives_way_for_process:
    "1 while this node leaves its work to others, because its process keeps standing still.",
  disk_slow: "1 while the log or the state store of this node hangs or is slow.",
  shards_stalled: "Shards that are asked through this node, and have served no read or no write for 3 s.",
  storage_healing: "1 while a node whose data was damaged fetches it again from the others.",

  // The node itself
  ready: "1 while the node can serve requests; GET /health/ready gives the reason when it is 0.",
  cpu_throttled_ratio:
    "The share of the kernel's periods in the last 30 s in which a CPU limit stopped this process. " +
    "Lasting values above 0.25: raise the limit.",
  clock_skew_seconds:
    "How far this machine's clock is ahead of the cluster's time; negative: behind. Beyond one second the node does not go by it.",
  log_time_ahead_seconds:
    "How far the log time of a shard here is ahead of the cluster's time. Nothing expires in that shard until it is set back, normally within seconds.",
  numbers_used_ratio:
    "The used fraction of the cluster's fencing tokens, ids for shards or ids for nodes, whichever is highest.",
  turns_total: "Event-loop iterations in which the node had work to do.",
  spans_exported_total: "Spans that the OpenTelemetry collector has accepted.",
  spans_dropped_total:
    "Spans lost because the collector is down, refuses them or is too slow. The log says which.",
  keyspace_hits_total: "Keys that reads found at the replicas here.",
  keyspace_misses_total: "Keys that reads did not find at the replicas here.",
  keys_expired_total: "Keys that the replicas here removed because their time to live ended.",
  keys_evicted_total: "Keys that the replicas here removed to stay within a size limit.",
  bounded_bytes: "The size of the replicas here whose keyspaces have a size limit.",
  bounded_limit_bytes: "The sum of these replicas' shares of their limits.",
  replicas_full: "Replicas here that are over their size limit and refuse writes.",
  snapshot_bytes_total: "Bytes of snapshots sent to replicas that are new, have moved or are far behind.",
  peer_frames_dropped_total:
    "Messages to other nodes discarded because the send queue was full. Protocols repeat them; steady growth means a slow link or an overloaded node.",
  watches: "Shards being watched, counted once per watcher. The limit is limits.maxWatches.",

  // Membership
  members_alive: "Nodes that answer probes, as far as this node knows.",
  members_suspect: "Nodes that recently failed to answer a probe. Usually back to 0 within seconds.",
  members_dead:
    "Nodes that do not answer probes. Alert above 0: restart them, or remove them from the cluster.",
  members_left: "Nodes that were stopped in an orderly way.",
  mesh_links: "Nodes that this node is connected to.",
  mesh_relayed_total: "Messages passed on between other nodes, in a subset mesh or around a broken link.",
  mesh_resent_total: "Messages to nodes of a subset mesh that were sent again for lack of an answer.",
  membership_local_health:
    "0 when this node answers in time; higher when it is itself late, which makes it more patient with others. Lasting values above 0: this node is overloaded.",
  membership_probes_total: "Probes sent to other nodes.",
  membership_indirect_probes_total:
    "Probes that other nodes were asked to repeat, since the first one was not answered.",
  membership_relayed_probes_total: "Probes made on behalf of other nodes.",
  membership_false_suspicions_total:
    "Suspected nodes that turned out to be alive. Growth points to packet loss or pauses.",
  membership_refutations_total:
    "Times that this node refuted a suspicion about itself. Growth means that it pauses or that its network loses packets.",
  membership_messages_total: "Membership messages sent.",
  membership_bytes_total: "Bytes of membership messages sent.",

  // Gossip and quorum keyspaces
  rumor_deltas_total: "Changes that arrived here first as a rumor, the fast path of gossip.",
  rumors_hot: "Changes that this node is still spreading. Goes to 0 shortly after the last write.",
  exchanges_done_total: "Completed comparisons with another replica (anti-entropy).",
  exchanges_failed_total:
    "Comparisons with another replica that were abandoned. Occasional ones are harmless; steady growth: check the link between the nodes.",
  exchange_leaves_total:
    "Differing parts of the hash tree that comparisons found. Continuous growth without failures means that rumors or quorum writes do not arrive.",
  exchange_bytes_total: "Bytes of data that comparisons brought to this node.",
  hint_bytes: "Data kept here for replicas that cannot be reached.",
  hints_refused_total:
    "Writes for an unreachable replica that this node refused to keep, because it holds too many already. Bring the missing nodes back.",
  handovers_total: "Replicas that received everything a stand-in had kept for them.",
  read_repairs_total: "Replicas that were sent what a quorum read found missing there.",
  writes_without_quorum_total:
    "Quorum writes refused or abandoned because fewer than W replicas could be reached. Check that the shard's nodes are up.",
  deltas_refused_total:
    "Changes that could not be merged yet because earlier ones were missing. Comparison brings both.",
  reads_behind_total:
    "Session reads that this node could not serve because it had not yet seen the session's writes.",

  // Primary, chain and active keyspaces
  shards_below_min_in_sync:
    "Shards of the cluster that refuse writes, as too few of their replicas are in sync. Above 0: see `kvorum doctor`.",
  shards_below_majority:
    "Shards of the cluster that take writes with fewer than a majority of their replicas, as their keyspace allows.",
  replicas_left_out:
    "Replicas of the cluster that are left out of their shard, as they cannot replicate with another one.",

  // Quarantine
  quarantined_requests:
    "Requests that are refused because they ended or stalled a process. Above 0: see `kvorum quarantine`.",
  quarantine_held_writes:
    "Quarantined writes before which a shard has stopped. If it stays above 0, `kvorum quarantine` says what the shard waits for.",
  quarantine_refusals_total: "Requests that this node refused as quarantined.",
  quarantine_notes_total:
    "Requests that this node singled out because they were slow, suspected, or among the first after a node was lost.",

  // Publish/subscribe
  channels: "Channels with subscribers at this node.",
  channel_patterns: "Patterns with subscribers at this node.",
  channel_messages_published_total: "Messages published through this node.",
  channel_messages_delivered_total:
    "Messages that arrived at this node, counted once for all its subscribers.",
  channel_messages_lost_total:
    "Messages that never arrived here, because this node was too far behind. Its subscribers were told.",
  channel_messages_refused_total: "Messages refused for their size, or not confirmed by a majority in time.",
  channel_messages_held_back: "Batches of messages that wait here for a majority, or for slow subscribers.",
  channel_interruptions_total: "Times that this node may have missed messages, and told its subscribers so.",
};
