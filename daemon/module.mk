# The command line and the broker's settings.
FOLDERS += daemon/config
daemon/config_SRC := cluster_list.c config.c environment.c options.c options_backup.c \
	options_broker.c options_directory.c options_thin.c options_work.c version.c
daemon/config_USES := raft/metadata lib/net/address.h shared/bucket/settings.h \
	shared/bridge/options.h
daemon/config_CHECKS := service_settings

# The broker's interface for the next six modules: shared services, topic table and callbacks.
FOLDERS += daemon/core
daemon/core_SRC := host.c host_access.c host_elect.c host_state.c host_topics.c quarantine.c \
	tenure.c health_list.c
daemon/core_USES := daemon/core store/store.h lib/protocol/place.h store/tier/bucket.h replication \
	daemon/config raft/metalog raft/metadata lib/net/net.h lib/quota lib/record/base64.h \
	shared/backend shared/callers
daemon/core_CHECKS := transaction_shards health_* mode_checks

# The broker's side of users, ACLs and quotas.
FOLDERS += daemon/access
daemon/access_SRC := access_file.c accounts.c acl_file.c audit_writer.c mount_commands.c \
	quota_file.c user_draft.c user_file.c user_text.c
daemon/access_USES := raft/metadata daemon/core daemon/coordinators/transactions lib/net/digest.h \
	replication/read/part_cursor.h shared/backend
daemon/access_CHECKS := audit users_file

# Tiered storage: uploads, eviction, retention and the deletion of objects.
FOLDERS += daemon/tiering
daemon/tiering_SRC := tiering.c tiering_collect.c tiering_job.c tiering_local.c tiering_plan.c \
	tiering_offsets.c tiering_reader.c tiering_report.c tiering_snapshot.c tiering_trim.c \
	tiering_upload.c tiering_check.c tiering_floor.c tiering_flush.c tiering_marker.c \
	tiering_notice.c tiering_repair.c tiering_salvage.c tiering_batches.c \
	tiering_backup.c tiering_backup_leader.c
daemon/tiering_USES := store store/tier raft/metadata daemon/coordinators/core replication \
	daemon/core daemon/coordinators/producers
daemon/tiering_CHECKS := tier_rules tiered tier_restore lost_objects take_over \
	tier_repair_sources commit_rules mixed tier_repair tier_repair_cluster \
	tier_restore_histories tier_shutdown

# Links and their mirrors: pulling records, following the source, and commands.
FOLDERS += daemon/mirrors
daemon/mirrors_SRC := stage_peer_groups.c \
	job_reverse.c pull_demote.c pull_save.c stage_demotion.c \
	channel.c group_offsets.c job_acls.c job_check.c job_promote.c job_verify.c \
	link.c link_control.c link_files.c link_request.c link_status.c mirror_metrics.c \
	mirror_settings.c mirrors.c pull.c pull_import.c pull_state.c registry.c run.c \
	stage_ends.c stage_offsets.c stage_schemas.c stage_topics.c steward.c survey.c \
	survey_codec.c mirror_health.c
daemon/mirrors_USES := lib/record lib/protocol raft/metadata replication shared/mirror daemon/core \
	daemon/access daemon/coordinators/groups daemon/tiering daemon/coordinators/transactions \
	shared/backend
daemon/mirrors_CHECKS := mirrors mirror_offsets mirror_access mirror_commands mirror_copy \
	mirror_schemas mirror_unfinished

# Peers, sessions, the controller and the messages between brokers.
FOLDERS += daemon/cluster
daemon/cluster_SRC := cluster.c cluster_addresses.c cluster_bootstrap.c \
	cluster_controller.c cluster_feed.c cluster_forward.c cluster_kafka_address.c \
	cluster_links.c cluster_members.c cluster_metrics.c cluster_mounts.c cluster_parts.c \
	cluster_plan.c cluster_rebalance.c cluster_scope.c cluster_throttle.c \
	cluster_fitness.c cluster_peers.c cluster_rejoin.c cluster_send.c cluster_versions.c \
	cluster_compress.c cluster_stop.c codec_queue.c wire.c wire_compressed.c wire_version.c \
	cluster_health.c cluster_delays.c sync_window.c cluster_loss.c cluster_probes.c
