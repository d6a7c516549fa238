#include "daemon/config/config.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define FIELD(f) .field = offsetof(struct config, f)

#define HOUR_MS (3600LL * 1000)
#define MINUTE_MS (60LL * 1000)

/* Most bytes of a --config file: some hundred settings with long comments. */
#define CONFIG_FILE_MAX (1024U * 1024U)

/* The broker's view of a day is bounded so that hours and minutes fit into milliseconds. */
#define HOURS_MAX INT32_MAX

static const char *const finalize_choices[] = { "auto", "manual", NULL };
static const char *const auto_choices[] = { "false", "true", "auto", NULL };
static const char *const timestamp_choices[] = { "CreateTime", "LogAppendTime", NULL };
/* The one setting whose value is no number here: a list, kept as bits. */
#define REFUSE_NAME "io.refuse"

/* clang-format off */
static const struct setting settings[] = {
	{ "num.partitions", SETTING_NUM, 1, PARTITION_CNT_MAX, 1, NULL, FIELD(num_partitions),
	  "default number of partitions for a new topic" },
	{ "default.replication.factor", SETTING_NUM, 1, FACTOR_MAX, 1, NULL,
	  FIELD(replication_factor),
	  "replicas of a new topic; if unset or 1, one on each broker, up to 3" },
	{ "auto.create.topics.enable", SETTING_CHOICE, 0, 0, 1, setting_booleans,
	  FIELD(auto_create_topics),
	  "whether a Kafka client creates a missing topic by requesting its metadata" },
	{ "delete.topic.enable", SETTING_CHOICE, 0, 0, 1, setting_booleans, FIELD(deletes_topics),
	  "whether topics can be deleted; false also binds root" },
	{ "allow.everyone.if.no.acl.found", SETTING_CHOICE, 0, 0, 1, setting_booleans,
	  FIELD(allows_everyone), "whether the mode bits for others grant permissions" },
	{ "mount.kernel.permissions", SETTING_CHOICE, 0, 0, KERNEL_CHECKS_AUTO,
	  auto_choices, FIELD(kernel_checks),
	  "whether the kernel also checks the mode bits, which overrides allow rules" },
	{ "min.insync.replicas", SETTING_NUM, 1, INT32_MAX, 1, NULL, FIELD(min_insync_replicas),
	  "in-sync replicas that an append requires; ignored in a cluster" },
	{ "log.retention.ms", SETTING_NUM, -1, INT64_MAX, -1, NULL, FIELD(retention_ms),
	  "delete segments older than this (-1: never); if unset,"
	  " log.retention.minutes applies", .is_nonzero = true },
	{ "log.retention.minutes", SETTING_NUM, -1, INT32_MAX, -1, NULL,
	  FIELD(retention_minutes),
	  "retention time in minutes; if unset, log.retention.hours applies",
	  .is_nonzero = true },
	{ "log.retention.hours", SETTING_NUM, -1, HOURS_MAX, 168, NULL, FIELD(retention_hours),
	  "retention time in hours", .is_nonzero = true },
	{ "log.retention.bytes", SETTING_NUM, -1, INT64_MAX, -1, NULL, FIELD(retention_bytes),
	  "delete the oldest segments while a partition is larger than this (-1: no limit)" },
	{ "log.retention.check.interval.ms", SETTING_NUM, 1, INT64_MAX, 300000, NULL,
	  FIELD(retention_check_ms), "interval between retention checks" },
	{ "log.segment.bytes", SETTING_NUM, 1024, SEGMENT_BYTES_MAX, GIB, NULL,
	  FIELD(segment_bytes), "start a new segment at this size" },
	{ "log.roll.ms", SETTING_NUM, 1, INT64_MAX, 168 * HOUR_MS, NULL, FIELD(roll_ms),
	  "start a new segment at this age; if unset, log.roll.hours applies" },
	{ "log.roll.hours", SETTING_NUM, 1, HOURS_MAX, 168, NULL, FIELD(roll_hours),
	  "maximum segment age in hours" },
	{ "log.flush.interval.messages", SETTING_NUM, 1, INT64_MAX, INT64_MAX, NULL,
	  FIELD(flush_messages),
	  "sync a partition after this many records (1: before each acknowledgment)" },
	{ "log.flush.interval.ms", SETTING_NUM, 0, INT64_MAX, INT64_MAX, NULL, FIELD(flush_ms),
	  "sync a record at this age, and after 30 s in any case" },
	{ "message.max.bytes", SETTING_NUM, 0, MESSAGE_MAX_LIMIT, MESSAGE_MAX_DEFAULT, NULL,
	  FIELD(message_max_bytes), "maximum size of a record" },
	{ "log.index.interval.bytes", SETTING_NUM, 0, INT32_MAX, INDEX_INTERVAL_BYTES, NULL,
	  FIELD(index_interval_bytes), "bytes of a segment per index entry" },
	{ "log.message.timestamp.type", SETTING_CHOICE, 0, 0, TIMESTAMP_CREATE,
	  timestamp_choices, FIELD(timestamp_type),
	  "whether a record's timestamp comes from the producer or the broker" },
	{ "log.message.timestamp.before.max.ms", SETTING_NUM, 0, INT64_MAX, INT64_MAX, NULL,
	  FIELD(timestamp_before_max_ms), "how far in the past a producer's timestamp may be" },
	{ "log.message.timestamp.after.max.ms", SETTING_NUM, 0, INT64_MAX, INT64_MAX, NULL,
	  FIELD(timestamp_after_max_ms), "how far in the future a producer's timestamp may be" },
	{ "log.cleanup.policy", SETTING_CHOICE, 0, 0, CLEANUP_DELETE, topic_cleanup_choices,
	  FIELD(cleanup_policy), "whether old segments are deleted, compacted or both",
	  .aliases = topic_cleanup_aliases },
	{ "log.cleaner.delete.retention.ms", SETTING_NUM, 0, INT64_MAX, 24 * HOUR_MS, NULL,
	  FIELD(delete_retention_ms), "how long compaction keeps tombstones" },
	{ "log.cleaner.min.cleanable.ratio", SETTING_RATIO, 0, 0, RATIO_ONE / 2, NULL,
	  FIELD(min_dirty_ratio), "compact a partition when this fraction of it is uncompacted" },
	{ "log.cleaner.min.compaction.lag.ms", SETTING_NUM, 0, INT64_MAX, 0, NULL,
	  FIELD(min_compaction_lag_ms), "minimum age of a record before it can be compacted" },
	{ "log.cleaner.max.compaction.lag.ms", SETTING_NUM, 1, INT64_MAX, INT64_MAX, NULL,
	  FIELD(max_compaction_lag_ms),
	  "compact records older than this regardless of the uncompacted fraction" },
	{ "compression.type", SETTING_CHOICE, 0, 0, COMPRESSION_PRODUCER, topic_compression_choices,
	  FIELD(compression_type),
	  "how records are stored; a cluster from an older release defaults to uncompressed" },
	{ "compression.zstd.level", SETTING_NUM, -131072, 22, ZSTD_LEVEL_DEFAULT, NULL,
	  FIELD(zstd_level), "zstd compression level" },
	{ "log.cleaner.backoff.ms", SETTING_NUM, 1, INT64_MAX, 15000, NULL,
	  FIELD(clean_check_ms),
	  "interval between checks for segments to compact or compress" },
	{ "log.cleaner.dedupe.buffer.size", SETTING_NUM, 64 * KIB, 32 * GIB, 128 * MIB, NULL,
	  FIELD(clean_map_bytes),
	  "memory for keys during compaction; if they do not fit, it takes several passes" },
	{ "log.scrub.interval.ms", SETTING_NUM, 0, INT64_MAX, 7 * 24 * HOUR_MS, NULL,
	  FIELD(scrub_ms),
	  "check each closed segment for corruption once per interval (0: never)" },
	{ "request.timeout.ms", SETTING_NUM, 1, INT32_MAX, 30000, NULL,
	  FIELD(request_timeout_ms), "how long a call waits for other brokers or a restart" },
	{ "replica.lag.time.max.ms", SETTING_NUM, 1, INT32_MAX, 10000, NULL,
	  FIELD(replica_lag_ms), "remove a replica from the ISR after it lags for this long" },
	{ "replica.compression.enable", SETTING_CHOICE, 0, 0, COMPRESS_BETWEEN_RACKS, auto_choices,
	  FIELD(replica_compression),
	  "whether records are compressed for other brokers (auto: for those in another rack)" },
	{ "trash.retention.ms", SETTING_NUM, 0, INT64_MAX, 24 * HOUR_MS, NULL,
	  FIELD(trash_retention_ms),
	  "how long a deleted topic or group can be restored (0: no trash)" },
	{ "trash.max.disk.percent", SETTING_NUM, 0, 100, 80, NULL, FIELD(trash_disk_percent),
	  "purge deleted topics early if the disk is fuller than this" },
	{ "upgrade.finalize", SETTING_CHOICE, 0, 0, 0, finalize_choices, FIELD(finalizes_manually),
	  "whether new formats are enabled automatically, which prevents a downgrade" },
	{ "broker.session.timeout.ms", SETTING_NUM, 100, INT32_MAX, 3000, NULL,
	  FIELD(session_timeout_ms), "consider a broker dead after this long without a heartbeat" },
	{ "auto.leader.rebalance.enable", SETTING_CHOICE, 0, 0, 1, setting_booleans,
	  FIELD(auto_leader_rebalance),
	  "whether a preferred replica leads again after it returns" },
	{ "leader.rebalance.delay.ms", SETTING_NUM, 0, INT32_MAX, 5000, NULL,
	  FIELD(leader_delay_ms), "how long a broker must be up before leadership returns to it" },
	{ "rebalance.interval.ms", SETTING_NUM, 0, INT64_MAX, 0, NULL,
	  FIELD(rebalance_interval_ms),
	  "interval between checks that rebalance an uneven cluster (0: never)" },
	{ "rebalance.max.moves", SETTING_NUM, 1, 1024, 100, NULL, FIELD(rebalance_moves),
	  "a rebalance starts no move while this many partitions are moving" },
	{ "leader.replication.throttled.rate", SETTING_NUM, 0, INT64_MAX, INT64_MAX, NULL,
	  FIELD(leader_rate),
	  "bytes per second that a broker sends for moves; unlimited if unset" },
	{ "follower.replication.throttled.rate", SETTING_NUM, 0, INT64_MAX, INT64_MAX, NULL,
	  FIELD(follower_rate),
	  "bytes per second that a broker receives for moves; unlimited if unset" },
	{ "journal.bytes", SETTING_NUM, 0, 16 * GIB, 64 * MIB, NULL, FIELD(journal_bytes),
	  "size of the journal, which speeds up fsync of small appends (0: no journal)" },
	{ "disk.reserve.percent", SETTING_NUM, 0, 90, 2, NULL, FIELD(disk_reserve_percent),
	  "appends fail with ENOSPC while less than this percentage of the disk is free" },
	{ "disk.reserve.bytes", SETTING_NUM, 0, INT64_MAX, 64 * MIB, NULL,
	  FIELD(disk_reserve_bytes),
	  "appends fail with ENOSPC while fewer bytes than this are free" },
	{ "io.threads", SETTING_NUM, 0, 64, 0, NULL, FIELD(io_threads),
	  "threads for blocking disk calls (0: one per core, from 4 to 16)" },
	{ "memory.budget.bytes", SETTING_NUM, 0, INT64_MAX, 0, NULL, FIELD(memory_bytes),
	  "memory for requests, responses and groups (0: half of the machine or cgroup)" },
	{ "coordinator.state.byte.rate", SETTING_NUM, 0, INT64_MAX, 64 * MIB, NULL,
	  FIELD(state_byte_rate),
	  "bytes of group and transaction state per user and second (0: no limit)" },
	{ "offsets.topic.num.partitions", SETTING_NUM, 1, PARTITION_CNT_MAX, 50, NULL,
	  FIELD(offsets_partitions),
	  "number of partitions that __consumer_offsets is created with" },
	{ "offsets.topic.segment.bytes", SETTING_NUM, 1024, SEGMENT_BYTES_MAX, 4 * MIB, NULL,
	  FIELD(offsets_segment_bytes),
	  "segment size of __consumer_offsets; small segments compact and load sooner" },
	{ "offsets.retention.minutes", SETTING_NUM, 1, INT32_MAX, 10080, NULL,
	  FIELD(offsets_retention_minutes),
	  "how long the offsets of a group without members are kept" },
	{ "offsets.retention.check.interval.ms", SETTING_NUM, 1, INT64_MAX, 600000, NULL,
	  FIELD(offsets_retention_check_ms), "interval between checks for expired offsets" },
	{ "group.initial.rebalance.delay.ms", SETTING_NUM, 0, INT32_MAX, 0, NULL,
	  FIELD(initial_rebalance_delay_ms),
	  "how long an empty classic Kafka group waits for more members" },
	{ "producer.id.expiration.ms", SETTING_NUM, 1, INT64_MAX, 604800000, NULL,
	  FIELD(producer_expiration_ms),
	  "forget a resumable or idempotent producer after it is idle for this long" },
	{ "remote.check.interval.ms", SETTING_NUM, 0, INT32_MAX, 60000, NULL,
	  FIELD(remote_check_ms), "time between the background checks of two objects; 0: never" },
	{ "remote.shutdown.timeout.ms", SETTING_NUM, 0, INT32_MAX, 10000, NULL,
	  FIELD(remote_shutdown_ms), "how long a shutdown may take to complete the backup" },
	{ "remote.snapshot.interval.ms", SETTING_NUM, 1, INT64_MAX, 60000, NULL,
	  FIELD(snapshot_interval_ms), "shortest time between two snapshots in the object store" },
	{ "remote.snapshot.retention.ms", SETTING_NUM, 0, INT64_MAX, 86400000, NULL,
	  FIELD(snapshot_retention_ms), "how long a superseded snapshot and its objects are kept" },
	{ "transaction.timeout.ms", SETTING_NUM, 1, INT32_MAX, 900000, NULL,
	  FIELD(transaction_timeout_ms), "maximum timeout.ms that a transaction may request" },
	{ "transaction.buffer.bytes", SETTING_NUM, 1, 512 * MIB, 64 * MIB, NULL,
	  FIELD(transaction_bytes), "memory for a user's uncommitted transactions" },
	{ "transactional.id.expiration.ms", SETTING_NUM, 1, INT64_MAX, 604800000, NULL,
	  FIELD(transactional_id_expiration_ms),
	  "remove a transactional ID after this long without a session" },
};

