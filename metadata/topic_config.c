#include "metadata/topic_config.h"
#include "base/fund.h"
#include "base/name.h"

#include <errno.h>
#include <stdlib.h>

#define FIELD(f) .field = offsetof(struct topic_config, f)

#define DAY_MS (24LL * 3600 * 1000)
#define NO_EFFECT "Stored for Kafka's tools; has no effect"

static const char *const acks_choices[] = { "0", "1", "all", NULL };
static const char *const timestamp_choices[] = { "CreateTime", "LogAppendTime", NULL };
const char *const topic_cleanup_choices[] = { "delete", "compact", "compact,delete", "none", NULL };
const char *const topic_cleanup_aliases[] = { "delete,compact", "compact,delete", NULL };
const char *const topic_compression_choices[] = { "uncompressed", "zstd", "producer", "gzip",
						  "snappy",	  "lz4",  NULL };

/* clang-format off */
const struct setting topic_settings[TOPIC_SETTING_CNT] = {
	[TOPIC_NUM_PARTITIONS] = {
		.name = "num.partitions", .type = SETTING_NUM, .min = 1, .max = PARTITION_CNT_MAX,
		.def = 1, FIELD(num_partitions),
		.help = "Number of partitions; can be increased but not reduced" },
	[TOPIC_REPLICATION_FACTOR] = {
		.name = "replication.factor", .type = SETTING_NUM, .min = 1, .max = FACTOR_MAX,
		.def = 1, FIELD(replication_factor),
		.help = "Number of replicas of each partition; at most the number of brokers" },
	[TOPIC_MIN_INSYNC_REPLICAS] = {
		.name = "min.insync.replicas", .type = SETTING_NUM, .min = 1, .max = INT32_MAX,
		.def = 1, FIELD(min_insync_replicas),
		.help = "Appends fail with EROFS while fewer than this many replicas are in"
			" sync" },
	[TOPIC_ACKS] = {
		.name = "acks", .type = SETTING_CHOICE, .choices = acks_choices, .def = ACKS_ALL,
		FIELD(acks),
		.help = "When write() returns: with 0, once the records are accepted in memory;"
			" with 1, once the leader has them; with all, once every in-sync replica"
			" has them" },
	[TOPIC_RETENTION_MS] = {
		.name = "retention.ms", .type = SETTING_NUM, .min = -1, .max = INT64_MAX,
		.def = 7 * DAY_MS, FIELD(retention_ms),
		.help = "Delete a segment when its newest record is older than this; -1 means"
			" no limit" },
	[TOPIC_RETENTION_BYTES] = {
		.name = "retention.bytes", .type = SETTING_NUM, .min = -1, .max = INT64_MAX,
		.def = -1, FIELD(retention_bytes),
		.help = "Delete the oldest segments while a partition is larger than this,"
			" counting .data and .meta; -1 means no limit" },
	[TOPIC_SEGMENT_BYTES] = {
		.name = "segment.bytes", .type = SETTING_NUM, .min = 1024,
		.max = SEGMENT_BYTES_MAX, .def = GIB, FIELD(segment_bytes),
		.help = "Start a new segment at this size, counting .data and .meta (the"
			" minimum is 14 in Kafka 3 and 1048576 in Kafka 4)" },
	[TOPIC_SEGMENT_MS] = {
		.name = "segment.ms", .type = SETTING_NUM, .min = 1, .max = INT64_MAX,
		.def = 7 * DAY_MS, FIELD(segment_ms),
		.help = "Start a new segment when the active segment reaches this age" },
	[TOPIC_MAX_MESSAGE_BYTES] = {
		.name = "max.message.bytes", .type = SETTING_NUM, .min = 0,
		.max = MESSAGE_MAX_LIMIT, .def = MESSAGE_MAX_DEFAULT, FIELD(max_message_bytes),
		.help = "Maximum record size; writing a larger record fails with EMSGSIZE" },
	[TOPIC_TIMESTAMP_TYPE] = {
		.name = "message.timestamp.type", .type = SETTING_CHOICE,
		.choices = timestamp_choices, .def = TIMESTAMP_CREATE, FIELD(timestamp_type),
		.help = "Whether a record keeps the producer's timestamp or gets the broker's"
			" time at the append" },
	[TOPIC_TIMESTAMP_BEFORE_MAX_MS] = {
		.name = "message.timestamp.before.max.ms", .type = SETTING_NUM, .min = 0,
		.max = INT64_MAX, .def = INT64_MAX, FIELD(timestamp_before_max_ms),
		.help = "Reject a record whose timestamp is more than this far in the past" },
	[TOPIC_TIMESTAMP_AFTER_MAX_MS] = {
		.name = "message.timestamp.after.max.ms", .type = SETTING_NUM, .min = 0,
		.max = INT64_MAX, .def = INT64_MAX, FIELD(timestamp_after_max_ms),
		.help = "Reject a record whose timestamp is more than this far in the future"
			" (the default is Kafka 3's; Kafka 4 uses 3600000)" },
	[TOPIC_INDEX_INTERVAL_BYTES] = {
		.name = "index.interval.bytes", .type = SETTING_NUM, .min = 0, .max = INT32_MAX,
		.def = INDEX_INTERVAL_BYTES, FIELD(index_interval_bytes),
		.help = "Number of segment bytes between index entries" },
	[TOPIC_HOT_KEYS] = {
		.name = "hot.keys", .type = SETTING_TEXT, .max = HOT_KEYS_MAX, FIELD(hot_keys),
		.help = "Comma-separated keys whose records are spread over all partitions;"
			" these keys lose their ordering guarantee" },
	[TOPIC_CLEANUP_POLICY] = {
		.name = "cleanup.policy", .type = SETTING_CHOICE, .choices = topic_cleanup_choices,
		.aliases = topic_cleanup_aliases, .def = CLEANUP_DELETE, FIELD(cleanup_policy),
		.help = "How old segments are cleaned up: delete removes them; compact keeps"
			" the newest record of each key and rejects records without a key"
			" (EINVAL); none keeps everything" },
	[TOPIC_DELETE_RETENTION_MS] = {
		.name = "delete.retention.ms", .type = SETTING_NUM, .min = 0, .max = INT64_MAX,
		.def = DAY_MS, FIELD(delete_retention_ms),
		.help = "How long tombstones are retained after their first compaction" },
	[TOPIC_MIN_DIRTY_RATIO] = {
		.name = "min.cleanable.dirty.ratio", .type = SETTING_RATIO, .def = RATIO_ONE / 2,
		FIELD(min_dirty_ratio),
		.help = "Compact a partition when this fraction of its closed segments is"
			" uncompacted" },
	[TOPIC_MIN_COMPACTION_LAG_MS] = {
		.name = "min.compaction.lag.ms", .type = SETTING_NUM, .min = 0, .max = INT64_MAX,
		.def = 0, FIELD(min_compaction_lag_ms),
		.help = "Records newer than this are not compacted" },
	[TOPIC_MAX_COMPACTION_LAG_MS] = {
		.name = "max.compaction.lag.ms", .type = SETTING_NUM, .min = 1, .max = INT64_MAX,
		.def = INT64_MAX, FIELD(max_compaction_lag_ms),
		.help = "Records older than this are compacted regardless of"
			" min.cleanable.dirty.ratio" },
	[TOPIC_FILE_DELETE_DELAY_MS] = {
		.name = "file.delete.delay.ms", .type = SETTING_NUM, .min = 0, .max = INT64_MAX,
		.def = 0, FIELD(file_delete_delay_ms),
		.help = "Has no effect; files of deleted segments are removed immediately, and"
			" reads in progress are not affected" },
	[TOPIC_COMPRESSION_TYPE] = {
		.name = "compression.type", .type = SETTING_CHOICE,
		.choices = topic_compression_choices, .def = COMPRESSION_PRODUCER,
		FIELD(compression_type),
		.help = "With producer, batches are stored as Kafka producers compressed them; a"
			" codec keeps only the batches in that codec, and also compresses closed"
			" segments with zstd" },
	[TOPIC_ZSTD_LEVEL] = {
		.name = "compression.zstd.level", .type = SETTING_NUM, .min = -131072, .max = 22,
		.def = ZSTD_LEVEL_DEFAULT, FIELD(zstd_level),
		.help = "The zstd compression level; higher levels are slower and compress"
			" better" },
	[TOPIC_UNCLEAN_LEADER_ELECTION] = {
		.name = "unclean.leader.election.enable", .type = SETTING_CHOICE,
		.choices = setting_booleans, .def = 0, FIELD(unclean_leader_election),
		.help = "Has no effect; an out-of-sync replica is never elected automatically" },
	[TOPIC_SCHEMA] = {
		.name = "schema", .type = SETTING_TEXT, .max = TOPIC_NAME_MAX, FIELD(schema),
		.help = "A subject in schemas/; writing a value that is not valid against its"
			" latest version fails with EBADMSG" },
	[TOPIC_GZIP_LEVEL] = {
		.name = "compression.gzip.level", .type = SETTING_NUM, .min = -1, .max = 9,
		.def = -1, FIELD(gzip_level), .is_nonzero = true, .help = NO_EFFECT },
	[TOPIC_LZ4_LEVEL] = {
		.name = "compression.lz4.level", .type = SETTING_NUM, .min = 1, .max = 17,
		.def = 9, FIELD(lz4_level), .help = NO_EFFECT },
	[TOPIC_FLUSH_MESSAGES] = {
		.name = "flush.messages", .type = SETTING_NUM, .min = 1, .max = INT64_MAX,
		.def = INT64_MAX, FIELD(flush_messages),
		.help = "Sync a partition after this many records; with 1, a record is"
			" acknowledged and visible only when every in-sync replica has synced it" },
	[TOPIC_FLUSH_MS] = {
		.name = "flush.ms", .type = SETTING_NUM, .min = 0, .max = INT64_MAX,
		.def = INT64_MAX, FIELD(flush_ms),
		.help = "Sync a record at this age; the broker does so after 30 s in any case" },
	[TOPIC_FOLLOWER_THROTTLED] = {
		.name = "follower.replication.throttled.replicas", .type = SETTING_TEXT,
		.max = THROTTLED_REPLICAS_MAX, FIELD(follower_throttled), .help = NO_EFFECT },
	[TOPIC_LEADER_THROTTLED] = {
		.name = "leader.replication.throttled.replicas", .type = SETTING_TEXT,
		.max = THROTTLED_REPLICAS_MAX, FIELD(leader_throttled), .help = NO_EFFECT },
	[TOPIC_LOCAL_RETENTION_BYTES] = {
		.name = "local.retention.bytes", .type = SETTING_NUM, .min = -2, .max = INT64_MAX,
		.def = -2, FIELD(local_retention_bytes),
		.help = "With tiered storage, delete uploaded segments from the brokers while a"
			" replica is larger than this; -1 means no limit, and -2 retention.bytes" },
	[TOPIC_LOCAL_RETENTION_MS] = {
		.name = "local.retention.ms", .type = SETTING_NUM, .min = -2, .max = INT64_MAX,
		.def = -2, FIELD(local_retention_ms),
		.help = "With tiered storage, delete an uploaded segment from the brokers when its"
			" newest record is older than this; -1 means no limit, and -2"
			" retention.ms" },
	[TOPIC_PREALLOCATE] = {
		.name = "preallocate", .type = SETTING_CHOICE,
		.choices = setting_booleans, FIELD(preallocate), .help = NO_EFFECT },
	[TOPIC_REMOTE_COPY_DISABLE] = {
		.name = "remote.log.copy.disable", .type = SETTING_CHOICE,
		.choices = setting_booleans, FIELD(remote_copy_disable),
		.help = "Suspend uploads; remote records stay readable" },
	[TOPIC_REMOTE_DELETE_ON_DISABLE] = {
		.name = "remote.log.delete.on.disable", .type = SETTING_CHOICE,
		.choices = setting_booleans, FIELD(remote_delete_on_disable), .help = NO_EFFECT },
	[TOPIC_REMOTE_STORAGE] = {
		.name = "remote.storage.enable", .type = SETTING_CHOICE,
		.choices = setting_booleans, FIELD(remote_storage),
		.help = "Upload records to the object store of the brokers' remote.storage.url" },
	[TOPIC_SEGMENT_INDEX_BYTES] = {
		.name = "segment.index.bytes", .type = SETTING_NUM, .min = 4, .max = INT32_MAX,
		.def = 10 * MIB, FIELD(segment_index_bytes), .help = NO_EFFECT },
	[TOPIC_SEGMENT_JITTER_MS] = {
		.name = "segment.jitter.ms", .type = SETTING_NUM, .min = 0, .max = INT64_MAX,
		.def = 0, FIELD(segment_jitter_ms), .help = NO_EFFECT },
	[TOPIC_UPLOAD_INTERVAL_MS] = {
		.name = "remote.upload.interval.ms", .type = SETTING_NUM, .min = 1,
		.max = INT64_MAX, .def = DAY_MS / 24, FIELD(upload_interval_ms),
		.help = "With tiered storage, upload new records at least this often" },
	[TOPIC_DLQ_GROUP_ENABLE] = {
		.name = "errors.deadletterqueue.group.enable", .type = SETTING_CHOICE,
		.choices = setting_booleans, FIELD(dlq_group_enable), .help = NO_EFFECT },
	[TOPIC_REMOTE_COPY_LAG_BYTES] = {
		.name = "remote.copy.lag.bytes", .type = SETTING_NUM, .min = -1, .max = INT64_MAX,
		.def = -1, FIELD(remote_copy_lag_bytes), .help = NO_EFFECT },
	[TOPIC_REMOTE_COPY_LAG_MS] = {
		.name = "remote.copy.lag.ms", .type = SETTING_NUM, .min = -1, .max = INT64_MAX,
		.def = 0, FIELD(remote_copy_lag_ms), .help = NO_EFFECT },
};

