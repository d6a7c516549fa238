# The disk interface, and an in-memory overlay of it.
FOLDERS += store/disk
PURE += store/disk
store/disk_SRC := disk.c overlay.c spool.c
store/disk_CHECKS := verify_use

# One partition's log: segments, indexes, compaction and compression.
FOLDERS += store/log
PURE += store/log
store/log_SRC := read_cache.c clean.c cleaner.c damage.c debt.c index.c marker.c pack.c plog.c \
	plog_clean.c plog_find.c plog_open.c plog_owed.c plog_read.c plog_retain.c plog_scan.c \
	plog_time.c plog_back.c plog_decode.c plog_records.c rewrite.c scrub.c segment.c \
	segment_pack.c segment_sent.c plog_keys.c key_build.c key_file.c key_index.c key_record.c \
	key_merge.c key_run.c key_sort.c key_table.c key_upkeep.c key_writer.c \
	copy_mark.c segment_write.c start_mark.c
store/log_USES := lib/record store/disk
store/log_LIBS := -lzstd
store/log_CHECKS := data_files test_clean test_plog test_plog_compressed test_skips \
	test_clean_damage test_plog_damage sweep_store sweep_clean test_cleaning test_index \
	damage_matrix group_descriptors model_plog sweep_copy sweep_import test_debt test_store \
	test_store_end tier_local_retention test_keys test_scrub test_plog_time_damage

# The records that a replica must keep: those that it drops, and tombstones that others lack.
FOLDERS += store/replica
PURE += store/replica
store/replica_SRC := dropped.c tombstones.c
store/replica_USES := store
store/replica_CHECKS := cluster_relay cluster

# One data directory: journal, checkpoint, recovery, background jobs, export and import.
FOLDERS += store
PURE += store
store_SRC := allocation.c backlog.c checkpoint.c cleaning.c copy.c delete.c erase.c events.c \
	files.c journal.c journaling.c kept.c opening.c packing.c part_table.c placeholder.c \
	plog_copy.c plog_epoch.c plog_repair.c plog_truncate.c recovery.c recovery_debts.c \
	repair.c repair_schedule.c retention.c saving.c scrubbing.c sequences.c sequences_job.c \
	sequences_log.c settle.c snapshot.c stall.c store.c sync.c texts.c unopened.c upkeep.c \
	descriptors.c recovery_dirs.c recovery_replay.c indexing.c spooling.c
store_USES := lib/record store/disk store/log store/replica
store_TESTS := test_read_cache.c test_checkpoint.c test_clean.c test_clean_damage.c \
	test_cleaning.c test_copy.c test_cut.c test_debt.c test_helpers.c test_index.c \
	test_journal.c test_many.c test_marker.c test_opening.c test_owed.c test_pack.c \
	test_plog.c test_plog_compressed.c test_plog_damage.c test_plog_time.c \
	test_plog_time_damage.c test_retention.c test_scrub.c test_sequences.c \
	test_sequences_log.c test_skips.c test_store.c test_store_end.c test_unopened.c \
	test_keys.c test_spool.c
store_CHECKS := restart_killed sweep_store sweep_copy sweep_clean sweep_full \
	cluster_full_vote commit_rules damage_matrix kafka_stored refusal_deleted sweep_import \
	sweep_topics test_metalog test_verify survivor_rules test_scrub test_unopened repair_rules \
	trim_rules