static const struct { const char *name; unsigned bit; } refusables[] = {
	{ "io_uring", REFUSE_IO_URING },
	{ "o_direct", REFUSE_O_DIRECT },
	{ "splice", REFUSE_SPLICE },
	{ "supervisor", REFUSE_SUPERVISOR },
};

static const struct setting_refusal refusals[] = {
	{ "log.dir", NULL, "use --data instead" },
	{ "log.dirs", NULL, "use --data instead" },
	{ "node.id", NULL, "use --node instead" },
	{ "broker.id", NULL, "use --node instead" },
	{ "broker.rack", NULL, "use --rack instead" },
	{ "listeners", NULL, "use --kafka for clients and --listen for brokers instead" },
	{ "advertised.listeners", NULL, "use --advertise instead" },
	{ "controller.quorum.voters", NULL, "use --cluster instead" },
	{ "unclean.leader.election.enable", NULL,
	  "to elect an out-of-sync replica, write 'elect TOPIC' to cluster/control" },
	{ "log.cleaner.enable", NULL, "compaction is controlled by cleanup.policy" },
	{ "log.cleaner.threads", NULL, "one partition is compacted at a time" },
	{ "log.flush.scheduler.interval.ms", NULL, "log.flush.interval.ms needs no scheduler" },
};
/* clang-format on */