static const char *const broker_names[TOPIC_SETTING_CNT] = {
	[TOPIC_NUM_PARTITIONS] = "num.partitions",
	[TOPIC_REPLICATION_FACTOR] = "default.replication.factor",
	[TOPIC_MIN_INSYNC_REPLICAS] = "min.insync.replicas",
	[TOPIC_RETENTION_MS] = "log.retention.ms",
	[TOPIC_RETENTION_BYTES] = "log.retention.bytes",
	[TOPIC_SEGMENT_BYTES] = "log.segment.bytes",
	[TOPIC_SEGMENT_MS] = "log.roll.ms",
	[TOPIC_MAX_MESSAGE_BYTES] = "message.max.bytes",
	[TOPIC_TIMESTAMP_TYPE] = "log.message.timestamp.type",
	[TOPIC_TIMESTAMP_BEFORE_MAX_MS] = "log.message.timestamp.before.max.ms",
	[TOPIC_TIMESTAMP_AFTER_MAX_MS] = "log.message.timestamp.after.max.ms",
	[TOPIC_INDEX_INTERVAL_BYTES] = "log.index.interval.bytes",
	[TOPIC_CLEANUP_POLICY] = "log.cleanup.policy",
	[TOPIC_DELETE_RETENTION_MS] = "log.cleaner.delete.retention.ms",
	[TOPIC_MIN_DIRTY_RATIO] = "log.cleaner.min.cleanable.ratio",
	[TOPIC_MIN_COMPACTION_LAG_MS] = "log.cleaner.min.compaction.lag.ms",
	[TOPIC_MAX_COMPACTION_LAG_MS] = "log.cleaner.max.compaction.lag.ms",
	[TOPIC_COMPRESSION_TYPE] = "compression.type",
	[TOPIC_ZSTD_LEVEL] = "compression.zstd.level",
	[TOPIC_FLUSH_MESSAGES] = "log.flush.interval.messages",
	[TOPIC_FLUSH_MS] = "log.flush.interval.ms",
};

