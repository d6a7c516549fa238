# One partition's log: segments, indexes, compaction and compression.
FOLDERS += store/log
PURE += store/log
store/log_SRC := clean.c cleaner.c copy_mark.c damage.c debt.c index.c marker.c pack.c plog.c \
	plog_back.c plog_clean.c plog_decode.c plog_find.c plog_open.c plog_owed.c plog_read.c \
	plog_records.c plog_retain.c plog_scan.c plog_time.c read_cache.c rewrite.c scrub.c \
	segment.c segment_pack.c segment_sent.c segment_write.c staged.c start_mark.c \
	keys/key_build.c keys/key_file.c keys/key_index.c keys/key_merge.c keys/key_record.c \
	keys/key_run.c keys/key_sort.c keys/key_table.c keys/key_upkeep.c keys/key_writer.c \
	keys/plog_keys.c
store/log_USES := lib/record lib/disk
store/log_LIBS := -lzstd
store/log_CHECKS := data_files test_clean test_plog test_plog_compressed test_skips \
	test_clean_damage test_plog_damage sweep_store sweep_clean test_cleaning test_index \
	damage_matrix group_descriptors model_plog sweep_copy sweep_import test_debt test_store \
	test_store_end tier_local_retention test_keys test_scrub test_plog_time_damage

# What replication needs: export, import, truncation, sequence numbers, and records to keep.
FOLDERS += store/replica
PURE += store/replica
store/replica_SRC := copy.c dropped.c plog_copy.c plog_epoch.c plog_repair.c plog_truncate.c \
	sequences.c sequences_log.c tombstones.c
store/replica_USES := lib/record store
store/replica_CHECKS := cluster_relay cluster test_copy test_cut test_sequences* sweep_copy \
	sweep_import repair_rules test_unopened trim_rules test_scrub test_skips

# One data directory: journal, checkpoint, recovery and background jobs.
FOLDERS += store
PURE += store
store_SRC := events.c files.c part_table.c saving.c snapshot.c store.c texts.c jobs/allocation.c \
	jobs/cleaning.c jobs/delete.c jobs/descriptors.c jobs/erase.c jobs/indexing.c \
	jobs/packing.c jobs/placeholder.c jobs/repair.c jobs/repair_schedule.c jobs/retention.c \
	jobs/scrubbing.c jobs/sequences_job.c jobs/steady.c jobs/upkeep.c journal/backlog.c \
	journal/checkpoint.c \
	journal/checkpointing.c journal/journal.c journal/journaling.c journal/spooling.c \
	journal/stall.c journal/sync.c \
	recovery/kept.c recovery/opening.c recovery/recovery.c recovery/recovery_debts.c \
	recovery/recovery_dirs.c recovery/recovery_replay.c recovery/settle.c recovery/unopened.c
store_USES := lib/record lib/disk store/log store/replica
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
