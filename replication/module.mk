# The state machine of a replica.
FOLDERS += replication/core
PURE += replication/core
replication/core_SRC := flights.c replica.c
replication/core_CHECKS := cluster_relay cluster known model_replica test_replica \
	flush_rules streaming survivor_rules probation_rules

# A partition, wherever its replicas are: append, read, fetch and repair.
FOLDERS += replication
PURE += replication
replication_SRC := part.c part_latency.c part_trim.c append/part_append.c \
	append/part_append_send.c append/part_append_serve.c append/part_await.c \
	append/part_claim.c append/part_dedup.c append/part_flush.c append/part_import.c \
	append/part_payload.c append/part_receipts.c append/part_tie.c append/partition.c \
	append/record_check.c keys/key_times.c keys/part_erase.c keys/part_expiry.c \
	keys/part_key_log.c keys/part_key_pages.c keys/part_key_watch.c keys/part_key_wire.c \
	keys/part_keys.c \
	read/part_cursor.c read/part_lease.c read/part_prefetch.c read/part_promise.c \
	read/part_read.c read/part_read_barrier.c read/part_source.c remote/part_remote_batch.c \
	remote/part_remote_read.c remote/part_remote_serve.c replica/part_changes.c \
	replica/part_fetch_serve.c replica/part_inspect.c replica/part_placement.c \
	replica/part_queue.c replica/part_rebuild.c replica/part_repair.c replica/part_replica.c \
	replica/part_replica_wait.c replica/part_role.c replica/part_schedule.c \
	replica/part_watermarks.c tier/part_tier.c tier/part_tier_log.c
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
