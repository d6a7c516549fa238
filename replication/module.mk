# The state machine of a replica.
FOLDERS += replication/core
PURE += replication/core
replication/core_SRC := flights.c replica.c
replication/core_CHECKS := cluster_relay cluster known model_replica test_replica \
	flush_rules streaming survivor_rules probation_rules

# A partition, wherever its replicas are: append, read, fetch and repair.
FOLDERS += replication
PURE += replication
replication_SRC := part.c part_append.c part_append_send.c part_append_serve.c part_cursor.c \
	part_dedup.c part_fetch_serve.c part_inspect.c part_placement.c part_queue.c \
	part_changes.c part_flush.c part_promise.c part_import.c part_prefetch.c part_receipts.c \
	part_read.c part_read_barrier.c part_remote_batch.c part_remote_read.c part_remote_serve.c \
	part_repair.c part_replica.c part_replica_wait.c part_schedule.c part_source.c part_tie.c \
	part_tier.c part_key_log.c part_key_pages.c part_key_watch.c part_keys.c \
	part_role.c partition.c record_check.c part_await.c part_payload.c part_rebuild.c \
	part_tier_log.c part_trim.c part_watermarks.c part_expiry.c key_times.c part_erase.c \
	part_claim.c part_latency.c part_lease.c
replication_USES := lib/record store store/tier replication/core
replication_TESTS := test_part_cursor.c test_part_opening.c test_part_send.c \
	test_flights.c test_part_keys.c test_part_tier.c test_replica.c
replication_CHECKS := compact_table probation_rules flush_rules survivor_rules quorum_rules \
	cluster_relay cluster known transaction_rules fsync_rules \
	kafka_sequences tiered trim_rules cluster_slow_disk commit_rules conditional idle \
	kafka_cluster_sequences mirror_reverse pause_rules sequence_rules skip_rules streaming \
	tier_rules turns visibility_rules keys test_part_keys replica_rules mirror_demote_remote \
	mirror_demote_compacted repair_rules key_ttl_rules \
	key_erasure_rules erasure
