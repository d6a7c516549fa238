/*
 * The configuration of topics: the table of names (Kafka's), their values, and the text of a
 * topic's `config` file.
 *
 * Three kinds of struct topic_config, one type:
 *   - *defaults*: every field has a value, from the broker's configuration (daemon/config/config.h)
 * or topic_config_defaults(); set is 0.
 *   - a topic's *own*: only the fields whose bit is in set have a value, the others are 0. It owns
 *     its text and is kept in the metadata (metadata/metadata.h).
 *   - *effective*: own values over defaults, made by topic_config_merge(); borrows its text.
 *
 * num.partitions is a setting here, but its value is the topic's partition count, which the
 * metadata keep; an own config only remembers in set whether it was ever set by hand.
 *
 * Kafka clients expect to read back the value that they set, even if topicfs treats it like another
 * one, as with retention.bytes=-5. Such a value is stored with the setting as its *spelling*.
 */
#ifndef TOPICFS_RAFT_TOPIC_CONFIG_H
#define TOPICFS_RAFT_TOPIC_CONFIG_H

#include "base/limits.h"
#include "metadata/setting.h"
#include "metadata/versions/table.h"

enum topic_setting {
	TOPIC_NUM_PARTITIONS,
	TOPIC_REPLICATION_FACTOR,
	TOPIC_MIN_INSYNC_REPLICAS,
	TOPIC_ACKS,
	TOPIC_RETENTION_MS,
	TOPIC_RETENTION_BYTES,
	TOPIC_SEGMENT_BYTES,
	TOPIC_SEGMENT_MS,
	TOPIC_MAX_MESSAGE_BYTES,
	TOPIC_TIMESTAMP_TYPE,
	TOPIC_TIMESTAMP_BEFORE_MAX_MS,
	TOPIC_TIMESTAMP_AFTER_MAX_MS,
	TOPIC_INDEX_INTERVAL_BYTES,
	TOPIC_HOT_KEYS,
	TOPIC_CLEANUP_POLICY,
	TOPIC_DELETE_RETENTION_MS,
	TOPIC_MIN_DIRTY_RATIO,
	TOPIC_MIN_COMPACTION_LAG_MS,
	TOPIC_MAX_COMPACTION_LAG_MS,
	TOPIC_FILE_DELETE_DELAY_MS,
	TOPIC_COMPRESSION_TYPE,
	TOPIC_ZSTD_LEVEL,
	TOPIC_UNCLEAN_LEADER_ELECTION,
	TOPIC_SCHEMA,
	/* The remaining settings are optional: `config` lists them only if set or in effect. */
	TOPIC_GZIP_LEVEL,
	TOPIC_LZ4_LEVEL,
	TOPIC_FLUSH_MESSAGES,
	TOPIC_FLUSH_MS,
	TOPIC_FOLLOWER_THROTTLED,
	TOPIC_LEADER_THROTTLED,
	TOPIC_LOCAL_RETENTION_BYTES,
	TOPIC_LOCAL_RETENTION_MS,
	TOPIC_PREALLOCATE,
	TOPIC_REMOTE_COPY_DISABLE,
	TOPIC_REMOTE_DELETE_ON_DISABLE,
	TOPIC_REMOTE_STORAGE,
	TOPIC_SEGMENT_INDEX_BYTES,
	TOPIC_SEGMENT_JITTER_MS,
	TOPIC_UPLOAD_INTERVAL_MS,
	TOPIC_DLQ_GROUP_ENABLE,
	TOPIC_REMOTE_COPY_LAG_BYTES,
	TOPIC_REMOTE_COPY_LAG_MS,
	TOPIC_SETTING_CNT
};

static inline bool topic_setting_is_optional(enum topic_setting s)
{
	return s > TOPIC_SCHEMA;
}

enum topic_acks { ACKS_0, ACKS_1, ACKS_ALL };
enum topic_cleanup { CLEANUP_DELETE, CLEANUP_COMPACT, CLEANUP_BOTH, CLEANUP_NONE };
static inline bool topic_cleanup_compacts(int64_t policy)
{
	return policy == CLEANUP_COMPACT || policy == CLEANUP_BOTH;
}

/* The values after COMPRESSION_ZSTD require wire version 9. Older releases store them as spellings:
 * producer of COMPRESSION_NONE, and the codecs of COMPRESSION_ZSTD. */
enum topic_compression {
	COMPRESSION_NONE,
	COMPRESSION_ZSTD,
	COMPRESSION_PRODUCER,
	COMPRESSION_GZIP,
	COMPRESSION_SNAPPY,
	COMPRESSION_LZ4,
};

static inline bool topic_compression_is_codec(int64_t type)
{
	return type != COMPRESSION_NONE && type != COMPRESSION_PRODUCER;
}

enum topic_timestamp_type { TIMESTAMP_CREATE, TIMESTAMP_LOG_APPEND };

/* Bytes of hot.keys: a list for people, looked through at each keyed record. */
#define HOT_KEYS_MAX 1024
/* Bytes of a list of throttled replicas: Kafka's limit for the value of a setting. */
#define THROTTLED_REPLICAS_MAX 32767
/* Bytes of a spelling: enough for any 64-bit number. */
#define SPELLING_MAX 31

