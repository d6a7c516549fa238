# The command line and the broker's settings.
FOLDERS += daemon/config
daemon/config_SRC := cluster_list.c config.c environment.c options.c options_backup.c \
	options_broker.c options_thin.c options_work.c version.c
daemon/config_USES := metadata net/address.h bucket/core/settings.h gateway/bridge/options.h
daemon/config_CHECKS := service_settings

# The metadata log on disk, and the code that drives Raft.
FOLDERS += daemon/metalog
daemon/metalog_SRC := metalog.c metalog_deleted.c quorum.c quorum_changes.c quorum_state.c
daemon/metalog_USES := store raft metadata
daemon/metalog_CHECKS := topic_make cluster_relay test_metalog cluster known sweep_full

# The broker's interface for the next six modules: shared services, topic table and callbacks.
FOLDERS += daemon/host
daemon/host_SRC := host.c host_access.c host_elect.c host_state.c host_topics.c quarantine.c \
	tenure.c health_list.c
daemon/host_USES := protocol/place.h tier/bucket.h replication fusefs daemon/config daemon/metalog \
	metadata quota record/base64.h
daemon/host_CHECKS := health_* mode_checks

# The broker's side of users, ACLs and quotas.
FOLDERS += daemon/access
daemon/access_SRC := access_file.c accounts.c acl_file.c audit_writer.c mount_commands.c \
	quota_file.c user_draft.c user_file.c user_text.c
daemon/access_USES := metadata fusefs daemon/host daemon/transactions net/digest.h \
	replication/part_cursor.h
daemon/access_CHECKS := audit users_file

# The group coordinator: offsets, members and dead letters.
FOLDERS += daemon/coordinator
daemon/coordinator_SRC := coordinator.c coordinator_access.c coordinator_acks.c \
	coordinator_begin.c coordinator_damage.c coordinator_failover.c coordinator_holds.c \
	coordinator_letter.c coordinator_log.c coordinator_lower.c coordinator_member.c \
	coordinator_metrics.c coordinator_offset.c coordinator_pending.c \
	coordinator_lookup.c coordinator_chores.c coordinator_dlq.c coordinator_import.c \
	coordinator_kafka.c coordinator_mode.c coordinator_topics.c coordinator_text.c \
	coordinator_load.c coordinator_transact.c hold_message.c offsets_view.c \
	coordinator_resume.c coordinator_clients.c coordinator_roster.c coordinator_sender.c \
	coordinator_backlog.c \
	coordinator_expiry.c coordinator_retain.c \
	coordinator_age.c coordinator_problems.c coordinator_watch.c \
	coordinator_who.c coordinator_lag.c
daemon/coordinator_USES := record groups metadata replication/part.h replication/part_cursor.h \
	replication/part_import.h fusefs daemon/host protocol
daemon/coordinator_CHECKS := sweep_groups damage_groups resumed_members group_users \
	kafka_commit_order members acl_copies cluster group_access group_grown group_join \
	group_letters group_letters_refused group_reset group_seek_many group_streams group_unseen \
	kafka_offsets_topic kafka_rolling known mirror_offsets queue_dlq_tiered queue_workers \
	round_budget rude steps transaction_shards group_rules

# Work queues: leases, acknowledgments and their stored state.
FOLDERS += daemon/queue
daemon/queue_SRC := queues.c queues_ack.c queues_feed.c queues_log.c queues_mounts.c \
	queues_backlog.c queues_problems.c queues_scan.c queues_text.c queues_worker.c
daemon/queue_USES := $(daemon/coordinator_USES) daemon/coordinator
daemon/queue_CHECKS := queue_rules queue_workers queue_retention queue_store_down mixed \
	queue_access queue_ack queue_hand_over queue_lost_end queue_mode queue_turns \
	resumed_members skip_rules

# Resumable producers.
FOLDERS += daemon/producers
daemon/producers_SRC := producer.c producer_start.c producers.c producers_backup.c \
	producers_failover.c producers_import.c producers_json.c producers_log.c producers_owner.c \
	producers_receipts.c producers_refused.c producers_shards.c producers_tail.c
daemon/producers_USES := record metadata replication fusefs daemon/host
daemon/producers_CHECKS := producer_kept cluster_producers fsync_rules producer_shards

# The transaction coordinator.
FOLDERS += daemon/transactions
daemon/transactions_SRC := transactions_drain.c \
	transactions.c transactions_buffer.c transactions_commit.c \
	transactions_copy.c transactions_describe.c transactions_kafka.c transactions_load.c \
	transactions_owner.c transactions_record.c transactions_recover.c transactions_sequence.c \
	transactions_stage.c transactions_stage_record.c transactions_holds.c \
	transactions_collect.c transactions_intent.c transactions_lookup.c transactions_slices.c \
	transactions_shards.c transactions_switch.c transactions_verify.c