#define NOT_HERE "this setting was removed in Kafka 4"

/* What Kafka or a later build knows. */
static const struct setting_refusal refusals[] = {
	{ "max.decompressed.message.bytes", NULL,
	  "not supported; the limit on decompressed batches is the same for all topics" },
	{ "message.downconversion.enable", NULL, NOT_HERE },
	{ "message.format.version", NULL, NOT_HERE },
	{ "message.timestamp.difference.max.ms", NULL,
	  "deprecated in Kafka; use message.timestamp.before.max.ms and"
	  " message.timestamp.after.max.ms" },
};
/* clang-format on */

const char *topic_setting_broker_name(enum topic_setting s)
{
	PRE(s < TOPIC_SETTING_CNT);
	return broker_names[s] ? broker_names[s] : "";
}

/* A list without empty items: "a,,b" would be a hot empty key, which nobody means. */
static int check_hot_keys(const char *text, size_t len, char ret_sentence[SENTENCE_MAX])
{
	if (len > HOT_KEYS_MAX)
		return sentence_refuse(ret_sentence, "hot.keys is limited to %d bytes",
				       HOT_KEYS_MAX);
	for (size_t i = 0; i <= len && len; i++) {
		bool ends = i == len || text[i] == ',';

		if (ends && (!i || text[i - 1] == ','))
			return sentence_refuse(ret_sentence, "hot.keys contains an empty key");
		if (i < len && (text[i] == '\n' || !text[i]))
			return sentence_refuse(ret_sentence,
					       "hot.keys contains a line feed or NUL");
	}
	return 0;
}