static_assert(ARRAY_CNT(settings) <= 64, "struct config.set has a bit for each");

static bool is_set(const struct config *c, const char *name)
{
	int idx = setting_find(settings, ARRAY_CNT(settings), name, strlen(name));

	ASSERT(idx >= 0);
	return c->set >> idx & 1;
}

/*
 * Settings that Kafka leaves without a value unless somebody gives one; what counts then is another
 * setting. Their table default is never used, except that an unset rate or flush interval is
 * unlimited.
 */
static bool is_optional(const struct setting *s)
{
	return s->field == offsetof(struct config, replication_factor) ||
	       s->field == offsetof(struct config, leader_rate) ||
	       s->field == offsetof(struct config, follower_rate) ||
	       s->field == offsetof(struct config, retention_ms) ||
	       s->field == offsetof(struct config, retention_minutes) ||
	       s->field == offsetof(struct config, flush_ms) ||
	       s->field == offsetof(struct config, roll_ms);
}

void config_init(struct config *c)
{
	*c = (struct config){ 0 };
	for (size_t i = 0; i < ARRAY_CNT(settings); i++)
		*setting_num(&settings[i], c) = settings[i].def;
}

static bool equals(const char *word, const char *text, size_t len)
{
	return strlen(word) == len && !memcmp(word, text, len);
}

