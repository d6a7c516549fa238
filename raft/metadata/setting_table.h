/*
 * Declares each setting of topics, groups and brokers once. The enums, the fields, the parsers, the
 * version checks, --help and the reference (`make settings-page`) all follow from these rows.
 *
 *   X(ID, field, name, since, values, ...)               a setting of a topic or a group
 *   T(ID, field, name, since, values, ...)               the same, with a text as its value
 *   D(ID, field, name, broker name, since, values, ...)  a broker setting gives its default
 *   X(field, name, values, ...)                          a setting of the broker alone
 *
 * `since` is the wire version that introduced the setting. `values` is one of the AS_ macros, and
 * the remaining arguments initialize struct setting. The metadata stores the position of a topic's
 * or a group's row, so add rows only at the end. A new value of a released setting also needs a row
 * in raft/metadata/versions/table.h.
 */
#ifndef TOPICFS_METADATA_SETTING_TABLE_H
#define TOPICFS_METADATA_SETTING_TABLE_H

#include "lib/base/limits.h"
#include "raft/metadata/setting.h"

#define SETTING_HOUR (3600LL * 1000)
#define SETTING_DAY (24 * SETTING_HOUR)
#define SETTING_NO_EFFECT "Stored for Kafka's tools; has no effect"
#define KERNEL_CHECKS_AUTO 2
#define COMPRESS_BETWEEN_RACKS 2

/* clang-format off */
/* A broker setting that can change at runtime has a stored number (broker_overrides.h). */
#define DYNAMIC(number, version) .override = (number), .override_since = (version)
/* A dynamic setting of which all brokers of a cluster use the safest value that any of them has. */
#define SHARED(number, version, order) DYNAMIC(number, version), .safer = SAFER_##order

/* Expansions of a row. */
#define SETTING_SKIP(...)
#define SETTING_ID(id, ...) id,
#define SETTING_NUM_FIELD(id, member, ...) int64_t member;
#define SETTING_TEXT_FIELD(id, member, ...) char *member;
#define SETTING_ROW(owner, member, text, version, ...) \
	{ .name = (text), .field = offsetof(owner, member), .since = (version), __VA_ARGS__ },
/* As in Kafka, a retention time of 0 is valid only for a single topic. */
#define SETTING_OF_DEFAULT(id, text) .name = (text), .is_nonzero = (id) == TOPIC_RETENTION_MS