/* Either "*", or pairs of the form PARTITION:BROKER that are separated by commas. */
static bool is_replica_list(const char *text, size_t len)
{
	char separator = ':';
	bool has_digit = false;

	if (!len || (len == 1 && *text == '*'))
		return true;
	for (size_t i = 0; i < len; i++) {
		bool is_digit = text[i] >= '0' && text[i] <= '9';

		if (!is_digit && (!has_digit || text[i] != separator))
			return false;
		if (!is_digit)
			separator = separator == ':' ? ',' : ':';
		has_digit = is_digit;
	}
	return has_digit && separator == ',';
}

static bool is_spelling(const char *text, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (text[i] <= ' ' || text[i] > '~')
			return false;
	return len <= SPELLING_MAX;
}

static int check_text(enum topic_setting setting, const char *text, size_t len,
		      char ret_sentence[SENTENCE_MAX])
{
	if (setting == TOPIC_HOT_KEYS)
		return check_hot_keys(text, len, ret_sentence);
	if (setting != TOPIC_SCHEMA) {
		if (len <= THROTTLED_REPLICAS_MAX && is_replica_list(text, len))
			return 0;
		return sentence_refuse(ret_sentence,
				       "%s must be * or a list of PARTITION:BROKER, of at most %d "
				       "bytes",
				       topic_settings[setting].name, THROTTLED_REPLICAS_MAX);
	}
	if (len && topic_name_check_len(text, len))
		return sentence_refuse(ret_sentence, "schema must be a subject name, not \"%.*s\"",
				       (int)MIN(len, (size_t)64), text);
	return 0;
}