int config_refuse(struct config *c, const char *list, size_t len, char ret_sentence[SENTENCE_MAX])
{
	unsigned bits = 0;

	for (size_t pos = 0; pos < len;) {
		const char *item = list + pos, *comma = memchr(item, ',', len - pos);
		size_t item_len = comma ? (size_t)(comma - item) : len - pos;
		unsigned bit = 0;

		pos += item_len + 1;
		while (item_len && *item == ' ')
			item++, item_len--;
		while (item_len && item[item_len - 1] == ' ')
			item_len--;
		for (size_t i = 0; i < ARRAY_CNT(refusables); i++)
			if (equals(refusables[i].name, item, item_len))
				bit = refusables[i].bit;
		if (!bit)
			return sentence_refuse(ret_sentence,
					       REFUSE_NAME " takes a list of io_uring, o_direct,"
							   " splice, supervisor, not \"%.*s\"",
					       (int)MIN(item_len, (size_t)64), item);
		bits |= bit;
	}
	c->io_refuse |= bits;
	return 0;
}

static const char *nearest_bucket_setting(const struct setting_line *l)
{
	struct setting names[BUCKET_SETTING_CNT];

	for (unsigned i = 0; i < BUCKET_SETTING_CNT; i++)
		names[i] = (struct setting){ .name = bucket_setting_table[i].name };
	return setting_nearest(names, BUCKET_SETTING_CNT, l->name, l->name_len);
}