daemon/cluster_USES := daemon/config/version.h raft/metadata/versions lib/protocol store lib/net \
	raft/core raft/metadata replication fusefs raft/metalog daemon/core \
	daemon/coordinators/groups daemon/coordinators/producers daemon/coordinators/transactions \
	daemon/access lib/record lib/disk shared/backend
daemon/cluster_CHECKS := probation_rules cluster_relay cluster known cluster_prepare_stop \
	streaming transaction_rules mount_restricted replica_rules address_rules key_erasure_rules

# The Kafka requests that the broker serves on its socket.
FOLDERS += daemon/kafka
daemon/kafka_SRC := connection.c describe.c describe_quorum.c fetch.c \
	fetch_ahead.c \
	fetch_file.c fetch_records.c fetch_session.c fetch_wait.c forward.c front.c gateways.c \
	intake.c mirror_peer.c misplaced.c pressure.c \
	offsets.c originals.c produce.c produce_codec.c producer_id.c request.c \
	offsets_watch.c state_turn.c \
	transact.c transact_describe.c transact_job.c transact_offsets.c transact_produce.c \
	transact_producers.c
daemon/kafka_USES := lib/record lib/protocol daemon/coordinators/core raft/metadata raft/core \
	replication raft/metalog daemon/core daemon/coordinators/groups \
	daemon/coordinators/transactions store/tier/extent.h daemon/access shared/mirror \
	daemon/mirrors/mirrors.h lib/quota shared/backend shared/callers
daemon/kafka_CHECKS := kafka_topics kafka_sessions acl_copies epoch_rules \
	transaction_rules acl_table exactly_once kafka_cache_deposed kafka_members kafka_once \
	kafka_summaries quota_kafka slow_disk kafka_delayed_commit

# The Kafka requests that administer topics, settings and replicas.
FOLDERS += daemon/kafka/admin
daemon/kafka/admin_SRC := admin_acls.c admin_alter.c admin_control.c admin_describe.c \
	admin_features.c admin_job.c admin_quotas.c admin_replicas.c admin_topics.c admin_users.c \
	describe_dirs.c settings.c
daemon/kafka/admin_USES := $(daemon/kafka_USES) daemon/kafka
daemon/kafka/admin_CHECKS := kafka_topics kafka_settings kafka_broker_settings

# The Kafka requests about groups, their members and their offsets.
FOLDERS += daemon/kafka/groups
daemon/kafka/groups_SRC := classic.c commit.c committed.c describe.c find.c group_job.c \
	heartbeat.c list.c summary.c
daemon/kafka/groups_USES := $(daemon/kafka_USES) daemon/kafka
daemon/kafka/groups_CHECKS := kafka_members kafka_group* members

# The Kafka requests about share groups and about the settings of groups.
FOLDERS += daemon/kafka/share
daemon/kafka/share_SRC := group_configs.c share_fetch.c share_group.c \
	share_items.c share_lease.c share_offsets.c
daemon/kafka/share_USES := $(daemon/kafka_USES) daemon/kafka daemon/coordinators/queues/queues.h
daemon/kafka/share_CHECKS := kafka_share* kafka_group_settings acl_kafka_offsets shares

# What the broker reports about its gateways, certificates and busiest partitions.
FOLDERS += daemon/report
daemon/report_SRC := busiest.c certificates.c gateway_reports.c gateway_lives.c
daemon/report_USES := lib/protocol lib/net/net.h daemon/core daemon/cluster daemon/mirrors
daemon/report_CHECKS := gateway_* health_*

# The schema registry: subjects, their compiled schemas, and values in those schemas.
FOLDERS += daemon/registry
daemon/registry_SRC := schema_cache.c schemas.c schemas_config.c schemas_register.c values.c
daemon/registry_USES := lib/record lib/schema raft/metadata daemon/core shared/backend
daemon/registry_CHECKS := schema_*

# The trash, which keeps deleted topics and groups until they are restored, purged or evicted.
FOLDERS += daemon/trash
daemon/trash_SRC := erasure.c trash.c trash_plan.c
daemon/trash_USES := daemon/coordinators/groups daemon/coordinators/producers lib/net/net.h \
	lib/quota lib/record store raft/metadata replication daemon/core shared/backend