daemon/transactions_USES := record groups replication fusefs daemon/host daemon/coordinator \
	daemon/producers
daemon/transactions_CHECKS := transaction_rules kafka_transaction_corrupt commit_rules \
	transaction_shards kafka_fenced kafka_transaction_epochs kafka_delayed_commit \
	test_transactions acl_table \
	exactly_once kafka_transactions mirror_reverse round_budget rude steps \
	sweep_kafka_transactions

# Tiered storage: uploads, eviction, retention and the deletion of objects.
FOLDERS += daemon/tier
daemon/tier_SRC := tiering.c tiering_collect.c tiering_job.c tiering_local.c tiering_plan.c \
	tiering_offsets.c tiering_reader.c tiering_report.c tiering_snapshot.c tiering_trim.c \
	tiering_upload.c tiering_check.c tiering_floor.c tiering_flush.c tiering_marker.c \
	tiering_notice.c tiering_repair.c tiering_salvage.c tiering_batches.c
daemon/tier_USES := store tier metadata groups replication daemon/host daemon/producers \
	daemon/transactions
daemon/tier_CHECKS := tier_rules tiered tier_restore lost_objects take_over \
	tier_repair_sources commit_rules mixed tier_repair tier_repair_cluster \
	tier_restore_histories tier_shutdown

# Links and their mirrors: pulling records, following the source, and commands.
FOLDERS += daemon/mirror
daemon/mirror_SRC := stage_peer_groups.c \
	job_reverse.c pull_demote.c pull_save.c stage_demotion.c \
	channel.c group_offsets.c job_acls.c job_check.c job_promote.c job_verify.c \
	link.c link_control.c link_files.c link_request.c link_status.c mirror_metrics.c \
	mirror_settings.c mirrors.c pull.c pull_import.c pull_state.c registry.c run.c \
	stage_ends.c stage_offsets.c stage_schemas.c stage_topics.c steward.c survey.c \
	survey_codec.c mirror_health.c
daemon/mirror_USES := record protocol metadata replication fusefs mirror/core daemon/host \
	daemon/access daemon/coordinator daemon/tier daemon/transactions
daemon/mirror_CHECKS := mirrors mirror_offsets mirror_access mirror_commands mirror_copy \
	mirror_schemas mirror_unfinished

# Peers, sessions, the controller and the messages between brokers.
FOLDERS += daemon/cluster
daemon/cluster_SRC := cluster.c cluster_addresses.c cluster_bootstrap.c \
	cluster_controller.c cluster_feed.c cluster_forward.c cluster_kafka_address.c \
	cluster_links.c cluster_members.c cluster_metrics.c cluster_mounts.c cluster_parts.c \
	cluster_plan.c cluster_rebalance.c cluster_scope.c cluster_throttle.c \
	cluster_fitness.c cluster_peers.c cluster_rejoin.c cluster_send.c cluster_versions.c \
	cluster_compress.c cluster_stop.c codec_queue.c wire.c wire_compressed.c wire_version.c \
	cluster_health.c cluster_loss.c
daemon/cluster_USES := daemon/config/version.h metadata/versions \
	protocol store net raft metadata replication fusefs daemon/metalog \
	daemon/host daemon/coordinator daemon/producers daemon/transactions daemon/access record
daemon/cluster_CHECKS := cluster_relay cluster known cluster_prepare_stop streaming \
	transaction_rules mount_restricted replica_rules address_rules

# The Kafka requests that the broker serves on its socket.
FOLDERS += daemon/kafka
daemon/kafka_SRC := connection.c describe.c describe_quorum.c fetch.c \
	fetch_ahead.c \
	fetch_file.c fetch_records.c fetch_session.c fetch_wait.c forward.c front.c gateways.c \
	intake.c mirror_peer.c pressure.c \
	offsets.c originals.c produce.c produce_codec.c producer_id.c request.c \
	offsets_watch.c state_turn.c \
	transact.c transact_describe.c transact_job.c transact_offsets.c transact_produce.c \
	transact_producers.c
daemon/kafka_USES := record protocol groups metadata raft replication fusefs daemon/metalog \
	daemon/host daemon/coordinator daemon/transactions tier/extent.h daemon/access \
	mirror/core daemon/mirror/mirrors.h quota
daemon/kafka_CHECKS := kafka_topics kafka_sessions acl_copies epoch_rules \
	transaction_rules acl_table exactly_once kafka_cache_deposed kafka_members kafka_once \
	kafka_summaries quota_kafka slow_disk kafka_delayed_commit

# The Kafka requests that administer topics, settings and replicas.
FOLDERS += daemon/kafka/admin
daemon/kafka/admin_SRC := admin_acls.c admin_alter.c admin_describe.c admin_features.c \
	admin_job.c admin_quotas.c admin_replicas.c admin_topics.c admin_users.c describe_dirs.c \
	settings.c