static int refuse_unknown(const struct setting_line *l, char ret_sentence[SENTENCE_MAX])
{
	static const struct setting refuse_setting = { .name = REFUSE_NAME };
	const struct setting_refusal *r =
		setting_find_refusal(refusals, ARRAY_CNT(refusals), l->name, l->name_len, "", 0);
	const char *nearest;

	if (r)
		return sentence_refuse(ret_sentence, "%s: %s", r->name, r->why);
	nearest = setting_nearest(settings, ARRAY_CNT(settings), l->name, l->name_len);
	if (!nearest)
		nearest = setting_nearest(&refuse_setting, 1, l->name, l->name_len);
	if (!nearest)
		nearest = nearest_bucket_setting(l);
	return sentence_refuse(ret_sentence, "unknown setting \"%.*s\"%s%s%s",
			       (int)MIN(l->name_len, (size_t)64), l->name,
			       nearest ? " (did you mean \"" : "", nearest ? nearest : "",
			       nearest ? "\"?)" : "; topicfs broker --help lists the settings");
}

static int set_line(struct config *c, const struct setting_line *l, char ret_sentence[SENTENCE_MAX])
{
	int idx = setting_find(settings, ARRAY_CNT(settings), l->name, l->name_len);
	const struct setting *s = &settings[idx < 0 ? 0 : idx];
	const struct setting_refusal *refusal = setting_find_refusal(
		refusals, ARRAY_CNT(refusals), l->name, l->name_len, l->value, l->value_len);
	const struct bucket_setting *text = bucket_setting_find(l->name, l->name_len);
	int64_t value;
	int err;

	if (text)
		return bucket_setting_set(text, &c->bucket, l->value, l->value_len, ret_sentence);
	if (equals(REFUSE_NAME, l->name, l->name_len)) {
		unsigned before = c->io_refuse;

		c->io_refuse = 0;
		err = config_refuse(c, l->value, l->value_len, ret_sentence);
		if (err)
			c->io_refuse = before;
		return err;
	}
	if (idx < 0)
		return refuse_unknown(l, ret_sentence);
	if (!l->value_len) {
		*setting_num(s, c) = s->def;
		c->set &= ~(1ULL << idx);
		return 0;
	}
	if (refusal)
		return sentence_refuse(ret_sentence, "%s=%s: %s", refusal->name, refusal->value,
				       refusal->why);
	err = setting_parse(s, l->value, l->value_len, &value, ret_sentence);
	if (err)
		return err;
	*setting_num(s, c) = value;
	c->set |= 1ULL << idx;
	return 0;
}

