# Appends the records of a stored decision to their partitions exactly once.
FOLDERS += daemon/coordinators/commit
daemon/coordinators/commit_SRC := commit.c
daemon/coordinators/commit_USES := replication
daemon/coordinators/commit_CHECKS := kafka_transaction_corrupt tier_rules model_commit \
	transaction_rules commit_rules steps

# The group coordinator: offsets, members, dead letters and their redrives.
FOLDERS += daemon/coordinators/groups
daemon/coordinators/groups_SRC := coordinator.c coordinator_access.c coordinator_acks.c \
	coordinator_chores.c coordinator_damage.c coordinator_failover.c coordinator_load.c \
	coordinator_log.c coordinator_lookup.c coordinator_mode.c coordinator_topics.c \
	letters/coordinator_dlq.c letters/coordinator_letter.c letters/coordinator_retain.c \
	letters/redrive_audience.c letters/redrive_command.c letters/redrive_job.c \
	letters/redrive_state.c letters/redrive_step.c letters/redrive_target.c \
	members/coordinator_begin.c members/coordinator_clients.c members/coordinator_member.c \
	members/coordinator_resume.c members/coordinator_roster.c members/coordinator_sender.c \
	members/coordinator_who.c offsets/coordinator_expiry.c offsets/coordinator_holds.c \
	offsets/coordinator_import.c offsets/coordinator_kafka.c offsets/coordinator_lower.c \
	offsets/coordinator_offset.c offsets/coordinator_pending.c offsets/coordinator_transact.c \
	offsets/hold_message.c offsets/offsets_view.c status/coordinator_age.c \
	status/coordinator_backlog.c status/coordinator_lag.c status/coordinator_list.c \
	status/coordinator_metrics.c status/coordinator_problems.c status/coordinator_text.c \
	status/coordinator_watch.c
daemon/coordinators/groups_USES := daemon/coordinators/commit lib/record daemon/coordinators/core \
	raft/metadata replication/part.h replication/read/part_cursor.h \
	replication/append/part_import.h replication/append/record_check.h daemon/core \
	lib/protocol shared/backend shared/callers replication/replica/part_inspect.h
daemon/coordinators/groups_CHECKS := commit_rules sweep_groups damage_groups resumed_members \
	group_users kafka_commit_order members acl_copies cluster group_access group_grown \
	group_join group_letters group_letters_refused group_reset group_seek_many group_streams \
	group_unseen kafka_offsets_topic kafka_rolling known mirror_offsets queue_dlq_tiered \
	queue_workers round_budget rude steps transaction_shards group_rules transaction_rules \
	redrive_rules redrive

# Work queues: leases, acknowledgments and their stored state.
FOLDERS += daemon/coordinators/queues
daemon/coordinators/queues_SRC := queues.c queues_ack.c queues_feed.c queues_log.c queues_mounts.c \
	queues_backlog.c queues_problems.c queues_roaming.c queues_scan.c queues_text.c \
	queues_worker.c
daemon/coordinators/queues_USES := $(daemon/coordinators/groups_USES) daemon/coordinators/groups \
	shared/backend
daemon/coordinators/queues_CHECKS := queue_rules queue_workers queue_retention queue_store_down \
	mixed queue_access queue_ack queue_hand_over queue_lost_end queue_mode queue_turns \
	resumed_members skip_rules thin_sessions

# Resumable producers.
FOLDERS += daemon/coordinators/producers
daemon/coordinators/producers_SRC := producer.c producer_start.c producers.c producers_backup.c \
	producers_failover.c producers_import.c producers_json.c producers_log.c producers_owner.c \
	producers_receipts.c producers_refused.c producers_shards.c producers_tail.c
daemon/coordinators/producers_USES := daemon/coordinators/commit lib/record raft/metadata \
	replication daemon/core shared/backend
daemon/coordinators/producers_CHECKS := producer_kept cluster_producers fsync_rules \
	producer_shards transaction_rules

# The transaction coordinator.
FOLDERS += daemon/coordinators/transactions
daemon/coordinators/transactions_SRC := transactions_drain.c \
	transactions.c transactions_buffer.c transactions_commit.c \
	transactions_copy.c transactions_describe.c transactions_kafka.c transactions_load.c \
	transactions_owner.c transactions_record.c transactions_recover.c transactions_sequence.c \
	transactions_stage.c transactions_stage_record.c transactions_holds.c \
	transactions_collect.c transactions_intent.c transactions_lookup.c \
	transactions_shards.c transactions_switch.c transactions_verify.c
daemon/coordinators/transactions_USES := daemon/coordinators/commit lib/record \
	daemon/coordinators/core replication daemon/core daemon/coordinators/groups \
	daemon/coordinators/producers store shared/backend
daemon/coordinators/transactions_CHECKS := transaction_rules kafka_transaction_corrupt \
	commit_rules transaction_shards kafka_fenced kafka_transaction_epochs kafka_delayed_commit \
	test_transactions acl_table exactly_once kafka_transactions mirror_reverse round_budget \
	rude steps sweep_kafka_transactions