struct topic_config {
	uint64_t set; /* bit i: setting i is the topic's own */
	int64_t num_partitions;
	int64_t replication_factor;
	int64_t min_insync_replicas;
	int64_t acks;			       /* enum topic_acks */
	int64_t retention_ms, retention_bytes; /* -1: no bound */
	int64_t segment_bytes, segment_ms;
	int64_t max_message_bytes;
	int64_t timestamp_type;					 /* enum topic_timestamp_type */
	int64_t timestamp_before_max_ms, timestamp_after_max_ms; /* INT64_MAX: no bound */
	int64_t index_interval_bytes;
	char *hot_keys;		/* "a,b", without empty items; NULL: none */
	char *schema;		/* a subject; NULL: values are anything */
	int64_t cleanup_policy; /* enum topic_cleanup */
	int64_t delete_retention_ms, file_delete_delay_ms;
	int64_t compression_type; /* enum topic_compression */
	int64_t zstd_level, unclean_leader_election;
	int64_t min_dirty_ratio; /* of RATIO_ONE */
	int64_t min_compaction_lag_ms, max_compaction_lag_ms;
	int64_t gzip_level, lz4_level, flush_messages, flush_ms;
	char *follower_throttled, *leader_throttled; /* "*" or "0:1,0:2"; NULL: none */
	int64_t local_retention_bytes, local_retention_ms, preallocate;
	int64_t remote_copy_disable, remote_delete_on_disable, remote_storage;
	int64_t segment_index_bytes, segment_jitter_ms, upload_interval_ms;
	int64_t dlq_group_enable, remote_copy_lag_bytes, remote_copy_lag_ms;
	char *spellings[TOPIC_SETTING_CNT]; /* NULL: none */
};

static inline bool topic_config_uploads(const struct topic_config *c)
{
	return c->remote_storage && !c->remote_copy_disable;
}

static_assert(TOPIC_SETTING_CNT <= 64, "struct topic_config.set needs one bit per setting");

/* The table, indexed by enum topic_setting. */
extern const struct setting topic_settings[TOPIC_SETTING_CNT];
/* Of settings that the broker has a default for. */
extern const char *const topic_cleanup_choices[], *const topic_cleanup_aliases[];
extern const char *const topic_compression_choices[];
/* The broker's setting that gives the default, "" where there is none. */
const char *topic_setting_broker_name(enum topic_setting s);

/* One setting to change. */
struct topic_change {
	enum topic_setting setting;
	bool reset;	  /* "name=": back to the default */
	int64_t num;	  /* of num.partitions the default where reset */
	const char *text; /* of a TEXT, borrowed from what was parsed; text_len 0: none */
	size_t text_len;  /* For the other types, the text is the spelling. */
};

/* Whether a broker before wire version 8 would reject or misread the change. */
bool topic_change_is_extended(const struct topic_change *change);
/* Whether the change enables or configures tiered storage, which requires wire version 8. */
bool topic_change_needs_tiering(const struct topic_change *change);
/* Whether the change sets a compression.type that requires wire version 9. */
bool topic_change_has_new_compression(const struct topic_change *change);
/* Gets the change that would set an own setting to its current value. It borrows the text. */
void topic_config_get(const struct topic_config *own, enum topic_setting s,
		      struct topic_change *ret);

/* A setting that stands twice in one write counts once, the last time. */
#define TOPIC_CHANGE_MAX TOPIC_SETTING_CNT

/*
 * Parses what was written to `config`: "name=value" lines, blanks around both trimmed; blank lines
 * and lines that begin with '#' are passed over. All or none: 0 and the changes in table order
 * (*ret_cnt may be 0), or -EINVAL and the sentence for /errors. defaults: the broker's.
 */
MUST_CHECK int topic_config_parse(const char *text, size_t len, const struct topic_config *defaults,
				  struct topic_change ret_changes[TOPIC_CHANGE_MAX],
				  unsigned *ret_cnt, char ret_sentence[SENTENCE_MAX]);
/* Parses a single line in the same way. */
MUST_CHECK int topic_change_parse(const struct setting_line *l, const struct topic_config *defaults,
				  struct topic_change *ret, char ret_sentence[SENTENCE_MAX]);
/*
 * Checks a change that did not come from topic_config_parse() here (but from a stored command)
 * against the table. 0 or -EINVAL with a sentence.
 */
MUST_CHECK int topic_change_check(const struct topic_change *change,
				  char ret_sentence[SENTENCE_MAX]);
/*
 * Applies one checked change to an own config. Of num.partitions only the bit changes; a reset of
 * it clears the bit. Out of memory stops the process (metadata/metadata.h says why).
 */
void topic_config_put(struct topic_config *own, const struct topic_change *change);

/* Kafka's defaults where Kafka has the thing. Nothing is owned. */
void topic_config_defaults(struct topic_config *ret);
/* Own values over defaults; num_partitions is partition_cnt. Borrows own's text until own changes.
 */
void topic_config_merge(const struct topic_config *own, const struct topic_config *defaults,
			uint32_t partition_cnt, struct topic_config *ret);
/*
 * Appends the text of `config`: every setting in force, those that are set first, as lines that
 * topic_config_parse() takes back. (Writing a default back makes it the topic's own.) effective:
 * from topic_config_merge(). Optional settings are left out unless they are set or in effect.
 */
void topic_config_print(const struct topic_config *effective, struct buf *out);
/* The value of a TEXT; NULL: it has none. */
const char *topic_config_text(const struct topic_config *c, enum topic_setting s);
/* Frees the texts of an own config. Takes NULL. */
void topic_config_fini(struct topic_config *own);

#endif
