/*
 * The configuration of topics: the table of names (Kafka's), their values, and the text of a
 * topic's `config` file.
 *
 * Three kinds of struct topic_config, one type:
 *   - *defaults*: every field has a value, from the broker's configuration (daemon/config/config.h)
 * or topic_config_defaults(); set is 0.
 *   - a topic's *own*: only the fields marked in set have a value, the others are 0. It owns
 *     its text and is kept in the metadata (raft/metadata/metadata.h).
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

#include "raft/metadata/setting_table.h"
#include "raft/metadata/versions/table.h"

enum topic_setting { TOPIC_SETTINGS(SETTING_ID, SETTING_ID, SETTING_ID) TOPIC_SETTING_CNT };

/* `config` lists these settings only if they are set or in effect. */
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

enum topic_resumable { RESUMABLE_AUTO, RESUMABLE_ZERO, RESUMABLE_MANUAL };
enum topic_storage { STORAGE_LINES, STORAGE_BATCHES };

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
	bool set[TOPIC_SETTING_CNT]; /* the settings that are the topic's own */
	TOPIC_SETTINGS(SETTING_NUM_FIELD, SETTING_TEXT_FIELD, SETTING_NUM_FIELD)
	char *spellings[TOPIC_SETTING_CNT]; /* NULL: none */
};

static inline bool topic_config_uploads(const struct topic_config *c)
{
	return c->remote_storage && !c->remote_copy_disable;
}

static_assert(TOPIC_SETTING_CNT <= UINT8_MAX, "the metadata stores their count in a byte");

/* The table, indexed by enum topic_setting. */
extern const struct setting topic_settings[TOPIC_SETTING_CNT];
extern const struct setting_rules topic_rules;
/* Of settings that the broker has a default for. */
extern const char *const topic_cleanup_choices[], *const topic_cleanup_aliases[];
extern const char *const topic_compression_choices[];
/* The broker's setting that gives the default, "" where there is none. */
const char *topic_setting_broker_name(enum topic_setting s);

/* Whether a broker before wire version 8 would reject or misread the change. */
bool topic_change_is_extended(const struct setting_change *change);
/* Whether the change enables or configures tiered storage, which requires wire version 8. */
bool topic_change_needs_tiering(const struct setting_change *change);
/* Whether the change sets a compression.type that requires wire version 9. */
bool topic_change_has_new_compression(const struct setting_change *change);
/* Gets the change that would set an own setting to its current value. It borrows the text. */
void topic_config_get(const struct topic_config *own, enum topic_setting s,
		      struct setting_change *ret);

/* A setting that stands twice in one write counts once, the last time. */
#define TOPIC_CHANGE_MAX TOPIC_SETTING_CNT

/*
 * Parses what was written to `config`: "name=value" lines, blanks around both trimmed; blank lines
 * and lines that begin with '#' are passed over. All or none: 0 and the changes in table order
 * (*ret_cnt may be 0), or -EINVAL and the sentence for /errors. defaults: the broker's.
 */
MUST_CHECK int topic_config_parse(const char *text, size_t len, const struct topic_config *defaults,
				  struct setting_change ret_changes[TOPIC_CHANGE_MAX],
				  unsigned *ret_cnt, char ret_sentence[SENTENCE_MAX]);
/* Parses a single line in the same way. */
MUST_CHECK int topic_change_parse(const struct setting_line *l, const struct topic_config *defaults,
				  struct setting_change *ret, char ret_sentence[SENTENCE_MAX]);
/*
 * Checks a change that did not come from topic_config_parse() here (but from a stored command)
 * against the table. 0 or -EINVAL with a sentence.
 */
MUST_CHECK int topic_change_check(const struct setting_change *change,
				  char ret_sentence[SENTENCE_MAX]);
/*
 * Applies one checked change to an own config. Of num.partitions only the bit changes; a reset of
 * it clears the bit. Out of memory stops the process (raft/metadata/metadata.h says why).
 */
void topic_config_put(struct topic_config *own, const struct setting_change *change);

/* Kafka's defaults where Kafka has the thing. Nothing is owned. */
void topic_config_defaults(struct topic_config *ret);
/* Own values over defaults; num_partitions is partition_cnt. Borrows own's text until own changes.
 */
void topic_config_merge(const struct topic_config *own, const struct topic_config *defaults,
			uint32_t partition_cnt, struct topic_config *ret);
/*
 * Appends the text of `config`: every setting in force, those that are set first, as lines that
 * topic_config_parse() takes back. effective: from topic_config_merge(). Optional settings
 * are left out unless they are set or in effect.
 */
void topic_config_print(const struct topic_config *effective, struct buf *out);
/* The value of a TEXT; NULL: it has none. */
const char *topic_config_text(const struct topic_config *c, enum topic_setting s);
/* Frees the texts of an own config. Takes NULL. */
void topic_config_fini(struct topic_config *own);
/* Like topic_name_check_len(), but also accepts "%2F", which stands for a slash. */
MUST_CHECK int subject_name_check(const char *name, size_t len);

#endif