int topic_change_parse(const struct setting_line *l, const struct topic_config *defaults,
		       struct topic_change *ret, char ret_sentence[SENTENCE_MAX])
{
	int idx = setting_find(topic_settings, TOPIC_SETTING_CNT, l->name, l->name_len);
	const struct setting_refusal *r;
	struct topic_change c = { 0 };
	int err;

	if (idx < 0)
		return setting_refuse_unknown(topic_settings, TOPIC_SETTING_CNT, refusals,
					      ARRAY_CNT(refusals), l->name, l->name_len,
					      ret_sentence);
	r = setting_find_refusal(refusals, ARRAY_CNT(refusals), l->name, l->name_len, l->value,
				 l->value_len);
	if (r)
		return sentence_refuse(ret_sentence, "%s=%s: %s", r->name, r->value, r->why);
	c.setting = (enum topic_setting)idx;
	c.reset = !l->value_len;
	if (c.reset) {
		if (c.setting == TOPIC_NUM_PARTITIONS)
			c.num = defaults->num_partitions;
		*ret = c;
		return 0;
	}
	if (topic_settings[idx].type == SETTING_TEXT) {
		c.text = l->value;
		c.text_len = l->value_len;
		err = check_text(c.setting, c.text, c.text_len, ret_sentence);
	} else {
		err = setting_parse(&topic_settings[idx], l->value, l->value_len, &c.num,
				    ret_sentence);
	}
	if (!err)
		*ret = c;
	return err;
}