#define TOPIC_SETTINGS(X, T, D) \
	D(TOPIC_NUM_PARTITIONS, num_partitions, "num.partitions", "num.partitions", 1, \
	  AS_NUM(COUNT, 1, PARTITION_CNT_MAX, 1), .is_not_kafkas = true, \
	  .help = "Number of partitions; can be increased but not reduced") \
	D(TOPIC_REPLICATION_FACTOR, replication_factor, "replication.factor", \
	  "default.replication.factor", 1, AS_NUM(COUNT, 1, FACTOR_MAX, 1), .is_optional = true, \
	  .is_not_kafkas = true, .page = "#replication-defaults-in-a-cluster", \
	  .help = "Number of replicas of each partition; at most the number of brokers") \
	D(TOPIC_MIN_INSYNC_REPLICAS, min_insync_replicas, "min.insync.replicas", \
	  "min.insync.replicas", 1, AS_NUM(COUNT, 1, INT32_MAX, 1), \
	  .page = "#replication-defaults-in-a-cluster", \
	  .help = "Appends fail with EROFS while fewer than this many replicas are in sync") \
	X(TOPIC_ACKS, acks, "acks", 1, AS_CHOICE(ACKS_ALL, "0", "1", "all"), \
	  .is_not_kafkas = true, .page = "guarantees.md#durability-in-a-cluster", \
	  .help = "When write() returns: with 0, once the records are accepted in memory; with" \
		  " 1, once the leader has them; with all, once every in-sync replica has them") \
	D(TOPIC_RETENTION_MS, retention_ms, "retention.ms", "log.retention.ms", 1, \
	  AS_NUM(MS, -1, INT64_MAX, 7 * SETTING_DAY), SHARED(0, 8, HIGHER), .is_optional = true, \
	  .help = "Delete a segment when its newest record and its last append are older than" \
		  " this; -1 means no limit") \
	D(TOPIC_RETENTION_BYTES, retention_bytes, "retention.bytes", "log.retention.bytes", 1, \
	  AS_NUM(BYTES, -1, INT64_MAX, -1), SHARED(1, 8, HIGHER), \
	  .help = "Delete the oldest segments while a partition is larger than this, counting" \
		  " .data and .meta; -1 means no limit") \
	D(TOPIC_SEGMENT_BYTES, segment_bytes, "segment.bytes", "log.segment.bytes", 1, \
	  AS_NUM(BYTES, 1024, SEGMENT_BYTES_MAX, GIB), DYNAMIC(2, 8), \
	  .help = "Start a new segment at this size, counting .data and .meta (the minimum is" \
		  " 14 in Kafka 3 and 1048576 in Kafka 4)") \
	D(TOPIC_SEGMENT_MS, segment_ms, "segment.ms", "log.roll.ms", 1, \
	  AS_NUM(MS, 1, INT64_MAX, 7 * SETTING_DAY), DYNAMIC(3, 8), .is_optional = true, \
	  .help = "Start a new segment when the active segment reaches this age") \
	D(TOPIC_MAX_MESSAGE_BYTES, max_message_bytes, "max.message.bytes", "message.max.bytes", \
	  1, AS_NUM(BYTES, 0, MESSAGE_MAX_LIMIT, MESSAGE_MAX_DEFAULT), DYNAMIC(4, 8), \
	  .help = "Maximum record size; writing a larger record fails with EMSGSIZE") \
	D(TOPIC_TIMESTAMP_TYPE, timestamp_type, "message.timestamp.type", \
	  "log.message.timestamp.type", 1, \
	  AS_CHOICE(TIMESTAMP_CREATE, "CreateTime", "LogAppendTime"), DYNAMIC(5, 8), \
	  .help = "Whether a record keeps the producer's timestamp or gets the broker's time at" \
		  " the append") \
	D(TOPIC_TIMESTAMP_BEFORE_MAX_MS, timestamp_before_max_ms, \
	  "message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms", 1, \
	  AS_NUM(MS, 0, INT64_MAX, INT64_MAX), DYNAMIC(6, 8), \
	  .help = "Reject a record whose timestamp is more than this far in the past") \
	D(TOPIC_TIMESTAMP_AFTER_MAX_MS, timestamp_after_max_ms, "message.timestamp.after.max.ms", \
	  "log.message.timestamp.after.max.ms", 1, AS_NUM(MS, 0, INT64_MAX, INT64_MAX), \
	  DYNAMIC(7, 8), \
	  .help = "Reject a record whose timestamp is more than this far in the future (the" \
		  " default is Kafka 3's; Kafka 4 uses 3600000)") \
	D(TOPIC_INDEX_INTERVAL_BYTES, index_interval_bytes, "index.interval.bytes", \
	  "log.index.interval.bytes", 1, AS_NUM(BYTES, 0, INT32_MAX, INDEX_INTERVAL_BYTES), \
	  DYNAMIC(8, 8), .help = "Number of segment bytes between index entries") \
	T(TOPIC_HOT_KEYS, hot_keys, "hot.keys", 1, AS_TEXT(HOT_KEYS_MAX), .is_not_kafkas = true, \
	  .help = "Comma-separated keys whose records are spread over all partitions; these" \
		  " keys lose their ordering guarantee") \
	D(TOPIC_CLEANUP_POLICY, cleanup_policy, "cleanup.policy", "log.cleanup.policy", 1, \
	  AS_CHOICE_OF(CLEANUP_DELETE, topic_cleanup_choices), SHARED(9, 8, CLEANUP), \
	  .aliases = topic_cleanup_aliases, .page = "../guides/retention.md", \
	  .help = "How old segments are cleaned up: delete removes them; compact keeps the" \
		  " newest record of each key and rejects records without a key (EINVAL); none" \
		  " keeps everything") \
	D(TOPIC_DELETE_RETENTION_MS, delete_retention_ms, "delete.retention.ms", \
	  "log.cleaner.delete.retention.ms", 1, AS_NUM(MS, 0, INT64_MAX, SETTING_DAY), \
	  SHARED(10, 8, HIGHER), \
	  .help = "How long tombstones are retained after their first compaction") \
	D(TOPIC_MIN_DIRTY_RATIO, min_dirty_ratio, "min.cleanable.dirty.ratio", \
	  "log.cleaner.min.cleanable.ratio", 1, AS_RATIO(RATIO_ONE / 2), DYNAMIC(11, 8), \
	  .help = "Compact a partition when this fraction of its closed segments is uncompacted") \
	D(TOPIC_MIN_COMPACTION_LAG_MS, min_compaction_lag_ms, "min.compaction.lag.ms", \
	  "log.cleaner.min.compaction.lag.ms", 1, AS_NUM(MS, 0, INT64_MAX, 0), \
	  SHARED(12, 8, HIGHER), \
	  .help = "Records newer than this are not compacted") \
	D(TOPIC_MAX_COMPACTION_LAG_MS, max_compaction_lag_ms, "max.compaction.lag.ms", \
	  "log.cleaner.max.compaction.lag.ms", 1, AS_NUM(MS, 1, INT64_MAX, INT64_MAX), \
	  DYNAMIC(13, 8), \
	  .help = "Records older than this are compacted regardless of" \
		  " min.cleanable.dirty.ratio") \
	X(TOPIC_FILE_DELETE_DELAY_MS, file_delete_delay_ms, "file.delete.delay.ms", 1, \
	  AS_NUM(MS, 0, INT64_MAX, 0), \
	  .help = "Has no effect; files of deleted segments are removed immediately, and reads" \
		  " in progress are not affected") \
	D(TOPIC_COMPRESSION_TYPE, compression_type, "compression.type", "compression.type", 1, \
	  AS_CHOICE_OF(COMPRESSION_PRODUCER, topic_compression_choices), DYNAMIC(14, 8), \
	  .page = "../guides/retention.md#compression", \
	  .help = "With producer, batches are stored as Kafka producers compressed them; a" \
		  " codec keeps only the batches in that codec, and also compresses closed" \
		  " segments with zstd") \
	D(TOPIC_ZSTD_LEVEL, zstd_level, "compression.zstd.level", "compression.zstd.level", 1, \
	  AS_NUM(COUNT, -131072, 22, ZSTD_LEVEL_DEFAULT), DYNAMIC(15, 8), \
	  .help = "The zstd compression level; higher levels are slower and compress better") \
	X(TOPIC_UNCLEAN_LEADER_ELECTION, unclean_leader_election, \
	  "unclean.leader.election.enable", 1, AS_BOOL(false), \
	  .help = "Has no effect; an out-of-sync replica is never elected automatically") \
	T(TOPIC_SCHEMA, schema, "schema", 1, AS_TEXT(TOPIC_NAME_MAX), .is_not_kafkas = true, \
	  .page = "../guides/schemas.md", \
	  .help = "A subject in schemas/; writing a value that is not valid against its latest" \
		  " version fails with EBADMSG") \
	X(TOPIC_GZIP_LEVEL, gzip_level, "compression.gzip.level", 8, AS_NUM(COUNT, -1, 9, -1), \
	  .is_nonzero = true, .help = SETTING_NO_EFFECT) \
	X(TOPIC_LZ4_LEVEL, lz4_level, "compression.lz4.level", 8, AS_NUM(COUNT, 1, 17, 9), \
	  .help = SETTING_NO_EFFECT) \
	D(TOPIC_FLUSH_MESSAGES, flush_messages, "flush.messages", "log.flush.interval.messages", \
	  8, AS_NUM(COUNT, 1, INT64_MAX, INT64_MAX), SHARED(21, 10, LOWER), \
	  .page = "guarantees.md#topics-that-do-not-sync", \
	  .help = "Sync a partition after this many records; with 1, even a plain write()" \
		  " waits until every in-sync replica has synced its records") \
	D(TOPIC_FLUSH_MS, flush_ms, "flush.ms", "log.flush.interval.ms", 8, \
	  AS_NUM(MS, 0, INT64_MAX, INT64_MAX), SHARED(22, 10, LOWER), .is_optional = true, \
	  .help = "With sync=false, sync a record at this age instead of after 30 s") \
	T(TOPIC_FOLLOWER_THROTTLED, follower_throttled, \
	  "follower.replication.throttled.replicas", 8, AS_TEXT(THROTTLED_REPLICAS_MAX), \
	  .help = SETTING_NO_EFFECT) \
	T(TOPIC_LEADER_THROTTLED, leader_throttled, "leader.replication.throttled.replicas", 8, \
	  AS_TEXT(THROTTLED_REPLICAS_MAX), .help = SETTING_NO_EFFECT) \
	X(TOPIC_LOCAL_RETENTION_BYTES, local_retention_bytes, "local.retention.bytes", 8, \
	  AS_NUM(BYTES, -2, INT64_MAX, -2), \
	  .help = "With tiered storage, delete uploaded segments from the brokers while a" \
		  " replica is larger than this; -1 means no limit, and -2 retention.bytes") \
	X(TOPIC_LOCAL_RETENTION_MS, local_retention_ms, "local.retention.ms", 8, \
	  AS_NUM(MS, -2, INT64_MAX, -2), \
	  .help = "With tiered storage, delete an uploaded segment from the brokers when its" \
		  " newest record is older than this; -1 means no limit, and -2 retention.ms") \
	X(TOPIC_PREALLOCATE, preallocate, "preallocate", 8, AS_BOOL(false), \
	  .help = SETTING_NO_EFFECT) \
	X(TOPIC_REMOTE_COPY_DISABLE, remote_copy_disable, "remote.log.copy.disable", 8, \
	  AS_BOOL(false), .help = "Suspend uploads; remote records stay readable") \
	X(TOPIC_REMOTE_DELETE_ON_DISABLE, remote_delete_on_disable, \
	  "remote.log.delete.on.disable", 8, AS_BOOL(false), .help = SETTING_NO_EFFECT) \
	D(TOPIC_REMOTE_STORAGE, remote_storage, "remote.storage.enable", "remote.storage.enable", \
	  8, AS_BOOL(false), DYNAMIC(36, 13), \
	  .page = "../operations/tiered-storage.md", \
	  .help = "Upload records to the object store of the brokers' remote.storage.url") \
	X(TOPIC_SEGMENT_INDEX_BYTES, segment_index_bytes, "segment.index.bytes", 8, \
	  AS_NUM(BYTES, 4, INT32_MAX, 10 * MIB), .help = SETTING_NO_EFFECT) \
	X(TOPIC_SEGMENT_JITTER_MS, segment_jitter_ms, "segment.jitter.ms", 8, \
	  AS_NUM(MS, 0, INT64_MAX, 0), .help = SETTING_NO_EFFECT) \
	X(TOPIC_UPLOAD_INTERVAL_MS, upload_interval_ms, "remote.upload.interval.ms", 8, \
	  AS_NUM(MS, 1, INT64_MAX, SETTING_HOUR), .is_not_kafkas = true, \
	  .help = "With tiered storage, upload new records at least this often") \
	X(TOPIC_DLQ_GROUP_ENABLE, dlq_group_enable, "errors.deadletterqueue.group.enable", 10, \
	  AS_BOOL(false), .page = "../operations/authorization.md#dead-letters", \
	  .help = SETTING_NO_EFFECT) \
	X(TOPIC_REMOTE_COPY_LAG_BYTES, remote_copy_lag_bytes, "remote.copy.lag.bytes", 10, \
	  AS_NUM(BYTES, -1, INT64_MAX, -1), .help = SETTING_NO_EFFECT) \
	X(TOPIC_REMOTE_COPY_LAG_MS, remote_copy_lag_ms, "remote.copy.lag.ms", 10, \
	  AS_NUM(MS, -1, INT64_MAX, 0), .help = SETTING_NO_EFFECT) \
	D(TOPIC_STORAGE_FORMAT, storage_format, "storage.format", "log.storage.format", 11, \
	  AS_CHOICE(STORAGE_BATCHES, "lines", "batches"), DYNAMIC(35, 12), \
	  .is_not_kafkas = true, \
	  .page = "../guides/retention.md#storage-format", \
	  .help = "How large uncompressed batches of Kafka producers are stored") \
	X(TOPIC_KEY_INDEX, key_index, "key.index", 11, AS_BOOL(false), .is_not_kafkas = true, \
	  .page = "../guides/keys.md", \
	  .help = "Index the records by key, so that each key can be read as a stream; the" \
		  " number of partitions is then fixed") \
	D(TOPIC_SYNC, sync, "sync", "log.sync", 12, AS_BOOL(true), SHARED(23, 12, HIGHER), \
	  .is_not_kafkas = true, .page = "guarantees.md#durability", \
	  .help = "Acknowledge and show a record only after a quorum of replicas has synced it;" \
		  " with false, a power loss can lose acknowledged records") \
	X(TOPIC_RESUMABLE_START, resumable_start, "resumable.start", 12, \
	  AS_CHOICE(RESUMABLE_AUTO, "auto", "zero", "manual"), .is_not_kafkas = true, \
	  .page = "mirrors.md#resumable-producers", \
	  .help = "Whether a new resumable producer starts at size zero or needs the command" \
		  " start; auto means manual if the topic was a mirror") \
	X(TOPIC_KEY_TTL_MS, key_ttl_ms, "key.ttl.ms", 12, AS_NUM(MS, -1, INT64_MAX, -1), \
	  .is_nonzero = true, .is_not_kafkas = true, .page = "../guides/retention.md#expire-keys", \
	  .help = "Append a tombstone for a key that has had no record for this long; -1 means" \
		  " never, and any other value needs key.index")