int config_parse(struct config *c, const char *text, size_t len, char ret_sentence[SENTENCE_MAX])
{
	struct setting_line line;
	size_t pos = 0;
	int more;

	while ((more = setting_next_line(text, len, &pos, &line, ret_sentence)) > 0) {
		int err = set_line(c, &line, ret_sentence);

		if (err)
			return err;
	}
	return more;
}

int config_set(struct config *c, const char *text, size_t len, char ret_sentence[SENTENCE_MAX])
{
	struct setting_line line;
	size_t pos = 0;
	int more = setting_next_line(text, len, &pos, &line, ret_sentence);

	if (more < 0)
		return more;
	if (!more || pos < len)
		return sentence_refuse(ret_sentence, "\"%.*s\" is not NAME=VALUE",
				       (int)MIN(len, (size_t)64), text);
	return set_line(c, &line, ret_sentence);
}

static int read_fd(int fd, struct buf *b)
{
	while (b->len <= CONFIG_FILE_MAX) {
		ssize_t len;

		if (buf_reserve(b, 4096))
			return -ENOMEM;
		len = read(fd, b->data + b->len, 4096);
		if (len < 0 && errno == EINTR)
			continue;
		if (len <= 0)
			return len ? -errno : 0;
		b->len += (size_t)len;
	}
	return -EFBIG;
}

static int read_file(const char *path, struct buf *b)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	int err = fd < 0 ? -errno : read_fd(fd, b);

	if (fd >= 0)
		close(fd);
	return err;
}

/* What was kept, or the file, which is kept then. */
static int read_kept(int fd, const char *path, struct buf *b)
{
	int err = lseek(fd, 0, SEEK_SET) ? -errno : read_fd(fd, b);

	if (err || b->len)
		return err;
	err = read_file(path, b);
	/* An empty file is kept, too. */
	buf_put(b, "\n", 1);
	if (!err)
		err = buf_err(b);
	if (!err && write(fd, b->data, b->len) != (ssize_t)b->len)
		err = -EIO;
	return err;
}

int config_read(struct config *c, const char *path, char ret_sentence[SENTENCE_MAX])
{
	const char *kept = getenv(CONFIG_KEPT_ENV);
	char sentence[SENTENCE_MAX];
	struct buf b;
	int err;

	buf_init(&b);
	err = kept ? read_kept((int)strtol(kept, NULL, 10), path, &b) : read_file(path, &b);
	if (err) {
		sentence_refuse(ret_sentence, "cannot read %s: %s", path, strerror(-err));
	} else {
		err = config_parse(c, (const char *)b.data, b.len, sentence);
		if (err)
			sentence_refuse(ret_sentence, "%s: %.200s", path, sentence);
	}
	buf_fini(&b);
	return err;
}

void config_default_compression(struct config *c, enum topic_compression type)
{
	if (!is_set(c, "compression.type"))
		c->compression_type = type;
}

void config_override(struct config *c, const struct broker_overrides *o)
{
	for (unsigned i = 0; o && i < OVERRIDE_CNT; i++) {
		const char *name = override_setting(i).name;
		int idx = setting_find(settings, ARRAY_CNT(settings), name, strlen(name));

		/* One of them has no static counterpart. */
		if (idx < 0 || !(o->set >> i & 1))
			continue;
		*setting_num(&settings[idx], c) = o->values[i];
		c->set |= 1ULL << idx;
	}
}

