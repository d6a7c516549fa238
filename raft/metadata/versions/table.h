/*
 * Every versioned feature, with the wire version that introduced it. A row X(NAME, N) defines the
 * constant SINCE_NAME. Code compares a version with these constants, and never with a number.
 *
 * There is no default. If an enumerator has no row, VERSIONS_COVER() fails to compile. If a setting
 * accepts a value that has no row, test_versions fails. Released rows never change, but a
 * feature's row is deleted with its last comparison. See
 * docs/internals/replication.md#wire-versions.
 *
 * packaging/tools/downgrade-table copies the quoted comments into docs/operations/upgrade.md.
 */
#ifndef TOPICFS_METADATA_VERSIONS_TABLE_H
#define TOPICFS_METADATA_VERSIONS_TABLE_H

#include "lib/base/assert.h"

/* A metadata log replays as this version until it has a VERSION command. It must never change. */
#define WIRE_UNVERSIONED 9U
/* The oldest version that is served, and from which a rolling upgrade works. Older metadata is
 * raised to it before a broker registers. */
#define WIRE_OLDEST 12U

/* clang-format off */

/* New fields of old messages and records, and changes of behavior. */
#define FEATURE_VERSIONS(X) \
	X(SNAPSHOT_ENDS, 10) \
	X(UNCLEAN_EPOCH, 10) /* The metadata has the unclean elections of tiered partitions */ \
	X(BARE_BATCHES, 11) /* Uncompressed Kafka batches are stored as they were sent */ \
	X(SURVIVORS, 11) \
	X(SAFE_TRASH, 11) \
	X(RECORDED_TRIM, 11) \
	X(SHELL_COMMITS, 12) \
	X(SYNC_DEFAULT, 12) \
	X(SOLE_MEMBER_ASKS, 12) /* Only a leader shrinks the ISR to one member */ \
	X(EARLY_KEY_INDEX, 12) /* Applying key.index=true to several partitions fails */ \
	X(COMMON_DEFAULTS, 12) /* No default depends on the release that created the cluster */ \
	X(PRIVATE_LOGINS, 12) \
	X(SYNC_TIMES, 13) /* A heartbeat has the sender's sync time */ \
	X(EMPTY_REJOIN, 13) /* "A removed broker cannot bring back erased records" */ \
	X(SYNC_QUORUM, 13) /* "A record is committed when a quorum has synced it" */ \
	X(STAMPED_COPIES, 13) /* "A delayed response cannot bring back erased records" */ \
	X(REDRIVE_OPTIONS, 13) /* "A redrive can select a group or another topic" */ \
	X(LETTER_ERASURE, 13) /* "An erasure reaches dead letters" */ \
	X(LETTER_OFFSETS, 13) /* A queue stores the offsets of its last dead letters */ \
	X(BACKUP_NOTICES, 13) /* Leaders reply to NOTICE_BACKUP */ \
	X(SECOND_PASSWORD, 13) /* "A user can have a second password" */ \
	X(REVISIONS, 13) /* A command can name the revision that it requires */ \
	X(FORMER_REPLICAS, 13) /* A moving partition has its earlier replicas */ \
	X(SLASHED_SUBJECTS, 13) /* "A topic's `schema` can be a subject with a slash" */ \
	X(KEY_CLAIMS, 13) /* An append by key can have no records (part_claim.h) */

/* enum wire_kind */
#define MESSAGE_VERSIONS(X) \
	X(WIRE_STATE, 1) \
	X(WIRE_RAFT, 1) \
	X(WIRE_PROPOSE, 1) \
	X(WIRE_SESSION, 1) \
	X(WIRE_EVERYWHERE, 1) \
	X(WIRE_FETCH, 1) \
	X(WIRE_RECORDS, 1) \
	X(WIRE_APPEND, 1) \
	X(WIRE_APPENDED, 1) \
	X(WIRE_CLAIM, 1) \
	X(WIRE_TRIM, 1) \
	X(WIRE_REMOTE, 1) \
	X(WIRE_LOOK, 1) \
	X(WIRE_SEEN, 1) \
	X(WIRE_PEER, 1) \
	X(WIRE_LACK, 1) \
	X(WIRE_MEND, 1) \
	X(WIRE_MOVE, 1) \
	X(WIRE_REMOVED, 1) \
	X(WIRE_KAFKA, 1) \
	X(WIRE_LINKS, 8) \
	X(WIRE_RELAY, 8) \
	X(WIRE_FORWARDED, 8) \
	X(WIRE_ASK_SIZES, 8) \
	X(WIRE_SIZES, 8) \
	X(WIRE_UNFIT, 9) \
	X(WIRE_COMPRESSED, 9) \
	X(WIRE_STOP, 9) \
	X(WIRE_TRIMMED, 10) \
	X(WIRE_PROBE, 13) /* "Partitions continue without a broker that responds late" */

/* enum forwarded_kind */
#define FORWARDED_VERSIONS(X) \
	X(FORWARDED_REQUEST, 8) \
	X(FORWARDED_RESPONSE, 8) \
	X(FORWARDED_ELSEWHERE, 8) \
	X(FORWARDED_OUTDATED, 8) \
	X(FORWARDED_MALFORMED, 8) \
	X(FORWARDED_HOLD, 8) \
	X(FORWARDED_SURVEY, 9) \
	X(FORWARDED_SURVEYED, 9) \
	X(FORWARDED_OFFSETS, 9) \
	X(FORWARDED_OFFSETS_STORED, 9) \
	X(FORWARDED_ASK_HEALTH, 10) \
	X(FORWARDED_HEALTH, 10) \
	X(FORWARDED_UNFINISHED, 12) \
	X(FORWARDED_HORIZON, 12) \
	X(FORWARDED_ASK_CONSUMERS, 13) \
	X(FORWARDED_CONSUMERS, 13)