#define GROUP_SETTINGS(X, T) \
	X(GROUP_ASSIGNMENT_STRATEGY, strategy, "assignment.strategy", 1, \
	  AS_CHOICE(STRATEGY_COOPERATIVE_STICKY, \
		    "range", "roundrobin", "sticky", "cooperative-sticky"), \
	  .help = "How partitions are assigned to members; a member can request another" \
		  " strategy in join") \
	X(GROUP_AUTO_OFFSET_RESET, auto_offset_reset, "auto.offset.reset", 1, \
	  AS_CHOICE(RESET_EARLIEST, "earliest", "latest", "none"), \
	  .help = "Where to start in a partition that has no committed offset; with none, the" \
		  " first read fails with ESTALE") \
	X(GROUP_COMMIT, commit, "commit", 1, \
	  AS_CHOICE(COMMIT_SHELL, "next-read", "on-read", "manual", "shell"), \
	  .page = "guarantees.md#delivery", \
	  .help = "When a record is committed: at the next read (at least once), at the read" \
		  " that returns it (at most once), or only by a write to the commit file; shell" \
		  " is like next-read, but allows only the one-byte reads of a shell's read") \
	X(GROUP_SESSION_TIMEOUT_MS, session_timeout_ms, "session.timeout.ms", 1, \
	  AS_NUM(MS, GROUP_TIMEOUT_MIN_MS, INT32_MAX, 45000), \
	  .page = "../guides/consumer-groups.md#timeouts", \
	  .help = "How long a member keeps its partitions after its blocking read is" \
		  " interrupted or, if it is a static member, after it closes its file") \
	X(GROUP_REBALANCE_TIMEOUT_MS, rebalance_timeout_ms, "rebalance.timeout.ms", 1, \
	  AS_NUM(MS, GROUP_TIMEOUT_MIN_MS, INT32_MAX, 60000), \
	  .help = "How long a member may take to release a revoked partition") \
	X(GROUP_MAX_POLL_INTERVAL_MS, max_poll_interval_ms, "max.poll.interval.ms", 1, \
	  AS_NUM(MS, GROUP_TIMEOUT_MIN_MS, INT32_MAX, 300000), \
	  .help = "How long a member may process the records it received before it must read" \
		  " again") \
	X(GROUP_MAX_POLL_RECORDS, max_poll_records, "max.poll.records", 1, \
	  AS_NUM(COUNT, 0, INT32_MAX, 0), \
	  .help = "Maximum number of records that one read returns; 0 means no limit") \
	X(GROUP_MAX_DELIVERIES, max_deliveries, "max.deliveries", 1, \
	  AS_NUM(COUNT, 0, INT32_MAX, 0), .page = "../guides/consumer-groups.md#dead-letters", \
	  .help = "Deliveries without a commit after which a record goes to the dead-letter" \
		  " topic; 0 means no limit. With a limit, each read returns one record") \
	X(GROUP_REDELIVERY_BACKOFF_MS, redelivery_backoff_ms, "redelivery.backoff.ms", 1, \
	  AS_NUM(MS, 0, INT32_MAX, 1000), .page = "../guides/consumer-groups.md#dead-letters", \
	  .help = "With max.deliveries or in a queue, the delay before a failed record is" \
		  " redelivered; it doubles on each retry, up to one minute; 0 means no delay") \
	T(GROUP_DLQ, dlq, "dlq", 1, AS_TEXT(TOPIC_NAME_MAX), \
	  .help = "The dead-letter topic, created if it does not exist; defaults to GROUP.dlq") \
	X(GROUP_MODE, is_queue, "mode", 8, AS_CHOICE(0, "group", "queue"), \
	  .page = "../guides/queues.md", \
	  .help = "Whether members are assigned partitions, or lease single records from a" \
		  " queue") \
	X(GROUP_ORDER, is_ordered, "order", 8, AS_CHOICE(0, "none", "key"), \
	  .help = "With key, a queue leases one record per key at a time, in offset order") \
	X(GROUP_LEASE_MS, lease_ms, "lease.ms", 8, AS_NUM(MS, 0, INT32_MAX, 0), \
	  .help = "How long a lease of a queue lasts; with 0, until its stream is closed, or 30" \
		  " seconds for Kafka and HTTP clients") \
	X(GROUP_MAX_LEASES, max_leases, "max.leases", 8, AS_NUM(COUNT, 1, 1000000, 10000), \
	  .help = "Maximum number of records of one partition that a queue leases at a time") \
	X(GROUP_OFFSETS_EXPIRE, offsets_expire, "offsets.expire", 10, AS_BOOL(true), \
	  .help = "Whether the offsets of an unused group can expire; see" \
		  " offsets.retention.minutes") \
	X(GROUP_CONSUMER_SESSION_MS, consumer_session_ms, "consumer.session.timeout.ms", 11, \
	  AS_NUM(MS, GROUP_TIMEOUT_MIN_MS, INT32_MAX, GROUP_SESSION_MS), \
	  .help = "The session timeout of a Kafka consumer with group.protocol=consumer") \
	X(GROUP_CONSUMER_BEAT_MS, consumer_beat_ms, "consumer.heartbeat.interval.ms", 11, \
	  AS_NUM(MS, 1, INT32_MAX, GROUP_BEAT_MS), \
	  .help = "The heartbeat interval of a Kafka consumer with group.protocol=consumer") \
	X(GROUP_CONSUMER_ASSIGN_MS, consumer_assign_ms, "consumer.assignment.interval.ms", 11, \
	  AS_NUM(MS, 0, INT32_MAX, 1000), .help = SETTING_NO_EFFECT) \
	X(GROUP_SHARE_SESSION_MS, share_session_ms, "share.session.timeout.ms", 11, \
	  AS_NUM(MS, GROUP_TIMEOUT_MIN_MS, INT32_MAX, GROUP_SESSION_MS), \
	  .help = "The session timeout of a Kafka share consumer") \
	X(GROUP_SHARE_BEAT_MS, share_beat_ms, "share.heartbeat.interval.ms", 11, \
	  AS_NUM(MS, 1, INT32_MAX, GROUP_BEAT_MS), \
	  .help = "The heartbeat interval of a Kafka share consumer") \
	X(GROUP_SHARE_ASSIGN_MS, share_assign_ms, "share.assignment.interval.ms", 11, \
	  AS_NUM(MS, 0, INT32_MAX, 1000), .help = SETTING_NO_EFFECT) \
	X(GROUP_SHARE_RENEWS, share_renews, "share.renew.acknowledge.enable", 11, AS_BOOL(true), \
	  .help = "Whether a Kafka share consumer can renew its locks") \
	X(GROUP_HEALTH_IDLE_MS, health_idle_ms, "health.idle.ms", 11, \
	  AS_NUM(MS, -1, INT64_MAX, 0), \
	  .page = "../operations/monitoring.md#groups-without-consumers", \
	  .help = "How long records may wait without a consumer before health reports it; 0" \
		  " chooses automatically, and -1 silences a group that has no consumer")