int topic_config_parse(const char *text, size_t len, const struct topic_config *defaults,
		       struct topic_change ret_changes[TOPIC_CHANGE_MAX], unsigned *ret_cnt,
		       char ret_sentence[SENTENCE_MAX])
{
	struct topic_change changes[TOPIC_SETTING_CNT], change;
	struct setting_line line;
	uint64_t seen = 0;
	unsigned cnt = 0;
	size_t pos = 0;
	int more, err;

	while ((more = setting_next_line(text, len, &pos, &line, ret_sentence)) > 0) {
		err = topic_change_parse(&line, defaults, &change, ret_sentence);
		if (err)
			return err;
		changes[change.setting] = change;
		seen |= 1ULL << change.setting;
	}
	if (more < 0)
		return more;
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		if (seen >> i & 1)
			ret_changes[cnt++] = changes[i];
	*ret_cnt = cnt;
	return 0;
}

int topic_change_check(const struct topic_change *change, char ret_sentence[SENTENCE_MAX])
{
	const struct setting *s;

	if ((unsigned)change->setting >= TOPIC_SETTING_CNT)
		return sentence_refuse(ret_sentence, "no such setting");
	s = &topic_settings[change->setting];
	if (s->type == SETTING_TEXT)
		return check_text(change->setting, change->text, change->text_len, ret_sentence);
	if (change->reset && change->setting != TOPIC_NUM_PARTITIONS)
		return 0;
	if (!setting_is_valid(s, change->num))
		return sentence_refuse(ret_sentence, "%s: %lld is out of range", s->name,
				       (long long)change->num);
	if (!is_spelling(change->text, change->text_len))
		return sentence_refuse(ret_sentence, "%s: invalid spelling", s->name);
	return 0;
}

bool topic_change_is_extended(const struct topic_change *change)
{
	enum topic_setting s = change->setting;

	if (topic_setting_is_optional(s))
		return true;
	if (change->reset || topic_settings[s].type == SETTING_TEXT)
		return false;
	if (s == TOPIC_FILE_DELETE_DELAY_MS || s == TOPIC_UNCLEAN_LEADER_ELECTION)
		return change->num || change->text_len;
	return change->text_len || (s == TOPIC_CLEANUP_POLICY && change->num == CLEANUP_NONE);
}

bool topic_change_needs_tiering(const struct topic_change *change)
{
	return change->setting == TOPIC_UPLOAD_INTERVAL_MS ||
	       (change->setting == TOPIC_REMOTE_STORAGE && !change->reset && change->num);
}

bool topic_change_has_new_compression(const struct topic_change *change)
{
	return change->setting == TOPIC_COMPRESSION_TYPE && !change->reset &&
	       change->num > COMPRESSION_ZSTD;
}

/* The value of a TEXT, or the spelling of any other setting. */
static char **text_of(struct topic_config *c, enum topic_setting s)
{
	if (topic_settings[s].type != SETTING_TEXT)
		return &c->spellings[s];
	return (char **)((char *)c + topic_settings[s].field);
}

const char *topic_config_text(const struct topic_config *c, enum topic_setting s)
{
	PRE(topic_settings[s].type == SETTING_TEXT);
	return *(char *const *)((const char *)c + topic_settings[s].field);
}

