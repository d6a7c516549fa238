#include "metadata/topic_config.h"
#include "base/fund.h"
#include "base/name.h"

#include <errno.h>
#include <stdlib.h>

#define FIELD(f) .field = offsetof(struct topic_config, f)

#define DAY_MS (24LL * 3600 * 1000)

static const char *const acks_choices[] = { "0", "1", "all", NULL };
static const char *const timestamp_choices[] = { "CreateTime", "LogAppendTime", NULL };
const char *const topic_cleanup_choices[] = { "delete", "compact", "compact,delete", NULL };
const char *const topic_cleanup_aliases[] = { "delete,compact", "compact,delete", NULL };
const char *const topic_compression_choices[] = { "uncompressed", "zstd", NULL };
/* What people bring from Kafka: there is one way to compress here. */
const char *const topic_compression_aliases[] = { "producer", "uncompressed", "gzip",
						  "zstd",     "snappy",	      "zstd",
						  "lz4",      "zstd",	      NULL };
static const char *const false_choices[] = { "false", NULL };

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
			" (EINVAL)" },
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
		.name = "file.delete.delay.ms", .type = SETTING_NUM, .min = 0, .max = 0, .def = 0,
		FIELD(file_delete_delay_ms),
		.help = "Files of deleted segments are removed immediately; reads in progress"
			" are not affected" },
	[TOPIC_COMPRESSION_TYPE] = {
		.name = "compression.type", .type = SETTING_CHOICE,
		.choices = topic_compression_choices, .aliases = topic_compression_aliases,
		.def = COMPRESSION_NONE, FIELD(compression_type),
		.help = "Compression of closed segments; gzip, snappy and lz4 are treated as"
			" zstd, and producer as uncompressed" },
	[TOPIC_ZSTD_LEVEL] = {
		.name = "compression.zstd.level", .type = SETTING_NUM, .min = -131072, .max = 22,
		.def = ZSTD_LEVEL_DEFAULT, FIELD(zstd_level),
		.help = "The zstd compression level; higher levels are slower and compress"
			" better" },
	[TOPIC_UNCLEAN_LEADER_ELECTION] = {
		.name = "unclean.leader.election.enable", .type = SETTING_CHOICE,
		.choices = false_choices, .def = 0, FIELD(unclean_leader_election),
		.help = "Whether an out-of-sync replica can be elected leader automatically" },
	[TOPIC_SCHEMA] = {
		.name = "schema", .type = SETTING_TEXT, .max = TOPIC_NAME_MAX, FIELD(schema),
		.help = "A subject in schemas/; writing a value that is not valid against its"
			" latest version fails with EBADMSG" },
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
};

#define NO_CODEC \
	"not supported, because segments are compressed with zstd; use compression.zstd.level"
#define NOT_HERE "this Kafka setting is not supported"

/* What Kafka or a later build knows. */
static const struct setting_refusal refusals[] = {
	{ "unclean.leader.election.enable", "true",
	  "not supported; to elect an out-of-sync replica, write 'elect TOPIC' to"
	  " cluster/control" },
	{ "compression.gzip.level", NULL, NO_CODEC },
	{ "compression.lz4.level", NULL, NO_CODEC },
	{ "flush.messages", NULL,
	  "this Kafka setting is not supported; call fsync on the partition instead" },
	{ "flush.ms", NULL,
	  "this Kafka setting is not supported; call fsync on the partition instead" },
	{ "follower.replication.throttled.replicas", NULL, NOT_HERE },
	{ "leader.replication.throttled.replicas", NULL, NOT_HERE },
	{ "local.retention.bytes", NULL, NOT_HERE },
	{ "local.retention.ms", NULL, NOT_HERE },
	{ "message.downconversion.enable", NULL, NOT_HERE },
	{ "message.format.version", NULL, NOT_HERE },
	{ "message.timestamp.difference.max.ms", NULL,
	  "deprecated in Kafka; use message.timestamp.before.max.ms and"
	  " message.timestamp.after.max.ms" },
	{ "preallocate", NULL, NOT_HERE },
	{ "remote.storage.enable", NULL, NOT_HERE },
	{ "segment.index.bytes", NULL, NOT_HERE },
	{ "segment.jitter.ms", NULL, NOT_HERE },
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

static int check_text(enum topic_setting setting, const char *text, size_t len,
		      char ret_sentence[SENTENCE_MAX])
{
	if (setting == TOPIC_HOT_KEYS)
		return check_hot_keys(text, len, ret_sentence);
	if (len && topic_name_check_len(text, len))
		return sentence_refuse(ret_sentence, "schema must be a subject name, not \"%.*s\"",
				       (int)MIN(len, (size_t)64), text);
	return 0;
}

static int parse_line(const struct setting_line *l, const struct topic_config *defaults,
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
	uint32_t seen = 0;
	unsigned cnt = 0;
	size_t pos = 0;
	int more, err;

	while ((more = setting_next_line(text, len, &pos, &line, ret_sentence)) > 0) {
		err = parse_line(&line, defaults, &change, ret_sentence);
		if (err)
			return err;
		changes[change.setting] = change;
		seen |= 1U << change.setting;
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
	return 0;
}

static char **text_of(struct topic_config *c, enum topic_setting s)
{
	PRE(topic_settings[s].type == SETTING_TEXT);
	return (char **)((char *)c + topic_settings[s].field);
}

const char *topic_config_text(const struct topic_config *c, enum topic_setting s)
{
	PRE(topic_settings[s].type == SETTING_TEXT);
	return *(char *const *)((const char *)c + topic_settings[s].field);
}

void topic_config_put(struct topic_config *own, const struct topic_change *change)
{
	const struct setting *s = &topic_settings[change->setting];
	bool reset = change->reset;

	PRE(change->setting < TOPIC_SETTING_CNT);
	if (s->type == SETTING_TEXT) {
		char **text = text_of(own, change->setting);

		reset |= !change->text_len;
		free(*text);
		*text = reset ? NULL : fund_strndup(change->text, change->text_len);
	} else if (change->setting != TOPIC_NUM_PARTITIONS) {
		*setting_num(s, own) = reset ? 0 : change->num;
	}
	if (reset)
		own->set &= ~(1U << change->setting);
	else
		own->set |= 1U << change->setting;
}

void topic_config_defaults(struct topic_config *ret)
{
	*ret = (struct topic_config){ 0 };
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		if (topic_settings[i].type != SETTING_TEXT)
			*setting_num(&topic_settings[i], ret) = topic_settings[i].def;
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
	c.hot_keys = own->hot_keys;
	c.schema = own->schema;
	c.num_partitions = partition_cnt;
	c.set = own->set;
	*ret = c;
}

void topic_config_print(const struct topic_config *effective, struct buf *out)
{
	for (unsigned round = 0; round < 2; round++) {
		for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
			const struct setting *s = &topic_settings[i];
			bool is_text = s->type == SETTING_TEXT;

			if ((effective->set >> i & 1) == round)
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
	free(own->hot_keys);
	free(own->schema);
	*own = (struct topic_config){ 0 };
}