daemon/trash_CHECKS := expiry_rules trash_* mixed

# Assembles the modules; topics, cluster/control and metrics.
FOLDERS += daemon/broker
daemon/broker_SRC := broker.c broker_bucket.c broker_health.c broker_host.c broker_problems.c \
	broker_propose.c broker_settings.c broker_stats.c broker_sweep.c broker_text.c \
	broker_topic_changes.c broker_topics.c control.c control_create.c control_elect.c \
	control_jobs.c control_trim.c counters.c follower.c forecast.c gathering.c horizon.c \
	key_guard.c metrics.c scrape.c setting_log.c shared_settings.c control_erase.c \
	key_erasure.c letter_erasure.c
daemon/broker_USES := daemon/registry daemon/trash lib/quota daemon/report lib/record lib/protocol \
	store lib/net raft/metadata lib/schema replication fusefs daemon/config raft/metalog \
	daemon/core daemon/coordinators/groups daemon/coordinators/producers \
	daemon/coordinators/transactions daemon/bucket daemon/cluster daemon/kafka daemon/tiering \
	store/tier daemon/access daemon/coordinators/queues daemon/mirrors raft/metadata/versions \
	shared/backend shared/callers
daemon/broker_CHECKS := mixed control_create group_access group_watched kafka_stop_order \
	expiry_rules cluster_shared_settings transaction_rules key_erasure_rules key_erase

# restore, and the verification of an object store.
FOLDERS += daemon/tiering/backup
daemon/tiering/backup_SRC := backup.c backup_claim.c backup_history.c backup_remove.c \
	backup_scan.c restore.c restore_groups.c restore_log.c restore_producers.c verify_bucket.c
daemon/tiering/backup_USES := store store/tier lib/io daemon/coordinators/core raft/metadata \
	lib/record/base64.h \
	daemon/bucket daemon/config raft/metalog daemon/coordinators/producers
daemon/tiering/backup_CHECKS := tier_restore backup_* tier_restore_histories \
	tier_restore_producers

# Implements tier/bucket.h by passing requests to topicfs-bucket.
FOLDERS += daemon/bucket
daemon/bucket_SRC := client.c process.c
daemon/bucket_USES := store/tier/bucket.h shared/bucket lib/io/beside.h lib/io/priority.h \
	lib/io/thread.h lib/io/transfer.h
daemon/bucket_LIBS := -lpthread
daemon/bucket_CHECKS := bucket_*

# verify, dump and rescue: tools for a stopped data directory.
FOLDERS += daemon/offline
daemon/offline_SRC := dump.c dump_access.c dump_batch.c offline.c rescue.c standalone.c verify.c \
	verify_files.c verify_segment.c walk.c
daemon/offline_USES := lib/record store lib/io raft/metadata daemon/config raft/metalog \
	daemon/tiering/backup daemon/coordinators/producers daemon/coordinators/transactions \
	lib/disk
daemon/offline_CHECKS := test_verify dump_records verify_flips

# The process: the event loop and the supervisor.
FOLDERS += daemon/process
daemon/process_SRC := covered.c gateway.c gateway_process.c io_threads.c listener.c loop.c \
	mirror_process.c mount.c notifier.c notify.c output_job.c paths.c polling.c round.c \
	sent_files.c signals.c supervisor.c thin_mount.c wake_set.c
daemon/process_USES := lib/quota lib/protocol lib/io daemon/bucket lib/net fusefs daemon \
	shared/client replication/read/part_cursor.h shared/mirror shared/bridge \
	raft/metalog/quorum.h replication/driver.h
daemon/process_CHECKS := service_stop relay_replays cluster_slow_disk data_made mixed \
	service_stopped

# The unit tests of all folders above.
FOLDERS += daemon
daemon_TESTS := test_cluster.c test_config.c test_covered.c test_environment.c \
	test_metalog.c test_mount_scope.c test_mounts.c test_options.c test_originals.c \
	test_producer.c test_quorum.c test_quorum_snapshot.c test_transactions.c \
	test_sync_window.c test_verify.c test_wire.c
daemon_CHECKS := test_cluster