void topic_config_get(const struct topic_config *own, enum topic_setting s,
		      struct topic_change *ret)
{
	bool is_text = topic_settings[s].type == SETTING_TEXT;
	const char *text = is_text ? topic_config_text(own, s) : own->spellings[s];

	*ret = (struct topic_change){ .setting = s,
				      .num = is_text ? 0 : setting_get_num(&topic_settings[s], own),
				      .text = text,
				      .text_len = text ? strlen(text) : 0 };
}

void topic_config_put(struct topic_config *own, const struct topic_change *change)
{
	const struct setting *s = &topic_settings[change->setting];
	bool reset = change->reset || (s->type == SETTING_TEXT && !change->text_len);
	char **text = text_of(own, change->setting);

	PRE(change->setting < TOPIC_SETTING_CNT);
	free(*text);
	*text = reset || !change->text_len ? NULL : fund_strndup(change->text, change->text_len);
	if (s->type != SETTING_TEXT && change->setting != TOPIC_NUM_PARTITIONS)
		*setting_num(s, own) = reset ? 0 : change->num;
	if (reset)
		own->set &= ~(1ULL << change->setting);
	else
		own->set |= 1ULL << change->setting;
}

void topic_config_defaults(struct topic_config *ret)
{
	*ret = (struct topic_config){ 0 };
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		if (topic_settings[i].type != SETTING_TEXT)
			*setting_num(&topic_settings[i], ret) = topic_settings[i].def;
}

/* Interprets a compression.type that was stored as a spelling. The spelling "producer" used to
 * guarantee plain values on disk, so it takes effect only if that is also the broker's default. */
static void apply_spelled_compression(struct topic_config *c, int64_t default_type)
{
	const char *spelling = c->spellings[TOPIC_COMPRESSION_TYPE];

	for (int64_t type = 0; spelling && topic_compression_choices[type]; type++)
		if (!strcmp(spelling, topic_compression_choices[type]) &&
		    (type != COMPRESSION_PRODUCER || type == default_type))
			c->compression_type = type;
}

void topic_config_merge(const struct topic_config *own, const struct topic_config *defaults,
			uint32_t partition_cnt, struct topic_config *ret)
{
	struct topic_config c = *defaults;

	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
		const struct setting *s = &topic_settings[i];

		if (own->set >> i & 1 && s->type != SETTING_TEXT)
			*setting_num(s, &c) = setting_get_num(s, own);
	}
	memcpy(c.spellings, own->spellings, sizeof(c.spellings));
	apply_spelled_compression(&c, defaults->compression_type);
	c.hot_keys = own->hot_keys;
	c.schema = own->schema;
	c.follower_throttled = own->follower_throttled;
	c.leader_throttled = own->leader_throttled;
	c.num_partitions = partition_cnt;
	c.set = own->set;
	*ret = c;
}

static bool is_in_effect(const struct topic_config *c, enum topic_setting s)
{
	if (s == TOPIC_LOCAL_RETENTION_BYTES || s == TOPIC_LOCAL_RETENTION_MS ||
	    s == TOPIC_UPLOAD_INTERVAL_MS)
		return c->remote_storage;
	if (s == TOPIC_FLUSH_MESSAGES || s == TOPIC_FLUSH_MS)
		return setting_get_num(&topic_settings[s], c) != INT64_MAX;
	return !topic_setting_is_optional(s);
}

void topic_config_print(const struct topic_config *effective, struct buf *out)
{
	for (unsigned round = 0; round < 2; round++) {
		for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
			const struct setting *s = &topic_settings[i];
			bool is_text = s->type == SETTING_TEXT;

			if ((effective->set >> i & 1) == round ||
			    (round && !is_in_effect(effective, i)))
				continue;
			setting_print(s, is_text ? 0 : setting_get_num(s, effective),
				      is_text ? topic_config_text(effective, i) : NULL, out);
		}
	}
}

void topic_config_fini(struct topic_config *own)
{
	if (!own)
		return;
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		free(*text_of(own, i));
	*own = (struct topic_config){ 0 };
}