daemon/kafka/admin_USES := $(daemon/kafka_USES) daemon/kafka
daemon/kafka/admin_CHECKS := kafka_topics kafka_settings kafka_broker_settings

# The Kafka requests about groups, their members and their offsets.
FOLDERS += daemon/kafka/groups
daemon/kafka/groups_SRC := classic.c commit.c committed.c describe.c find.c group_job.c \
	heartbeat.c list.c summary.c
daemon/kafka/groups_USES := $(daemon/kafka_USES) daemon/kafka
daemon/kafka/groups_CHECKS := kafka_members kafka_group* members

# What the broker reports about its gateways, certificates and busiest partitions.
FOLDERS += daemon/report
daemon/report_SRC := busiest.c certificates.c gateway_reports.c gateway_lives.c
daemon/report_USES := protocol net/net.h daemon/host daemon/cluster daemon/mirror
daemon/report_CHECKS := gateway_* health_*

# Assembles the modules; topics, cluster/control, metrics and subjects.
FOLDERS += daemon/broker
daemon/broker_SRC := broker.c broker_host.c broker_propose.c broker_settings.c broker_sweep.c \
	broker_text.c broker_topics.c control.c control_create.c control_elect.c control_jobs.c \
	counters.c metrics.c scrape.c schema_cache.c schemas.c schemas_config.c \
	schemas_register.c values.c broker_bucket.c control_trim.c follower.c forecast.c \
	erasure.c key_guard.c trash_plan.c \
	setting_log.c trash.c broker_topic_changes.c broker_health.c broker_problems.c \
	gathering.c broker_stats.c shared_settings.c
daemon/broker_USES := quota daemon/report \
	record protocol store net metadata schema replication fusefs daemon/config \
	daemon/metalog daemon/host daemon/coordinator daemon/producers daemon/transactions \
	bucket/client daemon/cluster daemon/kafka daemon/tier tier daemon/access daemon/queue \
	daemon/mirror metadata/versions
daemon/broker_CHECKS := mixed control_create group_access group_watched kafka_stop_order \
	expiry_rules cluster_shared_settings

# restore, and the verification of an object store.
FOLDERS += daemon/backup
daemon/backup_SRC := backup.c backup_claim.c backup_history.c backup_remove.c backup_scan.c \
	restore.c restore_groups.c restore_log.c restore_producers.c verify_bucket.c
daemon/backup_USES := store tier io groups metadata bucket/client daemon/config daemon/metalog \
	daemon/producers
daemon/backup_CHECKS := tier_restore backup_* tier_restore_histories \
	tier_restore_producers

# verify, dump and rescue: tools for a stopped data directory.
FOLDERS += daemon/offline
daemon/offline_SRC := dump.c dump_access.c dump_batch.c offline.c rescue.c standalone.c verify.c \
	verify_files.c verify_segment.c walk.c
daemon/offline_USES := record store io metadata daemon/config daemon/metalog daemon/backup \
	daemon/producers daemon/transactions
daemon/offline_CHECKS := test_verify dump_records verify_flips

# Small subcommands: top, bench, cert, reload and starting a gateway.
FOLDERS += daemon/commands
daemon/commands_SRC := bench.c cert.c child.c file.c gateway.c pipe.c pipe_command.c \
	find_mount.c health.c reach.c terminal.c \
	pipe_commit.c pipe_input.c pipe_setup.c prepare_stop.c reload.c retry.c sandbox.c \
	sandbox_keeper.c top.c work.c work_commit.c \
	work_job.c child_errors.c
daemon/commands_USES := record io/beside.h net daemon/config gateway/client daemon/paths.h \
	daemon/supervisor.h fusefs/session.h gateway/bridge
daemon/commands_CHECKS := queue_late_accept pipe_filters

# The process: main, the event loop and the supervisor.
FOLDERS += daemon
daemon_SRC := covered.c gateway_process.c listener.c loop.c mirror_process.c mount.c notifier.c \
	notify.c paths.c polling.c round.c sent_files.c supervisor.c io_threads.c output_job.c \
	signals.c thin_mount.c
daemon_USES := quota protocol io bucket/client net fusefs daemon gateway/client \
	replication/part_cursor.h mirror/core gateway/bridge gateway/bridge
daemon_TESTS := test_cluster.c test_config.c test_covered.c test_environment.c \
	test_metalog.c test_mount_scope.c test_mounts.c test_options.c test_originals.c \
	test_producer.c test_quorum.c test_quorum_snapshot.c test_transactions.c \
	test_verify.c test_wire.c
daemon_CHECKS := service_stop relay_replays cluster_slow_disk data_made mixed \
	service_stopped