#define BROKER_SETTINGS(X) \
	X(auto_create_topics, "auto.create.topics.enable", AS_BOOL(true), \
	  SHARED(25, 12, LOWER), \
	  .help = "Whether a Kafka client creates a missing topic by requesting its metadata") \
	X(deletes_topics, "delete.topic.enable", AS_BOOL(true), \
	  SHARED(26, 12, LOWER), \
	  .help = "Whether topics can be deleted. With false, a deletion fails with" \
		  " EPERM, even for root") \
	X(allows_everyone, "allow.everyone.if.no.acl.found", AS_BOOL(true), \
	  SHARED(27, 12, LOWER), \
	  .page = "../operations/authorization.md#deny-by-default", \
	  .help = "Whether the mode bits for others grant permissions to local accounts") \
	X(kernel_checks, "mount.kernel.permissions", \
	  AS_CHOICE(KERNEL_CHECKS_AUTO, "false", "true", "auto"), \
	  .page = "../operations/authorization.md#mounts-in-containers", \
	  .help = "Whether the kernel also checks the mode bits, which overrides allow rules") \
	X(retention_minutes, "log.retention.minutes", AS_NUM(MINUTES, -1, INT32_MAX, -1), \
	  .is_optional = true, .is_nonzero = true, \
	  .help = "Retention time in minutes, unless log.retention.ms is set") \
	X(retention_hours, "log.retention.hours", AS_NUM(HOURS, -1, INT32_MAX, 168), \
	  .is_nonzero = true, \
	  .help = "Retention time in hours, unless log.retention.ms or log.retention.minutes is" \
		  " set") \
	X(retention_check_ms, "log.retention.check.interval.ms", \
	  AS_NUM(MS, 1, INT64_MAX, 300000), .help = "Interval between retention checks") \
	X(roll_hours, "log.roll.hours", AS_NUM(HOURS, 1, INT32_MAX, 168), \
	  .help = "Maximum segment age in hours, unless log.roll.ms is set") \
	X(clean_check_ms, "log.cleaner.backoff.ms", AS_NUM(MS, 1, INT64_MAX, 15000), \
	  DYNAMIC(16, 8), .help = "Interval between checks for segments to compact or compress") \
	X(clean_map_bytes, "log.cleaner.dedupe.buffer.size", \
	  AS_NUM(BYTES, 64 * KIB, 32 * GIB, 128 * MIB), DYNAMIC(17, 8), \
	  .help = "Memory for keys during compaction; if they do not fit, it takes several" \
		  " passes") \
	X(scrub_ms, "log.scrub.interval.ms", AS_NUM(MS, 0, INT64_MAX, 7 * SETTING_DAY), \
	  .page = "../operations/troubleshooting.md#corrupt-records", \
	  .help = "Check each closed segment for corruption once per interval (0: never)") \
	X(request_timeout_ms, "request.timeout.ms", AS_NUM(MS, 1, INT32_MAX, 30000), \
	  .help = "How long a call waits for other brokers, the object store or a new broker" \
		  " process") \
	X(replica_lag_ms, "replica.lag.time.max.ms", AS_NUM(MS, 1, INT32_MAX, 10000), \
	  .help = "Remove a replica from the ISR after it lags for this long") \
	X(broker_lag_ms, "broker.lag.time.max.ms", AS_NUM(MS, 0, INT32_MAX, 100), \
	  .page = "../operations/troubleshooting.md#publishing-is-slow", \
	  .help = "Continue without a broker that responds this much later than the others" \
		  " (0: never)") \
	X(replica_compression, "replica.compression.enable", \
	  AS_CHOICE(COMPRESS_BETWEEN_RACKS, "false", "true", "auto"), \
	  .page = "../operations/scaling.md#compression-between-brokers", \
	  .help = "Whether records are compressed for other brokers (auto: for those in another" \
		  " rack)") \
	X(trash_retention_ms, "trash.retention.ms", AS_NUM(MS, 0, INT64_MAX, SETTING_DAY), \
	  SHARED(28, 12, HIGHER), \
	  .page = "../guides/trash.md", \
	  .help = "How long a deleted topic or group can be restored (0: no trash)") \
	X(trash_disk_percent, "trash.max.disk.percent", AS_NUM(COUNT, 0, 100, 80), \
	  SHARED(29, 12, HIGHER), \
	  .help = "Purge deleted topics early if the disk is fuller than this") \
	X(trash_partitions, "trash.max.partitions", AS_NUM(COUNT, 0, INT32_MAX, 0), \
	  SHARED(30, 12, HIGHER_OR_AUTO), \
	  .page = "../guides/trash.md#early-purges", \
	  .help = "Partitions that one owner can have in the trash (0: one per 32 KiB of memory)") \
	X(finalizes_manually, "upgrade.finalize", AS_CHOICE(0, "auto", "manual"), \
	  .page = "../operations/upgrade.md#finalize", \
	  .help = "Whether new formats are enabled automatically, which prevents a downgrade") \
	X(session_timeout_ms, "broker.session.timeout.ms", AS_NUM(MS, 100, INT32_MAX, 3000), \
	  .help = "Consider a broker dead after this long without a heartbeat") \
	X(auto_leader_rebalance, "auto.leader.rebalance.enable", AS_BOOL(true), \
	  .page = "../operations/scaling.md#preferred-leaders", \
	  .help = "Whether a preferred replica leads again after it returns") \
	X(internal_election_ms, "internal.election.delay.ms", AS_NUM(MS, -1, INT32_MAX, -1), \
	  SHARED(31, 12, HIGHER), \
	  .page = "../operations/troubleshooting.md#a-broker-stays-down-after-a-power-loss", \
	  .help = "With log.sync=false, how long internal topics wait for a missing replica" \
		  " after a power loss (-1: forever); an election without it can repeat records") \
	X(leader_delay_ms, "leader.rebalance.delay.ms", AS_NUM(MS, 0, INT32_MAX, 5000), \
	  .help = "How long a broker must be up before leadership returns to it") \
	X(rebalance_interval_ms, "rebalance.interval.ms", AS_NUM(MS, 0, INT64_MAX, 0), \
	  .page = "../operations/scaling.md#rebalance-automatically", \
	  .help = "Interval between checks that rebalance an uneven cluster (0: never)") \
	X(rebalance_moves, "rebalance.max.moves", AS_NUM(COUNT, 1, 1024, 100), \
	  .help = "A rebalance starts no move while this many partitions are moving") \
	X(leader_rate, "leader.replication.throttled.rate", \
	  AS_NUM(BYTES, 0, INT64_MAX, INT64_MAX), DYNAMIC(18, 8), .is_optional = true, \
	  .page = "../operations/scaling.md#limit-the-bandwidth-of-moves", \
	  .help = "Bytes per second that a broker sends for moves; unlimited if unset") \
	X(follower_rate, "follower.replication.throttled.rate", \
	  AS_NUM(BYTES, 0, INT64_MAX, INT64_MAX), DYNAMIC(19, 8), .is_optional = true, \
	  .help = "Bytes per second that a broker receives for moves; unlimited if unset") \
	X(journal_bytes, "journal.bytes", AS_NUM(BYTES, 0, 16 * GIB, 64 * MIB), \
	  .help = "Size of the journal, which speeds up fsync of small appends (0: no journal)") \
	X(disk_reserve_percent, "disk.reserve.percent", AS_NUM(COUNT, 0, 90, 2), \
	  .help = "Appends fail with ENOSPC while less than this percentage of the disk is free") \
	X(disk_reserve_bytes, "disk.reserve.bytes", AS_NUM(BYTES, 0, INT64_MAX, 64 * MIB), \
	  .help = "Appends fail with ENOSPC while fewer bytes than this are free") \
	X(io_threads, "io.threads", AS_NUM(COUNT, 0, 64, 0), \
	  .help = "Threads for blocking disk calls (0: up to 64)") \
	X(io_send_threads, "io.send.threads", AS_NUM(COUNT, 0, 16, 0), \
	  .page = "../operations/scaling.md#io-threads", \
	  .help = "Threads for large sends; unless it is 0, one more thread does the large" \
		  " appends") \
	X(memory_bytes, "memory.budget.bytes", AS_NUM(BYTES, 0, INT64_MAX, 0), \
	  .page = "../operations/scaling.md#memory-budget", \
	  .help = "Memory for requests, responses and groups (0: half of the machine or cgroup)") \
	X(state_byte_rate, "coordinator.state.byte.rate", AS_NUM(BYTES, 0, INT64_MAX, 64 * MIB), \
	  .page = "limits.md#state-of-groups-and-transactions", \
	  .help = "Bytes of group and transaction state per user and second (0: no limit)") \
	X(offsets_partitions, "offsets.topic.num.partitions", \
	  AS_NUM(COUNT, 1, PARTITION_CNT_MAX, 50), \
	  .help = "Number of partitions that __consumer_offsets is created with") \
	X(offsets_segment_bytes, "offsets.topic.segment.bytes", \
	  AS_NUM(BYTES, 1024, SEGMENT_BYTES_MAX, 4 * MIB), \
	  .help = "Segment size of __consumer_offsets; small segments compact and load sooner") \
	X(offsets_retention_minutes, "offsets.retention.minutes", \
	  AS_NUM(MINUTES, 1, INT32_MAX, 10080), \
	  SHARED(32, 12, HIGHER), \
	  .help = "How long the offsets of a group without members are kept; offsets from" \
		  " files or HTTP also stay while their records exist") \
	X(offsets_retention_check_ms, "offsets.retention.check.interval.ms", \
	  AS_NUM(MS, 1, INT64_MAX, 600000), \
	  .help = "Interval between checks for expired offsets") \
	X(initial_rebalance_delay_ms, "group.initial.rebalance.delay.ms", \
	  AS_NUM(MS, 0, INT32_MAX, 0), \
	  .help = "How long the first rebalance of an empty classic Kafka group waits after" \
		  " each new member, up to the rebalance timeout") \
	X(classic_max_size, "group.max.size", AS_NUM(COUNT, 1, INT32_MAX, INT32_MAX), \
	  .help = "Maximum number of Kafka consumers in a group of the classic protocol") \
	X(consumer_max_size, "group.consumer.max.size", AS_NUM(COUNT, 1, INT32_MAX, INT32_MAX), \
	  .help = "Maximum number of Kafka consumers in a group of the consumer protocol") \
	X(share_max_size, "group.share.max.size", AS_NUM(COUNT, 1, INT32_MAX, INT32_MAX), \
	  .help = "Maximum number of Kafka consumers in a group of the share protocol") \
	X(producer_expiration_ms, "producer.id.expiration.ms", \
	  AS_NUM(MS, 1, INT64_MAX, 7 * SETTING_DAY), \
	  .help = "Forget an idempotent producer after it is idle for this long") \
	X(remote_check_ms, "remote.check.interval.ms", AS_NUM(MS, 0, INT32_MAX, 60000), \
	  .help = "Time between the background checks of two objects; 0: never") \
	X(remote_shutdown_ms, "remote.shutdown.timeout.ms", AS_NUM(MS, 0, INT32_MAX, 10000), \
	  .help = "How long a shutdown may take to complete the backup") \
	X(snapshot_interval_ms, "remote.snapshot.interval.ms", AS_NUM(MS, 1, INT64_MAX, 60000), \
	  .help = "Shortest time between two snapshots in the object store, or between a bucket" \
		  " mount's checks for one") \
	X(snapshot_retention_ms, "remote.snapshot.retention.ms", \
	  AS_NUM(MS, 0, INT64_MAX, SETTING_DAY), \
	  SHARED(33, 12, HIGHER), \
	  .help = "How long a superseded snapshot and its objects are kept") \
	X(transaction_timeout_ms, "transaction.max.timeout.ms", AS_NUM(MS, 1, INT32_MAX, 900000), \
	  .help = "Maximum timeout that a transaction may request") \
	X(transaction_bytes, "transaction.buffer.bytes", AS_NUM(BYTES, 1, 512 * MIB, 64 * MIB), \
	  .page = "../operations/quotas.md#transactions", \
	  .help = "Memory for a user's uncommitted transactions through the mount") \
	X(transactional_id_expiration_ms, "transactional.id.expiration.ms", \
	  AS_NUM(MS, 1, INT64_MAX, 7 * SETTING_DAY), \
	  SHARED(34, 12, HIGHER), \
	  .help = "Remove a transactional ID after this long without a session")
/* clang-format on */

#endif
