# Prometheus alerts for the metrics in MOUNT/metrics. Scrape /metrics on `topicfs http`, or copy the
# file for the node exporter. See docs/operations/monitoring.md.
#
# The file MOUNT/health has the cause and the fix. A rule selects a name in that file, or has the
# name in a comment.
groups:
  - name: topicfs
    rules:
      - alert: TopicfsProducerLatency
        expr: histogram_quantile(0.95, rate(topicfs_publish_seconds_bucket[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Publish latency (p95) is above 50 ms on {{ $labels.instance }}
          description: >-
            The 95th percentile is {{ $value | humanizeDuration }}. topicfs_publish_stage_seconds
            shows where the time goes.

      - alert: TopicfsBrokerStalls
        expr: increase(topicfs_round_seconds_count[10m]) - ignoring (le)
          increase(topicfs_round_seconds_bucket{le="0.131072"}[10m]) > 3
        labels:
          severity: warning
        annotations:
          summary: The event loop of {{ $labels.instance }} stalls
          description: All clients wait during a slow round. The log names the slow step.

      # health: group-lag
      - alert: TopicfsGroupLag
        expr: sum without (topic, partition) (topicfs_group_lag_records) > 100000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Group {{ $labels.group }} is more than 100,000 records behind
          description: >-
            The lag is {{ $value | humanize }} records. groups/{{ $labels.group }}/lag shows the lag
            and the consumer of each partition.

      - alert: TopicfsGroupStuck
        expr: topicfs_health_problems{name="group-stuck"} > 0
        labels:
          severity: warning
        annotations:
          summary: A consumer makes no progress
          description: The health file names the group and the record.

      - alert: TopicfsGatewayDown
        expr: topicfs_health_problems{name="gateway-down"} > 0
        labels:
          severity: critical
        annotations:
          summary: A gateway has died or hangs
          description: The health file has the cause and the fix.

      - alert: TopicfsBrokerUntrusted
        expr: topicfs_health_problems{name="broker-untrusted"} > 0
        labels:
          severity: critical
        annotations:
          summary: A certificate keeps a broker out of the cluster
          description: The health file has the cause and the fix.

      - alert: TopicfsInodesExhausted
        expr: topicfs_health_problems{name="inodes-exhausted"} > 0
        labels:
          severity: critical
        annotations:
          summary: A disk has run out of inodes
          description: The health file has the cause and the fix.

      - alert: TopicfsInodesLow
        expr: topicfs_health_problems{name="inodes-low"} > 0
        labels:
          severity: warning
        annotations:
          summary: A disk is running out of inodes
          description: The health file has the cause and the fix.

      - alert: TopicfsRetentionBlocked
        expr: topicfs_health_problems{name="retention-blocked"} > 0
        labels:
          severity: warning
        annotations:
          summary: A future timestamp blocks retention
          description: The health file has the cause and the fix.

      - alert: TopicfsKeysMisplaced
        expr: topicfs_health_problems{name="keys-misplaced"} > 0
        labels:
          severity: warning
        annotations:
          summary: An indexed topic rejects a producer's records for their partition
          description: The health file has the cause and the fix.

      - alert: TopicfsMoveStalled
        expr: topicfs_health_problems{name="move-stalled"} > 0
        labels:
          severity: warning
        annotations:
          summary: A partition move makes no progress
          description: The health file has the cause and the fix.

      - alert: TopicfsStopBlocked
        expr: topicfs_health_problems{name="stop-blocked"} > 0
        labels:
          severity: warning
        annotations:
          summary: A planned stop waits for another broker
          description: The health file has the cause and the fix.

      - alert: TopicfsGroupLostRecords
        expr: topicfs_health_problems{name="group-lost-records"} > 0
        labels:
          severity: critical
        annotations:
          summary: Records were deleted before a group processed them
          description: The health file has the cause and the fix.

      - alert: TopicfsGroupNoMembers
        expr: topicfs_health_problems{name="group-no-members"} > 0
        labels:
          severity: warning
        annotations:
          summary: The backlog of a group grows without members
          description: The health file has the cause and the fix.

      - alert: TopicfsQueueNoWorkers
        expr: topicfs_health_problems{name="queue-no-workers"} > 0
        labels:
          severity: warning
        annotations:
          summary: A queue has jobs but no workers
          description: The health file has the cause and the fix.

      - alert: TopicfsGroupNearRetention
        expr: topicfs_health_problems{name="group-near-retention"} > 0
        labels:
          severity: warning
        annotations:
          summary: Retention will soon delete unprocessed records
          description: The health file has the cause and the fix.

      - alert: TopicfsQueueHoldsRetention
        expr: topicfs_health_problems{name="queue-holds-retention"} > 0
        labels:
          severity: warning
        annotations:
          summary: An unfinished job keeps retention from deleting records
          description: The health file has the cause and the fix.

      - alert: TopicfsQueueUnprotected
        expr: topicfs_health_problems{name="queue-unprotected"} > 0
        labels:
          severity: warning
        annotations:
          summary: The default retention does not spare the jobs of a queue
          description: The health file has the cause and the fix.

      - alert: TopicfsDeadLetterSurge
        expr: topicfs_health_problems{name="dead-letter-surge"} > 0
        labels:
          severity: warning
        annotations:
          summary: Many records become dead letters
          description: The health file has the cause and the fix.

      - alert: TopicfsGroupCrashLoop
        expr: topicfs_health_problems{name="group-crash-loop"} > 0
        labels:
          severity: warning
        annotations:
          summary: A consumer keeps exiting without progress
          description: The health file names the group and the record.

      - alert: TopicfsQueueJobHung
        expr: topicfs_health_problems{name="queue-job-hung"} > 0
        labels:
          severity: warning
        annotations:
          summary: A worker does not finish its job
          description: The health file names the group and the record.

      - alert: TopicfsQueuePoisonJob
        expr: topicfs_health_problems{name="queue-poison-job"} > 0
        labels:
          severity: warning
        annotations:
          summary: A job keeps failing
          description: The health file names the group and the record.

      # health: queue-stalled
      - alert: TopicfsQueueStalled
        expr: max without (partition) (topicfs_queue_stalled) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Queue {{ $labels.group }} cannot read records of {{ $labels.topic }}
          description: The errors file has the cause.

      # After a restart or a failover, the first sample of a series can already be above 0.
      # health: queue-lost-records
      - alert: TopicfsQueueLostRecords
        expr: sum without (partition) (increase(topicfs_queue_lost_records_total[1h]) > 0 or
          (topicfs_queue_lost_records_total > 0 unless topicfs_queue_lost_records_total offset 1h))
        labels:
          severity: critical
        annotations:
          summary: Retention deleted unprocessed records of queue {{ $labels.group }}
          description: Add workers, or raise the retention of {{ $labels.topic }}.

      # health: disk-used
      - alert: TopicfsDiskUsed
        expr: 1 - topicfs_disk_free_bytes / topicfs_disk_bytes > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk on {{ $labels.instance }} is more than 80% full
          description: >-
            {{ $value | humanizePercentage }} is used. Writes fail when free space drops below the
            reserve. Lower retention.ms or retention.bytes in a topic's config to free space.

      - alert: TopicfsDiskFull
        expr: topicfs_health_problems{name="disk-full"} > 0
        labels:
          severity: critical
        annotations:
          summary: The disk on {{ $labels.instance }} is full

      - alert: TopicfsDiskStalled
        expr: topicfs_health_problems{name="disk-stalled"} > 0
        labels:
          severity: critical
        annotations:
          summary: The disk on {{ $labels.instance }} does not complete syncs

      - alert: TopicfsMemoryExhausted
        expr: topicfs_health_problems{name="memory-exhausted"} > 0
        labels:
          severity: warning
        annotations:
          summary: Requests fail at the memory budget on {{ $labels.instance }}

      - alert: TopicfsTrashPurged
        expr: topicfs_health_problems{name="trash-purged"} > 0
        labels:
          severity: warning
        annotations:
          summary: A deleted topic or group was purged early on {{ $labels.instance }}

      - alert: TopicfsLoginsOpen
        expr: topicfs_health_problems{name="logins-open"} > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Every login can still read the topics whose mode admits others

      - alert: TopicfsSettingIgnored
        expr: topicfs_health_problems{name="setting-ignored"} > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: A broker's setting for syncing, deletion or access is not in effect

      - alert: TopicfsDiskSlow
        expr: topicfs_health_problems{name="disk-slow"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Writers on {{ $labels.instance }} wait for the disk

      - alert: TopicfsBrokerSlow
        expr: topicfs_health_problems{name="broker-slow"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A broker syncs or responds far more slowly than the others
          description: The health file of {{ $labels.instance }} names the broker and the cause.

      - alert: TopicfsUserThrottled
        expr: topicfs_health_problems{name="user-throttled"} > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A quota delays a user on {{ $labels.instance }}
          description: The health file names the user and the quota.

      - alert: TopicfsRecordsCorrupt
        expr: topicfs_health_problems{name="records-corrupt"} > 0
        labels:
          severity: critical
        annotations:
          summary: A partition on {{ $labels.instance }} is corrupt

      - alert: TopicfsIoErrors
        expr: topicfs_health_problems{name="io-errors"} > 0
        labels:
          severity: warning
        annotations:
          summary: Calls on {{ $labels.instance }} fail with EIO

      - alert: TopicfsReadsStalled
        expr: topicfs_health_problems{name="reads-stalled"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Queues or transactions on {{ $labels.instance }} cannot read records

      - alert: TopicfsCommitStopped
        expr: topicfs_health_problems{name="commit-stopped"} > 0
        labels:
          severity: critical
        annotations:
          summary: A commit on {{ $labels.instance }} is stopped

      - alert: TopicfsQuarantined
        expr: topicfs_health_problems{name="quarantined"} > 0
        labels:
          severity: critical
        annotations:
          summary: The broker on {{ $labels.instance }} has quarantined an object

      # The threshold is 80% of 1 Gbit/s. Set it for your network. Clients on the broker's own
      # machine are included.
      - alert: TopicfsNetworkThroughput
        expr: sum without (topic) (rate(topicfs_topic_in_bytes_total[5m])) +
          (rate(topicfs_replication_in_bytes_total[5m]) or 0 * topicfs_files_open) > 1e8 or
          sum without (topic) (rate(topicfs_topic_out_bytes_total[5m])) +
          (rate(topicfs_replication_out_bytes_total[5m]) or 0 * topicfs_files_open) > 1e8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The broker on {{ $labels.instance }} receives or sends more than 100 MB/s
          description: Add brokers, or compress the records.

      - alert: TopicfsAuthorityExpired
        expr: topicfs_health_problems{name="authority-expired"} > 0
        labels:
          severity: critical
        annotations:
          summary: A certificate authority has expired on {{ $labels.instance }}

      - alert: TopicfsCertificateExpired
        expr: topicfs_health_problems{name="certificate-expired"} > 0
        labels:
          severity: critical
        annotations:
          summary: A certificate has expired on {{ $labels.instance }}

      - alert: TopicfsAuthorityExpiring
        expr: topicfs_health_problems{name="authority-expiring"} > 0
        labels:
          severity: warning
        annotations:
          summary: A certificate authority expires within 30 days on {{ $labels.instance }}

      - alert: TopicfsCertificateExpiring
        expr: topicfs_health_problems{name="certificate-expiring"} > 0
        labels:
          severity: warning
        annotations:
          summary: A certificate expires within 30 days on {{ $labels.instance }}

      - alert: TopicfsCertificateMismatch
        expr: topicfs_health_problems{name="certificate-mismatch"} > 0
        labels:
          severity: warning
        annotations:
          summary: A gateway's certificate lacks its advertised host on {{ $labels.instance }}

      - alert: TopicfsBrokerNotAdded
        expr: topicfs_health_problems{name="broker-not-added"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A broker waits to be added to the cluster of {{ $labels.instance }}

      - alert: TopicfsOidcUnavailable
        expr: topicfs_health_problems{name="oidc-unavailable"} > 0
        labels:
          severity: warning
        annotations:
          summary: A gateway cannot reach the OIDC provider on {{ $labels.instance }}

      - alert: TopicfsConnectionsRejected
        expr: topicfs_health_problems{name="connections-rejected"} > 0
        labels:
          severity: warning
        annotations:
          summary: A gateway rejects connections on {{ $labels.instance }}

      - alert: TopicfsTlsFailing
        expr: topicfs_health_problems{name="tls-failing"} > 0
        labels:
          severity: warning
        annotations:
          summary: TLS handshakes with a gateway fail on {{ $labels.instance }}

      - alert: TopicfsLoginsFailing
        expr: topicfs_health_problems{name="logins-failing"} > 0
        labels:
          severity: warning
        annotations:
          summary: Logins at a gateway fail on {{ $labels.instance }}

      # Consumers that wait for the next record are included. Raise the threshold if you have many.
      # health: requests-waiting
      - alert: TopicfsRequestsWaiting
        expr: topicfs_requests_parked > 500
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: More than 500 requests are blocked on {{ $labels.instance }}
          description: >-
            {{ $value | humanize }} requests are waiting for a record or for the disk.

  # Only brokers in a cluster report these metrics.
  - name: topicfs-cluster
    rules:
      # health: broker-down
      - alert: TopicfsBrokerDown
        expr: topicfs_brokers{state="down"} > 0 and on (instance) topicfs_active_controller == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Brokers down: {{ $value }}"
          description: >-
            cluster/brokers on any mount lists them.

      # health: no-quorum
      - alert: TopicfsNoController
        expr: topicfs_controller_node == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The broker on {{ $labels.instance }} has no controller
          description: >-
            The broker cannot reach a majority of the voters. Metadata changes fail, and partitions
            that lost their leader accept no writes.

      # health: partitions-offline
      - alert: TopicfsOfflinePartitions
        expr: topicfs_offline_partitions > 0 and on (instance) topicfs_active_controller == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Offline partitions: {{ $value }}"
          description: >-
            These partitions have no leader. Start a broker with an in-sync replica, or force an
            election (see docs/operations/troubleshooting.md).

      # health: under-min-isr
      - alert: TopicfsUnderMinIsr
        expr: topicfs_under_min_isr_partitions > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Partitions led by {{ $labels.instance }} that reject writes: {{ $value }}"
          description: >-
            Fewer than min.insync.replicas replicas are in sync.

      # health: under-replicated
      - alert: TopicfsUnderReplicated
        expr: topicfs_under_replicated_partitions > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Under-replicated partitions led by {{ $labels.instance }}: {{ $value }}"
          description: >-
            A broker is down or cannot keep up.

      - alert: TopicfsReplicaUnopened
        expr: topicfs_health_problems{name="replica-unopened"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The broker on {{ $labels.instance }} cannot open a replica

      - alert: TopicfsBrokerUnchecked
        expr: topicfs_health_problems{name="broker-unchecked"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The broker on {{ $labels.instance }} cannot ask another one for its problems

      # A restart shrinks the ISR only once. This alert is for replicas that lag repeatedly.
      - alert: TopicfsIsrShrinks
        expr: increase(topicfs_isr_shrinks_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The ISR of partitions led by {{ $labels.instance }} keeps shrinking
          description: >-
            Replicas repeatedly fall behind. Check the disks and the network.

  # Only brokers with remote.storage.url report these metrics.
  - name: topicfs-tiered-storage
    rules:
      # health: upload-lag
      - alert: TopicfsUploadLag
        expr: topicfs_topic_upload_lag_seconds - topicfs_topic_upload_interval_seconds > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Uploads of {{ $labels.topic }} on {{ $labels.instance }} are overdue
          description: >-
            Records have waited {{ $value | humanizeDuration }} longer than
            remote.upload.interval.ms. They stay on the local disk, and a restore would lack them.

      # health: store-unavailable
      - alert: TopicfsStoreUnavailable
        expr: topicfs_remote_unavailable == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The broker on {{ $labels.instance }} cannot use the object store
          description: >-
            Its disk fills up, because it deletes no segments of tiered topics. The errors file has
            the cause.

      # health: uploads-suspended
      - alert: TopicfsUploadsSuspended
        expr: topicfs_remote_suspended == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Uploads are suspended on {{ $labels.instance }}
          description: >-
            The object store is not this cluster's, has been taken over, or has a newer snapshot
            than the broker's metadata (see docs/operations/troubleshooting.md).

      # health: snapshots-failing
      - alert: TopicfsSnapshotsFailing
        expr: topicfs_remote_snapshots_failing == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The broker on {{ $labels.instance }} cannot upload snapshots
          description: >-
            A restore would lack the changes since the last snapshot. The errors file has the cause.

      # health: store-reads-failing
      - alert: TopicfsStoreReadsFailing
        expr: increase(topicfs_remote_read_failures_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Reads from the object store fail on {{ $labels.instance }} ({{ $labels.cause }})
          description: >-
            Consumers of old records cannot continue. The errors file has the details.

      # health: store-repair-pending
      - alert: TopicfsStoreRepairPending
        expr: topicfs_remote_repairs_pending > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The broker on {{ $labels.instance }} has not finished repairing the object store
          description: >-
            A restore could lack records until the repair ends. Check the errors file.

      # health: store-lost-records
      - alert: TopicfsStoreLostRecords
        expr: topicfs_topic_remote_lost_records > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The object store has lost records of {{ $labels.topic }}
          description: >-
            No replica could upload them again. The log has their offsets.

      # health: bucket-mount-stale
      - alert: TopicfsBucketMountStale
        expr: topicfs_remote_mount_stale == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The bucket mount on {{ $labels.instance }} is stale
          description: >-
            Its readers see no new records. The errors file has the cause.

  # Only brokers of a cluster with links report these metrics.
  - name: topicfs-mirrors
    rules:
      # health: link-failing
      - alert: TopicfsLinkFailing
        expr: max without (instance) (topicfs_link_failing) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Link {{ $labels.link }} is failing
          description: >-
            The first line of links/{{ $labels.link }}/status has the reason.

      # health: mirror-stopped
      - alert: TopicfsMirrorStopped
        expr: sum without (instance) (topicfs_mirror_partitions{
          state=~"diverged|overtaken|deleted|recreated|unusable|conflict"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Mirrors of link {{ $labels.link }} have stopped ({{ $labels.state }})
          description: >-
            links/{{ $labels.link }}/status has the partitions and the reason.

      # A first copy of old records also fires this alert.
      # health: mirror-lag
      - alert: TopicfsMirrorLag
        expr: max without (instance) (topicfs_mirror_lag_seconds) > 300
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Mirror {{ $labels.topic }} of link {{ $labels.link }} is behind
          description: >-
            The lag is {{ $value | humanizeDuration }}. A failover would lack those records.

      # health: mirror-not-fetching
      - alert: TopicfsMirrorNotFetching
        expr: max without (instance, topic) (topicfs_mirror_fetch_age_seconds) > 120
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Link {{ $labels.link }} does not fetch some of its partitions
          description: >-
            Their last fetch was {{ $value | humanizeDuration }} ago, so their lag is unknown.

      # health: mirror-split
      - alert: TopicfsMirrorSplit
        expr: sum without (instance) (topicfs_mirror_partitions{state="split"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The source of link {{ $labels.link }} has records that promoted topics lack
          description: >-
            Stop the producers that still write to the source.

      # health: mirror-offsets-stale
      - alert: TopicfsMirrorOffsetsStale
        expr: min without (instance) (topicfs_link_offsets_age_seconds) > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The group offsets of link {{ $labels.link }} are stale
          description: >-
            After a failover, consumers would repeat {{ $value | humanizeDuration }} of records.

      # health: mirror-paused
      - alert: TopicfsMirrorPaused
        expr: sum without (instance) (topicfs_mirror_partitions{state="paused"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Mirrors of link {{ $labels.link }} have been paused for an hour
          description: >-
            Resume them before the source's retention overtakes them.

      # health: mirror-demoting
      - alert: TopicfsMirrorDemoting
        expr: sum without (instance) (topicfs_mirror_partitions{state="demoting"}) > 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: Topics of link {{ $labels.link }} are still being demoted
          description: >-
            They reject writes and copy nothing. Read links/{{ $labels.link }}/report.