void config_topic_defaults(const struct config *c, struct topic_config *ret)
{
	struct topic_config t;

	topic_config_defaults(&t);
	t.num_partitions = c->num_partitions;
	t.min_insync_replicas = c->min_insync_replicas;
	if (is_set(c, "log.retention.ms"))
		t.retention_ms = c->retention_ms;
	else if (is_set(c, "log.retention.minutes"))
		t.retention_ms = c->retention_minutes < 0 ? -1 : c->retention_minutes * MINUTE_MS;
	else
		t.retention_ms = c->retention_hours < 0 ? -1 : c->retention_hours * HOUR_MS;
	t.retention_bytes = c->retention_bytes;
	t.segment_bytes = c->segment_bytes;
	t.segment_ms = is_set(c, "log.roll.ms") ? c->roll_ms : c->roll_hours * HOUR_MS;
	t.max_message_bytes = c->message_max_bytes;
	t.timestamp_type = c->timestamp_type;
	t.timestamp_before_max_ms = c->timestamp_before_max_ms;
	t.timestamp_after_max_ms = c->timestamp_after_max_ms;
	t.index_interval_bytes = c->index_interval_bytes;
	t.cleanup_policy = c->cleanup_policy;
	t.delete_retention_ms = c->delete_retention_ms;
	t.min_dirty_ratio = c->min_dirty_ratio;
	t.min_compaction_lag_ms = c->min_compaction_lag_ms;
	t.max_compaction_lag_ms = c->max_compaction_lag_ms;
	t.compression_type = c->compression_type;
	t.zstd_level = c->zstd_level;
	t.flush_messages = c->flush_messages;
	t.flush_ms = c->flush_ms;
	*ret = t;
}

void config_bucket(const struct config *c, struct bucket_settings *ret)
{
	*ret = c->bucket;
	ret->timeout_ms = c->request_timeout_ms;
}

uint32_t config_factor(const struct config *c)
{
	/* Earlier releases accepted only 1, and their clusters still made three replicas. */
	return c->replication_factor > 1 ? (uint32_t)c->replication_factor : 0;
}

bool config_at(const struct config *c, int idx, struct config_value *ret)
{
	const struct setting *s;

	if (idx < 0 || (size_t)idx >= ARRAY_CNT(settings))
		return false;
	s = &settings[idx];
	*ret = (struct config_value){ .setting = s,
				      .num = setting_get_num(s, c),
				      .is_set = c->set >> idx & 1,
				      .has_default = !is_optional(s) };
	return true;
}

bool config_find(const struct config *c, const char *name, struct config_value *ret)
{
	return config_at(c, setting_find(settings, ARRAY_CNT(settings), name, strlen(name)), ret);
}

void config_help(struct buf *out)
{
	for (size_t i = 0; i < ARRAY_CNT(settings); i++) {
		const struct setting *s = &settings[i];

		if (is_optional(s))
			buf_printf(out, "  %s=  [", s->name);
		else if (s->type == SETTING_CHOICE)
			buf_printf(out, "  %s=%s  [", s->name, s->choices[s->def]);
		else if (s->type == SETTING_RATIO)
			buf_printf(out, "  %s=%g  [", s->name, (double)s->def / RATIO_ONE);
		else
			buf_printf(out, "  %s=%" PRId64 "  [", s->name, s->def);
		setting_print_bounds(s, out);
		buf_printf(out, "]\n        %s\n", s->help);
	}
	for (unsigned i = 0; i < BUCKET_SETTING_CNT; i++) {
		const struct bucket_setting *s = &bucket_setting_table[i];

		buf_printf(out, "  %s=  [%s]\n        %s\n", s->name, s->values, s->help);
	}
	buf_put_str(out, "  " REFUSE_NAME "=  [a list of io_uring, o_direct, splice, supervisor]\n "
			 "       disable these features; " CONFIG_REFUSE_ENV
			 " in the environment adds to the list\n");
}
