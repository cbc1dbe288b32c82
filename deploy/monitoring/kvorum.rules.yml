# Alerts for Kvorum: docs/operating/monitoring.md. Critical: requests fail or data is at risk, now or within hours.
groups:
  - name: kvorum-availability
    rules:
      - alert: KvorumNotScraped
        expr: absent(up{job="kvorum"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Prometheus has no Kvorum nodes to scrape.
          description: Check the targets of the scrape job, and that it is named kvorum.

      - alert: KvorumNodeDown
        expr: up{job="kvorum"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
          description: >-
            Run `kvorum status`, and start the node if it is down; stop no other node meanwhile. If it is
            up, Prometheus' targets page shows what is wrong with the token or the certificate.

      - alert: KvorumNodeRestarting
        # An upgrade, its rollback and a second attempt are three restarts.
        expr: changes(kvorum_process_start_time_seconds[1h]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times within an hour."
          description: >-
            Read its log and its supervisor's. If its log just ends, it was killed, most often for lack of memory.

      - alert: KvorumMajorityDown
        expr: avg by (cluster) (up{job="kvorum"}) <= 0.5
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Half or more of the nodes of {{ $labels.cluster }} cannot be scraped.
          description: >-
            Run `kvorum doctor`, and bring the nodes back with their data directories. If these are lost,
            see docs/operating/recovery.md.

      - alert: KvorumNodeNotReady
        expr: kvorum_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs, but is not ready."
          description: >-
            GET /health/ready gives the reason. Do not restart a node that is replaying its log or catching
            up.

      - alert: KvorumPeersUnreachable
        expr: max by (cluster) (kvorum_nodes - kvorum_nodes_up) > sum by (cluster) (1 - up{job="kvorum"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            A node of {{ $labels.cluster }} cannot reach {{ $value }} of its peers, more than are known to
            be down.
          description: >-
            `kvorum status` names them. Check the network between the peer ports, and remove nodes that are
            gone for good with `kvorum node remove`.

      - alert: KvorumShardWithoutLeader
        expr: >-
          count by (cluster, keyspace) (max by (cluster, keyspace, shard) (kvorum_replica_has_leader) ==
          0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} of the shards of {{ $labels.keyspace }} have no leader."
          description: "`kvorum status` says which nodes to bring back."

      - alert: KvorumTooFewInSync
        expr: max by (cluster) (kvorum_shards_below_min_in_sync) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} shards refuse writes, as too few of their replicas are in sync."
          description: "`kvorum doctor` says which nodes to bring back."

      - alert: KvorumBelowMajority
        expr: max by (cluster) (kvorum_shards_below_majority) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} shards take writes with fewer than a majority of their replicas."
          description: "`kvorum doctor` says on which disks these writes depend."

      - alert: KvorumUnderReplicated
        # A single node has one copy of everything, and nobody needs to be told.
        expr: >-
          max by (cluster, keyspace) (kvorum_shards_under_replicated and on (cluster, instance) kvorum_nodes >
          1) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} of the shards of {{ $labels.keyspace }} have fewer copies than it wants."
          description: "`kvorum status` says whether copies are being made, or nodes are missing."

      - alert: KvorumSingleCopy
        expr: max by (cluster, keyspace) (kvorum_shards_with_shortfall{problem="single-copy"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.keyspace }} has one copy, although the cluster has several nodes."
          description: "Run `kvorum keyspace alter {{ $labels.keyspace }} --replicas 3`."

      - alert: KvorumPlacementUnmet
        expr: >-
          max by (cluster, keyspace, problem)
          (kvorum_shards_with_shortfall{problem=~"survives|leader-region|read-replicas|stuck"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.keyspace }} cannot be placed as it asks: {{ $labels.problem }}."
          description: "`kvorum explain {{ $labels.keyspace }}` says which nodes, zones or regions are missing."

      - alert: KvorumShardHeld
        expr: max by (cluster) (kvorum_quarantine_held_writes) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A shard has stopped before a quarantined write.
          description: "`kvorum quarantine` says whether it waits for a node or for your decision."

      - alert: KvorumLeadersUnstable
        expr: increase(kvorum_leader_changes_total[10m]) / kvorum_replicas > 6
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The shards at {{ $labels.instance }} keep changing leaders.
          description: >-
            Look for packet loss, slow disks and late event loops. `kvorum explain KEYSPACE` gives the
            reasons for deliberate moves.

      - alert: KvorumReplicaBehind
        expr: max by (cluster, keyspace, peer) (kvorum_replica_lag_entries) > 1000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.peer }} is {{ $value }} log entries behind in {{ $labels.keyspace }}."
          description: >-
            Check that it runs, and its disk and network. Stop no other node until it has caught up.

      - alert: KvorumMixedVersions
        expr: count by (cluster) (count by (cluster, version) (kvorum_build_info)) > 1
        for: 4h
        labels: { severity: warning }
        annotations:
          summary: The nodes run {{ $value }} different versions.
          description: Finish the upgrade. New features wait for the last node.

      - alert: KvorumCertificateExpiring
        expr: >-
          kvorum_certificate_expiry_timestamp_seconds - time() < 21 * 86400 unless
          kvorum_certificate_renewal_due == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            tls.{{ $labels.file }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: >-
            Issue new certificates with `kvorum certs issue` and replace the files. Nodes reload them
            without a restart. For tls.ca, change to a new authority with `kvorum certs rotate`.

      - alert: KvorumNumbersRunningOut
        expr: max by (cluster) (kvorum_numbers_used_ratio) > 0.75
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The cluster has used {{ $value | humanizePercentage }} of its fencing tokens or ids.
          description: Run `kvorum status`, which says which numbers these are and how to make room.

  - name: kvorum-storage
    rules:
      - alert: KvorumBackupOverdue
        expr: min by (cluster, keyspace) (kvorum_backup_age_seconds - kvorum_backup_max_age_seconds) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The backup of {{ $labels.keyspace }} is overdue, or was never taken.
          description: Start `kvorum backup`, or read its standard error. `kvorum status` shows the last one.

      - alert: KvorumBackupLagging
        expr: >-
          min by (cluster, keyspace) (kvorum_backup_follow_lag_seconds)
          > max by (cluster, keyspace) (kvorum_backup_max_follow_lag_seconds)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The last {{ $value | humanizeDuration }} of {{ $labels.keyspace }} cannot be restored.
          description: Restart `kvorum backup --follow`, or read its standard error.

      - alert: KvorumBackupFailing
        expr: max by (cluster, keyspace) (kvorum_backup_failing) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Backups of {{ $labels.keyspace }} are failing.
          description: "`kvorum doctor` names the cause. Remove it, and start `kvorum backup` again if it has exited."

      - alert: KvorumBackupLeavesOut
        # Only for the first day, since it may be intended.
        expr: >-
          min by (cluster, keyspace) (kvorum_backup_left_out) == 1
          unless max by (cluster, keyspace) (max_over_time(kvorum_backup_left_out[7d] offset 1d)) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The backups leave out {{ $labels.keyspace }}.
          description: Add it to `--keyspace` of `kvorum backup`. If it needs no backup, this alert ends after a day.

      - alert: KvorumStorageUnhealthy
        expr: kvorum_storage_healthy == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is full or has failed, or its data is damaged.
          description: "`kvorum doctor` says which, and what to do. Keep the other nodes running."

      - alert: KvorumDiskSlow
        expr: kvorum_disk_slow == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} hangs or is slow.
          description: Check the disk, or replace the node. Keep the other nodes running.

      - alert: KvorumNodeGivesWay
        # A node that returns now and then must not begin the five minutes anew.
        expr: >-
          kvorum_gives_way_for_disk == 1 or kvorum_gives_way_for_process == 1 or
          (avg_over_time(kvorum_gives_way_for_disk[10m]) + avg_over_time(kvorum_gives_way_for_process[10m]) > 0.5
          and kvorum_gives_way_for_disk and kvorum_gives_way_for_disk offset 10m)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is much slower than the other nodes, which do its work."
          description: "`kvorum doctor` says whether its disk or its process is slow."

      - alert: KvorumShardStalled
        expr: kvorum_shards_stalled > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} of the shards serve no reads or no writes through {{ $labels.instance }}."
          description: "`kvorum doctor` names them, and the cause if it is known."

      - alert: KvorumReplicaFailed
        expr: kvorum_replicas_failed > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} of the replicas at {{ $labels.instance }} have stopped."
          description: "`kvorum status` gives the reason. Remove the cause and restart the node."

      - alert: KvorumEtcdFailing
        expr: kvorum_etcd_failing == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot use etcd."
          description: "`kvorum status` gives the reason. Check etcd's health and the node's etcd options."

      - alert: KvorumDiskLow
        expr: kvorum_disk_free_bytes / kvorum_disk_size_bytes < 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the volume of {{ $labels.instance }} is free."
          description: Enlarge the volume or delete data. Compactions and snapshots need the room.

      - alert: KvorumDiskFillingUp
        expr: >-
          predict_linear(kvorum_disk_free_bytes[1h], 4 * 3600) < 0 and kvorum_disk_free_bytes /
          kvorum_disk_size_bytes < 0.4
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: The volume of {{ $labels.instance }} will be full within four hours.
          description: Enlarge it or slow the writers down. A full node accepts only deletions.

      - alert: KvorumWritesLost
        # A node often finds them as it starts, before the first scrape.
        expr: >-
          increase(kvorum_writes_lost_total[1h]) > 0 or (kvorum_writes_lost_total > 0 and
          kvorum_uptime_seconds < 3600)
        labels: { severity: critical }
        annotations:
          summary: Writes that {{ $labels.instance }} acknowledged alone were lost in a failover.
          description: "`kvorum lost` prints them. Only writes with `ack primary` can be lost."

  - name: kvorum-requests
    rules:
      - alert: KvorumRequestsFailing
        expr: >-
          sum by (cluster, instance)
          (rate(kvorum_request_errors_total{code=~"no-leader|no-quorum|timeout|unknown|disk-full|storage-failed|internal"}[2m]))
          / sum by (cluster, instance) (rate(kvorum_requests_total[2m])) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests at {{ $labels.instance }} fail."
          description: >-
            Run `kvorum doctor`. The dashboard shows the error codes, and docs/reference/errors.md explains them.

      - alert: KvorumRequestsSlow
        expr: histogram_quantile(0.99, rate(kvorum_request_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            The 99th percentile of {{ $labels.access }}s at {{ $labels.instance }} is {{ $value |
            humanizeDuration }}.
          description: >-
            Look for long commands with `SLOWLOG GET`. If only writes are slow, check the disks and the
            network between the nodes.

      - alert: KvorumOverloaded
        expr: rate(kvorum_request_errors_total{code="overloaded"}[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Requests at {{ $labels.instance }} are refused because a queue is full.
          description: The error names the limit. Slow the clients down, or add nodes or processes.

      - alert: KvorumEventLoopLate
        expr: kvorum_loop_lag_seconds > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The event loop of {{ $labels.instance }} runs {{ $value | humanizeDuration }} late.
          description: >-
            Check the machine's CPU, the container's CPU limit and `SLOWLOG GET`. docs/operating/scaling.md shows how to
            use more cores.

      - alert: KvorumCpuThrottled
        expr: avg_over_time(kvorum_cpu_throttled_ratio[5m]) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The CPU limit of {{ $labels.instance }} stops it in {{ $value | humanizePercentage }} of the kernel's periods.
          description: "Raise or remove the limit: limits.cpu in Kubernetes, CPUQuota in systemd."

      - alert: KvorumClockSkew
        expr: abs(kvorum_clock_skew_seconds) > 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off the cluster's time.
          description: Run NTP on all machines. Meanwhile the node goes by the time that most clocks agree on.

      - alert: KvorumLogTimeAhead
        expr: kvorum_log_time_ahead_seconds > 5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A shard's time at {{ $labels.instance }} is {{ $value | humanizeDuration }} ahead, and stands still.
          description: Nothing expires there. It is set back once a majority of the clocks agree. See `kvorum doctor`.

      - alert: KvorumFileDescriptorsLow
        expr: kvorum_process_open_fds / kvorum_process_max_fds > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors."
          description: >-
            Raise the limit (LimitNOFILE), or find the client that leaks connections with `CLIENT LIST`.

      - alert: KvorumRequestQuarantined
        expr: max by (cluster) (kvorum_quarantined_requests) > 0
        labels: { severity: warning }
        annotations:
          summary: A request is quarantined for ending or stalling a node.
          description: See `kvorum quarantine list`, and fix the caller.

      - alert: KvorumObjectWorkWaits
        expr: max by (cluster, keyspace) (kvorum_waiting_oldest_age_seconds) > 120
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: Work of an object in {{ $labels.keyspace }} has waited for {{ $value | humanizeDuration }}.
          description: >-
            `kvorum object waiting KEYSPACE` shows the objects, the reasons and the remedies, and `kvorum
            object retry KEYSPACE --all` runs the work now.

      - alert: KvorumListIncomplete
        expr: max by (cluster, keyspace) (kvorum_waiting_lists) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Lists of the objects in {{ $labels.keyspace }} may lack rows, or have wrong ones.
          description: A server should have checked them by now. `kvorum doctor` says what keeps it from that.

      - alert: KvorumQueueStalled
        expr: >-
          max by (cluster, keyspace, queue) (kvorum_queue_oldest_age_seconds unless kvorum_queue_paused ==
          1) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A job in {{ $labels.queue }} has been due for {{ $value | humanizeDuration }}.
          description: Its workers are too few or gone. `kvorum queue peek QUEUE` shows the jobs.

      - alert: KvorumDeadLetters
        expr: max by (cluster, keyspace, queue) (kvorum_queue_jobs{state="dead"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} of the jobs in {{ $labels.queue }} have used up their attempts."
          description: >-
            `kvorum queue peek QUEUE --state dead` shows why, and `kvorum queue retry QUEUE --all` starts
            them over.

      - alert: KvorumGroupHeld
        expr: max by (cluster, keyspace, queue) (kvorum_queue_held_groups) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Dead letters hold up {{ $value }} of the groups in {{ $labels.queue }}.
          description: >-
            `kvorum queue peek QUEUE --state dead` shows them. A group goes on after `kvorum queue retry
            QUEUE ID`, or without its job after `kvorum queue remove QUEUE ID`.

      - alert: KvorumJobHangs
        expr: max by (cluster, keyspace, queue) (kvorum_queue_oldest_active_age_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A job in {{ $labels.queue }} has been running for {{ $value | humanizeDuration }}.
          description: >-
            Its group or schedule waits for it. `kvorum queue peek QUEUE` names the job. Restart its worker,
            and give that a `timeLimit`. If jobs take this long, raise the threshold.

      - alert: KvorumOutboxStalled
        expr: max by (cluster, table, queue) (kvorum_outbox_lag_seconds) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A row of {{ $labels.table }} has waited {{ $value | humanizeDuration }} for {{ $labels.queue }}.
          description: No relay serves the queue, or it fails, or its `onEnqueued` hangs. See the relay's log.

      - alert: KvorumOutboxRefusesRows
        expr: max by (cluster, table, queue) (kvorum_outbox_refused_rows) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.queue }} refuses {{ $value }} of the rows in {{ $labels.table }}."
          description: >-
            They hold up their groups. Their column `error` says why. Fix the cause and set it to NULL, or
            delete the rows.