/* enum remote_kind */
#define REMOTE_VERSIONS(X) \
	X(REMOTE_REQUEST, 1) \
	X(REMOTE_FIRST, 1) \
	X(REMOTE_ANSWER, 1) \
	X(REMOTE_NOTICE, 1) \
	X(REMOTE_UNKNOWN, 1) \
	X(REMOTE_ROLL_CALL, 8)

/* enum metadata_kind */
#define COMMAND_VERSIONS(X) \
	X(METADATA_NOOP, 1) \
	X(METADATA_BROKER, 1) \
	X(METADATA_CREATE, 1) \
	X(METADATA_DELETE, 1) \
	X(METADATA_CONFIG, 1) \
	X(METADATA_PERMS, 1) \
	X(METADATA_GROUP_CREATE, 1) \
	X(METADATA_GROUP_DELETE, 1) \
	X(METADATA_GROUP_CONFIG, 1) \
	X(METADATA_GROUP_PERMS, 1) \
	X(METADATA_CREATE_INTERNAL, 1) \
	X(METADATA_CREATE_SET, 1) \
	X(METADATA_JOIN, 1) \
	X(METADATA_DOWN, 1) \
	X(METADATA_MEMBERS, 1) \
	X(METADATA_INSYNC, 1) \
	X(METADATA_LEAD, 1) \
	X(METADATA_ELECT, 1) \
	X(METADATA_ASSIGN, 1) \
	X(METADATA_ADD, 1) \
	X(METADATA_DRAIN, 1) \
	X(METADATA_REMOVE, 1) \
	X(METADATA_SUBJECT_CREATE, 2) \
	X(METADATA_SUBJECT_DELETE, 2) \
	X(METADATA_SUBJECT_CONFIG, 2) \
	X(METADATA_SUBJECT_PERMS, 2) \
	X(METADATA_SCHEMA_PUT, 2) \
	X(METADATA_SCHEMA_DELETE, 2) \
	X(METADATA_SCHEMA_SOFT_DELETE, 8) \
	X(METADATA_SCHEMA_PURGE, 8) \
	X(METADATA_SCHEMA_IMPORT, 8) \
	X(METADATA_OVERRIDES, 8) \
	X(METADATA_SCHEMA_REGISTER, 8) \
	X(METADATA_REGISTRY_CONFIG, 8) \
	X(METADATA_BALANCE, 8) \
	X(METADATA_SPREAD, 8) \
	X(METADATA_TIER, 8) \
	X(METADATA_ACCESS, 8) \
	X(METADATA_AUDIT, 8) \
	X(METADATA_NEW_GATEWAYS, 9) \
	X(METADATA_LINK, 9) \
	X(METADATA_SCHEMA_CONTRACT, 10) \
	X(METADATA_SCHEMA_AMEND, 10) \
	X(METADATA_VERSION, 10) \
	X(METADATA_TRASH, 10) \
	X(METADATA_RESTORE, 10) \
	X(METADATA_PURGE, 10) \
	X(METADATA_GROUP_TRASH, 10) \
	X(METADATA_GROUP_RESTORE, 10) \
	X(METADATA_GROUP_PURGE, 10) \
	X(METADATA_STATIC_SETTINGS, 12) \
	X(METADATA_ERASE, 12)

/* enum quota_key */
#define QUOTA_KEY_VERSIONS(X) \
	X(QUOTA_PRODUCE, 8) \
	X(QUOTA_CONSUME, 8) \
	X(QUOTA_CONNECTIONS, 8) \
	X(QUOTA_PARTITIONS, 8) \
	X(QUOTA_TRANSACTION_BYTES, 8) \
	X(QUOTA_GROUPS, 9) \
	X(QUOTA_SUBJECTS, 9) \
	X(QUOTA_SCHEMA_BYTES, 9)

/*
 * raft/metadata/setting_table.h has the version of each setting. These are the values that a later
 * version added: X(SETTING, version, lowest, highest). The value of a choice is its index, and that
 * of a text is its length. A topic's rows also apply to the dynamic default.
 */
#define TOPIC_VALUE_VERSIONS(X) \
	X(TOPIC_CLEANUP_POLICY, 8, 3, 3) \
	X(TOPIC_FILE_DELETE_DELAY_MS, 8, 1, INT64_MAX) \
	X(TOPIC_UNCLEAN_LEADER_ELECTION, 8, 1, 1) \
	X(TOPIC_COMPRESSION_TYPE, 9, 2, 5) \
	X(TOPIC_FLUSH_MESSAGES, 10, 1, INT64_MAX - 1) \
	X(TOPIC_FLUSH_MS, 10, 0, 59999)
#define GROUP_VALUE_VERSIONS(X) \
	X(GROUP_COMMIT, 12, 3, 3)
#define BROKER_VALUE_VERSIONS(X)

#define VERSION_CONSTANT(name, version, ...) SINCE_##name = version,
enum {
	FEATURE_VERSIONS(VERSION_CONSTANT)
	MESSAGE_VERSIONS(VERSION_CONSTANT)
	FORWARDED_VERSIONS(VERSION_CONSTANT)
	REMOTE_VERSIONS(VERSION_CONSTANT)
	COMMAND_VERSIONS(VERSION_CONSTANT)
	QUOTA_KEY_VERSIONS(VERSION_CONSTANT)
};

/* clang-format on */

#define VERSION_ONE(name, ...) 1,
/* Asserts that a list has `cnt` rows. Two rows with the same name do not compile either. */
#define VERSIONS_COVER(list, cnt)                                                                  \
	static_assert(sizeof((char[]){ list(VERSION_ONE) }) == (cnt),                              \
		      "add a row to " #list " in raft/metadata/versions/table.h")

#endif
