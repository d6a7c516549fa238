# For `promtool test rules`: each alert of examples/prometheus-alerts.yml fires for the broker "over",
# whose figures are just over the threshold, and not for "under".
rule_files:
  - ../../../examples/prometheus-alerts.yml
evaluation_interval: 1m
tests:
  # Of 100 requests a minute 6 take between 32.8 and 65.5 ms ("over"), or 4 do.
  - interval: 1m
    input_series:
      - series: 'topicfs_publish_seconds_bucket{instance="over",le="0.032768"}'
        values: 0+90x20
      - series: 'topicfs_publish_seconds_bucket{instance="over",le="0.065536"}'
        values: 0+98x20
      - series: 'topicfs_publish_seconds_bucket{instance="over",le="+Inf"}'
        values: 0+100x20
      - series: 'topicfs_publish_seconds_bucket{instance="under",le="0.032768"}'
        values: 0+94x20
      - series: 'topicfs_publish_seconds_bucket{instance="under",le="0.065536"}'
        values: 0+100x20
      - series: 'topicfs_publish_seconds_bucket{instance="under",le="+Inf"}'
        values: 0+100x20
    alert_rule_test:
      - alertname: TopicfsProducerLatency
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: Publish latency (p95) is above 50 ms on over
              description: >-
                The 95th percentile is 53.25ms. topicfs_publish_stage_seconds shows where the time
                goes.

  # One round a minute is slow ("over"), or one in five minutes.
  - interval: 1m
    input_series:
      - series: 'topicfs_round_seconds_count{instance="over"}'
        values: 0+100x20
      - series: 'topicfs_round_seconds_bucket{instance="over",le="0.131072"}'
        values: 0+99x20
      - series: 'topicfs_round_seconds_count{instance="under"}'
        values: 0+100x20
      - series: 'topicfs_round_seconds_bucket{instance="under",le="0.131072"}'
        values: 0+99.8x20
    alert_rule_test:
      - alertname: TopicfsBrokerStalls
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: The event loop of over stalls
              description: All clients wait during a slow round. The log names the slow step.

  # The queue "new" has a loss in its first sample. The loss of "under" is over an hour old.
  - interval: 1m
    input_series:
      - series: 'topicfs_queue_stalled{group="over",topic="t",partition="0"}'
        values: 1x70
      - series: 'topicfs_queue_stalled{group="under",topic="t",partition="0"}'
        values: 0x67 1x2
      - series: 'topicfs_queue_lost_records_total{group="over",topic="t",partition="0"}'
        values: 0x60 1x9
      - series: 'topicfs_queue_lost_records_total{group="new",topic="t",partition="0"}'
        values: _x60 1x10
      - series: 'topicfs_queue_lost_records_total{group="under",topic="t",partition="0"}'
        values: 1x70
    alert_rule_test:
      - alertname: TopicfsQueueStalled
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, group: over, topic: t}
            exp_annotations:
              summary: Queue over cannot read records of t
              description: The errors file has the cause.
      - alertname: TopicfsQueueLostRecords
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: critical, group: over, topic: t}
            exp_annotations:
              summary: Retention deleted unprocessed records of queue over
              description: Add workers, or raise the retention of t.
          - exp_labels: {severity: critical, group: new, topic: t}
            exp_annotations:
              summary: Retention deleted unprocessed records of queue new
              description: Add workers, or raise the retention of t.

  # A group's partitions are added up.
  - interval: 1m
    input_series:
      - series: 'topicfs_group_lag_records{instance="i",group="over",topic="a",partition="0"}'
        values: 60000x20
      - series: 'topicfs_group_lag_records{instance="i",group="over",topic="b",partition="1"}'
        values: 40001x20
      - series: 'topicfs_group_lag_records{instance="i",group="under",topic="a",partition="0"}'
        values: 100000x20
    alert_rule_test:
      - alertname: TopicfsGroupLag
        eval_time: 4m
        exp_alerts: []
      - alertname: TopicfsGroupLag
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: i, group: over}
            exp_annotations:
              summary: Group over is more than 100,000 records behind
              description: >-
                The lag is 100k records. groups/over/lag shows the lag and the consumer of each
                partition.

  - interval: 1m
    input_series:
      - series: 'topicfs_disk_bytes{instance="over"}'
        values: 1000x20
      - series: 'topicfs_disk_free_bytes{instance="over"}'
        values: 190x20
      - series: 'topicfs_disk_bytes{instance="under"}'
        values: 1000x20
      - series: 'topicfs_disk_free_bytes{instance="under"}'
        values: 210x20
    alert_rule_test:
      - alertname: TopicfsDiskUsed
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: The disk on over is more than 80% full
              description: >-
                81% is used. Writes fail when free space drops below the reserve. Lower retention.ms
                or retention.bytes in a topic's config to free space.

  - interval: 1m
    input_series:
      - series: 'topicfs_requests_parked{instance="over"}'
        values: 501x20
      - series: 'topicfs_requests_parked{instance="under"}'
        values: 500x20
    alert_rule_test:
      - alertname: TopicfsRequestsWaiting
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: More than 500 requests are blocked on over
              description: >-
                501 requests are waiting for a record or for the disk.

  # The controller tells what all know; "other" is none.
  - interval: 1m
    input_series:
      - series: 'topicfs_brokers{instance="over",state="down"}'
        values: 1x20
      - series: 'topicfs_brokers{instance="other",state="down"}'
        values: 1x20
      - series: 'topicfs_offline_partitions{instance="over"}'
        values: 2x20
      - series: 'topicfs_offline_partitions{instance="other"}'
        values: 2x20
      - series: 'topicfs_active_controller{instance="over"}'
        values: 1x20
      - series: 'topicfs_active_controller{instance="other"}'
        values: 0x20
    alert_rule_test:
      - alertname: TopicfsBrokerDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over, state: down}
            exp_annotations:
              summary: "Brokers down: 1"
              description: >-
                cluster/brokers on any mount lists them.
      - alertname: TopicfsOfflinePartitions
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, instance: over}
            exp_annotations:
              summary: "Offline partitions: 2"
              description: >-
                These partitions have no leader. Start a broker with an in-sync replica, or force an
                election (see docs/operations/troubleshooting.md).

  - interval: 1m
    input_series:
      - series: 'topicfs_brokers{instance="under",state="down"}'
        values: 0x20
      - series: 'topicfs_offline_partitions{instance="under"}'
        values: 0x20
      - series: 'topicfs_active_controller{instance="under"}'
        values: 1x20
      - series: 'topicfs_controller_node{instance="over"}'
        values: 0x20
      - series: 'topicfs_controller_node{instance="under"}'
        values: 1x20
      - series: 'topicfs_under_min_isr_partitions{instance="over"}'
        values: 1x20
      - series: 'topicfs_under_min_isr_partitions{instance="under"}'
        values: 0x20
      - series: 'topicfs_under_replicated_partitions{instance="over"}'
        values: 1x20
      - series: 'topicfs_under_replicated_partitions{instance="under"}'
        values: 0x20
    alert_rule_test:
      - alertname: TopicfsBrokerDown
        eval_time: 15m
        exp_alerts: []
      - alertname: TopicfsOfflinePartitions
        eval_time: 15m
        exp_alerts: []
      - alertname: TopicfsNoController
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, instance: over}
            exp_annotations:
              summary: The broker on over has no controller
              description: >-
                The broker cannot reach a majority of the voters. Metadata changes fail, and
                partitions that lost their leader accept no writes.
      - alertname: TopicfsUnderMinIsr
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, instance: over}
            exp_annotations:
              summary: "Partitions led by over that reject writes: 1"
              description: >-
                Fewer than min.insync.replicas replicas are in sync.
      - alertname: TopicfsUnderReplicated
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: "Under-replicated partitions led by over: 1"
              description: >-
                A broker is down or cannot keep up.

  # Every fourth minute a set shrinks ("over"), or each did once.
  - interval: 1m
    input_series:
      - series: 'topicfs_isr_shrinks_total{instance="over"}'
        values: 0 0 0 0 1 1 1 1 2 2 2 2 3 3 3 3 4 4 4 4 5
      - series: 'topicfs_isr_shrinks_total{instance="under"}'
        values: 0 0 0 0 9x16
    alert_rule_test:
      - alertname: TopicfsIsrShrinks
        eval_time: 9m
        exp_alerts: []
      - alertname: TopicfsIsrShrinks
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: The ISR of partitions led by over keeps shrinking
              description: >-
                Replicas repeatedly fall behind. Check the disks and the network.

  # Uploads are overdue only after the topic's interval. On "under", each fault lasts four minutes.
  - interval: 1m
    input_series:
      - series: 'topicfs_topic_upload_lag_seconds{instance="over",topic="t"}'
        values: 661x20
      - series: 'topicfs_topic_upload_lag_seconds{instance="under",topic="t"}'
        values: 4200x20
      - series: 'topicfs_topic_upload_interval_seconds{instance="over",topic="t"}'
        values: 60x20
      - series: 'topicfs_topic_upload_interval_seconds{instance="under",topic="t"}'
        values: 3600x20
      - series: 'topicfs_remote_unavailable{instance="over"}'
        values: 1x20
      - series: 'topicfs_remote_unavailable{instance="under"}'
        values: 0x15 1x4
      - series: 'topicfs_remote_suspended{instance="over"}'
        values: 1x20
      - series: 'topicfs_remote_suspended{instance="under"}'
        values: 0x15 1x4
      - series: 'topicfs_remote_snapshots_failing{instance="over"}'
        values: 1x20
      - series: 'topicfs_remote_snapshots_failing{instance="under"}'
        values: 0x15 1x4
    alert_rule_test:
      - alertname: TopicfsUploadLag
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over, topic: t}
            exp_annotations:
              summary: Uploads of t on over are overdue
              description: >-
                Records have waited 10m 1s longer than
                remote.upload.interval.ms. They stay on the local disk, and a restore would
                lack them.
      - alertname: TopicfsStoreUnavailable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: The broker on over cannot use the object store
              description: >-
                Its disk fills up, because it deletes no segments of tiered topics. The errors file has
                the cause.
      - alertname: TopicfsUploadsSuspended
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, instance: over}
            exp_annotations:
              summary: Uploads are suspended on over
              description: >-
                The object store is not this cluster's, has been taken over, or has a newer snapshot
                than the broker's metadata (see docs/operations/troubleshooting.md).
      - alertname: TopicfsSnapshotsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: The broker on over cannot upload snapshots
              description: >-
                A restore would lack the changes since the last snapshot. The errors file has the
                cause.
  - interval: 1m
    input_series:
      - series: 'topicfs_remote_read_failures_total{instance="over",cause="missing"}'
        values: 0x15 1x4
      - series: 'topicfs_remote_read_failures_total{instance="under",cause="missing"}'
        values: 1x20
      - series: 'topicfs_remote_repairs_pending{instance="over"}'
        values: 1x20
      - series: 'topicfs_remote_repairs_pending{instance="under"}'
        values: 0x15 1x4
      - series: 'topicfs_topic_remote_lost_records{instance="over",topic="t"}'
        values: 1x20
      - series: 'topicfs_topic_remote_lost_records{instance="under",topic="t"}'
        values: 0x15 1x4
      - series: 'topicfs_remote_mount_stale{instance="over"}'
        values: 1x20
      - series: 'topicfs_remote_mount_stale{instance="under"}'
        values: 0x15 1x4
    alert_rule_test:
      - alertname: TopicfsStoreReadsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over, cause: missing}
            exp_annotations:
              summary: Reads from the object store fail on over (missing)
              description: >-
                Consumers of old records cannot continue. The errors file has the details.
      - alertname: TopicfsStoreRepairPending
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: The broker on over has not finished repairing the object store
              description: >-
                A restore could lack records until the repair ends. Check the errors file.
      - alertname: TopicfsStoreLostRecords
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, instance: over, topic: t}
            exp_annotations:
              summary: The object store has lost records of t
              description: >-
                No replica could upload them again. The log has their offsets.
      - alertname: TopicfsBucketMountStale
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: The bucket mount on over is stale
              description: >-
                Its readers see no new records. The errors file has the cause.

  # The link "under" is below each threshold, or has been above it only briefly.
  - interval: 1m
    input_series:
      - series: 'topicfs_link_failing{instance="a",link="over"}'
        values: 0x70
      - series: 'topicfs_link_failing{instance="b",link="over"}'
        values: 1x70
      - series: 'topicfs_link_failing{instance="a",link="under"}'
        values: 0x67 1x2
      - series: 'topicfs_mirror_partitions{instance="a",link="over",state="diverged"}'
        values: 1x70
      - series: 'topicfs_mirror_partitions{instance="a",link="over",state="overtaken"}'
        values: 1x70
      - series: 'topicfs_mirror_partitions{instance="a",link="over",state="deleted"}'
        values: 1x70
      - series: 'topicfs_mirror_partitions{instance="a",link="over",state="recreated"}'
        values: 1x70
      - series: 'topicfs_mirror_partitions{instance="a",link="over",state="unusable"}'
        values: 1x70
      - series: 'topicfs_mirror_partitions{instance="a",link="over",state="conflict"}'
        values: 1x70
      - series: 'topicfs_mirror_partitions{instance="a",link="over",state="split"}'
        values: 1x70
      - series: 'topicfs_mirror_partitions{instance="a",link="over",state="paused"}'
        values: 1x70
      - series: 'topicfs_mirror_partitions{instance="a",link="over",state="demoting"}'
        values: 1x70
      - series: 'topicfs_mirror_partitions{instance="a",link="under",state="mirroring"}'
        values: 9x70
      - series: 'topicfs_mirror_partitions{instance="a",link="under",state="promoted"}'
        values: 9x70
      - series: 'topicfs_mirror_partitions{instance="a",link="under",state="diverged"}'
        values: 0x70
      - series: 'topicfs_mirror_partitions{instance="a",link="under",state="split"}'
        values: 0x70
      - series: 'topicfs_mirror_partitions{instance="a",link="under",state="paused"}'
        values: 0x20 1x49
      - series: 'topicfs_mirror_partitions{instance="a",link="under",state="demoting"}'
        values: 0x60 1x9
      - series: 'topicfs_mirror_lag_seconds{instance="a",link="over",topic="t"}'
        values: 301x70
      - series: 'topicfs_mirror_lag_seconds{instance="a",link="under",topic="t"}'
        values: 299x70
      - series: 'topicfs_mirror_lag_seconds{instance="b",link="under",topic="t"}'
        values: 299x70
      - series: 'topicfs_mirror_fetch_age_seconds{instance="a",link="over",topic="t"}'
        values: 121x70
      - series: 'topicfs_mirror_fetch_age_seconds{instance="a",link="under",topic="t"}'
        values: 119x70
      - series: 'topicfs_mirror_fetch_age_seconds{instance="b",link="under",topic="t"}'
        values: 119x70
      - series: 'topicfs_link_offsets_age_seconds{instance="a",link="over"}'
        values: 601x70
      - series: 'topicfs_link_offsets_age_seconds{instance="a",link="under"}'
        values: 599x70
    alert_rule_test:
      - alertname: TopicfsLinkFailing
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, link: over}
            exp_annotations:
              summary: Link over is failing
              description: The first line of links/over/status has the reason.
      - alertname: TopicfsMirrorStopped
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: critical, link: over, state: diverged}
            exp_annotations:
              summary: Mirrors of link over have stopped (diverged)
              description: links/over/status has the partitions and the reason.
          - exp_labels: {severity: critical, link: over, state: overtaken}
            exp_annotations:
              summary: Mirrors of link over have stopped (overtaken)
              description: links/over/status has the partitions and the reason.
          - exp_labels: {severity: critical, link: over, state: deleted}
            exp_annotations:
              summary: Mirrors of link over have stopped (deleted)
              description: links/over/status has the partitions and the reason.
          - exp_labels: {severity: critical, link: over, state: recreated}
            exp_annotations:
              summary: Mirrors of link over have stopped (recreated)
              description: links/over/status has the partitions and the reason.
          - exp_labels: {severity: critical, link: over, state: unusable}
            exp_annotations:
              summary: Mirrors of link over have stopped (unusable)
              description: links/over/status has the partitions and the reason.
          - exp_labels: {severity: critical, link: over, state: conflict}
            exp_annotations:
              summary: Mirrors of link over have stopped (conflict)
              description: links/over/status has the partitions and the reason.
      - alertname: TopicfsMirrorLag
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, link: over, topic: t}
            exp_annotations:
              summary: Mirror t of link over is behind
              description: The lag is 5m 1s. A failover would lack those records.
      - alertname: TopicfsMirrorNotFetching
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, link: over}
            exp_annotations:
              summary: Link over does not fetch some of its partitions
              description: Their last fetch was 2m 1s ago, so their lag is unknown.
      - alertname: TopicfsMirrorSplit
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: critical, link: over, state: split}
            exp_annotations:
              summary: The source of link over has records that promoted topics lack
              description: Stop the producers that still write to the source.
      - alertname: TopicfsMirrorOffsetsStale
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, link: over}
            exp_annotations:
              summary: The group offsets of link over are stale
              description: After a failover, consumers would repeat 10m 1s of records.
      - alertname: TopicfsMirrorPaused
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, link: over, state: paused}
            exp_annotations:
              summary: Mirrors of link over have been paused for an hour
              description: Resume them before the source's retention overtakes them.
      - alertname: TopicfsMirrorDemoting
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: critical, link: over, state: demoting}
            exp_annotations:
              summary: Topics of link over are still being demoted
              description: They reject writes and copy nothing. Read links/over/report.

  # A single broker receives 110 MB/s ("over"), and a broker of a cluster sends 90 MB/s.
  - interval: 1m
    input_series:
      - series: 'topicfs_topic_in_bytes_total{instance="over",topic="t"}'
        values: 0+6600000000x20
      - series: 'topicfs_files_open{instance="over"}'
        values: 1x20
      - series: 'topicfs_topic_out_bytes_total{instance="under",topic="t"}'
        values: 0+2700000000x20
      - series: 'topicfs_replication_out_bytes_total{instance="under"}'
        values: 0+2700000000x20
    alert_rule_test:
      - alertname: TopicfsNetworkThroughput
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: over}
            exp_annotations:
              summary: The broker on over receives or sends more than 100 MB/s
              description: Add brokers, or compress the records.
